#include "tools/listeners/kafka/data/directory.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "tools/listeners/kafka/data/operations.h"
#include "tools/listeners/kafka/rights.h"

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

std::optional<std::string> rack_of(NodeId node, const std::map<NodeId, std::string>& zones) {
  const auto zone = zones.find(node);
  return zone != zones.end() ? std::optional(zone->second) : std::nullopt;
}

/// As in Kafka, the targets of a move are replicas that are not in sync.
void add_newcomers(const GroupView& group, std::vector<std::int32_t>& replicas) {
  for (const NodeId node : group.wish_slots) {
    if (node != kNoNode && std::ranges::count(group.voters(), node) == 0)
      replicas.push_back(broker_id(node));
  }
}

/// During an election, an unchanged epoch would make Java ask less and less often.
void add_epochs(const View& view, MetadataResponse& response) {
  for (MetadataResponse::Topic& topic : response.topics) {
    for (auto& partition : topic.partitions)
      if (partition.leader_id >= 0) partition.leader_epoch = view.leader_epoch();
  }
}

bool may_describe(const Call& call, const Topic& topic) {
  return may_on_topic(call.caller(), Grant::kAnyRight, topic);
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
  bool wants_cluster_operations = false, wants_topic_operations = false;
  std::optional<DescribeClusterRequest> of_cluster{};  // nothing: it is Metadata
};

/// Each list ascends.
struct Directory::Nodes {
  std::vector<NodeId> connected, brokers;
  std::shared_ptr<const Replicas> replicas;
};

void Directory::describe(const DescribeClusterRequest& request, const Call& call) {
  constexpr std::int8_t kBrokers = 1, kControllers = 2;
  if (request.endpoint_type != kBrokers) {
    return call.answer(DescribeClusterResponse{
        .error_code = request.endpoint_type == kControllers ? ErrorCode::kMismatchedEndpointType
                                                            : ErrorCode::kUnsupportedEndpointType,
        .error_message = "Sluice has only brokers: use --bootstrap-server"});
  }
  const auto inquiry = std::make_shared<Inquiry>(call);
  inquiry->wants_cluster_operations = request.include_cluster_authorized_operations;
  inquiry->of_cluster = request;
  begin(inquiry, loop_.now_ns());
}

void Directory::describe(MetadataRequest request, const Call& call) {
  const bool wants_all = !request.topics || (request.topics->empty() && call.version() == 0);
  const auto inquiry = std::make_shared<Inquiry>(
      call, wants_all, options_.auto_create && request.allow_auto_topic_creation);
  inquiry->wants_cluster_operations = request.include_cluster_authorized_operations;
  inquiry->wants_topic_operations = request.include_topic_authorized_operations;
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
    } else if (!may_create_topic(caller, name)) {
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
  MetadataResponse response{.brokers = brokers(*view), .cluster_id = options_.cluster_name};
  const GroupView* const state = logs_.view(view->state_group);
  const bool has_controller = state != nullptr && has_broker(response.brokers, state->leader);
  response.controller_id = broker_id(has_controller ? state->leader : options_.node);
  if (inquiry.wants_cluster_operations)
    response.cluster_authorized_operations = cluster_operations(inquiry.call.caller());
  if (inquiry.of_cluster) return inquiry.call.answer(describe_cluster(inquiry, *view, response));

  Nodes nodes{host_.connected_nodes(), {}, replicas_.look()};
  for (const MetadataResponse::Broker& broker : response.brokers)
    nodes.brokers.emplace_back(static_cast<std::uint32_t>(broker.node_id));
  const auto add = [&](const Topic& topic) {
    response.topics.push_back(describe(topic, inquiry, logs_, nodes));
  };
  for (const auto& [name, error] : inquiry.names) {
    if (const Topic* const topic = view->find(name)) {
      add(*topic);
    } else {
      response.topics.push_back({.error_code = error, .name = name});
    }
  }
  if (inquiry.wants_all) {
    for (const auto& [name, topic] : view->topics)
      if (may_describe(inquiry.call, *topic)) add(*topic);
  }
  for (const Uuid& id : inquiry.ids) {
    if (const Topic* const topic = view->find_by_id(id)) {
      add(*topic);
      if (response.topics.back().error_code != ErrorCode::kNone)
        response.topics.back().name.reset();
    } else {
      response.topics.push_back({.error_code = ErrorCode::kUnknownTopicId});
    }
    response.topics.back().topic_id = id;
  }
  if (needs_fenced_brokers(inquiry)) {
    for (MetadataResponse::Broker& broker : fenced_brokers(*view, response.brokers))
      response.brokers.push_back(std::move(broker));
  }
  add_epochs(*view, response);
  inquiry.call.answer(response);
}

/// A transactional producer of librdkafka looks for a group's new coordinator only when it fails to
/// connect to the old one. Since 2.10 it stops connecting to a broker that leaves the list, and
/// then waits forever (its issue 5511). An idle producer can meet this many minutes later. Admin
/// clients name no topic before they send a request to each broker.
bool Directory::needs_fenced_brokers(const Inquiry& inquiry) const {
  constexpr std::int16_t kVersionOfLibrdkafka = 12;
  return controller_.has_transactional_ids() && inquiry.call.version() >= kVersionOfLibrdkafka &&
         !(inquiry.names.empty() && inquiry.ids.empty());
}

/// A voter that has had a listener, and is down or runs without it, counts as fenced.
std::vector<MetadataResponse::Broker> Directory::fenced_brokers(
    const View& view, const std::vector<MetadataResponse::Broker>& serving) const {
  std::vector<MetadataResponse::Broker> result;
  for (const NodeId node : host_.voting_nodes()) {
    const auto found = view.brokers.find(node);
    if (found != view.brokers.end() && !has_broker(serving, node))
      result.push_back(
          {broker_id(node), found->second.host, found->second.port, rack_of(node, host_.zones())});
  }
  return result;
}

DescribeClusterResponse Directory::describe_cluster(const Inquiry& inquiry, const View& view,
                                                    const MetadataResponse& metadata) const {
  DescribeClusterResponse response{
      .cluster_id = options_.cluster_name,
      .controller_id = metadata.controller_id,
      .cluster_authorized_operations = metadata.cluster_authorized_operations};
  for (const MetadataResponse::Broker& broker : metadata.brokers)
    response.brokers.push_back({broker.node_id, broker.host, broker.port, broker.rack});
  if (!inquiry.of_cluster->include_fenced_brokers) return response;
  for (const MetadataResponse::Broker& broker : fenced_brokers(view, metadata.brokers)) {
    response.brokers.push_back({.node_id = broker.node_id,
                                .host = broker.host,
                                .port = broker.port,
                                .rack = broker.rack,
                                .is_fenced = true});
  }
  return response;
}

/// Clients send requests to any broker of the list, so it has only those that are up, with a
/// listener.
std::vector<MetadataResponse::Broker> Directory::brokers(const View& view) const {
  std::vector<MetadataResponse::Broker> result;
  const std::map<NodeId, std::string> zones = host_.zones();
  std::vector<NodeId> nodes = host_.nodes_that_claim(view.state_group);
  if (!std::ranges::binary_search(nodes, options_.node))
    nodes.insert(std::ranges::lower_bound(nodes, options_.node), options_.node);
  for (const NodeId node : nodes) {
    const auto found = view.brokers.find(node);
    if (node != options_.node && found == view.brokers.end()) continue;
    const Broker& address = node == options_.node ? options_.address : found->second;
    result.push_back({broker_id(node), address.host, address.port, rack_of(node, zones)});
  }
  return result;
}

MetadataResponse::Topic Directory::describe(const Topic& topic, const Inquiry& inquiry,
                                            const Logs& logs, const Nodes& nodes) {
  const Call& call = inquiry.call;
  MetadataResponse::Topic result{.name = topic.name};
  if (!may_describe(call, topic)) {
    call.caller().note_refusal({"kafka_metadata", topic.name, topic.partitions.front().group});
    result.error_code = ErrorCode::kTopicAuthorizationFailed;
    return result;
  }
  result.topic_id = topic.id;
  if (inquiry.wants_topic_operations)
    result.topic_authorized_operations = topic_operations(call.caller(), topic);
  for (const Partition& partition : topic.partitions) {
    const auto index = static_cast<std::int32_t>(result.partitions.size());
    auto& entry = result.partitions.emplace_back(ErrorCode::kLeaderNotAvailable, index);
    const GroupView* const group = logs.view(partition.group);
    if (group == nullptr || group->deleted) continue;
    if (std::ranges::binary_search(nodes.brokers, group->leader)) {
      entry.error_code = ErrorCode::kNone;
      entry.leader_id = broker_id(group->leader);
    }
    // Tools take the first replica for the preferred leader.
    const auto voters = group->voters();
    const NodeId preferred =
        group->placed ? Replicas::preferred_in_wish(partition.group, voters, group->wish_slots,
                                                    nodes.connected, nodes.brokers)
                      : nodes.replicas->preferred_leader(partition.group, voters, nodes.connected,
                                                         nodes.brokers);
    const auto first =
        static_cast<std::size_t>(std::ranges::find(voters, preferred) - voters.begin());
    for (std::size_t i = 0; i < voters.size(); ++i) {
      const NodeId voter = voters[(first + i) % voters.size()];
      entry.replica_nodes.push_back(broker_id(voter));
      if (!std::ranges::binary_search(nodes.connected, voter)) {
        entry.offline_replicas.push_back(broker_id(voter));
      } else if (voter == group->leader || nodes.replicas->is_in_sync(voter, partition.group)) {
        entry.isr_nodes.push_back(broker_id(voter));
      }
    }
    add_newcomers(*group, entry.replica_nodes);
  }
  return result;
}

}  // namespace sluice::kafka
