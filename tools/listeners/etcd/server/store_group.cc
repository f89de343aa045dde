// The mark has two epochs. The first one shuts out other writers. The second one says that the log
// was still empty after that, so that all its entries are the store's.
#include "tools/listeners/etcd/server/store_group.h"

namespace sluice::etcd::server {
namespace {

constexpr std::uint64_t kLetters = 0x6574'6364;  // "etcd"
constexpr Sequence kMark{(std::uint64_t{1} << 63) + kLetters};
constexpr ProducerEpoch kReserved{1}, kTaken{2};

bool is_taken(const client::LogEndOutcome& end) {
  return end.producer && end.producer->next == kMark && end.producer->epoch >= kTaken;
}

}  // namespace

std::string take_group(listeners::ClusterCalls& cluster, GroupId group, NodeId own) {
  const auto problem = [group](const std::string& why) {
    return "group " + std::to_string(group.value()) + " " + why +
           ": name an unused group in --group, on all nodes";
  };
  const client::MembersOutcome members = cluster.members();
  if (members.offsets_group == group) return problem("holds the offsets of consumers");
  if (members.groups <= group.value()) {
    // Nodes that start together send the same token, and so create the groups once.
    const client::MembersOutcome added =
        cluster.change_members({.change = client::MembersOptions::Change::kAddGroups,
                                .token = kLetters << 32 | group.value(),
                                .groups = group.value() + 1 - members.groups});
    cluster.check("creating groups", added.code, added.message);
  }

  const auto look = [&] {
    const client::LogEndOutcome end =
        cluster.log_end({group, kAdminProducer, /*with_epochs=*/true});
    if (end.code == Errc::kUnknownGroup)
      cluster.raise(end.code, problem("is deleted, or not created yet"));
    cluster.check("asking for the end of the log", end.code);
    return end;
  };
  for (;;) {
    const client::LogEndOutcome end = look();
    if (is_taken(end)) return {};
    if (end.producer && end.producer->next != kMark) return problem("belongs to another service");
    if (end.data_index != Index{}) return problem("has other data");
    // Another node may have taken the group meanwhile, and started its replica.
    Errc code = cluster.read_snapshot({.group = group, .node = own}).code;
    if (code == Errc::kOk || code == Errc::kTrimmed)
      return is_taken(look()) ? "" : problem("has another state machine");
    if (code != Errc::kInvalidRequest) cluster.check("asking for a snapshot", code);
    if (end.producer)
      cluster.check("setting the retention",
                    cluster.set_retention(group, {Retention::kAll, Retention::kAll}));
    code = cluster.begin_epoch(
        {group, kAdminProducer, end.producer ? kTaken : kReserved, kMark, /*fence=*/true});
    if (code != Errc::kFenced) cluster.check("marking the group", code);
  }
}

}  // namespace sluice::etcd::server
