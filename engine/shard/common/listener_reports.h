// The newest report of each listener of a node. Any thread may call the functions.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "wire/listener_report.h"

namespace sluice::shard {

/// Times are nanoseconds of CLOCK_MONOTONIC.
class ListenerReports {
 public:
  void set(const void* listener, ListenerReport report, std::uint64_t now_ns);
  void erase(const void* listener);
  /// Empty: the listener has not reported.
  [[nodiscard]] std::string name_of(const void* listener) const;
  /// Returns what monitors see: no condition before its patience is over, and "hangs" in place of
  /// the conditions of an expired report.
  [[nodiscard]] std::vector<ListenerReport> read(std::uint64_t now_ns) const;

 private:
  struct Stored {
    ListenerReport report;
    std::uint64_t reported_ns = 0;
    std::map<std::string, std::uint64_t> since_ns;  // by the name of the condition
  };

  mutable std::mutex mutex_;
  std::map<const void*, Stored> stored_;
};

}  // namespace sluice::shard
