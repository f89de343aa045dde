#include "tools/listeners/redis/repair/repair.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/listeners/redis/cluster.h"

namespace sluice::redis {
namespace {

using NoteKind = Note::Kind;

constexpr const char* kHeldRefusal =
    "an import is unfinished: cut over, or run 'sluice redis import --abort'";

std::chrono::steady_clock::time_point time_now() { return std::chrono::steady_clock::now(); }

}  // namespace

Repair::Sight Repair::look() const {
  return {context_.host.connected_nodes(), context_.host.nodes_that_claim(context_.group)};
}

Index Repair::append(AnyReplica& replica, Note note) const {
  note.node = context_.own.value();
  Future<Result<Reply>> future = replica.propose(encode(note));
  while (!future.ready()) {
    if (!context_.pause()) return {};
  }
  const Result<Reply> reply = future.get();
  return reply ? reply->index : Index{};
}

void Repair::send(AnyReplica& replica, Note note) {
  if ((sent_ && !sent_->ready()) || time_now() < send_after_) return;
  note.node = context_.own.value();
  sent_ = replica.propose(encode(note));
  send_after_ = time_now() + std::chrono::milliseconds(500);
}

/// A long log takes more than one time-out, and the next replica would have to begin again.
bool Repair::has_read_log(AnyReplica& replica) const {
  while (true) {
    const Index before = replica.status().applied_index;
    Promise<Errc> promise;
    Future<Errc> future = promise.future();
    replica.visit(/*linearizable=*/true,
                  [tell = std::move(promise)](Result<const StateMachine*> machine) {
                    tell.set(machine ? Errc::kOk : machine.error());
                  });
    while (!future.ready()) {
      if (!context_.pause()) return false;
    }
    const Errc code = future.get();
    if (code != Errc::kTimeout || replica.status().applied_index <= before)
      return code == Errc::kOk;
  }
}

// --- a follower --------------------------------------------------------------------------------

Repair::Start Repair::begin() {
  start_ = std::exchange(next_, {});
  is_sound_ = is_replaced_ = has_reported_skipped_ = false;
  awaits_comparison_ = false;
  skipped_ = 0;
  differs_since_.reset();
  sent_.reset();
  return start_;
}

std::string Repair::follow(AnyReplica& replica, const Machine& machine,
                           const ReplicaStatus& status) {
  is_sound_ = awaits_comparison_ = false;
  // A snapshot that was fetched lets the log be trimmed too.
  if (status.snapshot_index > newest_snapshot_) {
    newest_snapshot_ = status.snapshot_index;
    context_.alarms.clear(Alarm::kSnapshotRefused);
    context_.alarms.clear(Alarm::kSnapshotUnchecked);
  }
  if (start_.from != kNoNode && status.snapshot_index < start_.index) {
    if (std::ranges::count(look().ready, start_.from) > 0) return {};
    return fmt::format("node {} no longer serves, and its snapshot has not come",
                       start_.from.value());
  }
  // In this order: the machine reads its own earlier reports before it has caught up.
  const bool has_caught_up = machine.has_caught_up();
  const Roster roster = machine.roster();
  if (has_caught_up) {
    if (std::string why = review_skipped(replica, machine); !why.empty()) return why;
    if (!report_skipped(replica, machine)) return {};
    if (roster.is_held() && roster.owes_answer() && status.leader == context_.own)
      send(replica, {.kind = NoteKind::kRecovered, .text = kHeldRefusal});
  }
  if (roster.equal_rounds() > 0) differing_replacements_ = 0;
  if (roster.differs()) {
    // The patience counts from the end of the primary.
    if (!differs_since_ || roster.source(look().nodes()) != kNoNode) differs_since_ = time_now();
    context_.alarms.raise(Alarm::kDiffers,
                          "this node's data differs from the primary's at the same offset. It "
                          "takes a new snapshot from the primary");
    if (!plan_replacement(replica, machine, NoteKind::kDiffers)) return {};
    ++differing_replacements_;
    return "the data differs";
  }
  if (!has_caught_up || roster.is_checking()) return {};
  is_sound_ = true;
  useless_replacements_ = 0;
  if (start_.from != kNoNode && !std::exchange(is_replaced_, true)) ++context_.alarms.repairs;
  context_.alarms.clear(Alarm::kDiffers);
  context_.alarms.clear(Alarm::kCannotApply);
  // An entry would end an import, and a leader's takeover says the same.
  if (machine.offset() == 0 || status.leader == context_.own) return {};
  awaits_comparison_ = expects_round(roster, status);
  if (roster.must_report(NoteKind::kSound) || (awaits_comparison_ && !roster.has_hurried()))
    send(replica, {.kind = NoteKind::kSound, .value = awaits_comparison_});
  return {};
}

bool Repair::expects_round(const Roster& roster, const ReplicaStatus& status) const {
  if (!context_.compares || roster.is_compared() || !roster.has_other_primary()) return false;
  if (status.is_full || context_.alarms.has(Alarm::kNotCompared)) return false;
  // If clients keep causing differences, rounds at once would replace this node without a pause.
  if (differing_replacements_ >= 2) return false;
  return roster.gets_round().value_or(true);
}

bool Repair::is_candidate(const Machine& machine) const {
  return is_sound_ && !(awaits_comparison_ && machine.roster().source(look().nodes()) != kNoNode);
}

bool Repair::may_take_over(const Machine& machine) const {
  if (start_.skips_errors && !has_reported_skipped_) return false;
  const bool is_overdue = differs_since_ && time_now() - *differs_since_ > context_.patience;
  const Roster roster = machine.roster();
  if (roster.differs() && !differs_since_) return false;  // follow() has not seen it yet
  return roster.may_take_over(look().nodes(), is_overdue);
}

bool Repair::plan_replacement(AnyReplica& replica, const Machine& machine, NoteKind why) {
  // The primary needs the report to hold its replies. Without it, the snapshot helps all the same.
  if (machine.roster().must_report(why)) append(replica, {.kind = why});
  const NodeId source = machine.roster().source(look().nodes());
  if (source == kNoNode || time_now() < replace_after_) return false;
  // This node has taken no snapshot since it knows, so it has none at this index.
  const ReplicaStatus status = replica.status();
  next_ = {source, std::max(status.commit_index, status.applied_index).next()};
  context_.on_notice({Notice::Level::kWarning, "redis_repair",
                      fmt::format("a new snapshot of node {} replaces this node's data, and the "
                                  "log before index {}",
                                  source.value(), next_.index.value())});
  return true;
}

bool Repair::on_cannot_apply(AnyReplica& replica, const Machine& machine, const std::string& why) {
  context_.alarms.raise(
      Alarm::kCannotApply,
      fmt::format("this node's Redis cannot apply the log: {}. It takes a new snapshot from the "
                  "primary. If no node serves, run 'sluice redis recover'",
                  why));
  // Each attempt costs the primary a snapshot. This Redis may be too old for all of them.
  if (start_.from != kNoNode && !machine.has_refused_write()) {
    useless_replacements_ = std::min(useless_replacements_ + 1, 8u);
    replace_after_ = time_now() + std::chrono::seconds(2 << useless_replacements_);
  }
  if (!has_read_log(replica)) return false;
  return plan_replacement(replica, machine, NoteKind::kCannotApply) ||
         plan_recovery(replica, machine, why);
}

// --- the last resort ---------------------------------------------------------------------------

bool Repair::plan_recovery(AnyReplica& replica, const Machine& machine, const std::string& why) {
  const Roster roster = machine.roster();
  if (!roster.owes_answer()) return false;
  std::string refusal = "skipping does not help: " + why;
  if (roster.is_held()) {
    refusal = kHeldRefusal;
  } else if (!start_.skips_errors) {
    if (replica.status().leader != context_.own) return false;
    next_.skips_errors = roster.may_skip(look().nodes());
    if (next_.skips_errors) return true;
    refusal =
        "another node may still have all data, or has not yet read its whole log: try again, or "
        "stop it";
  }
  append(replica, {.kind = NoteKind::kRecovered, .text = refusal});
  return false;
}

std::string Repair::review_skipped(AnyReplica& replica, const Machine& machine) {
  if (!machine.has_skipped()) return {};
  if (machine.roster().is_overtaken()) {
    (void)plan_replacement(replica, machine, NoteKind::kCannotApply);
    return "the recovery has ended, and another node may have the writes that this one has skipped";
  }
  const Skipper::Blocks& unnamed = machine.unnamed_blocks();
  if (unnamed.empty()) return {};
  next_ = start_;
  next_.failing_blocks.insert(unnamed.begin(), unnamed.end());
  return "the recovery has found where writes fail, and must still name them";
}

/// No client sees the data before the log names what it lacks.
bool Repair::report_skipped(AnyReplica& replica, const Machine& machine) {
  if (!start_.skips_errors || has_reported_skipped_) return true;
  for (const SkippedWrite& write : machine.skipped_writes()) {
    const Note note{.kind = NoteKind::kSkipped, .offset = write.offset, .text = write.text};
    if (append(replica, note) == Index{}) return false;
  }
  skipped_ = machine.skipped_count();
  return has_reported_skipped_ = true;
}

// --- the primary -------------------------------------------------------------------------------

void Repair::on_promotion(AnyReplica& replica) {
  // This node's snapshot and the log would give other data than it serves.
  if (start_.skips_errors || differs_since_) (void)replica.snapshot();
  if (differs_since_) context_.alarms.note_changed_data();
  differing_replacements_ = 0;
  is_sound_ = true;
  awaits_comparison_ = false;
  context_.alarms.clear(Alarm::kDiffers);
  context_.alarms.clear(Alarm::kCannotApply);
}

const std::vector<NodeId>& Repair::voters(const Sight& sight) {
  if (time_now() < voters_until_) return voters_;
  voters_until_ = time_now() + std::chrono::seconds(5);
  try {
    voters_ = Cluster(context_.host.client_options(), context_.group, 1000, {}).voters();
  } catch (const Error&) {
    if (voters_.empty()) voters_ = sight.connected;
  }
  return voters_;
}

void Repair::lead(AnyReplica& replica, const Machine& machine) {
  const Roster roster = machine.roster();
  if (roster.owes_answer()) send(replica, {.kind = NoteKind::kRecovered, .value = skipped_});
  const bool compares = context_.compares && !context_.alarms.has(Alarm::kNotCompared);
  if (roster.must_answer(compares)) send(replica, {.kind = NoteKind::kAnswer, .value = compares});
  Roster::Majority majority;
  if (roster.has_bad_report()) {
    const Sight sight = look();
    majority = roster.judge(voters(sight), sight.nodes());
  }
  *holds_ = majority.cannot_apply;
  Alarms& alarms = context_.alarms;
  if (majority.cannot_apply) {
    alarms.raise(Alarm::kHoldsReplies,
                 "no majority can apply the log, so all replies wait until the followers have "
                 "a new snapshot of this node. Do not stop this node");
  } else {
    alarms.clear(Alarm::kHoldsReplies);
  }
  if (majority.needs_repair) {
    alarms.raise(Alarm::kAwaitsMajority,
                 "no majority has this primary's data until the followers have its new "
                 "snapshot. Do not stop this node");
  } else {
    alarms.clear(Alarm::kAwaitsMajority);
  }
}

void Repair::on_end() {
  is_sound_ = awaits_comparison_ = false;
  *holds_ = false;
  context_.alarms.clear(Alarm::kHoldsReplies);
  context_.alarms.clear(Alarm::kAwaitsMajority);
}

}  // namespace sluice::redis
