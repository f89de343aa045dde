// Trims whose users are at their rate of audit lines. They wait here instead of in their sockets,
// so the appends and reads behind them go on. Pure.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "wire/frame.h"

namespace sluice::access {

/// `Key` names a connection.
template <class Key>
class WaitingTrims {
 public:
  static constexpr std::size_t kEachMax = 4096, kAllMax = 32'768;
  static constexpr std::size_t kEnvelopeBytesMax = 128;  // above that of any client

  struct Trim {
    std::vector<std::byte> envelope;
    bool is_begun = false;  // its line is paid for, and its handler has put it off

    [[nodiscard]] FrameView frame() const { return {FrameKind::kClientTrim, envelope, {}, 0}; }
  };
  enum class Served { kYes, kLater, kConnectionGone };

  [[nodiscard]] bool has_some_of(const Key& key) const { return queues_.contains(key); }

  [[nodiscard]] bool has_room(const Key& key, const FrameView& frame) const {
    const auto queue = queues_.find(key);
    return count_ < kAllMax && frame.envelope.size() <= kEnvelopeBytesMax &&
           (queue == queues_.end() || queue->second.size() < kEachMax);
  }

  /// Precondition: has_room().
  void add(const Key& key, const FrameView& frame) {
    queues_[key].push_back({{frame.envelope.begin(), frame.envelope.end()}});
    ++count_;
  }

  /// Calls `serve(key, trim)` for the oldest trim of each connection in turn, until each has none
  /// or has to wait. So the single trim of a session does not wait for the thousands of another
  /// connection of its user.
  template <class Serve>
  void serve_in_turn(Serve serve) {
    std::deque<Key> turns;
    const auto next = queues_.upper_bound(last_served_);
    for (auto at = next; at != queues_.end(); ++at) turns.push_back(at->first);
    for (auto at = queues_.begin(); at != next; ++at) turns.push_back(at->first);
    for (; !turns.empty(); turns.pop_front()) {
      const Key key = turns.front();
      std::deque<Trim>& queue = queues_.at(key);
      const Served served = serve(key, queue.front());
      if (served == Served::kLater) continue;
      last_served_ = key;
      count_ -= served == Served::kYes ? 1 : queue.size();
      queue.pop_front();
      if (served == Served::kYes && !queue.empty()) {
        turns.push_back(key);
      } else {
        queues_.erase(key);
      }
    }
  }

 private:
  std::map<Key, std::deque<Trim>> queues_;  // none is empty
  std::size_t count_ = 0;
  Key last_served_{};
};

}  // namespace sluice::access
