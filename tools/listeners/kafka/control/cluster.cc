#include "tools/listeners/kafka/control/cluster.h"

#include <span>
#include <utility>

#include "engine/admin/groups.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {
namespace {

constexpr std::size_t kRequestsMax = 512;  // at a time
constexpr std::uint64_t kAskAgainMs = 20;

template <class Value>
std::set<GroupId> keys_of(const std::map<GroupId, Value>& map) {
  std::set<GroupId> keys;
  for (const auto& [group, value] : map) keys.insert(keys.end(), group);
  return keys;
}

ErrorCode error_code_for(Errc code) {
  switch (code) {
    case Errc::kForbidden:
      return ErrorCode::kClusterAuthorizationFailed;
    case Errc::kVersionInactive:
    case Errc::kBadVersion:
    case Errc::kTooLarge:
      return ErrorCode::kPolicyViolation;
    case Errc::kNoSpace:
      return ErrorCode::kStorageError;
    default:
      return ErrorCode::kRequestTimedOut;
  }
}

template <class T>
io::Task<Errc> code_of(io::Task<admin::Outcome<T>> operation) {
  const admin::Outcome<T> outcome = co_await operation;
  co_return outcome ? Errc::kOk : outcome.error().code;
}

template <class Answer>
io::Task<Errc> code_of(io::Task<Answer> request, Answer* kept = nullptr) {
  const Answer answer = co_await request;
  if (kept != nullptr) *kept = answer;
  co_return answer.code;
}

/// Repeats a request while a node has not heard of a group that exists. All groups share `retry`,
/// so the time is over when none has answered for a while.
io::Task<Errc> ask_until_known(admin::Cluster& cluster, GroupId group, bool may_be_deleted,
                               const Cluster::Ask& ask, admin::Retry& retry) {
  for (bool goes_on = true; goes_on;) {
    const Errc code = co_await ask(group);
    bool is_final = code != Errc::kUnknownGroup;
    if (!is_final && may_be_deleted) is_final = co_await admin::is_missing(cluster, group);
    if (is_final) {
      retry.renew();
      co_return code;
    }
    goes_on = co_await retry.again();
  }
  co_return Errc::kTimeout;
}

/// Ends a series of requests once their answers stall. Otherwise each further window of requests
/// would wait for its time-out.
class StallGuard {
 public:
  explicit StallGuard(admin::Cluster& cluster) : progress_(cluster, cluster.timeout_ms() / 2) {}

  /// Returns `skipped` without a request after a stall.
  template <class Answer>
  io::Task<Answer> send(std::function<io::Task<Answer>()> request, Answer skipped) {
    if (has_stalled_) co_return skipped;
    Answer answer = co_await request();
    has_stalled_ |= progress_.is_over();
    progress_.renew();
    co_return answer;
  }

 private:
  admin::Retry progress_;
  bool has_stalled_ = false;
};

}  // namespace

Refusal refusal_of_error(const admin::Error& error) {
  return {error_code_for(error.code), error.message};
}

Refusal refusal_for(const std::string& what, Errc code) {
  return {error_code_for(code), what + ": " + admin::explain(code)};
}

// --- nodes ---------------------------------------------------------------------------------------

std::vector<client::NodeStatus> Cluster::statuses_of(std::span<const NodeId> nodes,
                                                     const client::GroupSelection& groups) {
  std::vector<io::Task<client::NodeStatus>> questions;
  for (const NodeId node : nodes) questions.push_back((*this)->status(node, 0, groups));
  return wait(io::when_all(std::move(questions)));
}

std::vector<client::NodeStatus> Cluster::statuses_of(std::span<const NodeId> nodes,
                                                     const View& view) {
  std::vector<GroupId> groups{view.state_group};
  for (const auto& [name, topic] : view.topics) {
    for (const Partition& partition : topic->partitions) groups.push_back(partition.group);
  }
  std::ranges::sort(groups);
  return statuses_of(nodes, client::GroupSelection::named(std::move(groups)));
}

std::map<GroupId, GroupReport> Cluster::reports_at(NodeId node) {
  const client::NodeStatus status = wait((*this)->reports(node));
  if (!status.reachable) throw Refusal(ErrorCode::kRequestTimedOut, "the node does not answer");
  std::map<GroupId, GroupReport> reports;
  for (const GroupReport& report : status.reports) reports[report.group] = report;
  return reports;
}

std::map<GroupId, GroupReport> Cluster::placed_groups() {
  Errc code = Errc::kUnreachable;
  const std::vector<NodeId> nodes = own_node_ != kNoNode ? std::vector{own_node_} : voters();
  std::map<GroupId, GroupReport> reports;
  std::size_t answers = 0;
  for (const NodeId node : nodes) {
    const client::NodeStatus status = wait((*this)->reports(node, kPlacementTimeoutMs));
    if (status.code == Errc::kForbidden) code = status.code;
    for (const GroupReport& report : status.reports) {
      if (GroupReport& known = reports[report.group]; report.stamp >= known.stamp) known = report;
    }
    if (status.reachable && 2 * ++answers > nodes.size()) break;
  }
  if (answers == 0) throw refusal_for("asking where the partitions are", code);
  std::erase_if(reports, [](const auto& each) { return !each.second.is_placed(); });
  return reports;
}

std::set<GroupId> Cluster::absent_from(NodeId node) {
  const client::NodeStatus status = wait((*this)->placement(node, kPlacementTimeoutMs));
  std::set<GroupId> absent;
  for (const CopyState& copy : status.copies) {
    if (!copy.is_held) absent.insert(copy.group);
  }
  return absent;
}

// --- groups --------------------------------------------------------------------------------------

Cluster::Codes Cluster::ask_each(const std::set<GroupId>& groups, const Ask& ask,
                                 bool may_be_deleted) {
  const std::vector<GroupId> all(groups.begin(), groups.end());
  admin::Retry retry(**this, (*this)->timeout_ms(), kAskAgainMs);
  const std::vector<Errc> answers =
      wait(io::when_each(all.size(), kRequestsMax, [&](std::size_t i) {
        return ask_until_known(**this, all[i], may_be_deleted, ask, retry);
      }));
  Codes codes;
  for (std::size_t i = 0; i < all.size(); ++i) codes[all[i]] = answers[i];
  return codes;
}

GroupRange Cluster::add_groups(std::uint32_t count, std::uint64_t token, std::uint32_t replicas) {
  const auto added =
      wait(admin::add_groups(**this, {.count = count, .replicas = replicas, .token = token}));
  if (added) return {*added->first_created, count};
  if (added.error().code != Errc::kInvalidRequest) throw refusal_of_error(added.error());
  throw Refusal(ErrorCode::kPolicyViolation,
                "each partition needs a group: " + added.error().message);
}

admin::Cluster& Cluster::as_owner(GroupId group) {
  (*this)->client().act_as(group, client::Sender::kOwner);
  return **this;
}

std::set<GroupId> Cluster::take(const std::map<GroupId, GroupOwner>& owners) {
  const auto set = [&](GroupId group) {
    return code_of(admin::set_owner(**this, group, owners.at(group), /*only_first=*/true));
  };
  const Codes codes = ask_each(keys_of(owners), set, /*may_be_deleted=*/false);
  std::set<GroupId> taken;
  for (const auto& [group, code] : codes) {
    if (code == Errc::kConflict) taken.insert(group);
  }
  for (const auto& [group, code] : codes) {
    if (taken.empty() && code != Errc::kVersionInactive)
      check("starting " + admin::name_of(group), code);
  }
  return taken;
}

void Cluster::prepare(const std::map<GroupId, Retention>& groups) {
  const auto start = [&](GroupId group) {
    // A retention takes an index, and so leaves a gap in the offsets.
    if (groups.at(group) == Retention{}) return code_of((*this)->log_end(group));
    return code_of(admin::set_retention(as_owner(group), group, groups.at(group)));
  };
  for (const auto& [group, code] : ask_each(keys_of(groups), start, /*may_be_deleted=*/false))
    check("starting " + admin::name_of(group), code);
}

Cluster::Codes Cluster::set_retentions(const std::map<GroupId, Retention>& retentions) {
  return ask_each(keys_of(retentions), [&](GroupId group) {
    return code_of(admin::set_retention(as_owner(group), group, retentions.at(group)));
  });
}

Cluster::Codes Cluster::set_local_limits(const std::map<GroupId, Retention>& limits) {
  return ask_each(keys_of(limits), [&](GroupId group) {
    return code_of(admin::set_local_limits(**this, group, limits.at(group)));
  });
}

bool Cluster::may_have_history(const std::set<GroupId>& groups) {
  std::vector<client::LogEndOptions> questions;
  questions.reserve(groups.size());
  for (const GroupId group : groups) questions.push_back({.group = group, .with_config = true});
  return std::ranges::any_of(log_ends(questions), [](const client::LogEndOutcome& end) {
    return end.config && end.config->local;
  });
}

Cluster::Codes Cluster::set_demands(const std::set<GroupId>& groups, bool always) {
  StallGuard guard(**this);
  return ask_each(groups, [&](GroupId group) {
    return guard.send<Errc>([&] { return code_of(admin::set_fsync(**this, group, always)); },
                            Errc::kTimeout);
  });
}

Cluster::Codes Cluster::set_owners(const std::map<GroupId, GroupOwner>& owners) {
  return ask_each(keys_of(owners), [&](GroupId group) {
    return code_of(admin::set_owner(**this, group, owners.at(group)));
  });
}

Cluster::Codes Cluster::trim(const std::map<GroupId, Index>& firsts) {
  return ask_each(keys_of(firsts), [&](GroupId group) {
    return code_of(as_owner(group).trim(group, firsts.at(group)));
  });
}

Cluster::Codes Cluster::remove(const std::set<GroupId>& groups) {
  return ask_each(
      groups, [&](GroupId group) { return code_of(admin::delete_group(as_owner(group), group)); });
}

Cluster::Codes Cluster::transfer(const std::map<GroupId, NodeId>& leaders, std::uint32_t time_ms) {
  constexpr std::size_t kTransfersMax = 64;  // at a time: each pauses the appends to its group
  const std::vector<std::pair<GroupId, NodeId>> all(leaders.begin(), leaders.end());
  const admin::Retry time(**this, time_ms);
  const auto hand_over = [&](std::size_t i) -> io::Task<Errc> {
    if (time.is_over()) co_return Errc::kTimeout;
    const client::TransferOptions wanted{.group = all[i].first, .to = all[i].second};
    co_return co_await code_of((*this)->transfer(wanted));
  };
  const std::vector<Errc> answers = wait(io::when_each(all.size(), kTransfersMax, hand_over));
  Codes codes;
  for (std::size_t i = 0; i < all.size(); ++i) codes[all[i].first] = answers[i];
  return codes;
}

std::vector<client::MembersOutcome> Cluster::change_each(
    const std::vector<client::MembersOptions>& changes) {
  StallGuard guard(**this);
  client::MembersOutcome skipped;
  skipped.code = Errc::kTimeout;
  return wait(io::when_each(changes.size(), kRequestsMax, [&](std::size_t i) {
    return guard.send<client::MembersOutcome>([&] { return (*this)->members(changes[i]); },
                                              skipped);
  }));
}

std::map<GroupId, client::LogEndOutcome> Cluster::ends(const std::set<GroupId>& groups,
                                                       ProducerId producer) {
  std::map<GroupId, client::LogEndOutcome> found;
  const auto ask = [&](GroupId group) {
    return code_of((*this)->log_end({group, producer, producer != kNoProducer}), &found[group]);
  };
  for (const auto& [group, code] : ask_each(groups, ask)) {
    if (code == Errc::kUnknownGroup) {
      found.erase(group);
    } else {
      check("asking for the end of " + admin::name_of(group), code);
    }
  }
  return found;
}

std::vector<client::LogEndOutcome> Cluster::log_ends(
    const std::vector<client::LogEndOptions>& questions) {
  return wait(io::when_each(questions.size(), kRequestsMax,
                            [&](std::size_t i) { return (*this)->log_end(questions[i]); }));
}

client::LogEndOutcome Cluster::log_end(const std::string& what, client::LogEndOptions question) {
  client::LogEndOutcome end = wait((*this)->log_end(question));
  check(what, end.code);
  return end;
}

bool Cluster::is_deleted(GroupId group) { return wait(admin::is_missing(**this, group)); }

client::AppendOutcome Cluster::append_once(GroupId group, std::string_view data) {
  return wait(as_owner(group).append({.group = group,
                                      .producer = ProducerId(random() | std::uint64_t{1} << 63),
                                      .sequence = Sequence(1)},
                                     std::as_bytes(std::span(data))));
}

}  // namespace sluice::kafka
