// Writes and removes files in the background, one after the other. So a summary that is removed
// stays removed, also if it was just being written.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "engine/io/io.h"
#include "engine/storage/file_replacer.h"

namespace sluice::upkeep {

class FileQueue {
 public:
  using Done = std::function<void(bool succeeded)>;

  /// write() puts its files into `directory`.
  FileQueue(io::Io& io, std::string directory);

  /// Durably. A crash leaves the old content or the new one.
  void write(std::string name, std::vector<std::byte> bytes, Done done = {});
  /// For writes that get no second try. Blocks.
  void make_directory();
  /// Not durably.
  void remove(std::string path, Done done = {});
  [[nodiscard]] std::string path_of(const std::string& name) const {
    return directory_ + "/" + name;
  }
  [[nodiscard]] bool idle() const { return jobs_.empty(); }
  /// The errno of the last write. 0: it has succeeded.
  [[nodiscard]] int error() const { return error_; }
  /// True, once, if a write has found that somebody removed the directory or its files. The
  /// directory is there again.
  [[nodiscard]] bool take_removal() { return std::exchange(was_removed_, false); }

 private:
  struct Job {
    std::string name;  // or the path of a file to remove
    bool removes = false;
    std::vector<std::byte> bytes;
    Done done;
  };

  void add(Job job);
  void begin();
  void on_done(std::int32_t result);

  io::Io& io_;
  std::string directory_;
  std::deque<Job> jobs_;  // the first is under way
  int error_ = 0;
  bool was_removed_ = false;
  storage::FileReplacer replacer_;
  io::Completion removed_{io::Completion::bind<&FileQueue::on_done>(this)};
};

}  // namespace sluice::upkeep
