// `sluice backup --follow`: repeats runs until a signal, and serves their metrics.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "tools/backup/endpoint.h"
#include "tools/backup/report.h"
#include "tools/monitor/http_server.h"

namespace sluice::tools {

class BackupFollower {
 public:
  struct Options {
    std::uint64_t every_ns = 0;  // between the beginnings of two runs
    std::string metrics{};       // HOST:PORT; empty: no such port
    backup::Keep keep{};
    std::uint64_t complete_ns = 0;  // the time of the last run without a failed group; 0: not known
  };
  /// Takes one run, and prints its report. Throws Failure if the run does not end.
  using Run = std::function<backup::RunReport(bool expires)>;

  BackupFollower(backup::Endpoint& source, Options options);

  /// Returns the number of gaps that have cost entries. Throws a Failure that waiting cannot fix.
  std::uint64_t follow(const Run& run);
  /// True if the last run failed. One that a signal has stopped does not count.
  [[nodiscard]] bool is_failing() const { return is_failing_; }
  /// The runs that have ended, and are not one moment of the cluster.
  [[nodiscard]] std::uint64_t torn_runs() const { return torn_runs_; }

 private:
  /// Returns false if the run did not end.
  bool try_run(const Run& run);
  void note_trouble(const Failure& why);
  [[nodiscard]] bool expiry_is_due() const;
  /// On the thread of the server.
  [[nodiscard]] HttpAnswer answer(std::string_view path) const;

  backup::Endpoint& source_;
  const Options options_;
  std::string trouble_;  // why the last run did not end
  std::uint64_t runs_since_expiry_ = 0, torn_runs_ = 0;
  std::uint64_t expiry_ns_ = 0;  // of monotonic_ns(); 0: none yet

  std::atomic<std::uint64_t> complete_ns_ = 0;  // of monotonic_ns(), modulo 2^64
  std::atomic<std::uint64_t> runs_ = 0, entries_ = 0, gaps_ = 0, size_bytes_ = 0;
  std::atomic<std::uint64_t> gap_ns_ = 0;  // of monotonic_ns(), when a run found a gap; 0: never
  std::atomic<bool> is_failing_ = false, is_torn_ = false;
};

}  // namespace sluice::tools
