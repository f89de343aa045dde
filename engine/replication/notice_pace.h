// Decides whether heartbeats and news of the commit index wait for a frame with entries. Does no
// IO.
//
// A frame wakes both nodes, however little it carries. If a node's load is spread over many shards,
// each link has few entries, and would send more frames without entries than with them. So these
// notices wait while entries are frequent on the link. They never wait if the follower has readers,
// because those see an entry only after its commit.
#pragma once

#include <cstdint>

namespace sluice::replication {

/// A flag in AppendReply.
inline constexpr std::uint16_t kReplyHasNoReaders = 1;

class NoticePace {
 public:
  /// Frames are counted in periods of so many times the longest wait.
  static constexpr std::uint64_t kWaitsPerPeriod = 8;

  /// A notice waits until `wait_ns_max` after the last frame with entries.
  explicit NoticePace(std::uint64_t wait_ns_max) : wait_ns_max_(wait_ns_max) {}

  void on_entries_sent(std::uint64_t now_ns) {
    entries_ns_ = now_ns;
    ++frames_;
  }
  /// Call it for each frame with answers to appends.
  void on_replies(bool has_readers) { has_readers_ = has_readers; }
  void tick(std::uint64_t now_ns) {
    if (now_ns < period_end_ns_) return;
    are_frequent_ = frames_ >= kWaitsPerPeriod;
    frames_ = 0;
    period_end_ns_ = now_ns + kWaitsPerPeriod * wait_ns_max_;
  }

  [[nodiscard]] bool has_readers() const { return has_readers_; }
  [[nodiscard]] bool notices_wait(std::uint64_t now_ns) const {
    return are_frequent_ && !has_readers_ && now_ns < entries_ns_ + wait_ns_max_;
  }

 private:
  std::uint64_t wait_ns_max_;
  std::uint64_t entries_ns_ = 0;  // of the last frame with entries
  std::uint64_t period_end_ns_ = 0;
  std::uint64_t frames_ = 0;  // with entries, in this period
  bool are_frequent_ = false;
  bool has_readers_ = false;
};

}  // namespace sluice::replication
