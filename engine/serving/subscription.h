// What a shard keeps of one subscription. It has at most one entry for each log in each list,
// however slow its client is.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>

#include "engine/serving/client_ref.h"
#include "wire/ids.h"
#include "wire/ring.h"

namespace sluice::access {
class Guest;
}

namespace sluice::serving {

/// Which logs a client knows, and which of them wait for a row. It has two bits for each log.
class ShownLogs {
 public:
  explicit ShownLogs(std::uint32_t shards) : shards_(shards) {}

  [[nodiscard]] bool is_known(GroupId id) const {
    const auto word = words_.find(place_of(id));
    return word != words_.end() && (word->second.known & bit_of(id)) != 0;
  }
  void set_known(GroupId id, bool is_known) {
    Word& word = words_[place_of(id)];
    word.known = is_known ? word.known | bit_of(id) : word.known & ~bit_of(id);
    if ((word.known | word.due) == 0) words_.erase(place_of(id));
  }

  void add_due(GroupId id) {
    Word& word = words_[place_of(id)];
    if ((word.due & bit_of(id)) == 0) due_.push_back(id);
    word.due |= bit_of(id);
  }
  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  /// Returns the log that has waited longest. Call set_known() for it next.
  [[nodiscard]] GroupId take_due() {
    const GroupId id = due_.front();
    due_.pop_front();
    words_[place_of(id)].due &= ~bit_of(id);
    return id;
  }
  [[nodiscard]] std::size_t due_count() const { return due_.size(); }

 private:
  struct Word {
    std::uint64_t known = 0, due = 0;
  };
  [[nodiscard]] std::uint32_t place_of(GroupId id) const { return id.value() / shards_ / 64; }
  [[nodiscard]] std::uint64_t bit_of(GroupId id) const {
    return std::uint64_t{1} << (id.value() / shards_ % 64);
  }

  std::uint32_t shards_;
  std::unordered_map<std::uint32_t, Word> words_;
  Ring<GroupId> due_;
};

struct Subscription {
  /// The request that waits for rows.
  struct Poll {
    std::uint64_t request_id = 0;
    std::uint64_t deadline_ns = 0;
  };
  /// A standby's position in a log that was to be trimmed.
  struct Position {
    Index wanted{};
    Index confirmed{};  // 0: not known
  };
  /// A place on the way of the cursor that reviews all logs.
  struct Lap {
    std::uint64_t count = 0;
    GroupId next{};
    auto operator<=>(const Lap&) const = default;
  };

  ClientRef client;
  const access::Guest* guest = nullptr;  // nullptr: this node checks no rights
  std::uint64_t serial = 0;
  std::optional<std::string> prefix{};
  std::string standby{};
  ShownLogs logs;
  std::map<GroupId, Position> positions{};
  std::size_t awaited_count = 0;

  std::optional<Poll> poll{};
  std::uint64_t heard_ns = 0;
  bool is_urgent = false;           // it is in Subscriptions::urgent_
  std::optional<Lap> review_end{};  // of a review that is under way
  /// So many rows are left of the first review. Nothing: that has not ended.
  std::optional<std::size_t> listing_rows{};
  bool knows_listed = false;  // the client has heard that the listing is complete
};

}  // namespace sluice::serving
