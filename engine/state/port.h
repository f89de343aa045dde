// What a shard shares with a subscription or a replica. The shard takes the lock at most twice in a
// round of its loop, and no code of the user runs under it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/io/io.h"
#include "engine/state/delivery.h"
#include "segments/snapshot_file.h"
#include "wire/figures.h"

namespace sluice::state {

/// The port of a subscription. The *owner* is the side that is not the shard.
struct Port {
  virtual ~Port() = default;

  // Set before the shard gets the port.
  GroupId group;
  Index from;                     // 0: where the log begins
  Index last{~std::uint64_t{0}};  // later batches are not read
  /// The owner keeps its deliveries for long. A loan from the tail would cost the log a new one.
  bool is_slow = false;
  std::uint64_t credit_bytes = 0;
  std::unique_ptr<io::Waker> waker;  // of the owner
  std::function<void()> ring;        // wakes the shard

  std::atomic<bool> called{false};   // the owner has something for the shard
  std::atomic<bool> closed{false};   // the owner is gone
  std::atomic<bool> starved{false};  // the shard waits for credit
  std::atomic<std::uint64_t> returned_bytes{0};
  std::atomic<std::uint64_t> written_bytes{0};  // of the snapshot or base that the owner writes
  std::atomic<std::uint32_t> batch_bytes_max{~std::uint32_t{0}};  // of the cluster, for a replica

  std::mutex mutex;  // for all that follows
  std::vector<Lease> deliveries;
  Errc end = Errc::kOk;  // why no more deliveries come
  bool has_news = false;
  bool owner_sleeps = false;

  void call() {
    if (!called.exchange(true)) ring();
  }
  /// Ends a lease, and returns its credit.
  void give_back(Lease& lease) {
    returned_bytes += std::exchange(lease, {})->memory_bytes;
    if (starved.exchange(false)) call();
  }
  /// Runs `change` under the lock, and wakes the owner.
  template <class Change>
  void tell(Change&& change) {
    std::unique_lock lock(mutex);
    change();
    has_news = true;
    const bool wakes = std::exchange(owner_sleeps, false);
    lock.unlock();
    if (wakes) waker->wake();
  }
  void end_with(Errc code) {
    tell([&] { end = end == Errc::kOk ? code : end; });
  }
};

/// Commands of a replica, one behind the other. Their sequences count from 0, without gaps.
struct Commands {
  std::vector<std::byte> bytes;
  std::vector<std::uint32_t> sizes;
};

/// What became of the commands with the sequences [first, end).
struct Verdict {
  std::uint64_t first = 0, end = 0;
  Errc code = Errc::kOk;
  Index index{};  // kOk: they are committed at or below it
};

/// Why a replica stops permanently.
struct Stop {
  ReplicaState cause = ReplicaState::kFailed;
  std::string problem{};
};

/// From a replica to its shard.
struct Reports {
  /// The answer to the start, and to each Orders::restore.
  struct Standing {
    std::optional<segments::TrimPoint> position{};  // nothing: the state is unusable
    int error = 0;                                  // of reading the snapshot
    std::string log_id{};                           // that the store had at the start
  };
  /// The answer to each Orders::snapshot_at.
  struct Written {
    segments::Snapshot snapshot{};
    std::string problem{};     // empty: the file is durable
    std::uint64_t digest = 0;  // 0: none
  };
  std::optional<Standing> standing;
  std::optional<Written> written;
  std::uint64_t reads_asked = 0, snapshots_asked = 0;  // they count up
  std::optional<Stop> stop;                            // the replica has failed
  Index stopped_at;                                    // the last index that it applied
};

/// From a shard to its replica. The replica follows them in this order, with the deliveries before
/// `restore`.
struct Orders {
  std::optional<Stop> stop;
  /// The log continues the reported position.
  struct Follow {
    std::uint32_t version = 0;  // that is active there
    std::string log_id{};
  };
  std::optional<Follow> follow;
  Index snapshot_at;  // 0: none
  struct Restore {
    std::optional<segments::Snapshot> from{};  // nothing: clear the state
    bool verify_first = false;
    std::uint32_t version = 0;  // that is active at the snapshot
  };
  std::optional<Restore> restore;
};

/// The newest state of the group, for its replica.
struct Facts {
  bool leads = false;
  Term term;
  ProducerId producer;  // of the commands
  std::uint64_t reads_answered = 0;
  Index read_index;
  std::uint64_t snapshots_answered = 0;
  Errc snapshot_code = Errc::kOk;
  Index snapshot_index;
  bool operator==(const Facts&) const = default;
};

struct ReplicaPort final : Port {
  // As in ReplicaOptions.
  std::uint64_t snapshot_every = 0, snapshot_every_max = 0;
  static constexpr std::uint64_t kKeepAll = ~std::uint64_t{0};
  std::uint64_t keep_bytes = 0, lag_bytes_max = 0, timeout_ns = 0;
  std::uint32_t version = 0;
  bool clear_foreign_state = false;
  bool (*may_use_reserve)(std::string_view command) = nullptr;
  NodeId replace_from;
  Index replace_index;

  std::atomic<bool> is_full{false};  // this node's disk, or those of a majority if it leads

  // Under the lock.
  Commands commands;
  Reports reports;
  Orders orders;
  Facts facts;
  std::vector<Verdict> verdicts;
  struct Status {
    bool restores = false;
    NodeId leader{};
    Index commit_index{}, first_index{}, snapshot_index{}, differs_index{};
    std::uint32_t active_version = 0;
  } status;
};

}  // namespace sluice::state
