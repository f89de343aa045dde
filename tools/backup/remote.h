// A cluster as backup and copy use it: each call waits for its answer.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/backup/batches.h"
#include "tools/cli/errors.h"
#include "tools/client/loop.h"
#include "wire/access_mark.h"
#include "wire/group_names.h"

namespace sluice::tools::backup {

/// The same request may succeed later.
struct Unavailable : Failure {
  using Failure::Failure;
};
struct NoSuchGroup : Failure {
  using Failure::Failure;
};

/// All calls throw Unavailable, NoSuchGroup, Stopped, or another Failure.
class Remote : private client::Events {
 public:
  /// `option` names the cluster in messages. Reads take at most `bytes_per_s`; 0: no limit.
  Remote(const ClusterOptions& cluster, std::string option, std::uint64_t bytes_per_s = 0);

  struct Survey {
    std::string name;
    std::uint32_t numbers = 0;    // of groups that were ever created
    std::vector<GroupId> groups;  // those that exist
    client::NodeStatus node;      // the one that told it
    std::vector<NodeId> voters;   // this node first
    std::uint64_t founding = 0;   // two foundings never share it; 0: the nodes do not know it
    GroupId offsets_group{};      // the default one; 0: none
    std::map<GroupId, std::vector<NodeId>> holders{};  // of groups that are or were placed
    ClusterSettings settings{};                        // without those of a trial
    GroupNames names{};
  };
  [[nodiscard]] Survey survey();
  /// Returns for each group if it demands the fsync policy `always` itself. It asks the leaders. A
  /// group is left out if no node with a copy answers.
  [[nodiscard]] std::map<GroupId, bool> demands(const Survey& survey);
  /// Returns the mark of the users as of the last survey(). Every user may know it.
  [[nodiscard]] AccessMark access_mark() const;
  /// Returns an AccessCopy with the verifiers (wire/access_export.h). It follows a survey().
  [[nodiscard]] std::string export_users();
  /// False if a member that answers is too old for append_copies().
  [[nodiscard]] bool takes_copies();
  /// Throws if the user may see only some groups: the survey would lack the others.
  void require_all_groups(const Survey& survey);
  /// Creates the groups from number `first` on as `model` has them: living or deleted.
  void add_groups(std::uint32_t first, const Survey& model);

  /// Returns why the group did not get the name, or "".
  [[nodiscard]] std::string set_name(GroupId group, const std::string& name);

  /// Every entry that was acknowledged before the call lies at or below these ends. Deleted groups
  /// are left out.
  [[nodiscard]] std::map<GroupId, client::LogEndOutcome> ends(std::span<const GroupId> groups);
  /// The same, but a group that gives no end does not stop the others. `failed` gets the reason.
  /// `with_marks` also asks for the admin marks.
  [[nodiscard]] std::map<GroupId, client::LogEndOutcome> ends(
      std::span<const GroupId> groups, std::map<GroupId, std::string>& failed, bool with_marks);
  [[nodiscard]] client::LogEndOutcome end(GroupId group);

  struct Piece {
    Bytes batches;  // whole and committed; the first one has the wanted index. Empty: trimmed
    Index first_index;
    std::optional<client::LogStart> start;  // if trimmed, and the node is new enough
  };
  /// Precondition: `from` is committed. `count_max` 0: what one answer takes, and the group's hold
  /// moves on to `from`.
  [[nodiscard]] Piece read(GroupId group, Index from, std::uint32_t count_max = 0);

  struct Extent {
    Index first_index, commit_index;
  };
  /// Asks a node of each group to keep its entries from the given index on, also if they are
  /// trimmed. Reads renew the holds. Returns the logs as these nodes had them then, even if a node
  /// is too old for a hold. Groups without an answer are left out.
  [[nodiscard]] std::map<GroupId, Extent> hold(const std::map<GroupId, Index>& needed);
  /// Without this call, the holds end two minutes after their last renewal.
  void release_holds();

  /// The code says if this node cannot give it.
  [[nodiscard]] client::SnapshotPiece read_snapshot(client::SnapshotOptions options);
  /// Returns when `index` is committed, or after half a second.
  void wait_for(GroupId group, Index index);
  /// The end of the log, with the position of a producer: a reserved one, or one without epochs.
  [[nodiscard]] client::LogEndOutcome end_with(GroupId group, ProducerId producer);
  enum class Copied : std::uint8_t {
    kYes,
    kInDoubt,    // look where the log ends
    kOnlyPlain,  // the cluster takes no compressed batches yet
    kNoNotes,    // the leader is too old for notes
  };
  [[nodiscard]] Copied append_copies(GroupId group, std::span<const std::byte> batches);

  /// After Stopped: calls work again until this time of monotonic_ns().
  void go_on_until(std::uint64_t deadline_ns);
  void pause(std::uint64_t ns);
  [[nodiscard]] bool stopped() const { return loop_.stopped(); }
  [[nodiscard]] std::uint64_t wall_ns() { return loop_.io().wall_ns(); }

 private:
  /// False: the node of the survey does not answer any more.
  [[nodiscard]] bool find_holders(Survey& survey);
  /// Fills ends_, with the codes of those that failed. Precondition: at most kQuestionsMax groups.
  void try_ends(std::span<const GroupId> groups, bool with_marks);
  void ask_for_ends(std::span<const GroupId> groups);
  /// Erases the groups that do not exist.
  void drop_missing(std::vector<GroupId>& groups);
  // holds.cc
  void keep_holds();
  void renew_holds(std::uint32_t lease_ms);
  void ask_for_hold(GroupId group, std::uint32_t lease_ms);
  void on_hold(GroupId group, const client::ReadOutcome& outcome);
  /// After the answer kTrimmed: replaces it if the group's hold has more.
  void read_held(client::ReadOptions options);

  void await(std::size_t pending_max = 0);
  void check(Errc code, std::optional<GroupId> group = {}) const;
  void check_stop();
  void throttle(std::size_t bytes);
  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override {
    code_ = outcome.code;
  }
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override;
  void on_status(std::uint64_t, const client::NodeStatus& status) override { status_ = status; }
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
    members_ = outcome;
  }
  void on_access(std::uint64_t, const client::AccessOutcome& outcome) override {
    access_ = outcome;
  }
  void on_snapshot(std::uint64_t, const client::SnapshotPiece& piece) override {
    snapshot_ = piece;
  }
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) override;

  const std::string option_;
  const std::uint32_t timeout_ms_;
  const std::uint64_t bytes_per_s_;
  std::uint64_t paid_ns_ = 0;   // the bytes that were read take until then
  std::uint64_t grace_ns_ = 0;  // a stop signal counts from then on
  ClientLoop loop_;

  static constexpr std::uint64_t kHoldTags = std::uint64_t{2} << 32;  // plus the group
  struct Hold {
    NodeId node{};
    Index from{};
  };
  std::map<GroupId, Hold> holds_;
  std::uint64_t hold_token_ = 0;
  std::uint64_t renew_holds_ns_ = 0;
  std::set<NodeId> silent_holders_;  // they are not asked until the next renewal

  // The latest answers.
  std::map<GroupId, Extent> extents_;
  NodeId answered_by_;
  Errc code_ = Errc::kOk;
  Piece piece_;
  client::SnapshotPiece snapshot_;
  client::NodeStatus status_;
  client::MembersOutcome members_;
  bool has_answered_ = false;  // to a survey
  client::AccessOutcome access_;
  std::map<GroupId, client::LogEndOutcome> ends_;
  std::map<GroupId, std::size_t> denials_;  // voters that do not know the group
};

}  // namespace sluice::tools::backup
