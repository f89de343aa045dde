// Chooses the shard that serves a connection's Produce and Fetch requests.
//
// Each connection has a home: the shard that had the fewest producers, or consumers, at its first
// such request. A consumer with a fetch session stays there.
//
// A producer that waits for no answer moves with its request to the shard of the partition. That
// costs one wake-up, or none if it is there already. Passing the batch costs two, and a copy.
// Requests that overlap share their wake-ups, so a busy producer stays where it is.
//
// A consumer without a session moves to the shard that has its next records (data/fetch_place.h).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace sluice::kafka {

/// Counts the connections of each shard. Any thread may use it.
class Placement {
 public:
  enum class Role : std::uint8_t { kProducer, kConsumer };
  /// A shard takes so many producers from other homes, and as many more as a shard has on average.
  /// So the producers of one busy partition still use all cores. The same holds for consumers.
  static constexpr std::size_t kVisitorsMin = 4;

  explicit Placement(std::size_t shards) : shards_(shards) {}

 private:
  friend class Place;
  struct alignas(64) Shard {
    std::array<std::size_t, 2> at_home{};  // by role
    std::array<std::atomic<std::size_t>, 2> visitors{};
  };

  [[nodiscard]] std::size_t enter(Role role);
  void leave(std::size_t shard, Role role);
  [[nodiscard]] bool begin_visit(std::size_t shard, Role role);
  void end_visit(std::size_t shard, Role role) {
    --shards_[shard].visitors[std::to_underlying(role)];
  }

  std::mutex mutex_;  // guards `at_home`
  std::vector<Shard> shards_;
  std::array<std::atomic<std::size_t>, 2> counts_{};  // by role
};

/// The shard of one connection.
class Place {
 public:
  /// After so many overlapping requests away from home, it looks whether it is still of use there.
  static constexpr std::uint32_t kBusyRequestsMax = 64;

  /// `placement` must outlive it.
  Place(Placement& placement, Placement::Role role)
      : placement_(placement), role_(role), home_(placement.enter(role)), shard_(home_) {}
  Place(const Place&) = delete;
  Place& operator=(const Place&) = delete;
  ~Place();

  [[nodiscard]] std::size_t shard() const { return shard_; }

  /// Call one of these once before each request. `locate` returns the shard that suits the request,
  /// or nothing.
  template <class Locate>
  void on_produce(bool overlaps, Locate locate) {
    if (has_fetched_) return;
    if (overlaps && (shard_ == home_ || ++busy_count_ % kBusyRequestsMax != 0)) return;
    const std::optional<std::size_t> wanted = locate();
    if (wanted != shard_) go_to(overlaps ? home_ : wanted.value_or(home_));
  }
  void on_fetch(std::optional<std::size_t> wanted = std::nullopt) {
    has_fetched_ = true;
    if (wanted != shard_) go_to(wanted.value_or(home_));
  }

 private:
  /// Goes home if `shard` takes no more visitors.
  void go_to(std::size_t shard);

  Placement& placement_;
  const Placement::Role role_;
  const std::size_t home_;
  std::size_t shard_;
  std::uint32_t busy_count_ = 0;
  bool has_fetched_ = false;
};

}  // namespace sluice::kafka
