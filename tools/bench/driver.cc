#include "tools/bench/driver.h"

#include <fmt/format.h>

#include <span>

#include "tools/cli/sizes.h"
#include "tools/cli/usage.h"

namespace sluice::tools {
namespace {

/// A cluster that acknowledged nothing for so long stands still.
constexpr std::uint64_t kStandstillNs = kSecondNs;

/// Looks to a BenchLoad like one client.
struct Dealer {
  BenchLoop& loop;
  const BenchLoad& load;

  void append(std::uint64_t tag, const client::AppendOptions& options,
              std::span<const std::byte> data) {
    loop.client_to_flush(load.client_of(tag)).append(tag, options, data);
  }
};

}  // namespace

BenchDriver::BenchDriver(BenchLoop& loop, BenchLoad& load, Options options)
    : loop_(loop), load_(load), options_(std::move(options)) {
  loop_.set_load(&load_);
}

void BenchDriver::at_load(const std::function<void()>& what) const {
  if (options_.local) return options_.local->run(what);
  what();
}

std::uint64_t BenchDriver::acknowledged() {
  std::uint64_t count = 0;
  at_load([&] { count = load_.acknowledged(); });
  return count;
}

void BenchDriver::take_recent(Histogram& into) {
  at_load([&] { load_.take_recent(into); });
}

std::vector<Index> BenchDriver::ends() {
  std::vector<Index> ends;
  at_load([&] {
    for (const AckedIndex& group : load_.acked()) ends.push_back(group.last());
  });
  return ends;
}

std::uint64_t BenchDriver::start() {
  const std::uint64_t now_ns = monotonic_ns();
  at_load([&] { load_.start(now_ns); });
  return now_ns;
}

void BenchDriver::drive(const Phase& phase, std::uint64_t until_ns, Histogram& latency,
                        const std::function<bool()>& enough) {
  std::uint64_t line_ns = monotonic_ns(), asked_ns = line_ns;
  std::uint64_t line_acknowledged = acknowledged();
  for (std::uint64_t now = line_ns; now < until_ns; now = monotonic_ns()) {
    submit(now);
    loop_.wake_at(until_ns);
    loop_.turn();
    if (loop_.turn_ns() - asked_ns >= kSecondNs / 10) {
      asked_ns = loop_.turn_ns();
      if (enough && enough()) break;
      trim_old();
      look_at_disk();
      if (disk_full_) break;
    }
    const std::uint64_t since_ns = loop_.turn_ns() - line_ns;
    if (!loop_.shows_progress() || since_ns < kSecondNs / 4) continue;
    Histogram recent;
    std::uint64_t total = 0;
    at_load([&] {
      load_.take_recent(recent);
      total = load_.acknowledged();
    });
    show(phase, recent,
         static_cast<double>(total - line_acknowledged) * 1e9 / static_cast<double>(since_ns),
         total);
    latency.merge(recent);
    line_ns = loop_.turn_ns();
    line_acknowledged = total;
  }
}

/// A load in the process of the node submits by itself.
void BenchDriver::submit(std::uint64_t now_ns) {
  if (options_.local) return;
  hand_to_clients(now_ns);
  if (const std::uint64_t due = load_.next_turn_ns(); due != 0) loop_.wake_at(due);
}

void BenchDriver::hand_to_clients(std::uint64_t now_ns) {
  if (options_.session) {
    options_.session->take_outcomes();
    return load_.submit(*options_.session, monotonic_ns());
  }
  if (loop_.has_one_client()) return load_.submit(loop_.client(), now_ns);
  Dealer dealer{loop_, load_};
  load_.submit(dealer, now_ns);
}

/// Not while earlier trims are under way: those wait for the slowest node.
void BenchDriver::trim_old() {
  if (!options_.retention || options_.retention->keeps_all() || loop_.trims() > 0) return;
  to_trim_.clear();
  at_load([&] {
    trimmed_ += options_.retention->look(load_.acked(), [this](std::size_t group, Index first) {
      to_trim_.emplace_back(group, first);
    });
  });
  for (const auto& [group, first] : to_trim_) loop_.trim(group, first);
}

/// A full disk shows as refusals, or as a standstill: a majority may be without space while the
/// leader has some.
void BenchDriver::look_at_disk() {
  std::uint64_t acknowledged = 0;
  bool refused = false;
  at_load([&] {
    acknowledged = load_.acknowledged();
    refused = load_.refusal() == Errc::kNoSpace;
  });
  if (options_.segment_bytes == 0) {  // other machines
    disk_full_ = refused;
    return;
  }
  const std::uint64_t now = loop_.turn_ns();
  if (acknowledged != acknowledged_seen_ || progress_ns_ == 0) progress_ns_ = now;
  acknowledged_seen_ = acknowledged;
  const bool stands_still = now - progress_ns_ >= kStandstillNs;
  if (refused || stands_still)
    disk_full_ = refused || loop_.nodes()->cluster().disk_is_full(options_.segment_bytes);
}

void BenchDriver::show(const Phase& phase, const Histogram& recent, double entries_per_s,
                       std::uint64_t acknowledged) {
  const std::uint64_t spent_ns = loop_.turn_ns() - phase.begin_ns;
  if (!phase.awaited.empty()) {
    return loop_.progress().show_line(fmt::format("{} until {}: {} s of at most {}", phase.name,
                                                  phase.awaited, spent_ns / kSecondNs,
                                                  phase.length_ns / kSecondNs));
  }
  const std::string bar = phase.entries > 0
                              ? bar_text(acknowledged - phase.entries_before, phase.entries, 12)
                              : bar_text(spent_ns, phase.length_ns, 12);
  loop_.progress().show_line(fmt::format("{} {}: {} entries/s, p99 {:.2f} ms", bar, phase.name,
                                         with_commas(entries_per_s),
                                         ms_of(recent.percentile(0.99))));
}

void BenchDriver::drain() {
  // A rate far above what the cluster takes may have left more behind than it can catch up with.
  const std::uint64_t give_up_ns =
      monotonic_ns() + std::uint64_t{options_.timeout_ms} * (kSecondNs / 1000);
  for (bool busy = true; busy || loop_.trims() > 0 || !loop_.has_statuses(); loop_.turn()) {
    const std::uint64_t now = monotonic_ns();
    at_load([&] {
      if (load_.behind() && now >= give_up_ns) load_.stop();
      if (!options_.local) hand_to_clients(now);
      busy = load_.behind() || !load_.idle();
    });
  }
  options_.local.reset();
  options_.session.reset();
}

void BenchDriver::verify(BenchPayload& payload, BenchReport& report) {
  loop_.begin_phase(fmt::format("reading back {} entries from {}",
                                with_commas(static_cast<double>(load_.remembered())),
                                counted(loop_.node_ids().size(), "node")));
  BenchVerify verify(load_.acked(), payload, loop_.node_ids(), loop_.groups());
  loop_.set_verify(&verify);
  while (!verify.done()) {
    verify.submit(loop_.client(), monotonic_ns());
    if (const std::uint64_t due = verify.next_due_ns(); due != 0) loop_.wake_at(due);
    loop_.turn();
    if (loop_.shows_progress())
      loop_.progress().show("entries read back and compared", verify.checked(), verify.total());
  }
  loop_.set_verify(nullptr);
  report.verified_entries += verify.checked();
  if (load_.contradicted()) {
    report.problem = "one index was acknowledged for two entries";
    report.not_equal = true;
  } else if (load_.acknowledged() == 0) {
    report.problem = "nothing was acknowledged";
  } else {
    report.problem = verify.problem();
    report.not_equal = verify.not_equal();
  }
  report.verified = report.problem.empty();
}

}  // namespace sluice::tools
