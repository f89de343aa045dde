// The checks of the files that a start reads or opens.
#include <fmt/chrono.h>
#include <fmt/format.h>

#include <cstring>
#include <ctime>

#include "engine/access/exposure.h"
#include "tools/doctor/findings.h"
#include "wire/access_export.h"
#include "wire/cluster_identity.h"

namespace sluice::tools {
namespace {

Finding no_start(std::string text, std::string remedy) {
  return {Finding::Level::kFailure, std::move(text), "the node does not start", std::move(remedy)};
}

/// With only some options of a node, one that is missing means nothing.
bool has_all_options(const Config& config) {
  return !config.cluster_name.empty() && !config.listen.empty() && !config.data_dir.empty();
}

/// Returns a finding if the node would refuse the mode of its cluster.
std::optional<Finding> judge_mode(const MachineFacts& facts, const Config& config,
                                  AccessMode mode) {
  if (!has_all_options(config) || !facts.listen || facts.listen->problem != Errc::kOk)
    return std::nullopt;
  const access::Exposure exposure{.address = facts.listen->is_loopback ? "" : config.listen,
                                  .has_certificates = facts.certificates.has_value(),
                                  .open = config.open};
  if (exposure.permits(mode)) return std::nullopt;
  return no_start("the node would serve clients without a login",
                  "secure the cluster (docs/operating/secure.md), or give --open");
}

}  // namespace

Finding judge_store(const std::optional<StoreFacts>& facts, const Config& config) {
  if (facts && !facts->files.damage.empty()) {
    return {Finding::Level::kFailure, facts->files.damage.front(),
            "the node does not start, or serves nobody",
            "stop the node, and run 'sluice inspect'. See \"Files are missing or damaged\" in "
            "docs/operating/troubleshoot.md"};
  }
  if ((!facts || !facts->files.members) && config.peers.empty() && has_all_options(config)) {
    return no_start("the directory does not name the members of a cluster",
                    "mount its disk. For a new node, give --peer or --join");
  }
  // A seed of --join has no number. With that option, the node ignores --node-id and --shards.
  const bool joins = !config.peers.empty() && config.peers.back().node == kNoNode;
  const std::uint64_t wanted = parse_cluster_identity(config.cluster_identity);
  if (wanted != 0 && (facts ? facts->files.is_unfounded && !facts->has_met_peers : !joins)) {
    return no_start("the directory is of no cluster yet, and --cluster-identity founds none",
                    "mount its disk. For a new node, give --join and an empty directory. After a "
                    "restore, leave --cluster-identity out");
  }
  if (!facts) return {Finding::Level::kOk, "the directory is new"};
  const storage::DirectoryIdentity& own = facts->identity;
  const std::string whose =
      fmt::format("the directory is of node {} of cluster {}", own.node.value(), own.cluster_name);
  if ((!config.cluster_name.empty() && config.cluster_name != own.cluster_name) ||
      (config.node_id != kNoNode && config.node_id != own.node && !joins)) {
    return no_start(whose, "correct --data-dir, --cluster-id or --node-id");
  }
  if (identities_differ(facts->files.cluster_identity, wanted)) {
    return no_start("the directory is of the cluster with the identity " +
                        cluster_identity_text(facts->files.cluster_identity),
                    "correct --data-dir or --cluster-identity");
  }
  if (facts->files.is_declared_lost) {
    return no_start("the node was declared lost by 'sluice recover --lost'",
                    "start it with an empty directory and --join");
  }
  if (facts->files.is_barred && wanted == 0) {
    return no_start("the directory has founded a cluster that existed already",
                    "mount the node's old disk. See docs/operating/identity.md");
  }
  if (auto why = data_dirs_problem(1 + config.extra_data_dirs.size(), config.shards); !why.empty())
    return no_start(std::move(why), "give more --shards, or fewer directories");
  for (const PeerAddress& peer : config.peers) {
    const auto& members = facts->files.members;
    if (!members || peer.node == kNoNode) continue;
    if (members->find(peer.node) != nullptr || members->was_removed(peer.node)) continue;
    return no_start(fmt::format("--peer names node {}, which is no member", peer.node.value()),
                    "leave --peer out");
  }
  if (wanted != 0 && facts->files.is_unfounded) {
    return {Finding::Level::kWarning, "the node was stopped while it founded a cluster",
            "it starts only if it has met all founders of the cluster with this identity",
            "if it does not start, mount its disk, or give --join and an empty directory"};
  }
  if (!facts->files.doubts.empty()) {
    return {Finding::Level::kWarning, facts->files.doubts.front(),
            "the node starts, but may lack entries that it has acknowledged",
            "see \"Old copies\" in docs/operating/identity.md"};
  }
  if (facts->is_below_floor) {
    return {Finding::Level::kWarning, whose + ", and will be raised to the formats of 0.5.0",
            "the node waits until a majority of the voters runs this version. After that, older "
            "versions cannot run the directory",
            "upgrade to 0.5.0 and run 'sluice upgrade', or stop all nodes first"};
  }
  return {Finding::Level::kOk, whose};
}

Finding judge_certificates(const MachineFacts& facts, const Config& config) {
  using enum Finding::Level;
  const AccessMark mark = facts.store ? facts.store->files.access : AccessMark{};
  if (!facts.certificates) {
    if (mark.is_open()) {
      if (!has_all_options(config) && !config.open && facts.listen &&
          facts.listen->problem == Errc::kOk && !facts.listen->is_loopback)
        return {kUnknown, "give --tls-dir or --open"};
      return judge_mode(facts, config, mark.mode)
          .value_or(Finding{kOk, "not needed without --tls-dir"});
    }
    if (!has_all_options(config)) return {kUnknown, "give --tls-dir"};
    return no_start("the nodes of this cluster use TLS", "give --tls-dir");
  }
  const CertificateFacts& own = *facts.certificates;
  if (!own.problem.empty()) {
    return no_start(own.problem,
                    "give --tls-dir a directory of 'sluice tls node' that this user may read");
  }
  const bool takes_any_authority = access::is_restored(mark) && !facts.store->files.members;
  if (!mark.is_open() && mark.origin != own.origin && !takes_any_authority) {
    return no_start("the certificate is of another cluster", "use one of this cluster's authority");
  }
  // A node that has no members yet begins a secure cluster, or learns the mode when it joins.
  if (facts.store && facts.store->files.members) {
    if (auto refusal = judge_mode(facts, config, mark.mode)) return *refusal;
  }
  const std::string text = fmt::format("the certificate expires on {:%F %R} UTC",
                                       fmt::gmtime(static_cast<std::time_t>(own.expires_s)));
  if (!own.ends_soon) return {kOk, text};
  return {kWarning, text, "then no new connection to the node succeeds, and it does not start",
          "run 'sluice tls renew --keep-authority'"};
}

Finding judge_audit_log(const std::optional<AuditFacts>& facts, const Config& config) {
  using enum Finding::Level;
  if (!facts) return {kOk, "none without --audit-log, or --tls-dir and --data-dir"};
  const std::string cost = "the node serves, and the lines of the audit log are lost";
  const std::string remedy = "give --audit-log a file in a directory that this user may write";
  if (facts->error != 0) {
    std::string text = fmt::format("cannot write {}: {}", facts->path, std::strerror(facts->error));
    if (!config.audit_log.empty()) return no_start(std::move(text), remedy);
    return {kWarning, std::move(text), cost, remedy};
  }
  if (facts->rename_error == 0) return {kOk, facts->path + " can be written"};
  return {kWarning,
          fmt::format("cannot rename {} when it is full: {}", facts->path,
                      std::strerror(facts->rename_error)),
          cost, remedy};
}

}  // namespace sluice::tools
