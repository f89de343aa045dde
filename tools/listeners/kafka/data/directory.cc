#include "tools/listeners/kafka/data/directory.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace sluice::kafka {
namespace {

/// So long, a request about known topics waits for the newest view. The state group may have no
/// leader just when clients look for the new leaders of their partitions.
constexpr std::uint64_t kRefreshNsMax = 100 * kMsNs;
/// So long, a request waits for a node that starts, and for one that reaches no majority.
constexpr std::uint64_t kStartNsMax = 5000 * kMsNs, kCutOffNsMax = 1000 * kMsNs;
constexpr std::uint64_t kLookAgainNs = 50 * kMsNs;
/// Of one request. The client asks again for the others.
constexpr std::size_t kCreationsMax = 32;

std::int32_t broker_id(NodeId node) { return static_cast<std::int32_t>(node.value()); }

bool has_broker(const std::vector<MetadataResponse::Broker>& brokers, NodeId node) {
  return std::ranges::count(brokers, broker_id(node), &MetadataResponse::Broker::node_id) > 0;
}

bool may_describe(const Call& call, const Topic& topic) {
  return call.caller().may(Grant::kAnyRight, topic.partitions.front().group);
}

}  // namespace

struct Directory::Inquiry {
  Call call;
  bool wants_all = false;
  bool creates = false;
  std::map<std::string, ErrorCode> names{};  // each with its error, if the view does not have it
  std::set<Uuid> ids{};
  std::size_t creations = 0;
  bool answered = false;
  Loop::Timer timer{};
};

void Directory::describe(MetadataRequest request, const Call& call) {
  const bool wants_all = !request.topics || (request.topics->empty() && call.version() == 0);
  const auto inquiry = std::make_shared<Inquiry>(
      call, wants_all, options_.auto_create && request.allow_auto_topic_creation);
  for (MetadataRequest::Topic& topic : wants_all ? request.topics.emplace() : *request.topics) {
    if (topic.topic_id != Uuid{}) {
      inquiry->ids.insert(topic.topic_id);
      continue;
    }
    std::string name = std::move(topic.name).value_or("");
    const bool is_valid = is_topic_name(name);
    inquiry->names.emplace(std::move(name),
                           is_valid ? ErrorCode::kLeaderNotAvailable : ErrorCode::kInvalidTopic);
  }
  begin(inquiry, loop_.now_ns());
}

bool Directory::reaches_majority(const View& view) const {
  const GroupView* const state = logs_.view(view.state_group);
  if (state == nullptr) return false;
  const std::vector<NodeId> connected = host_.connected_nodes();
  const auto count = std::ranges::count_if(
      state->voters(), [&](NodeId voter) { return std::ranges::binary_search(connected, voter); });
  return 2 * count > std::ssize(state->voters());
}

void Directory::begin(const InquiryPtr& inquiry, std::uint64_t asked_ns) {
  const std::shared_ptr<const View> view = controller_.view();
  if (!view || !reaches_majority(*view)) {
    // Without an answer the connection ends. With one, clients would never ask another node.
    if (loop_.now_ns() - asked_ns >= (view ? kCutOffNsMax : kStartNsMax) ||
        inquiry->call.abandoned())
      return;
    loop_.at(loop_.now_ns() + kLookAgainNs,
             [this, inquiry, asked_ns] { begin(inquiry, asked_ns); });
    return;
  }
  const auto is_known = [&](const auto& entry) { return view->find(entry.first) != nullptr; };
  if (inquiry->ids.empty() && std::ranges::all_of(inquiry->names, is_known))
    inquiry->timer =
        loop_.at(loop_.now_ns() + kRefreshNsMax, [this, inquiry] { answer(*inquiry); });
  // A client that has just changed a topic at another node sees its change.
  controller_.refresh([this, inquiry, mailbox = loop_.mailbox()](bool is_fresh) {
    mailbox->post([this, inquiry, is_fresh] {
      if (is_fresh && !inquiry->answered) create_missing(inquiry);
      if (inquiry->creations == 0) answer(*inquiry);
    });
  });
}

/// Precondition: the view is fresh, so a topic that it lacks does not exist.
void Directory::create_missing(const InquiryPtr& inquiry) {
  const std::shared_ptr<const View> view = controller_.view();
  const Caller& caller = inquiry->call.caller();
  for (auto& [name, error] : inquiry->names) {
    if (!view || error == ErrorCode::kInvalidTopic || view->find(name) != nullptr) continue;
    const Caller::Act act{"kafka_create_topic", name};
    if (!inquiry->creates) {
      error = ErrorCode::kUnknownTopicOrPartition;
    } else if (!caller.may_on_all_groups(Grant::kAdmin)) {
      caller.note_refusal(act);
      error = ErrorCode::kTopicAuthorizationFailed;
    } else if (inquiry->creations < kCreationsMax && caller.begin_change(act)) {
      ++inquiry->creations;
      controller_.create_missing(name, [this, inquiry, act, result = &error,
                                        mailbox = loop_.mailbox()](ErrorCode outcome) {
        const bool is_open = outcome == ErrorCode::kLeaderNotAvailable;
        inquiry->call.caller().end_change(act, outcome == ErrorCode::kNone ? Errc::kOk
                                               : is_open                   ? Errc::kTimeout
                                                                           : Errc::kInvalidRequest);
        mailbox->post([this, inquiry, result, outcome] {
          if (outcome != ErrorCode::kNone) *result = outcome;
          if (--inquiry->creations == 0) answer(*inquiry);
        });
      });
    }
  }
}

void Directory::answer(Inquiry& inquiry) {
  if (std::exchange(inquiry.answered, true)) return;
  loop_.cancel(inquiry.timer);
  const std::shared_ptr<const View> view = controller_.view();
  if (!view || !reaches_majority(*view)) return;  // as in begin()
  const std::vector<NodeId> connected = host_.connected_nodes();
  MetadataResponse response{.brokers = brokers(*view), .cluster_id = options_.cluster_name};
  const GroupView* const state = logs_.view(view->state_group);
  const bool has_controller = state != nullptr && has_broker(response.brokers, state->leader);
  response.controller_id = broker_id(has_controller ? state->leader : options_.node);
  const auto add = [&](const Topic& topic) {
    response.topics.push_back(describe(topic, inquiry.call, response.brokers, connected));
  };
  for (const auto& [name, error] : inquiry.names) {
    if (const Topic* const topic = view->find(name)) {
      add(*topic);
    } else {
      response.topics.push_back({.error_code = error, .name = name});
    }
  }
  if (inquiry.wants_all || !inquiry.ids.empty()) {
    for (const auto& [name, topic] : view->topics)
      if (inquiry.wants_all ? may_describe(inquiry.call, *topic) : inquiry.ids.erase(topic->id) > 0)
        add(*topic);
  }
  for (const Uuid& id : inquiry.ids)
    response.topics.push_back({.error_code = ErrorCode::kUnknownTopicId, .topic_id = id});
  inquiry.call.answer(response);
}

/// Clients send requests to any broker of the list, so it has only those that are up, with a
/// listener.
std::vector<MetadataResponse::Broker> Directory::brokers(const View& view) const {
  std::vector<MetadataResponse::Broker> result;
  std::vector<NodeId> nodes = host_.nodes_that_claim(view.state_group);
  if (!std::ranges::binary_search(nodes, options_.node))
    nodes.insert(std::ranges::lower_bound(nodes, options_.node), options_.node);
  for (const NodeId node : nodes) {
    const auto found = view.brokers.find(node);
    if (node != options_.node && found == view.brokers.end()) continue;
    const Broker& address = node == options_.node ? options_.address : found->second;
    result.push_back({broker_id(node), address.host, address.port});
  }
  return result;
}

MetadataResponse::Topic Directory::describe(const Topic& topic, const Call& call,
                                            const std::vector<MetadataResponse::Broker>& brokers,
                                            const std::vector<NodeId>& connected) const {
  MetadataResponse::Topic result{.name = topic.name};
  if (!may_describe(call, topic)) {
    call.caller().note_refusal({"kafka_metadata", topic.name, topic.partitions.front().group});
    result.error_code = ErrorCode::kTopicAuthorizationFailed;
    return result;
  }
  result.topic_id = topic.id;
  for (const Partition& partition : topic.partitions) {
    const auto index = static_cast<std::int32_t>(result.partitions.size());
    auto& entry = result.partitions.emplace_back(ErrorCode::kLeaderNotAvailable, index);
    const GroupView* const group = logs_.view(partition.group);
    if (group == nullptr || group->deleted) continue;
    if (has_broker(brokers, group->leader)) {
      entry.error_code = ErrorCode::kNone;
      entry.leader_id = broker_id(group->leader);
    }
    for (const NodeId voter : group->voters()) {
      entry.replica_nodes.push_back(broker_id(voter));
      const bool is_up = std::ranges::binary_search(connected, voter);
      (is_up ? entry.isr_nodes : entry.offline_replicas).push_back(broker_id(voter));
    }
  }
  return result;
}

}  // namespace sluice::kafka
