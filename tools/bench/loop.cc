#include "tools/bench/loop.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/bench/scratch.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/answers.h"
#include "wire/feature_set.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kReadyNs = 60'000'000'000;
constexpr std::uint64_t kCheckNs = 200'000'000;

}  // namespace

BenchLoop::BenchLoop(const BenchSettings& settings, BenchNodes* nodes)
    : settings_(settings),
      nodes_(nodes),
      is_to_flush_(settings.report.clients),
      loop_(settings.target, *this) {
  loop_.set_tick_ms(100);
}

void BenchLoop::turn() {
  turn_ns_ = 0;
  // ClientLoop::turn() would visit every client.
  for (const std::size_t number : to_flush_) {
    loop_.client(number).flush();
    is_to_flush_[number] = false;
  }
  to_flush_.clear();
  loop_.client().flush();
  loop_.io().run_once();
  // The others also know of a signal that came before this loop was made.
  const bool stopped = loop_.stopped() ||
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
  dialer_.emplace(loop_, clients, node_ids_, settings_.target.timeout_ms);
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

void BenchLoop::ask_nodes(std::uint32_t timeout_ms) {
  board_.ask(loop_.client(), settings_.target.cluster.size(), timeout_ms);
}

void BenchLoop::wait_ready() {
  const std::uint64_t began_ns = monotonic_ns(), give_up_ns = began_ns + kReadyNs;
  for (;;) {
    ask_nodes(/*timeout_ms=*/1000);
    while (!board_.complete()) turn();
    if (is_ready(monotonic_ns() - began_ns)) {
      progress_.clear();
      return know_nodes();
    }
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

void BenchLoop::warn_of_entries() {
  constexpr std::size_t kAskedAtOnceMax = 256;
  for (std::uint32_t group = 0; group < settings_.report.groups && not_empty_.empty(); ++group) {
    while (ends_awaited_ >= kAskedAtOnceMax) turn();
    ++ends_awaited_;
    const GroupId id = groups().at(group);
    loop_.client().log_end(id.value(), {.group = id, .timeout_ms = settings_.target.timeout_ms});
  }
  while (ends_awaited_ > 0) turn();
  if (not_empty_.empty()) return;
  fmt::print(
      stderr,
      "WARNING: {}: bench writes its own entries behind them, and removes none (--force hides "
      "this line)\n",
      not_empty_);
}

void BenchLoop::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  --ends_awaited_;
  if (!not_empty_.empty()) return;
  if (outcome.code != Errc::kOk) {
    not_empty_ = fmt::format("group {} may hold entries ({})", tag, explain(outcome.code));
  } else if (outcome.data_index != Index{}) {
    not_empty_ =
        fmt::format("group {} holds entries, up to index {}", tag, outcome.data_index.value());
  }
}

bool BenchLoop::is_ready(std::uint64_t waited_ns) {
  constexpr std::uint64_t kActivationNs = 3'000'000'000;
  std::vector<bool> led(settings_.report.groups);
  for (const client::NodeStatus& node : board_.nodes()) {
    if (!node.reachable) return false;
    if (settings_.report.compression != "none" && !has_all(node.active_features, kCompression)) {
      // New nodes activate their features a moment after their start.
      const bool may_be_new = settings_.report.embedded || waited_ns < kActivationNs;
      if (may_be_new && has_all(node.features, kCompression)) return false;
      throw Failure(
          fmt::format("--compression: node {} does not take compressed batches: it needs version "
                      "0.3 and 'sluice upgrade'",
                      node.node.value()));
    }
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
  for (std::size_t i = 0; i < board_.nodes().size(); ++i) {
    const client::NodeStatus& node = board_.nodes()[i];
    node_ids_.push_back(node.node);
    const std::ptrdiff_t leads = std::ranges::count_if(node.groups, [&](const auto& group) {
      return is_leader(group) && groups().position_of(group.group, settings_.report.groups);
    });
    if (leads > most) main_node_ = i;
    most = std::max(most, leads);
  }
}

void BenchLoop::empty_groups() {
  for (const client::NodeStatus& node : board_.nodes()) {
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
  ++trims_;
  loop_.client().trim(group, groups().at(group), first, settings_.target.timeout_ms);
}

}  // namespace sluice::tools
