// What Raft nodes say to each other about one group, without bytes of entries (Raft Figure 2).
#pragma once

#include <cstdint>

#include "engine/raft/configuration.h"
#include "wire/ids.h"

namespace sluice::raft {

struct HardState {
  Term term{};    // latest term this node has seen
  NodeId vote{};  // whom it voted for in that term, kNoNode if nobody
  bool operator==(const HardState&) const = default;
};

enum class Role : std::uint8_t { kFollower = 0, kPreCandidate = 1, kCandidate = 2, kLeader = 3 };

struct VoteRequest {
  Term term{};  // pre_vote: the term the sender would campaign in
  Index last_index{};
  Term last_term{};
  bool pre_vote = false;
  bool transfer = false;  // the leader itself asked for this election, or for this poll
};

struct VoteReply {
  Term term{};
  bool granted = false;
  bool pre_vote = false;
  bool unproven = false;  // the voter may have lost entries that it acknowledged
};

/// One batch of an AppendEntries: terms and indexes only. Batches are immutable, so a log holds
/// either the whole of one or nothing of it.
struct BatchInfo {
  Term term{};
  Index first_index{};
  std::uint32_t entry_count = 0;
  std::uint32_t size_bytes = 0;
  const Configuration* configuration = nullptr;  // a batch of one entry that says it; else nullptr
  [[nodiscard]] Index last_index() const { return first_index + (entry_count - 1); }
};

struct AppendRequest {
  Term term{};
  Index prev_index{};
  Term prev_term{};
  Index commit_index{};
};

struct AppendReply {
  Term term{};
  bool rejected = false;
  Index match_index{};     // accepted: durable here and verified against the leader's log
  Index rejected_index{};  // rejected: prev_index of the request
  Index hint_index{};      // rejected: largest index at which this log may match the leader's
  Term hint_term{};        // rejected: term at hint_index here
  bool disk_full = false;  // the sender has no room for entries of clients
};

/// Where a leader's log begins, for a follower whose next entries are gone from it (Raft §7, for a
/// plain log).
struct LogStart {
  Term term{};
  Index prev_index{};  // the last entry that is gone; it is committed
  Term prev_term{};
  const Configuration* configuration = nullptr;  // in force there; nullptr: the founders'
};

/// Everything else. These messages are rare, so one record carries them all.
struct Control {
  enum class Kind : std::uint8_t {
    kTimeoutNow = 1,     // from the leader: campaign at once (dissertation §3.10)
    kConfirm = 2,        // from the leader: is `term` your term still? (dissertation §6.4)
    kConfirmed = 3,      // to the leader: it is. `number` is that of the question
    kAskReadIndex = 4,   // to the leader
    kReadIndex = 5,      // from the leader: `index` answers the sender's questions up to `number`
    kDecline = 6,        // to the leader: the sender does not take over now
    kAskLeadership = 7,  // to the leader: the sender would like to take over
    kRest = 8,           // from the leader: you hold everything up to `index`, and it is committed;
                         // no heartbeats follow
    kWake = 9,           // from the leader: the sender leads no more
    kLogBegins = 10,     // from the leader: its log begins at `index`, or soon will
    kRollCall = 11,      // the sender's log ends at `index`, in `term`, and it needs no leader
    kSameEnd = 12,       // the answer, with the same meaning
    kElect = 13,         // the sender needs a leader
  };
  /// In `number` of kRollCall and kSameEnd: the sender knows that `index` is committed.
  static constexpr std::uint64_t kIsCommitted = 1;
  Kind kind{};
  Term term{};
  std::uint64_t number = 0;
  Index index{};
};

}  // namespace sluice::raft
