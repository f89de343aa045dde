// The replica of the store, and the facts that its thread publishes for the others.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "engine/replica/replica.h"
#include "tools/listeners/etcd/server/options.h"
#include "tools/listeners/etcd/store/machine.h"

namespace sluice::etcd::server {

struct StoreFacts {
  Status availability = Status::kStarting;
  Revision revision = 1;
  Revision compact_revision = -1;
  std::uint64_t term = 0;
  std::int64_t key_count = 0;
  std::uint64_t lease_count = 0, size_bytes = 0, quota_bytes = 0;
  bool is_full = false;
  bool can_sweep = false;  // Compacted records are still in memory.
  RequestLimits limits{};
  std::uint64_t leader_changes = 0;  // since this node began to serve; its first leader counts
  /// A longer message is refused before it is received.
  std::uint32_t message_bytes_max = kRequestBytesMax;

  /// Returns etcd's dbSize. It is never 0, because etcdctl and etcd's alerts divide by it.
  [[nodiscard]] std::uint64_t db_size_bytes() const {
    return std::max<std::uint64_t>(size_bytes, 1);
  }
};

/// Any thread may call its functions.
class Backend {
 public:
  /// `waker` is used when the availability changes, and after each change while there are watches.
  Backend(io::Waker& waker, const Options& options) : waker_(waker), options_(options) {}

  /// Returns what is wrong, or nothing.
  [[nodiscard]] std::string start(Engine& engine, std::uint64_t members_revision);
  /// Ends all requests to the replica. No other thread may use it any more.
  void stop() { owned_.reset(); }
  /// Returns nullptr before start().
  [[nodiscard]] AnyReplica* replica() const { return replica_; }

  /// Runs the timers of the machine.
  void tick();
  /// Returns true if the machine's thread has not run the last tick() yet.
  [[nodiscard]] bool is_tick_late() const { return is_ticking_; }

  [[nodiscard]] StoreFacts facts() const;
  /// Returns the history as it was before each compaction since the last call, and then the newest
  /// one. So a compaction does not overtake a watch that keeps up. The result is empty while the
  /// store is restored.
  [[nodiscard]] std::vector<History> take_histories();
  void set_has_watches(bool has_watches) { has_watches_ = has_watches; }

  /// Call it before the first command of a client is proposed. The entries until then are those of
  /// other processes, even if they name this node, and the machine builds no responses for them.
  void expect_clients() { has_clients_ = true; }

  /// A large reply must fit into what these leave of Options::memory_bytes. They are the bytes on
  /// their way to the calls, and those in the calls.
  std::atomic<std::size_t> passing_reply_bytes = 0, unsent_reply_bytes = 0;
  /// The commands of clients that have no outcome yet, and those that ended without a reply.
  std::atomic<std::uint64_t> pending_proposals = 0, failed_proposals = 0;

 private:
  class Publisher;
  /// Runs on the machine's thread.
  void propose_as_leader(std::vector<std::string> commands);

  io::Waker& waker_;
  const Options& options_;
  std::atomic<bool> has_clients_ = false, has_watches_ = false, is_ticking_ = false;

  mutable std::mutex mutex_;
  StoreFacts facts_;
  std::vector<History> earlier_;
  History history_;
  bool is_restoring_ = false;

  Machine* machine_ = nullptr;
  std::atomic<AnyReplica*> replica_ = nullptr;
  std::unique_ptr<AnyReplica> owned_;
};

}  // namespace sluice::etcd::server
