// usage: set_fsync_never ADDRESS CLUSTER_ID TIMEOUT_MS
// A program of a user: it sends one kConfigure, and prints the outcome.
#include <cstdio>
#include <string>

#include "engine/admin/cluster.h"

int main(int count, char** words) {
  using namespace sluice;
  if (count != 4) return 2;
  admin::Cluster::Options options;
  options.timeout_ms = static_cast<std::uint32_t>(std::stoul(words[3]));
  options.client.nodes = {words[1]};
  options.client.cluster_name = words[2];
  const auto cluster = admin::Cluster::open(options).value();
  const client::MembersOutcome outcome =
      cluster->run(cluster->members({.change = client::MembersOptions::Change::kConfigure,
                                     .settings = {{ClusterSetting::kFsync, kFsyncNever}}}));
  std::puts(outcome.code == Errc::kOk ? "done" : outcome.message.c_str());
  return outcome.code == Errc::kOk ? 0 : 1;
}
