// The options of `sluice serve`, and the Config that they make.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "engine/config.h"
#include "tools/cli/option_set.h"

namespace sluice::tools {

class NodeOptions {
 public:
  /// Lives as long as `options`. If no node is to start, no option is required.
  void declare(OptionSet& options, bool is_to_start = true);
  /// Throws UsageError: what Config::problem() says.
  [[nodiscard]] Config config() const;
  /// The same without Config::problem(), so that values may be missing.
  [[nodiscard]] Config unchecked_config() const;
  /// Of --join: nodes of a cluster that runs. Empty: without that option.
  [[nodiscard]] const std::vector<std::string>& join_addresses() const { return join_; }
  [[nodiscard]] const std::vector<std::string>& seeds() const { return seeds_; }
  /// Where the other nodes reach this one, for --join and --seeds.
  [[nodiscard]] std::string address() const;
  [[nodiscard]] const std::string& zone() const { return zone_; }

 private:
  void declare_identity(OptionSet& options);
  void declare_membership(OptionSet& options);
  void read_membership(Config& config) const;
  void declare_access(OptionSet& options);
  void declare_bounds(OptionSet& options);
  void declare_times(OptionSet& options);

  const OptionSet* options_ = nullptr;
  Config config_;
  std::uint32_t node_id_ = 0;
  std::vector<std::string> peers_;
  std::vector<std::string> join_, seeds_;
  std::string auto_membership_, replace_after_;
  std::string address_, zone_;
  std::string fsync_ = "always";
  std::string commit_bytes_ = "auto", commit_wait_ = "auto";
  std::string io_ = "auto";
  std::string retain_age_;
  std::string scrub_period_, erase_period_;
  bool no_pin_ = false;
  bool no_spread_leaders_ = false;
};

/// A larger batch needs larger segments, windows and queues. Raises those that have their default.
void fit_to_batch(Config& config);
/// Raises the limit for batches to at least `bytes`, and fits the other sizes. If those that the
/// user gave are too small, it changes nothing, and returns the reason.
[[nodiscard]] std::string raise_batch_limit(Config& config, std::uint32_t bytes);

/// The --help text of --fsync, for every command with this option.
[[nodiscard]] std::string fsync_help();
/// The same for --commit-bytes and --commit-wait.
[[nodiscard]] std::string commit_bytes_help();
[[nodiscard]] std::string commit_wait_help();

/// Throws UsageError.
[[nodiscard]] FsyncPolicy fsync_policy(const std::string& text);

}  // namespace sluice::tools
