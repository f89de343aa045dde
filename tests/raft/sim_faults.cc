// What goes wrong in the simulated cluster, and its end.
#include <algorithm>

#include "engine/raft/quorum.h"
#include "tests/raft/sim_cluster.h"

namespace sluice::raft::sim {

void Cluster::draw_faults() {
  const auto up_to = [&](std::uint32_t max) {
    return static_cast<std::uint32_t>(random_.below(std::uint64_t{max} + 1));
  };
  faults_.tcp = chance(50);
  faults_.loss_percent = up_to(10);
  if (chance(70)) faults_.crash_permille = up_to(150);
  if (chance(70)) faults_.partition_permille = up_to(150);
  if (chance(70)) faults_.link_reset_permille = up_to(150);
  faults_.restart_percent = 5 + up_to(50);
  faults_.reconnect_percent = 5 + up_to(90);
  faults_.deliver_percent = 20 + up_to(80);
  faults_.complete_percent = 20 + up_to(80);
  if (chance(30)) faults_.stall_permille = up_to(30);
  faults_.propose_percent = 20 + up_to(80);
  if (chance(40)) faults_.trim_permille = up_to(50);
  if (chance(45)) faults_.transfer_permille = up_to(100);
  if (chance(50)) faults_.read_permille = up_to(200);
  if (chance(40)) faults_.change_permille = up_to(100);
  if (chance(50)) faults_.noop_percent = 5 + up_to(50);
  if (chance(25)) faults_.full_permille = up_to(30);
  // An acknowledgement that outlives its connection may speak of what was lost since.
  faults_.weak = faults_.tcp && chance(60);
  // What makes up for heartbeats needs connections that deliver in order or break.
  faults_.rest = faults_.tcp && chance(50);
  if (faults_.rest && chance(70)) faults_.propose_percent = up_to(4);
  if (is_idle_) {
    faults_.tcp = faults_.rest = true;
    faults_.propose_percent = up_to(2);
    for (auto* permille :
         {&faults_.crash_permille, &faults_.partition_permille, &faults_.link_reset_permille,
          &faults_.transfer_permille, &faults_.change_permille})
      *permille /= 4;
    faults_.read_permille /= 20;
  }
  faults_.election_ticks_min = 3 + up_to(5);
  faults_.heartbeat_ticks = faults_.election_ticks_min > 4 ? 2 : 1;
}

void Cluster::heal() {
  const Faults before = faults_;
  faults_ = Faults{};
  faults_.tcp = before.tcp;
  faults_.weak = before.weak;
  faults_.rest = before.rest;
  faults_.election_ticks_min = before.election_ticks_min;
  faults_.heartbeat_ticks = before.heartbeat_ticks;
  faults_.deliver_percent = faults_.complete_percent = 100;
  faults_.propose_percent = 0;
  for (Link& each : links_) {
    each.blocked = false;
    // A learner may be far behind. In a long queue that is delivered in any order its entries would
    // come in order too rarely.
    if (!faults_.tcp && each.queue.size() > 20) each.queue.resize(20);
  }
  for (std::size_t node = 0; node < size_; ++node) {
    nodes_[node].stalled_rounds = nodes_[node].full_rounds = 0;
    if (!nodes_[node].raft) start(node);
  }
  // Links that broke come back. Links that lost messages silently stay as they are: the protocol
  // has to find out by itself.
  for (std::size_t a = 0; a < size_; ++a) {
    for (std::size_t b = a + 1; b < size_; ++b) {
      if (!connected_[a * size_ + b]) set_link(a, b, true);
    }
  }
}

void Cluster::crash(std::size_t node) {
  Node& self = nodes_[node];
  ++coverage_.crashes;
  const bool unproven = self.raft->unproven();
  const bool loses_power = may_lose_power(node) && chance(60);
  self.raft.reset();
  self.log.clear();
  if (loses_power) {
    const Index reported = self.disk.last_index();
    self.disk.lose_power();
    if (self.disk.last_index() < reported) ++coverage_.power_losses;
  }
  self.lost_power = loses_power || unproven;
  self.disk.crash(static_cast<std::size_t>(random_.below(self.disk.pending() + 1)));
  for (std::size_t other = 0; other < size_; ++other) {
    if (other != node) set_link(node, other, false);
  }
}

/// Only a minority may, of the voters of each configuration that some node knows: what more of them
/// lose is lost.
bool Cluster::may_lose_power(std::size_t node) const {
  if (!faults_.weak) return false;
  const auto would_be_unproven = [&](NodeId voter) {
    const Node& each = nodes_[index_of(voter)];
    return voter == id(node) || (each.raft ? each.raft->unproven() : each.lost_power);
  };
  const auto survive = [&](const std::vector<NodeId>& voters) {
    const auto lost = static_cast<std::size_t>(std::ranges::count_if(voters, would_be_unproven));
    return lost == 0 || 2 * lost < voters.size();
  };
  const auto both_survive = [&](const Configuration& members) {
    return survive(members.voters) && survive(members.outgoing);
  };
  std::vector<NodeId> founders;
  for (std::size_t i = 0; i < founders_; ++i) founders.push_back(id(i));
  if (!survive(founders)) return false;
  return std::ranges::all_of(nodes_, [&](const Node& each) {
    const auto known = each.disk.configurations();
    const auto is_safe = [&](const auto& at) { return both_survive(at.configuration); };
    const bool in_memory = !each.raft || (is_safe(each.raft->configuration()) &&
                                          is_safe(each.raft->committed_configuration()));
    return in_memory && std::ranges::all_of(known, is_safe) &&
           std::ranges::all_of(each.log, [&](const Batch& batch) {
             return !batch.configuration || both_survive(*batch.configuration);
           });
  });
}

/// Trouble seeks the leader: most of what can go wrong goes wrong when it changes.
std::size_t Cluster::victim() {
  for (std::size_t node = 0; node < size_ && chance(70); ++node) {
    if (nodes_[node].raft && nodes_[node].raft->role() == Role::kLeader) return node;
  }
  return any_node();
}

/// Whole, partial or one-way: any set of directions goes silent, or all of them are opened again.
void Cluster::partition() {
  if (chance(40)) {
    for (Link& each : links_) each.blocked = false;
  } else if (chance(50)) {
    link(any_node(), any_node()).blocked = true;
  } else {
    const std::size_t cut = victim();
    for (std::size_t other = 0; other < size_; ++other) {
      if (other == cut || chance(20)) continue;
      link(cut, other).blocked = link(other, cut).blocked = true;
    }
  }
}

void Cluster::set_link(std::size_t a, std::size_t b, bool up) {
  if (up && (!nodes_[a].raft || !nodes_[b].raft)) return;
  connected_[a * size_ + b] = connected_[b * size_ + a] = up;
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    // On a link that is not TCP a message may outlive the connection it was sent on (S9).
    if (!up && faults_.tcp) link(from, to).queue.clear();
    if (!nodes_[from].raft) continue;
    if (up) {
      nodes_[from].raft->on_link_up(id(to));
    } else {
      nodes_[from].raft->on_link_down(id(to));
      tell_silence(from, id(to));
      nodes_[from].conditions.crowded = chance(50);
      nodes_[from].conditions.followers_apply = to % 2 == 0;
      nodes_[from].raft->on_own_stream(to % 4 == 2);
      // Also wrongly: no rule may depend on the report.
      if (chance(nodes_[to].raft ? 10 : 50)) nodes_[from].raft->on_node_gone(id(to));
    }
    settle(from);
  }
}

/// Forgets some of what this node knows as committed and has on its disk, whatever the others need.
void Cluster::trim(std::size_t node) {
  Node& self = nodes_[node];
  const Index safe =
      std::min({self.raft->commit_index(), self.raft->durable_index(), self.disk.last_index()});
  while (!self.log.empty() && self.log.front().info.last_index() <= safe && chance(90)) {
    const BatchInfo batch = self.log.front().info;
    ++coverage_.trims;
    self.log.erase(self.log.begin());
    self.raft->trim_to(batch.last_index().next());
    self.disk.trim_to(batch.last_index().next(), batch.term, self.raft->committed_configuration());
  }
  settle(node);
}

/// Any set of voters may follow any other.
void Cluster::change_members() {
  std::vector<NodeId> voters, learners;
  for (std::size_t node = 0; node < size_; ++node) {
    if (chance(60)) {
      voters.push_back(id(node));
    } else if (chance(50)) {
      learners.push_back(id(node));
    }
  }
  for (std::size_t node = 0; node < size_; ++node) {
    if (!nodes_[node].raft) continue;
    (void)nodes_[node].raft->change_members(voters, learners);
    settle(node);
  }
}

void Cluster::transfer() {
  for (std::size_t node = 0; node < size_; ++node) {
    Raft* const raft = nodes_[node].raft.get();
    if (raft == nullptr || raft->role() != Role::kLeader) continue;
    const NodeId to = chance(50) ? raft->successor() : id(any_node());
    if (raft->transfer_leadership(to)) transfer_ = {raft->term(), to};
    settle(node);
  }
  const std::size_t node = any_node();
  Raft* const raft = nodes_[node].raft.get();
  if (raft == nullptr) return;
  raft->ask_leadership();
  // As before a stop, which comes with a crash, or never.
  if (chance(10)) raft->decline_leadership();
  settle(node);
}

}  // namespace sluice::raft::sim
