// A client's connection to the primary, for the simulation: its commands, the replies that Redis
// has made for it, and the real ReplyMatcher between them.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "tools/listeners/redis/log/reply_matcher.h"

namespace sluice::redis::test {

inline void expect(bool condition, const char* rule) {
  if (!condition) throw std::logic_error(rule);
}

struct Answer {
  std::string bytes;
  bool shows_data = true;
  std::string shows{};          // the data of Redis after the command
  std::size_t known_bytes = 0;  // what any client had seen when the request was sent
  bool is_urgent = false;       // it must not wait for a script
};

struct ModelClient : std::enable_shared_from_this<ModelClient> {
  void add_answer(Answer answer) {
    unread += answer.bytes;
    answers.push_back(std::move(answer));
  }

  /// The proxy reads up to `size` bytes from Redis.
  std::string read(std::size_t size) {
    const std::string bytes = unread.substr(0, size);
    unread.erase(0, size);
    held_bytes += bytes.size();
    matcher.on_replies(bytes);
    return bytes;
  }

  [[nodiscard]] std::size_t exempt_bytes() const { return matcher.exempt_bytes(); }

  /// Even a part of a reply can show data.
  void release(std::string_view bytes) {
    matcher.on_release(bytes.size());
    held_bytes -= bytes.size();
    while (!bytes.empty()) {
      Answer& answer = answers.front();
      const std::string_view part = bytes.substr(0, answer.bytes.size());
      expect(answer.bytes.starts_with(part), "the replies of a connection keep their order");
      on_answer(answer);
      bytes.remove_prefix(part.size());
      answer.bytes.erase(0, part.size());
      if (answer.bytes.empty()) answers.pop_front();
    }
  }

  /// True if the proxy holds all of an urgent reply, and no earlier one.
  [[nodiscard]] bool has_urgent_answer() const {
    return is_counted && !answers.empty() && answers.front().is_urgent &&
           answers.front().bytes.size() <= held_bytes;
  }

  std::function<void(const Answer&)> on_answer;
  ReplyMatcher matcher;
  std::deque<Answer> answers;  // that have not left
  std::string unread;          // by the proxy
  std::size_t held_bytes = 0;
  bool is_counted = true;  // each command has had one reply
  bool is_subscribed = false;
};

}  // namespace sluice::redis::test
