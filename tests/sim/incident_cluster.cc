#include "tests/sim/incident_cluster.h"

#include <algorithm>
#include <cstring>

#include "engine/simulator/sim_io.h"
#include "tests/sim/durable_admission.h"

namespace sluice::sim {
namespace {

std::string address_of_machine(std::size_t number) {
  return "m" + std::to_string(number) + ":7000";
}

}  // namespace

IncidentCluster::IncidentCluster(const Scenario& scenario, World& world, std::size_t nodes_max)
    : scenario_(scenario), world_(world), network_(world, nodes_max + 1) {
  for (std::size_t i = 0; i <= nodes_max; ++i) {
    Machine& machine = *machines_.emplace_back(std::make_unique<Machine>());
    machine.number = i;
    machine.name = i < nodes_max ? "n" + std::to_string(i + 1) : "c1";
    machine.clock.base = world_.random_for("clock", i).between(1, 1000) * kSecond;
    machine.times.durable_write = Time{scenario.disk_us} * kUs;
    machine.times.sync = 2 * machine.times.durable_write;
    machine.disk = std::make_unique<Disk>(world_.random_for("disk", i));
  }
  mend();
  config_.cluster_name = "sim";
  config_.data_dir = "/data";
  config_.groups = scenario.groups;
  config_.shards = scenario.shards;
  config_.pin = config_.spread_leaders = false;
  config_.batch_bytes_max = 4096;
  config_.segment_bytes = 256u << 10;
  config_.tail_bytes = 0;
  config_.send_queue_bytes_max = 1u << 20;
  config_.connections_max = 64;
  config_.inflight_bytes_max = config_.uncommitted_bytes_max = 128u << 10;
  config_.tick_ms = 20;
  config_.election_timeout_ms = kElection / kMs;
  config_.heartbeat_ms = config_.election_timeout_ms / 5;
}

IncidentCluster::~IncidentCluster() {
  if (client_) client_->kill();
}

// --- time ----------------------------------------------------------------------------------------

void IncidentCluster::check(bool holds, const std::string& violation) {
  if (!holds) world_.report(violation + " (S57): " + state_text());
  if (!world_.violation().empty()) throw Ended();
}

void IncidentCluster::sleep(Time time) {
  bool is_over = false;
  world_.after(time, [&is_over] { is_over = true; });
  while (!is_over && world_.violation().empty() && world_.events() < scenario_.events_max)
    SLUICE_CHECK(world_.step());
  check(is_over, "something runs in circles");
}

bool IncidentCluster::happens(Time longest, const std::function<bool()>& condition) {
  for (const Time end = world_.now() + longest; !condition(); sleep(10 * kMs)) {
    if (world_.now() >= end) return false;
  }
  return true;
}

void IncidentCluster::wait(const std::string& what, const std::function<bool()>& condition) {
  check(happens(60 * kSecond, condition), "not within 60 s: " + what);
  world_.trace("world", what);
}

std::string IncidentCluster::state_text() const {
  std::string text;
  for (const auto& node : nodes_) {
    text += node->name() + (votes(*node) ? " votes" : node->has_process() ? " runs" : " is down");
    text += (node->failure().empty() ? "" : ": ") + node->failure() + "; ";
  }
  return text;
}

// --- nodes ---------------------------------------------------------------------------------------

void IncidentCluster::on_step(Node& node, shard::Shard& shard) {
  if (watcher_ != nullptr) watcher_->on_step(node, shard);
  const shard::NodeAdmission& admission = shard.admission();
  if (admission.rollbacks() == 0) return;
  if (!node.has_had_old_copy) {
    world_.report(node.name() + " takes its own directory for an old copy");
  } else if (admission.is_rolled_back() && admission.announced().count != 0) {
    world_.report(node.name() + " is an old copy, and announces an incarnation (S57)");
  }
}

const raft::Raft* IncidentCluster::raft_of(const Node& node, GroupId group) {
  if (admission_of(node) == nullptr) return nullptr;
  const shard::Shard* const shard = node.shards()[group.value() % node.shards().size()];
  if (shard == nullptr) return nullptr;
  for (const auto& each : shard->groups().all()) {
    if (each->id == group) return &each->raft;
  }
  return nullptr;
}

const shard::NodeAdmission* IncidentCluster::admission_of(const Node& node) {
  const bool is_up = node.state() == Node::State::kUp && node.shards().front() != nullptr;
  return is_up ? &node.shards().front()->admission() : nullptr;
}

bool IncidentCluster::votes(const Node& node) {
  return admission_of(node) != nullptr &&
         std::ranges::all_of(node.shards(), [](const shard::Shard* shard) {
           return shard != nullptr && shard->takes_part() && !shard->rejoins();
         });
}

Node& IncidentCluster::leader_of(GroupId group, const Nodes& nodes) {
  const auto leads = [group](const Node* node) {
    const raft::Raft* const raft = raft_of(*node, group);
    return raft != nullptr && raft->role() == raft::Role::kLeader;
  };
  wait("there is a leader", [&] { return std::ranges::count_if(nodes, leads) == 1; });
  return **std::ranges::find_if(nodes, leads);
}

IncidentCluster::Nodes IncidentCluster::found(std::size_t founders, bool strict,
                                              bool with_features) {
  config_.strict_start = strict;
  std::vector<std::string> addresses;
  for (std::uint32_t i = 0; i < founders; ++i) {
    config_.peers.push_back({NodeId(i + 1), addresses.emplace_back(address_of_machine(i))});
  }
  Nodes nodes;
  for (const PeerAddress& peer : config_.peers) {
    config_.node_id = peer.node;
    config_.listen = peer.address;
    Node::Watcher& watcher = *this;
    nodes_.push_back(
        std::make_unique<Node>(world_, network_, *machines_[nodes_.size()], config_, watcher));
    nodes_.back()->founds_with_features = with_features;
    nodes_.back()->idle = idle;
    nodes.emplace_back(nodes_.back().get())->start();
  }
  client_ = std::make_unique<Process>(world_, network_, *machines_.back(),
                                      world_.random_for("client").next());
  restart_client(std::move(addresses));
  client_->spawn([this](SimIo& io) {
    while (!next_addresses_.empty()) run_client(io);
  });
  wait_for_service();
  wait("the cluster has begun", [&] {
    return std::ranges::all_of(nodes, [](const Node* node) {
      return votes(*node) && admission_of(*node)->announced().count != 0;
    });
  });
  sleep(kElection);
  return nodes;
}

Node& IncidentCluster::add_node() {
  config_.listen = address_of_machine(nodes_.size());
  Node::Watcher& watcher = *this;
  Node& node = *nodes_.emplace_back(
      std::make_unique<Node>(world_, network_, *machines_[nodes_.size()], config_, watcher));
  node.idle = idle;
  return node;
}

Node& IncidentCluster::join(std::string zone) {
  const std::size_t token = nodes_.size();
  Node& node = add_node();
  const auto outcome = change_members({.change = client::MembersOptions::Change::kJoin,
                                       .address = node.config().listen,
                                       .token = token,
                                       .zone = std::move(zone)});
  node.join_as(outcome.node, outcome.catalogue);
  node.start();
  wait(node.name() + " has joined", [&] { return votes(node); });
  return node;
}

client::MembersOutcome IncidentCluster::ask_members(const client::MembersOptions& options) {
  members_.reset();
  jobs_.emplace_back([options](client::Client& client) { client.members(1, options); });
  wait("the client has an answer about the members", [this] { return members_.has_value(); });
  return *members_;
}

void IncidentCluster::add_groups(std::uint32_t count, std::uint32_t replicas) {
  groups_ = change_members({.change = client::MembersOptions::Change::kAddGroups,
                            .token = groups_,
                            .groups = count,
                            .replicas = replicas})
                .groups;
}

client::NodeStatus IncidentCluster::status_of(const Node& node, bool placement) {
  status_.reset();
  jobs_.emplace_back([id = node.id(), placement](client::Client& client) {
    placement ? client.placement(1, id, 5000) : client.status(1, id, 5000);
  });
  wait("the client has a status", [this] { return status_.has_value(); });
  return *status_;
}

client::MembersOutcome IncidentCluster::change_members(const client::MembersOptions& options) {
  for (int tries = 1;; ++tries) {
    if (ask_members(options).code == Errc::kOk) return *members_;
    check(tries < 10, "the members do not change: " + members_->message);
    sleep(kElection);
  }
}

void IncidentCluster::wait_for_voters(const Node& node, std::size_t count) {
  for (std::uint32_t group = 0; group < groups_; ++group) {
    wait("a group has " + std::to_string(count) + " voters", [&] {
      const raft::Raft* const raft = raft_of(node, GroupId(group));
      if (raft == nullptr) return false;
      const auto& [index, members] = raft->configuration();
      return !members.joint() && members.voters.size() == count && index <= raft->commit_index() &&
             members.has_voter(node.id());
    });
  }
}

// --- disks and links -----------------------------------------------------------------------------

IncidentCluster::Copy IncidentCluster::take_copy(Node& node) {
  check(admission_of(node) != nullptr, node.name() + " has stopped by itself");
  const storage::AdmissionRecord record = admission_of(node)->record();
  return {node.machine().disk->backup(),
          record.runs.empty() ? record.count_min : record.runs.back().last_count};
}

void IncidentCluster::wait_for_witnesses(const Node& node, const Copy& copy,
                                         const Nodes& witnesses) {
  for (Node* const witness : witnesses) {
    wait(witness->name() + " has witnessed a later state of " + node.name(), [&] {
      const auto record = durable_admission(*witness->machine().disk);
      return record && record->witnessed.contains(node.id()) &&
             record->witnessed.at(node.id()).count > copy.count;
    });
  }
}

std::shared_ptr<const Disk::Backup> IncidentCluster::change_disk(Node& node,
                                                                 const Disk::Backup* disk) {
  node.power_off();
  auto before = node.machine().disk->backup();
  disk != nullptr ? node.machine().disk->restore(*disk) : node.machine().disk->wipe();
  network_.power_on(node.number());
  return before;
}

void IncidentCluster::roll_back(Node& node, const Copy& copy) {
  world_.trace("fault", node.name() + " gets an old copy");
  (void)change_disk(node, copy.disk.get());
  node.has_had_old_copy = true;
}

void IncidentCluster::restart(Node& node) {
  node.kill();
  node.start();
}

void IncidentCluster::cut(const Nodes& some, const Nodes& others) {
  for (const Node* const one : some) {
    for (const Node* const other : others) {
      network_.cut(one->number(), other->number());
      network_.cut(other->number(), one->number());
    }
  }
}

void IncidentCluster::mend() {
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    for (std::size_t j = 0; j < machines_.size(); ++j) {
      while (network_.is_cut(i, j)) network_.mend(i, j);
      network_.link(i, j).latency = Time{scenario_.latency_us} * kUs;
    }
  }
}

// --- the client ----------------------------------------------------------------------------------

void IncidentCluster::run_client(SimIo& io) {
  in_flight_.clear();
  std::string what;
  auto made = client::Client::make(
      {.nodes = std::exchange(next_addresses_, {}), .cluster_name = "sim"}, io, *this, what);
  if (!made) return world_.report("the client: " + what);
  client::Client& client = **made;
  Random random = world_.random_for("appends");
  while (next_addresses_.empty()) {
    if (!pause_.pending()) {
      for (const Job& job : std::exchange(jobs_, {})) job(client);
      if (appends_) append(client, GroupId(static_cast<std::uint32_t>(random.below(groups_))));
      io.timer(pause_, io.now_ns() + 20 * kMs);
    }
    client.flush();
    io.run_once();
  }
}

void IncidentCluster::append(client::Client& client, GroupId group) {
  const std::uint64_t entry = ++last_entry_;
  in_flight_[entry] = group;
  client.append(entry, {.group = group, .timeout_ms = append_timeout_ms},
                std::as_bytes(std::span(&entry, 1)));
}

void IncidentCluster::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  const GroupId group = in_flight_.extract(tag).mapped();
  const auto kept = kept_.extract(tag);
  failed_appends_ += outcome.status != client::Status::kOk;
  if (outcome.status != client::Status::kOk) return;
  ++acknowledgements_;
  acknowledged_at_[group] = world_.now();
  world_.mix(tag);
  if (kept && outcome.index > kept.mapped()) return;
  if (acknowledged_[group].emplace(outcome.index, tag).second || allows_loss_) return;
  world_.report("two entries were acknowledged for index " + std::to_string(outcome.index.value()) +
                " of group " + std::to_string(group.value()) + " (S57)");
}

void IncidentCluster::on_read(std::uint64_t, const client::ReadOutcome& outcome) {
  for (const client::Entry& entry : outcome.entries) {
    std::uint64_t& number = read_[entry.index];
    if (!entry.internal && entry.data.size() == sizeof number)
      std::memcpy(&number, entry.data.data(), sizeof number);
  }
  last_read_ = {.code = outcome.code, .commit_index = outcome.commit_index, .entries = {}};
}

void IncidentCluster::stop_appends() {
  appends_ = false;
  wait("all appends have an outcome", [this] { return in_flight_.empty() && jobs_.empty(); });
}

void IncidentCluster::append_at_once(GroupId group, std::uint32_t count) {
  jobs_.emplace_back([this, group, count](client::Client& client) {
    for (std::uint32_t i = 0; i < count; ++i) append(client, group);
  });
}

void IncidentCluster::wait_for_service() {
  const std::uint64_t last_old = last_entry_;
  for (std::uint32_t group = 0; group < groups_; ++group) wait_for_entry(GroupId(group), last_old);
}

void IncidentCluster::wait_for_entry(GroupId group, std::uint64_t last_old) {
  const auto is_new = [&](const auto& entry) { return entry.second > last_old; };
  wait("group " + std::to_string(group.value()) + " acknowledges appends",
       [&] { return std::ranges::any_of(acknowledged_[group], is_new); });
}

void IncidentCluster::trim(GroupId group, Index first) {
  trimmed_[group] = first;
  jobs_.emplace_back(
      [group, first](client::Client& client) { client.trim(1, group, first, 5000); });
}

void IncidentCluster::allow_loss(GroupId group, Index kept) {
  std::erase_if(acknowledged_[group], [kept](const auto& entry) { return entry.first > kept; });
  for (const auto& [entry, of] : in_flight_) {
    if (of == group) kept_.try_emplace(entry, kept);
  }
}

void IncidentCluster::wait_until_equal(const Nodes& nodes) {
  for (std::uint32_t group = 0; group < groups_; ++group) {
    const auto is_equal = [&](const Node* node) {
      if (!votes(*node) || !votes(*nodes.front())) return false;
      const raft::Raft* const own = raft_of(*node, GroupId(group));
      const raft::Raft* const first = raft_of(*nodes.front(), GroupId(group));
      return own != nullptr && first != nullptr && own->term() == first->term() &&
             own->commit_index() == first->log().last_index() &&
             own->durable_index() == own->commit_index();
    };
    wait("the nodes vote, and have equal logs",
         [&] { return std::ranges::all_of(nodes, is_equal); });
  }
}

void IncidentCluster::check_recovery(const Nodes& nodes) {
  resume_appends();
  wait_for_service();
  stop_appends();
  wait_until_equal(nodes);
  for (const Node* const node : nodes) {
    check(!admission_of(*node)->record().may_have_lost, node->name() + " took part as an old copy");
  }
  for (std::uint32_t group = 0; group < groups_; ++group) check_log(GroupId(group));
}

void IncidentCluster::check_log(GroupId group) {
  read_.clear();
  const Index first = std::max(trimmed_[group], Index(1));
  const auto next = [&] { return read_.empty() ? first : read_.rbegin()->first.next(); };
  for (int failures = 0;;) {
    last_read_.reset();
    client::ReadOptions options{.group = group, .from = next(), .count_max = 10'000};
    options.level = client::ReadLevel::kLinearizable;
    jobs_.emplace_back([options](client::Client& client) { client.read(1, options); });
    wait("a read has an answer", [this] { return last_read_.has_value(); });
    if (last_read_->code == Errc::kOk && next() > last_read_->commit_index) break;
    failures += last_read_->code != Errc::kOk;
    check(failures < 5, "reads fail: " + std::string(code_name(last_read_->code)));
  }
  for (const auto& [index, entry] : acknowledged_[group]) {
    if (index < first || read_[index] == entry) continue;
    check(false, "the acknowledged entry " + std::to_string(index.value()) + " of group " +
                     std::to_string(group.value()) + " is lost");
  }
}

}  // namespace sluice::sim
