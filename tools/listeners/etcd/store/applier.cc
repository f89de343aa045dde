#include "tools/listeners/etcd/store/applier.h"

#include <algorithm>
#include <limits>
#include <set>

#include "tools/listeners/etcd/store/checks.h"
#include "tools/listeners/etcd/store/encoding.h"
#include "tools/listeners/etcd/store/revisions.h"
#include "tools/listeners/etcd/store/transaction.h"

namespace sluice::etcd {
namespace {

/// Puts of kCompactRevisionKey may exceed the quota by this much between two compactions.
constexpr std::uint64_t kExemptBytesMax = 1 << 20;
constexpr std::size_t kAnnouncementBytesMax = 8 << 10;
constexpr std::size_t kAnnouncementsMax = 256;

}  // namespace

Status Store::Applier::run() {
  if (facts_.is_importing && command_.kind < CommandKind::kDisarm) return Status::kImporting;
  switch (command_.kind) {
    case CommandKind::kPut:
      return write(store_.scratch_->put);
    case CommandKind::kDeleteRange:
      return write(store_.scratch_->delete_range);
    case CommandKind::kTxn:
      return write(store_.scratch_->txn);
    case CommandKind::kCompact:
      return with(&Applier::compact);
    case CommandKind::kLeaseGrant:
      return with(&Applier::grant);
    case CommandKind::kLeaseRevoke:
      return with(&Applier::revoke);
    case CommandKind::kLeaseKeepAlive:
      return with(&Applier::keep_alive);
    case CommandKind::kLeaseTimeToLive:
      return with(&Applier::time_to_live);
    case CommandKind::kDisarm:
      facts_.is_full = false;
      return Status::kOk;
    case CommandKind::kAnnounce:
      return with(&Applier::announce);
    case CommandKind::kImport:
      return with(&Applier::import_step);
    case CommandKind::kGuarded:
      return run_guarded();
    case CommandKind::kLead:
      return with(&Applier::lead);
    case CommandKind::kExpire:
      return with(&Applier::expire);
  }
  return Status::kMalformed;
}

template <class Message>
Status Store::Applier::with(Status (Applier::*handler)(const Message&)) {
  const std::size_t size_max =
      command_.kind == CommandKind::kImport ? facts_.limits.import_step_bytes() : kRequestBytesMax;
  if (command_.message.size() > size_max) return Status::kRequestTooLarge;
  Message message;
  if (!message.ParseFromArray(command_.message.data(), static_cast<int>(command_.message.size())))
    return Status::kMalformed;
  return (this->*handler)(message);
}

// --- keys ----------------------------------------------------------------------------------------

bool Store::Applier::fits(std::uint64_t bytes) const {
  return bytes == 0 || store_.size_bytes() + bytes <= facts_.quota_bytes;
}

Status Store::Applier::refuse_for_space() {
  facts_.is_full = true;
  return Status::kNoSpace;
}

void Store::Applier::review_alarm() {
  if (fits(facts_.quota_bytes / 20)) facts_.is_full = false;
}

template <class Request>
Status Store::Applier::write(Request& request) {
  Transaction transaction(keyspace(), out_, out_bytes_max_);
  Status status = parse(command_.message, request, facts_.limits);
  if (status != Status::kOk) return status;
  if constexpr (requires { check(request, facts_.limits); }) {
    status = check(request, facts_.limits);
  } else {
    status = check(request);
  }
  if (status == Status::kOk) status = transaction.plan(request);
  if (status != Status::kOk) return status;
  if (!fits(transaction.put_bytes())) {
    const std::uint64_t exempt_bytes = facts_.exempt_bytes + transaction.put_bytes();
    if (!transaction.puts_only_compact_revision() || exempt_bytes > kExemptBytesMax)
      return refuse_for_space();
    facts_.exempt_bytes = exempt_bytes;
  }
  status = transaction.run(request);
  keyspace().end_revision();
  return status;
}

Status Store::Applier::compact(const etcdserverpb::CompactionRequest& request) {
  if (request.revision() <= store_.view().compact_revision) return Status::kCompacted;
  if (request.revision() > store_.revision()) return Status::kFutureRevision;
  keyspace().compact(request.revision());
  facts_.exempt_bytes = 0;
  review_alarm();
  return Status::kOk;
}

// --- leases --------------------------------------------------------------------------------------

/// The time keeps a restored store from reusing an id that clients still know.
LeaseId Store::Applier::unused_lease_id() const {
  std::uint64_t number = entry_.time_ns ^ entry_.index.value() * 0x9E3779B97F4A7C15;
  for (;; ++number) {
    const auto id = static_cast<LeaseId>(number & std::numeric_limits<LeaseId>::max());
    if (id != 0 && store_.leases().find(id) == nullptr) return id;
  }
}

void Store::Applier::renew(LeaseId id, std::int64_t ttl_s) {
  keyspace().put_lease({id, ttl_s, entry_.index.value(), entry_.time_ns});
  store_.promises_.push_back({id, ttl_s, entry_.index.value()});
}

Status Store::Applier::grant(const etcdserverpb::LeaseGrantRequest& request) {
  if (request.ttl() > kLeaseTtlSecondsMax) return Status::kLeaseTtlTooLarge;
  if (store_.leases().find(request.id()) != nullptr) return Status::kLeaseExists;
  if (!fits(Lease::kCostBytes)) return refuse_for_space();
  const LeaseId id = request.id() != 0 ? request.id() : unused_lease_id();
  const std::int64_t ttl_s = std::max(request.ttl(), kLeaseTtlSecondsMin);
  renew(id, ttl_s);
  append_number(out_, 2, id);
  append_number(out_, 3, ttl_s);
  return Status::kOk;
}

Status Store::Applier::revoke(const etcdserverpb::LeaseRevokeRequest& request) {
  if (store_.leases().find(request.id()) == nullptr) return Status::kLeaseNotFound;
  keyspace().revoke(request.id());
  return Status::kOk;
}

Status Store::Applier::keep_alive(const etcdserverpb::LeaseKeepAliveRequest& request) {
  append_number(out_, 2, request.id());
  if (const Lease* const lease = store_.leases().find(request.id())) {
    append_number(out_, 3, lease->ttl_s);
    renew(lease->id, lease->ttl_s);
  }
  return Status::kOk;
}

Status Store::Applier::time_to_live(const etcdserverpb::LeaseTimeToLiveRequest& request) {
  append_number(out_, 2, request.id());
  const Lease* const lease = store_.leases().find(request.id());
  if (lease == nullptr) {
    append_number(out_, 3, -1);
    return Status::kOk;
  }
  // A new leader restarts all timers. So both times come from the clock of the present leader.
  const std::uint64_t since_ns =
      lease->renewed_index > facts_.term_began_index ? lease->renewed_ns : facts_.term_began_ns;
  const std::uint64_t passed_ns = std::max(entry_.time_ns, since_ns) - since_ns;
  const std::uint64_t ttl_ns = static_cast<std::uint64_t>(lease->ttl_s) * kLeaseSecondNs;
  const std::uint64_t left_ns = ttl_ns - std::min(passed_ns, ttl_ns);
  const auto left_s = static_cast<std::int64_t>(left_ns / kLeaseSecondNs);
  // That clock can be set back, and the timers run on a steady one.
  if (left_s > 0) store_.promises_.push_back({lease->id, left_s, lease->renewed_index});
  append_number(out_, 3, left_s);
  append_number(out_, 4, lease->ttl_s);
  if (!request.keys() || out_bytes_max_ == kNoReply) return Status::kOk;
  for (const Record* record : store_.leases().keys_of(lease->id)) {
    if (out_.size() + record->key_bytes > out_bytes_max_) return Status::kResponseTooLarge;
    append_bytes(out_, 5, record->key());
  }
  return Status::kOk;
}

/// The command can land after a renewal. A deposed leader's replica also passes it on to the
/// successor, which has restarted the timers.
Status Store::Applier::expire(const pb::Expire& command) {
  if (facts_.is_importing) return Status::kImporting;
  if (command.term() != 0 && command.term() != facts_.term) return Status::kOk;
  for (const pb::Expire::Lease& overdue : command.leases()) {
    const Lease* const lease = store_.leases().find(overdue.id());
    if (lease != nullptr && lease->renewed_index == overdue.renewed_index())
      keyspace().revoke(overdue.id());
  }
  return Status::kOk;
}

Status Store::Applier::run_guarded() {
  pb::Guarded guard;
  if (!guard.ParseFromArray(command_.message.data(), static_cast<int>(command_.message.size())) ||
      guard.kind() >= static_cast<std::uint32_t>(CommandKind::kDisarm))
    return Status::kMalformed;
  for (const LeaseId id : guard.leases()) {
    for (const pb::Guarded::Range& range : guard.forbidden()) {
      const Record* const record = store_.leases().first_key_from(id, range.key());
      if (record == nullptr) break;
      if (KeyRange{range.key(), range.end()}.contains(record->key())) return Status::kForbiddenKey;
    }
  }
  const Command inner{static_cast<CommandKind>(guard.kind()), command_.origin, guard.message()};
  return Applier(store_, entry_, inner, out_, out_bytes_max_).run();
}

// --- the cluster ---------------------------------------------------------------------------------

Status Store::Applier::announce(const etcdserverpb::Member& member) {
  if (command_.message.size() > kAnnouncementBytesMax) return Status::kRequestTooLarge;
  Members& members = store_.members_;
  if (members.size() >= kAnnouncementsMax && !members.contains(member.id()))
    members.erase(members.begin());
  members[member.id()] = member;
  return Status::kOk;
}

Status Store::Applier::lead(const pb::Lead& command) {
  if (command.log_id().empty() || command.log_id().size() > 255) return Status::kMalformed;
  const RequestLimits limits =
      facts_.limits.with(command.request_bytes_max(), command.txn_ops_max());
  if (!limits.is_valid() || command.revision() > kRevisionMax / 2) return Status::kMalformed;
  facts_.limits = limits;
  facts_.has_short_revisions |= command.marks_short_revisions();
  if (command.quota_bytes() != 0 && command.quota_bytes() != facts_.quota_bytes) {
    facts_.quota_bytes = command.quota_bytes();
    review_alarm();
  }
  if (store_.is_adopted(command.log_id(), command.recoveries())) return Status::kOk;
  if (store_.jumps_when_adopted()) {
    const Revision last = store_.revision();
    keyspace().jump_to(command.revision() > last ? command.revision()
                                                 : long_revision_after(last, entry_.time_ns));
    review_alarm();
  }
  store_.log_id_ = command.log_id();
  facts_.recoveries = command.recoveries();
  return Status::kOk;
}

// --- an import -----------------------------------------------------------------------------------

Status Store::Applier::import_step(const pb::ImportStep& step) {
  if (step.id() == 0) return Status::kMalformed;
  const bool is_current = step.id() == facts_.import_id;
  if (step.action() == pb::ImportStep::BEGIN && !is_current) return begin_import(step);
  const bool is_empty = store_.revision() == 1 && !facts_.is_importing && facts_.import_id == 0;
  if (step.action() == pb::ImportStep::ABORT && is_empty) return Status::kOk;  // a repetition
  if (!is_current) return Status::kImportReplaced;
  // The importer does not know whether its last step was applied, so any sequence aborts.
  if (step.action() == pb::ImportStep::ABORT) {
    if (!facts_.is_importing) return Status::kAlreadyWritten;
    store_.keyspace_ = std::make_unique<Keyspace>();
    facts_.is_importing = false;
    facts_.import_id = 0;
    return Status::kOk;
  }
  if (step.sequence() <= facts_.import_sequence) return Status::kOk;
  if (!facts_.is_importing || step.sequence() != facts_.import_sequence + 1)
    return Status::kImportReplaced;
  if (step.action() == pb::ImportStep::FINISH) {
    keyspace().drop_history();
    facts_.is_importing = false;
    // The timers of the leases start now.
    facts_.term_began_index = entry_.index.value();
    facts_.term_began_ns = entry_.time_ns;
  } else if (const Status status = add_imported(step); status != Status::kOk) {
    return status;
  }
  facts_.import_sequence = step.sequence();
  return Status::kOk;
}

Status Store::Applier::begin_import(const pb::ImportStep& step) {
  if (step.revision() < 1 || step.revision() > kRevisionMax / 2) return Status::kMalformed;
  const bool is_written = store_.revision() > 1 || store_.leases().size() > 0;
  if (is_written && !facts_.is_importing) return Status::kAlreadyWritten;
  store_.keyspace_ = std::make_unique<Keyspace>();
  keyspace().jump_to(step.revision());
  keyspace().drop_history();
  facts_.is_importing = true;
  facts_.import_id = step.id();
  facts_.import_sequence = 0;
  return Status::kOk;
}

Status Store::Applier::add_imported(const pb::ImportStep& step) {
  if (step.action() != pb::ImportStep::ADD) return Status::kMalformed;
  std::uint64_t bytes = 0;
  std::set<LeaseId> added{0};
  for (const pb::ImportStep::Lease& lease : step.leases()) {
    if (lease.ttl_s() > kLeaseTtlSecondsMax) return Status::kLeaseTtlTooLarge;
    if (!added.insert(lease.id()).second || store_.leases().find(lease.id()) != nullptr)
      return Status::kLeaseExists;
    bytes += Lease::kCostBytes;
  }
  std::string_view last_key;
  for (const mvccpb::KeyValue& kv : step.kvs()) {
    if (kv.key() <= last_key || store_.view().keys.find(kv.key()) != nullptr)
      return Status::kDuplicateKey;
    if (kv.create_revision() < 1 || kv.mod_revision() < kv.create_revision() ||
        kv.mod_revision() > store_.view().compact_revision || kv.version() < 1 ||
        kv.version() > kRevisionMax / 2)
      return Status::kMalformed;
    if (!added.contains(kv.lease()) && store_.leases().find(kv.lease()) == nullptr)
      return Status::kLeaseNotFound;
    last_key = kv.key();
    bytes += Record::kOverheadBytes + kv.key().size() + kv.value().size();
  }
  if (!fits(bytes)) return Status::kNoSpace;

  for (const pb::ImportStep::Lease& lease : step.leases())
    renew(lease.id(), std::max(lease.ttl_s(), kLeaseTtlSecondsMin));
  for (const mvccpb::KeyValue& kv : step.kvs()) {
    Record::Owner record = Record::make(kv.key(), kv.value());
    record->mod_revision = kv.mod_revision();
    record->create_revision = kv.create_revision();
    record->version = kv.version();
    record->lease = kv.lease();
    keyspace().load(std::move(record));
  }
  for (const LeaseId id : step.expired()) {
    if (store_.leases().find(id) != nullptr) keyspace().revoke(id);
  }
  return Status::kOk;
}

}  // namespace sluice::etcd
