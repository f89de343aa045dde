#include "tools/listeners/etcd/server/backend.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <utility>

#include "tools/listeners/etcd/server/paced_writer.h"
#include "tools/listeners/etcd/store/checks.h"

namespace sluice::etcd::server {
namespace {

constexpr std::size_t kEarlierHistoriesMax = 16;
/// As in etcd, with its default election time-out.
constexpr std::uint32_t kRequestTimeoutMs = 7000;

bool is_compaction(const LogEntry& entry) {
  const std::optional<Command> command = Command::decode(entry.text());
  return command && command->kind == CommandKind::kCompact;
}

ReplicaOptions replica_options(const Options& options) {
  // net::Memory is the limit that counts.
  ReplicaOptions replica{.snapshot_every = options.snapshot_every_bytes,
                         .inflight_max = options.memory_bytes,
                         .keep_bytes = options.snapshot_every_bytes / 4,
                         .timeout_ms = kRequestTimeoutMs,
                         .version = kMachineVersion,
                         .may_use_reserve = may_use_reserve};
  if (!options.snapshot_interval_grows) return replica;
  // So a full store writes at most two bytes of snapshots for a byte of log, whatever its quota.
  replica.snapshot_every_max =
      (options.quota_bytes != 0 ? options.quota_bytes : kQuotaBytesDefault) / 2;
  // The limit is for the whole log: an interval, and as much again during a paced snapshot. A node
  // that fetches a snapshot must not reach it at once.
  replica.lag_bytes_max += 2 * replica.snapshot_every_max;
  return replica;
}

}  // namespace

class Backend::Publisher final : public Machine {
 public:
  Publisher(Backend& backend, const Machine::Options& options)
      : Machine(options), backend_(backend) {}

  void apply(std::span<const Entry> batch, Replies& replies) override {
    std::size_t room_bytes = reply_room_bytes();
    std::size_t begin = 0;
    for (std::size_t at = 0; backend_.has_watches_ && at < batch.size(); ++at) {
      if (!is_compaction(batch[at])) continue;
      if (at > begin) apply_within(batch.subspan(begin, at - begin), replies, room_bytes);
      begin = at;
      const std::lock_guard lock(backend_.mutex_);
      if (backend_.earlier_.size() < kEarlierHistoriesMax)
        backend_.earlier_.push_back(store().history());
    }
    apply_within(batch.subspan(begin), replies, room_bytes);
    std::uint64_t batch_bytes = 0;
    for (const Entry& entry : batch) batch_bytes += entry.data.size();
    *applied_bytes_ += batch_bytes;
  }

  /// A snapshot keeps pace with the log, and a large one ends within the longest interval.
  std::unique_ptr<Snapshot> freeze() override {
    const ReplicaOptions options = replica_options(backend_.options_);
    const std::uint64_t log_bytes = std::max(options.snapshot_every, options.snapshot_every_max);
    std::error_code error;
    const auto space = std::filesystem::space(backend_.options_.data_dir, error);
    const double pace =
        PacedWriter::pace_for(store().size_bytes(), log_bytes, error ? 0 : space.available);
    return Snapshot::of(
        [view = Machine::freeze(), applied_bytes = applied_bytes_, pace](SnapshotWriter& out) {
          PacedWriter paced(out, *applied_bytes, pace);
          view->write(paced);
        });
  }

  /// A published history would keep the old store in memory beside the new one.
  void restore(SnapshotReader& reader) override {
    {
      const std::lock_guard lock(backend_.mutex_);
      backend_.is_restoring_ = true;
      backend_.earlier_.clear();
      backend_.history_ = {};
    }
    Machine::restore(reader);
  }

 private:
  [[nodiscard]] std::size_t reply_room_bytes() const {
    if (!backend_.has_clients_) return kNoReply;
    const std::size_t bytes_max = backend_.options_.memory_bytes;
    const std::size_t used_bytes = backend_.passing_reply_bytes + backend_.unsent_reply_bytes;
    return std::clamp(bytes_max - std::min(used_bytes, bytes_max), kSmallReplyBytes,
                      kResponseBytesMax);
  }

  void on_change() override {
    const bool has_new_leader = std::exchange(seen_term_, store().term()) < store().term();
    if (has_new_leader && (backend_.has_clients_ || leader_changes_ == 0)) ++leader_changes_;
    const StoreFacts facts{.availability = availability(),
                           .revision = store().revision(),
                           .compact_revision = store().view().compact_revision,
                           .term = store().term(),
                           .key_count = store().key_count(),
                           .lease_count = store().leases().size(),
                           .size_bytes = store().size_bytes(),
                           .quota_bytes = store().quota_bytes(),
                           .is_full = store().is_full(),
                           .can_sweep = store().can_sweep(),
                           .limits = store().limits(),
                           .leader_changes = leader_changes_};
    History history = store().history();  // the old one is freed after the lock
    std::unique_lock lock(backend_.mutex_);
    const StoreFacts old = std::exchange(backend_.facts_, facts);
    std::swap(backend_.history_, history);
    backend_.is_restoring_ = false;
    lock.unlock();
    if (backend_.has_watches_ || old.availability != facts.availability) backend_.waker_.wake();
  }

  Backend& backend_;
  std::uint64_t seen_term_ = 0, leader_changes_ = 0;
  const std::shared_ptr<std::atomic<std::uint64_t>> applied_bytes_ =
      std::make_shared<std::atomic<std::uint64_t>>(0);
};

std::string Backend::start(Engine& engine, std::uint64_t members_revision) {
  auto machine = std::make_unique<Publisher>(
      *this, Machine::Options{.node = engine.node().value(),
                              .quota_bytes = options_.quota_bytes,
                              .members_revision = members_revision,
                              .request_bytes_max = options_.request_bytes_max,
                              .txn_ops_max = options_.txn_ops_max,
                              .history = {options_.history_ns, options_.history_revisions},
                              .revision_digits = options_.revision_digits});
  machine_ = machine.get();
  auto replica =
      AnyReplica::start(engine, options_.group, replica_options(options_), std::move(machine));
  if (!replica) return replica.error();
  owned_ = std::move(*replica);
  replica_ = owned_.get();
  return {};
}

void Backend::tick() {
  AnyReplica* const replica = replica_;
  if (replica == nullptr) return;
  if (is_ticking_.exchange(true)) return;
  replica->visit(/*linearizable=*/false, [this](Result<const StateMachine*> usable) {
    is_ticking_ = false;
    if (!usable) return;
    const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
    const std::chrono::nanoseconds time = std::chrono::system_clock::now().time_since_epoch();
    propose_as_leader(machine_->tick(static_cast<std::uint64_t>(now.count()),
                                     static_cast<std::uint64_t>(time.count())));
  });
}

/// A leader that hung still takes itself for the leader. After a linearizable read it knows better.
/// If it hangs again before the command is appended, only the term in pb.Expire protects a lease.
void Backend::propose_as_leader(std::vector<std::string> commands) {
  if (commands.empty()) return;
  replica()->visit(/*linearizable=*/true,
                   [this, term = machine_->led_term(),
                    due = std::move(commands)](Result<const StateMachine*> usable) {
                     if (!usable || machine_->led_term() != term) return;
                     for (const std::string& command : due) (void)replica()->propose(command);
                   });
}

StoreFacts Backend::facts() const {
  const std::lock_guard lock(mutex_);
  StoreFacts facts = facts_;
  // A node that starts does not know the store's limit yet.
  facts.message_bytes_max = std::max(facts.limits.request_bytes, options_.request_bytes_max);
  return facts;
}

std::vector<History> Backend::take_histories() {
  const std::lock_guard lock(mutex_);
  if (!is_restoring_) earlier_.push_back(history_);
  return std::exchange(earlier_, {});
}

}  // namespace sluice::etcd::server
