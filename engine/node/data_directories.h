// The data directories of a running node: locks them, adds new ones, and spreads the streams over
// them. engine/storage/directory_survey.h has the layout. With one directory it writes nothing.
//
// All functions block, and return one line for people if they fail. A start calls find(), locks the
// first directory, and then calls open(), spread() or place_new_streams(), and advance_marks().
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/config.h"
#include "engine/io/io.h"
#include "engine/storage/directory_survey.h"
#include "engine/storage/identity.h"

namespace sluice::shard {

class DataDirectories {
 public:
  /// Changes nothing, so a start that it refuses makes no new first directory. `io` and `config`
  /// outlive the result.
  [[nodiscard]] static std::expected<std::unique_ptr<DataDirectories>, std::string> find(
      io::Io& io, const Config& config);
  ~DataDirectories();
  DataDirectories(const DataDirectories&) = delete;
  DataDirectories& operator=(const DataDirectories&) = delete;

  /// Locks the extra directories, and makes every stream reachable from the first one. The node is
  /// to run `shards` shards.
  [[nodiscard]] std::string open(const storage::DirectoryIdentity& identity, std::uint32_t shards);

  /// Moves streams until all directories have equally many. A stream that cannot move stays where
  /// it is, with a warning.
  [[nodiscard]] std::string spread(const storage::DirectoryIdentity& identity);
  /// Makes the folders for a change of the number of shards (reshard.h). `next` names the streams.
  [[nodiscard]] std::string place_new_streams(const storage::DirectoryIdentity& next);
  /// Removes the links of all streams that the identity does not name, if their files are gone.
  void remove_unused_links(const storage::DirectoryIdentity& identity) const;

  /// From now on, the next start refuses an earlier copy of any one directory. A directory without
  /// space for its record is left out. One thread at a time may call this and step_marks().
  [[nodiscard]] std::string advance_marks();
  /// Half of that. It fails if a directory is no longer the one that was opened.
  [[nodiscard]] std::string step_marks();

  /// Counts those that are still to be added, too.
  [[nodiscard]] std::uint32_t count() const {
    return static_cast<std::uint32_t>(survey_.paths.size() + survey_.added.size());
  }
  /// Returns the absolute paths, by number.
  [[nodiscard]] const std::vector<std::string>& paths() const { return survey_.paths; }
  [[nodiscard]] std::uint32_t number_of(ShardId stream) const;

 private:
  DataDirectories(io::Io& io, const Config& config) : io_(io), config_(config) {}
  [[nodiscard]] std::string take_survey();
  [[nodiscard]] std::string lock(const std::string& path);
  [[nodiscard]] std::string link(std::uint32_t number, const std::string& path) const;
  [[nodiscard]] std::string add_directories(const storage::DirectoryIdentity& identity);
  [[nodiscard]] std::string move(const storage::DirectoryIdentity& identity, ShardId shard,
                                 std::uint32_t number);
  [[nodiscard]] std::string settle_moves() const;
  [[nodiscard]] bool is_still_there(std::uint32_t number);
  void warn_of_shared_filesystems() const;
  void tell(const Notice& notice) const;

  io::Io& io_;
  const Config& config_;
  storage::DirectorySurvey survey_;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> inodes_;  // with their devices, by number
  std::vector<io::Handle> locks_;
};

}  // namespace sluice::shard
