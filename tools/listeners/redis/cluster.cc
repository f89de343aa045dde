#include "tools/listeners/redis/cluster.h"

#include <fmt/format.h>

namespace sluice::redis {
namespace {

/// An admin mark (SECURITY.md). The sequence spells "redis", and is no group's number as Kafka's.
constexpr ProducerId kMarkProducer{kProducerIdMax};
constexpr Sequence kMarkSequence{0x8000'0072'6564'6973};

}  // namespace

Cluster::Cluster(const client::Options& options, GroupId group, std::uint32_t timeout_ms,
                 std::function<bool()> is_stopping)
    : ClusterCalls(options,
                   {timeout_ms, error_of<Error>, std::move(is_stopping), "stopped by a signal"}),
      group_(group),
      has_tls_(!options.credentials.tls_dir.empty()) {}

Cluster::Standing Cluster::look_at_group() {
  const client::LogEndOutcome end = log_end({group_, kMarkProducer, /*with_epochs=*/true});
  check(fmt::format("asking for group {}", group_.value()), end.code);
  if (end.producer && end.producer->fence && end.producer->next == kMarkSequence)
    return {true, end};
  if (!end.producer && end.data_index == Index{}) return {false, end};
  throw ForeignGroup(fmt::format(
      "group {} has other data than that of Redis: name an empty group with --redis-group",
      group_.value()));
}

void Cluster::adopt_group() {
  if (look_at_group().is_marked) return;
  // The node's default retention would only force snapshots.
  check("setting the retention", set_retention(group_, {Retention::kAll, Retention::kAll}));
  const Errc code =
      begin_epoch({group_, kMarkProducer, ProducerEpoch(1), kMarkSequence, /*fence=*/true});
  if (code != Errc::kFenced) check("marking the group", code);  // another node may have been first
  if (!look_at_group().is_marked) throw Error("the group has lost its mark");
}

bool Cluster::is_secure() {
  if (!has_tls_) return false;  // an open cluster refuses the question
  return access().mode == AccessMode::kSecure;
}

std::string Cluster::address_of(NodeId member) {
  for (const client::Member& each : members().members) {
    if (each.node == member) return each.address;
  }
  throw Error(fmt::format("node {} is no member", member.value()));
}

}  // namespace sluice::redis
