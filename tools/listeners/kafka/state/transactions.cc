// Transactions: their steps from the first partition to the last marker.
#include "tools/listeners/kafka/state/transactions.h"

#include <algorithm>

namespace sluice::kafka {
namespace {

/// The memory of a transaction and its elements, without texts. Changing it changes the format.
constexpr std::size_t kTransactionBytes = 256, kPartBytes = 64, kPendingBytes = 192;

}  // namespace

Verdict Transactions::apply(command::Transact& command, const LogEntry& entry, Context& context) {
  is_upgraded_ |= context.format() >= 3;
  const auto take = [&](auto& fields) {
    if constexpr (requires { fields.term; }) {
      if (fields.term != entry.term) return Verdict{ErrorCode::kNotCoordinator};
    }
    return run(fields, Step(entry, context));
  };
  return std::visit(take, command.step);
}

// --- questions -----------------------------------------------------------------------------------

const Transaction* Transactions::find_running(std::string_view id) const {
  const auto found = running_.find(id);
  return found == running_.end() ? nullptr : &found->second;
}

const Transactions::Log& Transactions::partition(GroupId log) const {
  static const Log kUnused;
  const auto found = logs_.find(log);
  return found == logs_.end() ? kUnused : found->second;
}

ErrorCode Transactions::check_owner(std::string_view id, ProducerName producer) const {
  const TransactionalId* const owner = find_id(id);
  // The next epoch can have another producer id.
  if (owner != nullptr && owner->has_ended(producer)) return ErrorCode::kProducerFenced;
  if (owner == nullptr || owner->producer.id != producer.id)
    return ErrorCode::kInvalidProducerIdMapping;
  const bool is_fenced = owner->producer.epoch != producer.epoch || producer.epoch == kRetiredEpoch;
  return is_fenced ? ErrorCode::kProducerFenced : ErrorCode::kNone;
}

ErrorCode Transactions::check_batch(std::string_view id, ProducerName producer, GroupId log) const {
  if (const ErrorCode error = check_owner(id, producer); error != ErrorCode::kNone) return error;
  const Transaction* const open = find_running(id);
  const bool has_it = open && open->decision == Decision::kNone && open->parts.contains(log);
  return has_it ? ErrorCode::kNone : ErrorCode::kInvalidTxnState;
}

std::set<GroupId> Transactions::pending_logs(const std::string& group) const {
  std::set<GroupId> logs;
  for (auto pending = pending_.lower_bound({group, GroupId{}});
       pending != pending_.end() && pending->first.first == group; ++pending)
    logs.insert(pending->first.second);
  return logs;
}

// --- producers -----------------------------------------------------------------------------------

Verdict Transactions::run(command::InitTransactions& init, const Step& step) {
  const TransactionalId* const old = find_id(init.id);
  const std::uint16_t user = ids_.user_named(init.user);
  if (old == nullptr && !has_room_for_id(user)) return {ErrorCode::kPolicyViolation};
  const bool goes_on = old != nullptr && init.producer != ProducerName{};
  const bool is_retry = goes_on && init.producer == old->previous;
  if (goes_on && !is_retry && init.producer != old->producer) return {ErrorCode::kProducerFenced};
  if (const auto running = running_.find(init.id); running != running_.end()) {
    if (running->second.decision != Decision::kNone) return {ErrorCode::kConcurrentTransactions};
    if (is_retry) return {ErrorCode::kProducerFenced};  // the new epoch is in use already
    fence(running, init.producer, step);
    return {ErrorCode::kConcurrentTransactions};
  }
  if (is_retry && old->producer.epoch != kRetiredEpoch)
    return {ErrorCode::kNone, old->producer.id, old->producer.epoch};

  const Verdict next = successor_of(old != nullptr ? old->producer : ProducerName{}, step);
  if (next.error != ErrorCode::kNone) return next;
  ids_.put(init.id, {.producer = {next.producer_id, next.producer_epoch},
                     .previous = init.producer,
                     .timeout_ms = init.timeout_ms,
                     .active_ms = step.time_ms,
                     .user = user});
  return next;
}

Verdict Transactions::successor_of(ProducerName last, const Step& step) {
  if (last == ProducerName{} || last.epoch >= kRetiredEpoch - 1) return step.context.new_producer();
  return {ErrorCode::kNone, last.id, static_cast<std::int16_t>(last.epoch + 1)};
}

Verdict Transactions::end_epoch(const std::string& id, EpochCause cause, const Step& step) {
  TransactionalId owner = ids_.at(id);
  const Verdict next = successor_of(owner.producer, step);
  if (next.error != ErrorCode::kNone) return next;
  owner.previous = std::exchange(owner.producer, {next.producer_id, next.producer_epoch});
  owner.cause = cause;
  owner.active_ms = step.time_ms;
  ids_.put(id, owner);
  return next;
}

/// Only `successor` can get the new epoch.
void Transactions::fence(Running::iterator running, ProducerName successor, const Step& step) {
  TransactionalId owner = ids_.at(running->first);
  ++owner.producer.epoch;
  owner.previous = successor;
  owner.cause = EpochCause::kInit;
  ids_.put(running->first, owner);
  decide(running, Decision::kAbort, step);
}

Verdict Transactions::run(command::TimeOut& late, const Step& step) {
  const auto running = running_.find(late.id);
  if (running == running_.end() || running->second.number != late.number ||
      running->second.decision != Decision::kNone)
    return {ErrorCode::kInvalidTxnState};
  if (is_upgraded_ && end_epoch(late.id, EpochCause::kTimeOut, step).error == ErrorCode::kNone) {
    decide(running, Decision::kAbort, step);
  } else {
    fence(running, ProducerName{}, step);
  }
  return {};
}

/// A coordinator that has not seen the upgrade yet may name a later time.
Verdict Transactions::run(command::ExpireIds& expire, const Step& step) {
  ids_.expire(is_upgraded_ ? std::min(expire.before_ms, step.time_ms - kIdleMs) : expire.before_ms,
              [this](const std::string& id) { return running_.contains(id); });
  return {};
}

// --- an open transaction -------------------------------------------------------------------------

void Transactions::charge(Running::iterator running, std::size_t bytes) {
  running->second.size_bytes += static_cast<std::int64_t>(bytes);
  ids_.charge(running->first, static_cast<std::int64_t>(bytes));
}

Transactions::Log& Transactions::change(GroupId log) {
  changed_.insert(log);
  return logs_[log];
}

Verdict Transactions::run(command::AddPartitions& add, const Step& step) {
  if (const ErrorCode error = check_owner(add.id, add.producer); error != ErrorCode::kNone)
    return {error};
  if (const Transaction* const last = find_running(add.id);
      last && last->decision != Decision::kNone)
    return {ErrorCode::kConcurrentTransactions};
  if (!has_room_to_run(add.id)) return {ErrorCode::kPolicyViolation};
  if (const ErrorCode error = check_partitions(add.ends, step.context); error != ErrorCode::kNone)
    return {error};
  found_.clear();  // an unfinished repair has left ends that get old from now on
  const auto [running, is_new] =
      running_.try_emplace(add.id, Transaction{step.index, add.producer.id, step.time_ms});
  Transaction& transaction = running->second;
  if (is_new) charge(running, kTransactionBytes + add.id.size());
  for (const auto& [log, end] : add.ends) {
    // `end` can be old. An aborted range from there could cover the producer's last commit.
    const std::int64_t from = std::max(end, partition(log).marked.offset);
    if (!transaction.parts.try_emplace(log, Transaction::Part{from}).second) continue;
    change(log).open[add.producer.id] = {add.id, add.producer.epoch, transaction.number, from};
    change(log).open[add.producer.id].started_ms = transaction.started_ms;
    ++transaction.unmarked;
    charge(running, kPartBytes + add.id.size());
  }
  return {};
}

Verdict Transactions::run(command::JoinTransaction& join, const Step& step) {
  if (const TransactionalId* const owner = find_id(join.id);
      owner != nullptr && owner->has_timed_out(join.producer))
    return {ErrorCode::kTransactionAbortable};
  const auto is_weak = [&](const LogOffset& end) {
    const Topic* const topic = step.context.topic_of(end.log);
    return topic != nullptr && !topic->is_always();
  };
  if (join.needs_always_topics && std::ranges::any_of(join.ends, is_weak))
    return {ErrorCode::kPolicyViolation};
  command::AddPartitions add{Term{}, std::move(join.id), join.producer, std::move(join.ends)};
  return run(add, step);
}

Verdict Transactions::run(command::AddOffsets& add, const Step& step) {
  // The coordinator has seen the transaction open, and its time-out was already on the way.
  if (const TransactionalId* const owner = find_id(add.id);
      owner != nullptr && owner->has_timed_out(add.producer))
    return {ErrorCode::kIllegalGeneration};
  if (const ErrorCode error = check_owner(add.id, add.producer); error != ErrorCode::kNone)
    return {error};
  const auto running = running_.find(add.id);
  if (running == running_.end() || running->second.decision != Decision::kNone)
    return {ErrorCode::kInvalidTxnState};
  Transaction& transaction = running->second;
  if (const ErrorCode error = step.context.admit(add); error != ErrorCode::kNone) return {error};
  if (!has_room_to_run(add.id) || transaction.offsets.size() + add.offsets.size() > kOffsetsMax)
    return {ErrorCode::kInvalidCommitOffsetSize};
  for (auto& [log, offset, metadata, epoch] : add.offsets) {
    if (!step.context.has_partition(log)) continue;
    const OffsetKey key{add.group, log};
    if (pending_[key].insert(add.id).second)
      charge(running, kPendingBytes + add.group.size() + add.id.size());
    Transaction::Offset& pending = transaction.offsets[key];
    charge(running, metadata.size() - std::min(metadata.size(), pending.value.metadata.size()));
    pending = {{offset, std::move(metadata), epoch}, step.index};
  }
  return {};
}

void Transactions::drop_pending(const std::string& id, const OffsetKey& key) {
  const auto pending = pending_.find(key);
  pending->second.erase(id);
  if (pending->second.empty()) pending_.erase(pending);
}

void Transactions::supersede(const std::string& group, GroupId log, std::int64_t index) {
  if (pending_.empty()) return;
  const OffsetKey key{group, log};
  const auto pending = pending_.find(key);
  if (pending == pending_.end()) return;
  for (const std::string& id : std::set(pending->second)) {
    auto& offsets = running_.at(id).offsets;
    if (offsets.at(key).added_index >= index) continue;
    offsets.erase(key);
    drop_pending(id, key);
  }
}

// --- its end -------------------------------------------------------------------------------------

Verdict Transactions::run(command::EndTransaction& end, const Step& step) {
  if (const TransactionalId* const owner = find_id(end.id);
      owner != nullptr && owner->has_ended(end.producer))
    return repeat_end(end);
  if (const ErrorCode error = check_owner(end.id, end.producer); error != ErrorCode::kNone)
    return {error};
  const Decision wanted = end.commits ? Decision::kCommit : Decision::kAbort;
  const auto running = running_.find(end.id);
  const bool is_open = running != running_.end() && running->second.decision == Decision::kNone;
  // An abort ends the epoch also without a transaction, because a batch may be about to open one.
  if (!is_open && (end.commits || !end.ends_epoch)) {
    const TransactionalId& owner = ids_.at(end.id);
    const Decision made =
        running != running_.end() ? running->second.decision : owner.last_decision;
    // The decision may be that of an earlier epoch. Then this one has nothing to commit.
    const bool is_earlier = end.ends_epoch && owner.cause != EpochCause::kInit;
    if (made != wanted || is_earlier) return {ErrorCode::kInvalidTxnState};
  }
  const EpochCause cause = end.commits ? EpochCause::kCommit : EpochCause::kAbort;
  const Verdict verdict = end.ends_epoch ? end_epoch(end.id, cause, step) : Verdict{};
  if (is_open && verdict.error == ErrorCode::kNone) decide(running, wanted, step);
  return verdict;
}

/// It changes nothing, so a late request cannot end the next transaction. The repetition can have
/// the older protocol: Flink resumes a commit with a producer that has not asked for the features.
Verdict Transactions::repeat_end(const command::EndTransaction& end) const {
  const TransactionalId& owner = ids_.at(end.id);
  if (const Transaction* const next = find_running(end.id);
      next != nullptr && next->decision == Decision::kNone)
    return {ErrorCode::kProducerFenced};
  if (end.commits == (owner.cause == EpochCause::kCommit))
    return {ErrorCode::kNone, owner.producer.id, owner.producer.epoch};
  if (owner.cause != EpochCause::kTimeOut) return {ErrorCode::kInvalidTxnState};
  return {end.ends_epoch ? ErrorCode::kTransactionAbortable : ErrorCode::kProducerFenced};
}

void Transactions::decide(Running::iterator running, Decision decision, const Step& step) {
  Transaction& transaction = running->second;
  transaction.decision = decision;
  transaction.decided_index = step.index;
  for (const auto& [log, part] : transaction.parts) {
    if (part.marker < 0) change(log).open.at(transaction.producer_id).decision = decision;
  }
  complete_if_marked(running, step);
}

Verdict Transactions::run(command::Marked& marked, const Step& step) {
  const auto& all = partition(marked.log).open;
  const auto open = all.find(marked.producer_id);
  if (open == all.end() || open->second.number != marked.number) return {};  // a repetition
  if (open->second.decision == Decision::kNone || marked.end.offset <= 0)
    return {ErrorCode::kInvalidRequest};
  const auto running = running_.find(open->second.id);
  Transaction& transaction = running->second;
  Log& log = change(marked.log);
  log.open.erase(open);
  if (marked.end.offset > log.marked.offset) log.marked = marked.end;
  transaction.parts.at(marked.log).marker = marked.end.offset - 1;
  --transaction.unmarked;
  if (transaction.decision == Decision::kAbort) abort_part(transaction, marked.log);
  complete_if_marked(running, step);
  return {};
}

void Transactions::abort_part(const Transaction& transaction, GroupId log) {
  const auto [from, marker] = transaction.parts.at(log);
  if (from >= marker || !logs_.contains(log)) return;
  change(log).aborted.add({transaction.producer_id, from, marker});
  ++range_count_;
}

/// The offsets wait for the markers: whoever continues from them must be able to read the records.
void Transactions::complete_if_marked(Running::iterator running, const Step& step) {
  if (running->second.decision == Decision::kNone || running->second.unmarked > 0) return;
  Completed done{running->first, step.time_ms, std::move(running->second)};
  running_.erase(running);
  Transaction& transaction = done.transaction;
  ids_.charge(done.id, -transaction.size_bytes);
  TransactionalId owner = ids_.at(done.id);
  owner.last_decision = transaction.decision;
  owner.active_ms = step.time_ms;
  ids_.put(done.id, owner);
  for (const auto& [key, offset] : transaction.offsets) drop_pending(done.id, key);
  if (transaction.decision == Decision::kAbort) return;
  for (auto& [key, offset] : transaction.offsets) {
    supersede(key.first, key.second, offset.added_index);
    offset.replaced = step.context.exchange(key, offset.value);
    if (offset.replaced) offset.replaced->leader_epoch = -1;  // a snapshot does not have it
    if (offset.replaced) transaction.size_bytes += std::ssize(offset.replaced->metadata);
  }
  remember(std::move(done));
}

// --- deletions -----------------------------------------------------------------------------------

Verdict Transactions::run(command::ForgetAborted& forget, const Step&) {
  if (!logs_.contains(forget.log) || forget.voters.empty()) return {};
  Log& log = change(forget.log);
  auto reported = std::exchange(log.cleaned_ends, {});
  reported[forget.node] = forget.cleaned_end;
  std::int64_t cleaned_end = kNoOffsetLimit;
  for (const std::uint32_t node : forget.voters)
    cleaned_end = std::min(cleaned_end, log.cleaned_ends[node] = reported[node]);
  log.cleaned_end = std::max(log.cleaned_end, cleaned_end);
  log.deleted_end = std::max(log.deleted_end, forget.deleted_end);
  range_count_ -= log.aborted.size();
  log.aborted.drop_below(std::max(log.cleaned_end, log.deleted_end));
  range_count_ += log.aborted.size();
  return {};
}

void Transactions::drop_partitions(const LogEntry& entry, Context& context) {
  std::erase_if(logs_, [&](const auto& of) {
    if (context.has_partition(of.first)) return false;
    for (const auto& [producer, open] : of.second.open) --running_.at(open.id).unmarked;
    range_count_ -= of.second.aborted.size();
    changed_.insert(of.first);
    return true;
  });
  const auto is_gone = [&](const auto& of) { return !context.has_partition(of.first.second); };
  std::erase_if(pending_, is_gone);
  for (auto running = running_.begin(); running != running_.end();) {
    std::erase_if(running->second.parts, [&](const auto& of) { return !logs_.contains(of.first); });
    std::erase_if(running->second.offsets, is_gone);
    complete_if_marked(running++, Step(entry, context));
  }
}

}  // namespace sluice::kafka
