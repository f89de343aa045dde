// The transactional ids, and the memory that each user takes with them and with their transactions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/state/paged_set.h"
#include "tools/listeners/kafka/state/partition_transactions.h"
#include "tools/listeners/kafka/state/transaction_commands.h"

namespace sluice::kafka {

/// The part that one user or topic has of a limit of the cluster. It may grow while it is smaller
/// than the free rest. So nobody gets more than half, and those who use little are refused last.
struct Share {
  std::int64_t own = 0, total = 0, capacity = 0;

  [[nodiscard]] bool is_exhausted() const { return own >= capacity - total; }
  /// Returns 1 or more if it is exhausted.
  [[nodiscard]] double fill() const {
    const std::int64_t left_by_others = capacity - (total - own);
    return left_by_others > 0 ? 2 * static_cast<double>(own) / static_cast<double>(left_by_others)
                              : 1;
  }
};

/// How an id came to its present epoch. Snapshots contain the numbers.
enum class EpochCause : std::uint8_t { kInit, kCommit, kAbort, kTimeOut };

struct TransactionalId {
  ProducerName producer{};
  ProducerName previous{};  // it may not know `producer` yet, and gets it if it asks
  std::int32_t timeout_ms = 0;
  std::int64_t active_ms = 0;
  Decision last_decision = Decision::kNone;  // of the last complete transaction
  /// Before format 3, these two keep their defaults.
  EpochCause cause = EpochCause::kInit;
  std::uint16_t user = 0;  // the position in TransactionalIds::users()

  /// Returns true if the present epoch has begun with the end of a transaction of `sender`.
  [[nodiscard]] bool has_ended(ProducerName sender) const {
    return cause != EpochCause::kInit && sender == previous;
  }
  [[nodiscard]] bool has_timed_out(ProducerName sender) const {
    return cause == EpochCause::kTimeOut && sender == previous;
  }
};

struct TransactionalIdRules {
  using Entry = std::pair<std::string, TransactionalId>;
  using Key = std::string_view;
  static constexpr std::size_t kPageEntriesMax = 128;
  static Key key_of(const Entry& entry) { return entry.first; }
  static std::int64_t stamp_of(const Entry& entry) { return entry.second.active_ms; }
};

class TransactionalIds {
 public:
  /// An id counts with this size and its name. Changing it changes the format.
  static constexpr std::int64_t kIdBytes = 160;

  struct Usage {
    std::int64_t id_bytes = 0, running_bytes = 0;
  };
  struct User {
    std::string name;
    Usage usage{};
  };

  [[nodiscard]] std::size_t size() const { return ids_.size(); }
  [[nodiscard]] bool empty() const { return ids_.empty(); }
  /// Returns a view of the pairs of a name and its TransactionalId, in ascending order.
  [[nodiscard]] auto all() const { return ids_.entries(); }
  /// Returns nullptr if there is no such id. The pointer is valid until any id changes.
  [[nodiscard]] const TransactionalId* find(std::string_view id) const;
  /// Throws std::out_of_range if there is no such id.
  [[nodiscard]] const TransactionalId& at(std::string_view id) const;
  [[nodiscard]] bool has_idle(std::int64_t before_ms) const { return ids_.has_below(before_ms); }
  /// The first has no name. It has the ids from before format 3.
  [[nodiscard]] const std::vector<User>& users() const { return users_; }
  [[nodiscard]] const Usage& total() const { return total_; }

  /// Returns the position in users(), and adds a new user there.
  [[nodiscard]] std::uint16_t user_named(std::string_view name);
  /// Adds or replaces an id. Precondition: its user stays while it has a running transaction.
  void put(std::string_view id, const TransactionalId& value);
  /// Counts the memory of the id's running transaction.
  void charge(std::string_view id, std::int64_t bytes);
  /// Erases the ids that were last used before this time, unless `stays` returns true.
  void expire(std::int64_t before_ms, const std::function<bool(const std::string&)>& stays);

 private:
  void count(std::string_view id, const TransactionalId& value, std::int64_t sign);

  PagedSet<TransactionalIdRules> ids_;
  std::vector<User> users_ = std::vector<User>(1);
  Usage total_;
};

}  // namespace sluice::kafka
