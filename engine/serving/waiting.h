// The clients that wait for something that happens to a group: a commit, the read index, the next
// leader.
//
// They are kept here and not in the group, which knows no clients.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/serving/client_ref.h"
#include "engine/serving/log_end_question.h"
#include "engine/serving/read_request.h"
#include "wire/ids.h"
#include "wire/ring.h"

namespace sluice::serving {

/// Answered when entries [first, last] are committed.
struct AppendWaiter {
  ClientRef client;
  std::uint64_t request_id = 0;
  Index first, last;
  Term term;
  std::uint32_t offset = 0;  // of the entry at `first` within the client's batch
  bool has_producer = false;
  bool duplicate = false;      // of a retry: the entries were in the log already
  std::uint64_t taken_ns = 0;  // when the batch came (StageTimes)
};

/// Answered when its trim is applied.
struct TrimWaiter {
  ClientRef client;
  std::uint64_t request_id = 0;
  Index index;  // of the trim batch
};

/// Waits until this node has committed all that any node acknowledged before (Raft's read index).
struct ReadIndexWait {
  std::uint64_t question = 0;  // of Raft::ask_read_index(); 0: not asked yet
  Index index{};               // what this node must have committed; 0: no answer yet
  std::uint64_t give_up_ns = 0;

  [[nodiscard]] bool is_over(const raft::Raft& raft) {
    // Noted once: later questions of other clients get higher indexes.
    const bool answered = question != 0 && raft.reads_answered() >= question;
    if (index == Index{} && answered) index = raft.read_index();
    return index != Index{} && raft.commit_index() >= index;
  }
};

/// A linearizable read.
struct ReadWaiter {
  ClientRef client;
  ReadRequest request;
  ReadIndexWait wait;
  std::uint64_t came_ns = 0;
};

/// A read that waits for something to commit.
struct ParkedRead {
  ClientRef client;
  ReadRequest request;
  std::uint64_t deadline_ns = 0;
};

/// A question for the end of a log.
struct EndWaiter {
  ClientRef client;
  std::uint64_t request_id = 0;
  ProducerId producer{};  // whose place is asked for as well; kNoProducer: nobody's
  bool with_epochs = false;
  Index last{};  // of the leader's log when the question came; it must be committed too
  Term term{};   // of that leader
  ReadIndexWait wait{};
  std::uint64_t find_count = 0;  // see wire::Counts
  Index find_index{};
  EndReply reply = EndReply::kEnd;
  std::uint32_t copies = 0;      // not 0: it waits only until so many voters have `last`
  bool awaits_election = false;  // of a dormant group. Then it is asked again
};

/// Answered when another node leads, or when the transfer has failed.
struct TransferWaiter {
  ClientRef client;
  std::uint64_t request_id = 0;
};

/// Who waits for one group.
struct Waiting {
  Ring<AppendWaiter> appends;  // of batches that were appended here as leader, in index order
  /// Of retries whose entries were in the log already, uncommitted. Few, in any order.
  std::vector<AppendWaiter> retries;
  std::vector<TrimWaiter> trims;
  std::vector<EndWaiter> ends;    // in the order in which they came
  std::vector<ReadWaiter> reads;  // likewise
  std::vector<TransferWaiter> transfers;
  std::vector<ParkedRead> parked;
  std::uint32_t reads_per_turn = 0;  // while parked reads take turns (ReadRequests); otherwise 0
  bool listed = false;               // among the groups that may have parked reads (ReadRequests)
  bool reads_listed = false, ends_listed = false;  // see GroupsWith
  bool read_index_due = false;  // Raft was not asked yet for some of `ends` and `reads`

  [[nodiscard]] bool empty() const {
    return appends.empty() && retries.empty() && has_only_appends();
  }
  [[nodiscard]] bool is_listed() const {
    return listed || reads_listed || ends_listed || reads_per_turn != 0;
  }
  [[nodiscard]] bool has_only_appends() const {
    return trims.empty() && ends.empty() && reads.empty() && transfers.empty() && parked.empty();
  }

  /// Calls visit(client) for each request whose answer follows a commit.
  template <class Visit>
  void for_each_that_awaits_commit(Visit&& visit) const {
    for (std::size_t i = 0; i < appends.size(); ++i) visit(appends[i].client);
    for (const AppendWaiter& waiter : retries) visit(waiter.client);
    for (const TrimWaiter& waiter : trims) visit(waiter.client);
    for (const EndWaiter& waiter : ends) visit(waiter.client);
    for (const TransferWaiter& waiter : transfers) visit(waiter.client);
  }

  /// Asks Raft one question for all who wait and were not asked for yet.
  void ask_read_index(raft::Raft& raft) {
    if (!std::exchange(read_index_due, false)) return;
    const std::uint64_t question = raft.ask_read_index();
    const auto note = [question](auto& all) {
      for (std::size_t i = all.size(); i > 0 && all[i - 1].wait.question == 0; --i) {
        all[i - 1].wait.question = question;
      }
    };
    note(ends);
    note(reads);
  }
};

/// Of all groups of a shard.
class WaitingClients {
 public:
  /// Valid until the group is idle.
  [[nodiscard]] Waiting& of(const group::Group& group) {
    if (group.position >= all_.size() || all_[group.position] == nullptr) [[unlikely]]
      make(group.position);
    group.has_waiters = true;  // the caller may add one
    return *all_[group.position];
  }

  /// Frees its lists, unless somebody waits.
  void on_idle(const group::Group& group) {
    if (group.position >= all_.size()) return;
    std::unique_ptr<Waiting>& one = all_[group.position];
    if (one != nullptr && (!one->empty() || one->is_listed())) return;
    one.reset();
    group.has_waiters = false;
  }

  void let_groups_go(const group::Groups& groups) { groups.erase_leaving_of(all_); }
  void on_inserted(const group::Group& group) { group::Groups::make_place_in(all_, group); }

  /// True if an append that is in a log has no answer yet.
  [[nodiscard]] bool has_appends() const {
    return std::ranges::any_of(all_, [](const auto& one) {
      return one != nullptr && (!one->appends.empty() || !one->retries.empty());
    });
  }

 private:
  // Not inline, so that of() is.
  [[gnu::noinline]] void make(std::uint32_t position) {
    if (position >= all_.size()) all_.resize(position + 1);
    all_[position] = std::make_unique<Waiting>();
  }

  std::vector<std::unique_ptr<Waiting>> all_;  // by Group::position
};

/// The groups in which requests of one kind may wait, so that nobody has to search all groups.
template <auto Waiting::* kRequests, bool Waiting::* kListed>
class GroupsWith {
 public:
  GroupsWith(group::Groups& groups, WaitingClients& waiting) : groups_(groups), waiting_(waiting) {}

  void add(const group::Group& group) {
    if (!std::exchange(waiting_.of(group).*kListed, true)) ids_.push_back(group.id);
  }
  /// Calls visit(group) for each that has such a request. The others leave the list.
  template <class Visit>
  void for_each(Visit&& visit) {
    for (const GroupId id : std::exchange(ids_, {})) {
      group::Group* const group = groups_.find(id);
      if (group == nullptr) continue;
      const bool had_waiters = group->has_waiters;
      Waiting& waiting = waiting_.of(*group);
      waiting.*kListed = false;
      if ((waiting.*kRequests).empty()) {
        // It may follow by now, and would count as one that is read (replication/notice_pace.h).
        group->has_waiters = had_waiters;
        continue;
      }
      visit(*group);
      if (!(waiting_.of(*group).*kRequests).empty()) add(*group);
    }
  }

 private:
  group::Groups& groups_;
  WaitingClients& waiting_;
  std::vector<GroupId> ids_;
};

}  // namespace sluice::serving
