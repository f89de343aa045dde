// Whether a shard's log may lack entries that it acknowledged.
//
// Under the fsync policies `interval` and `never` entries are acknowledged from memory. They
// outlive the process, and not the machine's power. So a shard with such a policy keeps a small
// file beside its segments, `run`: it names the boot of the machine (proc(5), boot_id) and is
// changed at a clean end. If the next start finds another boot in it and no clean end, the newest
// entries may be gone, and Raft is told (raft::Options::unproven).
//
// Without the file nothing is known to be missing: no such policy was used, or by an older Sluice.
// A damaged file counts as a power failure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "engine/io/io.h"
#include "engine/storage/file_replacer.h"

namespace sluice::storage {

class RunMark {
 public:
  /// Reads the mark of the last run and writes that of this one, durably. Blocks; for start-up.
  /// weak     the policy of this run acknowledges before the disk has it
  /// Errors   one line for people.
  [[nodiscard]] static std::expected<std::unique_ptr<RunMark>, std::string> open(
      io::Io& io, const std::string& directory, bool weak);
  /// Gives a new stream the mark of logs that may lack entries, durably. Blocks. Returns 0 or
  /// -errno.
  [[nodiscard]] static std::int32_t write_unproven(io::Io& io, const std::string& directory);
  ~RunMark();
  RunMark(const RunMark&) = delete;
  RunMark& operator=(const RunMark&) = delete;

  /// Entries that were acknowledged may be missing. False once the opposite is on stable storage.
  [[nodiscard]] bool unproven() const { return unproven_; }

  /// All logs of the shard have everything again. Written in the background; should that fail, the
  /// next start only is too careful.
  void note_proven();

  /// Asks for a mark that says whether entries are acknowledged from memory. It is written in the
  /// background. Call it again until is_weak() agrees: a write that failed is repeated after a
  /// pause. Before `false`, everything that was acknowledged must be durable.
  void set_weak(bool weak);
  /// What the disk says. Nothing: a write is under way or has failed, so it can say either.
  [[nodiscard]] std::optional<bool> is_weak() const {
    return is_unsure_ ? std::nullopt : std::optional(weak_);
  }

  /// The shard ends. Blocks.
  /// clean    everything that it acknowledged is on stable storage
  void end(bool clean);

 private:
  RunMark(io::Io& io, const std::string& directory, bool weak);
  [[nodiscard]] bool is_busy() const { return written_.pending() || replacer_.busy(); }
  void begin_write(bool unproven);
  void end_write(bool succeeded);
  [[nodiscard]] std::string read(const std::string& path, bool& exists);
  void encode(bool running, bool unproven);
  std::int32_t write();

  io::Io& io_;
  std::string directory_;
  bool weak_;
  bool is_unsure_ = false;  // of weak_
  bool unproven_ = false;
  bool is_proof_written_ = false;  // by the write that is under way
  std::uint64_t retry_ns_ = 0;
  io::Handle file_ = io::Handle::kNone;  // kNone: the start found none, and needed none
  bool is_replaced_ = false;             // so replacer_ has made it
  FileReplacer replacer_;
  alignas(8) std::byte block_[64] = {};
  io::Completion written_{io::Completion::bind<&RunMark::on_written>(this)};
  void on_written(std::int32_t result);
};

}  // namespace sluice::storage
