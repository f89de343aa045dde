// What the notes of the log say about each node's Redis, and what follows from it. It does no IO.
//
// 1. The primary is right. A follower differs if its digest of a round is not the primary's.
// 2. It differs until it has another node's snapshot, or becomes the primary itself. A node that
//    rebuilds its Redis from its own snapshot meets its report in the log, and so knows it again.
// 3. The primary holds replies while a voter cannot apply the log, and no majority is known to.
// 4. A node skips failing writes only on request. The request ends when a primary shows itself.
// 5. A rebuilt Redis differs if the last logged digest that it has checked is not its own. It does
//    not take over during that check.
// 6. It is compared after an equal round, or if that check has covered all of its writes.
//
// Snapshots do not have this state. So a node repeats a bad report for each new primary.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "tools/listeners/redis/log/hold.h"
#include "tools/listeners/redis/log/note.h"
#include "tools/listeners/redis/log/replay.h"
#include "wire/ids.h"

namespace sluice::redis {

class Roster {
 public:
  using Kind = Note::Kind;

  explicit Roster(NodeId own) : own_(own) {}

  // --- the log ---

  void on_takeover(const Takeover& takeover, Index era) {
    takeover_id_ = takeover.id;
    primary_ = NodeId(takeover.node);
    era_ = era;
    is_held_ = is_hold(takeover);
    reports_.erase(primary_);
    if (primary_ == own_) differs_ = false;
    round_ = {};
    may_skip_ = false;
    hurry_ = {};
  }

  [[nodiscard]] bool has_other_primary() const {
    return takeover_id_ != 0 && !is_held_ && primary_ != own_;
  }
  [[nodiscard]] bool is_held() const { return is_held_; }

  /// A piece has counted.
  void on_piece() { may_skip_ = false; }

  void on_note(const Note& note, Index index) {
    const NodeId node(note.node);
    if (note.kind == Kind::kDigest && note.takeover == takeover_id_) on_primary_digest(note);
    if (note.kind >= Kind::kSound && note.kind <= Kind::kCannotApply) {
      reports_[node] = {note.kind, index};
    }
    if (note.kind == Kind::kDiffers && node == own_) differs_ = true;
    if (note.kind == Kind::kSound) {
      asked_at_ = index;
      if (node == own_) wants_round_ = false;
      if (note.value != 0) on_hurry(node, index);
    }
    if (note.kind == Kind::kAnswer && node == primary_) {
      hurry_.answered_at = index;
      hurry_.answer = note.value != 0;
    }
    if (note.kind == Kind::kRecover || note.kind == Kind::kRecovered) {
      may_skip_ = owes_answer_ = note.kind == Kind::kRecover;
    }
  }

  // --- this node's Redis ---

  /// It has forked at a round of the log, during its replay.
  void on_check(const Replay::Round& round) { check_ = {.round = round, .runs = true}; }
  /// Without a digest, the check has failed.
  void on_checked(std::uint64_t number, std::optional<std::uint64_t> digest) {
    if (number != check_.round.number) return;
    check_.runs = false;
    check_.own = digest;
    judge_replay();
  }
  /// It has applied the log so far, up to `offset`, and takes part in later rounds.
  void on_caught_up(std::uint64_t offset) {
    wants_round_ = has_caught_up_ = true;
    replayed_offset_ = offset;
    hurry_.own_at = {};  // that was an earlier Redis
    judge_replay();
  }
  void on_fork(std::uint64_t round) {
    round_ = {.number = round};
    missed_rounds_ = 0;
  }
  /// Without a digest, the round has failed here.
  void on_own_digest(std::uint64_t round, std::optional<std::uint64_t> digest) {
    if (round != round_.number) return;
    round_.own = digest;
    wants_round_ |= !digest;
    compare();
  }

  [[nodiscard]] bool differs() const { return differs_; }
  /// True if the last check so far has found a difference, which counts when the replay ends.
  [[nodiscard]] bool replay_differs() const { return replay_differs_; }
  [[nodiscard]] bool is_checking() const { return check_.runs; }
  [[nodiscard]] bool is_compared() const {
    return equal_rounds_ > 0 || (has_caught_up_ && checked_offset_ == replayed_offset_);
  }
  /// True if this Redis has asked this primary for a round at once.
  [[nodiscard]] bool has_hurried() const { return hurry_.own_at != Index{}; }
  /// Says if that round comes. Nothing: the primary has not answered.
  [[nodiscard]] std::optional<bool> gets_round() const {
    if (!has_hurried() || hurry_.answered_at < hurry_.own_at) return std::nullopt;
    return hurry_.answer;
  }
  /// The rounds in which this node had the primary's digest.
  [[nodiscard]] std::uint64_t equal_rounds() const { return equal_rounds_; }
  /// The last rounds in a row in which this follower has not forked.
  [[nodiscard]] std::uint64_t missed_rounds() const { return missed_rounds_; }

  /// True if the log does not yet say that this node's Redis is in this state.
  [[nodiscard]] bool must_report(Kind state) const {
    const auto report = reports_.find(own_);
    if (report == reports_.end() || report->second.state != state) return true;
    return state == Kind::kSound ? wants_round_ : report->second.index < era_;
  }

  /// The nodes as this one sees them now.
  struct Nodes {
    std::span<const NodeId> connected;
    std::span<const NodeId> ready;  // their Redis follows the log closely
  };

  /// `is_overdue`: the other nodes have had the time to come back.
  [[nodiscard]] bool may_take_over(const Nodes& nodes, bool is_overdue) const {
    if (check_.runs) return false;
    if (!differs_) return true;
    return !has_other(nodes.ready) && (is_overdue || !may_return(nodes));
  }

  [[nodiscard]] bool owes_answer() const { return owes_answer_; }
  [[nodiscard]] bool may_skip(const Nodes& nodes) const {
    return may_skip_ && !has_other(nodes.ready) && !may_return(nodes);
  }

  /// True if a node that has begun to skip must not go on: another one has become the primary.
  [[nodiscard]] bool is_overtaken() const { return !may_skip_ && primary_ != own_; }

  /// Returns the node whose snapshot repairs this one; kNoNode: there is none now.
  [[nodiscard]] NodeId source(const Nodes& nodes) const {
    return primary_ != own_ && has(nodes.ready, primary_) ? primary_ : kNoNode;
  }

  // --- the primary ---

  /// The index of the last wish for a comparison.
  [[nodiscard]] Index asked_at() const { return asked_at_; }
  /// The same for a comparison at once.
  [[nodiscard]] Index hurried_at() const { return hurry_.last_at; }
  /// True if the followers that wait for a round need this answer.
  [[nodiscard]] bool must_answer(bool compares) const {
    return hurry_.last_at != Index{} &&
           (hurry_.answered_at < hurry_.last_at || hurry_.answer != compares);
  }

  [[nodiscard]] bool has_bad_report() const {
    return std::ranges::any_of(reports_,
                               [](const auto& each) { return each.second.state != Kind::kSound; });
  }

  struct Majority {
    bool cannot_apply = false;  // replies must wait
    bool needs_repair = false;  // a failover could lose acknowledged writes
    bool operator==(const Majority&) const = default;
  };
  [[nodiscard]] Majority judge(std::span<const NodeId> voters, const Nodes& nodes) const {
    std::size_t failed = 0, differing = 0, applying = 0, sound = 0;
    for (const NodeId voter : voters) {
      const Kind state = voter == own_ ? Kind::kSound : state_of(voter);
      failed += state == Kind::kCannotApply;
      differing += state == Kind::kDiffers;
      applying += state == Kind::kDiffers && has(nodes.connected, voter);
      sound += state == Kind::kSound && (voter == own_ || has(nodes.ready, voter));
    }
    const std::size_t majority = voters.size() / 2 + 1;
    return {.cannot_apply = failed > 0 && sound + applying < majority,
            .needs_repair = failed + differing > 0 && sound < majority};
  }

 private:
  struct Report {
    Kind state{};
    Index index{};
  };
  /// The last one in which this node has forked.
  struct Round {
    std::uint64_t number = 0;
    std::optional<std::uint64_t> own{}, primary{};
  };

  /// The last one of the replay.
  struct Check {
    Replay::Round round{};
    bool runs = false;
    std::optional<std::uint64_t> own{};
  };
  /// The wishes for a round at once since the takeover.
  struct Hurry {
    Index last_at{}, own_at{}, answered_at{};  // own_at: the first one of this Redis
    bool answer = false;
  };

  static bool has(std::span<const NodeId> nodes, NodeId node) {
    return std::ranges::find(nodes, node) != nodes.end();
  }
  [[nodiscard]] bool has_other(std::span<const NodeId> nodes) const {
    return std::ranges::any_of(nodes, [this](NodeId node) { return node != own_; });
  }
  [[nodiscard]] Kind state_of(NodeId node) const {
    const auto report = reports_.find(node);
    return report != reports_.end() ? report->second.state : Kind::kSound;
  }
  /// True if another node runs that has no bad report. It may be loading the primary's data.
  [[nodiscard]] bool may_return(const Nodes& nodes) const {
    return std::ranges::any_of(nodes.connected, [this](NodeId node) {
      return node != own_ && state_of(node) == Kind::kSound;
    });
  }

  void on_hurry(NodeId node, Index index) {
    hurry_.last_at = index;
    if (node == own_ && !has_hurried()) hurry_.own_at = index;
  }

  /// A later round can show that a difference has ended, so the verdict waits for the last check.
  void judge_replay() {
    if (check_.own && check_.round.digest) {
      replay_differs_ = check_.own != check_.round.digest;
      if (!replay_differs_) checked_offset_ = check_.round.offset;
      check_ = {};
    }
    if (has_caught_up_ && !check_.runs && std::exchange(replay_differs_, false)) differs_ = true;
  }

  void on_primary_digest(const Note& note) {
    if (note.round == check_.round.number) {
      check_.round.digest = note.value;
      judge_replay();
    }
    if (note.round != round_.number) {
      wants_round_ = true;  // Without further writes, no other round would come.
      missed_rounds_ += has_caught_up_ && primary_ != own_;
      return;
    }
    round_.primary = note.value;
    compare();
  }

  void compare() {
    if (!round_.own || !round_.primary) return;
    const bool is_equal = round_.own == round_.primary;
    differs_ |= !is_equal;
    equal_rounds_ += is_equal;
    round_ = {};
  }

  NodeId own_, primary_{};
  std::uint64_t takeover_id_ = 0;
  Index era_{}, asked_at_{};
  std::map<NodeId, Report> reports_;
  Round round_;
  Check check_;
  Hurry hurry_;
  std::uint64_t checked_offset_ = 0, replayed_offset_ = 0;
  bool replay_differs_ = false;
  std::uint64_t equal_rounds_ = 0, missed_rounds_ = 0;
  bool is_held_ = false, has_caught_up_ = false;
  bool differs_ = false, wants_round_ = false, may_skip_ = false, owes_answer_ = false;
};

}  // namespace sluice::redis
