// Follows all logs under a prefix with one subscription. docs/library/follow.md has the rules.
//
//   auto feed = session.follow("acme/", {.name = "standby-1"}).get().value();
//   while (const auto events = feed.next().get()) {
//     for (const LogEvent& event : *events) {
//       apply(event);
//       feed.confirm(event);
//     }
//   }
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/error.h"
#include "engine/client/future.h"
#include "engine/session/consumer.h"

#pragma GCC visibility push(default)
namespace sluice::client {

struct FollowOptions {
  /// Where to go on, by the name of the log. Other logs begin at their beginning.
  std::map<std::string, Checkpoint> checkpoints{};
  /// Not empty: trims and retention wait for LogFeed::confirm(), also while this standby is away,
  /// until Session::forget_standby(). In a secure cluster it needs the right `trim` on the prefix.
  std::string name{};
  /// They no longer wait for a log that is larger than this. From 1.
  std::uint64_t keep_bytes = std::uint64_t{1} << 30;
  /// The feed stops reading when it holds so many bytes that next() has not returned.
  std::uint64_t read_ahead_bytes = 8u << 20;
};

/// The events of one name come in order.
struct LogEvent {
  enum class Kind : std::uint8_t {
    kCreated = 1,  // a log that is new, or is not in FollowOptions::checkpoints
    kRecords = 2,  // the next entries, as from Session::replay()
    kDeleted = 3,  // the name has no log any more: it was deleted or renamed
    /// `owner` holds the log. All records of earlier owners have come.
    kOwnerChanged = 4,
    /// Nobody has acquired the log, or the lease of `owner` has run out. Only an acquisition is
    /// certain. All records that were known then have come.
    kFree = 5,
    /// The feed cannot go on behind the log's checkpoint, for `error`. The log waits for seek().
    kLost = 6,
  };

  Kind kind{};
  std::string name{};
  GroupId group{};  // 0: the log was deleted before the feed has seen it
  Batch batch{};
  std::string owner{};
  std::uint64_t token = 0;  // as LogWriter::token()
  std::optional<Error> error{};
};

/// A handle: copies name the same feed, and the last one closes it. It keeps its session alive. Any
/// thread may call its functions.
class LogFeed {
 public:
  static constexpr std::uint32_t kForever = ~std::uint32_t{0};

  /// Returns the next events. After `wait_ms` without any, the list is empty. One call may wait at
  /// a time. If you drop its future, the next call continues that one.
  ///
  /// Errors    kShuttingDown: the feed or the session is closed. Any other: no majority of the
  ///           nodes has served the feed for the session's time-out. Call it again.
  [[nodiscard]] Future<Outcome<std::vector<LogEvent>>> next(std::uint32_t wait_ms = kForever) const;

  /// The standby no longer needs the entries of this log before `offset`, also after a restart of
  /// its own. It sends nothing unless a trim waits.
  void confirm(const Offset& offset) const;
  void confirm(const LogEvent& event) const {
    if (event.kind == LogEvent::Kind::kRecords) confirm(event.batch.offset);
  }

  /// After kLost: goes on behind this checkpoint. At other times it does nothing.
  void seek(std::string name, const Checkpoint& after) const;

  /// Ends the feed. A named standby stays.
  void close() const;

 private:
  friend class Session;
  struct State;
  explicit LogFeed(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

}  // namespace sluice::client

SLUICE_CHECKED_OUTCOME(sluice::client::LogFeed)
SLUICE_CHECKED_OUTCOME(std::vector<sluice::client::LogEvent>)
#pragma GCC visibility pop
