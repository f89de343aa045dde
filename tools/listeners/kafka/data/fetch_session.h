// Fetch sessions (KIP-227): the node remembers the partitions of a consumer, so that requests and
// answers name only what has changed. No IO, and no clock.
//
// A fetch looks only at the partitions that are *due*. The others are *watched*: the consumer is at
// the end of their log, and knows that end and the start.
//
//            take_due(), watch()
//    due  ------------------------->  watched
//         <-------------------------
//          a request names it; its group, the topics or the user's rights change;
//          report() finds an error, or records that the consumer has not passed
//
// Invariant: between two fetches, each partition is due or watched. One that was neither would
// stall its consumer silently.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/protocol/data_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// What the sessions of all threads of a node share. Any thread may use it.
class FetchSessionPool {
 public:
  /// `seed` should be random, so that the ids of an earlier run name no session.
  FetchSessionPool(std::size_t bytes_max, std::uint32_t seed)
      : memory_(std::make_shared<Memory>(bytes_max)), ids_(seed) {}

  [[nodiscard]] const std::shared_ptr<Memory>& memory() const { return memory_; }
  /// Returns a positive number.
  [[nodiscard]] std::int32_t next_id();

 private:
  const std::shared_ptr<Memory> memory_;
  std::atomic<std::uint32_t> ids_;
};

class FetchSession {
 public:
  class Entry;
  using Entries = std::vector<Entry*>;
  using Watched = std::unordered_map<GroupId, Entries>;

  /// A partition of the session. It keeps its address until the next request.
  class Entry {
   public:
    const std::string* topic = nullptr;  // the same address for all partitions of a topic
    std::int32_t index = 0, max_bytes = 0, leader_epoch = kNoLeaderEpoch;
    std::int64_t fetch_offset = 0;
    Partition partition{};  // of the last watch()

   private:
    friend class FetchSession;
    friend class FetchSessions;
    /// Moves it to the due ones, to the watched ones of a group, or to no list.
    void move_to(Entries* list);

    FetchSession* session_ = nullptr;
    /// The consumer knows these offsets.
    std::int64_t high_watermark_ = -1, last_stable_offset_ = -1, log_start_offset_ = -1;
    std::uint64_t turn_ = 0;  // the lowest is served first
    Entries* list_ = nullptr;
    std::size_t position_ = 0;
  };

  /// `watched` has the entries of all sessions of the thread, and outlives them.
  FetchSession(std::string_view user, Watched& watched, std::shared_ptr<Memory> memory)
      : user_(user), watched_(watched), hold_(std::move(memory)) {}
  ~FetchSession();

  /// Makes all partitions due if the topics or the rights are other objects than at the last call.
  void look_with(const std::shared_ptr<const void>& view,
                 const std::shared_ptr<const void>& caller);
  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  /// Returns the due partitions, in the order in which they are served. Call report() for each.
  [[nodiscard]] Entries take_due();
  /// The next change of the partition's group makes the entry due. Call it before you look at the
  /// group, and only for a partition that the user may read.
  void watch(Entry& entry, const Partition& partition);
  /// Notes the result of a fetch. Returns true if the answer must have it.
  [[nodiscard]] bool report(Entry& entry, const FetchResponse::Partition& result);

  /// Runs when a change of a group makes a partition due. May be empty.
  std::function<void()> on_due;

 private:
  friend class FetchSessions;
  void update(const FetchRequest& request);
  void forget(const FetchRequest::Forgotten& forgotten);

  const std::string user_;
  std::int32_t id_ = 0;
  std::int32_t epoch_ = 0;  // of the next request
  bool has_ids_ = false;    // its topics are keyed by their ids
  bool is_busy_ = false;    // a fetch has not ended yet
  bool is_closed_ = false;  // it goes when that fetch ends
  std::uint64_t used_ns_ = 0;
  std::uint64_t turns_ = 0;
  std::map<std::string, std::map<std::int32_t, Entry>, std::less<>> topics_;
  Entries due_;
  Watched& watched_;
  std::weak_ptr<const void> view_, caller_;
  std::size_t size_bytes_ = 0;  // of topics_
  Hold hold_;
};

/// The sessions of one thread.
class FetchSessions {
 public:
  /// An unused session ends after this time. Kafka evicts it then if it needs the room.
  static constexpr std::uint64_t kUnusedNsMax = 120'000'000'000;
  /// The same while half of the pool is used.
  static constexpr std::uint64_t kCrowdedNsMax = 10'000'000'000;

  explicit FetchSessions(std::shared_ptr<FetchSessionPool> pool) : pool_(std::move(pool)) {}

  struct Begun {
    ErrorCode error = ErrorCode::kNone;
    /// Null without an error: serve the partitions of the request, without a session.
    FetchSession* session = nullptr;
  };
  /// Opens, continues or closes the request's session. The result lives until end().
  [[nodiscard]] Begun begin(const FetchRequest& request, std::string_view user);
  /// The fetch is over. Returns the id for its answer: 0 if the session was closed meanwhile.
  std::int32_t end(FetchSession& session, std::uint64_t now_ns);
  /// Call it before end() if the fetch has not reported its partitions.
  void close(FetchSession& session);

  void on_change(GroupId group);
  /// Closes the sessions that nobody uses.
  void expire(std::uint64_t now_ns);
  [[nodiscard]] bool empty() const { return sessions_.empty(); }

 private:
  [[nodiscard]] FetchSession* open(const FetchRequest& request, std::string_view user);
  [[nodiscard]] bool apply(FetchSession& session, const FetchRequest& request);

  const std::shared_ptr<FetchSessionPool> pool_;
  FetchSession::Watched watched_;
  std::unordered_map<std::int32_t, FetchSession> sessions_;
};

/// The epoch of the request after one with `epoch`. 0 and -1 are those of full fetches.
[[nodiscard]] constexpr std::int32_t next_fetch_epoch(std::int32_t epoch) {
  return epoch == INT32_MAX ? 1 : epoch + 1;
}

}  // namespace sluice::kafka
