#include "engine/replica/runner.h"

#include <algorithm>
#include <mutex>
#include <stdexcept>
#include <utility>

#include "engine/replica/entries.h"
#include "engine/replica/snapshot_streams.h"
#include "engine/replica/state_host.h"
#include "engine/replica/user_code.h"
#include "engine/shard/common/mailbox.h"
#include "wire/checksum.h"
#include "wire/control.h"

namespace sluice::replica {
namespace {

constexpr std::uint64_t kCreditBytes = 8u << 20;
constexpr std::uint64_t kDeadlineStepNs = 20'000'000;

std::shared_ptr<state::ReplicaPort> make_port(io::Io& io, GroupId group,
                                              const ReplicaOptions& options) {
  auto port = std::make_shared<state::ReplicaPort>();
  port->group = group;
  port->credit_bytes = std::min(kCreditBytes, options.lag_bytes_max / 2 + 1);
  port->waker = io.make_waker();
  port->snapshot_every = options.snapshot_every;
  port->snapshot_every_max = options.snapshot_every_max;
  port->keep_bytes = options.keep_bytes;
  port->lag_bytes_max = options.lag_bytes_max;
  port->timeout_ns = std::uint64_t{options.timeout_ms} * 1'000'000;
  port->version = options.version;
  port->clear_foreign_state = options.clear_foreign_state;
  port->may_use_reserve = options.may_use_reserve;
  port->replace_from = options.replace_from;
  port->replace_index = options.replace_from != kNoNode ? options.replace_index : Index{};
  return port;
}

std::string problem_with(Errc end) {
  if (end == Errc::kUnknownGroup) return "the group was deleted";
  if (end == Errc::kElsewhere)
    return "the group is placed, and a state machine needs one that is on all nodes (sluice group "
           "set --replicas all)";
  if (end == Errc::kInvalidRequest)
    return "the group holds offsets of consumers; use another group";
  if (end == Errc::kConflict) return "the log of the group is compacted; use another group";
  if (end == Errc::kForbidden)
    return "the group belongs to a writer, to PostgreSQL or to a Kafka topic; use another group";
  if (end != Errc::kTrimmed) return {};
  return "the log was trimmed before the group had a state machine, so no snapshot has those "
         "entries; use another group";
}

}  // namespace

Runner::Runner(io::Io& machine_io, io::Io& writer_io, const Config& config, GroupId group,
               const ReplicaOptions& options, std::unique_ptr<StateMachine> machine)
    : machine_io_(machine_io),
      writer_io_(writer_io),
      cluster_(cluster_id_of(config.cluster_name)),
      paths_{config.data_dir, group},
      machine_(std::move(machine)),
      port_(make_port(machine_io, group, options)),
      writer_waker_(writer_io.make_waker()),
      requests_(*port_, options.inflight_max, config.batch_bytes_max),
      sleeper_(machine_io, *port_->waker) {}

bool Runner::attach(const std::shared_ptr<shard::Mailbox>& mailbox) {
  port_->ring = [mailbox] { mailbox->ring(); };
  return mailbox->attach(port_);
}

void Runner::stop() {
  stopping_ = true;
  port_->end_with(Errc::kShuttingDown);
  writer_waker_->wake();
}

void Runner::detach() {
  frozen_.reset();
  port_->closed = true;
  port_->call();
}

ReplicaStatus Runner::status() const {
  using Phase = ReplicaStatus::Phase;
  const std::lock_guard lock(port_->mutex);
  const state::ReplicaPort::Status& log = port_->status;
  return {.phase = !problem_.empty() ? Phase::kStopped
                   : log.restores    ? Phase::kRestoring
                   : usable_         ? Phase::kRunning
                                     : Phase::kStarting,
          .leader = log.leader,
          .applied_index = Index(applied_),
          .commit_index = log.commit_index,
          .first_index = log.first_index,
          .snapshot_index = log.snapshot_index,
          .problem = problem_,
          .active_version = log.active_version,
          .differs_index = log.differs_index,
          .is_full = port_->is_full};
}

// --- the machine's loop ------------------------------------------------------------------------

void Runner::run_machine() {
  Errc end = Errc::kOk;
  const std::string problem = problem_of([&] {
    position_ = machine_->open();
    report_standing(0, machine_->load_log_id());
    while (end == Errc::kOk) {
      wait_for_news();
      end = follow_news();
    }
  });
  finish(problem.empty() ? problem_with(end) : problem);
}

/// `problem`: empty if the program has stopped the replica or its node.
void Runner::finish(const std::string& problem) {
  {
    const std::lock_guard lock(port_->mutex);
    if (!problem.empty()) port_->reports.stop = state::Stop{cause_, problem};
    port_->reports.stopped_at = Index(applied_);
    problem_ = problem.empty() ? kNodeHasStopped : problem;
  }
  if (!problem.empty()) port_->call();
  stop();
  deliveries_.clear();
  sleeper_.end();
  requests_.close();
  if (!problem.empty()) (void)problem_of([&] { machine_->on_replica_stopped(problem); });
}

void Runner::fail_with(const state::Stop& stop) {
  cause_ = stop.cause;
  throw std::runtime_error(stop.problem);
}

void Runner::wait_for_news() {
  std::unique_lock lock(port_->mutex);
  if (port_->has_news) return;
  port_->owner_sleeps = true;
  lock.unlock();
  sleeper_.sleep(requests_.has_deadlines() ? kDeadlineStepNs : 0);
}

/// Returns why the loop ends, or kOk.
Errc Runner::follow_news() {
  const std::uint64_t now_ns = machine_io_.boot_ns();
  std::unique_lock lock(port_->mutex);
  port_->has_news = port_->owner_sleeps = false;
  std::swap(deliveries_, port_->deliveries);
  const state::Orders orders = std::exchange(port_->orders, {});
  const Errc end = port_->end;
  facts_ = port_->facts;
  requests_.take(now_ns);
  lock.unlock();

  if (orders.stop) fail_with(*orders.stop);
  if (orders.follow) {
    applied_ = position_.index.value();
    activate(orders.follow->version);
    machine_->save_log_id(orders.follow->log_id);
    usable_ = true;
  }
  if (orders.snapshot_at != Index{}) snapshot_at_ = orders.snapshot_at;
  if (usable_ && !stopping_) between_batches();
  for (state::Lease& lease : deliveries_) {
    if (stopping_) return Errc::kShuttingDown;
    apply(*lease);
    port_->give_back(lease);
  }
  deliveries_.clear();
  requests_.settle(usable_ ? machine_.get() : nullptr, position_.index, now_ns);
  if (orders.restore && end == Errc::kOk) restore(*orders.restore);
  return end;
}

/// A call of apply() ends at each entry of the cluster: a term begins with one, and a mark is one.
void Runner::apply(const state::Delivery& delivery) {
  for (const BatchView& batch : delivery.batches) {
    SLUICE_CHECK(batch.first_index() == position_.index.next());
    SLUICE_CHECK(batch.previous_checksum() == position_.checksum);
    const Result<BatchView> plain = decompressor_.plain(batch);
    if (!plain) throw std::runtime_error(codec::explain(batch, plain.error()));
    list_entries(*plain, Index{}, entries_);
    position_ = {batch.last_index(), batch.term(), batch.header_checksum()};
    if (batch.kind() == BatchKind::kData && &batch != &delivery.batches.back()) continue;
    if (!entries_.empty()) machine_->apply(entries_, *this);
    applied_ = position_.index.value();
    requests_.on_applied(entries_);
    entries_.clear();
    decompressor_.clear();
    activate(std::max(active_version_, machine_version_of(batch)));
    between_batches();
  }
}

void Runner::activate(std::uint32_t version) {
  if (version > port_->version) {
    fail_with({ReplicaState::kTooOld, "its machine is too old: it has version " +
                                          std::to_string(port_->version) + ", and version " +
                                          std::to_string(version) +
                                          " is active. Run the newer program"});
  }
  if (std::exchange(active_version_, version) != version) machine_->on_active_version(version);
}

void Runner::between_batches() {
  applied_ = position_.index.value();
  tell_role();
  if (snapshot_at_ != Index{} && position_.index >= snapshot_at_) freeze();
}

void Runner::tell_role() {
  const Term leads = facts_.leads && position_.term == facts_.term ? facts_.term : Term{};
  if (std::exchange(led_, leads) == leads) return;
  machine_->on_role(leads != Term{} ? StateMachine::Role::kLeader : StateMachine::Role::kFollower,
                    facts_.term);
}

void Runner::freeze() {
  snapshot_at_ = {};
  Frozen frozen{machine_->freeze(), position_};
  if (frozen.view == nullptr) throw std::logic_error("freeze() returned no snapshot");
  {
    const std::lock_guard lock(port_->mutex);
    frozen_ = std::move(frozen);
  }
  writer_waker_->wake();
}

void Runner::restore(const state::Orders::Restore& order) {
  usable_ = false;
  activate(order.version);
  await_notices();
  if (!order.from) {
    machine_->clear();
    position_ = {};
    spoiled_ = false;
    return report_standing(0);
  }
  FileReader reader(machine_io_, paths_, *order.from, stopping_);
  if (order.verify_first) reader.verify();
  if (reader.error() == 0) {
    const std::string problem = problem_of([&] { machine_->restore(reader); });
    spoiled_ = reader.error() != 0;
    if (!spoiled_ && !problem.empty()) throw std::runtime_error("restore(): " + problem);
    position_ = reader.position();
  }
  report_standing(reader.error());
}

void Runner::report_standing(int error, std::string log_id) {
  state::Reports::Standing standing{.error = error, .log_id = std::move(log_id)};
  if (!spoiled_) standing.position = to_point(position_);
  {
    const std::lock_guard lock(port_->mutex);
    port_->reports.standing = standing;
  }
  port_->call();
}

// --- the writer's loop -------------------------------------------------------------------------

void Runner::run_writer() {
  Sleeper sleeper(writer_io_, *writer_waker_);
  while (!stopping_) {
    std::unique_lock lock(port_->mutex);
    auto frozen = std::exchange(frozen_, std::nullopt);
    lock.unlock();
    if (!frozen) {
      sleeper.sleep();
      continue;
    }
    auto written = write(std::move(*frozen));
    if (stopping_ && !written.problem.empty()) break;
    lock.lock();
    port_->reports.written = std::move(written);
    lock.unlock();
    port_->call();
  }
  sleeper.end();
}

state::Reports::Written Runner::write(Frozen frozen) {
  state::Reports::Written written{.snapshot = {.origin = cluster_.value(),
                                               .group = paths_.group,
                                               .position = to_point(frozen.position)}};
  // The name is new: a killed process may still have a write to an older file in flight (S34).
  state::SnapshotOutput output(writer_io_, paths_,
                               paths_.temporary(frozen.position.index, writer_io_.random()));
  output.report_to(port_->written_bytes);
  FileWriter writer(writer_io_, output, stopping_);
  written.problem = problem_of([&] {
    std::exchange(frozen.view, nullptr)->write(writer);
    writer.finish(written.snapshot);
    written.digest = writer.digest();
  });
  if (written.problem.empty()) return written;
  // The blocks stay reserved for the next attempt.
  if (state::rename_file(writer_io_, output.path(), paths_.spare()).wait(writer_io_) != 0) {
    state::remove_file(writer_io_, output.path()).wait(writer_io_);
  }
  return written;
}

}  // namespace sluice::replica
