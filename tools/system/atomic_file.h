// Writes files. AtomicFile replaces one in one step: a crash leaves the old file or the new one.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace sluice::system {

/// Writes all bytes. Whoever shares the file may have made it non-blocking: then this waits for
/// room. Returns false after a failure, and sets errno.
[[nodiscard]] bool write_all(int file, std::span<const std::byte> bytes);

/// A draft beside its target. It is removed unless it is published. Each function throws a
/// std::runtime_error whose text names the file.
class AtomicFile {
 public:
  /// Only the user can read the file. The draft has a unique name, so writers need no lock.
  explicit AtomicFile(std::string target);
  /// For a writer that holds a lock: it replaces the `draft` that a crash has left.
  AtomicFile(std::string target, std::string draft, mode_t mode);
  ~AtomicFile();
  AtomicFile(const AtomicFile&) = delete;
  AtomicFile& operator=(const AtomicFile&) = delete;

  [[nodiscard]] const std::string& draft() const { return draft_; }
  /// Takes the owner and the mode of the target, or `mode` if there is no target yet.
  void inherit_access(mode_t mode);
  void write(std::string_view bytes);
  /// Makes the draft durable, renames it, and makes the new name durable.
  void publish();

 private:
  void require(bool is_done) const;

  const std::string target_;
  std::string draft_;
  int file_ = -1;
};

}  // namespace sluice::system
