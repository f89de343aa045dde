// The files in DIR/shard-N/index/: summaries of segments, their digests, the producers' checkpoint,
// how far scrubbing has come, and the record of a clean stop. An intact stream needs none of them.
// Blocking; for start-up and tools.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/io/io.h"
#include "segments/digest.h"
#include "segments/summary.h"
#include "segments/summary_run.h"

namespace sluice::storage {

inline constexpr const char* kProducersFileName = "producers";
inline constexpr const char* kScrubFileName = "scrub";
inline constexpr const char* kCleanStopFileName = "stopped";

[[nodiscard]] std::string index_directory(const std::string& shard_directory);

class IndexFiles {
 public:
  IndexFiles(io::Io& io, const std::string& shard_directory, const segments::Options& options)
      : io_(io), directory_(index_directory(shard_directory)), options_(options) {}
  ~IndexFiles() { close(); }
  IndexFiles(const IndexFiles&) = delete;
  IndexFiles& operator=(const IndexFiles&) = delete;

  /// The segments that have a file with a summary's name.
  [[nodiscard]] std::set<Epoch> summaries();
  /// Nothing: it is missing, damaged or unreadable.
  [[nodiscard]] std::optional<segments::Summary> summary(Epoch epoch);
  /// Errors  kIo, and those of segments::read_run().
  [[nodiscard]] Result<segments::RunBatches> run(const segments::GroupIndex::Entry& folded);
  /// The same for digests, by their last segment.
  [[nodiscard]] std::set<Epoch> digests();
  [[nodiscard]] std::optional<segments::Digest> digest(Epoch last);
  /// Errors  kIo, and those of segments::read_span().
  [[nodiscard]] Result<std::vector<segments::GroupIndex::Run>> runs(
      const segments::DigestTable& digest, GroupId group, const segments::GroupIndex::Entry& span);
  /// The whole file. Empty: it is missing or unreadable.
  [[nodiscard]] std::vector<std::byte> read(const std::string& name);

  /// Creates the directory if it is missing. Without it, nothing can be written.
  void prepare();
  /// Returns false if that fails.
  [[nodiscard]] bool write(const std::string& name, std::span<const std::byte> bytes);
  /// Removes unfinished files, and all other summaries and digests, durably. Returns 0 or -errno.
  [[nodiscard]] std::int32_t keep_only(const std::set<Epoch>& summaries,
                                       const std::set<Epoch>& digests, bool keeps_producers);

 private:
  using Bytes = std::span<const std::byte>;

  [[nodiscard]] std::set<Epoch> list(std::optional<Epoch> (*parse_name)(std::string_view));
  /// Reads the front of a file, whose first bytes tell its size. Empty: an error.
  [[nodiscard]] std::vector<std::byte> front(std::uint64_t (*front_bytes)(Bytes));
  [[nodiscard]] bool open(const std::string& name);
  void close();
  /// Appends up to `size_bytes` from `offset` of the open file. False: an error.
  [[nodiscard]] bool append(std::vector<std::byte>& to, std::uint64_t offset,
                            std::uint64_t size_bytes);

  io::Io& io_;
  std::string directory_;
  const segments::Options& options_;
  std::string open_name_;
  io::Handle file_ = io::Handle::kNone;
  std::uint64_t file_bytes_ = 0;
};

}  // namespace sluice::storage
