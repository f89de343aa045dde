// Fetches snapshots from other nodes: one at a time for a shard, and one piece at a time. The
// downloads to a disk share Config::catch_up_bytes_per_s_min, but each gets four times the growth
// of its log if that is more. An unfinished file stays, so that the download can go on after a
// restart, and with each node that has the same content.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "engine/state/group_snapshots.h"

namespace sluice::state {

class Download {
 public:
  Download(Context& context, AllSnapshots& all) : context_(context), all_(all) {}

  void tick();
  /// False: the frame is nonsense.
  [[nodiscard]] bool on_reply(const FrameView& frame);
  void stop() { context_.io.cancel(answer_.completion); }
  [[nodiscard]] bool gone() const { return task_.done(); }

 private:
  [[nodiscard]] bool is_due(const GroupSnapshots& snapshots) const;
  Task fetch_all();
  Task fetch(GroupSnapshots& snapshots);
  Task begin(GroupSnapshots& snapshots, SnapshotOutput& output);
  Task store(SnapshotOutput& output, std::span<const std::byte> piece);
  Task ask(std::uint64_t offset);
  Task take_turn();
  Task pause_until(std::uint64_t deadline_ns);

  Context& context_;
  AllSnapshots& all_;
  NodeId source_;
  segments::Snapshot wanted_;
  std::uint64_t request_id_ = 0;
  std::optional<Errc> code_;  // of the answer
  std::vector<std::byte> piece_;
  Operation answer_;  // a timer, which the answer cancels
  storage::DiskScheduler::Flow flow_{context_.commit.scheduler(), DiskWork::kSnapshot,
                                     [this] { context_.io.cancel(answer_.completion); }};
  Task task_;
};

}  // namespace sluice::state
