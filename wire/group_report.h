// Where a placed group is, and what a node has of it (engine/placement/README.md).
#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "wire/group_config.h"
#include "wire/ids.h"
#include "wire/retention.h"

namespace sluice {

/// A point in the history of a group. Stamps compare like the ends of logs in an election.
struct LogStamp {
  Term term{};
  Index index{};
  constexpr auto operator<=>(const LogStamp&) const = default;
};

/// Says why a group does not have the voters of its wish yet.
enum class MoveState : std::uint8_t {
  kNone = 0,         // it has them
  kChanging = 1,     // a change of its members or of its leader is under way
  kCopying = 2,      // `waits_for` copies the log
  kUnreachable = 3,  // `waits_for` does not answer
  kNoSpace = 4,      // the disk of `waits_for` is full
  kUnfit = 5,        // `waits_for` is drained or removed, so the group needs another wish
  kBase = 6,         // `waits_for` fetches the base of a compacted log
};

/// The leader of a group that is or was placed sends this to all nodes.
struct GroupReport {
  GroupId group{};
  /// The leader's term, and the index of its committed configuration. Zeros: no leader was heard,
  /// and only `voters` and `wish` can be set, to the first voters.
  LogStamp stamp{};
  NodeId leader{};  // kNoNode: it has stepped down, or its connection has ended

  // The committed configuration. All lists ascend.
  std::vector<NodeId> voters{};
  std::vector<NodeId> outgoing{};  // the former voters, during a joint change
  std::vector<NodeId> learners{};
  std::vector<NodeId> wish{};  // empty: the group is everywhere again, or on its way there
  bool pinned = false;         // an operator has named the nodes
  /// The configuration follows the catalogue with this revision, so it never gains a node that was
  /// drained or removed by then.
  std::uint64_t revision = 0;

  // The rest can be a few seconds old.
  MoveState move = MoveState::kNone;
  NodeId waits_for{};
  std::uint64_t bytes_left = 0;   // an estimate, for the newcomer that lacks most
  std::vector<NodeId> lagging{};  // voters that are not connected, or seconds behind
  std::uint64_t size_bytes = 0;   // of the leader's log and base
  // These are as in GroupView.
  Index first_index{}, commit_index{}, data_index{}, trimmed_index{};
  std::uint64_t trimmed_count = 0, data_count = 0;
  Retention retention{};
  bool compacted = false;
  std::uint64_t copied = 0;  // the sum of the newcomers' last indexes: it changes while they copy
  GroupOwner owner{};

  [[nodiscard]] bool is_heard() const { return stamp != LogStamp{}; }
  [[nodiscard]] bool is_placed() const { return !wish.empty() || !is_heard(); }
  /// True if the node has a copy, or is to make one.
  [[nodiscard]] bool names(NodeId node) const {
    for (const auto* nodes : {&voters, &outgoing, &learners}) {
      for (const NodeId member : *nodes) {
        if (member == node) return true;
      }
    }
    return false;
  }
  bool operator==(const GroupReport&) const = default;
};

/// The log of a group on one node. It needs no leader.
struct CopyState {
  GroupId group{};
  Term term{};           // a node keeps it when it drops its copy
  bool is_held = false;  // false: `end` and the lists are empty
  bool is_new = false;   // the copy does not vote until it has reached the report that made it
  bool is_lost = false;  // the node has lost entries and terms, and waits for those of the others
  LogStamp end{};
  std::vector<NodeId> voters{}, outgoing{};  // of its newest configuration, committed or not
  LogStamp committed{};                      // as far as the node knows
  /// The first entries of the newest terms that end after `committed`, the newest first.
  std::vector<LogStamp> term_starts{};
  static constexpr std::size_t kTermStartsMax = 4;
  bool operator==(const CopyState&) const = default;
};

}  // namespace sluice
