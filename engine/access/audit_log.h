// The audit log: a JSON line for each login, refusal and admin action (docs/operating/secure.md).
//
// A shard only queues a line, and another thread writes it. The file, the queue and the rate of
// each user are bounded. A change waits for its rate before it begins, and a full queue refuses it,
// so its line is never dropped. Other lines are dropped, and counted in a line of their own.
#pragma once

#include <cstdint>
#include <map>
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
  enum class Source : std::uint8_t {
    // These are dropped above their rate. Each user has a rate for each of them, so a flood hides
    // no other lines. All strangers share one.
    kStranger,
    kLogin,
    kRefusal,
    // These have no rate here: see reserve().
    kFailure,  // a request that changed nothing; dropped if the file cannot be written for long
    kAdmin,    // a change that was made, or may have been; never dropped
  };

  struct Line {
    Source source{};
    std::string_view event, user, address, outcome, detail;
    std::optional<GroupId> group{};
  };

  /// The file and its predecessor, PATH.1, have at most `bytes_max` together.
  AuditLog(std::string path, std::uint64_t bytes_max, NodeId node)
      : path_(std::move(path)), bytes_max_(bytes_max), node_(node) {}

  /// False: a change must be refused, because the queue is full. Admins of the cluster have a
  /// reserve. Any thread, like the next four.
  [[nodiscard]] bool has_room(bool for_admin);
  /// False: a change by this user has to wait.
  [[nodiscard]] bool admits_change(std::string_view user);
  /// A change begins. Its user pays now for the line that add() gets later.
  void reserve(const Line& line);
  /// The reserved line will not come.
  void release(const Line& line);
  void add(const Line& line);
  /// Writes the queue durably. Blocks; one thread at a time. Returns why it cannot, for people.
  [[nodiscard]] std::string flush();

 private:
  [[nodiscard]] std::uint64_t queue_bytes_max() const;
  [[nodiscard]] Meter& rate_of(Source source, std::string_view user);
  [[nodiscard]] std::string text_of(const Line& line) const;
  [[nodiscard]] int write(std::string_view& text) const;

  const std::string path_;
  const std::uint64_t bytes_max_;
  const NodeId node_;
  bool was_written_ = false;

  std::mutex mutex_;
  std::map<std::pair<Source, std::string>, Meter> rates_;  // in bytes; only those in recent use
  std::string queue_;
  std::uint64_t dropped_ = 0;
};

}  // namespace sluice::access
