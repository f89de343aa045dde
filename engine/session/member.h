// A Consumer, on the session's thread. It owns the logs that the ledger gives it, and no others.
// member.cc serves the application; member_sharing.cc deals with the other members.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/session/data_path.h"
#include "engine/session/feed.h"
#include "engine/session/offsets_log.h"
#include "engine/session/plan.h"

namespace sluice::session {

/// Rises when a member loses a log, or ends. The handle of the consumer reads it on other threads.
using LossCount = std::atomic<std::uint64_t>;

class Member {
 public:
  /// `groups` ascend. `alone`: Session::consumer(). `plan` is that of its name, and outlives it.
  Member(Cluster& cluster, OffsetsLog& log, const Plan& plan, std::vector<GroupId> groups,
         client::ConsumerOptions options, bool alone, std::shared_ptr<LossCount> losses, Wake wake);

  // As in Consumer.
  void seek(GroupId group, Index to, Done<void> done);
  void next(std::uint32_t wait_ms, Done<Batch> done);
  void commit(const Offset& offset, Done<void> done);
  void logs(Done<std::vector<GroupId>> done);

  /// Replaces a call of next() whose future was dropped. `earlier` is its outcome, if it has one.
  void resume(std::optional<Outcome<Batch>> earlier, std::uint32_t wait_ms, Done<Batch> done);

  /// Leaves. All open and later calls fail with `error`.
  void end(const Error& error);
  [[nodiscard]] bool has_ended() const { return ended_.has_value(); }
  /// The plan has been made again.
  void on_plan() { has_new_plan_ = true; }
  /// Call it after a call or a wake. It visits the logs with news, or with `sweeps` all of them.
  void step(bool sweeps);

 private:
  struct Owned {
    Owned(Cluster& cluster, const client::ConsumerOptions& options, const Feed::Start& start,
          Wake wake)
        : feed(cluster, options, start, std::move(wake)) {}
    Feed feed;
    bool released = false;    // a record says so
    bool is_touched = false;  // it is in touched_
    Lifetime lifetime;        // a seek replaces the feed, but keeps the token
  };
  /// The last record of another member, and since when this member has watched it without a gap.
  struct Sighting {
    Index index{};
    std::uint64_t at_ms = 0;
    std::uint64_t age_ms = 0;  // of the record, at that time
    /// Counts the own records that have come back after a gap. The first one did at slow_since_ms.
    std::uint32_t slow_rounds = 0;
    std::uint64_t slow_since_ms = 0;
  };

  [[nodiscard]] const Team& team() const { return log_.ledger().team(options_.name); }
  [[nodiscard]] bool owns(const Offset& offset) const;
  [[nodiscard]] Error why_fenced(const Offset& offset);
  void start_feed(const Feed::Start& start);
  void touch(GroupId group, Owned& owned);
  void drop(GroupId group);
  template <class Visit>
  void for_touched(Visit&& visit);
  void follow_losses();
  void write(Record record, Done<void> done);
  void store(GroupId group, Owned& owned, Index next, Done<void> done);
  void on_failure(const Error& error);
  void deliver();
  void end_without_logs();
  void tell_logs();
  void answer(Outcome<Batch> outcome);
  void report(const Error& error);

  // member_sharing.cc
  void follow_ledger();
  void keep_membership();
  void leave();
  void propose(Record record);
  [[nodiscard]] bool is_stuck() const;
  [[nodiscard]] std::uint64_t beat_ms() const;
  bool notice_outage();
  void on_heard();
  void watch_others();
  void expire_silent();
  void move_logs();

  Cluster& cluster_;
  OffsetsLog& log_;
  const Plan& plan_;
  const std::vector<GroupId> groups_;
  const client::ConsumerOptions options_;
  const bool alone_;
  const std::shared_ptr<LossCount> losses_;
  const Wake wake_;
  MemberId id_;
  std::optional<Error> ended_;

  std::map<GroupId, Owned> owned_;
  std::vector<GroupId> touched_;  // the next step visits them, if they are still owned
  // Parts of owned_.
  std::set<GroupId> ready_;     // their feeds may have a batch
  std::set<GroupId> unplaced_;  // as of their last visit: see Feed::is_placed()
  /// The plan has given them to other members since these times. A released one stays here.
  std::map<GroupId, std::uint64_t> leaving_;

  std::optional<Index> from_ = options_.from;  // for the first feed
  std::set<GroupId> rewound_;                  // for their next feeds
  std::uint64_t log_losses_ = log_.losses();
  GroupId served_;  // the log of the last batch
  Done<Batch> next_;
  std::uint64_t next_until_ms_ = 0;
  std::uint64_t answered_ms_;  // the application has worked since then, unless next_ is set
  std::uint64_t work_ms_max_ = options_.work_ms_max;
  /// When it was last stuck: the tokens that it gave away, the start of that work, and its limit.
  std::set<std::uint64_t> overdue_tokens_;
  std::uint64_t overdue_since_ms_ = 0;
  std::uint64_t overdue_limit_ms_ = 0;
  std::vector<Done<std::vector<GroupId>>> asked_logs_;

  bool announced_ = false;  // a record that joins may be in the log
  bool joined_ = false;
  bool has_new_plan_ = true;
  std::vector<GroupId> to_claim_;
  std::map<MemberId, Sighting> sightings_;
  std::uint64_t sighted_ms_ = 0;  // when they were last compared with the ledger
  std::uint32_t proposals_ = 0;   // records of propose() without a verdict
  std::uint64_t retry_at_ms_ = 0;
  std::uint64_t wrote_ms_ = 0;
  std::optional<std::uint64_t> heard_ms_;  // when its last record came back
  std::uint64_t patient_until_ms_ = 0;     // after an outage; 0: it has seen none
  const std::uint64_t made_ms_ = cluster_.turn_ms();
  Lifetime lifetime_;
};

}  // namespace sluice::session
