// Transactions: the encoding of their commands, and of their records in a snapshot.
#include <span>
#include <utility>

#include "tools/listeners/kafka/state/records.h"
#include "tools/listeners/kafka/state/transactions.h"

namespace sluice::kafka {

static void code(Codec& codec, ProducerName& value) { code_fields(codec, value.id, value.epoch); }

static void code(Codec& codec, LogPoint& value) {
  code_fields(codec, value.offset, value.last_index);
}

static void code(Codec& codec, FoundLog& value) {
  code_fields(codec, value.log, value.end, value.lost_from, value.lost_end, value.shift);
}

static void code(Codec& codec, command::InitTransactions& value) {
  code_fields(codec, value.term, value.id, value.producer, value.timeout_ms);
  if (codec.in(3, kStateFormat)) code(codec, value.user);
}

static void code(Codec& codec, command::AddPartitions& value) {
  code_fields(codec, value.term, value.id, value.producer, value.ends);
}

static void code(Codec& codec, command::AddOffsets& value) {
  code_fields(codec, value.term, value.id, value.producer, value.group, value.offsets,
              value.member_id, value.member_epoch);
}

static void code(Codec& codec, command::EndTransaction& value) {
  code_fields(codec, value.term, value.id, value.producer, value.commits);
  if (codec.in(3, kStateFormat)) code(codec, value.ends_epoch);
}

static void code(Codec& codec, command::JoinTransaction& value) {
  if (!codec.in(3, kStateFormat)) return codec.refuse();
  code_fields(codec, value.id, value.producer, value.ends, value.needs_always_topics);
}

static void code(Codec& codec, command::TimeOut& value) {
  code_fields(codec, value.id, value.number);
}

static void code(Codec& codec, command::Marked& value) {
  code_fields(codec, value.log, value.producer_id, value.number, value.end);
}

static void code(Codec& codec, command::ExpireIds& value) { code(codec, value.before_ms); }

static void code(Codec& codec, command::ForgetAborted& value) {
  code_fields(codec, value.log, value.deleted_end, value.cleaned_end, value.node, value.voters);
}

static void code(Codec& codec, command::RepairTransactions& value) {
  code_fields(codec, value.cluster, value.logs, value.is_last);
}

void code(Codec& codec, command::Transact& value) {
  const std::uint64_t kind = codec.integer(value.step.index(), 1);
  if (!codec.reads()) return std::visit([&](auto& fields) { code(codec, fields); }, value.step);
  if (!decode_kind(codec, kind, value.step)) codec.refuse();
}

// --- snapshots -----------------------------------------------------------------------------------

static void code(Codec& codec, Decision& value) {
  const std::uint64_t number = codec.integer(static_cast<std::uint64_t>(value), 1);
  if (number > static_cast<std::uint64_t>(Decision::kAbort)) return codec.refuse();
  if (codec.reads()) value = static_cast<Decision>(number);
}

template <class First, class Second>
static void code(Codec& codec, std::pair<First, Second>& value) {
  code_fields(codec, value.first, value.second);
}

template <class Key, class Value>
static void code(Codec& codec, std::map<Key, Value>& map) {
  std::vector<std::pair<Key, Value>> entries(map.begin(), map.end());
  code(codec, entries);
  if (codec.reads()) map.insert(entries.begin(), entries.end());
}

static void code(Codec& codec, CommittedOffset& value) {
  code_fields(codec, value.offset, value.metadata);
}

static void code(Codec& codec, Transaction::Part& value) {
  code_fields(codec, value.from, value.marker);
}

static void code(Codec& codec, Transaction::Offset& value) {
  code_fields(codec, value.value, value.added_index);
  code(codec, value.replaced, /*null_from=*/0);
}

static void code(Codec& codec, Transaction& value) {
  code_fields(codec, value.number, value.producer_id, value.started_ms, value.decision,
              value.decided_index, value.parts, value.offsets, value.size_bytes);
}

static void code(Codec& codec, TransactionalId& value) {
  code_fields(codec, value.producer, value.previous, value.timeout_ms, value.active_ms,
              value.last_decision);
}

static void code(Codec& codec, Transactions::Completed& value) {
  code_fields(codec, value.id, value.completed_ms, value.transaction);
}

static void code(Codec& codec, Transactions::Log& value) {
  code_fields(codec, value.deleted_end, value.cleaned_end, value.marked, value.settled_marker,
              value.settled, value.cleaned_ends);
}

void code(Codec& codec, AbortedRange& value) {
  code_fields(codec, value.producer_id, value.first, value.last);
}

namespace {

/// The first byte of a record. Add new kinds at the end.
enum class TransactionRecord : std::uint8_t {
  kId,
  kRunning,
  kLog,
  kRanges,
  kCompleted,
  kFound,
  // Since format 3.
  kUpgraded,
  kUser,
  kUsersId,      // as kId, with the cause of the epoch and the user
  kOffsetEpoch,  // the leader epoch of an offset of a running transaction
};

template <class... Field>
std::string transaction_record(TransactionRecord kind, const Field&... field) {
  Encoded output;
  Codec codec(output, kStateFormat, /*flexible=*/true);
  codec.integer(std::to_underlying(kind), 1);
  code_fields(codec, const_cast<Field&>(field)...);  // writing changes nothing
  return std::move(output.bytes);
}

template <class Field>
Field next_field(Codec& codec) {
  Field field{};
  code(codec, field);
  return field;
}

}  // namespace

void Transactions::write(const std::function<void(std::string)>& add) const {
  using enum TransactionRecord;
  constexpr std::size_t kRecordRangesMax = 10'000;
  if (is_upgraded_) add(transaction_record(kUpgraded));
  for (const auto& user : std::span(ids_.users()).subspan(1))
    add(transaction_record(kUser, user.name));
  for (const auto& [id, owner] : ids_.all()) {
    const auto cause = static_cast<std::int8_t>(owner.cause);
    const bool is_plain = owner.cause == EpochCause::kInit && owner.user == 0;
    add(is_plain ? transaction_record(kId, id, owner)
                 : transaction_record(kUsersId, id, owner, cause, std::uint32_t{owner.user}));
  }
  for (const auto& [id, running] : running_) {
    add(transaction_record(kRunning, id, running));
    for (const auto& [key, offset] : running.offsets) {
      if (offset.value.leader_epoch != -1)
        add(transaction_record(kOffsetEpoch, id, key, offset.value.leader_epoch));
    }
  }
  for (const auto& [group, log] : logs_) {
    add(transaction_record(kLog, group, log));
    std::vector<AbortedRange> ranges;
    for (const AbortedRange& range : log.aborted.all()) {
      ranges.push_back(range);
      if (ranges.size() == kRecordRangesMax)
        add(transaction_record(kRanges, group, std::exchange(ranges, {})));
    }
    if (!ranges.empty()) add(transaction_record(kRanges, group, ranges));
  }
  for (const auto& commit : history_) add(transaction_record(kCompleted, *commit));
  for (const auto& [group, found] : found_) add(transaction_record(kFound, found));
}

bool Transactions::needs_format_3(std::string_view record) {
  return !record.empty() &&
         static_cast<TransactionRecord>(record.front()) >= TransactionRecord::kUpgraded;
}

bool Transactions::read(std::string_view record) {
  using enum TransactionRecord;
  Codec codec(slice_of(record), kStateFormat, /*flexible=*/true);
  const auto kind = static_cast<TransactionRecord>(codec.integer(0, 1));
  if (kind == kUpgraded) {
    is_upgraded_ = true;
  } else if (kind == kUser) {
    (void)ids_.user_named(next_field<std::string>(codec));
  } else if (kind == kId || kind == kUsersId) {
    const auto id = next_field<std::string>(codec);
    auto owner = next_field<TransactionalId>(codec);
    if (kind == kUsersId) {
      owner.cause = static_cast<EpochCause>(codec.integer(0, 1));
      const auto user = next_field<std::uint32_t>(codec);
      if (owner.cause > EpochCause::kTimeOut || user >= ids_.users().size()) return false;
      owner.user = static_cast<std::uint16_t>(user);
    }
    ids_.put(id, owner);
  } else if (kind == kRunning) {
    code(codec, running_[next_field<std::string>(codec)]);
  } else if (kind == kOffsetEpoch) {
    const auto running = running_.find(next_field<std::string>(codec));
    const auto key = next_field<OffsetKey>(codec);
    if (running == running_.end() || !running->second.offsets.contains(key)) return false;
    code(codec, running->second.offsets.at(key).value.leader_epoch);
  } else if (kind == kLog) {
    code(codec, logs_[next_field<GroupId>(codec)]);
  } else if (kind == kRanges) {
    Log& log = logs_[next_field<GroupId>(codec)];
    log.aborted.add(next_field<std::vector<AbortedRange>>(codec));
  } else if (kind == kCompleted) {
    remember(next_field<Completed>(codec));
  } else if (kind == kFound) {
    const auto found = next_field<FoundLog>(codec);
    found_[found.log] = found;
  } else {
    return false;
  }
  return codec.ok() && codec.rest().empty();
}

bool Transactions::finish_reading() {
  for (const auto& [group, log] : logs_) range_count_ += log.aborted.size();
  for (auto& [id, transaction] : running_) {
    const TransactionalId* const owner = find_id(id);
    if (owner == nullptr) return false;
    ids_.charge(id, transaction.size_bytes);
    for (const auto& [key, offset] : transaction.offsets) pending_[key].insert(id);
    for (const auto& [log, part] : transaction.parts) {
      if (part.marker >= 0) continue;
      const OpenTransaction open{id,        owner->producer.epoch, transaction.number,
                                 part.from, transaction.decision,  transaction.started_ms};
      if (!logs_[log].open.emplace(transaction.producer_id, open).second) return false;
      ++transaction.unmarked;
    }
  }
  return true;
}

}  // namespace sluice::kafka
