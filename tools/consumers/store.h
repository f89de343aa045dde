// What `sluice consumer`, the metrics and the status page know of consumers. Each kind of consumers
// implements ConsumerStore, and consumers.cc lists the stores of a cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/session/entry_id.h"
#include "wire/ids.h"

namespace sluice::tools {

/// A place that counts only the entries with data, as the offsets of Kafka's new topics do.
struct CountedPlace {
  std::optional<std::uint64_t> next{};  // the first offset that is not done
  std::uint64_t start = 0;              // the store has deleted the offsets before it
  std::optional<std::uint64_t> end{};   // from measure_lag()
};

/// The place of a consumer in one log.
struct LogPosition {
  enum class State : std::uint8_t {
    kOk,
    kNoOffset,
    kTrimmed,      // entries that it has not read are deleted
    kLost,         // the log has lost entries that it has read
    kDeleted,      // the whole log is
    kUnavailable,  // the log did not answer, or refused
  };

  // From the store.
  GroupId group{};
  Index next{};              // the first entry that is not done; 0: no offset
  session::EntryId entry{};  // the log must have it; not known: no check
  std::string owner{};       // empty: nobody

  // From measure_lag().
  State state = State::kUnavailable;
  Index end{};  // the index after the last entry; 0: not known
  std::uint64_t lag_entries = 0;
  double lag_seconds = 0;  // the age of the oldest entry that is not done

  /// From the store. If it is set, it replaces `next` and `end`.
  std::optional<CountedPlace> counted{};

  [[nodiscard]] std::optional<std::uint64_t> shown_offset() const {
    return counted ? counted->next : known(next);
  }
  [[nodiscard]] std::optional<std::uint64_t> shown_end() const {
    return counted ? counted->end : known(end);
  }
  [[nodiscard]] static std::optional<std::uint64_t> known(Index index) {
    return index == Index(0) ? std::nullopt : std::optional(index.value());
  }
  [[nodiscard]] bool has_lag() const { return state == State::kOk || state == State::kTrimmed; }
};

struct ConsumerInfo {
  std::string name;
  std::string kind;                        // "session"
  std::optional<GroupId> offsets_group{};  // that holds it
  std::vector<std::string> members{};
  std::uint64_t active_ns = 0;        // of its last record, since 1970; 0: not known
  std::uint64_t forget_after_ms = 0;  // 0: never
  std::vector<LogPosition> logs{};
};

/// The consumers of one kind in one place. All functions block, and throw Failure.
class ConsumerStore {
 public:
  virtual ~ConsumerStore() = default;

  /// Returns them by name, without their lag.
  [[nodiscard]] virtual std::vector<ConsumerInfo> list() = 0;
  /// Returns the position of a consumer that has no offset in this log.
  [[nodiscard]] virtual LogPosition new_position(GroupId group) { return {.group = group}; }
  /// Stores `next` and `entry`, or `counted`, of each position. They ascend by group. Without
  /// `force` it refuses a log that has an owner.
  virtual void seek(const std::string& name, const std::vector<LogPosition>& to, bool force) = 0;
  /// Without `force` it refuses a name that has members.
  virtual void forget(const std::string& name, bool force) = 0;
  /// Forgets the names that nobody has used for so long, and returns them.
  [[nodiscard]] virtual std::vector<std::string> forget_idle(std::uint64_t age_ms) = 0;
};

}  // namespace sluice::tools
