// Reads and changes the properties of a group (groups.h).
#include <algorithm>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "engine/admin/reserved_epoch.h"
#include "wire/writers.h"

namespace sluice::admin {
namespace {

Task<client::LogEndOutcome> ask_reserved(Cluster& cluster, GroupId group, ProducerId producer) {
  return cluster.log_end({.group = group,
                          .producer = producer,
                          .with_epochs = true,
                          .with_config = producer == kOptionsProducer});
}

/// `end` is the answer for kOptionsProducer.
GroupOptions options_at(const client::LogEndOutcome& end) {
  if (end.config) return end.config->options;
  return end.producer ? options_in(end.producer->next) : GroupOptions{};
}

/// It leaves out what only the catalogue knows.
Task<Outcome<GroupInfo>> describe_log(Cluster& cluster, GroupId group) {
  auto writer_asked = ask_reserved(cluster, group, kWriterProducer);
  const client::LogEndOutcome end = co_await ask_reserved(cluster, group, kOptionsProducer);
  if (end.code != Errc::kOk) co_return cluster.failure(group, end.code);
  const client::LogEndOutcome writer = co_await writer_asked;
  if (writer.code != Errc::kOk) co_return cluster.failure(group, writer.code);
  GroupInfo info{.group = group,
                 .config = end.config.value_or(GroupConfig{.options = options_at(end)}),
                 .knows_owner = end.config.has_value(),
                 .commit_index = end.commit_index,
                 .data_index = end.data_index,
                 .tenure = end.tenure,
                 .local_index = end.local_index};
  using enum GroupInfo::Writer;
  if (writer.producer) info.writer = writer.producer->next == kNoWriter ? kClosed : kOpen;
  co_return info;
}

}  // namespace

Task<std::vector<Outcome<GroupInfo>>> describe_groups(Cluster& cluster,
                                                      std::vector<GroupId> groups) {
  constexpr std::size_t kAtOnce = 128;
  auto members_asked = ask_members(cluster);
  const auto describe = [&](std::size_t i) { return describe_log(cluster, groups[i]); };
  auto infos = co_await when_each(groups.size(), kAtOnce, describe);
  auto members = co_await members_asked;
  // A node of 0.5.0 has the retention only in its status.
  Outcome<std::vector<client::GroupState>> rows;
  if (std::ranges::any_of(infos, [](const auto& info) { return info && !info->knows_owner; }))
    rows = co_await list_groups(cluster);
  const auto complete = [&](GroupInfo info) -> Outcome<GroupInfo> {
    if (!members) return std::unexpected(members.error());
    info.name = info.config.name_version != 0 ? info.config.name : members->names[info.group];
    info.is_default_offsets = members->offsets_group == info.group;
    if (info.knows_owner) return info;
    if (!rows) return std::unexpected(rows.error());
    const auto row = std::ranges::lower_bound(*rows, info.group, {}, &client::GroupState::group);
    if (row == rows->end() || row->group != info.group)
      return cluster.failure(info.group, Errc::kUnknownGroup);
    info.config.retention = row->retention;
    return info;
  };
  for (Outcome<GroupInfo>& info : infos) {
    if (info) info = complete(*info);
  }
  co_return infos;
}

Task<Outcome<GroupInfo>> describe_group(Cluster& cluster, GroupId group) {
  auto infos = co_await describe_groups(cluster, std::vector(1, group));
  co_return std::move(infos[0]);
}

Task<Outcome<void>> set_owner(Cluster& cluster, GroupId group, GroupOwner owner, bool only_first) {
  return change_group(cluster, {.change = client::MembersOptions::Change::kSetOwner,
                                .group = group,
                                .owner = std::move(owner),
                                .only_first = only_first});
}

Task<Outcome<void>> set_retention(Cluster& cluster, GroupId group, Retention retention) {
  const client::TrimOutcome outcome = co_await cluster.set_retention(group, retention);
  if (outcome.code == Errc::kFenced) co_return fenced_out(cluster, group, kNoWriter);
  if (outcome.code != Errc::kOk) co_return cluster.failure(group, outcome.code, /*changes=*/true);
  co_return Outcome<void>();
}

Task<Outcome<void>> set_local_limits(Cluster& cluster, GroupId group, Retention limits) {
  const client::TrimOutcome outcome = co_await cluster.set_retention(group, limits, true);
  if (outcome.code == Errc::kConflict) {
    co_return refusal(Errc::kConflict,
                      cluster.name_of(group) +
                          " must stay on the disks: the nodes read group 0, offsets groups, state "
                          "machines and compacted logs themselves");
  }
  if (outcome.code != Errc::kOk) co_return cluster.failure(group, outcome.code, /*changes=*/true);
  co_return Outcome<void>();
}

Task<Outcome<void>> set_fsync(Cluster& cluster, GroupId group, bool always) {
  return change_group(
      cluster,
      {.change = client::MembersOptions::Change::kSetFsync, .group = group, .always = always});
}

Task<Outcome<GroupOptions>> options_of(Cluster& cluster, GroupId group) {
  const client::LogEndOutcome end = co_await ask_reserved(cluster, group, kOptionsProducer);
  if (end.code != Errc::kOk) co_return cluster.failure(group, end.code);
  co_return options_at(end);
}

Task<Outcome<Tenure>> tenure_of(Cluster& cluster, GroupId group) {
  const client::LogEndOutcome end = co_await ask_reserved(cluster, group, kOptionsProducer);
  if (end.code != Errc::kOk) co_return cluster.failure(group, end.code);
  co_return end.tenure;
}

Task<Outcome<GroupOptions>> set_options(Cluster& cluster, GroupId group,
                                        client::GroupOptionsChange change) {
  return set_options(cluster, group, change, kNoWriter);
}

/// The epoch is refused if somebody has changed the options since they were read.
Task<Outcome<GroupOptions>> set_options(Cluster& cluster, GroupId group,
                                        client::GroupOptionsChange change, Sequence writer) {
  if (change.consumer_bytes_max.value_or(0) > GroupOptions::kConsumerBytesMax)
    co_return refusal(Errc::kInvalidRequest, "consumer_bytes_max is at most 2^60");
  Succession succession(cluster, group, kOptionsProducer, writer);
  do {
    const client::LogEndOutcome end = co_await ask_reserved(cluster, group, kOptionsProducer);
    if (end.code != Errc::kOk) co_return cluster.failure(group, end.code);
    if (writer != kNoWriter && !end.config)
      co_return cluster.failure(group, Errc::kVersionInactive);
    if (writer != kNoWriter && writer != end.opening) co_return fenced_out(cluster, group, writer);
    if (change.writer_only == false && end.config &&
        end.config->owner.kind == GroupOwner::Kind::kWriter) {
      co_return refusal(Errc::kConflict,
                        cluster.name_of(group) +
                            " belongs to its writer, and takes no other appends: open a writer");
    }
    const GroupOptions old = options_at(end);
    const Sequence wanted =
        sequence_of({change.writer_only.value_or(old.writer_only),
                     change.consumer_bytes_max.value_or(old.consumer_bytes_max)});
    if (options_in(wanted) == old) co_return old;
    const ProducerEpoch newest = end.producer ? end.producer->epoch : kNoEpoch;
    if (co_await succession.begin(newest, wanted)) co_return options_in(wanted);
  } while (succession.is_worth_another_try());
  if (succession.outcome().code == Errc::kConflict) co_return fenced_out(cluster, group, writer);
  co_return succession.failure();
}

}  // namespace sluice::admin
