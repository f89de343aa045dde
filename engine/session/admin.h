// The calls of a session about groups, members and leaders, on the session's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <utility>
#include <vector>

#include "engine/session/calls.h"
#include "engine/session/session.h"

namespace sluice::session {

class Admin {
 public:
  /// Destroy it only while it is idle().
  explicit Admin(Calls& calls) : calls_(calls) {}

  // As in Session.
  void create_groups(std::uint32_t count, std::uint32_t replicas, std::string name,
                     Done<GroupId> done);
  void delete_group(GroupId group, Done<void> done);
  void groups(Done<std::vector<client::GroupState>> done);
  void members(Done<std::vector<client::Member>> done);
  void change_members(const client::MembersOptions& change, Done<void> done);
  void transfer_leader(GroupId group, NodeId to, Done<NodeId> done);
  void options(GroupId group, Done<GroupOptions> done);
  void set_options(GroupId group, const client::GroupOptionsChange& change,
                   Done<GroupOptions> done);

  /// Call it in each loop, unless idle().
  void step();
  [[nodiscard]] bool idle() const { return requests_ == 0 && watches_.empty(); }

 private:
  using Statuses = std::vector<client::NodeStatus>;
  /// Gets the statuses of the nodes that answered. Returns true if it has seen enough, which it
  /// must if the time is over.
  using Judge = std::move_only_function<bool(const Statuses&, bool is_time_over)>;
  struct Watch {
    std::vector<NodeId> nodes;
    Judge judge;
    std::uint64_t deadline_ms = 0;
    std::uint64_t next_look_ms = 0;
    std::size_t answers_missing = 0;
    Statuses statuses{};
  };

  using Stored = std::pair<ProducerEpoch, GroupOptions>;
  void ask_options(GroupId group, Done<Stored> done);
  void try_options(GroupId group, const client::GroupOptionsChange& change,
                   std::uint64_t deadline_ms, Done<GroupOptions> done);
  void ask_members(client::MembersOptions request, Done<client::MembersOutcome> done);
  /// Asks the members for their status, again and again. `leaving` is asked too.
  void watch(const client::MembersOutcome& members, NodeId leaving, Judge judge);
  void take(std::list<Watch>::iterator watch, const client::NodeStatus& status);

  Calls& calls_;
  std::uint64_t requests_ = 0;  // without those of watches_
  std::list<Watch> watches_;
};

}  // namespace sluice::session
