#include "tools/listeners/kafka/control/topic_requests.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/control/acl_requests.h"
#include "tools/listeners/kafka/control/request_scope.h"
#include "tools/listeners/kafka/rights.h"
#include "tools/listeners/kafka/state/topic_options.h"
#include "wire/access.h"

namespace sluice::kafka {
namespace {

constexpr std::int8_t kTopicResource = 2, kBrokerResource = 4;
constexpr std::int8_t kSetForTopic = 1, kSetForBroker = 4, kDefault = 5;
constexpr std::int8_t kSet = 0, kDelete = 1, kAppend = 2, kSubtract = 3;
/// Bounds the time and the memory of one request.
constexpr std::size_t kItemsMax = 10'000;
constexpr std::string_view kRightToCreate = "admin on all groups, or on this topic's name";
/// Of one topic. Some vendors' brokers have many more options than Apache Kafka.
constexpr std::size_t kChangesMax = 1000;

void check_items(std::size_t count) {
  if (count <= kItemsMax) return;
  throw Refusal(ErrorCode::kInvalidRequest,
                "a request can name at most " + std::to_string(kItemsMax) + " topics");
}

template <class Result>
void set_error(Result& result, const Refusal& refusal) {
  result.error_code = refusal.code;
  result.error_message = refusal.what();
}

/// Calls `work(item, result)` for each item of a request. An error belongs to its item. But after a
/// time-out the others would only wait as long, so they get the same.
template <class Item, class Result, class Work>
void serve_each(const std::vector<Item>& items, std::vector<Result>& results, Work work) {
  check_items(items.size());
  std::optional<Refusal> timeout;
  for (std::size_t i = 0; i < items.size(); ++i) {
    results[i].error_code = ErrorCode::kNone;
    results[i].error_message.reset();
    try {
      if (timeout) throw Refusal(*timeout);
      work(items[i], results[i]);
    } catch (const Refusal& refusal) {
      set_error(results[i], refusal);
      if (refusal.code == ErrorCode::kRequestTimedOut) timeout = refusal;
    }
  }
}

/// Returns a response whose results have their names.
template <class Request>
auto blank(const Request& request) {
  return refusal(request, Refusal(ErrorCode::kNone, ""));
}

void require(const Caller& caller, const Caller::Act& act, bool allowed, std::string_view right) {
  if (allowed) return;
  caller.note_refusal(act);
  throw Refusal(ErrorCode::kTopicAuthorizationFailed,
                "user " + std::string(caller.user()) + " needs the right " + std::string(right));
}

void begin_change(const Caller& caller, const Caller::Act& act) {
  if (caller.begin_change(act)) return;
  throw Refusal(ErrorCode::kRequestTimedOut, "the audit log takes no line now: try again later");
}

template <class Change>
void audited(const Caller& caller, const Caller::Act& act, bool only_checks, Change change) {
  if (only_checks) return change();
  begin_change(caller, act);
  try {
    change();
  } catch (const Refusal& refusal) {
    caller.end_change(act, audit_outcome(refusal.code));
    throw;
  }
  caller.end_change(act, Errc::kOk);
}

GroupId first_group(const Topic& topic) { return topic.partitions.front().group; }

Refusal no_assignments() {
  return {ErrorCode::kInvalidReplicaAssignment,
          "replica assignments are not supported: create the partitions without, and then reassign "
          "them"};
}

void add_ids(const std::vector<CreateTopicsResponse::Topic*>& results, Admin& admin) try {
  const auto is_created = [](const auto* result) { return result->error_code == ErrorCode::kNone; };
  if (std::ranges::none_of(results, is_created)) return;
  const View view = admin.view();
  for (CreateTopicsResponse::Topic* const result : results) {
    const Topic* const topic = view.find(result->name);
    if (topic != nullptr && is_created(result)) result->topic_id = topic->id;
  }
} catch (const Refusal&) {
  return;  // the topics exist all the same, and Metadata has their ids
}

/// Before version 6, a request has only names.
std::vector<DeleteTopicsRequest::Topic> topics_of(const DeleteTopicsRequest& request) {
  std::vector<DeleteTopicsRequest::Topic> topics = request.topics;
  for (const std::string& name : request.topic_names) topics.push_back({.name = name});
  return topics;
}

const Topic& topic_to_delete(const View& view, const DeleteTopicsRequest::Topic& wanted) {
  if (wanted.name.has_value() == (wanted.topic_id != Uuid{}))
    throw Refusal(ErrorCode::kInvalidRequest, "give either the name of a topic or its id");
  if (wanted.name) return existing_topic(view, *wanted.name);
  const Topic* const topic = view.find_by_id(wanted.topic_id);
  if (topic == nullptr) throw Refusal(ErrorCode::kUnknownTopicId, "no topic has this id");
  return *topic;
}

// --- options -------------------------------------------------------------------------------------

std::string limit_text(std::uint64_t limit, std::uint64_t unit) {
  return limit == Retention::kAll ? "-1" : std::to_string(limit / unit);
}

std::string default_value(const OptionRule& rule, const TopicOptions& options, std::size_t voters,
                          const AdminContext& context) {
  const Retention retention = keeps_everything(options)
                                  ? Retention{Retention::kAll, Retention::kAll}
                                  : context.settings.retention;
  if (rule.name == kRetentionMs) return limit_text(retention.age_ns, 1'000'000);
  if (rule.name == kRetentionBytes) return limit_text(retention.bytes, 1);
  if (rule.name == kMessageBytesMax) return std::to_string(context.settings.batch_bytes_max);
  if (rule.name == kInSyncMin) return std::to_string(voters / 2 + 1);
  return std::string(rule.fallback);
}

std::optional<std::string> documentation(const OptionRule& rule, const TopicOptions& options,
                                         bool may_compact, const std::vector<UnmetOption>& unmet) {
  const auto found = std::ranges::find(unmet, rule.name, &UnmetOption::name);
  if (found != unmet.end()) return found->text + ".";
  const bool is_on = may_compact && compacts(options);
  if (rule.name == kFlushMessages || rule.name == kFlushMs)
    return "With any limit, a record is acknowledged only from the disks of a majority, whatever "
           "the nodes' fsync policy.";
  if (!rule.has_effect(is_on)) return "Sluice stores it, and does not use it.";
  const bool deletes = rule.name == kCleanupPolicy || rule.name.starts_with("retention.");
  if (!deletes || is_on || !keeps_everything(options)) return std::nullopt;
  return "Sluice does not compact this topic. With cleanup.policy=compact it keeps every record, "
         "until 'sluice topic compact' has run.";
}

std::vector<DescribeConfigsResponse::Config> topic_configs(const TopicOptions& options,
                                                           bool may_compact, std::uint32_t replicas,
                                                           const AdminContext& context) {
  const std::size_t voters = context.admin.replication().voters(replicas);
  const std::vector<UnmetOption> unmet = unmet_options(
      options, {voters, context.settings.batch_bytes_max, context.settings.has_archive},
      may_compact);
  std::vector<DescribeConfigsResponse::Config> configs;
  for (const OptionRule& rule : option_rules()) {
    const auto set = options.find(rule.name);
    const bool is_set = set != options.end();
    if (!is_set && !rule.is_listed) continue;
    configs.push_back(
        {.name = std::string(rule.name),
         .value = is_set ? set->second : default_value(rule, options, voters, context),
         .is_default = !is_set,
         .config_source = is_set ? kSetForTopic : kDefault,
         .config_type = std::to_underlying(rule.type),
         .documentation = documentation(rule, options, may_compact, unmet)});
  }
  return configs;
}

std::vector<DescribeConfigsResponse::Config> broker_configs(const View& view,
                                                            const AdminContext& context) {
  Replication& replication = context.admin.replication();
  const std::size_t voters = replication.voters(replication.minimum(view));
  const NodeSettings& settings = context.settings;
  std::vector<DescribeConfigsResponse::Config> configs;
  const auto add = [&](std::string name, OptionRule::Type type, std::string value) {
    configs.push_back({.name = std::move(name),
                       .value = std::move(value),
                       .read_only = true,
                       .config_source = kSetForBroker,
                       .config_type = std::to_underlying(type)});
  };
  const auto add_default = [&](std::string name, std::string_view topic_option) {
    const OptionRule& rule = *find_option(topic_option);
    add(std::move(name), rule.type, default_value(rule, {}, voters, context));
  };
  add("auto.create.topics.enable", OptionRule::Type::kBool,
      settings.auto_create ? "true" : "false");
  add("broker.id", OptionRule::Type::kInt, std::to_string(settings.node.value()));
  add("default.replication.factor", OptionRule::Type::kInt, std::to_string(voters));
  add("delete.topic.enable", OptionRule::Type::kBool, "true");
  add_default("log.cleanup.policy", kCleanupPolicy);
  add_default("log.message.timestamp.type", "message.timestamp.type");
  add_default("log.retention.bytes", kRetentionBytes);
  add_default("log.retention.ms", kRetentionMs);
  add_default("message.max.bytes", kMessageBytesMax);
  add_default("min.insync.replicas", kInSyncMin);
  add("num.partitions", OptionRule::Type::kInt, std::to_string(settings.partitions));
  return configs;
}

std::optional<OptionChange> change_of(const AlterConfigsRequest::Config& config, const Topic&) {
  return OptionChange{config.name, config.value};
}

/// Returns nothing for the deletion of an unknown option. MirrorMaker deletes each option that has
/// its default at the source, whichever Kafka that is.
std::optional<OptionChange> change_of(const IncrementalAlterConfigsRequest::Config& config,
                                      const Topic& topic) {
  const std::string name = stored_name(config.name);
  const OptionRule* const rule = find_option(name);
  if (config.operation == kDelete && rule == nullptr) return std::nullopt;
  if (config.operation == kDelete) return OptionChange{name, std::nullopt};
  if (!config.value || config.operation < kSet || config.operation > kSubtract)
    throw Refusal(ErrorCode::kInvalidRequest,
                  "a change lacks its value, or its operation is unknown");
  if (config.operation == kSet || rule == nullptr) return OptionChange{name, config.value};
  if (rule->type != OptionRule::Type::kList)
    throw Refusal(ErrorCode::kInvalidConfig, name + " is no list");
  const auto set = topic.options.find(name);
  const std::string_view list = set != topic.options.end() ? set->second : rule->fallback;
  const std::string items = stored_value(name, *config.value);
  return OptionChange{
      name, config.operation == kAppend ? list_with(list, items) : list_without(list, items)};
}

/// No request can set an option of a broker, so each one is deleted already.
/// kafka-reassign-partitions ends by deleting the throttles of all brokers.
bool only_deletes_of_broker(const IncrementalAlterConfigsRequest::Resource& resource) {
  return resource.resource_type == kBrokerResource &&
         std::ranges::all_of(resource.configs,
                             [](const auto& config) { return config.operation == kDelete; });
}
bool only_deletes_of_broker(const AlterConfigsRequest::Resource&) { return false; }

template <class Request>
typename Request::Response alter(const Request& request, const AdminContext& context,
                                 bool replaces_all) {
  const View view = context.admin.view();
  auto response = blank(request);
  serve_each(request.resources, response.results, [&](const auto& resource, auto&) {
    if (only_deletes_of_broker(resource))
      return require_on_all(context.caller, "kafka_configure_broker", Grant::kAdmin,
                            Acl::kAlterConfigs);
    if (resource.resource_type != kTopicResource)
      throw Refusal(ErrorCode::kInvalidRequest,
                    "only topics can be changed: a node has the options of 'sluice serve'");
    const Topic& topic = existing_topic(view, resource.resource_name);
    if (resource.configs.size() > kChangesMax)
      throw Refusal(ErrorCode::kInvalidRequest, "a topic does not have so many options");
    std::vector<OptionChange> changes;
    std::string detail = topic.name;
    for (const auto& config : resource.configs) {
      const std::optional<OptionChange> change = change_of(config, topic);
      if (!change) continue;
      changes.push_back(*change);
      if (detail.size() < 4000)
        detail += " " + change->name.substr(0, 50) + "=" + change->value.value_or("").substr(0, 50);
    }
    const Caller::Act act{"kafka_configure_topic", detail, first_group(topic)};
    require(context.caller, act,
            may_on_topic(context.caller, Grant::kTrim, Acl::kAlterConfigs, topic), "trim");
    audited(context.caller, act, request.validate_only,
            [&] { context.admin.configure(topic, changes, replaces_all); });
  });
  return response;
}

template <class Request>
typename Request::Response refuse_resources(const Request& request, const Refusal& why) {
  typename Request::Response response;
  for (const auto& resource : request.resources) {
    auto& result = response.results.emplace_back();
    result.resource_type = resource.resource_type;
    result.resource_name = resource.resource_name;
    set_error(result, why);
  }
  return response;
}

template <class Request>
typename Request::Response refuse_topics(const Request& request, const Refusal& why) {
  typename Request::Response response;
  for (const auto& topic : request.topics) {
    response.topics.push_back({.name = topic.name});
    set_error(response.topics.back(), why);
  }
  return response;
}

}  // namespace

// --- topics --------------------------------------------------------------------------------------

CreateTopicsResponse serve(const CreateTopicsRequest& request, const AdminContext& context) {
  const Caller& caller = context.caller;
  const auto act_of = [](const std::string& name) {
    return Caller::Act{"kafka_create_topic", name};
  };
  const View view = context.admin.view();
  Replication& replication = context.admin.replication();
  CreateTopicsResponse response = blank(request);
  std::vector<NewTopic> topics;
  std::vector<CreateTopicsResponse::Topic*> results;
  serve_each(request.topics, response.topics, [&](const auto& topic, auto& result) {
    require(caller, act_of(topic.name), may_create_topic(caller, topic.name), kRightToCreate);
    if (!topic.assignments.empty()) throw no_assignments();
    NewTopic wanted{topic.name,
                    topic.num_partitions == -1 ? context.settings.partitions : topic.num_partitions,
                    topic.replication_factor};
    for (const auto& [name, value] : topic.configs) wanted.options.push_back({name, value});
    // Tools that create a topic unless it exists must hear that first.
    if (view.find(topic.name) == nullptr) {
      if (is_internal_topic(topic.name))
        throw Refusal(ErrorCode::kInvalidRequest,
                      "Sluice keeps offsets and transactions in no topic, so " + topic.name +
                          " would stay empty");
      wanted.exact_replicas = replication.choose(view, wanted.replicas);
    }
    if (!request.validate_only && view.find(topic.name) == nullptr)
      spend_partitions(caller, wanted.partitions, response.throttle_time_ms);
    if (!request.validate_only) begin_change(caller, act_of(topic.name));
    topics.push_back(std::move(wanted));
    results.push_back(&result);
  });

  std::vector<std::optional<Refusal>> errors;
  try {
    errors = context.admin.create(topics);
  } catch (const Refusal& refusal) {
    errors.assign(topics.size(), refusal);
  }
  for (std::size_t i = 0; i < topics.size(); ++i) {
    CreateTopicsResponse::Topic& result = *results[i];
    if (errors[i]) set_error(result, *errors[i]);
    if (!request.validate_only)
      caller.end_change(act_of(result.name), audit_outcome(result.error_code));
    if (errors[i]) continue;
    result.num_partitions = topics[i].partitions;
    const std::uint32_t replicas = topics[i].exact_replicas.value_or(replication.minimum(view));
    result.replication_factor = static_cast<std::int16_t>(replication.voters(replicas));
    TopicOptions options;
    for (const auto& [name, value] : topics[i].options) {
      const std::string option = stored_name(name);
      if (value) options[option] = stored_value(option, *value);
    }
    result.configs.emplace();
    for (const auto& config : topic_configs(options, /*may_compact=*/false, replicas, context))
      result.configs->push_back({config.name, config.value, false, config.config_source});
  }
  if (!request.validate_only) add_ids(results, context.admin);
  return response;
}

CreatePartitionsResponse serve(const CreatePartitionsRequest& request,
                               const AdminContext& context) {
  const View view = context.admin.view();
  CreatePartitionsResponse response = blank(request);
  serve_each(request.topics, response.topics, [&](const auto& wanted, auto&) {
    const Topic& topic = existing_topic(view, wanted.name);
    const std::string detail = topic.name + " to " + std::to_string(wanted.count);
    const Caller::Act act{"kafka_grow_topic", detail, first_group(topic)};
    require(context.caller, act, may_grow_topic(context.caller, topic.name), kRightToCreate);
    if (wanted.assignments && !wanted.assignments->empty()) throw no_assignments();
    if (!request.validate_only)
      spend_partitions(context.caller, wanted.count - std::ssize(topic.partitions),
                       response.throttle_time_ms);
    audited(context.caller, act, request.validate_only,
            [&] { context.admin.grow(topic, wanted.count); });
  });
  return response;
}

DeleteTopicsResponse serve(const DeleteTopicsRequest& request, const AdminContext& context) {
  const View view = context.admin.view();
  DeleteTopicsResponse response = blank(request);
  serve_each(topics_of(request), response.topics, [&](const auto& wanted, auto& result) {
    const Topic& topic = topic_to_delete(view, wanted);
    const Caller::Act act{"kafka_delete_topic", topic.name, first_group(topic)};
    require(context.caller, act, may_delete_topic(context.caller, topic), "admin");
    result.name = topic.name;
    result.topic_id = topic.id;
    spend_partitions(context.caller, std::ssize(topic.partitions), response.throttle_time_ms);
    audited(context.caller, act, /*only_checks=*/false, [&] { context.admin.remove(topic); });
  });
  return response;
}

DeleteRecordsResponse serve(const DeleteRecordsRequest& request, const AdminContext& context) {
  const View view = context.admin.view();
  check_items(request.topics.size());
  DeleteRecordsResponse response =
      refusal(request, Refusal(ErrorCode::kUnknownTopicOrPartition, ""));
  for (std::size_t i = 0; i < request.topics.size(); ++i) {
    const Topic* const topic = view.find(request.topics[i].name);
    if (topic == nullptr) continue;
    std::map<std::int32_t, std::int64_t> offsets, starts;
    std::string detail = topic->name;
    for (const auto& [index, offset] : request.topics[i].partitions) {
      if (topic->find(index) != nullptr) offsets[index] = offset;
      if (detail.size() < 500) detail += " " + std::to_string(index) + ":" + std::to_string(offset);
    }
    ErrorCode error = ErrorCode::kNone;
    try {
      const Caller::Act act{"kafka_delete_records", detail, first_group(*topic)};
      require(context.caller, act, may_on_topic(context.caller, Grant::kTrim, Acl::kDelete, *topic),
              "trim");
      audited(context.caller, act, /*only_checks=*/false,
              [&] { starts = context.admin.delete_records(*topic, offsets); });
    } catch (const Refusal& refusal) {
      if (refusal.code == ErrorCode::kRequestTimedOut) throw;
      error = refusal.code;
    }
    for (DeleteRecordsResponse::Partition& result : response.topics[i].partitions) {
      if (!offsets.contains(result.index)) continue;
      result.error_code = error;
      if (error != ErrorCode::kNone) continue;
      result.low_watermark = starts.at(result.index);
      if (result.low_watermark < 0) result.error_code = ErrorCode::kOffsetOutOfRange;
    }
  }
  return response;
}

// --- options -------------------------------------------------------------------------------------

DescribeConfigsResponse serve(const DescribeConfigsRequest& request, const AdminContext& context) {
  const View view = context.admin.view();
  DescribeConfigsResponse response = blank(request);
  serve_each(request.resources, response.results, [&](const auto& resource, auto& result) {
    if (resource.resource_type == kTopicResource) {
      const Topic& topic = existing_topic(view, resource.resource_name);
      require(context.caller, {"kafka_describe_topic", topic.name, first_group(topic)},
              may_on_topic(context.caller, Grant::kAnyRight, Acl::kDescribeConfigs, topic), "read");
      result.configs = topic_configs(topic.options, topic.may_compact,
                                     context.admin.replication().of(topic), context);
    } else if (resource.resource_type != kBrokerResource) {
      throw Refusal(ErrorCode::kInvalidRequest, "only topics and brokers have options");
    } else if (!may_describe_brokers(context.caller)) {
      require_on_all(context.caller, "kafka_describe_broker", Grant::kStatus,
                     Acl::kDescribeConfigs);
    } else if (resource.resource_name == std::to_string(context.settings.node.value())) {
      result.configs = broker_configs(view, context);
    } else if (!resource.resource_name.empty()) {  // the empty name asks for changed defaults
      throw Refusal(ErrorCode::kInvalidRequest, "ask each broker for its own options");
    }
    const auto& keys = resource.configuration_keys;
    std::erase_if(result.configs, [&](const DescribeConfigsResponse::Config& config) {
      return keys && !keys->empty() && std::ranges::count(*keys, config.name) == 0;
    });
    for (DescribeConfigsResponse::Config& config : result.configs) {
      if (!request.include_documentation) config.documentation.reset();
      if (request.include_synonyms)
        config.synonyms.push_back({config.name, config.value, config.config_source});
    }
  });
  return response;
}

AlterConfigsResponse serve(const AlterConfigsRequest& request, const AdminContext& context) {
  return alter(request, context, /*replaces_all=*/true);
}

IncrementalAlterConfigsResponse serve(const IncrementalAlterConfigsRequest& request,
                                      const AdminContext& context) {
  return alter(request, context, /*replaces_all=*/false);
}

// --- refusals ------------------------------------------------------------------------------------

CreateTopicsResponse refusal(const CreateTopicsRequest& request, const Refusal& why) {
  return refuse_topics(request, why);
}

CreatePartitionsResponse refusal(const CreatePartitionsRequest& request, const Refusal& why) {
  return refuse_topics(request, why);
}

DeleteTopicsResponse refusal(const DeleteTopicsRequest& request, const Refusal& why) {
  DeleteTopicsResponse response;
  for (const auto& [name, id] : topics_of(request))
    response.topics.push_back({name, id, why.code, why.what()});
  return response;
}

DeleteRecordsResponse refusal(const DeleteRecordsRequest& request, const Refusal& why) {
  DeleteRecordsResponse response;
  for (const auto& [name, partitions] : request.topics) {
    response.topics.push_back({.name = name});
    for (const auto& [index, offset] : partitions)
      response.topics.back().partitions.push_back({.index = index, .error_code = why.code});
  }
  return response;
}

DescribeConfigsResponse refusal(const DescribeConfigsRequest& request, const Refusal& why) {
  return refuse_resources(request, why);
}

AlterConfigsResponse refusal(const AlterConfigsRequest& request, const Refusal& why) {
  return refuse_resources(request, why);
}

IncrementalAlterConfigsResponse refusal(const IncrementalAlterConfigsRequest& request,
                                        const Refusal& why) {
  return refuse_resources(request, why);
}

}  // namespace sluice::kafka
