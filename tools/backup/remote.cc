#include "tools/backup/remote.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "engine/catalogue/catalogue.h"
#include "engine/client/statuses.h"
#include "tools/cli/usage.h"
#include "tools/client/answers.h"
#include "tools/client/members.h"
#include "wire/access_export.h"
#include "wire/feature_set.h"
#include "wire/writers.h"

namespace sluice::tools::backup {
namespace {
constexpr std::uint32_t kCommitWaitMs = 500;
constexpr std::uint32_t kStatusMsMax = 2000;  // then the next node is asked
constexpr std::size_t kQuestionsMax = 256;    // at once
constexpr std::uint64_t kAgainNs = 20'000'000;
constexpr std::uint64_t kProbeTags = std::uint64_t{1} << 32;  // plus the group

std::uint64_t founding_of(const client::MembersOutcome& members) {
  const auto decoded = catalogue::decode(members.catalogue);
  return decoded ? decoded->founding : 0;
}
}  // namespace

Remote::Remote(const ClusterOptions& cluster, std::string option, std::uint64_t bytes_per_s)
    : option_(std::move(option)),
      timeout_ms_(cluster.timeout_ms),
      bytes_per_s_(bytes_per_s),
      loop_(cluster, *this) {}

Remote::Survey Remote::survey() {
  const std::uint64_t give_up_ns = monotonic_ns() + std::uint64_t{timeout_ms_} * 1'000'000;
  for (;; pause(kAgainNs)) {
    // This finds the leader of group 0. Another node may not know the newest groups.
    code_ = Errc::kOk;
    loop_.client().log_end(0, {.timeout_ms = timeout_ms_});
    await();
    if (code_ != Errc::kForbidden) check(code_);
    loop_.client().members(0, {.timeout_ms = timeout_ms_});
    await();
    check(members_.code);
    has_answered_ = true;
    for (const client::Member& member : members_.members) {
      if (member.state != client::Member::State::kVoter) continue;
      loop_.client().status(0, member.node, std::min(timeout_ms_, kStatusMsMax));
      await();
      if (status_.code != Errc::kWrongCluster && status_.code != Errc::kUnreachable &&
          is_refused(status_.code))
        check(status_.code);
      if (!status_.reachable || !status_.takes_part || status_.members_revision < members_.revision)
        continue;
      Survey found{
          std::string(loop_.client().cluster_name()), members_.groups, {}, status_, {member.node}};
      found.founding = founding_of(members_);
      found.settings = members_.settings;
      found.names = members_.names;
      found.offsets_group = members_.offsets_group.value_or(GroupId(0));
      for (const client::Member& other : members_.members) {
        if (other.state == member.state && other.node != member.node)
          found.voters.push_back(other.node);
      }
      for (const client::GroupState& group : status_.groups) {
        if (!group.deleted && group.group.value() < found.numbers)
          found.groups.push_back(group.group);
      }
      if (!find_holders(found)) continue;
      // A node makes new groups a moment after it has heard of them.
      if (std::max<std::size_t>(found.node.groups.size(), found.node.listed_below) >= found.numbers)
        return found;
      // Or the user may see only some of them.
      loop_.client().figures(0, member.node, std::min(timeout_ms_, kStatusMsMax));
      await();
      if (status_.code == Errc::kForbidden) return found;
    }
    if (monotonic_ns() >= give_up_ns) check(Errc::kUnreachable);
  }
}

bool Remote::find_holders(Survey& survey) {
  const auto is_placed = [](const client::GroupState& row) { return row.placed || row.elsewhere; };
  if (std::ranges::none_of(survey.node.groups, is_placed)) return true;
  loop_.client().placement(0, survey.node.node, timeout_ms_);
  await();
  for (const GroupReport& report : status_.reports) survey.holders[report.group] = report.voters;
  return status_.reachable;
}

std::map<GroupId, bool> Remote::demands(const Survey& survey) {
  if (!has_all(survey.node.active_features, kClusterSettings)) return {};
  std::vector<client::NodeStatus> nodes{survey.node};
  std::set<NodeId> asked{kNoNode, survey.node.node};
  for (const client::GroupState& group : survey.node.groups) {
    if (group.deleted || !asked.insert(group.leader).second) continue;
    loop_.client().status(0, group.leader, std::min(timeout_ms_, kStatusMsMax));
    await();
    if (status_.reachable) nodes.push_back(status_);
  }
  std::map<GroupId, bool> found;
  for (const client::GroupState& group : client::merge_groups(std::move(nodes))) {
    if (!group.elsewhere) found[group.group] = group.demands_always;
  }
  return found;
}

AccessMark Remote::access_mark() const {
  const auto decoded = catalogue::decode(members_.catalogue);
  if (!decoded) throw Failure("the cluster is newer than this program: use that of its nodes");
  return decoded->access;
}

std::string Remote::export_users() {
  // An older leader would only close the connection, and the client would ask until its time-out.
  for (const client::Member& member : members_.members) {
    if (member.state != client::Member::State::kVoter) continue;
    loop_.client().figures(0, member.node, std::min(timeout_ms_, kStatusMsMax));
    await();
    if (!status_.figures.empty() && status_.figures.values(Figure::kAccessProblem).empty())
      throw Failure(fmt::format("node {} is too old to hand them out: upgrade all nodes",
                                member.node.value()));
  }
  loop_.client().access(0, {.change = access::kExportUsers, .timeout_ms = timeout_ms_});
  await();
  if (access_.code == Errc::kForbidden)
    throw Failure("only an admin of all groups gets them, with TLS");
  check(access_.code);
  return std::move(access_.message);
}

bool Remote::takes_copies() {
  return std::ranges::none_of(members_.members, [this](const client::Member& member) {
    if (member.state == client::Member::State::kRemoved) return false;
    loop_.client().figures(0, member.node, std::min(timeout_ms_, kStatusMsMax));
    await();
    return status_.reachable && status_.figures.empty();
  });
}

void Remote::require_all_groups(const Survey& survey) {
  for (const NodeId node : survey.voters) {
    loop_.client().figures(0, node, timeout_ms_);
    await();
    if (status_.reachable || status_.code == Errc::kForbidden) break;
  }
  if (status_.code == Errc::kForbidden)
    throw Failure(option_ +
                  ": this needs the rights status and read on all groups; or name the groups");
  check(status_.code);
}

/// In portions: the model may have used more numbers than a cluster has room for at once.
void Remote::add_groups(std::uint32_t first, const Survey& model) {
  constexpr std::uint32_t kPortion = 1024;
  while (first < model.numbers) {
    const std::uint32_t count = std::min(kPortion, model.numbers - first);
    loop_.client().members(0, {.change = client::MembersOptions::Change::kAddGroups,
                               .token = random_token(),
                               .groups = count,
                               .timeout_ms = timeout_ms_});
    await();
    if (members_.code == Errc::kInvalidRequest) throw Failure(option_ + ": " + members_.message);
    check(members_.code);
    // If somebody else creates groups too, none of theirs may be deleted.
    first = members_.first_created->value();
    (void)survey();  // It waits until a node has made the groups.
    for (const std::uint32_t last = std::min(first + count, model.numbers); first < last; ++first) {
      if (std::ranges::binary_search(model.groups, GroupId(first))) continue;
      loop_.client().delete_group(0, GroupId(first), timeout_ms_);
      await(kQuestionsMax);
    }
    await();
  }
}

std::string Remote::set_name(GroupId group, const std::string& name) {
  const client::MembersOutcome surveyed = members_;
  loop_.client().members(0, {.change = client::MembersOptions::Change::kSetName,
                             .timeout_ms = timeout_ms_,
                             .group = group,
                             .name = name});
  await();
  const client::MembersOutcome answer = std::exchange(members_, surveyed);
  if (answer.code == Errc::kOk) return "";
  if (is_unknown(answer.code)) check(answer.code);
  return answer.message.empty() ? explain(answer.code) : answer.message;
}

std::map<GroupId, client::LogEndOutcome> Remote::ends(std::span<const GroupId> groups) {
  const std::uint64_t give_up_ns = monotonic_ns() + std::uint64_t{timeout_ms_} * 1'000'000;
  ends_.clear();
  for (std::vector<GroupId> open(groups.begin(), groups.end());; pause(kAgainNs)) {
    ask_for_ends(open);
    std::erase_if(open, [this](GroupId group) { return ends_.contains(group); });
    if (!open.empty()) drop_missing(open);
    if (open.empty()) return std::exchange(ends_, {});
    if (monotonic_ns() >= give_up_ns) check(Errc::kUnreachable, open.front());
  }
}

std::map<GroupId, client::LogEndOutcome> Remote::ends(std::span<const GroupId> groups,
                                                      std::map<GroupId, std::string>& failed,
                                                      bool with_marks) {
  std::map<GroupId, client::LogEndOutcome> found;
  for (std::size_t at = 0; at < groups.size(); at += kQuestionsMax) {
    keep_holds();
    try_ends(groups.subspan(at, std::min(kQuestionsMax, groups.size() - at)), with_marks);
    const std::size_t failed_before = failed.size();
    for (const auto& [group, answer] : ends_) {
      try {
        check(answer.code, group);
        found[group] = answer;
      } catch (const Failure& why) {
        failed[group] = why.what();
      }
    }
    // If the whole cluster is gone, this throws, and saves a time-out for each portion.
    if (failed.size() > failed_before) (void)survey();
  }
  return found;
}

void Remote::try_ends(std::span<const GroupId> groups, bool with_marks) {
  const std::uint64_t give_up_ns = monotonic_ns() + std::uint64_t{timeout_ms_} * 1'000'000;
  ends_.clear();
  for (std::vector<GroupId> open(groups.begin(), groups.end());; pause(kAgainNs)) {
    for (const GroupId group : open) {
      loop_.client().log_end(group.value(), {.group = group,
                                             .producer = with_marks ? kAdminProducer : kNoProducer,
                                             .with_epochs = with_marks,
                                             .timeout_ms = timeout_ms_});
    }
    await();
    std::erase_if(open, [this](GroupId group) { return ends_.contains(group); });
    if (!open.empty()) drop_missing(open);
    if (!open.empty() && monotonic_ns() < give_up_ns) continue;
    for (const GroupId group : open) ends_[group].code = Errc::kUnreachable;
    return;
  }
}

void Remote::ask_for_ends(std::span<const GroupId> groups) {
  code_ = Errc::kOk;
  for (const GroupId group : groups) {
    if (code_ != Errc::kOk) break;
    loop_.client().log_end(group.value(), {.group = group, .timeout_ms = timeout_ms_});
    await(kQuestionsMax);
  }
  await();
  for (const auto& [group, answer] : ends_) check(answer.code, group);
}

/// A node that is cut off and has not noticed it yet, or an older one, answers for a new group as
/// others do for a deleted one. But a majority knows each group that has an acknowledged entry.
void Remote::drop_missing(std::vector<GroupId>& groups) {
  loop_.client().members(0, {.timeout_ms = timeout_ms_});
  await();
  check(members_.code);
  denials_.clear();
  std::size_t voters = 0;
  for (const client::Member& member : members_.members) {
    if (member.state != client::Member::State::kVoter) continue;
    ++voters;
    for (const GroupId group : groups) {
      loop_.client().read(kProbeTags + group.value(),
                          {.group = group,
                           .count_max = 1,
                           .timeout_ms = std::min(timeout_ms_, kStatusMsMax),
                           .node = member.node});
      await(kQuestionsMax);
    }
  }
  await();
  std::erase_if(groups, [&](GroupId group) { return 2 * denials_[group] > voters; });
}

void Remote::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  if (outcome.code == Errc::kUnknownGroup) return;
  if (outcome.code != Errc::kOk) code_ = outcome.code;
  ends_[GroupId(static_cast<std::uint32_t>(tag))] = outcome;
}

client::LogEndOutcome Remote::end(GroupId group) {
  const auto all = ends({&group, 1});
  if (all.empty()) check(Errc::kUnknownGroup, group);
  return all.at(group);
}

Remote::Piece Remote::read(GroupId group, Index from, std::uint32_t count_max) {
  client::ReadOptions options{.group = group,
                              .from = from,
                              .count_max = count_max,
                              .bytes_max = client::kCopiesBytesMax,
                              .timeout_ms = timeout_ms_,
                              .whole_batches = true};
  if (bytes_per_s_ != 0)
    options.bytes_max =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(options.bytes_max, bytes_per_s_ / 4));
  keep_holds();
  if (const auto hold = holds_.find(group); hold != holds_.end()) {
    if (count_max == 0) hold->second.from = std::max(hold->second.from, from);
    options.hold = {hold_token_, hold->second.from};
  }
  // The first node may be behind.
  for (const auto level : {client::ReadLevel::kCommitted, client::ReadLevel::kLinearizable}) {
    options.level = level;
    loop_.client().read(0, options);
    await();
    if (code_ == Errc::kTrimmed) read_held(options);
    if (code_ == Errc::kTrimmed) return std::move(piece_);
    if (code_ == Errc::kUnknownGroup) {
      (void)end(group);  // throws if the node was right
      code_ = Errc::kUnreachable;
    }
    check(code_, group);
    throttle(piece_.batches.size());
    if (!piece_.batches.empty()) return std::move(piece_);
  }
  throw Failure(
      fmt::format("{}: group {} has lost index {}", option_, group.value(), from.value()));
}

void Remote::on_read(std::uint64_t tag, const client::ReadOutcome& outcome) {
  if (tag >= kHoldTags) return on_hold(GroupId(static_cast<std::uint32_t>(tag)), outcome);
  if (tag >= kProbeTags) {
    if (outcome.code == Errc::kUnknownGroup) ++denials_[GroupId(static_cast<std::uint32_t>(tag))];
    return;
  }
  code_ = outcome.code;
  answered_by_ = outcome.node;
  piece_ = {{}, outcome.first_index, outcome.start};
  for (const BatchView batch : batches_in(outcome.batches)) {
    if (batch.last_index() > outcome.commit_index) break;
    piece_.batches.insert(piece_.batches.end(), batch.bytes().begin(), batch.bytes().end());
  }
}

client::SnapshotPiece Remote::read_snapshot(client::SnapshotOptions options) {
  constexpr std::uint32_t kPieceMsMax = 10'000;  // so long a node keeps the snapshot
  options.timeout_ms = std::min(timeout_ms_, kPieceMsMax);
  keep_holds();
  loop_.client().read_snapshot(0, options);
  await();
  if (snapshot_.code == Errc::kForbidden) check(snapshot_.code, options.group);
  throttle(snapshot_.bytes.size());
  return std::move(snapshot_);
}

void Remote::wait_for(GroupId group, Index index) {
  loop_.client().read(0, {.group = group,
                          .from = index,
                          .count_max = 1,
                          .timeout_ms = timeout_ms_,
                          .wait_ms = kCommitWaitMs});
  await();
}

client::LogEndOutcome Remote::end_with(GroupId group, ProducerId producer) {
  for (int attempt = 0; attempt < 2; ++attempt) {
    ends_.clear();
    loop_.client().log_end(group.value(), {.group = group,
                                           .producer = producer,
                                           .with_epochs = is_reserved(producer),
                                           .timeout_ms = timeout_ms_});
    await();
    if (ends_.contains(group)) break;
    (void)end(group);  // throws if the group does not exist
  }
  check(ends_.contains(group) ? ends_.at(group).code : Errc::kUnreachable, group);
  return ends_.at(group);
}

Remote::Copied Remote::append_copies(GroupId group, std::span<const std::byte> batches) {
  loop_.client().append_copies(0, group, batches, timeout_ms_);
  await();
  if (code_ == Errc::kConflict || code_ == Errc::kLeadershipLost || code_ == Errc::kUnknownGroup)
    return Copied::kInDoubt;
  if (code_ == Errc::kVersionInactive &&
      std::ranges::any_of(batches_in(batches), &BatchView::is_compressed))
    return Copied::kOnlyPlain;
  if (code_ == Errc::kInvalidRequest && batches_in(batches).back().kind() == BatchKind::kNoop)
    return Copied::kNoNotes;
  if (code_ == Errc::kForbidden) {
    throw Failure(
        fmt::format("{}, group {}: {}. The options of a log need the right 'admin', and a "
                    "writer-only log takes only the records of a writer",
                    option_, group.value(), explain(code_)));
  }
  check(code_, group);
  return Copied::kYes;
}

void Remote::throttle(std::size_t bytes) {
  if (bytes_per_s_ == 0) return;
  constexpr std::uint64_t kCreditNsMax = 100'000'000;
  const std::uint64_t now_ns = monotonic_ns();
  paid_ns_ = std::max(paid_ns_, now_ns - kCreditNsMax) + bytes * 1'000'000'000 / bytes_per_s_;
  if (paid_ns_ > now_ns) pause(paid_ns_ - now_ns);
}

void Remote::pause(std::uint64_t ns) {
  for (const std::uint64_t until_ns = monotonic_ns() + ns; monotonic_ns() < until_ns;) {
    check_stop();
    loop_.wake_at(until_ns);
    loop_.turn();
  }
}

void Remote::await(std::size_t pending_max) {
  while (loop_.client().pending() > pending_max) {
    check_stop();
    loop_.turn();
  }
}

void Remote::go_on_until(std::uint64_t deadline_ns) {
  grace_ns_ = deadline_ns;
  await();  // a late answer must not count for the next request
}

void Remote::check_stop() {
  if (!loop_.stopped()) return;
  if (monotonic_ns() >= grace_ns_) throw Stopped();
  loop_.wake_at(grace_ns_);
}

void Remote::check(Errc code, std::optional<GroupId> group) const {
  if (code == Errc::kOk) return;
  const std::string text =
      fmt::format("{}{}: {}{}", option_, group ? fmt::format(", group {}", group->value()) : "",
                  is_unknown(code) ? "no answer in time: check that a majority of the nodes runs"
                                   : explain(code),
                  loop_.refusal());
  if (code == Errc::kUnknownGroup) throw NoSuchGroup(text);
  if (code == Errc::kWrongCluster && has_answered_)
    throw Failure(text + ", which does not continue the logs of the first one");
  constexpr Errc kPassing[] = {Errc::kUnreachable, Errc::kNoSpace, Errc::kOverloaded,
                               Errc::kShuttingDown, Errc::kVersionInactive};
  if (!is_refused(code) || std::ranges::count(kPassing, code) > 0) throw Unavailable(text);
  throw Failure(text);
}

}  // namespace sluice::tools::backup
