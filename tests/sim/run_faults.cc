// What goes wrong in a run, and what operators do about it.
#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "tests/sim/run.h"

namespace sluice::sim {
namespace {

constexpr unsigned kStartsOfALiarMax = 3;

}  // namespace

std::uint32_t* Run::disk_rate(const Fault& fault) {
  DiskFaults& faults = disk(fault.a).faults;
  switch (fault.kind) {
    case FaultKind::kDiskShort:
      return &faults.short_transfer;
    case FaultKind::kReadError:
      return &faults.read_error;
    case FaultKind::kWriteError:
      return &faults.write_error;
    case FaultKind::kSyncError:
      return &faults.sync_error;
    case FaultKind::kMisdirectedWrite:
      return &faults.misdirected_write;
    case FaultKind::kMisdirectedRead:
      return &faults.misdirected_read;
    case FaultKind::kFlipOnRead:
      return &faults.flip_on_read;
    default:
      return nullptr;
  }
}

void Run::find_target(Fault& fault) {
  if (fault.a >= kNextLeaderOf) {
    waiting_.push_back(&fault);
    return;
  }
  if (fault.a >= kLeaderOf) {
    const std::size_t group = (fault.a - kLeaderOf) % scenario_.groups;
    aim(fault, checks_.newest_leader(GroupId(static_cast<std::uint32_t>(group))).node);
  }
  let_happen(fault);
}

void Run::aim(Fault& fault, const Node* node) const {
  fault.a = node != nullptr ? node->number() : 0;
  if (fault.a == fault.b) fault.b = (fault.b + 1) % scenario_.nodes;
}

void Run::let_happen(Fault& fault) {
  const Time lasts = fault.until - fault.at;
  fault.at = world_.now();
  fault.until = fault.at + lasts;
  begin(fault);
  world_.at(fault.until, [this, &fault] { end(fault); });
}

void Run::on_election(GroupId group, const Node& node) {
  std::erase_if(waiting_, [&](Fault* fault) {
    if ((fault->a - kNextLeaderOf) % scenario_.groups != group.value()) return false;
    aim(*fault, &node);
    const Time moments = 2 * Time{scenario_.latency_us} * kUs + kMs;
    world_.after(ambush_.below(moments), [this, fault] { let_happen(*fault); });
    return true;
  });
}

void Run::begin(const Fault& fault) {
  if (faults_over_ || !exists(fault)) return;
  ++faults_;
  if (world_.tracing) world_.trace("fault", to_text(fault));
  Link& link = network_.link(fault.a, fault.b);
  switch (fault.kind) {
    case FaultKind::kKill:
      return node(fault.a).kill();
    case FaultKind::kPower:
      if (!may_lose_power(node(fault.a))) return node(fault.a).kill();
      if (fault.amount == 0) return cut_power(node(fault.a));
      return power_off_between_files(node(fault.a));
    case FaultKind::kStop:
      return node(fault.a).stop();
    case FaultKind::kPause:
      return node(fault.a).pause();
    case FaultKind::kCut:
      return network_.cut(fault.a, fault.b);
    case FaultKind::kIsolate:
      return for_links_between({fault.a}, [&](auto i, auto j) { network_.cut(i, j); });
    case FaultKind::kPair:
      return for_links_between({fault.a, fault.b}, [&](auto i, auto j) { network_.cut(i, j); });
    case FaultKind::kMute:
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        if (i != fault.a) network_.link(fault.a, i).latency += fault.amount * kUs;
      }
      return;
    case FaultKind::kReset:
      return reset(fault);
    case FaultKind::kSlow:
      link.latency += fault.amount * kUs;
      return;
    case FaultKind::kNarrow:
      link.bytes_per_ms = fault.amount;
      return;
    case FaultKind::kFlip:
      link.flip = static_cast<std::uint32_t>(fault.amount);
      return;
    case FaultKind::kShortIo:
      link.short_transfer = static_cast<std::uint32_t>(fault.amount);
      return;
    case FaultKind::kDiskStall: {
      Time& until = node(fault.a).machine().disk_stalled_until;
      until = std::max(until, fault.until);
      return;
    }
    case FaultKind::kDiskFull:
      disk(fault.a).capacity_pages = disk(fault.a).pages_in_use() + fault.amount;
      return;
    case FaultKind::kRot:
      return rot(fault);
    case FaultKind::kDecay:
      for (std::uint64_t i = 0; i < fault.amount; ++i) {
        if (const std::string what = decay_.strike(nodes_); !what.empty())
          world_.trace("fault", what);
      }
      return;
    case FaultKind::kWipe:
      return wipe(fault);
    case FaultKind::kTamper:
      return tamper(node(fault.a));
    case FaultKind::kOldDisk:
    case FaultKind::kRollback:
      return back_up(fault);
    case FaultKind::kUnmount:
      return unmount(fault);
    default:
      *disk_rate(fault) = static_cast<std::uint32_t>(fault.amount);
      return;
  }
}

void Run::end(const Fault& fault) {
  if (faults_over_ || !exists(fault)) return;
  Link& link = network_.link(fault.a, fault.b);
  switch (fault.kind) {
    case FaultKind::kStop:
      if (std::ranges::count(scenario_.faults, FaultKind::kDecay, &Fault::kind) != 0) {
        const std::string what = decay_.strike_stopped(node(fault.a));
        if (!what.empty()) world_.trace("fault", what);
      }
      [[fallthrough]];
    case FaultKind::kKill:
      return start(node(fault.a));
    case FaultKind::kPower:
    case FaultKind::kTamper:
      node(fault.a).machine().on_two_files = nullptr;
      if (!network_.has_power(fault.a)) network_.power_on(fault.a);
      return start(node(fault.a));
    case FaultKind::kOldDisk:
      return set_back(fault);
    case FaultKind::kRollback:
      return roll_back(fault);
    case FaultKind::kPause:
      return node(fault.a).resume();
    case FaultKind::kCut:
      return network_.mend(fault.a, fault.b);
    case FaultKind::kIsolate:
      return for_links_between({fault.a}, [&](auto i, auto j) { network_.mend(i, j); });
    case FaultKind::kPair:
      return for_links_between({fault.a, fault.b}, [&](auto i, auto j) { network_.mend(i, j); });
    case FaultKind::kMute:
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        if (i != fault.a) network_.link(fault.a, i).latency -= fault.amount * kUs;
      }
      return;
    case FaultKind::kSlow:
      link.latency -= fault.amount * kUs;
      return;
    case FaultKind::kNarrow:
      link.bytes_per_ms = 0;
      return;
    case FaultKind::kFlip:
      link.flip = 0;
      return;
    case FaultKind::kShortIo:
      link.short_transfer = 0;
      return;
    case FaultKind::kDiskFull:
      disk(fault.a).capacity_pages = ~std::uint64_t{0};
      return;
    case FaultKind::kReset:
    case FaultKind::kDiskStall:
    case FaultKind::kRot:
    case FaultKind::kDecay:
    case FaultKind::kWipe:
    case FaultKind::kUnmount:
      return;
    default:
      *disk_rate(fault) = 0;
      return;
  }
}

void Run::wipe(const Fault& fault) {
  if (faults_over_) return;
  Node& node = this->node(fault.a);
  if (!checks_.is_known_to_all(node) || !is_settled()) {
    return world_.after(kLook, [this, &fault] { wipe(fault); });
  }
  node.power_off();
  node.machine().disk->wipe();
  node.replaced = true;
  world_.after(fault.until - fault.at, [this, &node] {
    if (!network_.has_power(node.number())) network_.power_on(node.number());
    start(node);  // under its old number: the others refuse it
  });
  if (scenario_.liveness) return;
  ++replacements_;
  world_.after(fault.until - fault.at + kSecond / 2, [this, &node] { replace(node); });
}

void Run::rot(const Fault& fault) {
  std::string suffix = fault.amount == kRotSummary     ? ".summary"
                       : fault.amount == kRotDigest    ? ".digest"
                       : fault.amount == kRotProducers ? "/producers"
                                                       : ".segment";
  if (fault.amount == kRotNewest && sound(node(fault.a))) {
    const auto number = static_cast<std::uint32_t>(fault.at % node(fault.a).shard_count());
    shard::Shard* const shard = node(fault.a).shards()[number];
    for (std::size_t i = 0; shard != nullptr && i < shard->commit().log().segments().size(); ++i) {
      const Epoch epoch = shard->commit().log().segments().at(i).epoch;
      if (!shard->commit().log().has_chunks(epoch)) continue;
      suffix = node(fault.a).directory_of(ShardId(number)) + "/" +
               segments::SegmentLog::segment_name(epoch);
    }
  }
  if (const auto what = disk(fault.a).rot(suffix)) world_.trace("fault", *what);
}

namespace {
/// True if a group that `node` leads has a voter that is lost for good, and `successor` is no voter
/// yet.
bool awaits_as_voter(const Node& node, NodeId successor,
                     std::span<const std::unique_ptr<Node>> nodes) {
  const auto is_lost = [&](NodeId voter) {
    return std::ranges::none_of(nodes, [&](const auto& each) { return each->id() == voter; });
  };
  for (const shard::Shard* const shard : node.shards()) {
    if (shard == nullptr) continue;
    for (const auto& group : shard->groups().all()) {
      const raft::Configuration& members = group->raft.configuration().configuration;
      if (group->raft.role() == raft::Role::kLeader &&
          std::ranges::count(members.voters, successor) == 0 &&
          std::ranges::any_of(members.voters, is_lost)) {
        return true;
      }
    }
  }
  return false;
}
}  // namespace

void Run::give_up_rejoining(Node& node) {
  const auto rejoins = [](const shard::Shard* shard) {
    return shard != nullptr && shard->rejoins();
  };
  if (!sound(node) || std::ranges::none_of(node.shards(), rejoins)) return;
  if (std::ranges::none_of(nodes_, [](const auto& other) { return other->final; })) {
    // A successor needs the terms of the lost node, which stays a voter until the successor is one.
    const auto waits_for_it = [&](const auto& other) {
      return sound(*other) && other.get() != &node && awaits_as_voter(*other, node.id(), nodes_);
    };
    if (!faults_over_ || replacements_ != 0 || std::ranges::none_of(nodes_, waits_for_it)) return;
    world_.trace(node.name(), "cannot rejoin: is replaced again");
    node.power_off();
    node.replaced = true;
    ++replacements_;
    return replace(node);
  }
  world_.trace(node.name(), "cannot rejoin: stays down");
  node.final = true;
  node.kill();
}

void Run::tamper(Node& node) {
  if (node.replaced || node.final) return;
  node.power_off();
  if (const auto what = node.machine().disk->tamper(node.config().data_dir, ".segment")) {
    world_.trace("fault", *what);
  }
}

bool Run::is_settled() const {
  if (replacements_ > 0) return false;
  std::vector<NodeId> now;
  for (const auto& node : nodes_) now.push_back(node->id());
  std::ranges::sort(now);
  // A passing group may still count on the node that was lost before.
  if (passing_ && now.back().value() > nodes_.size()) return false;
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    const Node* const leader = checks_.newest_leader(GroupId(g)).node;
    const group::Group* const group = leader != nullptr ? group_of(*leader, GroupId(g)) : nullptr;
    if (group == nullptr) return false;
    const raft::ConfigurationAt& configuration = group->raft.committed_configuration();
    std::vector<NodeId> voters = configuration.configuration.voters;
    std::ranges::sort(voters);
    const bool are_present = configuration.configuration.wish
                                 ? std::ranges::includes(now, voters) &&
                                       configuration.index == group->raft.configuration().index
                                 : voters == now;
    if (configuration.configuration.joint() || !are_present) return false;
  }
  return true;
}

void Run::replace(Node& node) {
  auto job = std::make_shared<Replacement>(
      Replacement{&node, node.id(),
                  world_.random_for("token", node.number() * 1000 + node.starts()).next() | 1});
  ask_to_join(std::move(job));
}

void Run::ask_to_join(std::shared_ptr<Replacement> job) {
  const std::string where = job->node->config().listen;
  clients_.front()->change_members(
      {.change = client::MembersOptions::Change::kJoin, .address = where, .token = job->token},
      [this, job](const client::MembersOutcome& outcome) {
        if (outcome.code != Errc::kOk) {
          return world_.after(kLook, [this, job] { ask_to_join(job); });
        }
        begin_anew(*job->node, outcome);
        ask_to_replace(job, outcome.node);
      });
}

void Run::begin_anew(Node& node, const client::MembersOutcome& outcome) {
  // Copies of the lost node's disk are of no use to the new one.
  std::erase_if(backups_, [&](const auto& copy) { return &this->node(copy.first->a) == &node; });
  node.power_off();
  node.machine().disk->wipe();
  checks_.set_back(node);
  failed_starts_.erase(&node);
  node.join_as(outcome.node, outcome.catalogue);
  network_.power_on(node.number());
  start(node);
}

void Run::ask_to_replace(std::shared_ptr<Replacement> job, NodeId by) {
  clients_.front()->change_members(
      {.change = client::MembersOptions::Change::kReplace, .node = job->lost, .by = by},
      [this, job, by](const client::MembersOutcome& outcome) {
        if (outcome.code != Errc::kOk && job->node->final) {
          // It will never catch up. The cluster goes on without it, as without any lost node.
          world_.trace(job->node->name(), std::string("stays down, and replaces nobody: ") +
                                              std::string(code_name(outcome.code)));
          --replacements_;
          return;
        }
        if (outcome.code != Errc::kOk) {
          return world_.after(kLook, [this, job, by] { ask_to_replace(job, by); });
        }
        world_.trace(job->node->name(), "replaces node " + std::to_string(job->lost.value()) +
                                            " as node " + std::to_string(by.value()));
        --replacements_;
      });
}

void Run::power_off_between_files(Node& node) {
  node.machine().on_two_files = [this, &node] {
    world_.after(0, [this, &node] {
      if (!std::exchange(node.machine().on_two_files, nullptr) || faults_over_) return;
      if (may_lose_power(node)) cut_power(node);
    });
  };
}

void Run::back_up(const Fault& fault) {
  if (passing_) return;  // others_hold_all() does not know these groups
  Node& node = this->node(fault.a);
  if (node.state() != Node::State::kUp || node.replaced) return;
  Backup backup;
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    const group::Group* group = group_of(node, GroupId(g));
    if (group == nullptr && scenario_.move_ms == 0) return;
    backup.last_indexes.push_back(group != nullptr ? group->raft.durable_index() : Index{});
  }
  backup.disk = node.machine().disk->backup();
  backups_[&fault] = std::move(backup);
}

void Run::set_back(const Fault& fault) {
  Node& node = this->node(fault.a);
  const auto backup = backups_.find(&fault);
  if (faults_over_ || backup == backups_.end() || node.replaced || node.final) return;
  if (!others_hold_all(node, backup->second)) {
    world_.after(kLook / 4, [this, &fault] { set_back(fault); });
    return;
  }
  if (world_.tracing) world_.trace("fault", node.name() + "'s disk is as it was");
  node.power_off();
  node.machine().disk->restore(*backup->second.disk);
  node.has_had_old_copy = true;
  checks_.set_back(node);
  network_.power_on(fault.a);
  start(node);
}

bool Run::others_hold_all(const Node& node, const Backup& backup) const {
  for (std::uint32_t g = 0; g < scenario_.groups; ++g) {
    const auto [term, leader] = checks_.newest_leader(GroupId(g));
    if (leader == nullptr || leader == &node) return false;
    for (const auto& other : nodes_) {
      if (other.get() == &node) continue;
      const group::Group* group = sound(*other) ? group_of(*other, GroupId(g)) : nullptr;
      if (group == nullptr || group->raft.term() != term || group->raft.leader() != leader->id() ||
          group->raft.commit_index() != group->index.last_index() ||
          !holds_all(*other, GroupId(g)) ||
          group->index.first_index() > backup.last_indexes[g].next()) {
        return false;
      }
    }
  }
  return true;
}

void Run::reset(const Fault& fault) {
  for (const auto& socket : network_.sockets()) {
    if (socket->machine == fault.a && socket->to_machine == fault.b) {
      network_.reset(socket, fault.amount == 0);
    }
  }
}

void Run::start(Node& node) {
  if (node.has_process() || node.final || !network_.has_power(node.number())) return;
  if (scenario_.threads) {
    // After a crash in the middle of a change, the operator repeats it, gives it up, or asks for
    // a third number.
    Random random = world_.random_for("shards", node.number() * 1000 + node.starts());
    const auto drawn = static_cast<std::uint32_t>(random.between(1, kDrawnShardsMax));
    node.wanted_shards = faults_over_ ? 0 : random.pick({drawn, drawn, node.wanted_shards, 0u});
  }
  node.start();
}

void Run::supervise() {
  for (const auto& node : nodes_) {
    give_up_rejoining(*node);
    if (node->has_process() || node->final) continue;
    if (node->state() == Node::State::kDown && faults_over_) start(*node);
    if (node->state() != Node::State::kFailed || node->replaced) continue;
    const Disk& disk = *node->machine().disk;
    const bool trouble = disk.has_lied() || disk.faults != DiskFaults{} ||
                         disk.capacity_pages != ~std::uint64_t{0} || had_errors(*node);
    if (!trouble) {
      world_.report(node->name() +
                    " stopped by itself or does not start, with nothing wrong: " + node->failure());
      return;
    }
    if (disk.has_lied() && ++failed_starts_[node.get()] >= kStartsOfALiarMax) {
      world_.trace(node->name(), "stays down: " + node->failure());
      node->final = true;
      continue;
    }
    start(*node);
  }
  world_.after(500 * kMs, [this] {
    if (!unattended_) supervise();
  });
}

bool Run::had_errors(const Node& node) const {
  return (scenario_.liars >> node.number() & 1) != 0 ||
         std::ranges::any_of(scenario_.faults, [&](const Fault& f) {
           return f.a == node.number() && f.kind == FaultKind::kDiskFull && f.at <= world_.now();
         });
}

void Run::mend_link(std::size_t i, std::size_t j) {
  Link& link = network_.link(i, j);
  while (network_.is_cut(i, j)) network_.mend(i, j);
  link.latency = Time{scenario_.latency_us} * kUs;
  link.bytes_per_ms = 0;
  network_.end_backlog(i, j, world_.now() + 2 * kSecond);  // late messages stay late
  link.flip = link.short_transfer = 0;
}

void Run::mend(Node& node) {
  node.machine().disk_stalled_until = 0;
  node.machine().disk->faults = {};
  node.machine().disk->capacity_pages = ~std::uint64_t{0};
  if (!network_.has_power(node.number())) network_.power_on(node.number());
  node.resume();
  start(node);
}

}  // namespace sluice::sim
