"""Bugs in Kafka's coordinators, their state, the partition leaders and the fetch sessions."""

from detectors import NamedTest, Seeds
from entry import Bug, described

STATE, MEMBERS = "tools/listeners/kafka/state/state.cc", "tools/listeners/kafka/groups/membership.cc"
COORDINATOR, OFFSETS = "tools/listeners/kafka/groups/coordinator.cc", "tools/listeners/kafka/groups/offsets.cc"
STORED, ROUNDS = "tools/listeners/kafka/state/members.cc", "tools/listeners/kafka/groups/consumer_group.cc"
STEPS, ASSIGNOR = "tools/listeners/kafka/groups/reconciliation.cc", "tools/listeners/kafka/groups/assignor.cc"
TRANSACTIONS, REPAIR, RANGES, PENDING, GATE, REQUESTS = (f"tools/listeners/kafka/{name}.cc" for name in (
    "state/transactions", "state/transaction_repair", "state/aborted_ranges", "groups/pending_offsets", "transactions/gate",
    "transactions/coordinator"))
SESSIONS = "tools/listeners/kafka/data/fetch_session.cc"
PRODUCERS = "tools/listeners/kafka/data/producer_state.cc"
ADMISSION = "tools/listeners/kafka/transactions/admission.h"
ADMITS = NamedTest("APartitionJoinsOnlyIfItAndTheStateStayDurable")
REMEMBERS = NamedTest("TheDemandsOfATopicAreRememberedUntilTheyHaveEnded")
SIMULATION_OF = {
    SESSIONS: "fetch",
    PRODUCERS: "producer",
    **dict.fromkeys((STATE, MEMBERS, COORDINATOR, OFFSETS), "group"),
    **dict.fromkeys((STORED, ROUNDS, STEPS, ASSIGNOR), "consumer"),
    **dict.fromkeys((TRANSACTIONS, REPAIR, RANGES, PENDING, GATE, REQUESTS), "transaction"),
}


def bug(what: str, file: str, old: str, new: str) -> Bug:
    return described(what, Seeds(f"kafka_{SIMULATION_OF[file]}_simulation", "{first} {last}", 1000), file, old, new)


BUGS = [
    bug("a deposed coordinator commits", STATE, "if (term != Term{} && term != entry.term)", "if (entry.term < term)"),
    bug("an operator moves the offsets of running members", STATE, "term == Term{} && is_in_use", "false && is_in_use"),
    bug("a member of an old generation commits", MEMBERS, "if (generation != generation_)", "if (generation > generation_)"),
    bug("an assignment is given out although it was not stored", MEMBERS,
        "  if (error != ErrorCode::kNone) {\n    for (auto& [id, member]", "  if (false) {\n    for (auto& [id, member]"),
    bug("a failover in a rebalance fences a static member", MEMBERS, "!owner_id.empty() && !is_newer_id(id, owner_id)",
        "!owner_id.empty() && (!is_newer_id(id, owner_id) || true)"),
    bug("a restart hides the second round of a cooperative rebalance", MEMBERS,
        "return std::ranges::includes(assigned_partitions(assignment), owned_partitions(before));", "return true;"),
    bug("the end of the last member is stored only once", MEMBERS, "phase_ends_ms_ = now_ms + kStoreAgainMs;", "return;"),
    bug("a new coordinator forgets the members", COORDINATOR, "if (!stored.generation.members.empty())", "if (false)"),
    bug("a deposed coordinator leaves requests open", COORDINATOR, "group.members.resign();", "(void)group;"),
    bug("a commit with an unknown outcome is acknowledged", OFFSETS,
        "if (error == ErrorCode::kMessageTooLarge) error = ErrorCode::kInvalidCommitOffsetSize;",
        "if (error == ErrorCode::kCoordinatorNotAvailable) error = ErrorCode::kNone;"),
    bug("a first sequence is accepted at once", PRODUCERS, " && lowest_.is_resent;", ";"),
    bug("a resent batch passes an older one", PRODUCERS, "if (is_lower || ", "if (false || "),
    bug("a forgotten producer begins anywhere", PRODUCERS, "if (may_be_forgotten) return Step::kForgotten;", ""),
    bug("a gap behind a refused batch is out of order", PRODUCERS, "is_behind_another ? Step::kSendAgain", "false ? Step::kSendAgain"),
    bug("nothing was refused before a node's first batch", PRODUCERS, "kNoEpoch ? 1 : 0;", "kNoEpoch ? 0 : 0;"),
    bug("a batch of long ago blocks its producer", PRODUCERS, "now_ms >= lowest_.seen_ms + kResendMs", "false"),
    bug("a session forgets records that did not fit", SESSIONS, "fails || entry.fetch_offset != result.high_watermark",
        "fails || has_records"),
    bug("a session does not notice other rights", SESSIONS, "is_same(view_, view) && is_same(caller_, caller)",
        "is_same(view_, view)"),
    bug("a session hides the end of an error", SESSIONS, "fails ? -1 : result.high_watermark", "result.high_watermark"),
    bug("the first partitions of a session starve the others", SESSIONS, "if (has_records) entry.turn_ = ++turns_;", ""),
    bug("a session goes on after a lost answer", SESSIONS, "request.session_epoch != session->epoch_",
        "request.session_epoch > session->epoch_"),
    bug("a partition is assigned before its release", STEPS, "if (owned_.insert(log).second)",
        "if (owned_.insert(log); !std::ranges::binary_search(logs_of(member.assigned), log))"),
    bug("a heartbeat without a report releases partitions", STEPS, "if (!request.topics) return false;", "if (!request.topics) return true;"),
    bug("a new coordinator forgets the partitions that are being revoked", ROUNDS,
        "for (const OwnedPartition& partition : member.revoking) owned_.insert(partition.log);", ""),
    bug("a heartbeat is answered although its round was not stored", ROUNDS, "error == ErrorCode::kNone ? heartbeat.response : failure",
        "error == ErrorCode::kNotCoordinator ? failure : heartbeat.response"),
    bug("a change is stored that was computed from older members", STORED, "store.revision != old.revision", "false"),
    bug("a deposed coordinator expires members", STORED, "if (store.term != entry.term) return {ErrorCode::kNotCoordinator};",
        "store.term = entry.term;"),
    bug("a member commits a partition that it has released", STORED, "if (commit_epoch >= epoch) return commit_epoch == epoch;",
        "if (commit_epoch <= epoch) return true;"),
    bug("a new target raises no epoch", STEPS, "needs_epoch_ |= *target != member.target;", ""),
    bug("a lost answer fences a member", ROUNDS, "request.member_epoch >= member->previous_epoch", "request.member_epoch >= member->epoch"),
    bug("an assignment is sent only once", STEPS, "request.topics && reported_logs(state_.view(), *request.topics) == logs", "true"),
    bug("a new coordinator begins a rebalance", ROUNDS, "Member{member, {}, logs_of(member.assigned)}", "Member{member}"),
    bug("a member gets a topic that it may not read", ROUNDS, "if (!heartbeat.may_read(*topic))", "if (false)"),
    bug("new partitions stay without an owner", STEPS, "partition_counts() != partition_counts_", "false"),
    bug("a member may keep revoked partitions forever", ROUNDS, "std::min(timers.session_ends_ms, timers.revocation_ends_ms)",
        "timers.session_ends_ms"),
    bug("a second process takes the place of a running static member", ROUNDS, "of_instance->epoch == Member::kAway", "true"),
    bug("a deposed coordinator leaves heartbeats open", ROUNDS, "  answer_round(ErrorCode::kNotCoordinator);", ""),
    bug("a member whose join had an unknown outcome never expires", ROUNDS,
        "if (error == ErrorCode::kCoordinatorNotAvailable) is_uncertain_ = true;", ""),
    bug("the assignor moves nothing", ASSIGNOR, "takers.begin()->first + 1;", "takers.begin()->first + 99;"),
    bug("a batch is admitted after its marker", GATE, " && open.decision == Decision::kNone ?", " ?"),
    bug("a batch of an old epoch joins the next transaction", GATE, "open.epoch == producer.epoch &&", ""),
    bug("an admission outlasts its term", GATE, "  leaderships_[log] = {term};",
        "if (leaderships_[log].term = term; leadership(log).has_read && term != Term{}) return follow(log, true);"),
    bug("a marker is appended in any term", GATE, "marked.log, term, {", "marked.log, Term{}, {"),
    bug("a new leader trusts its old state", GATE, "unread_[log] = term;", "on_read(log, term);"),
    bug("a marker is repeated in the next transaction", GATE, "if (!is_unmarked(marked, term)) return;",
        "if (leadership(marked.log).term != term) return;"),
    bug("an old end moves the stable offset back", GATE, "is_first ? 0 :", "true ? 0 :"),
    bug("a new leader holds readers only at its own end", GATE, "is_first ? 0 :", "false ? 0 :"),
    bug("an aborted range begins at an old end", TRANSACTIONS, "std::max(end, partition(log).marked.offset)", "end"),
    bug("the next transaction does not wait for the markers", REQUESTS, "held_.push_back(std::move(request))", "sender.answer({})"),
    bug("the report of an old marker counts for the next transaction", TRANSACTIONS, " || open->second.number != marked.number", ""),
    bug("a time-out fences nobody", TRANSACTIONS, "fence(running, ProducerName{}, step);", "decide(running, Decision::kAbort, step);"),
    bug("a deposed coordinator ends a transaction", TRANSACTIONS, "fields.term != entry.term", "false"),
    bug("a range goes while a node has its records", TRANSACTIONS, "std::max(log.cleaned_end, cleaned_end)", "forget.cleaned_end"),
    bug("clients back off while the markers are written", REQUESTS, "held_.push_back(std::move(request))",
        "sender.answer({ErrorCode::kConcurrentTransactions})"),
    bug("a delayed request counts for the next transaction", REQUESTS, "std::max(known.*kind, first_ns_min)", "first_ns_min"),
    bug("a new coordinator trusts old connections", REQUESTS, "std::max(known.*kind, first_ns_min)", "known.*kind"),
    bug("a transaction never times out", REQUESTS, "if (now_ms() < deadline_ms) continue;", "continue;"),
    bug("a transaction has offsets of an old generation", PENDING, "request.generation_id < 0 && request.member_id.empty()", "true"),
    bug("the next owner gets an offset that is about to change", PENDING, "if (pending.empty()) return;", "return;"),
    bug("a fetch lists only a producer's first abort", RANGES, "if (!commits) std::erase", "if (false) std::erase"),
    bug("a restore shows transactions that the state does not know", REPAIR, "log.marked.offset + found.shift", "found.end.offset"),
    bug("a restore keeps a commit that a log lacks", REPAIR, "if (is_restored) undo_casualties(step);", ""),
    bug("a restore keeps the commits that build on an undone one", REPAIR, " && !undone.is_needed_by(commit.id, *commit.transaction)", ""),
    bug("a restore keeps half of an incomplete commit", REPAIR, " abort_part(transaction, log);", ";"),
    bug("a base relies on a commit that a restore undoes", REPAIR, "> mark_time_ms - kBackupSkewMs", "> mark_time_ms"),
    bug("aborted ranges reach beyond a shortened log", REPAIR, "highest_place(range.last, found)", "range.last"),
    described("a partition joins a transaction before its demand is committed", ADMITS, ADMISSION, "topic.is_always()", "topic.wants_always"),
    described("a partition joins a transaction while its demand ends", ADMITS, ADMISSION, "topic.is_always()", "topic.has_demands"),
    described("a transaction begins while the state group is weak", ADMITS, ADMISSION, "facts.state_is_durable ?", "true ?"),
    described("a restored topic trusts its old demands", REMEMBERS, STATE, "copy.has_demands = false;", ""),
    described("a topic trusts demands that have begun to end", REMEMBERS, STATE, "!old->wants_always && wants_always(topic.options)", "false"),
]
