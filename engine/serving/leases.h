// For how long this node has not heard the sessions that own logs. It only decides when somebody
// may try to acquire a log, so it is in memory, and nodes need not agree.
//
// All shards of a node share it. Any thread may call the functions.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>

#include "wire/group_config.h"
#include "wire/tenure.h"

namespace sluice::group {
struct Group;
}

namespace sluice::serving {

class Leases {
 public:
  /// Beyond it, the half that was silent longest is forgotten. That can only delay a takeover.
  static constexpr std::size_t kHoldersMax = 65'536;

  /// Only time in which heartbeats could be heard may pass here. Otherwise a node that was paused
  /// or cut off would take the logs of all healthy owners.
  void advance(std::uint64_t duration_ms) { clock_ms_ += duration_ms; }
  void hear(const LeaseHolder& holder);

  /// 0: the lease has run out. The silence of an unknown holder begins with this call.
  [[nodiscard]] std::uint32_t left_ms(const LeaseHolder& holder, std::uint32_t lease_ms);
  /// The same for the newest tenure of a leader's log. 0 also if it has none.
  [[nodiscard]] std::uint32_t left_ms(const group::Group& group);
  /// Returns the committed one.
  [[nodiscard]] Tenure tenure_of(const group::Group& group);

 private:
  [[nodiscard]] std::uint64_t& heard_ms_of(const LeaseHolder& holder);
  void forget_half();

  std::atomic<std::uint64_t> clock_ms_ = 0;
  std::mutex mutex_;
  std::map<LeaseHolder, std::uint64_t> heard_ms_;
};

}  // namespace sluice::serving
