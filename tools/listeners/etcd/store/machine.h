// The Store as the machine of a replica. Call all functions on the machine's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/replica/state_machine.h"
#include "tools/listeners/etcd/store/auto_compaction.h"
#include "tools/listeners/etcd/store/lease_timers.h"
#include "tools/listeners/etcd/store/revisions.h"
#include "tools/listeners/etcd/store/store.h"

namespace sluice::etcd {

/// For ReplicaOptions::version. A higher one would become active without `sluice upgrade`, and no
/// node could go back. So new commands wait for a feature instead.
inline constexpr std::uint32_t kMachineVersion = 1;

/// A server derives from it, and overrides on_change().
class Machine : public StateMachine {
 public:
  struct Options {
    std::uint32_t node = 0;  // as in Command::origin
    /// It becomes the quota of the store when this node leads. 0: the quota stays.
    std::uint64_t quota_bytes = 0;
    /// MembersOutcome::revision at the start of this node. It shows a `sluice recover`.
    std::uint64_t members_revision = 0;
    /// These become the limits of the store when this node leads. 0: that limit stays.
    std::uint32_t request_bytes_max = 0, txn_ops_max = 0;
    AutoCompaction::Retention history{};
    /// It counts if this node is the first leader after a restore or a recovery.
    RevisionDigits revision_digits = RevisionDigits::kAuto;
  };
  explicit Machine(const Options& options) : options_(options), store_(options.node) {}

  [[nodiscard]] const Store& store() const { return store_; }
  /// Returns kOk, kStarting or kImporting. Unless it is kOk, answer reads of keys and leases with
  /// it, end watches with it, and propose no command of a client but kImport.
  [[nodiscard]] Status availability() const;
  [[nodiscard]] bool leads() const { return leads_; }
  /// Returns the term in which this node leads, as far as it knows. 0: it follows.
  [[nodiscard]] std::uint64_t led_term() const { return leads_ ? term_ : 0; }

  /// Call it every 50 to 100 ms on every node, and propose the commands that it returns. Ignore
  /// their outcomes: a later call repeats what is still needed. It adopts a new or restored store,
  /// expires leases, compacts, and frees compacted records.
  ///
  /// `now_ns` is of a steady clock, and `time_ns` is the time since 1970.
  [[nodiscard]] std::vector<std::string> tick(std::uint64_t now_ns, std::uint64_t time_ns);

  void apply(std::span<const Entry> batch, Replies& replies) override;
  [[nodiscard]] std::unique_ptr<Snapshot> freeze() override;
  void restore(SnapshotReader& reader) override;
  void clear() override;
  void on_role(Role role, Term term) override;
  void save_log_id(std::string_view id) override;

 protected:
  /// A reply of this size is built even if no room is left.
  static constexpr std::size_t kSmallReplyBytes = 1024;
  /// As apply(), but the larger replies together get at most `room_bytes`, and are taken off it.
  /// Precondition: `room_bytes` is kNoReply, or from kSmallReplyBytes to kResponseBytesMax.
  void apply_within(std::span<const Entry> batch, Replies& replies, std::size_t& room_bytes);

  /// Runs after each change of the store or of availability(), before the replies are
  /// delivered.
  virtual void on_change() {}

 private:
  [[nodiscard]] std::uint64_t recoveries() const;
  [[nodiscard]] bool jumps_short() const;
  [[nodiscard]] bool must_lead() const;
  [[nodiscard]] std::string lead_command(std::uint64_t time_ns) const;
  void compact_if_due(std::uint64_t now_ns, std::vector<std::string>& commands);
  void stop_timers();
  void run_timers(std::uint64_t now_ns, std::vector<std::string>& commands);

  Options options_;
  Store store_;
  std::string log_id_;
  std::string reply_;
  bool leads_ = false;
  std::uint64_t term_ = 0;
  std::uint64_t lead_again_ns_ = 0, compact_again_ns_ = 0;
  AutoCompaction compaction_{options_.history};
  bool timers_run_ = false;
  LeaseTimers timers_;
  std::vector<LeasePromise> promises_;  // since the last tick
};

}  // namespace sluice::etcd
