// The state machine of the group: a Ledger, and the Redis that it feeds.
//
// A machine has at most one time as the primary. After that, and after any failure of Redis, it
// only follows the takeovers, and its owner replaces it by a new one.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "engine/notice.h"
#include "engine/replica/state_machine.h"
#include "tools/listeners/redis/child/redis_process.h"
#include "tools/listeners/redis/log/comparison.h"
#include "tools/listeners/redis/log/ledger.h"
#include "tools/listeners/redis/log/replay.h"
#include "tools/listeners/redis/repair/findings.h"
#include "tools/listeners/redis/repair/skipper.h"

namespace sluice::redis {

/// A Redis that has become the primary.
struct Promotion {
  std::uint64_t takeover_id = 0;
  std::uint64_t term = 0;
  std::uint64_t offset = 0;
  RedisProcess::Promoted channels;
  std::shared_ptr<const RedisProcess> server;
  /// While it is true, no reply may leave: no majority can apply the log.
  std::shared_ptr<const std::atomic<bool>> holds_replies{};
};

struct MachineOptions {
  RedisProcessOptions server{};
  NodeId node{};
  std::uint64_t takeover_id = 0;  // it promotes its Redis at this takeover
  bool checks_snapshots = true;
  bool skips_errors = false;  // until it has caught up
  Skipper::Blocks failing_blocks{};
  bool checks_replay = true;  // against the digests in the log
};

class Machine final : public StateMachine,
                      private Ledger::Sink,
                      private Comparison::Redis,
                      private Replay::Redis {
 public:
  /// The reply to an entry that counts.
  static constexpr std::string_view kAccepted = "1";

  /// Several threads call them.
  class Events {
   public:
    virtual ~Events() = default;
    virtual void on_notice(const Notice& notice) = 0;
    virtual void on_server(const std::string& kind) = 0;
    /// 0: this node does not lead.
    virtual void on_leading(Term term) = 0;
    /// The id is 0 after an import.
    virtual void on_takeover(Index era, const Takeover& takeover) = 0;
    virtual void on_promotion(Promotion promotion) = 0;
    /// The result of roster() or of has_caught_up() has changed.
    virtual void on_finding() = 0;
    /// `is_failure`: false if only another takeover has ended this primary.
    virtual void on_end(const std::string& why, bool is_failure) = 0;
  };

  /// The references outlive it.
  Machine(MachineOptions options, Events& events, Alarms& alarms);
  ~Machine() override;

  /// Kills Redis, and so ends a call that blocks. Any thread.
  void abandon();
  /// Any thread.
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  /// True if the log has lost writes that Redis got from a snapshot. That takes a power failure
  /// under a weak fsync policy. Such a Redis is never promoted. Any thread.
  [[nodiscard]] bool is_ahead() const { return is_ahead_; }
  /// As RedisProcess::silence_ms(). Any thread.
  [[nodiscard]] std::uint64_t silence_ms() const {
    const std::lock_guard lock(server_mutex_);
    return server_ ? server_->silence_ms() : 0;
  }
  /// For a read.
  [[nodiscard]] bool is_primary() const { return ledger_.takeover().id == options_.takeover_id; }

  /// Waits until Redis has applied the entries so far. Only that shows that it can. Returns false
  /// if it has failed. The machine's thread.
  [[nodiscard]] bool catch_up();
  // Any thread.
  [[nodiscard]] bool has_caught_up() const { return has_caught_up_; }
  /// True if Redis got data, so that its failure may be that of the snapshot or of the log.
  [[nodiscard]] bool was_fed() const { return was_fed_; }
  [[nodiscard]] bool has_refused_write() const;
  [[nodiscard]] bool takes_snapshot() const { return snapshots_ > 0; }
  [[nodiscard]] Roster roster() const { return findings_.roster(); }
  // Precondition: has_caught_up(), or the machine's thread.
  [[nodiscard]] bool has_skipped() const { return skipped_count_ > 0 || !unnamed_blocks_.empty(); }
  /// Only the first ones are kept.
  [[nodiscard]] const std::vector<SkippedWrite>& skipped_writes() const { return skipped_writes_; }
  [[nodiscard]] std::uint64_t skipped_count() const { return skipped_count_; }
  /// Further writes were skipped in these.
  [[nodiscard]] const Skipper::Blocks& unnamed_blocks() const { return unnamed_blocks_; }

  Position open() override;
  void apply(std::span<const Entry> batch, Replies& replies) override;
  std::unique_ptr<Snapshot> freeze() override;
  void restore(SnapshotReader& reader) override;
  void clear() override;
  void on_role(Role role, Term term) override;
  void on_replica_stopped(std::string_view problem) override;

 private:
  void on_stream(std::string_view bytes) override;
  void on_import(std::span<const Ledger::Chunk> file) override;
  void feed(std::string_view bytes) override;
  void fork(std::uint64_t round, std::uint64_t offset) override;
  void check(const Replay::Round& round) override;
  /// Waits for other forks. Returns nothing if Redis cannot fork at this offset.
  [[nodiscard]] std::optional<Dump> dump_at(std::uint64_t offset);
  void take_note(const Entry& entry);
  /// Gives Redis the bytes that a round holds back.
  void flush_rounds();
  /// Redis starts from the state of the Ledger.
  void begin_replay();

  /// Runs `use` unless the machine has ended. An Error ends it.
  void with_redis(const std::function<void()>& use);
  void end(const std::string& why, bool is_failure);
  void start_redis();
  /// Returns a Redis that has loaded nothing.
  RedisProcess& fresh_redis();
  /// Returns a Redis that has all of the stream so far.
  RedisProcess& fed_redis();
  void feed_skipping();
  /// Call it when the Ledger was replaced.
  void forget_findings();
  void follow_takeover();
  void write_snapshot(const Ledger& frozen, Dump dump, SnapshotWriter& writer);
  void check_load(Index era, const std::function<std::string_view()>& next);

  const MachineOptions options_;
  Events& events_;
  Alarms& alarms_;
  std::optional<Replay> replay_;  // until Redis has caught up
  Comparison comparison_;         // from then on
  std::optional<Skipper> skipper_;
  std::vector<SkippedWrite> skipped_writes_;
  std::uint64_t skipped_count_ = 0;
  Skipper::Blocks unnamed_blocks_;
  bool may_be_asked_to_skip_ = false;
  std::string unsent_;  // of the stream
  bool was_promoted_ = false;

  // Only the machine's thread changes these two, so it reads them without their locks.
  std::mutex ledger_mutex_;  // held while an entry is applied
  std::condition_variable ledger_changed_;
  Ledger ledger_;
  mutable std::mutex server_mutex_;
  std::shared_ptr<RedisProcess> server_;

  std::atomic<std::uint64_t> offset_ = 0;
  std::atomic<bool> has_ended_ = false, is_ahead_ = false;
  std::atomic<bool> has_caught_up_ = false, was_fed_ = false;
  std::atomic<int> snapshots_ = 0;  // that are frozen, and not yet written
  Findings findings_;
};

}  // namespace sluice::redis
