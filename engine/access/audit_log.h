// The audit log: a JSON line for each login, refusal and administrative act (SECURITY.md).
//
// A shard only queues a line, so a slow disk stops no request. Everything is bounded: the file, the
// queue, and the lines a second that others than admins can cause. Dropped lines are counted in a
// line of their own.
#pragma once

#include <array>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "engine/access/meter.h"
#include "wire/ids.h"

namespace sluice::access {

class AuditLog {
 public:
  /// Each but kAdmin has a rate of its own, so a flood of one does not hide the others.
  enum class Source : std::uint8_t { kStranger, kLogin, kRefusal, kTrim, kAdmin };

  struct Line {
    Source source{};
    std::string_view event, user, address, outcome, detail;
    std::optional<GroupId> group{};
  };

  /// The file and its predecessor, PATH.1, have at most `bytes_max` together.
  AuditLog(std::string path, std::uint64_t bytes_max, NodeId node)
      : path_(std::move(path)), bytes_max_(bytes_max), node_(node) {}

  /// Any thread.
  void add(const Line& line);
  /// Writes the queue durably. Blocks; one thread at a time. Returns why it cannot, for people.
  [[nodiscard]] std::string flush();

 private:
  static constexpr std::uint64_t kLinesPerS = 100, kBurstNs = 10'000'000'000;

  [[nodiscard]] std::string text_of(const Line& line) const;
  [[nodiscard]] int write(std::string_view& text) const;

  const std::string path_;
  const std::uint64_t bytes_max_;
  const NodeId node_;
  std::array<Meter, 4> rates_{{{10, 10 * kBurstNs},
                               {kLinesPerS, kBurstNs},
                               {kLinesPerS, kBurstNs},
                               {kLinesPerS, kBurstNs}}};
  bool was_written_ = false;

  std::mutex mutex_;
  std::string queue_;
  std::uint64_t dropped_ = 0;
};

}  // namespace sluice::access
