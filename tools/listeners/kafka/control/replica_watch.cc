#include "tools/listeners/kafka/control/replica_watch.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <stdexcept>
#include <utility>

#include "tools/listeners/kafka/control/controller.h"

namespace sluice::kafka {

ReplicaWatch::ReplicaWatch(const ListenerHost& host, const Controller& controller,
                           std::uint32_t shards)
    : host_(host),
      controller_(controller),
      published_(std::make_shared<const Replicas>(shards)),
      replicas_(shards),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

std::shared_ptr<const Replicas> ReplicaWatch::look() {
  const std::lock_guard lock(mutex_);
  return published_;
}

void ReplicaWatch::publish() {
  auto copy = std::make_shared<const Replicas>(replicas_);
  const std::lock_guard lock(mutex_);
  published_.swap(copy);
}

void ReplicaWatch::run(const std::stop_token& stop) {
  using namespace std::chrono_literals;
  using Clock = std::chrono::steady_clock;
  constexpr Clock::duration kTick = 200ms, kPauseMax = 1s;
  constexpr std::chrono::nanoseconds kCalmPause(Replicas::kLagNsMax);
  std::mutex mutex;
  std::condition_variable_any never;
  Clock::time_point checked{};
  Clock::duration pause{};  // between two checks while a node is behind
  for (std::unique_lock lock(mutex); !stop.stop_requested();
       (void)never.wait_for(lock, stop, kTick, [] { return false; })) {
    const std::vector<NodeId> connected = host_.connected_nodes();
    const bool has_new_zones = replicas_.set_zones(host_.zones());
    if (replicas_.keep_only(connected) || has_new_zones) publish();
    // After a change of the cluster's mode, the old client would count as one without a login.
    if (calls_ && host_.client_options().credentials.tls_dir != tls_dir_) calls_.reset();
    const bool is_calm = connected.size() == 1 || replicas_.are_in_sync(connected);
    if (is_calm) pause = {};
    if (connected.size() == 1 || Clock::now() - checked < (is_calm ? kCalmPause : pause)) continue;
    check(connected, stop);
    checked = Clock::now();
    pause = std::min(pause + kTick / 2, kPauseMax);
  }
  calls_.reset();  // on the thread of its Io
}

void ReplicaWatch::check(const std::vector<NodeId>& connected, const std::stop_token& stop) try {
  if (!calls_) {
    client::Options options = host_.client_options();
    options.from_operator = false;  // it must not keep one of the reserved connections
    tls_dir_ = options.credentials.tls_dir;
    calls_ = std::make_unique<Cluster>(std::move(options), /*timeout_ms=*/5000,
                                       [stop] { return stop.stop_requested(); });
  }
  const std::vector<NodeId> voters = host_.voting_nodes();
  // While the groups are few, it also covers topics that are newer than the view.
  std::vector<client::NodeStatus> answers =
      calls_->statuses_of(connected, client::GroupSelection::brief(kGroupsMax));
  if (std::ranges::any_of(answers, &client::NodeStatus::is_selected)) {
    const std::shared_ptr<const View> view = controller_.view();
    if (view == nullptr) return;
    answers = calls_->statuses_of(connected, *view);
  }
  std::vector<NodeId> reachable;
  for (const client::NodeStatus& node : answers) {
    if (node.reachable) reachable.push_back(node.node);
  }
  std::vector<io::Task<client::NodeStatus>> figures;
  for (const NodeId node : reachable) {
    if (std::ranges::binary_search(voters, node)) figures.push_back((*calls_)->figures(node));
  }
  for (const client::NodeStatus& node : calls_->wait(io::when_all(std::move(figures)))) {
    if (node.reachable)
      shards_[node.node] = static_cast<std::uint32_t>(node.figures.of(Figure::kShards));
  }
  std::uint32_t shards_max = 0;
  for (const NodeId voter : voters) shards_max = std::max(shards_max, shards_[voter]);
  if (shards_max > 0) replicas_.set_shards(shards_max);
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  replicas_.take(answers, voters, static_cast<std::uint64_t>(now.count()));
  publish();
  // The members may have changed. But a node can refuse for long, and each new client logs in.
  const bool is_news =
      std::exchange(last_reachable_, reachable) != reachable || connected != last_connected_;
  last_connected_ = connected;
  if (reachable.size() < answers.size() &&
      (is_news || now - last_reset_ >= std::chrono::nanoseconds(Replicas::kLagNsMax))) {
    last_reset_ = now;
    calls_.reset();
  }
} catch (const std::runtime_error&) {
  calls_.reset();  // the next check tries again
}

}  // namespace sluice::kafka
