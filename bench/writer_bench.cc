// The load of the rows `wal-writer` and `wal-open` of perf/compare: a closed loop of one kind of
// call on group 0 of a running cluster. It fences that log's writer. It prints one line of JSON.
#include <sluice/session.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr sluice::GroupId kLog(0);

struct Load {
  std::size_t outstanding = 0;
  Seconds warmup{};
  Seconds measured{};
};

/// To read the clock and keep a latency would cost an append a tenth of its time. So of the calls
/// that end together, only each so many does that.
constexpr std::uint64_t kTimedEach = 16;

/// Keeps `load.outstanding` futures of `call` in flight, and waits for the oldest one.
template <class Call>
void measure(const Load& load, const Call& call) {
  std::deque<std::pair<Clock::time_point, decltype(call())>> open;
  std::vector<double> latencies_ms;
  const std::uint64_t timed_each = load.outstanding > 4 * kTimedEach ? kTimedEach : 1;
  std::uint64_t ended = 0, measured = 0;
  const auto begin = Clock::now() + load.warmup;
  const auto end = begin + load.measured;
  for (auto now = Clock::now(); now < end; open.pop_front()) {
    while (open.size() < load.outstanding) open.emplace_back(now, call());
    auto& [began, future] = open.front();
    const bool waits = !future.ready(), is_timed = ++ended % timed_each == 0;
    future.get().value();
    if (waits || is_timed) now = Clock::now();
    if (now < begin || now >= end) continue;
    ++measured;
    if (is_timed) latencies_ms.push_back(1000 * Seconds(now - began).count());
  }
  if (latencies_ms.empty()) throw std::runtime_error("no call ended while it was measured");
  std::ranges::sort(latencies_ms);
  const std::size_t count = latencies_ms.size();
  std::cout << R"({"entries_per_s": )" << static_cast<double>(measured) / load.measured.count()
            << R"(, "latency_ms": {"p50": )" << latencies_ms[count / 2] << R"(, "p99": )"
            << latencies_ms[count * 99 / 100] << "}}\n";
}

int usage() {
  std::cerr << "usage: sluice_writer_bench ADDRESSES session|writer|open OUTSTANDING ENTRY_BYTES "
               "WARMUP_SECONDS SECONDS\n";
  return 2;
}

}  // namespace

int main(int count, char** arguments) try {
  if (count != 7) return usage();
  const std::string call = arguments[2];
  const Load load{std::stoul(arguments[3]), Seconds(std::stod(arguments[5])),
                  Seconds(std::stod(arguments[6]))};
  if (load.outstanding == 0) return usage();
  const std::string entry(std::stoul(arguments[4]), 'x');
  const auto session = sluice::client::Session::open({.client = {.nodes = {arguments[1]}}}).value();
  if (call == "session") {
    measure(load, [&] { return session.append(kLog, entry); });
  } else if (call == "writer") {
    const auto writer = session.writer(kLog).get().value();
    measure(load, [&] { return writer.append(entry); });
  } else if (call == "open") {
    measure(load, [&] { return session.writer(kLog); });
  } else {
    return usage();
  }
  return EXIT_SUCCESS;
} catch (const std::exception& error) {
  std::cerr << "sluice_writer_bench: " << error.what() << '\n';
  return EXIT_FAILURE;
}
