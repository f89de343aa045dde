// The consumers of a benchmark. Each has its own connections. Up to kThreadsMax, each also has its
// own thread, so that it delays neither the load nor another consumer, except by the cores that
// they share.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "tools/bench/consumer.h"
#include "tools/bench/loop.h"
#include "tools/bench/settings.h"

namespace sluice::tools {

class BenchConsumers {
 public:
  /// Further consumers share the threads: more threads would take the cores from the nodes.
  static constexpr std::uint32_t kThreadsMax = 64;

  /// Connects the consumers. Asks the nodes who leads each group, and where its log ends: the
  /// consumers begin there. `loop` and `settings` outlive this. Throws Failure, Stopped.
  BenchConsumers(BenchLoop& loop, const BenchSettings& settings, std::uint64_t run_id);
  ~BenchConsumers();

  /// Before start(): the consumers begin behind these indexes instead, one for each group.
  void begin_behind(const std::vector<Index>& ends);
  void start();
  void measure_from(std::uint64_t from_ns);

  /// Sums over all consumers, since start().
  [[nodiscard]] std::uint64_t received() const;
  [[nodiscard]] std::uint64_t cpu_ns() const;

  /// Lets the consumers read up to `ends`, for one time-out at most, and ends them. Fills in the
  /// rest of report.consumed, and report.problem if one got a wrong answer. Throws Stopped.
  void finish(const std::vector<Index>& ends, BenchReport& report);

 private:
  class Runner;

  void connect();
  [[nodiscard]] std::vector<BenchConsumer::Start> starts_of(std::size_t consumer) const;

  BenchLoop& loop_;
  const BenchSettings& settings_;
  const std::uint64_t run_id_;
  std::vector<BenchConsumer::Start> leaders_;  // by group
  std::uint64_t started_ns_ = 0;
  std::vector<std::unique_ptr<Runner>> runners_;
};

}  // namespace sluice::tools
