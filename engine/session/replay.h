// Session::replay(): reads the entries behind a checkpoint, and proves that the log still has the
// checkpoint's record.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "engine/session/done.h"

namespace sluice::session {

class CommitWaits;

/// Where the last replays of a session have ended. To ask a node for a checkpoint's record costs
/// its whole batch, which a node that has just sent it need not send again.
class ReplayEnds {
 public:
  struct End {
    GroupId group{};
    client::Checkpoint checkpoint{};
    std::uint64_t connection = 0;  // as in ReadOutcome
    bool operator==(const End&) const = default;
  };
  void add(const End& end) { ends_[count_++ % ends_.size()] = end; }
  [[nodiscard]] bool has(const End& end) const;
  [[nodiscard]] bool has(GroupId group, const client::Checkpoint& checkpoint) const;

  /// Returns the index that a search has found for the checkpoint, or else its own. So a standby
  /// that waits at the end of a copy searches once.
  [[nodiscard]] Index place_of(GroupId group, const client::Checkpoint& checkpoint) const;
  void set_place(GroupId group, Sequence sequence, Index index);

 private:
  static constexpr std::size_t kPlacesMax = 65'536;

  std::map<GroupId, client::Checkpoint> places_;
  std::array<End, 64> ends_{};
  std::size_t count_ = 0;
};

/// The wait ends early when `is_closing` becomes true. Without `waits` it polls.
Task<Outcome<Batch>> replay(Cluster& cluster, ReplayEnds& ends, GroupId group,
                            client::Checkpoint after, std::uint32_t wait_ms, const bool& is_closing,
                            CommitWaits* waits);
Task<Outcome<Batch>> replay(Cluster& cluster, ReplayEnds& ends, GroupId group,
                            client::Checkpoint after, std::uint32_t wait_ms,
                            const bool& is_closing);

/// A replica that has shown the log, with what it has said about it.
struct ReplaySource {
  NodeId node{};  // kNoNode: none, so a majority confirms each read
  std::optional<bool> is_copy{};
};
/// Does not wait, and wakes no group if it has a source. That may be behind: then the batch is
/// empty too early, or the checkpoint seems lost.
Task<Outcome<Batch>> replay_at(Cluster& cluster, ReplayEnds& ends, GroupId group,
                               client::Checkpoint after, ReplaySource source);

}  // namespace sluice::session
