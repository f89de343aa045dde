#include "tools/listeners/kafka/control/cluster_service.h"

#include <chrono>
#include <future>
#include <stdexcept>
#include <utility>

#include "tools/listeners/kafka/control/acl_requests.h"
#include "tools/listeners/kafka/control/acl_store.h"
#include "tools/listeners/kafka/control/quorum.h"

namespace sluice::kafka {

ClusterService::ClusterService(Controller& controller, const ListenerHost& host,
                               ReplicaWatch& replicas, NodeId node, std::string data_dir)
    : controller_(controller),
      host_(host),
      replicas_(replicas),
      node_(node),
      data_dir_(std::move(data_dir)) {}

template <class Request>
void ClusterService::route(Dispatcher& dispatcher, std::uint32_t timeout_ms) {
  dispatcher.on<Request>([this, timeout_ms](Request given, const Call& call) {
    const auto request = std::make_shared<Request>(std::move(given));
    const auto run = [this, request, call, timeout_ms](const std::stop_token& stop) {
      if (call.abandoned()) return;
      Cluster calls(host_.client_options(), timeout_ms, [&] { return stop.stop_requested(); });
      const std::shared_ptr<const View> view = fresh_view(stop);
      const std::shared_ptr<const Replicas> replicas = replicas_.look();
      call.answer(serve(*request, ClusterContext{calls, call.caller(), host_, *view, *replicas,
                                                 node_, data_dir_}));
    };
    add({run, [request, call](const Refusal& why) { call.answer(refusal(*request, why)); }});
  });
}

void ClusterService::add_routes(Dispatcher& dispatcher) {
  route<DescribeLogDirsRequest>(dispatcher);
  route<DescribeQuorumRequest>(dispatcher);
  route<ElectLeadersRequest>(dispatcher);
  route<AlterPartitionReassignmentsRequest>(dispatcher);
  route<ListPartitionReassignmentsRequest>(dispatcher);
  route<DescribeAclsRequest>(dispatcher, AclStore::kTimeoutMs);
  route<CreateAclsRequest>(dispatcher, AclStore::kTimeoutMs);
  route<DeleteAclsRequest>(dispatcher, AclStore::kTimeoutMs);
  route<DescribeClientQuotasRequest>(dispatcher, AclStore::kTimeoutMs);
  route<AlterClientQuotasRequest>(dispatcher, AclStore::kTimeoutMs);
  route<DescribeUserScramCredentialsRequest>(dispatcher, AclStore::kTimeoutMs);
  route<AlterUserScramCredentialsRequest>(dispatcher, AclStore::kTimeoutMs);
}

void ClusterService::add(Job job) {
  constexpr std::size_t kJobsMax = 64;
  std::unique_lock lock(mutex_);
  if (jobs_.size() >= kJobsMax) {
    lock.unlock();
    return job.refuse({ErrorCode::kRequestTimedOut, "too many requests about the cluster wait"});
  }
  jobs_.push_back(std::move(job));
  if (!thread_.joinable())
    thread_ = std::jthread([this](const std::stop_token& stop) { work(stop); });
  changed_.notify_one();
}

void ClusterService::work(const std::stop_token& stop) {
  for (std::unique_lock lock(mutex_);
       changed_.wait(lock, stop, [&] { return !jobs_.empty(); }) && !stop.stop_requested();
       lock.lock()) {
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    try {
      job.run(stop);
    } catch (const Refusal& why) {
      job.refuse(why);
    } catch (const std::runtime_error& error) {
      job.refuse({ErrorCode::kRequestTimedOut, error.what()});
    }
  }
}

std::shared_ptr<const View> ClusterService::fresh_view(const std::stop_token& stop) {
  std::promise<bool> promise;
  std::future<bool> is_fresh = promise.get_future();
  controller_.refresh([to = std::move(promise)](bool result) mutable { to.set_value(result); });
  while (is_fresh.wait_for(std::chrono::milliseconds(20)) != std::future_status::ready) {
    if (stop.stop_requested()) throw std::runtime_error("the node stops");
  }
  std::shared_ptr<const View> view = controller_.view();
  if (!is_fresh.get() || view == nullptr)
    throw std::runtime_error("the listener waits for its cluster");
  return view;
}

}  // namespace sluice::kafka
