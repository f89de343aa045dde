#include "engine/shard/cluster/orders.h"

#include <algorithm>
#include <string>

#include "engine/group/wish.h"
#include "engine/net/frames.h"
#include "engine/placement/full_nodes.h"
#include "engine/shard/cluster/node_list.h"

namespace sluice::shard {

std::vector<placement::Node> nodes_for_placement(const Members& members) {
  std::vector<placement::Node> nodes;
  for (const catalogue::Member& member : members.catalogue()->members) {
    if (member.state == catalogue::State::kRemoved) continue;
    nodes.push_back({member.node, member.zone, member.is_fit(), members.reaches(member.node)});
  }
  return nodes;
}

void Orders::tick() {
  if (options_.shard == ShardId(0) && io_.now_ns() >= next_disk_ns_) tell_disk();
  if (options_.shard == ShardId(0)) plan();
  for (const MoveOrder& order :
       options_.node->placement.take_orders(options_.shard, options_.identity.shards)) {
    const NodeId leader = groups_.whereabouts().report_of(order.group).leader;
    leader == options_.identity.node ? follow(order) : send(leader, order.group, &order, nullptr);
  }
}

void Orders::plan() {
  const raft::Raft& raft = groups_.all().front()->raft;
  // A leader knows the newest catalogue when an entry of its own term is committed.
  if (raft.role() != raft::Role::kLeader || !raft.log().has(raft.commit_index(), raft.term()))
    return planner_.reset();
  const std::uint64_t now_ns = io_.now_ns();
  if (!planner_) planner_.emplace(now_ns);
  if (!planner_->is_due(now_ns)) return;
  const std::vector<placement::Node> nodes = nodes_with_disks();
  if (nodes.size() > catalogue::kLargeMembersMax) return;
  PlacementBoard& board = options_.node->placement;
  const auto reports = [&](const placement::Planner::Visit& visit) { board.for_each(visit); };
  for (const placement::Move& move : planner_->plan(now_ns, nodes, reports)) {
    board.order(move);
    if (move.is_repeated) continue;
    report_move(move.group, move.former, move.voters, placement::text_of(move.reason));
  }
}

Vitals Orders::vitals_of(NodeId node) const {
  constexpr std::uint64_t kDiskAgeNsMax = 3'000'000'000;
  Vitals vitals = fitness_.of(node);
  const auto disk = disks_.find(node);
  vitals.is_absent |= disk == disks_.end() || io_.now_ns() > disk->second.heard_ns + kDiskAgeNsMax;
  if (disk == disks_.end()) return vitals;
  vitals.disk_bytes = disk->second.space.size_bytes();
  vitals.room_bytes = disk->second.space.free_bytes();
  return vitals;
}

std::vector<placement::Node> Orders::nodes_with_disks() const {
  std::vector<placement::Node> nodes = nodes_for_placement(members_);
  for (placement::Node& node : nodes) {
    const Vitals vitals = vitals_of(node.id);
    node.is_fit &= !vacated_.contains(node.id);
    node.is_up = fitness_of(vitals).works;
    node.disk_bytes = vitals.disk_bytes;
    node.free_bytes = vitals.room_bytes;
  }
  return nodes;
}

void Orders::report_wish(const group::Group& group) {
  const raft::Configuration& now = group.raft.committed_configuration().configuration;
  report_move(group.id, now.voters, now.is_placed() ? now.wish->voters : members_.voters().voters,
              "a client asked for it");
}

void Orders::report_move(GroupId group, std::vector<NodeId> from, std::vector<NodeId> to,
                         const char* reason) {
  std::ranges::sort(from);
  std::ranges::sort(to);
  if (from == to) return;
  Notice notice(Notice::Level::kInfo, "move",
                "moves from nodes " + list(from) + " to nodes " + list(to) + ", because " + reason);
  notice.groups = std::to_string(group.value());
  reporter_.tell_now(std::move(notice));
}

void Orders::tell_disk() {
  constexpr std::uint64_t kDiskPauseNs = 1'000'000'000;
  next_disk_ns_ = io_.now_ns() + kDiskPauseNs;
  const wire::DiskSpace space = members_.disk_space();
  disks_[options_.identity.node] = {space, io_.now_ns()};
  std::erase_if(disks_, [this](const auto& each) {
    return members_.catalogue()->find(each.first) == nullptr;
  });
  options_.node->placement.set_full_nodes(placement::nodes_to_avoid(nodes_with_disks()));
  send(groups_.all().front()->raft.leader(), GroupId(0), nullptr, &space);
}

void Orders::send(NodeId to, GroupId group, const MoveOrder* order, const wire::DiskSpace* disk) {
  replication::PeerSession* const session = sessions_.session_of(to, group);
  if (session == nullptr) return;
  flatbuffers::FlatBufferBuilder envelope;
  std::vector<std::uint8_t> list;
  if (order != nullptr) append_record(list, *order);
  const auto orders = list.empty() ? 0 : envelope.CreateVector(list);
  wire::PeerMessagesBuilder messages(envelope);
  messages.add_orders(orders);
  messages.add_disk(disk);
  envelope.Finish(messages.Finish());
  net::stage_frame(session->connection.out(), FrameKind::kPeerMessages, envelope, 0);
}

bool Orders::hear(NodeId from, const wire::PeerMessages& messages) {
  if (messages.disk() != nullptr) disks_[from] = {*messages.disk(), io_.now_ns()};
  const auto orders = decode_records<MoveOrder>(messages.orders());
  if (!orders) return false;
  for (const MoveOrder& order : *orders) follow(order);
  return true;
}

/// A late order would be safe, but could undo an operator's newer wish.
void Orders::follow(const MoveOrder& order) {
  group::Group* const group = groups_.find_log(order.group);
  if (group == nullptr || order.voters.empty()) return;
  if (order.based_on != LogStamp{group->raft.term(), group->raft.configuration().index}) return;
  (void)group::propose_wish(
      groups_, *group, {.group = order.group, .nodes = order.voters, .pinned = order.pinned},
      *members_.catalogue(), [this](NodeId node) { return members_.reaches(node); });
}

}  // namespace sluice::shard
