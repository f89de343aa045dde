// Lets a Redis that is rebuilt fork at the last round of comparison in the log. It does no IO.
//
// A replay passes many rounds, and cannot know which one is the last. So it holds back the stream
// from the newest round on, until a later one is complete or the log ends.
//
// 1. Redis gets all bytes, in their order.
// 2. It forks exactly at the offset of a round.
// 3. The held bytes are bounded: beyond the limit, it forks although a later round may follow.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/redis/log/note.h"

namespace sluice::redis {

class Replay {
 public:
  struct Round {
    std::uint64_t number = 0, offset = 0;
    std::optional<std::uint64_t> digest{};  // nothing: it may still come
  };

  class Redis {
   public:
    virtual ~Redis() = default;
    virtual void feed(std::string_view bytes) = 0;
    /// It has been fed up to the round's offset.
    virtual void check(const Round& round) = 0;
  };

  /// Redis is at `offset`.
  Replay(std::uint64_t offset, std::size_t held_bytes_max)
      : held_bytes_max_(held_bytes_max), given_(offset) {}

  /// Takes the bytes that the Ledger gives to Redis.
  void on_stream(std::string_view bytes, Redis& redis) {
    held_ += bytes;
    advance(redis);
  }

  /// Takes the notes of the current takeover.
  void on_note(const Note& note, Redis& redis) {
    if (note.kind == Note::Kind::kPrepare) {
      std::erase_if(rounds_, [](const Round& round) { return !round.digest; });
      prepared_at_ = end();
    }
    if (note.kind == Note::Kind::kFork) {
      prepared_at_.reset();
      // A Redis that has loaded a later RDB is past the offset.
      const std::uint64_t earliest = rounds_.empty() ? given_ : rounds_.back().offset;
      if (note.offset > 0 && note.offset >= earliest) rounds_.push_back({note.round, note.offset});
    }
    if (note.kind == Note::Kind::kDigest && !rounds_.empty() && rounds_.back().number == note.round)
      rounds_.back().digest = note.value;
    advance(redis);
  }

  /// After a takeover, the offsets that the log has not reached stand for other writes.
  void drop_open_rounds() {
    prepared_at_.reset();
    std::erase_if(rounds_, [this](const Round& round) { return !is_complete(round); });
  }

  /// Call it before Redis must have the whole log.
  void flush(Redis& redis) {
    drop_open_rounds();
    advance(redis);
    if (!rounds_.empty()) check_first(redis);
    advance(redis);
  }

  [[nodiscard]] std::size_t held_bytes() const { return held_.size(); }

 private:
  [[nodiscard]] std::uint64_t end() const { return given_ + held_.size(); }
  [[nodiscard]] bool is_complete(const Round& round) const {
    return round.digest && round.offset <= end();
  }

  void advance(Redis& redis) {
    while (rounds_.size() > 1 && is_complete(rounds_[1])) rounds_.erase(rounds_.begin());
    for (feed_to_first(redis); held_.size() > held_bytes_max_; feed_to_first(redis)) {
      rounds_.empty() ? prepared_at_.reset() : check_first(redis);
    }
  }

  void feed_to_first(Redis& redis) {
    const std::uint64_t stop = rounds_.empty() ? prepared_at_.value_or(end()) : rounds_[0].offset;
    const std::size_t size = std::clamp(stop, given_, end()) - given_;
    if (size == 0) return;
    redis.feed(std::string_view(held_).substr(0, size));
    held_.erase(0, size);
    given_ += size;
  }

  void check_first(Redis& redis) {
    redis.check(rounds_.front());
    rounds_.erase(rounds_.begin());
  }

  std::size_t held_bytes_max_;
  std::uint64_t given_;  // the offset of Redis
  std::string held_;
  std::vector<Round> rounds_;                 // by offset, and none before `given_`
  std::optional<std::uint64_t> prepared_at_;  // a round has begun here, and names its offset later
};

}  // namespace sluice::redis
