#include "tools/bench/settings.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstdint>
#include <cstring>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

/// Data of entries without an answer: they are all in memory, here and on the nodes.
constexpr std::uint64_t kOutstandingBytesMax = 4ull << 30;
constexpr std::uint32_t kOpenLoopOutstanding = 65'536;
/// Above what the client counts for an entry in a batch of its own.
constexpr std::uint64_t kEntryOverheadBytes = 8u << 10;
/// A thread of a node holds so many reads until their entries come. Consumers would have to poll.
constexpr std::uint64_t kWaitingReadsMax = 4096;
/// A client has buffers for each group that it appends to.
constexpr std::uint64_t kLanesMax = 65'536;

void check_clients(const BenchReport& report) {
  if (report.in_process && report.clients > 1)
    throw UsageError("--clients counts connections, and --in-process has none");
  if (report.uses_session() && (report.in_process || report.clients > 1))
    throw UsageError(fmt::format("--interface {} goes with neither --clients nor --in-process",
                                 report.interface));
  if (report.interface == "writer" && !report.embedded)
    throw UsageError("--interface writer would take logs of the cluster over: leave --cluster out");
  if (report.checks_owner && report.interface != "writer")
    throw UsageError("--check-owner needs --interface writer");
  if (std::uint64_t{report.clients} * report.groups > kLanesMax)
    throw UsageError(fmt::format("--clients {} times --groups {} is more than {}", report.clients,
                                 report.groups, kLanesMax));
  if (std::uint64_t{report.consumers} * report.groups > kWaitingReadsMax)
    throw UsageError(fmt::format("--consumers {} times --groups {} is more than {} waiting reads",
                                 report.consumers, report.groups, kWaitingReadsMax));
  if (report.consumers == 0 && (report.backlog_bytes > 0 || report.consume_at != "leader"))
    throw UsageError("--backlog and --consume-at need --consumers");
  if (report.embedded && report.consume_at == "follower" && report.nodes < 2)
    throw UsageError("--consume-at follower needs a second node");
  if (report.trims() && report.retain_bytes != 0 && report.retain_bytes <= report.backlog_bytes)
    throw UsageError(fmt::format("--retain {} would trim the --backlog of {}: retain more",
                                 size_text(report.retain_bytes), size_text(report.backlog_bytes)));
}

void check_batches(const BenchSettings& settings) {
  const BenchReport& report = settings.report;
  if (report.client_batch_bytes > report.batch_bytes_max)
    throw UsageError(fmt::format("--client-batch-bytes {} is more than --batch-bytes-max {}",
                                 size_text(report.client_batch_bytes),
                                 size_text(report.batch_bytes_max)));
  if (settings.entry_bytes_max() + 128 <= report.sent_batch_bytes_max()) return;
  throw UsageError(fmt::format(
      "{} {} does not fit in {} {}", settings.shapes ? "an entry of size" : "--entry-bytes",
      settings.entry_bytes_max(),
      report.client_batch_bytes != 0 ? "--client-batch-bytes" : "--batch-bytes-max",
      size_text(report.sent_batch_bytes_max())));
}

void check_node_program(const BenchReport& report) {
  if (report.node_program.empty()) return;
  if (!report.embedded || report.in_process)
    throw UsageError("--node-program goes with neither --cluster nor --in-process");
  if (::access(report.node_program.c_str(), X_OK) != 0)
    throw UsageError(fmt::format("--node-program: cannot run {} ({})", report.node_program,
                                 std::strerror(errno)));
}

}  // namespace

void fit_to_shards(BenchReport& report) {
  constexpr std::uint64_t kMiB = 1u << 20, kBatchesMin = 8;
  const std::uint64_t usual_bytes = Config().segment_bytes;
  const std::uint64_t least = kBatchesMin * std::bit_ceil(std::max(report.batch_bytes_max, kMiB));
  report.segment_bytes =
      std::min(usual_bytes, std::max(least, std::bit_floor(2 * usual_bytes / report.shards)));
}

void check_settings(BenchSettings& settings) {
  BenchReport& report = settings.report;
  report.scratch |= settings.scratch != nullptr;
  if (settings.shapes) report.entry_bytes = settings.shapes->mean_bytes();
  const std::uint64_t outstanding_max = kOutstandingBytesMax / report.entry_bytes;
  if (report.outstanding == 0)
    report.outstanding =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(kOpenLoopOutstanding, outstanding_max));
  if (report.outstanding > outstanding_max)
    throw UsageError(fmt::format("--outstanding {} with --entry-bytes {} is more than {} in memory",
                                 report.outstanding, report.entry_bytes,
                                 size_text(kOutstandingBytesMax)));
  settings.target.inflight_bytes_max =
      std::max(settings.target.inflight_bytes_max,
               report.outstanding * (settings.entry_bytes_max() + kEntryOverheadBytes));
  if (report.seconds <= 0) throw UsageError("--seconds: choose more than 0");
  check_clients(report);
  check_node_program(report);
  settings.target.clients = report.clients + report.idle_connections;
  settings.target.compression = report.compression;
  // A program that waits for a session's futures does not poll.
  settings.target.busy_poll_us = report.uses_session() ? 0 : report.busy_poll_us;
  check_batches(settings);
  settings.target.batch_bytes_max = static_cast<std::uint32_t>(report.sent_batch_bytes_max());
  if (report.in_process && (!report.embedded || report.shards != 1))
    throw UsageError(
        "--in-process needs a cluster of its own, and --shards 1: the load runs on one");
  if (report.embedded)
    if (const std::string problem = groups_problem(report.groups, report.shards); !problem.empty())
      throw UsageError(problem);
}

}  // namespace sluice::tools
