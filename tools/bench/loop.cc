#include "tools/bench/loop.h"

#include <fmt/format.h>

#include <algorithm>

#include "engine/admin/survey.h"
#include "engine/client/statuses.h"
#include "tools/bench/group_use.h"
#include "tools/bench/scratch.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/answers.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kReadyNs = 60'000'000'000;
constexpr std::uint64_t kCheckNs = 200'000'000;

}  // namespace

BenchLoop::BenchLoop(const BenchSettings& settings, BenchNodes* nodes)
    : settings_(settings),
      nodes_(nodes),
      is_to_flush_(settings.report.clients),
      clients_(settings.target, *this) {
  clients_.link().set_tick_ms(100);
}

void BenchLoop::turn() {
  turn_ns_ = 0;
  // BenchClients::turn() would visit every client.
  for (const std::size_t number : to_flush_) {
    clients_[number].flush();
    is_to_flush_[number] = false;
  }
  to_flush_.clear();
  clients_.link().turn();
  // The others also know of a signal that came before this loop was made.
  const bool stopped = clients_.link().stopped() ||
                       (settings_.stop != nullptr && settings_.stop->stopped()) ||
                       (settings_.scratch && settings_.scratch->stopped());
  if (stopped && !goes_on_) throw Stopped();
  if (settings_.scratch) settings_.scratch->throw_if_taken(settings_.report.groups);
  if (settings_.on_turn) settings_.on_turn();
  const std::uint64_t now = monotonic_ns();
  if (nodes_ == nullptr || now - checked_ns_ < kCheckNs) return;
  checked_ns_ = now;
  nodes_->cluster().check_alive();
  if (segments_) segments_->look();
}

void BenchLoop::begin_phase(const std::string& line) {
  if (!settings_.quiet) progress_.begin_phase(line);
}

void BenchLoop::connect_clients() {
  const std::uint32_t clients = settings_.target.clients;
  if (clients == 1) return;
  begin_phase(fmt::format("connecting {} clients", with_commas(clients)));
  dialer_.emplace(clients_, clients, node_ids_, settings_.target.timeout_ms);
  while (!dialer_->done()) {
    dialer_->submit();
    turn();
    if (shows_progress()) progress_.show("clients connected", dialer_->connected(), clients);
  }
  dialer_.reset();
}

void BenchLoop::count_segments() {
  if (nodes_ != nullptr)
    segments_.emplace(nodes_->cluster().shard_directories(settings_.report.shards));
}

std::optional<SegmentCounts> BenchLoop::segment_counts() {
  return segments_ ? segments_->counts() : std::nullopt;
}

void BenchLoop::ask_nodes(std::uint32_t timeout_ms) { asking_ = fetch_statuses(timeout_ms); }

Task<> BenchLoop::fetch_statuses(std::uint32_t timeout_ms) {
  client::GroupSelection wanted;  // gather_leaders() moves all groups
  if (nodes_ == nullptr)
    wanted = client::GroupSelection::named(groups().first(settings_.report.groups));
  statuses_ = co_await admin::ask_listed(clients_.link().cluster(), timeout_ms, wanted);
}

void BenchLoop::wait_ready() {
  const std::uint64_t give_up_ns = monotonic_ns() + kReadyNs;
  for (;;) {
    ask_nodes(/*timeout_ms=*/1000);
    while (!has_statuses()) turn();
    if (is_ready()) {
      progress_.clear();
      return know_nodes();
    }
    wake_groups();
    if (own_node() != nullptr) gather_leaders();
    if (shows_progress())
      progress_.show_line("waiting until all nodes are up and each group has a leader");
    if (monotonic_ns() > give_up_ns)
      throw Failure(fmt::format(
          "the cluster is not ready after {} s: every node must be reachable and each of the {} "
          "groups must have a leader{}",
          kReadyNs / 1'000'000'000, settings_.report.groups,
          own_node() != nullptr ? ", which must be the node in this process" : ""));
    turn();  // up to a tick
  }
}

/// A dormant group elects a leader only for a request.
void BenchLoop::wake_groups() {
  std::vector<GroupId> dormant;
  for (const auto& [id, leader] : client::leaders_of(statuses_)) {
    if (leader.row == nullptr && leader.is_dormant &&
        groups().position_of(id, settings_.report.groups))
      dormant.push_back(id);
  }
  const auto ask = [&](std::size_t i) { return clients_.link().cluster().log_end(dormant[i]); };
  const auto asking = admin::when_each(dormant.size(), kGroupsAtOnceMax, ask);
  while (!asking.done()) turn();
}

void BenchLoop::gather_leaders() {
  std::vector<client::TransferOptions> transfers;
  for (const client::NodeStatus& node : statuses_) {
    for (const client::GroupState& group : node.groups) {
      if (node.node != NodeId(1) && is_leader(group))
        transfers.push_back({.group = group.group, .from = node.node, .to = NodeId(1)});
    }
  }
  // One that fails is repeated after the next look at the nodes.
  const auto transfer = [&](std::size_t i) {
    return clients_.link().cluster().transfer(transfers[i]);
  };
  const auto moving = admin::when_each(transfers.size(), kGroupsAtOnceMax, transfer);
  while (!moving.done()) turn();
}

void BenchLoop::refuse_entries() {
  admin::Cluster& cluster = clients_.link().cluster();
  std::string why;
  const auto look = [&](std::size_t position) -> Task<bool> {
    if (!why.empty()) co_return false;
    const GroupId group = groups().at(position);
    const client::LogEndOutcome end = co_await cluster.log_end(group);
    if (!why.empty()) co_return false;
    if (end.code != Errc::kOk) {
      why = fmt::format("group {} may hold entries ({})", group.value(), admin::explain(end.code));
    } else if (end.data_index != Index{}) {
      why = fmt::format("group {} holds entries, up to index {}", group.value(),
                        end.data_index.value());
    }
    co_return true;
  };
  const auto looking = admin::when_each(settings_.report.groups, kGroupsAtOnceMax, look);
  while (!looking.done()) turn();
  if (why.empty()) return;
  throw Failure(why + ": leave out --into, or add --force to write behind them");
}

bool BenchLoop::is_ready() {
  std::vector<bool> led(settings_.report.groups);
  for (const client::NodeStatus& node : statuses_) {
    if (!node.reachable) return false;
    // With a node in this process: if another one leads, the load cannot append.
    if (own_node() != nullptr && node.node != NodeId(1)) continue;
    for (const client::GroupState& group : node.groups) {
      const auto position = groups().position_of(group.group, led.size());
      if (is_leader(group) && position) led[*position] = true;
    }
  }
  return std::ranges::all_of(led, [](bool has_leader) { return has_leader; });
}

void BenchLoop::know_nodes() {
  node_ids_.clear();
  std::ptrdiff_t most = -1;
  for (std::size_t i = 0; i < statuses_.size(); ++i) {
    const client::NodeStatus& node = statuses_[i];
    node_ids_.push_back(node.node);
    const std::ptrdiff_t leads = std::ranges::count_if(node.groups, [&](const auto& group) {
      return is_leader(group) && groups().position_of(group.group, settings_.report.groups);
    });
    if (leads > most) main_node_ = i;
    most = std::max(most, leads);
  }
}

void BenchLoop::empty_groups() {
  for (const client::NodeStatus& node : statuses_) {
    for (const client::GroupState& group : node.groups) {
      constexpr std::uint64_t kWorthTrimmingBytes = 64u << 10;
      const auto position = groups().position_of(group.group, settings_.report.groups);
      if (is_leader(group) && position && group.size_bytes >= kWorthTrimmingBytes)
        trim(*position, group.commit_index);
    }
  }
  while (trims_ > 0) turn();
}

void BenchLoop::trim(std::size_t group, Index first) {
  if (trims_ == 0) trimming_.clear();
  trimming_.push_back(send_trim(groups().at(group), first));
}

Task<> BenchLoop::send_trim(GroupId group, Index first) {
  ++trims_;
  (void)co_await clients_.link().cluster().trim(group, first);
  --trims_;
}

}  // namespace sluice::tools
