#include "tools/listeners/etcd/store/machine.h"

#include <algorithm>
#include <utility>

#include "tools/listeners/etcd/proto/store.pb.h"

namespace sluice::etcd {

/// `sluice recover` and `sluice salvage` raise the revision to the next multiple of 65,536.
/// Ordinary changes that reach such a multiple look the same.
std::uint64_t Machine::recoveries() const { return options_.members_revision >> 16; }

Status Machine::availability() const {
  if (log_id_.empty() || !store_.is_adopted(log_id_, recoveries())) return Status::kStarting;
  return store_.is_importing() ? Status::kImporting : Status::kOk;
}

bool Machine::jumps_short() const {
  return availability() == Status::kStarting && store_.jumps_when_adopted() &&
         takes_short_clock(options_.revision_digits, store_.has_short_revisions());
}

bool Machine::must_lead() const {
  if (!store_.has_short_revisions()) return true;
  const RequestLimits limits = store_.limits();
  if (limits.with(options_.request_bytes_max, options_.txn_ops_max) != limits) return true;
  return availability() == Status::kStarting || store_.term() != term_ ||
         (options_.quota_bytes != 0 && options_.quota_bytes != store_.quota_bytes());
}

std::string Machine::lead_command(std::uint64_t time_ns) const {
  pb::Lead lead;
  lead.set_log_id(log_id_);
  lead.set_recoveries(recoveries());
  lead.set_quota_bytes(options_.quota_bytes);
  lead.set_request_bytes_max(options_.request_bytes_max);
  lead.set_txn_ops_max(options_.txn_ops_max);
  lead.set_marks_short_revisions(true);
  // A leader has applied all earlier terms, so its store is the one that this command meets.
  if (jumps_short())
    lead.set_revision(short_revision_after(store_.revision(), time_ns).value_or(0));
  return Command{.kind = CommandKind::kLead, .message = lead.SerializeAsString()}.encode();
}

void Machine::compact_if_due(std::uint64_t now_ns, std::vector<std::string>& commands) {
  if (availability() != Status::kOk) return;  // An import that is aborted takes its revision back.
  const Revision revision = compaction_.advance(store_.revision(), now_ns);
  if (!leads_ || revision == 0 || revision <= store_.view().compact_revision ||
      now_ns < compact_again_ns_)
    return;
  compact_again_ns_ = now_ns + kLeaseSecondNs;
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  commands.push_back(
      Command{.kind = CommandKind::kCompact, .message = request.SerializeAsString()}.encode());
}

std::vector<std::string> Machine::tick(std::uint64_t now_ns, std::uint64_t time_ns) {
  constexpr int kSweepsMax = 16;  // a few milliseconds
  int sweeps = 0;
  while (sweeps < kSweepsMax && store_.sweep()) ++sweeps;
  if (sweeps > 0) on_change();  // an older copy of the history would keep the memory

  std::vector<std::string> commands;
  compact_if_due(now_ns, commands);
  if (!leads_ || log_id_.empty()) return commands;
  if (must_lead() && now_ns >= lead_again_ns_) {
    commands.push_back(lead_command(time_ns));
    lead_again_ns_ = now_ns + kLeaseSecondNs;
  }
  // TimeToLive counts from the term's first command, so no timer may start before it.
  if (availability() == Status::kOk && store_.term() == term_) run_timers(now_ns, commands);
  return commands;
}

void Machine::run_timers(std::uint64_t now_ns, std::vector<std::string>& commands) {
  const Leases& leases = store_.leases();
  if (!std::exchange(timers_run_, true)) {
    for (const Lease& lease : leases.list())
      timers_.keep({lease.id, lease.ttl_s, lease.renewed_index}, now_ns);
  }
  for (const LeasePromise& promise : std::exchange(promises_, {})) timers_.keep(promise, now_ns);
  timers_.prune(leases);
  std::string command = timers_.expire(leases, now_ns, term_);
  if (!command.empty()) commands.push_back(std::move(command));
}

void Machine::stop_timers() {
  timers_run_ = false;
  timers_ = {};
  promises_.clear();
}

void Machine::apply(std::span<const Entry> batch, Replies& replies) {
  std::size_t room_bytes = kResponseBytesMax;
  apply_within(batch, replies, room_bytes);
}

void Machine::apply_within(std::span<const Entry> batch, Replies& replies,
                           std::size_t& room_bytes) {
  // A sweep frees up to 1,024 events, so this outruns the writes.
  constexpr std::size_t kEntriesPerSweep = 256;
  constexpr std::size_t kKeptReplyBytesMax = 4 << 20;
  for (std::size_t i = 0; i < batch.size(); ++i) {
    store_.apply(batch[i], reply_, room_bytes);
    replies.set(batch[i], reply_);
    if (reply_.size() > kSmallReplyBytes)
      room_bytes -= std::min(reply_.size(), room_bytes - kSmallReplyBytes);
    if (timers_run_ && store_.is_importing()) stop_timers();
    if (i % kEntriesPerSweep == 0) store_.sweep();
  }
  if (reply_.capacity() > kKeptReplyBytesMax) std::string().swap(reply_);
  const std::vector<LeasePromise> promises = store_.take_promises();
  if (timers_run_) promises_.insert(promises_.end(), promises.begin(), promises.end());
  on_change();
}

std::unique_ptr<Snapshot> Machine::freeze() { return store_.freeze(); }

void Machine::restore(SnapshotReader& reader) {
  stop_timers();
  store_.restore(reader);
  on_change();
}

void Machine::clear() {
  stop_timers();
  compaction_ = AutoCompaction(options_.history);
  store_.clear();
  on_change();
}

void Machine::on_role(Role role, Term term) {
  leads_ = role == Role::kLeader;
  term_ = term.value();
  lead_again_ns_ = 0;
  stop_timers();
}

void Machine::save_log_id(std::string_view id) {
  log_id_ = id;
  on_change();
}

}  // namespace sluice::etcd
