// The states of a shard's groups, for the clients in this process that watch them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "engine/group/archive.h"
#include "engine/local/group_view.h"
#include "wire/group_report.h"
#include "wire/messages_generated.h"

namespace sluice::group {
struct Base;
struct Group;
class Groups;
}  // namespace sluice::group

namespace sluice::serving {

[[nodiscard]] BaseView view_of(const group::Base& base);
[[nodiscard]] GroupView view_of(group::Group& group);
/// Of a group that is elsewhere.
[[nodiscard]] GroupView view_of(GroupId id, const GroupReport& report);
/// Returns the question to the archive, if a wanted place lies in the log's history.
[[nodiscard]] std::optional<HistoryQuestion> question_for_counts(const group::Group& group,
                                                                 std::uint64_t find_count,
                                                                 Index find_index);
/// `history` is the answer to such a question. Without it, those places count as the start.
[[nodiscard]] wire::Counts counts_of(const group::Group& group, std::uint64_t find_count,
                                     Index find_index, const HistoryAnswer* history = nullptr);

/// The views that one client has not taken yet: the newest one of each group. The shard puts them
/// in, and the client's thread takes them out.
class ViewBox {
 public:
  void put(std::span<const GroupView> views);
  /// Replaces `views`, and keeps their memory.
  void take(std::vector<GroupView>& views);

 private:
  std::mutex mutex_;
  std::vector<GroupView> views_;
  std::unordered_map<GroupId, std::uint32_t> places_;  // 1 + its place in views_, or 0
};

/// Finds the groups whose view has changed.
class GroupWatch {
 public:
  explicit GroupWatch(group::Groups& groups) : groups_(groups) {}

  /// The group may have changed.
  void look_at(group::Group& group);
  void look_at(GroupId id);
  /// Looks at the next few groups. A group can change without a visit: by a trim that had to wait,
  /// or by a deletion that this node has missed.
  void look_around(std::uint64_t now_ns);
  /// A client serves readers from this node's copy, so each change is urgent for a while.
  void follow(GroupId id, std::uint64_t now_ns);
  /// Reports every group as changed, for a new client, but no range of deleted ones.
  void look_at_all();

  [[nodiscard]] std::span<const GroupView> changes() const { return changes_; }
  /// False if the changes are only new indexes of groups that other nodes lead, and that no client
  /// follows.
  [[nodiscard]] bool is_urgent() const { return is_urgent_; }
  void clear() {
    changes_.clear();
    is_urgent_ = false;
  }

 private:
  struct Told {
    GroupView view;
    bool is_valid = false;
    std::uint64_t followed_until_ns = 0;
  };

  /// The whole view of a plain log follows from these.
  struct Basis {
    GroupId group{};  // positions change
    Term term{};      // 0: the next look makes a view
    Index first{}, commit{}, configuration{};
    Retention retention{};
    NodeId leader{};
    std::uint8_t able_voters = 0;  // 0 unless it leads
    bool operator==(const Basis&) const = default;
  };

  [[nodiscard]] static Basis basis_of(const group::Group& group);
  void look_closely(group::Group& group);
  void note(const GroupView& view);
  void end_lap();

  group::Groups& groups_;
  std::unordered_map<GroupId, Told> told_;
  /// By Group::position. Most visits and ticks change no view, and these tell that without the
  /// log's index.
  std::vector<Basis> bases_;
  std::vector<GroupView> changes_;
  bool is_urgent_ = false;
  std::uint64_t now_ns_ = 0;  // of the last look_around()
  GroupId next_;              // for look_around()
};

}  // namespace sluice::serving
