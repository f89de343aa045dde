#include "engine/replica/requests.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "engine/replica/user_code.h"

namespace sluice::replica {
namespace {
constexpr std::size_t kRequestBytes = 128;  // what each request counts, beside its command
}

// --- any thread --------------------------------------------------------------------------------

Errc Requests::admit(std::size_t size_bytes) {
  if (closed_ || port_.end != Errc::kOk) return Errc::kShuttingDown;
  // A command that cannot be sent would hold up all later ones.
  const std::size_t batch_bytes = BatchBuilder::size_for(size_bytes);
  if (batch_bytes > batch_bytes_max_ || batch_bytes > port_.batch_bytes_max) return Errc::kTooLarge;
  const std::uint64_t before = inflight_bytes_;
  if (before > 0 && before + size_bytes + kRequestBytes > inflight_max_) return Errc::kOverloaded;
  inflight_bytes_ += size_bytes + kRequestBytes;
  return Errc::kOk;
}

Errc Requests::add(std::span<const std::byte> bytes, Command&& command) {
  // It would wait for space, and hold up the commands that need none.
  if (port_.may_use_reserve != nullptr && port_.is_full &&
      !port_.may_use_reserve({reinterpret_cast<const char*>(bytes.data()), bytes.size()})) {
    return Errc::kNoSpace;
  }
  if (const Errc refusal = admit(bytes.size()); refusal != Errc::kOk) return refusal;
  port_.commands.bytes.insert(port_.commands.bytes.end(), bytes.begin(), bytes.end());
  port_.commands.sizes.push_back(static_cast<std::uint32_t>(bytes.size()));
  new_commands_.emplace_back(std::move(command)).size_bytes = bytes.size();
  return Errc::kOk;
}

Future<Result<Reply>> Requests::propose(std::span<const std::byte> command) {
  const Promise<Result<Reply>> promise;
  std::unique_lock lock(port_.mutex);
  const Errc refusal = add(command, {.promise = promise});
  lock.unlock();
  refusal == Errc::kOk ? port_.call() : promise.set(fail(refusal));
  return promise.future();
}

void Requests::propose_many(std::span<const std::string_view> commands,
                            AnyReplica::Receiver receiver) {
  SLUICE_CHECK(receiver != nullptr);
  const auto shared = std::make_shared<const AnyReplica::Receiver>(std::move(receiver));
  std::vector<AnyReplica::Outcome> refusals;
  std::unique_lock lock(port_.mutex);
  for (std::size_t i = 0; i < commands.size(); ++i) {
    const Errc refusal =
        add(std::as_bytes(std::span(commands[i])), {.receiver = shared, .position = i});
    if (refusal != Errc::kOk) refusals.push_back({i, fail(refusal)});
  }
  lock.unlock();
  if (refusals.size() < commands.size()) port_.call();
  if (!refusals.empty()) (*shared)(std::move(refusals));
}

void Requests::visit(bool linearizable, AnyReplica::Visitor visitor) {
  Errc refusal = Errc::kOk;
  port_.tell([&] {
    refusal = admit(0);
    if (refusal != Errc::kOk) return;
    new_reads_.push_back({.visitor = std::exchange(visitor, nullptr),
                          .number = linearizable ? ++port_.reports.reads_asked : 0});
  });
  if (refusal != Errc::kOk) return visitor(fail(refusal));
  if (linearizable) port_.call();
}

Future<Result<Index>> Requests::snapshot() {
  const Promise<Result<Index>> promise;
  std::unique_lock lock(port_.mutex);
  const Errc refusal = admit(0);
  if (refusal == Errc::kOk) {
    ++port_.reports.snapshots_asked;
    new_snapshots_.push_back(promise);
  }
  lock.unlock();
  refusal == Errc::kOk ? port_.call() : promise.set(fail(refusal));
  return promise.future();
}

// --- the thread of the machine -----------------------------------------------------------------

void Requests::take(std::uint64_t now_ns) {
  const std::uint64_t deadline_ns = now_ns + port_.timeout_ns;
  facts_ = port_.facts;
  for (Command& command : new_commands_) commands_.push_back(std::move(command));
  for (Read& read : new_reads_) {
    read.deadline_ns = deadline_ns;
    if (read.number == 0) read.index = Index{};
    (read.number == 0 ? stale_reads_ : reads_).push_back(std::move(read));
  }
  snapshots_.insert(snapshots_.end(), new_snapshots_.begin(), new_snapshots_.end());
  for (const state::Verdict& verdict : port_.verdicts) {
    verdict.code == Errc::kOk ? committed_.push_back({verdict, deadline_ns})
                              : failed_.push_back(verdict);
  }
  new_commands_.clear();
  new_reads_.clear();
  new_snapshots_.clear();
  port_.verdicts.clear();
}

Requests::Command* Requests::find(std::uint64_t sequence) {
  if (sequence < first_sequence_ || sequence - first_sequence_ >= commands_.size()) return nullptr;
  Command& command = commands_[sequence - first_sequence_];
  return command.is_open() ? &command : nullptr;
}

Requests::Command* Requests::find(const LogEntry& entry) {
  const bool is_own = entry.producer == facts_.producer && entry.epoch != kNoEpoch;
  return is_own ? find(entry.sequence.value()) : nullptr;
}

void Requests::set_reply(const LogEntry& entry, std::string_view reply) {
  if (Command* const command = find(entry)) command->reply = reply;
}

void Requests::on_applied(std::span<const LogEntry> entries) {
  if (commands_.empty()) return;
  for (const LogEntry& entry : entries) {
    Command* const command = find(entry);
    if (command != nullptr) finish(*command, Reply{entry.index, std::move(command->reply)});
  }
  report_outcomes();
}

/// The room is free before the caller hears of it, so that it can propose again at once.
void Requests::finish(Command& command, Result<Reply> outcome) {
  if (command.receiver != receiver_) {
    report_outcomes();
    receiver_ = command.receiver;
  }
  inflight_bytes_ -= command.size_bytes + kRequestBytes;
  if (command.promise) return std::exchange(command.promise, std::nullopt)->set(std::move(outcome));
  outcomes_.push_back({command.position, std::move(outcome)});
  command.receiver.reset();
}

void Requests::report_outcomes() {
  if (const SharedReceiver receiver = std::exchange(receiver_, nullptr))
    (*receiver)(std::exchange(outcomes_, {}));
}

void Requests::fail_commands(std::uint64_t first, std::uint64_t end, Errc code) {
  for (std::uint64_t sequence = std::max(first, first_sequence_); sequence < end; ++sequence) {
    if (Command* const command = find(sequence)) finish(*command, fail(code));
  }
  report_outcomes();
}

void Requests::finish_first(std::deque<Read>& reads, Result<const StateMachine*> outcome) {
  AnyReplica::Visitor visitor = std::move(reads.front().visitor);
  reads.pop_front();
  inflight_bytes_ -= kRequestBytes;
  visitor(outcome);
}

void Requests::finish_first_snapshot(Result<Index> outcome) {
  const auto promise = std::move(snapshots_.front());
  snapshots_.pop_front();
  ++snapshots_finished_;
  inflight_bytes_ -= kRequestBytes;
  promise.set(outcome);
}

void Requests::settle(const StateMachine* machine, Index applied, std::uint64_t now_ns) {
  for (const state::Verdict& verdict : failed_)
    fail_commands(verdict.first, verdict.end, verdict.code);
  failed_.clear();
  for (; !commands_.empty() && !commands_.front().is_open(); ++first_sequence_)
    commands_.pop_front();
  for (; !committed_.empty(); committed_.pop_front()) {
    const auto& [verdict, deadline_ns] = committed_.front();
    const bool passed = machine != nullptr && applied >= verdict.index;
    if (!passed && now_ns < deadline_ns) break;
    fail_commands(verdict.first, verdict.end, passed ? Errc::kSequenceTooOld : Errc::kTimeout);
  }

  // A read keeps its first index: under load, a replica that lags never reaches the newest one.
  auto read =
      std::ranges::partition_point(reads_, [](const Read& r) { return r.index.has_value(); });
  for (; read != reads_.end() && read->number <= facts_.reads_answered; ++read) {
    read->index = facts_.read_index;
  }
  for (std::deque<Read>* reads : {&stale_reads_, &reads_}) {
    while (!reads->empty()) {
      const Read& first = reads->front();
      const bool is_due = machine != nullptr && first.index && applied >= *first.index;
      if (!is_due && now_ns < first.deadline_ns) break;
      finish_first(*reads, is_due ? Result<const StateMachine*>(machine) : fail(Errc::kTimeout));
    }
  }

  while (snapshots_finished_ < facts_.snapshots_answered) {
    const Errc code = facts_.snapshot_code;
    finish_first_snapshot(code == Errc::kOk ? Result<Index>(facts_.snapshot_index) : fail(code));
  }
}

void Requests::close() {
  std::unique_lock lock(port_.mutex);
  closed_ = true;
  take(/*now_ns=*/0);
  const std::size_t unsent = std::exchange(port_.commands, {}).sizes.size();
  lock.unlock();
  const std::uint64_t end = first_sequence_ + commands_.size();
  const auto end_all = [&] {
    fail_commands(0, end - unsent, Errc::kConnectionLost);
    fail_commands(end - unsent, end, Errc::kShuttingDown);
    while (!reads_.empty()) finish_first(reads_, fail(Errc::kShuttingDown));
    while (!stale_reads_.empty()) finish_first(stale_reads_, fail(Errc::kShuttingDown));
    while (!snapshots_.empty()) finish_first_snapshot(fail(Errc::kShuttingDown));
  };
  // A continuation that throws must not leave the others waiting.
  while (!problem_of(end_all).empty()) {
  }
}

}  // namespace sluice::replica
