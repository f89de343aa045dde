// The shard's side of a Compaction: it asks the leader for marks, and orders this node's passes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "engine/state/compaction_port.h"
#include "engine/state/group_snapshots.h"
#include "engine/state/to_leader.h"

namespace sluice::state {

struct PassCounters {
  std::uint64_t passes = 0, bytes = 0;
};

class CompactionDriver {
 public:
  CompactionDriver(Context& context, ToLeader& to_leader, GroupSnapshots& snapshots,
                   std::shared_ptr<CompactionPort> port, PassCounters& counters)
      : context_(context),
        to_leader_(to_leader),
        snapshots_(snapshots),
        group_(snapshots.group),
        port_(std::move(port)),
        counters_(counters),
        passes_(port_->status.passes) {}

  void tick();
  /// Returns the time of the base if the log is large enough for a pass, and the group can use a
  /// turn.
  [[nodiscard]] std::optional<std::uint64_t> waits_since_ns() const;
  /// Lets it ask for one mark because of the log's size.
  void give_turn() {
    if (!turn_ns_) turn_ns_ = context_.io.now_ns();
  }
  [[nodiscard]] bool is_over() const { return (is_closed_ || group_.deleted) && !pass_; }
  [[nodiscard]] std::uint64_t log_bytes() const {
    return rules_.is_on ? snapshots_.growth.bytes() : 0;
  }
  [[nodiscard]] bool is_failing() const { return failures_ > 0; }
  /// False: the node has to fetch the bases of others.
  [[nodiscard]] bool makes_bases() const;
  [[nodiscard]] CompactionPort& port() const { return *port_; }
  /// Returns the port if only this node's copy is gone. The group may come back.
  [[nodiscard]] std::shared_ptr<CompactionPort> port_to_keep() const {
    return group_.raft.is_frozen() ? port_ : nullptr;
  }

 private:
  struct Pass {
    Index from, mark;
    Index base;  // before `mark` in a shorter pass
  };

  void take_news();
  [[nodiscard]] bool is_useless(const Pass& pass) const;
  void on_report(const PassReport& report);
  void replace_failed_mark();
  void date_oldest_entry();
  void send_wish();
  [[nodiscard]] bool is_pass_due() const;
  [[nodiscard]] bool is_log_large() const;
  [[nodiscard]] bool is_base_expired() const;
  void order_pass();
  [[nodiscard]] PassOrder newest_order() const;
  /// The last batch of a shorter pass, and the size of the data up to it.
  struct Cut {
    const segments::GroupIndex::Entry* batch = nullptr;  // nullptr: the pass is whole
    std::uint64_t log_bytes = 0;
  };
  [[nodiscard]] Cut cut() const;
  [[nodiscard]] bool shorten_pass();
  void publish();
  /// True if this node has no base for the newest mark.
  [[nodiscard]] bool is_behind() const;
  [[nodiscard]] Retention retention() const;
  [[nodiscard]] std::string_view problem() const;

  Context& context_;
  ToLeader& to_leader_;
  GroupSnapshots& snapshots_;
  group::Group& group_;
  std::shared_ptr<CompactionPort> port_;
  PassCounters& counters_;

  CompactionPort::Rules rules_;
  bool is_closed_ = false;
  bool has_offsets_ = false;              // a pass has found that, so the compaction ends
  std::optional<Pass> pass_;              // GroupSnapshots::busy is this driver's meanwhile
  std::optional<Index> asked_at_;         // Compaction::request_pass() wants a mark above it
  std::optional<std::uint64_t> turn_ns_;  // when it got its turn
  Index failed_mark_;                     // it is to be replaced
  std::uint64_t failing_since_ns_ = 0, replace_after_ns_ = 0;
  Index dated_from_;
  std::uint64_t oldest_ns_ = 0;  // of the data from there on; 0: there is none
  std::uint64_t wish_after_ns_ = 0, pass_after_ns_ = 0, early_after_ns_ = 0;
  std::uint64_t passes_ = 0;
  std::uint32_t failures_ = 0;
  std::uint32_t cuts_ = 0;  // passes in a row whose bases were too large
  std::string failure_;
};

}  // namespace sluice::state
