// Lets replays wait for the next entries of their logs. All of a session share one subscription.
#pragma once

#include <coroutine>
#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "engine/session/done.h"
#include "engine/session/watch.h"

namespace sluice::session {

class CommitWaits final : private Watch::Listener {
 public:
  explicit CommitWaits(Cluster& cluster) : cluster_(cluster) {}

  /// False while no majority serves the subscription, as with nodes of 0.5.0.
  [[nodiscard]] bool is_usable();
  /// Ends when the entry `next` may be committed, or after `wait_ms`, or when this object is no
  /// longer usable. Precondition: is_usable().
  Task<> wait(GroupId group, Index next, std::uint64_t wait_ms);
  /// The waits that have ended go on in this call.
  void step();
  void close();

 private:
  struct Waiter;
  using Waiters = std::multimap<GroupId, Waiter*>;

  void on_begun(const Watch::Place& place) override;
  void on_rows(const Watch::Place& place, std::span<const LogRow> rows) override;
  void on_lost(const Watch::Place&) override { has_lost_ = true; }
  Chore end_after(Waiter& waiter, std::uint64_t wait_ms);
  void end(Waiter& waiter);

  Cluster& cluster_;
  std::optional<Watch> watch_;
  Waiters waiting_, ended_;
  std::uint64_t used_ms_ = 0;
  bool has_lost_ = true;  // since a majority has last served the subscription
  bool is_closed_ = false;
};

}  // namespace sluice::session
