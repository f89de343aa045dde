// The options with which a command names its cluster.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/option_set.h"
#include "tools/client/login.h"

namespace sluice::tools {

/// The options of every command that talks to a cluster.
struct ClusterOptions {
  std::vector<std::string> cluster;
  std::string cluster_id;
  std::uint32_t timeout_ms = 5000;
  std::uint32_t batch_bytes_max = 1u << 20;
  std::string compression = "none";
  std::uint64_t inflight_bytes_max = client::Options().inflight_bytes_max;  // of appends; no option
  std::uint32_t busy_poll_us = 0;  // of the loop (engine/io/busy_poll.h); likewise
  bool from_operator = false;      // as in client::Options; likewise
  std::uint32_t clients = 1;       // of the loop, each with its own connections; likewise
  /// How long a command waits for a change that does not move. set_patience() sets it.
  std::uint32_t patience_ms = 60'000;
  LoginOptions login{};  // declared with --cluster

  /// --cluster (required) and --cluster-id.
  void declare(OptionSet& options);
  /// The same for a command that changes logs. Without --cluster-id it calls name_cluster().
  void declare_for_writers(OptionSet& options);
  /// The same for a command of operators: --cluster-id is required.
  void declare_for_changes(OptionSet& options);
  void declare_timeout(OptionSet& options);
  void declare_batch_bytes(OptionSet& options);
  void declare_compression(OptionSet& options);
  /// Whoever gives --timeout-ms wants an answer by then.
  void set_patience(const OptionSet& options) {
    if (options.given("timeout-ms")) patience_ms = timeout_ms;
  }

 private:
  void declare_nodes(OptionSet& options);
};

/// Precondition: `name` is a value of --compression.
[[nodiscard]] Codec codec_named(const std::string& name);

/// Throws UsageError if the login is unusable.
[[nodiscard]] client::Options client_options(const ClusterOptions& cluster);

}  // namespace sluice::tools
