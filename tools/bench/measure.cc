#include "tools/bench/measure.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "tools/bench/consumers.h"
#include "tools/bench/driver.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"
#include "tools/client/answers.h"
#include "wire/batch.h"

namespace sluice::tools {
namespace {

/// Counters at one moment; the difference of two is what was used in between.
struct Snapshot {
  std::uint64_t at_ns = 0;
  std::uint64_t nodes_cpu_ns = 0;
  std::uint64_t client_cpu_ns = 0;
  std::uint64_t consumers_cpu_ns = 0;
  std::uint64_t acknowledged = 0;
  std::uint64_t acknowledged_bytes = 0;
  std::uint64_t consumed = 0;
  std::optional<SegmentCounts> segments;
  std::optional<std::uint64_t> written_bytes;
};

std::uint64_t ns_of(double seconds) { return static_cast<std::uint64_t>(seconds * 1e9); }

/// Also asks the nodes for their counters; the answers come while the load goes on.
Snapshot snapshot(BenchLoop& loop, BenchDriver& driver, const BenchLoad& load,
                  const BenchConsumers& consumers, std::uint32_t timeout_ms) {
  Snapshot now;
  now.at_ns = monotonic_ns();
  now.nodes_cpu_ns = loop.nodes() != nullptr ? loop.nodes()->cluster().cpu_ns() : 0;
  now.consumers_cpu_ns = consumers.cpu_ns();
  now.consumed = consumers.received();
  // In one process a client cannot be told from its node.
  (loop.own_node() != nullptr ? now.nodes_cpu_ns : now.client_cpu_ns) +=
      process_cpu_ns(::getpid()) - now.consumers_cpu_ns;
  driver.at_load([&] {
    now.acknowledged = load.acknowledged();
    now.acknowledged_bytes = load.acknowledged_bytes();
  });
  now.segments = loop.segment_counts();
  if (loop.nodes() != nullptr) now.written_bytes = loop.nodes()->cluster().written_bytes();
  loop.ask_nodes(timeout_ms);
  return now;
}

void report_usage(BenchReport& report, const Snapshot& begin, const Snapshot& end) {
  report.entries = end.acknowledged - begin.acknowledged;
  report.payload_bytes = end.acknowledged_bytes - begin.acknowledged_bytes;
  report.measured_s = static_cast<double>(end.at_ns - begin.at_ns) / 1e9;
  const double entries = std::max<double>(1, static_cast<double>(report.entries));
  if (report.embedded)
    report.cpu_us_per_entry =
        static_cast<double>(end.nodes_cpu_ns - begin.nodes_cpu_ns) / 1e3 / entries;
  report.client_cpu_us_per_entry =
      static_cast<double>(end.client_cpu_ns - begin.client_cpu_ns) / 1e3 / entries;
  if (begin.segments && end.segments) {
    report.segments = {.created = end.segments->created - begin.segments->created,
                       .recycled = end.segments->recycled - begin.segments->recycled};
  }
  // The kernel counts no writes to tmpfs and to some other filesystems.
  if (begin.written_bytes && end.written_bytes > begin.written_bytes && report.entries > 0) {
    report.written_bytes_per_byte = static_cast<double>(*end.written_bytes - *begin.written_bytes) /
                                    report.nodes / static_cast<double>(*report.payload_bytes);
  }
  report.consumed.entries = end.consumed - begin.consumed;
  report.consumed.cpu_us_per_entry =
      static_cast<double>(end.consumers_cpu_ns - begin.consumers_cpu_ns) / 1e3 /
      std::max<double>(1, static_cast<double>(report.consumed.entries));
}

/// Reports the counters of the node that leads most groups.
void report_node(BenchReport& report, const client::NodeStatus& begin,
                 const client::NodeStatus& end) {
  if (!begin.reachable || !end.reachable) return;
  report.stages = StageCounts(end.stages).since(StageCounts(begin.stages));
  const client::NodeCounters& from = begin.counters;
  const client::NodeCounters& to = end.counters;
  if (to.flushes < from.flushes) return;  // it was started again
  const auto flushes = static_cast<double>(to.flushes - from.flushes);
  report.flushes_per_s = flushes / report.measured_s;
  if (to.entries_appended > from.entries_appended) {
    report.written_bytes_per_entry =
        static_cast<double>(to.bytes_written - from.bytes_written) /
        static_cast<double>(to.entries_appended - from.entries_appended);
  }
  if (flushes == 0) return;
  report.entries_per_flush =
      static_cast<double>(to.entries_appended - from.entries_appended) / flushes;
}

/// Why the figures do not count, beside what was read back. Empty: they do.
std::string problem_of(const BenchReport& report) {
  if (report.entries == 0)
    return fmt::format("no entry was acknowledged in {:g} s", report.measured_s);
  if (report.consumers > 0 && report.consumed.entries == 0)
    return fmt::format("no consumer got an entry in {:g} s", report.measured_s);
  // An open loop may ask for more than the cluster takes; that is what it is for.
  if (report.unknown > 0 && report.rate <= 0)
    return fmt::format("{} entries got no answer in time", report.unknown);
  return "";
}

std::uint64_t batch_bytes_of(const BenchSettings& settings) {
  const BenchReport& asked = settings.report;
  if (!asked.in_process || asked.client_batch_bytes != 0) return asked.sent_batch_bytes_max();
  return BenchLocal::usual_batch_bytes(settings.entry_bytes_max(), asked.batch_bytes_max);
}

BenchLoad::Options load_options(const BenchSettings& settings, std::uint64_t run_id) {
  const BenchReport& asked = settings.report;
  const std::uint64_t room_bytes = batch_bytes_of(settings) / 8 * 8 - kBatchHeaderBytes;
  return {.groups = asked.groups,
          .outstanding = asked.outstanding,
          .rate = asked.rate,
          .timeout_ms = settings.target.timeout_ms,
          .producers = asked.producers,
          .run_id = run_id,
          .clients = asked.clients,
          .ids = settings.groups,
          .linger_ns = asked.linger_ns,
          .batch_entries =
              std::max<std::uint64_t>(1, room_bytes / (asked.entry_bytes + sizeof(std::uint32_t))),
          .skew = asked.skew};
}

BenchDriver::Options driver_options(BenchLoop& loop, BenchLoad& load, const BenchSettings& settings,
                                    BenchFilling before) {
  const BenchReport& asked = settings.report;
  BenchDriver::Options options;
  options.timeout_ms = settings.target.timeout_ms;
  if (asked.embedded) options.segment_bytes = asked.segment_bytes;
  if (asked.trims()) {
    options.retention.emplace(BenchRetention::Options{.bytes = asked.retain_bytes,
                                                      .groups = asked.groups,
                                                      .entry_bytes = asked.entry_bytes,
                                                      .outstanding = asked.outstanding,
                                                      .is_skewed = asked.skew > 0});
    options.retention->begin_behind(std::move(before.groups), before.entry_bytes);
  }
  if (Engine* const node = loop.own_node())
    options.local =
        std::make_unique<BenchLocal>(*node, load, asked.outstanding, asked.groups,
                                     batch_bytes_of(settings), codec_named(asked.compression));
  if (asked.uses_session())
    options.session =
        std::make_unique<BenchSession>(loop.link(), load, asked.interface == "writer");
  return options;
}

/// Keeps the load going until it has appended the backlog, or until the cluster stands still.
void build_backlog(BenchDriver& driver, BenchSettings& settings) {
  BenchReport& report = settings.report;
  const std::uint64_t wanted = (report.backlog_bytes + report.entry_bytes - 1) / report.entry_bytes;
  const std::uint64_t patience_ns = std::uint64_t{settings.target.timeout_ms} * 1'000'000 +
                                    (report.rate > 0 ? ns_of(1 / report.rate) : 0);
  const std::uint64_t before = driver.acknowledged();
  std::uint64_t& built = report.consumed.backlog_entries;
  std::uint64_t progress_ns = monotonic_ns();
  Histogram ignored;
  driver.drive({.name = "appending the backlog", .entries_before = before, .entries = wanted},
               ~std::uint64_t{0}, ignored, [&] {
                 const std::uint64_t now = driver.acknowledged() - before;
                 if (std::exchange(built, now) != now) progress_ns = monotonic_ns();
                 return built >= wanted || monotonic_ns() - progress_ns > patience_ns;
               });
  if (built < wanted && !driver.disk_full())
    throw Failure(fmt::format("--backlog: the cluster took {} of {} entries, and then no more",
                              built, wanted));
}

/// Returns the length of the warm-up, which ends at the agreed time if there is one.
std::uint64_t wait_for_start(BenchLoop& loop, const BenchSettings& settings) {
  const std::uint64_t warm_up_ns = ns_of(settings.warm_up_s);
  while (settings.start_at_ns != 0) {
    const std::uint64_t now_ns = loop.link().io().wall_ns();
    if (now_ns >= settings.start_at_ns)
      throw Failure("--start-at: that time has passed before the load was ready");
    // A turn can take 100 ms.
    if (settings.start_at_ns - now_ns <= warm_up_ns + ns_of(0.5))
      return settings.start_at_ns - now_ns;
    loop.turn();
  }
  return warm_up_ns;
}

void run_load(BenchLoop& loop, BenchDriver& driver, BenchLoad& load, BenchConsumers& consumers,
              BenchSettings& settings) {
  BenchReport& report = settings.report;
  const std::uint32_t timeout_ms = settings.target.timeout_ms;
  Histogram ignored;
  if (report.backlog_bytes == 0) consumers.start();
  const std::uint64_t warm_up_ns = wait_for_start(loop, settings);
  const std::uint64_t start_ns = driver.start();
  driver.drive({"warming up", start_ns, warm_up_ns}, start_ns + warm_up_ns, ignored);
  if (report.backlog_bytes > 0) {
    consumers.begin_behind(driver.ends());
    loop.begin_phase(fmt::format("appending a backlog of {}", size_text(report.backlog_bytes)));
    build_backlog(driver, settings);
    consumers.start();
  }
  driver.take_recent(ignored);

  // The answers about the nodes' counters come a moment later, while the load goes on: the same
  // moment at the beginning and at the end.
  Histogram& latency = report.latency_ns;
  loop.begin_phase(fmt::format("measuring for {:g} s", report.seconds));
  const Snapshot begin = snapshot(loop, driver, load, consumers, timeout_ms);
  const auto seconds = static_cast<std::uint64_t>(std::max(1.0, std::round(report.seconds)));
  driver.at_load([&] { load.timeline().begin(begin.at_ns, seconds); });
  consumers.measure_from(begin.at_ns);
  report.began_ns = loop.link().io().wall_ns();
  if (report.checks_owner) driver.session().check_owners(report.owner_check_ns);
  const BenchDriver::Phase measuring{"measuring", begin.at_ns, ns_of(report.seconds)};
  client::NodeStatus node_begin;
  try {
    driver.drive(measuring, begin.at_ns + ns_of(report.seconds / 2), latency);
    const auto has_counters = [&] { return loop.has_statuses(); };
    if (!driver.disk_full() && !has_counters())
      driver.drive(measuring, begin.at_ns + ns_of(timeout_ms / 1e3), latency, has_counters);
    node_begin = loop.statuses()[loop.main_node()];
    // The node's counters may already include all entries that a closed loop has in flight.
    const std::uint64_t counted =
        report.rate > 0 ? begin.acknowledged : driver.acknowledged() + report.outstanding;
    if (!driver.disk_full()) driver.drive(measuring, begin.at_ns + ns_of(report.seconds), latency);
    // One stall of the disk can cover a short run, which then has nothing to report.
    const auto has_figures = [&] {
      return driver.acknowledged() > counted &&
             (report.consumers == 0 || consumers.received() > begin.consumed);
    };
    if (!driver.disk_full() && !has_figures())
      driver.drive(measuring, begin.at_ns + ns_of(timeout_ms / 1e3), latency, has_figures);
  } catch (const Stopped&) {
    // What was measured until now counts.
    loop.go_on();
    report.interrupted = true;
  }
  driver.take_recent(latency);
  const Snapshot end = snapshot(loop, driver, load, consumers, timeout_ms);
  driver.at_load([&] {
    load.finish(end.at_ns);
    load.timeline().end(end.at_ns);
  });
  driver.drain();
  // All of these were due before the end: without them a stall that lasts until then is not seen.
  load.take_recent(latency);
  report.timeline = load.timeline().take();
  report_usage(report, begin, end);
  report_node(report, node_begin, loop.statuses()[loop.main_node()]);
}

}  // namespace

void measure(BenchLoop& loop, BenchSettings& settings, BenchFilling before) {
  BenchReport& report = settings.report;
  report.verified = false;  // until then it was about the warm-up
  const std::uint64_t run_id = loop.random();
  BenchPayload payload = settings.payload(run_id);
  BenchLoad load(load_options(settings, run_id), payload);
  loop.connect_clients();
  BenchConsumers consumers(loop, settings, run_id);
  loop.begin_phase(fmt::format("warming up for {:g} s, then measuring for {:g} s",
                               settings.warm_up_s, report.seconds));
  BenchDriver driver(loop, load, driver_options(loop, load, settings, std::move(before)));
  run_load(loop, driver, load, consumers, settings);
  report.refused = load.refused();
  report.unknown = load.unknown();
  report.unsent = load.unsent();
  report.trimmed = driver.trimmed();
  if (load.refused() > 0) report.refusal = explain(load.refusal());
  try {
    if (report.consumers > 0) consumers.finish(driver.ends(), report);
    if (!report.problem.empty()) return;
    if (driver.disk_full()) {
      report.problem = disk_full_text(report);
    } else if (!report.interrupted) {
      driver.verify(payload, report);
    }
  } catch (const Stopped&) {
    report.interrupted = true;
  }
  if (report.interrupted) report.problem = Stopped().what();
  if (report.problem.empty()) report.problem = problem_of(report);
}

}  // namespace sluice::tools
