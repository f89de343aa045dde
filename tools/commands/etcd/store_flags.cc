#include "tools/commands/etcd/store_flags.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/node/options.h"

namespace sluice::tools {
namespace {

/// Reads a duration as Go writes it, such as "1h30m" or "0.5h", or with days.
std::optional<double> seconds_of(std::string_view text) {
  using Unit = std::pair<std::string_view, double>;
  static constexpr std::array<Unit, 7> kUnits{
      {{"ns", 1e-9}, {"us", 1e-6}, {"ms", 1e-3}, {"s", 1}, {"m", 60}, {"h", 3600}, {"d", 86'400}}};
  double sum_s = 0;
  while (!text.empty()) {
    double count = 0;
    const auto [end, error] =
        std::from_chars(text.data(), text.data() + text.size(), count, std::chars_format::fixed);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    const auto unit =
        std::ranges::find_if(kUnits, [&](const Unit& one) { return text.starts_with(one.first); });
    if (error != std::errc{} || !(count >= 0) || unit == kUnits.end()) return std::nullopt;
    text.remove_prefix(unit->first.size());
    sum_s += count * unit->second;
  }
  return sum_s;
}

}  // namespace

void StoreFlags::declare(OptionSet& options) {
  constexpr auto kLowest = etcd::RequestLimits::lowest(), kHighest = etcd::RequestLimits::highest();
  options.size(
      "max-request-bytes", limits_.request_bytes, {kLowest.request_bytes, kHighest.request_bytes},
      "size of a request. The store keeps the value of the last leader that had this option");
  options.number("max-txn-ops", limits_.txn_ops, {kLowest.txn_ops, kHighest.txn_ops},
                 "operations in a branch of a transaction. The store keeps the value of the last "
                 "leader that had this option");
  options.choice("auto-compaction-mode", compaction_mode_, {"periodic", "revision"},
                 "whether --auto-compaction-retention is a time or a number of revisions");
  options.text("auto-compaction-retention", retention_, "AMOUNT",
               "history that the leader keeps when it compacts: hours, a time such as 30m, or "
               "revisions. 0: only clients compact");
  digits_.declare(options, "a restore or a recovery",
                  "a store that has 16 or is from before release 0.5.0");
}

void StoreFlags::prepare(const OptionSet& options, etcd::server::Options& server,
                         Config& config) const {
  server.request_bytes_max = options.given("max-request-bytes") ? limits_.request_bytes : 0;
  server.txn_ops_max = options.given("max-txn-ops") ? limits_.txn_ops : 0;
  server.revision_digits = digits_.value();
  if (server.memory_bytes / 4 < limits_.request_bytes)
    throw UsageError("--client-memory-bytes must be at least four times --max-request-bytes");
  set_history(server);
  fit_batches(options, config);
}

void StoreFlags::set_history(etcd::server::Options& server) const {
  constexpr double kSecondsMax = 3650 * 86'400.0;
  const std::optional<std::uint64_t> number = parse_number(retention_);
  if (compaction_mode_ == "revision") {
    if (!number || *number > std::uint64_t{1} << 62) {
      throw UsageError(fmt::format(
          "--auto-compaction-retention: \"{}\" is not a number of revisions", retention_));
    }
    server.history_revisions = *number;
    return;
  }
  const std::optional<double> time_s = seconds_of(number ? retention_ + "h" : retention_);
  if (!time_s || *time_s > kSecondsMax) {
    throw UsageError(
        fmt::format("--auto-compaction-retention: \"{}\" is not a time of up to ten years, such as "
                    "8 (hours), 30m or 1h30m",
                    retention_));
  }
  server.history_ns = static_cast<std::uint64_t>(*time_s * 1e9);
}

void StoreFlags::fit_batches(const OptionSet& options, Config& config) const {
  constexpr std::uint32_t kMiB = 1u << 20, kHeadersBytes = 4096;
  const std::uint32_t batch_bytes =
      std::max(2 * kMiB, (limits_.request_bytes + kHeadersBytes + kMiB - 1) / kMiB * kMiB);
  const std::string need =
      "etcd's largest requests need a --batch-bytes-max of " + size_text(batch_bytes);
  if (options.given("batch-bytes-max")) {
    if (options.given("max-request-bytes") &&
        config.batch_bytes_max < limits_.request_bytes + kHeadersBytes)
      throw UsageError(need + ", or a lower --max-request-bytes");
    return;
  }
  if (const std::string problem = raise_batch_limit(config, batch_bytes); !problem.empty())
    throw UsageError(need + ", and " + problem);
}

}  // namespace sluice::tools
