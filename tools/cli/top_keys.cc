#include "tools/cli/top_keys.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <string>

namespace sluice::tools {
namespace {

constexpr std::string_view kNodeCommands = "serve kafka doctor";
constexpr std::string_view kClusterKeys =
    "cluster cluster-id tls-dir user password-file timeout-ms";

struct TopKeys {
  std::string_view command, keys;
};

/// As in version 0.5.0. Add nothing.
constexpr auto kTopKeys = std::to_array<TopKeys>({
    {"sluice access", "forget-users"},
    {"sluice append", "batch-bytes-max compression group if-last"},
    {"sluice backup",
     "bytes-per-s compress every except keep-age keep-runs list only part-bytes strict verify "
     "with-users"},
    {"sluice bench",
     "backlog batch-bytes-max busy-poll-us clients commit-bytes commit-wait compare "
     "compression consume-at consumers content data-dir entry-bytes force fsync groups "
     "idle-connections in-process inflight-bytes-max json keep node-program nodes outstanding "
     "plot producer rate recycle retain runs scratch seconds segment-bytes shards "
     "warmup-seconds writes-inflight-max"},
    {"sluice config", "json"},
    {"sluice consumer", "force group idle json offsets-group since to"},
    {"sluice copy",
     "all bytes-per-s except exit-on-failure follow from group if-last metrics to "
     "to-cluster-id to-group to-password-file to-tls-dir to-user"},
    {"sluice group", "count moves no-wait retain-age retain-bytes yes"},
    {"sluice health", "disk-percent-max json lag-max"},
    {"sluice inspect", "json"},
    {"sluice leader", "from group to"},
    {"sluice member", "address by json keep-voters no-wait without-kafka zone"},
    {"sluice pipe", "batch-bytes-max compression inflight-bytes-max inflight-max to-group"},
    {"sluice read",
     "beyond-end consumer count follow format from group last level node offset offsets-group "
     "partition since times topic until"},
    {"sluice recover",
     "accept-data-loss batch-bytes-max data-dir empty extra-data-dir lost segment-bytes"},
    {"sluice restore",
     "check data-dir everywhere except extra-data-dir node-id nodes partial replicas "
     "segment-bytes shards suspend-retention to-index to-time users zones"},
    {"sluice salvage", "accept-data-loss batch-bytes-max data-dir extra-data-dir segment-bytes"},
    {"sluice status", "identity interval-ms json replicas scrub space tolerance watch"},
    {"sluice tls", "days dir host keep-authority nodes"},
    {"sluice topic", "before json partition partitions replicas set topic-format unset"},
    {"sluice trim", "before first group"},
    {"sluice tune", "data-dir entry-bytes force json nodes out p99 plot rate seconds throughput"},
    {"sluice upgrade", "check strict"},
    {"sluice user",
     "bytes-per-s connections json new-password-file no-password on on-consumer-groups on-keys"
     " on-topics on-transactional-ids requests-per-s rights"},
    {"sluice version", "json"},
    {"sluice etcd import",
     "abort cacert cert from from-cacert from-cert from-key from-password-file from-snapshot "
     "from-user key quiet-ms revision-digits skip-hash-check to"},
    {"sluice postgres backup", "backup-group dbname directory group label"},
    {"sluice postgres check", "backup-group dbname group other-backups slot"},
    {"sluice postgres claim", "group pgdata protect wait-s"},
    {"sluice postgres expire", "archive-get archived backup-group dbname group keep needed-from"},
    {"sluice postgres receive", "backup-group dbname group other-backups slot when-fenced"},
    {"sluice postgres restore",
     "backup-group group label tablespaces take-over target-lsn target-time"},
    {"sluice postgres wal-get", "else group"},
    {"sluice redis export", "redis-config redis-group redis-server"},
    {"sluice redis import",
     "abort cut-over-file from from-cacert from-cert from-key from-password-file from-tls "
     "from-user no-pause redis-config redis-group redis-server"},
    {"sluice redis recover", "redis-group wait-s"},
});

bool has_word(std::string_view words, std::string_view wanted) {
  return std::ranges::any_of(std::views::split(words, ' '),
                             [&](const auto& word) { return std::ranges::equal(word, wanted); });
}

}  // namespace

bool reads_from_top(std::string_view program, std::string_view command, std::string_view option) {
  if (has_word(kNodeCommands, command) || has_word(kClusterKeys, option)) return true;
  const std::string name = std::string(program).append(" ").append(command);
  const auto* const row = std::ranges::find(kTopKeys, name, &TopKeys::command);
  return row != kTopKeys.end() && has_word(row->keys, option);
}

}  // namespace sluice::tools
