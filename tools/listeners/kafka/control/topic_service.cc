#include "tools/listeners/kafka/control/topic_service.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace sluice::kafka {
namespace {

constexpr std::uint32_t kStepTimeoutMs = 10'000;
constexpr std::chrono::seconds kQueueTimeMax{15};
constexpr std::size_t kWantedMax = 10'000;
constexpr std::size_t kThreadsMax = 16;

ErrorCode creation_error(const std::optional<Refusal>& refusal) {
  if (!refusal || refusal->code == ErrorCode::kTopicAlreadyExists) return ErrorCode::kNone;
  if (refusal->code == ErrorCode::kInvalidReplicationFactor) return refusal->code;
  return refusal->code == ErrorCode::kPolicyViolation ? refusal->code
                                                      : ErrorCode::kLeaderNotAvailable;
}

}  // namespace

TopicService::TopicService(Store& store, ListenerHost& host, NodeSettings settings)
    : store_(store), host_(host), settings_(std::move(settings)) {}

template <class Request>
void TopicService::route(Dispatcher& dispatcher) {
  dispatcher.on<Request>([this](Request given, const Call& call) {
    const auto request = std::make_shared<Request>(std::move(given));
    Job job{.run =
                [this, request, call](Admin& admin) {
                  if (call.abandoned()) return;
                  NodeSettings settings = settings_;
                  settings.batch_bytes_max = host_.payload_bytes_max();
                  settings.has_archive = host_.has_archive();
                  call.answer(serve(*request, {admin, call.caller(), settings}));
                },
            .refuse = [request, call](const Refusal& why) { call.answer(refusal(*request, why)); }};
    if constexpr (requires { request->validate_only; }) job.only_checks = request->validate_only;
    add(std::move(job));
  });
}

void TopicService::add_routes(Dispatcher& dispatcher) {
  route<CreateTopicsRequest>(dispatcher);
  route<CreatePartitionsRequest>(dispatcher);
  route<DeleteTopicsRequest>(dispatcher);
  route<DeleteRecordsRequest>(dispatcher);
  route<DescribeConfigsRequest>(dispatcher);
  route<AlterConfigsRequest>(dispatcher);
  route<IncrementalAlterConfigsRequest>(dispatcher);
}

void TopicService::add(Job job) {
  job.expires = std::chrono::steady_clock::now() + kQueueTimeMax;
  const std::lock_guard lock(mutex_);
  jobs_.push_back(std::move(job));
  if (threads_.size() < std::min(busy_ + jobs_.size(), kThreadsMax))
    threads_.emplace_back([this](const std::stop_token& stop) { work(stop); });
  changed_.notify_all();
}

void TopicService::open() {
  const std::lock_guard lock(mutex_);
  is_open_ = true;
  changed_.notify_all();
}

void TopicService::work(const std::stop_token& stop) {
  for (std::unique_lock lock(mutex_); changed_.wait(lock, stop, [&] { return !jobs_.empty(); });
       lock.lock(), --busy_) {
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    ++busy_;
    const bool is_open = changed_.wait_until(lock, stop, job.expires, [&] { return is_open_; });
    lock.unlock();
    try {
      if (stop.stop_requested()) throw Refusal(ErrorCode::kRequestTimedOut, "the node stops");
      if (!is_open)
        throw Refusal(ErrorCode::kRequestTimedOut, "the listener waits for its cluster");
      if (std::chrono::steady_clock::now() > job.expires)
        throw Refusal(ErrorCode::kRequestTimedOut, "too many changes of topics wait");
      Cluster cluster(host_.client_options(), kStepTimeoutMs,
                      [&] { return stop.stop_requested(); });
      cluster.set_own_node(settings_.node);
      Admin admin(store_, cluster, job.only_checks);
      job.run(admin);
    } catch (const Refusal& refusal) {
      job.refuse(refusal);
    }
  }
}

// --- automatic creation --------------------------------------------------------------------------

void TopicService::create_missing(std::string topic, Created done) {
  if (!is_topic_name(topic)) return done(ErrorCode::kInvalidTopic);
  if (is_internal_topic(topic)) return done(ErrorCode::kUnknownTopicOrPartition);
  std::unique_lock lock(mutex_);
  if (wanted_count_ >= kWantedMax) {
    lock.unlock();
    return done(ErrorCode::kLeaderNotAvailable);
  }
  ++wanted_count_;
  const auto [waiting, is_new] = wanted_.try_emplace(topic);
  waiting->second.callers.push_back(std::move(done));
  lock.unlock();
  if (!is_new) return;
  add({.run = [this](Admin& admin) { create_wanted(admin); },
       .refuse = [this,
                  topic](const Refusal&) { end_wanted(topic, ErrorCode::kLeaderNotAvailable); }});
}

/// The first job creates all topics that are wanted by then, so they share one wait for leaders.
void TopicService::create_wanted(Admin& admin) {
  std::vector<NewTopic> topics;
  {
    const std::lock_guard lock(mutex_);
    for (auto& [name, wanted] : wanted_) {
      if (!std::exchange(wanted.is_taken, true)) topics.push_back({name, settings_.partitions});
    }
  }
  if (topics.empty()) return;
  std::vector<std::optional<Refusal>> errors;
  try {
    errors = admin.create(topics);
  } catch (const Refusal& refusal) {
    errors.assign(topics.size(), refusal);
  }
  for (std::size_t i = 0; i < topics.size(); ++i)
    end_wanted(topics[i].name, creation_error(errors[i]));
}

void TopicService::end_wanted(const std::string& topic, ErrorCode error) {
  std::unique_lock lock(mutex_);
  auto waiting = wanted_.extract(topic);
  if (!waiting) return;
  wanted_count_ -= waiting.mapped().callers.size();
  lock.unlock();
  for (Created& done : waiting.mapped().callers) done(error);
}

}  // namespace sluice::kafka
