// The consumers that this node has sent to followers. No IO, and no clock. Any thread may use it.
//
// A leader does not know all reasons for which a follower refuses a consumer: another start of the
// log, a missing base, damage, a lag that has just begun. The consumer may also fail to reach it.
// It would then go back and forth without a record. So a consumer that returns soon, or without
// progress, stays with the leader for kStayNs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include "wire/ids.h"

namespace sluice::kafka {

class Redirects {
 public:
  static constexpr std::uint64_t kStayNs = 60'000'000'000;
  /// Clients return after 5 minutes by themselves.
  static constexpr std::uint64_t kKeptNs = 10 * kStayNs;
  /// Further consumers stay with the leader. One takes 80 bytes for each partition.
  static constexpr std::size_t kCountMax = 1u << 18;

  struct Visit {
    std::uint64_t consumer = 0;  // names its connection
    GroupId log{};
    std::int64_t offset = 0;
    bool has_records = false;  // from that offset on
  };

  /// Returns true if the consumer may go to a follower now, and notes that it does.
  [[nodiscard]] bool send(const Visit& visit, std::uint64_t now_ns);

 private:
  struct Sent {
    std::uint64_t since_ns = 0;  // when it left, or when it returned
    std::int64_t offset = 0;
    bool has_returned = false;
  };

  std::mutex mutex_;
  std::map<std::pair<std::uint64_t, GroupId>, Sent> sent_;
  std::uint64_t expires_ns_ = 0;
};

}  // namespace sluice::kafka
