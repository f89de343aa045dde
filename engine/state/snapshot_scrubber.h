// Verifies each snapshot and base after a start, and once in each Config::scrub_period_ns.
// Otherwise all copies of one that nobody reads could rot. It reads at most one piece in a tick, at
// the pace of the disk's scheduler, and past the page cache if it can.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "engine/io/buffer.h"
#include "engine/state/group_snapshots.h"

namespace sluice::state {

class SnapshotScrubber {
 public:
  SnapshotScrubber(Context& context, AllSnapshots& all) : context_(context), all_(all) {}

  void tick();
  void read(Figures& figures) const;
  [[nodiscard]] bool gone() const { return task_.done(); }

 private:
  struct Check {
    segments::Snapshot snapshot{};
    std::vector<std::uint64_t> sums{};  // of the pieces so far
    bool is_over = false;
  };

  void choose();
  void set_need();
  /// Returns nullptr if the file of the check does not count any more.
  [[nodiscard]] GroupSnapshots::Stored* checked_file();
  Task step();
  Task verify_next();
  Task verify_header_and_sums(File& file);
  /// Sets `bytes_`. Precondition: `size_bytes` is at most that of a piece.
  Task load(File& file, std::uint64_t offset, std::size_t size_bytes);

  Context& context_;
  AllSnapshots& all_;
  std::optional<Check> check_;
  GroupId next_group_;
  bool is_suspect_ = false;  // the check repeats one that has failed
  bool is_direct_ = true;
  io::AlignedBuffer buffer_;
  std::span<const std::byte> bytes_;
  std::uint64_t look_after_ns_ = 0, bytes_read_ = 0;
  storage::DiskScheduler::Flow flow_{context_.commit.scheduler(), DiskWork::kScrub, [] {}};
  Task task_;
};

}  // namespace sluice::state
