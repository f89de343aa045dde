#include "tools/listeners/kafka/control/cluster.h"

#include <utility>

#include "engine/io/make_io.h"

namespace sluice::kafka {
namespace {

constexpr std::size_t kRequestsMax = 512;
constexpr std::uint64_t kTickNs = 20'000'000;

template <class Value>
std::set<GroupId> keys_of(const std::map<GroupId, Value>& map) {
  std::set<GroupId> keys;
  for (const auto& [group, value] : map) keys.insert(keys.end(), group);
  return keys;
}

GroupId group_of(std::uint64_t tag) { return GroupId(static_cast<std::uint32_t>(tag)); }

}  // namespace

Refusal refusal_for(const std::string& what, Errc code) {
  const std::string head = what + " failed (" + std::string(code_name(code)) + ")";
  switch (code) {
    case Errc::kForbidden:
      return {ErrorCode::kClusterAuthorizationFailed, head + ": the user lacks the right"};
    case Errc::kVersionInactive:
    case Errc::kBadVersion:
      return {ErrorCode::kPolicyViolation, head + ": upgrade all nodes, and run 'sluice upgrade'"};
    case Errc::kTooLarge:
      return {ErrorCode::kPolicyViolation, head + ": raise --batch-bytes-max"};
    case Errc::kNoSpace:
      return {ErrorCode::kStorageError, head + ": a disk is full"};
    case Errc::kUnreachable:
    case Errc::kTimeout:
      return {ErrorCode::kRequestTimedOut, head + ": check that a majority of the nodes runs"};
    default:
      return {ErrorCode::kRequestTimedOut, head};
  }
}

Cluster::Cluster(client::Options options, std::uint32_t timeout_ms, std::function<bool()> stopped)
    : timeout_ms_(timeout_ms), stopped_(std::move(stopped)) {
  int error = 0;
  auto io = io::make_io({.submission_entries = 64, .completion_entries = 256}, error);
  if (!io) throw Refusal(ErrorCode::kUnknownServerError, io::explain_io_error(error));
  io_ = std::move(*io);
  std::string what;
  auto client = client::Client::make(std::move(options), *io_, *this, what);
  if (!client) throw Refusal(ErrorCode::kUnknownServerError, what);
  client_ = std::move(*client);
}

Cluster::~Cluster() {
  client_.reset();
  io_->cancel(tick_);
  while (tick_.pending()) io_->run_once();
}

void Cluster::check(const std::string& what, Errc code) const {
  if (code == Errc::kOk) return;
  const Refusal refusal = refusal_for(what, code);
  const std::string why(client_->last_refusal());
  throw Refusal(refusal.code, refusal.what() + (why.empty() ? "" : " (" + why + ")"));
}

void Cluster::turn() {
  if (stopped_ && stopped_()) throw Refusal(ErrorCode::kRequestTimedOut, "the node stops");
  if (!tick_.pending()) io_->timer(tick_, io_->now_ns() + kTickNs);
  client_->flush();
  io_->run_once();
}

void Cluster::await(std::size_t pending_max) {
  while (client_->pending() > pending_max) turn();
}

Cluster::Codes Cluster::ask_each(const std::set<GroupId>& groups,
                                 const std::function<void(GroupId)>& ask) {
  codes_.clear();
  for (const GroupId group : groups) {
    ask(group);
    await(kRequestsMax);
  }
  await();
  return std::exchange(codes_, {});
}

Cluster::Codes Cluster::ask_until_known(std::set<GroupId> groups, bool may_be_deleted,
                                        const std::function<void(GroupId)>& ask) {
  Codes all;
  for (std::uint64_t give_up_ns = 0;;) {
    for (const auto& [group, code] : ask_each(groups, ask)) {
      const bool is_final = code != Errc::kUnknownGroup || (may_be_deleted && is_deleted(group));
      all[group] = is_final ? code : Errc::kTimeout;
      if (is_final) groups.erase(group);
    }
    if (give_up_ns == 0) give_up_ns = io_->now_ns() + std::uint64_t{timeout_ms_} * 1'000'000;
    if (groups.empty() || io_->now_ns() >= give_up_ns) return all;
    for (const std::uint64_t until_ns = io_->now_ns() + kTickNs; io_->now_ns() < until_ns;) turn();
  }
}

client::MembersOutcome Cluster::members() {
  client_->members(0, {.timeout_ms = timeout_ms_});
  await();
  check("asking for the members", members_.code);
  return members_;
}

std::vector<NodeId> Cluster::voters() {
  std::vector<NodeId> nodes;
  for (const client::Member& member : members().members) {
    if (member.state == client::Member::State::kVoter) nodes.push_back(member.node);
  }
  return nodes;
}

GroupRange Cluster::add_groups(std::uint32_t count, std::uint64_t token) {
  client_->members(0, {.change = client::MembersOptions::Change::kAddGroups,
                       .token = token,
                       .groups = count,
                       .timeout_ms = timeout_ms_});
  await();
  if (members_.code == Errc::kInvalidRequest)
    throw Refusal(ErrorCode::kPolicyViolation, "each partition needs a group: " + members_.message);
  check("creating groups", members_.code);
  return {GroupId(members_.groups - count), count};
}

void Cluster::prepare(const std::map<GroupId, Retention>& groups) {
  const Codes codes =
      ask_until_known(keys_of(groups), /*may_be_deleted=*/false, [&](GroupId group) {
        // A retention takes an index, and so leaves a gap in the offsets.
        if (groups.at(group) == Retention{})
          return client_->log_end(group.value(), {.group = group, .timeout_ms = timeout_ms_});
        client_->set_retention(group.value(), {group, groups.at(group), timeout_ms_});
      });
  for (const auto& [group, code] : codes)
    check("starting group " + std::to_string(group.value()), code);
}

Cluster::Codes Cluster::set_retentions(const std::map<GroupId, Retention>& retentions) {
  return ask_until_known(keys_of(retentions), /*may_be_deleted=*/true, [&](GroupId group) {
    client_->set_retention(group.value(), {group, retentions.at(group), timeout_ms_});
  });
}

Cluster::Codes Cluster::trim(const std::map<GroupId, Index>& firsts) {
  return ask_until_known(keys_of(firsts), /*may_be_deleted=*/true, [&](GroupId group) {
    client_->trim(group.value(), group, firsts.at(group), timeout_ms_);
  });
}

Cluster::Codes Cluster::remove(const std::set<GroupId>& groups) {
  return ask_until_known(groups, /*may_be_deleted=*/true, [&](GroupId group) {
    client_->delete_group(group.value(), group, timeout_ms_);
  });
}

std::map<GroupId, client::LogEndOutcome> Cluster::ends(const std::set<GroupId>& groups,
                                                       ProducerId producer) {
  const Codes codes = ask_until_known(groups, /*may_be_deleted=*/true, [&](GroupId group) {
    client_->log_end(group.value(), {group, producer, producer != kNoProducer, timeout_ms_});
  });
  std::map<GroupId, client::LogEndOutcome> found;
  for (const auto& [group, code] : codes) {
    if (code == Errc::kUnknownGroup) continue;
    check("asking for the end of group " + std::to_string(group.value()), code);
    found[group] = ends_.at(group);
  }
  return found;
}

/// A node that is cut off answers for a new group as the others do for a deleted one.
bool Cluster::is_deleted(GroupId group) {
  const std::vector<NodeId> nodes = voters();
  codes_.clear();
  take_ = nullptr;
  for (const NodeId node : nodes) {
    client_->read(node.value(), {.group = group, .count_max = 1, .timeout_ms = 1000, .node = node});
  }
  await();
  std::size_t denials = 0;
  for (const auto& [node, code] : codes_) denials += code == Errc::kUnknownGroup ? 1u : 0u;
  return 2 * denials > nodes.size();
}

client::AppendOutcome Cluster::begin_epoch(client::EpochOptions options) {
  options.timeout_ms = timeout_ms_;
  client_->begin_epoch(0, options);
  await();
  return appended_;
}

client::AppendOutcome Cluster::append(GroupId group, std::string_view data) {
  // With a producer, the client repeats the append after a change of leader.
  client_->append(0,
                  {.group = group,
                   .producer = ProducerId(random() | std::uint64_t{1} << 63),
                   .sequence = Sequence(1),
                   .timeout_ms = timeout_ms_},
                  std::as_bytes(std::span(data)));
  await();
  return appended_;
}

Errc Cluster::read(GroupId group, Index from,
                   const std::function<void(const client::Entry&)>& take) {
  take_ = take;
  client_->read(group.value(), {.group = group,
                                .from = from,
                                .count_max = 100'000,
                                .timeout_ms = timeout_ms_,
                                .level = client::ReadLevel::kLinearizable});
  await();
  take_ = nullptr;
  return codes_.at(group);
}

client::SnapshotPiece Cluster::read_snapshot(client::SnapshotOptions options) {
  options.timeout_ms = timeout_ms_;
  client_->read_snapshot(0, options);
  await();
  return std::move(piece_);
}

void Cluster::on_append(std::uint64_t, const client::AppendOutcome& outcome) {
  appended_ = outcome;
}

void Cluster::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  codes_[group_of(tag)] = outcome.code;
  if (!take_) return;
  for (const client::Entry& entry : outcome.entries) take_(entry);
}

void Cluster::on_trim(std::uint64_t tag, const client::TrimOutcome& outcome) {
  codes_[group_of(tag)] = outcome.code;
}

void Cluster::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  codes_[group_of(tag)] = outcome.code;
  ends_[group_of(tag)] = outcome;
}

void Cluster::on_members(std::uint64_t, const client::MembersOutcome& outcome) {
  members_ = outcome;
}

void Cluster::on_snapshot(std::uint64_t, const client::SnapshotPiece& piece) { piece_ = piece; }

}  // namespace sluice::kafka
