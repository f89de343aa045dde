"""Bugs in the engine, which sluice_sim or a named test must find."""

# Failures without a bug of exactly their kind, and what stands in for them:
#   S9   Positions live no longer than a term (Progress::start_term()), and the answers on one
#        connection come in order. What is left of a late answer: one that belongs to an older term.
#        The same slip exists for votes, and there it needs no five nodes.
#   S30  To leave the epoch out of the check of a chunk changes nothing that could be seen: chunk
#        numbers rise from epoch to epoch, and each chunk names the checksum of the one before. What
#        recycling can get wrong is the moment: a file that still holds the newest vote or trim.

from detectors import NamedTest, Seeds
from entry import Bug, Edit


def engine_bug(name: str, failures: tuple[str, ...], what: str, edits: tuple[Edit, ...],
               arguments: tuple[str, ...] = (), rare: bool = False, unit_test: str = "") -> Bug:
    """Returns an entry of the suite `sim`.

    failures   rows of tests/FAILURES.md, or "own" for a mistake that only this engine could make
    arguments  further options of sluice_sim
    rare       True if the bug takes 300 seeds or more on average
    unit_test  a test or scenario that runs instead of seeds, where seeds hardly find the bug
    """
    assert failures, name
    if unit_test:
        return Bug(name, what, edits, NamedTest(unit_test), failures)
    seeds = Seeds("sluice_sim", " ".join(["--seeds {first}..{last} --stop-on-failure --shrink 0", *arguments]),
                  10_000 if rare else 3000, clean_count=20, summary="seeds run: {count}\n", must_repeat=True)
    return Bug(name, what, edits, seeds, failures, is_slow=rare)


# For promises that only hold once faults have ended: progress, repair, convergence.
LIVENESS = ("--liveness",)

CONSENSUS = (
    engine_bug(
        "old-term-entry-committed-by-copies",
        ("S1",),
        "A leader commits entries of an older term as soon as a majority holds them (Raft, Figure"
        " 8): a later leader with a higher last term overwrites them, and an acknowledged entry "
        "is gone.",
        (
            Edit(
                "engine/raft/leader.cc",
                "  if (!log_.has(reached, hard_state_.term)) return;\n",
                "  if (!log_.term_at(reached)) return;\n",
            ),
        ),
    ),
    engine_bug(
        "pre-vote-counted-as-vote",
        ("S2",),
        "The late grant of a pre-vote, which names the term that was asked about, counts as a "
        "vote when the candidate has entered that term: its giver is free to vote for another "
        "one, so two nodes lead in one term and both acknowledge.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (reply.pre_vote) {\n    const bool asked",
                "  if (reply.pre_vote && role_ != Role::kCandidate) {\n    const bool asked",
            ),
        ),
    ),
    engine_bug(
        "vote-given-twice",
        ("S2",),
        "A node that voted in a term, for itself or another, votes again for whoever else asks "
        "with a log as good: two candidates of one term both reach a majority and both "
        "acknowledge.",
        (
            Edit(
                "engine/raft/election.cc",
                "      request.term == hard_state_.term &&\n"
                "      (hard_state_.vote == from || (hard_state_.vote == kNoNode && "
                "term_leader_ == kNoNode));\n",
                "      request.term == hard_state_.term && term_leader_ == kNoNode;\n",
            ),
            Edit(
                "engine/raft/election.cc",
                "  if (hard_state_.vote == kNoNode) {\n",
                "  if (hard_state_.vote != from) {\n",
            ),
        ),
    ),
    engine_bug(
        "vote-of-an-older-term-counted",
        ("S2", "S9"),
        "A vote that was given in an older term and was long on its way counts in the candidate's"
        " present one, in which its giver may have voted for another: two leaders in one term.",
        (
            Edit(
                "engine/raft/election.cc",
                "    if (role_ == Role::kCandidate && reply.term == hard_state_.term) {\n",
                "    if (role_ == Role::kCandidate) {\n",
            ),
        ),
    ),
    engine_bug(
        "vote-answered-before-durable",
        ("S3",),
        "A vote leaves before it is on stable storage: after a power failure the node votes for "
        "another candidate of the same term, which then has two leaders.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (pending_grant_ == kNoNode || durable_hard_state_ != hard_state_) return;\n",
                "  if (pending_grant_ == kNoNode) return;\n",
            ),
        ),
    ),
    engine_bug(
        "append-answered-before-the-term-is-durable",
        ("S3",),
        "The answer to a leader leaves before its term is on stable storage: after a power failure "
        "the node is back in the older term, and takes entries of the leader that it had turned "
        "its back on.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  if (durable_hard_state_.term < hard_state_.term) return;\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "vote-forgotten-at-restart",
        ("S3",),
        "Recovery takes the term and not the vote from the hard state: a node that is restarted "
        "within an election votes a second time in that term, which then has two leaders.",
        (
            Edit(
                "engine/group/recovered_group.cc",
                "  group.hard_state = {state.hard_state.term, state.hard_state.vote};\n",
                "  group.hard_state = {state.hard_state.term, kNoNode};\n",
            ),
        ),
    ),
    engine_bug(
        "term-falls-at-recovery",
        ("own",),
        "Recovery passes over hard states without a vote: a node that took over a term from a "
        "leader or a refusal comes back in an older term, and answers in it what it had promised "
        "to refuse.",
        (
            Edit(
                "segments/replay.cc",
                "      state.hard_state = hard_state_of(record);\n",
                "      if (hard_state_of(record).vote != kNoNode) state.hard_state = hard_state_of(record);\n",
            ),
        ),
    ),
    engine_bug(
        "longer-log-wins",
        ("S4",),
        "Votes compare the last index alone: a candidate whose longer tail is of an older term "
        "wins against those who hold committed entries of a later one, and overwrites them.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (request.last_term != log_.last_term()) return request.last_term > "
                "log_.last_term();\n"
                "  return request.last_index >= log_.last_index();\n",
                "  return request.last_index >= log_.last_index();\n",
            ),
        ),
    ),
    engine_bug(
        "equal-last-term-wins",
        ("S4",),
        "Votes compare the last term alone: a candidate that lacks the newest committed entries "
        "of that term wins, and the next entries take their places.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (request.last_term != log_.last_term()) return request.last_term > "
                "log_.last_term();\n"
                "  return request.last_index >= log_.last_index();\n",
                "  return request.last_term >= log_.last_term();\n",
            ),
        ),
    ),
    engine_bug(
        "request-without-room-answered",
        ("S36",),
        "A follower without space drops the entries of a request and answers it: the leader sends what "
        "follows, is refused, and probes again, as fast as the network goes, while the disk is full.",
        (
            Edit(
                "engine/replication/peer_requests.cc",
                "        group->raft.hear(from.peer, rest);\n",
                "        (void)group->raft.step(from.peer, rest, {});\n",
            ),
        ),
        arguments=("--liveness",),
        rare=True,
    ),
    engine_bug(
        "conflicting-entries-kept",
        ("S5",),
        "A follower takes any entry at a batch's last index for that batch: it keeps what "
        "contradicts its leader, acknowledges it, and serves it, or what was acknowledged by it "
        "is missing.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  if (batch.last_index() > commit_index_) return false;\n",
                "  if (batch.last_index() > commit_index_)\n"
                "    return log_.term_at(batch.last_index()).has_value();\n",
            ),
        ),
    ),
    engine_bug(
        "completion-of-an-overwritten-entry-counted",
        ("S6",),
        "The completed write of an entry that was overwritten meanwhile counts for the entry that"
        " stands there now: it is acknowledged before it is on the disk, and a power failure of "
        "the others' loss takes it.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  if (!log_.has(index, term)) return;\n",
                "  if (log_.term_at(index) < term) return;\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "leader-counts-what-it-has-not-written",
        ("S7",),
        "The leader counts its whole log in the majority, written or not: an entry that only one "
        "follower has on disk is acknowledged, and is gone when the leader loses power and the "
        "third node decides the election.",
        (
            Edit(
                "engine/raft/membership.cc",
                "positions[count++] = intact_index();\n",
                "positions[count++] = log_.last_index();\n",
            ),
        ),
    ),
    engine_bug(
        "commit-index-above-what-was-verified",
        ("S8",),
        "A follower believes the leader's commit index up to the end of its own log: it serves a "
        "tail that was never compared with the leader's as committed, and the leader then "
        "contradicts it.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  const Index commit_index = std::min(request.commit_index, verified_index_);\n",
                "  const Index commit_index = std::min(request.commit_index, log_.last_index());\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "answer-of-an-older-term-counted",
        ("S9",),
        "A leader counts what a follower acknowledged in an older term of the same leader, though"
        " another leader replaced those entries in between: it commits without a majority. Takes "
        "five nodes and an answer that is delayed over two elections.",
        (
            Edit(
                "engine/raft/leader.cc",
                "  if (role_ != Role::kLeader || reply.term < hard_state_.term) return;\n",
                "  if (role_ != Role::kLeader) return;\n",
            ),
            Edit(
                "engine/raft/progress.cc",
                "  held_index_ = std::max(held_index_, std::min(match, sent_index_));\n",
                "  held_index_ = std::max(held_index_, match);\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "logs-matched-by-position",
        ("S10",),
        "The consistency check asks whether there is an entry before the new ones and not of "
        "which term: a follower with another history takes up this one's end and acknowledges "
        "both.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  if (request.prev_index > commit_index_) return false;\n",
                "  if (request.prev_index > commit_index_)\n"
                "    return log_.term_at(request.prev_index).has_value();\n",
            ),
        ),
    ),
    engine_bug(
        "verified-position-survives-the-term",
        ("S8", "S10"),
        "What was compared with one leader's log is taken for compared with the next one's: a "
        "follower acknowledges and commits a tail that the new leader does not have.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  verified_index_ = answered_index_ = proof_index_ = Index{};\n",
                "  answered_index_ = proof_index_ = Index{};\n",
            ),
        ),
    ),
    engine_bug(
        "replaced-entries-acknowledged",
        ("S11", "S54"),
        "A leader that was paused or cut off and finds its tail replaced forgets to tell the "
        "client of the first batch of it: the client is told OK when another leader's entry is "
        "committed at that index.",
        (
            Edit(
                "engine/serving/append_results.cc",
                "waiting.appends.back().last >= from",
                "waiting.appends.back().first > from",
            ),
        ),
    ),
    engine_bug(
        "stale-leader-obeyed",
        ("S54",),
        "A follower measures a leader by the term of its own last entry and not by its own term: "
        "a leader that comes back from a stop is followed by nodes that gave their vote to the "
        "next one, and they see two leaders in one term.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  if (request.term < hard_state_.term) {\n",
                "  if (request.term < log_.last_term()) {\n",
            ),
        ),
    ),
)

PROGRESS = (
    engine_bug(
        "no-stickiness",
        ("S19", "S20"),
        "Who hears its leader helps to replace it all the same: with the link between two nodes "
        "cut and both connected to the third, they depose each other for ever.",
        (
            Edit(
                "engine/raft/election.cc",
                "  return leader_ != kNoNode && ticks_since_leader_ < "
                "options_.election_timeout_ticks_min;\n",
                "  return false;\n",
            ),
        ),
        LIVENESS,
        rare=True,
    ),
    engine_bug(
        "no-pre-vote",
        ("S20", "S21"),
        "A node raises its term at each time-out without asking first: one that sends and does "
        "not hear, or was cut off, counts terms up without bound and deposes a sound leader when "
        "it is back.",
        (
            Edit("engine/raft/election.cc", "  start_pre_vote();\n}\n", "  start_election();\n}\n"),
        ),
        LIVENESS,
    ),
    engine_bug(
        "refused-pre-vote-teaches-nothing",
        ("S22",),
        "The term in a refused pre-vote is not believed: of two nodes that are left, one has the "
        "later log and the other the higher term, each refuses the other, and nobody is ever "
        "elected.",
        (
            Edit(
                "engine/raft/election.cc",
                "  const bool senders_own_term = !(reply.pre_vote && reply.granted);\n",
                "  const bool senders_own_term = !reply.pre_vote;\n",
            ),
        ),
        LIVENESS,
    ),
    engine_bug(
        "heartbeat-asks-about-the-beginning",
        ("S24",),
        "A heartbeat asks about the first index, where every log agrees, instead of the place "
        "before the next entry: a follower that lost or dropped entries never denies them, and in"
        " an idle cluster stays behind for ever.",
        (
            Edit(
                "engine/raft/leader.cc",
                "    case Due::kEmpty:\n"
                "      return plan_empty(progress->next_index().prev());\n",
                "    case Due::kEmpty:\n"
                "      return plan_empty(log_.first_index().prev());\n",
            ),
        ),
        LIVENESS,
    ),
    engine_bug(
        "laggard-never-told-where-the-log-begins",
        ("S25",),
        "A leader whose log was trimmed sends nothing to a member that lacks what went: it "
        "never catches up.",
        (
            Edit(
                "engine/raft/leader.cc",
                "return Due::kLogStart;",
                "return Due::kNothing;",
            ),
        ),
        LIVENESS,
    ),
    engine_bug(
        "log-start-acknowledged-before-it-is-durable",
        ("own",),
        "A follower counts the beginning that it was told as durable at once: a leader commits by "
        "a copy that a power failure takes.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  durable_index_ = answered_index_ = Index{};\n",
                "  durable_index_ = prev_index;\n  answered_index_ = Index{};\n",
            ),
        ),
    ),
    engine_bug(
        "log-start-without-producers",
        ("S47",),
        "A follower that is told where the log begins forgets who appended what is gone: when it "
        "leads, retries of those entries land again.",
        (
            Edit(
                "engine/group/trim.cc",
                "  auto found = decode_remembered(remembered, start.producers);\n",
                "  auto found = decode_remembered({}, start.producers);\n",
            ),
        ),
    ),
    engine_bug(
        "log-start-with-a-part-of-the-producers",
        ("S47", "S95"),
        "Of a table of producers that comes in several messages, a follower keeps what the last "
        "ones say: when it leads, retries of the others' entries land again.",
        (
            Edit(
                "engine/replication/log_start_parts.h",
                "    if (group != group_ || term != term_) clear();\n",
                "    clear();\n",
            ),
        ),
        unit_test="S95_ALogStartBringsEveryFenceInParts",
    ),
    engine_bug(
        "vote-of-a-forgetful-node-counts",
        ("S82",),
        "A node that lost power under a weak fsync policy votes as if it remembered all that it "
        "acknowledged: it elects a leader that never had a committed entry.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (proven) proven_votes_ |= voter;\n",
                "  (void)proven;\n  proven_votes_ |= voter;\n",
            ),
        ),
    ),
    engine_bug(
        "power-failure-not-noticed",
        ("S82",),
        "A start does not compare the boot of the machine with that of the last run: a log that "
        "lost entries with the power counts like any other.",
        (
            Edit(
                "engine/storage/run_mark.cc",
                "last.boot_id() != io_.boot_id();",
                "last.boot_id() == 0;",
            ),
        ),
    ),
    engine_bug(
        "inflight-window-never-given-back",
        ("S25", "own"),
        "What a follower acknowledged stays in its window: after as many requests as the window "
        "has places the leader sends it nothing but heartbeats, keeps its place by their answers,"
        " and no append is acknowledged any more.",
        (
            Edit(
                "engine/raft/progress.cc",
                "  next_index_ = std::max(next_index_, held_index_.next());\n"
                "  pop_acknowledged();\n",
                "  next_index_ = std::max(next_index_, held_index_.next());\n",
            ),
        ),
        LIVENESS,
    ),
    engine_bug(
        "no-space-for-ever",
        ("S36",),
        "A full disk is never asked again: when space is back the node goes on refusing, or, as a"
        " follower, acknowledging nothing.",
        (
            Edit("engine/storage/group_commit.cc", "    log_.retry_steps();\n", ""),
        ),
        LIVENESS,
    ),
    engine_bug(
        "trim-waits-for-a-sync-that-never-comes",
        ("S36",),
        "Under the fsync policy never, a full node keeps the segments that a trim has emptied.",
        (Edit("engine/storage/group_commit.cc", "  if (needs_sync_for_space()) sync_written();\n", ""),),
        rare=True,
    ),
    engine_bug(
        "full-node-never-leads",
        ("S36",),
        "Nobody campaigns whose disk is full: if all are, there is no leader, and no trim.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (conditions_.disk_full && other_voters_ && ticks_since_leader_ < patience) return;\n",
                "  if (conditions_.disk_full && other_voters_ && patience > 0) return;\n",
            ),
        ),
    ),
)

STORAGE = (
    engine_bug(
        "torn-tail-taken-for-damage",
        ("S26", "S32"),
        "A chunk header that is right counts as proof that its chunk was durable: after a power "
        "failure that kept the first sectors of the last write and not the others, or a later "
        "write and not an earlier one, the node refuses to start for good.",
        (
            Edit(
                "segments/judge.cc",
                "        durable_ = std::max(durable_, chunk.durable_seq);\n",
                "        durable_ = std::max(durable_, chunk.seq);\n",
            ),
        ),
    ),
    engine_bug(
        "zeros-end-the-log",
        ("S27",),
        "The scan of a segment ends at the first block that is no chunk: zeroed or rotten sectors"
        " in the middle pass for the end, what was acknowledged behind them is cut in silence, "
        "and the node votes and serves without it.",
        (
            Edit(
                "segments/scan.cc",
                "      offset += kBlockBytes;\n      continue;\n",
                "      break;\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "payload-checksum-not-verified",
        ("S28",),
        "The checksum of a batch's payload is not compared: rot in the bytes of an entry passes "
        "every check on the way from the disk, and a reader is served wrong bytes.",
        (
            Edit(
                "wire/batch.cc",
                "  if (checksum(batch.payload()) != header.payload_checksum()) "
                "return fail(Errc::kBadChecksum);\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "marks-behind-a-hole-not-heard",
        ("S28", "S29"),
        "Durable marks count only in the chunks before the first bad one: rot in the middle of "
        "the log is taken for a torn write, what was acknowledged from there on is cut in "
        "silence, and the node votes as if it had never held it.",
        (
            Edit(
                "segments/judge.cc",
                "      for (const FoundChunk& chunk : scan.chunks) {\n        durable_ = ",
                "      for (const FoundChunk& chunk : run_of(scan)) {\n        durable_ = ",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "no-mark-when-idle",
        ("S29",),
        "An idle node writes no mark behind its last chunk: rot in that one passes for a torn "
        "write, and an acknowledged entry, or a vote, is cut in silence.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "last_record_seq_ > log_.marked_seq() &&",
                "last_record_seq_ > log_.last_seq() &&",
            ),
        ),
    ),
    engine_bug(
        "segment-recycled-with-the-newest-vote",
        ("S30",),
        "Only batches keep a segment: one that holds nothing else but a group's newest vote, trim"
        " or producers is recycled, and after a restart the node has forgotten its vote, or finds"
        " a log without its beginning and refuses to start.",
        (
            Edit(
                "segments/segment_table.cc",
                "  ++(is_batch(kind) ? at.live_batches : at.live_others);\n",
                "  if (is_batch(kind)) ++at.live_batches;\n",
            ),
            Edit(
                "segments/segment_table.cc",
                "std::uint32_t records) {\n",
                "std::uint32_t records) {\n  if (!is_batch(kind)) return segment(epoch);\n",
            ),
        ),
    ),
    engine_bug(
        "entries-written-without-sync",
        ("S31",),
        "Only chunks with a vote are written durably, the others count when the write completes: "
        "a power failure takes acknowledged entries, and the marks of later chunks call that "
        "damage.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "write.done_bytes, write.durable);\n",
                "write.done_bytes,\n write.durable && write.chunk.durable_at_once);\n",
            ),
        ),
    ),
    engine_bug(
        "recovered-tail-not-synced",
        ("S31", "own"),
        "What recovery read above the durable mark is taken for durable: the write that a killed "
        "process left in the device's cache is acknowledged after the restart, and a power "
        "failure takes it; the marks written since then call that damage and the node never "
        "starts again.",
        (
            Edit(
                "segments/segment_log.cc",
                "    if (after <= end.durable_seq.next()) break;\n",
                "    if (after <= end.last_seq.next()) break;\n",
            ),
        ),
    ),
    engine_bug(
        "newest-segment-alone-decides",
        ("S32",),
        "Recovery looks for the stream in the newest segment that holds chunks and in no other: "
        "when a power failure kept the first chunk of a new segment and lost the last of the old "
        "one, the node finds nothing and refuses to start for good.",
        (
            Edit(
                "segments/judge.cc",
                "      if (scans_[i].run_count > 0) stream_ = way_back(i);\n",
                "      if (scans_[i].run_count == 0) continue;\n"
                "      stream_ = way_back(i);\n"
                "      break;\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "segment-used-before-the-directory-is-synced",
        ("S33",),
        "A new segment takes chunks before its name is on stable storage: a power failure takes "
        "the name and with it everything that was acknowledged in that file.",
        (
            Edit(
                "segments/file_plan.cc",
                "  if (phase_ == 3) prepared_ = *wanted_;\n",
                "  if (phase_ == 2) ++phase_;\n  if (phase_ == 3) prepared_ = *wanted_;\n",
            ),
        ),
    ),
    engine_bug(
        "segment-header-not-synced",
        ("S34",),
        "The directory is synced where the header of a new segment should be: after a power "
        "failure there is a segment's name without a header, and the node never starts again.",
        (
            Edit(
                "segments/file_plan.cc",
                "      return {.kind = Kind::kSyncFile, .name = spare};\n",
                "      return sync_directory();\n",
            ),
        ),
    ),
    engine_bug(
        "write-error-taken-for-success",
        ("S35",),
        "Only a write of nothing is an error: -EIO becomes a huge count, the chunk counts as "
        "written and durable, and acknowledged entries are not on the disk.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "  if (result <= 0) {\n",
                "  if (result == 0) {\n",
            ),
        ),
    ),
    engine_bug(
        "short-write-taken-as-whole",
        ("S37",),
        "A write of at least a block counts as the whole: the rest of the chunk never reaches the"
        " disk, and after a restart acknowledged entries are missing or the node finds damage and"
        " refuses to start.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "  if (write.done_bytes < write.chunk.bytes.size()) {\n",
                "  if (write.done_bytes < segments::kBlockBytes) {\n",
            ),
        ),
    ),
    engine_bug(
        "rest-of-a-short-write-not-durable",
        ("S37",),
        "What a short write left over is written without durability: the chunk is acknowledged, "
        "and a power failure tears it.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "            write.chunk.offset + write.done_bytes, write.durable);\n",
                "            write.chunk.offset + write.done_bytes,\n"
                "            write.durable && write.done_bytes == 0);\n",
            ),
        ),
    ),
    engine_bug(
        "chunk-acknowledged-before-the-one-in-front",
        ("S38",),
        "A chunk whose write completed counts, and with it all before it, though one of those is "
        "still on its way: a power failure loses that one, recovery cuts there, and acknowledged "
        "entries are gone.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "  sync_if_due();\n  events_.on_chunks_stable(stable_seq());\n}\n",
                "  sync_if_due();\n  events_.on_chunks_stable(seq);\n}\n",
            ),
        ),
    ),
    engine_bug(
        "read-window-older-than-the-chunk",
        ("own",),
        "What was read of a file before a chunk was written there passes for that chunk: the "
        "bytes do not match, and a sound node stops and calls its log damaged. Takes a tail in "
        "memory that is shorter than a window for reads.",
        (
            Edit(
                "engine/storage/read_window.cc",
                " || location.seq > written_) return {};",
                ") return {};",
            ),
        ),
        unit_test="WhatMayNotBeWrittenYetIsNotPlannedAndNotFound",
    ),
    engine_bug(
        "read-window-filled-before-it-was-sent",
        ("own",),
        "The next read for a follower goes into the window whose batches were put into the frame "
        "that is being made: other bytes leave than were checked.",
        (
            Edit(
                "engine/replication/catch_up_reader.h",
                "return window.idle() && !in_frame && !awaited;",
                "return window.idle() && !awaited;",
            ),
        ),
    ),
    engine_bug(
        "tail-grows-while-it-wraps",
        ("own",),
        "The ring of the newest chunks gets a later end while old chunks lie ahead of its head: new "
        "chunks overwrite them, and other bytes are written or sent than were appended.",
        (Edit("engine/storage/tail.cc", "slots_.back().reserved = used_ = head_ = end_;", "slots_.back().reserved = used_;"),),
    ),
    engine_bug(
        "trim-applied-before-it-is-committed",
        ("own",),
        "A trim takes effect when it is on this node's disk: entries go by a request that may "
        "never be committed, and a node that restarts with one gives up entries that it does not "
        "know to be committed and stops.",
        (
            Edit(
                "engine/group/trim.cc",
                "group.pending_trims.front().index <= group.raft.commit_index()) {\n",
                "group.pending_trims.front().index <= group.raft.durable_index()) {\n",
            ),
        ),
    ),
)

CLIENTS = (
    engine_bug(
        "followers-learn-no-producers",
        ("S47",),
        "Only a leader notes whose entries enter the log: a retry that reaches the next leader "
        "lands a second time under the same producer and sequence.",
        (
            Edit(
                "engine/group/groups.cc",
                "  group.producers.add(batch, group.raft.commit_index());\n",
                "  if (group.raft.role() == raft::Role::kLeader) {\n"
                "    group.producers.add(batch, group.raft.commit_index());\n"
                "  }\n",
            ),
        ),
    ),
    engine_bug(
        "producer-without-a-place-forgotten",
        ("S72",),
        "A producer without epochs that others pushed out of the table is forgotten: the retry of "
        "its newest entry is taken for the first entry of a new producer, and lands twice.",
        (
            Edit(
                "engine/group/producer_table.cc",
                "    if (!oldest.with_epochs && !life.ranges.empty()) {\n",
                "    if (!oldest.with_epochs && life.ranges.empty()) {\n",
            ),
        ),
    ),
    engine_bug(
        "ends-of-producers-left-out-of-snapshots",
        ("S72",),
        "A trim writes down only the producers that have a place in the table: after a restart the "
        "retries of the others land again.",
        (
            Edit(
                "engine/group/producer_snapshot.cc",
                "  selection.ends = ends_.all_below(first);\n",
                "",
            ),
        ),
        unit_test="S72_ASnapshotHasTheEndsOfThoseWithoutAPlace",
    ),
    engine_bug(
        "producers-not-truncated-with-the-log",
        ("S47", "own"),
        "What is truncated from the log stays in the table of its producers: the retry of an "
        "entry that is gone is answered with its old index, so an acknowledged entry is missing.",
        (
            Edit("engine/group/groups.cc", "  group.producers.truncate_from(from);\n", ""),
        ),
    ),
    engine_bug(
        "unnumbered-entries-sent-again",
        ("S47", "S48"),
        "After a lost connection the client sends entries without a producer again, which nobody "
        "can tell from new ones: one append is in the log twice.",
        (
            Edit(
                "engine/client/lane.cc",
                "  const bool again = has_producer() && !directed();\n",
                "  const bool again = !directed();\n",
            ),
        ),
    ),
    engine_bug(
        "stuck-send-is-no-silence",
        ("S42",),
        "A client waits for ever behind a send to a dead node, if no answer is due any more.",
        (Edit("engine/client/connection.cc", "asked_ || (send_.pending() &&", "asked_ || (false &&"),),
        unit_test="S42_ARequestForThisNodeGetsANewConnection",
    ),
    engine_bug(
        "unknown-reported-as-refused",
        ("S48",),
        "An entry whose first transmission was never answered, and that finds no leader again "
        "until its time-out, is reported as refused: it turns up in the log all the same.",
        (
            Edit(
                "engine/client/lane.cc",
                "    case Verdict::kAgainUnknown:\n      entry.ever_unknown = true;\n",
                "    case Verdict::kAgainUnknown:\n",
            ),
        ),
    ),
    engine_bug(
        "lost-leadership-taken-for-a-refusal",
        ("S48", "S49"),
        "The answer of a leader that was deposed counts as certain: the client reports as refused"
        " what the next leader commits.",
        (
            Edit(
                "engine/client/lane.cc",
                "  const bool certain = is_refused(code) || code == Errc::kNotLeader;\n",
                "  const bool certain = is_refused(code) || code == Errc::kNotLeader ||\n"
                "                       code == Errc::kLeadershipLost;\n",
            ),
        ),
    ),
    engine_bug(
        "late-refusal-taken-for-success",
        ("S48", "S54"),
        "The late answer of a node that stood still settles what it is about, whatever it says: a"
        " refusal is reported as OK, and the entry is nowhere at that index.",
        (
            Edit(
                "engine/client/append_queue.cc",
                "  if (answer.code != Errc::kOk) return;\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "acknowledged-before-it-is-committed",
        ("S49",),
        "A leader answers when an entry is on its own disk: cut off from the others it "
        "acknowledges what the next leader overwrites.",
        (
            Edit(
                "engine/serving/append_results.cc",
                "  while (!waiting.appends.empty() && waiting.appends.front().last <= commit) {\n",
                "  while (!waiting.appends.empty() &&\n"
                "         waiting.appends.front().last <= group.raft.durable_index()) {\n",
            ),
            Edit(
                "engine/serving/client_requests.cc",
                "  const bool led = std::exchange(group.role_seen, role) == raft::Role::kLeader;\n",
                "  appends_.on_committed(group);\n"
                "  const bool led = std::exchange(group.role_seen, role) == raft::Role::kLeader;\n",
            ),
        ),
    ),
    engine_bug(
        "retry-acknowledged-before-it-is-committed",
        ("S47", "S49"),
        "A retry of what is in the leader's log is answered at once, committed or not: the next "
        "leader overwrites what was acknowledged.",
        (
            Edit(
                "engine/serving/append.cc",
                "    const bool committed = known.last_index <= group.raft.commit_index();\n",
                "    const bool committed = known.last_index <= group.raft.log().last_index();\n",
            ),
        ),
    ),
    engine_bug(
        "uncommitted-entries-readable",
        ("S50",),
        "Reads, parked ones too, go up to what is on the node's own disk: a reader sees entries "
        "that another leader then replaces.",
        (
            Edit(
                "engine/serving/read.cc",
                "  } else if (request.from <= group->raft.commit_index()) {\n",
                "  } else if (request.from <= group->raft.durable_index()) {\n",
            ),
            Edit(
                "engine/serving/read.cc",
                "  const Index commit = group.raft.commit_index();\n",
                "  const Index commit = group.raft.durable_index();\n",
            ),
            Edit(
                "engine/serving/read.cc",
                "    builder.add_commit_index(group->raft.commit_index().value());\n",
                "    builder.add_commit_index(group->raft.durable_index().value());\n",
            ),
        ),
    ),
    engine_bug(
        "reads-go-back",
        ("S50",),
        "The client takes the answer of any node that does not contradict itself: a read that "
        "moves to a node that is behind shows a lower commit index than one before it.",
        (
            Edit(
                "engine/client/request_replies.cc",
                "outcome.commit_index < request->group->read_commit) {\n",
                "outcome.commit_index.next() < outcome.first_index) {\n",
            ),
        ),
    ),
)

RESOURCES = (
    engine_bug(
        "uncommitted-tail-without-bound",
        ("S52",),
        "The exception for a single oversize batch is upside down: a leader that is cut off from "
        "its followers takes appends without bound, in memory and on disk.",
        (
            Edit(
                "engine/raft/leader.cc",
                "  if (!fits && total_bytes > 0 && ",
                "  if (!fits && total_bytes == 0 && ",
            ),
        ),
    ),
    engine_bug(
        "local-batch-behind-a-refused-one-begins-anew",
        ("S47",),
        "A batch of a client in the process that was handed over behind a refused one of the same "
        "producer is taken for the producer's first: the entries between are too old when they come.",
        (
            Edit(
                "engine/serving/append.cc",
                "  if (terms.follows && !group.producers.knows(producer)) {\n",
                "  if (terms.follows && count == 0) {\n",
            ),
        ),
    ),
    engine_bug(
        "local-unknown-reported-as-refused",
        ("S48", "S54"),
        "What a deposed leader had taken from a client in its process is called refused, though it "
        "stands in logs that the next leader may commit.",
        (
            Edit(
                "engine/serving/append_results.cc",
                "    if (waiter.has_producer || waiter.client.local) {\n"
                "      answer(waiter, Errc::kLeadershipLost, group.raft.leader());\n",
                "    if (waiter.has_producer || waiter.client.local) {\n"
                "      answer(waiter, waiter.client.local ? Errc::kNotLeader : Errc::kLeadershipLost,\n"
                "             group.raft.leader());\n",
            ),
        ),
    ),
    engine_bug(
        "sockets-never-closed",
        ("own",),
        "A connection that ended is shut down and its descriptor kept: each reconnect costs one, "
        "until nobody can connect any more.",
        (
            Edit(
                "engine/net/connection.cc",
                "  if (socket_ != io::Handle::kNone) io_.close(socket_);\n",
                "  socket_ = io::Handle::kNone;\n",
            ),
        ),
    ),
    engine_bug(
        "retired-files-never-closed",
        ("own",),
        "The descriptor of a segment that was retired is dropped and not closed: each trimmed "
        "segment costs one, and the unlinked file its space, until the node can open nothing any "
        "more.",
        (
            Edit(
                "engine/storage/segment_files.cc",
                "  if (file->uses == 0) close(*file);\n",
                "  if (file->uses == 0) std::erase_if(files_, [&](const auto& f) { return f.get() == file; });\n",
            ),
        ),
    ),
)

WRITERS = (
    engine_bug(
        "older-epoch-still-lands",
        ("S95",),
        "The node does not compare a producer's epoch with the newest one: a writer that was replaced "
        "goes on writing between the entries of its successor.",
        (
            Edit(
                "engine/group/producer_table.cc",
                ": producer.epoch < life.epoch;",
                ": producer.epoch < life.epoch && first < check.expected;",
            ),
        ),
    ),
    engine_bug(
        "same-epoch-begins-twice",
        ("S113",),
        "The epoch that a producer has may begin once more: of two writers that chose the same number "
        "each takes the other's sequences for its own, and loses entries.",
        (
            Edit(
                "engine/group/producer_table.cc",
                ": producer.epoch <= newest;",
                ": producer.epoch < newest;",
            ),
        ),
    ),
    engine_bug(
        "truncation-leaves-the-rest-of-a-range",
        ("S96",),
        "Batches that follow each other are remembered as one range, and a truncation into it takes "
        "nothing away: the retry of an entry that is gone is answered with its old index.",
        (
            Edit(
                "engine/group/producer_table.cc",
                "    ranges.back().count = from - ranges.back().first_index;\n",
                "",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "conditions-looked-at-in-the-committed-log-only",
        ("S93",),
        "A condition is compared with the committed end: of two writers that append at the same time "
        "both land.",
        (
            Edit(
                "engine/serving/append.cc",
                "  const group::DataEnd end = group.data_ends.last(group.index, commit);\n",
                "  const group::DataEnd end = group.data_ends.committed(group.index, commit);\n",
            ),
        ),
    ),
    engine_bug(
        "noop-counted-as-data",
        ("S94",),
        "The entries that the cluster appends for itself count as data: a writer is told of an end "
        "that no entry of a client has, and appends behind it.",
        (
            Edit(
                "engine/group/data_end.cc",
                "    if (batch.kind == BatchKind::kData && batch.last_index() < before) {\n",
                "    if ((batch.kind == BatchKind::kData || batch.kind == BatchKind::kNoop) &&\n"
                "        batch.last_index() < before) {\n",
            ),
        ),
    ),
    engine_bug(
        "end-of-the-log-told-from-memory",
        ("S11", "S97"),
        "A leader answers where the log ends without asking anybody: one that was replaced names an "
        "end below what its successor has acknowledged.",
        (
            Edit(
                "engine/serving/log_end.cc",
                "  waiting.read_index_due = true;\n",
                "  waiting.ends.back().wait.index = Index(1);\n"
                "  waiting.ends.back().last = Index{};\n"
                "  on_read_index(*group);\n",
            ),
        ),
    ),
)

READS = (
    engine_bug(
        "read-index-without-a-round",
        ("S11",),
        "A leader tells the read index without asking a majority whether it leads still: one that "
        "was replaced, and whoever asks it, shows a log without what its successor acknowledged.",
        (
            Edit(
                "engine/raft/read_index.cc",
                "  if (!is_majority(confirmed)) return;\n",
                "  if (confirmed == 0) return;\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "read-round-answers-later-questions",
        ("S11",),
        "A round of confirmations answers a question that came after it began, with the commit "
        "index from before: what was acknowledged in between is not seen.",
        (
            Edit(
                "engine/raft/read_index.h",
                "  reads.asked = number;\n",
                "  (under_way_ ? reads.in_round : reads.asked) = number;\n",
            ),
        ),
    ),
    engine_bug(
        "read-index-before-the-first-commit",
        ("S11",),
        "A new leader tells the read index before an entry of its own term is committed: its "
        "commit index is that of a follower, behind what its predecessor acknowledged.",
        (
            Edit(
                "engine/raft/read_index.cc",
                "  if (!log_.has(commit_index_, hard_state_.term)) return;\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "read-index-not-waited-for",
        ("S11",),
        "A follower that was told the read index answers at once, with what it knows itself to be "
        "committed.",
        (
            Edit(
                "engine/serving/read.cc",
                "    if (!waiter.wait.is_over(group.raft)) return false;\n",
                "    if (waiter.wait.question > group.raft.reads_answered()) return false;\n",
            ),
        ),
    ),
)

TRANSFERS = (
    engine_bug(
        "late-transfer-obeyed",
        ("own",),
        "A node campaigns whenever somebody asks it to, also for a leader of an older term: a request "
        "that comes late ends the leadership of a node that did not ask for it.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  if (peer == nullptr || control.term != hard_state_.term) return;\n",
                "  if (peer == nullptr) return;\n"
                "  if (control.term != hard_state_.term && control.kind != Control::Kind::kTimeoutNow) "
                "return;\n",
            ),
            Edit(
                "engine/raft/transfer.cc",
                "  if (role_ != Role::kFollower || leader_ != from || request.term != hard_state_.term) "
                "return;\n",
                "  if (role_ != Role::kFollower || request.term > hard_state_.term) return;\n",
            ),
        ),
    ),
    engine_bug(
        "successor-campaigns-without-a-poll",
        ("S19",),
        "A successor ends the leader's term before it knows whether anybody would vote for it: one that reaches "
        "only the leader costs the group a time-out, again and again.",
        (
            Edit(
                "engine/raft/transfer.cc",
                "  if (transfer_.on_invited(",
                "  return start_election();\n  if (transfer_.on_invited(",
            ),
        ),
        ("--liveness",),
        rare=True,
    ),
    engine_bug(
        "successor-asked-before-it-holds-the-log",
        ("own",),
        "A leader asks its successor to campaign at once: it lacks entries, loses the election, and "
        "the group is without a leader until somebody's time-out.",
        (
            Edit(
                "engine/raft/transfer.cc",
                "  if (progress(transfer_.to())->counted_index() < log_.last_index()) return;\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "appends-taken-while-the-leadership-moves",
        ("own",),
        "A leader takes entries while its successor campaigns: the successor lacks them, and clients "
        "hear that they are unknown.",
        (
            Edit(
                "engine/raft/leader.cc",
                "  if (noop_due_ || transfer_.under_way()) return fail(Errc::kOverloaded);\n",
                "  if (noop_due_) return fail(Errc::kOverloaded);\n",
            ),
            Edit(
                "engine/group/groups.cc",
                "  if (awaits_successor(group)) return {.answer = Answer::kLater};\n",
                "",
            ),
        ),
    ),
)

MEMBERS = (
    engine_bug(
        "number-of-a-lost-node-used-again",
        ("S92",),
        "A node that takes the place of a lost one gets its number: the others know that number with "
        "another directory, and the new node never takes part.",
        (
            Edit(
                "engine/catalogue/changes.cc",
                "  Changed changed{now, NodeId(now.last_node.value() + 1)};\n",
                "  Changed changed{now, now.last_node};\n"
                "  std::erase_if(changed.catalogue.members,\n"
                "                [&](const Member& m) { return m.node == now.last_node; });\n",
            ),
        ),
    ),
    engine_bug(
        "members-forgotten-at-a-trim",
        ("S120",),
        "What a log's start remembers has no members: a node that restarts, or gets the log from there, "
        "goes back to the founders.",
        (
            Edit(
                "engine/group/remembered.cc",
                "  if (members.configuration) configuration = encode(*members.configuration);\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "joint-change-decided-by-the-new-voters-alone",
        ("S16",),
        "While voters change, a majority of the new ones elects and commits: those that go may have "
        "decided something else.",
        (
            Edit(
                "engine/raft/membership.cc",
                "  return is_majority_of(kVoter, nodes) && "
                "(!joint_ || is_majority_of(kOutgoing, nodes));\n",
                "  return is_majority_of(kVoter, nodes);\n",
            ),
        ),
        rare=True,
    ),
)

SUCCESSION = (
    engine_bug(
        "end-of-any-node-ends-the-leader",
        ("own",),
        "Followers hurry when another follower's process ends: they forget a leader that works.",
        (Edit("engine/raft/succession.cc", "leader_ != node || ", "node == kNoNode || "),),
        unit_test="AReportOfAnotherNodeChangesNothing",
    ),
    engine_bug(
        "hurry-without-pre-votes",
        ("S15", "S21"),
        "A follower that hurries takes a new term at once: one wrong report deposes a leader that "
        "the others hear.",
        (
            Edit(
                "engine/raft/succession.cc",
                "  made_way_ = false;\n",
                "  made_way_ = false;\n  hard_state_ = {hard_state_.term.next(), kNoNode};\n"
                "  outbox_.hard_state_changed = true;\n  term_leader_ = kNoNode;\n",
            ),
        ),
        unit_test="S15_AWrongReportOnAMinorityDisturbsNobody",
    ),
    engine_bug(
        "full-claimant-never-leads",
        ("own",),
        "All disks are full, and a leader without a listener keeps the group: no client can delete anything.",
        (Edit("engine/shard/cluster/leadership.cc", "return raft.room_of_majority()", "return false && raft.room_of_majority()"),),
        unit_test="AFullClaimantLeadsIfNoNodeHasRoom",
    ),
    engine_bug(
        "full-claimant-gives-the-group-back",
        ("S36",),
        "A majority is full, and the leader hands over to a node with room and without a listener.",
        (Edit("engine/raft/leader.cc", "if (conditions_.own_clients && room_of_majority() != Room::kYes) return;", ""),),
        unit_test="S36_AFullLeaderStaysWithItsOwnClientsUntilAMajorityHasRoom",
    ),
    engine_bug(
        "hurry-outlasts-a-word-of-the-leader",
        ("own",),
        "A follower still hurries when it hears its leader again: it campaigns between two heartbeats.",
        (Edit("engine/raft/follower.cc", "    hurry_ticks_ = 0;\n", ""),),
        unit_test="AWordFromTheLeaderEndsTheHurry",
    ),
    engine_bug(
        "hurry-without-growing-pauses",
        ("own",),
        "Without a majority, each group asks for pre-votes several times in each heartbeat.",
        (Edit("engine/raft/succession.cc", " + passed / 2;", " + passed * 0;"),),
        unit_test="WithoutAMajorityThePausesGrowToTheNormalOnes",
    ),
    engine_bug(
        "way-made-again-and-again",
        ("S23",),
        "A node makes way for each pre-vote that it grants: one that cannot win keeps it from winning.",
        (Edit("engine/raft/succession.cc", " || std::exchange(made_way_, true)", ""),),
        unit_test="S23_ANodeThatCannotWinDelaysAnotherOnlyOnce",
    ),
    engine_bug(
        "both-of-two-make-way",
        ("S23",),
        "On a slow link, two nodes grant each other's pre-votes and both give up their own.",
        (Edit("engine/raft/succession.cc", "|| ranks_before(rival, request) ||",
              "|| (ranks_before(rival, request) && rival == kNoNode) ||"),),
        unit_test="OnASlowLinkTheLowerNumberGrantsAndStillGoesOn",
    ),
)

COMMIT_NEWS = (
    engine_bug(
        "commit-index-waits-for-entries-that-do-not-come",
        ("own",),
        "When the load of a group ends, its followers hear of the last commit only with a heartbeat.",
        (Edit("engine/raft/leader.cc", " && pause_ticks_ <= last_pause_ticks_ + 1;", ";"),),
        unit_test="LeavesWhenTheExpectedEntriesDoNotCome",
    ),
    engine_bug(
        "slower-replica-waits-for-a-tick",
        ("own",),
        "The follower that answers after the commit hears of it with the next tick: its machine's clients wait.",
        (Edit("engine/raft/leader.cc", "      if (conditions_.followers_apply && !own_stream_) tell_commit_index(peer->progress);\n", ""),),
        unit_test="LeavesAtOnceForEachIdleFollowerWithAStateMachine",
    ),
    engine_bug(
        "end-of-a-stream-is-not-told",
        ("own",),
        "The followers hear of the last commit of the leader's own stream only with a heartbeat.",
        (Edit("engine/raft/leader.cc", "if (tells_commit) tell", "if (tells_commit && !own_stream_) tell"),),
        unit_test="TheLeadersOwnStreamCarriesItUntilATick",
    ),
    engine_bug(
        "read-index-without-the-commit-index",
        ("own",),
        "A follower gets a read index that it does not know as committed: its readers wait for a heartbeat.",
        (Edit("engine/raft/read_index.cc", "if (follows && ", "if (!follows && "),),
        unit_test="LeavesAtOnceForAFollowerThatAskedForTheReadIndex",
    ),
)

REST = (
    engine_bug(
        "entries-for-a-learner-end-no-rest",
        ("own",),
        "A leader stays at rest when entries leave for a learner: if they are lost, nobody notices.",
        (
            Edit(
                "engine/raft/leader.cc",
                "size_bytes, commit_index_);\n    end_leaders_rest();\n",
                "size_bytes, commit_index_);\n",
            ),
        ),
        unit_test="EntriesThatAreLostGoAgain",
    ),
    engine_bug(
        "group-that-sends-from-rest-gets-no-ticks",
        ("own",),
        "Entries for a learner end the rest of a group, and the shard does not hear of it.",
        (
            Edit(
                "engine/replication/peer_link.cc",
                "last, bytes);\n  if (!group.awake) events_.on_woken(group);\n",
                "last, bytes);\n",
            ),
        ),
        unit_test="AGroupWithoutTicksIsWokenWhenItsEntriesLeave",
    ),
    engine_bug(
        "file-of-a-stub-used-before-the-exchange-is-durable",
        ("own",),
        "The file that a stub replaced gets a new epoch, and has its old name again after a power failure.",
        (
            Edit(
                "segments/file_plan.cc",
                "  constexpr int kLastPhase = 6;",
                "  const int kLastPhase = stub_->keeps_file ? 5 : 6;",
            ),
        ),
        unit_test="TheReplacedFileBecomesASpare",
    ),
    engine_bug(
        "stub-before-the-mark",
        ("S28",),
        "A stub replaces a segment before a durable mark covers the chunk to which its entries have moved. Damage "
        "in that chunk passes for a torn write, and the entries are cut.",
        (
            Edit(
                "segments/file_plan.cc",
                "      return list_step(/*second=*/phase_ == 2);\n",
                "      return sync_directory();\n",
            ),
        ),
        unit_test="S28_TheManifestMarksTheMovedRecordsBeforeTheirSegmentGoes",
    ),
    engine_bug(
        "deposed-leader-wakes-nobody",
        ("own",),
        "A group loses its leader on a living link, and its followers go on resting.",
        (
            Edit(
                "engine/raft/rest.cc",
                "void Raft::tell_end_of_leadership() {\n  if (!rest_.allowed()) return;",
                "void Raft::tell_end_of_leadership() {\n  if (rest_.allowed()) return;",
            ),
        ),
        unit_test="ALeaderThatIsDeposedAtRestTellsWhoRests",
    ),
    engine_bug(
        "rest-before-each-acknowledgement",
        ("own",),
        "The heartbeat of a link stands for a group whose last entry that follower has not acknowledged.",
        (Edit("engine/raft/rest.cc", "    if (!has_everything) return false;\n", ""),),
        unit_test="NoEarlyRestBeforeEachFollowerHasAcknowledged",
    ),
    engine_bug(
        "heartbeat-of-a-link-confirms-a-read",
        ("own",),
        "A leader at rest answers a linearizable read without asking a majority.",
        (Edit("engine/raft/read_index.cc", "  if (!is_majority(confirmed)) return;\n",
              "  if (!rest_.resting() && !is_majority(confirmed)) return;\n"),),
        unit_test="AReadIndexThatNobodyConfirmsEndsTheRest",
    ),
    engine_bug(
        "ticks-skipped-during-a-silence",
        ("own",),
        "A follower skips ticks although its leader is silent, so its time-out takes many times as long.",
        (
            Edit(
                "engine/raft/rest.cc",
                " && ticks_since_leader_ <= 1",
                "",
            ),
        ),
        unit_test="TicksAreSkippedOnlyAtTheStartOfASilence",
    ),
    engine_bug(
        "group-that-skips-ticks-gets-no-more",
        ("own",),
        "A group that may skip ticks does not return into the timer wheel.",
        (
            Edit(
                "engine/shard/shard.cc",
                "  return !raft.at_rest() || settles ||",
                "  return (!raft.at_rest() && raft.ticks_to_skip() == 0) || settles ||",
            ),
        ),
    ),
    engine_bug(
        "follower-that-is-awake-loses-its-tick",
        ("own",),
        "A follower leaves the timer wheel although it is not at rest, and misses its leader's end.",
        (
            Edit(
                "engine/shard/shard.cc",
                "  if (!raft.at_rest()) {\n    groups_.note_busy(group);",
                "  if (!raft.at_rest() && (leads || raft.ticks_to_skip() == 0)) {\n    groups_.note_busy(group);",
            ),
        ),
    ),
    engine_bug(
        "early-rest-before-the-commit",
        ("own",),
        "A leader rests when its followers have everything, although its own disk lags: the group is "
        "at rest with entries under way.",
        (
            Edit(
                "engine/raft/rest.cc",
                "  if (commit_index_ != last || durable_index_ != last || joint_) return false;\n",
                "  if ((!tells_commit && (commit_index_ != last || durable_index_ != last)) || joint_) return false;\n",
            ),
        ),
    ),
    engine_bug(
        "early-rest-without-the-commit",
        ("own",),
        "A follower rests without taking the commit index from the message: its readers wait for ever.",
        (
            Edit(
                "engine/raft/rest.cc",
                "  if (commit_index_ < last) commit_to(last);\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "early-rest-again-and-again",
        ("own",),
        "A leader rests early without a new proposal: a follower that refuses never gets a heartbeat.",
        (
            Edit(
                "engine/raft/rest.h",
                "    proposed_ = false;\n",
                "",
            ),
        ),
        unit_test="AFollowerThatRefusesAnEarlyRestGetsAHeartbeat",
    ),
    engine_bug(
        "silence-of-a-node-not-noticed",
        ("S19",),
        "Groups at rest take a dead node's silence for calm: they have no leader for ever.",
        (
            Edit(
                "engine/raft/rest.cc",
                "  if (leader_ == node) end_followers_rest(silent_ticks);\n",
                "  static_cast<void>(node), static_cast<void>(silent_ticks);\n",
            ),
        ),
        ("--liveness",),
    ),
)


STARTS = (
    engine_bug(
        "manifest-not-read",
        ("S78", "S102"),
        "A start believes the files that are there: what an older start left half done counts, and what "
        "is missing is not missed.",
        (
            Edit(
                "engine/storage/stream_reader.cc",
                "judge(files_.options, scans_, others_, manifest_)",
                "judge(files_.options, scans_, others_)",
            ),
        ),
    ),
    engine_bug(
        "missing-end-taken-for-the-end",
        ("S78", "S102"),
        "Nobody misses the newest segments: a node whose files were removed comes back with a shorter "
        "log, and gives its votes again.",
        (
            Edit(
                "segments/judge.cc",
                "    if (manifest_ && expected <= manifest_->last) "
                "report_missing(expected, manifest_->last);\n",
                "",
            ),
            Edit(
                "segments/judge.cc",
                "    if (manifest_) durable_ = std::max(durable_, manifest_->durable_seq);\n",
                "",
            ),
        ),
    ),
    engine_bug(
        "segments-that-were-written-again-count-on",
        ("S85",),
        "The manifest goes on to name the segments that a start wrote again. They are removed, and the "
        "next start misses them, or finds two versions of the same chunks.",
        (
            Edit(
                "segments/segment_log.cc",
                "  files_->take_over(kept_epoch_, stored_seq_);\n",
                "  files_->take_over(base_.first_epoch.prev(), stored_seq_);\n",
            ),
        ),
    ),
    engine_bug(
        "manifest-trusted-over-content",
        ("S28", "S102"),
        "What the manifest says is durable counts alone: a damaged end that only the marks in the chunks "
        "cover is cut as a torn write.",
        (
            Edit(
                "segments/judge.cc",
                "    if (manifest_) durable_ = std::max(durable_, manifest_->durable_seq);\n",
                "    if (manifest_) durable_ = manifest_->durable_seq;\n",
            ),
        ),
        rare=True,
    ),
)

RETENTION = (
    engine_bug(
        "age-by-the-leaders-own-clock",
        ("S119",),
        "A leader whose clock is years ahead finds every entry too old, and trims the whole log.",
        (
            Edit(
                "engine/shard/cluster/duties.cc",
                "  clock_.look(members_.voters().voters, io_.wall_ns(), io_.boot_ns());\n",
                "  clock_.look({&options_.identity.node, 1}, io_.wall_ns(), io_.boot_ns());\n",
            ),
        ),
    ),
    engine_bug(
        "forgotten-producers-begin-anywhere",
        ("S72",),
        "A group that has forgotten producers takes any sequence of an unknown one: its retry lands twice.",
        (Edit("engine/group/producer_table.cc", "first > Sequence(1) && may_have_lost_ends()", "false"),),
        unit_test="S72_TheRetryOfAForgottenProducerIsNotNew",
    ),
    engine_bug(
        "a-small-snapshot-drops-producers-unnoticed",
        ("S72",),
        "A snapshot does not say that it had no room for a producer: after a restart its retry lands twice.",
        (Edit("engine/group/producer_snapshot.cc", "ends_.note_dropped();", "{}"),),
        unit_test="S72_ASnapshotOfAnySizeSaysThatItLacksAProducer",
    ),
    engine_bug(
        "a-jump-in-time-expires-producers",
        ("own",),
        "One clock is far ahead while a node is down: idempotent producers are forgotten at once.",
        (Edit("engine/group/producer_table.cc", "std::max(oldest.stamp_ns, jumped_ns_)", "oldest.stamp_ns"),),
        unit_test="AfterAJumpInTimeTheDayBeginsAnew",
    ),
    engine_bug(
        "stamps-by-the-leaders-own-clock",
        ("S119",),
        "A leader whose clock is behind stamps new entries with a time long ago. The next leader finds them "
        "too old.",
        (
            Edit(
                "engine/shard/cluster/duties.cc",
                "  groups_.set_stamp_offset(clock_.stamp_offset_ns());\n",
                "  groups_.set_stamp_offset(io_.wall_ns() - io_.boot_ns());\n",
            ),
        ),
    ),
)

FILES = (
    engine_bug(
        "file-closed-before-it-was-synced",
        ("S31", "own"),
        "A segment that is full may be closed when its chunks are written. Nothing is left to sync, and the "
        "sync counts as done: a power failure takes a vote, or entries that a mark calls durable.",
        (
            Edit(
                "segments/segment_log.cc",
                "segment->last_seq > durable_seq_;\n",
                "segment->last_seq > written_seq_;\n",
            ),
            Edit(
                "engine/storage/segment_files.h",
                "kIdleMax = 4;",
                "kIdleMax = 0;",
            ),
        ),
    ),
    engine_bug(
        "last-writes-not-waited-for",
        ("own",),
        "A start does not wait for the writes of a killed process. One of them lands in a file that is used "
        "again: on the header of a new segment, or on a new chunk.",
        (
            Edit(
                "engine/storage/last_writes.cc",
                "    while (io.in_use(path.c_str())) {\n",
                "    while (io.in_use(path.c_str()) && path.empty()) {\n",
            ),
        ),
        unit_test="AStartWaitsWhileAFileIsInUse",
    ),
)

SPACE = (
    engine_bug(
        "segment-that-was-cut-keeps-its-name",
        ("S85", "own"),
        "A start takes over before the segments that it found without use are spares. If it is killed then, the "
        "next manifest names one of them again, and its chunks are taken for durable ones.",
        (
            Edit(
                "segments/file_plan.cc",
                "  if (unused_left_ > 0) return Task::kRetire;\n",
                "",
            ),
        ),
        unit_test="ASegmentThatDoesNotCountLosesItsNameBeforeAnotherOneIsPrepared",
    ),
    engine_bug(
        "reserve-used-for-appends",
        ("S36",),
        "Entries of clients take the space that a full disk keeps for votes, trims and restarts: no trim "
        "brings service back.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "GroupCommit::Room GroupCommit::make_room(std::size_t size_bytes, Use use) {\n",
                "GroupCommit::Room GroupCommit::make_room(std::size_t size_bytes, Use use) {\n"
                "  use = Use::kOwn;\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "stub-before-the-segments-that-it-cut",
        ("own",),
        "The batch of a newer leader goes with its segment, and an older segment still has what it replaced. "
        "The next start finds the old batches, and takes the log for damaged or longer.",
        (
            Edit(
                "segments/segment_log.cc",
                "  if (segment.cut_from == Epoch{}) return true;\n",
                "  if (segment.cut_from <= segment.epoch) return true;\n",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "moved-batch-cuts-the-log",
        ("own",),
        "A batch that is written again at the end of the stream counts as a new one: the next start drops "
        "everything behind it.",
        (
            Edit(
                "segments/segment_log.cc",
                "  return append({RecordKind::kMoved, batch.group()",
                "  return append({RecordKind::kBatch, batch.group()",
            ),
        ),
    ),
)

BOTTLENECKS = (
    engine_bug(
        "arriving-frame-not-reported",
        ("S128",),
        "A follower does not say that a large frame is arriving: its leader hears no majority, and "
        "steps down.",
        (
            Edit(
                "engine/replication/backlogs.h",
                "session.arriving = session.answer_due = true;",
                "session.answer_due = true;",
            ),
        ),
        ("--bottlenecks",),
    ),
    engine_bug(
        "arriving-frame-not-awaited",
        ("S128",),
        "Followers elect another leader while a large frame of their leader is still arriving.",
        (
            Edit(
                "engine/raft/backlog.cc",
                "ticks_since_leader_ = election_elapsed_ = 0;",
                "ticks_since_leader_ = 0;",
            ),
        ),
        ("--bottlenecks",),
    ),
    engine_bug(
        "commit-behind-a-large-frame-not-awaited",
        ("S128",),
        "A leader whose entry is still on its way takes the disks of its followers for hung, and "
        "steps down.",
        (
            Edit(
                "engine/raft/backlog.cc",
                "    ticks_without_majority_ = 0;\n",
                "",
            ),
        ),
        ("--bottlenecks",),
    ),
    engine_bug(
        "slow-disk-keeps-its-leaderships",
        ("S23",),
        "A node whose disk is far slower than the others goes on leading.",
        (
            Edit(
                "engine/shard/cluster/duties.cc",
                "  leadership_.relieve(slow_disk_);\n",
                "",
            ),
        ),
        ("--bottlenecks",),
    ),
    engine_bug(
        "slow-disk-asks-for-leaderships",
        ("S23",),
        "A node with a slow disk asks for the leaderships that it gave away, and they move to and "
        "fro.",
        (
            Edit(
                "engine/shard/cluster/duties.cc",
                "commit_.blocked() || disk_pace_.is_slow() || !fitness_of(fitness_.of_shard()).may_lead;",
                "commit_.full();",
            ),
        ),
        ("--bottlenecks",),
    ),
)

STOPS = (
    engine_bug(
        "clients-dismissed-before-their-answers",
        ("own",),
        "A node that stops says that it took no unanswered append, though some wait for their commit: "
        "the client sends them again, and they land twice.",
        (
            Edit(
                "engine/shard/shard.cc",
                " && !client_requests_.waiting().has_appends()",
                "",
            ),
        ),
    ),
)

FEATURES = (
    engine_bug(
        "one-copy-of-the-identity-raised",
        ("own",),
        "An older program would start with the other copy, and cut the records that it does not know.",
        (
            Edit(
                "engine/shard/cluster/upgrade.cc",
                'std::exchange(writes_first_copy_, false)',
                'false',
            ),
        ),
    ),
    engine_bug(
        "features-active-before-all-have-raised",
        ("own",),
        "A member can still go back to a program that cannot follow the others.",
        (
            Edit(
                "engine/shard/cluster/upgrade.cc",
                'next.raised & all_raised',
                'next.raised',
            ),
        ),
    ),
    engine_bug(
        "peer-below-the-floor-is-welcome",
        ("S105",),
        "A node gets records that its program cannot read.",
        (Edit("engine/shard/inbound/hello_rules.cc", "has_all(hello.features(), active_)", "has_all(hello.features(), 0)"),),
        unit_test="S105_APeerNeedsTheActiveFeaturesAndAClientNone",
    ),
    engine_bug(
        "peer-below-the-floor-is-dialled",
        ("S105",),
        "A leader sends records to a node whose program cannot read them.",
        (Edit("engine/replication/peer_dialer.cc", "directories_.required()", "0"),),
        unit_test="WhoeverAnswersMustBeThePeerThatWasDialled",
    ),
    engine_bug(
        "deletions-told-only-once-a-connection",
        ("own",),
        "A node that missed the commit keeps the group for ever, without a leader.",
        (
            Edit(
                "engine/shard/cluster/deletions.cc",
                'page.news <= told',
                'told != 0',
            ),
        ),
    ),
    engine_bug(
        "groups-forgotten-without-their-bits",
        ("own",),
        "A start finds a part of the records of a group, or brings the group back.",
        (
            Edit(
                "engine/group/forget.cc",
                ' || !deleted_.write_due()',
                '',
            ),
        ),
    ),
)

DAMAGE = ("--damage",)

UPKEEP = (
    engine_bug(
        "summary-of-chunks-that-are-not-durable",
        ("own",),
        "A summary is written before its chunks are durable. After a power failure it brings a torn tail back.",
        (
            Edit(
                "engine/upkeep/index_keeper.cc",
                "sealed_.front().last_seq() > log_.durable_seq() || ",
                "",
            ),
            Edit(
                "engine/upkeep/index_keeper.cc",
                " || snapshot_seq_ > log_.durable_seq()",
                "",
            ),
        ),
        rare=True,
    ),
    engine_bug(
        "summary-keeps-the-first-vote",
        ("own",),
        "A summary has the first hard state of its segment, not the newest: a start forgets a term or a vote.",
        (
            Edit(
                "segments/summary_builder.cc",
                "      return put_copy(record, groups_[record.group].hard_state);",
                "      if (groups_[record.group].hard_state != kNone) return;\n      return put_copy(record, groups_[record.group].hard_state);",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "summary-without-trims",
        ("own",),
        "A summary lacks the trims of its segment: a start finds a log without its beginning.",
        (
            Edit(
                "segments/summary_builder.cc",
                "    open.trim = position;",
                "    drop(position);",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "run-survives-a-trim",
        ("own",),
        "A summary is taken for what lives: a start does not look into a run in which the log begins.",
        (
            Edit(
                "segments/replay_group.cc",
                "const bool untouched = covered < first &&",
                "const bool untouched = (covered < first || held.entry.folded != 0) &&",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "run-folded-after-its-batches-moved",
        ("own",),
        "A run is folded though some of its batches lie elsewhere now: the counts of live records go wrong.",
        (
            Edit(
                "segments/group_index.cc",
                " || entry.location.epoch != run.location.epoch",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "folded-producers-forgotten",
        ("own",),
        "A start leaves folded batches out of the producers' table: a retry lands twice, or is refused.",
        (
            Edit(
                "engine/group/recovered_group.cc",
                "state.batches[i].has_producers && entry.last_index() > known",
                "state.batches[i].has_producers && entry.last_index() < known",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "follower-waits-for-a-folded-run",
        ("own",),
        "A leader does not ask for the run that a follower needs: the follower never catches up.",
        (
            Edit(
                "engine/replication/peer_link.cc",
                "    commit_.obstacles().want_unfolded(group.id, entry);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "reader-waits-for-a-folded-run",
        ("own",),
        "A read does not ask for its run, and is never answered.",
        (
            Edit(
                "engine/serving/read.cc",
                "    commit_.obstacles().want_unfolded(group.id, first);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "torn-chunk-masked",
        ("own",),
        "A wrong payload above the durable mark passes for rot: the node claims entries that it never had.",
        (
            Edit(
                "segments/known_damage.cc",
                "chunk.seq > durable ||",
                "(durable == ChunkSeq{} && chunk.valid) ||",
            ),
        ),
        unit_test="ATornChunkAboveTheMarkIsNeverMasked",
    ),
    engine_bug(
        "damaged-batch-served",
        ("own",),
        "A batch from disk is sent without a look at its checksums.",
        (
            Edit(
                "engine/storage/obstacles.cc",
                "  if (batch && batch->header_checksum() == entry.header_checksum) return bytes;",
                "  if (batch || !bytes.empty()) return bytes;",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "repair-cuts-the-log",
        ("own",),
        "A repaired batch is appended as a new one: the next start cuts the log behind it.",
        (
            Edit(
                "engine/upkeep/repairer.cc",
                "location = commit.append_moved(batch)",
                "location = commit.append_batch(batch)",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "repair-keeps-the-damaged-place",
        ("own",),
        "The damaged place of a repaired batch stays alive, and its segment for ever.",
        (
            Edit(
                "engine/upkeep/repairer.cc",
                "  commit.log().release(damaged.group, entry);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "repair-asks-in-the-same-order",
        ("own",),
        "A batch that cannot be taken yet fills each answer: the batches behind it are never repaired.",
        (Edit("engine/upkeep/repairer.cc", "      untaken.insert(asked_[i]);\n", ""),),
        unit_test="ABatchThatCameInVainIsAskedForLast",
    ),
    engine_bug(
        "repair-asks-for-a-batch-in-a-gap",
        ("own",),
        "A damaged batch inside a gap is fetched again and again, and stays a hole.",
        (Edit("engine/upkeep/repairer.cc", "context_.commit.obstacles().find_gap(*entry) != nullptr", "false"),),
        unit_test="AGapIsAskedForInsteadOfTheDamagedBatchesInIt",
    ),
    engine_bug(
        "repair-asks-nobody-else",
        ("own",),
        "A node only reads a damaged batch again: it is never repaired.",
        (
            Edit(
                "engine/upkeep/repairer.cc",
                "context_.send(link.peer(), question)",
                "links.empty()",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "scrubber-condemns-nothing",
        ("own",),
        "The scrubber only reports: damage that nobody reads stays.",
        (
            Edit(
                "engine/upkeep/scrubber.cc",
                "    log_.condemn(epoch);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "damaged-summary-stops-the-node",
        ("own",),
        "A damaged summary is not made anew from its segment.",
        (
            Edit(
                "engine/upkeep/unfolder.cc",
                "  if (!waiting_.contains(epoch)) {",
                "  if (!waiting_.contains(epoch)) return context_.fail(\"a run is unreadable\");\n  {",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "gap-is-never-fetched",
        ("own",),
        "A node waits for a gap to be unfolded, as for any run: its batches stay damaged.",
        (
            Edit(
                "engine/upkeep/repairer.cc",
                "  if (damaged.entry.is_gap()) return take_end_of_gap(damaged, batch);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "parts-of-a-run-are-not-counted",
        ("own",),
        "The batches that a search finds do not count as alive: their segment is freed under them.",
        (
            Edit(
                "engine/upkeep/run_finder.cc",
                "    if (part.location.epoch == run.location.epoch) log.count_part(part);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "clean-stop-is-not-read",
        ("own",),
        "A start cuts its log, and gives up its vote, for damage in a segment that was never written.",
        (
            Edit(
                "engine/storage/stream_reader.cc",
                "const Epoch blank = excuse_blank_segment();",
                "const Epoch blank;",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "any-clean-stop-counts",
        ("own",),
        "The stop of an earlier process passes for proof that a damaged segment has no vote.",
        (
            Edit(
                "engine/storage/stream_reader.cc",
                "!stop || !stop->holds_for(*manifest_)",
                "!stop",
            ),
        ),
        unit_test="OnlyTheRecordOfThisProcessesStopProvesThatASegmentIsBlank",
    ),
    engine_bug(
        "cut-files-go-early",
        ("own",),
        "A node deletes what it has set aside when it follows again, and not when it has caught up.",
        (
            Edit(
                "engine/upkeep/rejoin.cc",
                "  if (is_whole && knows_its_copies()) return remove_mark();\n",
                "  remove_cut_files();\n  if (is_whole && knows_its_copies()) return remove_mark();\n",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "broken-log-is-not-held",
        ("own",),
        "The segments with the batches of a broken log are freed, although no other file has them.",
        (
            Edit(
                "segments/segment_log.cc",
                "      held_to_(end.held_to),\n",
                "",
            ),
        ),
        unit_test="TheSegmentsOfABrokenLogAreHeldAndGiveItsBatchesBack",
    ),
    engine_bug(
        "leftovers-of-a-higher-term-always-win",
        ("own",),
        "`sluice recover` replaces committed entries by those that a later leader had replaced.",
        (
            Edit(
                "segments/leftovers.cc",
                "kept_term > other.term",
                "kept_term < other.term",
            ),
        ),
        unit_test="TheyDoNotReplaceOlderBatchesThatALaterLeaderHasSentSince",
    ),
    engine_bug(
        "full-disk-needs-no-new-term",
        ("own",),
        "On a full disk the cut files go under a leader that this node may have elected.",
        (
            Edit(
                "engine/upkeep/rejoin.cc",
                "  if (!all_are_new) return;\n",
                "  (void)all_are_new;\n",
            ),
        ),
        unit_test="AFullDiskKeepsThemUntilEachGroupHasALeaderOfANewTerm",
    ),
    engine_bug(
        "full-disk-needs-no-leader",
        ("own",),
        "On a full disk the cut files go in a new term that has no leader.",
        (
            Edit(
                "engine/upkeep/rejoin.cc",
                "std::ranges::all_of(groups, is_led)",
                "std::ranges::any_of(groups, is_led)",
            ),
        ),
        unit_test="AFullDiskKeepsThemUntilEachGroupHasALeaderOfANewTerm",
    ),
    engine_bug(
        "cut-files-go-after-an-accepted-loss",
        ("own",),
        "A node deletes the only copy of entries that its new leader lacks.",
        (
            Edit(
                "engine/upkeep/rejoin.cc",
                "if (!keeps_files_) remove_cut_files();",
                "remove_cut_files();",
            ),
        ),
        unit_test="TheyGoWithTheMarkUnlessALossWasAccepted",
    ),
    engine_bug(
        "accepted-loss-is-forgotten",
        ("own",),
        "A restart without --accept-data-loss deletes the cut files.",
        (
            Edit(
                "engine/storage/lost_end.cc",
                "  mark.keeps_files = text.contains(kAcceptedWords);\n",
                "",
            ),
        ),
        unit_test="TheMarkRemembersThatALossWasAccepted",
    ),
    engine_bug(
        "interrupted-recover-rejoins",
        ("own",),
        "A node whose logs `sluice recover` has begun to change starts among its old peers.",
        (
            Edit(
                "engine/group/take_back.cc",
                "mark.goes_alone = mark.keeps_files = true;",
                "mark.keeps_files = true;",
            ),
        ),
        unit_test="AfterACrashAtAnyMomentASecondRunBringsAllEntriesBack",
    ),
    engine_bug(
        "salvage-holds-its-own-copies",
        ("own",),
        "A second run of `sluice salvage` takes what the first has written for leftovers.",
        (
            Edit(
                "engine/group/recover.cc",
                "    if (mark_.goes_alone && cuts_ == 0) return {};\n",
                "",
            ),
        ),
        unit_test="ASalvageThatIsRepeatedKeepsTheEntriesAfterAHoleAndHasNamedIt",
    ),
    engine_bug(
        "resealed-batch-cuts-leftovers",
        ("own",),
        "A batch to which a salvage has given a new checksum drops all entries after it.",
        (
            Edit(
                "segments/leftovers.cc",
                "    if (is_resealed) return;\n",
                "    (void)is_resealed;\n",
            ),
        ),
        unit_test="ABatchWithANewChecksumCutsNoLeftovers",
    ),
    engine_bug(
        "own-batch-of-a-higher-term-always-wins",
        ("own",),
        "`sluice recover` keeps an entry that a leader had replaced, and drops the committed log.",
        (
            Edit(
                "segments/leftovers.cc",
                "!is_written_before(last, other)",
                "!is_written_before(last, last)",
            ),
        ),
        unit_test="CommittedEntriesOfAnOlderTermReplaceAStaleOne",
    ),
    engine_bug(
        "start-moves-the-end-of-a-cut-log",
        ("own",),
        "A stale batch that a start has moved passes for one that a leader has sent after the cut.",
        (
            Edit(
                "engine/group/recover.cc",
                "how_.rewrites && !lost_",
                "how_.rewrites && !any_broken",
            ),
        ),
        unit_test="CommittedEntriesOfAnOlderTermReplaceAStaleOne",
    ),
    engine_bug(
        "recover-writes-the-terms-first",
        ("own",),
        "A second run of `sluice recover` takes the term of the first for a leader's.",
        (
            Edit(
                "engine/group/take_back.cc",
                "    write_starts(writer);\n",
                "    write_starts(writer);\n    write_terms(writer);\n",
            ),
        ),
        unit_test="ASecondRunDoesNotTakeTheTermOfTheFirstForALeaders",
    ),
    engine_bug(
        "recover-ignores-the-free-space",
        ("own",),
        "`sluice recover` fills the disk, and then the node can neither start nor rejoin.",
        (
            Edit(
                "engine/node/going_alone.cc",
                "    needs[device_of(options.shard)] += plan->needed_bytes;\n",
                "",
            ),
        ),
        unit_test="WithoutSpaceForTheCopyTheNodeCanStillRejoin",
    ),
    engine_bug(
        "mark-goes-before-the-members",
        ("own",),
        "After a crash in `sluice recover`, the node votes among its old peers with a changed log.",
        (
            Edit(
                "engine/node/node_start.cc",
                "    if (why.empty()) why = write_members();\n",
                "",
            ),
        ),
        unit_test="TheNewMembersAreStoredBeforeAShardCanRemoveItsMark",
    ),
    engine_bug(
        "cut-forgets-a-last-chunk",
        ("own",),
        "A cut keeps no copy of a segment whose last chunk has a damaged header: its batches are lost.",
        (
            Edit(
                "engine/group/recover.cc",
                "{ any = true; }",
                "{}",
            ),
        ),
        unit_test="ItsBatchesAreTakenBackAfterACrashAtAnyMomentOfTheCut",
    ),
    engine_bug(
        "last-chunk-is-not-held",
        ("own",),
        "Without room for a copy, the batches of a damaged last chunk are given up.",
        (
            Edit(
                "engine/group/recover.cc",
                "    mark_.held_to = std::max(mark_.held_to, last.epoch);\n",
                "",
            ),
        ),
        unit_test="ItsSegmentIsHeldIfThereIsNoRoomForACopy",
    ),
    engine_bug(
        "last-chunk-passes-for-old-content",
        ("own",),
        "`sluice recover` drops the last batch of a log if the header of its chunk is damaged.",
        (
            Edit(
                "segments/leftovers.cc",
                "    end += size_bytes;\n",
                "    break;\n",
            ),
        ),
        unit_test="ItsBatchesAreTakenBackAfterACrashAtAnyMomentOfTheCut",
    ),
    engine_bug(
        "mark-goes-before-the-configurations",
        ("own",),
        "After a crash in `sluice recover`, the groups start with their old voters and a cut log.",
        (
            Edit(
                "engine/upkeep/rejoin.cc",
                "if (context_.config.recover_alone) is_whole &=",
                "if (context_.config.salvage) is_whole &=",
            ),
        ),
        unit_test="TheMarkOfANodeThatGoesAloneStaysUntilItsNewVotersAreCommitted",
    ),
    engine_bug(
        "lost-summary-is-damage",
        ("own",),
        "A segment counts as damaged because its summary cannot be read.",
        (
            Edit(
                "engine/upkeep/scrubber.cc",
                "check->state() != State::kIntact && !segment->damaged",
                "(check->state() != State::kIntact || done) && !segment->damaged",
            ),
        ),
        unit_test="ASummaryThatIsLostAndCannotBeWrittenIsNoDamage",
    ),
    engine_bug(
        "gap-waits-for-a-reader",
        ("own",),
        "A node commits and acknowledges past a gap that the start has found, until somebody reads it.",
        (
            Edit(
                "engine/upkeep/upkeep.cc",
                "  want_gaps(recovered, parts_->repairer);\n",
                "  want_gaps({}, parts_->repairer);\n",
            ),
        ),
        unit_test="AStartMakesEachGapAHoleThoughNobodyReadsIt",
    ),
    engine_bug(
        "salvage-ignores-other-voters",
        ("own",),
        "`sluice salvage` makes a second cluster of a node whose peers have its entries.",
        (
            Edit(
                "engine/node/node_start.cc",
                "config_.salvage && !was_only_voter_",
                "config_.salvage && members.members.empty()",
            ),
        ),
        unit_test="ASalvageRefusesANodeWithOtherVoters",
    ),
    engine_bug(
        "only-voter-starts-with-a-cut-log",
        ("own",),
        "The only voter starts with a cut log: it waits for ever, or gives used indexes to new entries.",
        (
            Edit(
                "engine/shard/shard_open.cc",
                "recovered->lost && is_only_voter &&",
                "recovered->lost && is_only_voter && options.config.salvage &&",
            ),
        ),
        unit_test="ItRefusesALogThatWasCut",
    ),
    engine_bug(
        "held-segment-is-not-copied",
        ("own",),
        "A node that accepts a loss frees a held segment that has the only copy of entries.",
        (
            Edit(
                "engine/group/take_back.cc",
                "is_needed |= lacks_data(",
                "is_needed &= lacks_data(",
            ),
        ),
        unit_test="TheSegmentsOfABrokenLogAreHeldAndGiveItsBatchesBack",
    ),
    engine_bug(
        "cut-node-meets-any-directory",
        ("own",),
        "After a cut, a node without a record of a peer accepts that peer's empty directory.",
        (
            Edit(
                "engine/replication/peer_directories.cc",
                "  if (doubts(node)) return Answer::kLater;\n",
                "",
            ),
        ),
        unit_test="AfterACutOnlyADirectoryThatHasTakenPartIsMet",
    ),
    engine_bug(
        "voters-change-before-they-catch-up",
        ("own",),
        "A joint configuration stops all appends until a lagging voter has copied the log.",
        (
            Edit(
                "engine/shard/cluster/member_changes.cc",
                "node == self || is_current(node) ||",
                "node != kNoNode || is_current(node) ||",
            ),
        ),
        unit_test="AVoterLeavesOnlyWhenAMajorityOfTheOthersHasCaughtUp",
    ),
    engine_bug(
        "cut-forgets-the-peers",
        ("S56",),
        "After a cut, a node does not know the directories of its peers.",
        (
            Edit(
                "engine/group/recover.cc",
                "    add_copy_of_peers(recovered);\n",
                "",
            ),
        ),
        unit_test="ACutDoesNotForgetThePeers",
    ),
    engine_bug(
        "rejoin-in-an-old-term",
        ("own",),
        "A node that has lost its end goes on in the term that is left: it can follow a deposed leader.",
        (
            Edit(
                "engine/upkeep/rejoin.cc",
                "bound = std::max(bound, Term(item.index()));",
                "bound = std::min(bound, Term(item.index()));",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "rejoin-with-a-free-vote",
        ("own",),
        "A node that has lost its vote may give it again.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  hard_state_.vote = options_.self;\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "rejoin-votes-at-once",
        ("own",),
        "A node that has lost entries votes before it has them again.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  bound = std::min(bound, kTermMax);\n",
                "  bound = std::min(bound, kTermMax);\n  unproven_ = false;\n",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "lost-end-forgotten-at-restart",
        ("own",),
        "A node that restarts while it rejoins takes its shortened log for whole.",
        (
            Edit(
                "engine/group/recover.cc",
                "    lost_ = storage::has_lost_mark(io_, directory_);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
)

THREADS = ("--threads",)

RESHARDING = (
    engine_bug(
        "vote-left-in-the-old-stream",
        ("own",),
        "A change of the threads copies the term without the vote: the node can vote twice.",
        (
            Edit(
                "engine/node/reshard.cc",
                "group.hard_state.term, group.hard_state.vote);",
                "group.hard_state.term, kNoNode);",
            ),
        ),
        THREADS,
    ),
    engine_bug(
        "moved-batch-cuts-its-copy",
        ("own",),
        "A batch that the cleaner has moved cuts the later ones from the new stream.",
        (
            Edit(
                "engine/node/reshard.cc",
                "entry.first_index > highest ? writer.append(*batch) : writer.insert(*batch);",
                "writer.append(*batch);",
            ),
        ),
        THREADS,
    ),
    engine_bug(
        "new-streams-named-before-they-are-durable",
        ("own",),
        "The identity names streams whose last chunks were never written: entries are gone.",
        (
            Edit(
                "engine/node/reshard.cc",
                "    writer.finish();\n",
                "",
            ),
        ),
        THREADS,
    ),
    engine_bug(
        "unproven-mark-left-in-the-old-stream",
        ("own",),
        "A node that lost power under a weak policy forgets that with its threads.",
        (
            Edit(
                "engine/node/reshard.cc",
                "    unproven_ |= (*mark)->unproven();\n",
                "",
            ),
        ),
        THREADS,
    ),
    engine_bug(
        "log-start-left-in-the-old-stream",
        ("own",),
        "A trimmed log is copied without its beginning, and does not open.",
        (
            Edit(
                "engine/node/reshard.cc",
                "    writer.begin_log(id, group.index.start(), pieces);\n",
                "",
            ),
        ),
        THREADS,
    ),
    engine_bug(
        "old-streams-removed-before-the-identity",
        ("own",),
        "A crash between the two steps leaves an identity whose streams are gone.",
        (
            Edit(
                "engine/node/reshard.cc",
                "  auto result = storage::write_identity(io, data_dir, record);\n",
                "  (void)storage::remove_other_streams(io, data_dir, record.identity);\n  auto result = storage::write_identity(io, data_dir, record);\n",
            ),
        ),
        THREADS,
    ),
    engine_bug(
        "lane-replaces-the-other-lanes",
        ("own",),
        "Each shard of a peer closes the connections of its other shards: groups starve.",
        (
            Edit(
                "engine/shard/inbound/hellos.cc",
                "    if (other->lane.shards == lane.shards && other->lane != lane) continue;\n",
                "",
            ),
        ),
        THREADS,
    ),
)

DIGESTS = (
    engine_bug(
        "dead-span-is-not-released",
        ("own",),
        "The runs of a span that was trimmed stay alive, and their segments for ever.",
        (
            Edit(
                "engine/upkeep/span_reader.cc",
                "log.release(job.group, run.entry);",
                "(void)run;",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "start-forgets-dead-spans",
        ("own",),
        "A digest is taken for what lives: a start counts its trimmed spans, and nobody releases them.",
        (
            Edit(
                "segments/replay.cc",
                "    note_dead(verdict.end, id, group.spans, group.state.index);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "start-does-not-count-spans",
        ("own",),
        "The segments of a digest look dead after a start, and are retired with their entries.",
        (
            Edit(
                "segments/replay.cc",
                "  info.live_batches += segment.spanned_batches;\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "digest-with-a-segment-that-is-gone",
        ("own",),
        "A start replays a digest although one of its segments has left the stream.",
        (
            Edit(
                "engine/storage/stream_reader.cc",
                "      if (size != summary.file_bytes || !summaries.contains(summary.epoch)) return;\n",
                "      (void)size, (void)summaries;\n",
            ),
            Edit(
                "engine/group/recover.cc",
                "    if (distrust_digests(found->outdated_digests)) return true;\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "reader-waits-for-a-span",
        ("own",),
        "Nobody unfolds a span: a reader of old entries waits for ever.",
        (
            Edit(
                "engine/upkeep/unfolder.cc",
                "      spans_.want(id, first);\n",
                "",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "cleaner-misses-a-span",
        ("own",),
        "The cleaner looks only at the first segment of a span: a damaged one behind it stays.",
        (
            Edit(
                "engine/upkeep/cleaner.cc",
                "*chosen <= entry.last_epoch()",
                "*chosen <= entry.location.epoch",
            ),
        ),
        DAMAGE,
    ),
    engine_bug(
        "damaged-digest-is-not-made-anew",
        ("own",),
        "The entries of a span cannot be read any more when its digest is damaged.",
        (
            Edit(
                "engine/upkeep/span_reader.cc",
                "digests_.note_damage(job_->span.location.epoch);",
                "job_.reset();",
            ),
        ),
        DAMAGE,
    ),
)

FULL_DISKS = ("--full-disks",)

WAYS_OUT = (
    engine_bug(
        "wait-for-a-segment-not-counted",
        ("S23",),
        "Only writes count for a slow disk: a leader with slow renames holds up its appends, and keeps the lead.",
        (Edit("engine/storage/group_commit.cc", "    segment_wait_.on_no_segment(io_.now_ns());\n", ""),),
        ("--bottlenecks",),
    ),
    engine_bug(
        "full-disk-cleans-only-sparse-segments",
        ("S36",),
        "A full node cleans only segments that are three quarters dead: a trim of half of its data frees nothing.",
        (Edit("segments/full_disk.cc", "padding + segment.file_bytes / 32", "padding + segment.file_bytes / 4 * 3"),),
        FULL_DISKS,
    ),
    engine_bug(
        "overwrite-without-space-is-fatal",
        ("S36",),
        "A chunk that finds no space ends the node, as any other error does.",
        (Edit("engine/storage/group_commit.cc", "files_.direct() || !write.durable;", "false;"),),
    ),
    engine_bug(
        "refused-write-is-not-repeated",
        ("S36",),
        "A chunk of which not even a block was taken waits for ever, also when there is space again.",
        (Edit("engine/storage/group_commit.cc", "!write->completion.pending()) submit(*write);", "false) submit(*write);"),),
    ),
    engine_bug(
        "cleaner-takes-the-room-of-the-next-start",
        ("S36",),
        "The cleaner fills the last segment but one: after two kills the node has no segment to start with.",
        (Edit("segments/full_disk.cc", "+ reserve_budget(options_.segment_bytes).rewritten_bytes +", "+ options_.segment_bytes +"),),
        unit_test="S36_NoMoveTakesTheRoomOfTheNextStart",
    ),
    engine_bug(
        "ordinary-entries-take-the-room-of-small-writes",
        ("S36",),
        "A follower that lags fills the segment that offsets and deletions need.",
        (Edit("engine/storage/group_commit.cc", "options.reserve_segments > 3 ? 3 : 2;", "std::min(options.reserve_segments, 2u);"),),
        unit_test="S36_OrdinaryEntriesLeaveRoomForSmallWrites",
    ),
    engine_bug(
        "follower-has-no-room-for-entries-in-flight",
        ("S36",),
        "With a reserve of three, a follower stops at an eighth of a segment: a new leader commits nothing, no trim either.",
        (Edit("engine/storage/group_commit.cc", "empty >= kept_at_least(log_.options())", "empty >= 3"),),
        unit_test="S36_EachUseLeavesWhatTheNextOneNeeds",
    ),
    engine_bug(
        "follower-fills-the-last-segment",
        ("S36",),
        "With one empty segment, entries of a leader take the room that the cleaner needs to get a second one.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "? budget.followed_bytes",
                "? budget.followed_small_bytes",
            ),
        ),
        unit_test="S36_TheLastEntryOfALeaderLeavesTheNextStartItsSegment",
    ),
    engine_bug(
        "follower-has-no-more-room-than-its-leader",
        ("S36",),
        "A follower refuses the last small write that its leader took, and so the trim behind it.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                ": budget.followed_small_bytes",
                ": budget.small_bytes",
            ),
        ),
        unit_test="S36_OrdinaryEntriesLeaveRoomForSmallWrites",
    ),
    engine_bug(
        "entries-take-the-room-of-a-pass",
        ("S36",),
        "Entries of a leader push a pass of the cleaner beyond what a start can write again.",
        (Edit("engine/storage/group_commit.cc", "if (cleaning_ && empty <= 2) return false;", ""),),
        unit_test="S36_EntriesLeaveTheRoomOfAPassToTheCleaner",
    ),
    engine_bug(
        "entries-take-the-segment-that-renews-the-room",
        ("S36",),
        "Entries of a leader go into the segment that the log began in order to free the one before.",
        (Edit("engine/storage/group_commit.cc", "if (segments::frees_previous_segment(log_)) return false;", ""),),
        unit_test="S36_NorDoTheyTakeTheSegmentThatRenewsThisRoom",
    ),
    engine_bug(
        "entries-fill-a-segment-that-a-vote-borrowed",
        ("S36",),
        "Under load the reserve never becomes whole: when the disk fills, the next start has no segment.",
        (Edit("engine/storage/group_commit.cc", "may_refuse_ |= rollover_ns_ != 0 && is_borrowed();", ""),),
        unit_test="S36_EntriesDoNotFillASegmentThatAVoteTookFromTheReserve",
    ),
    engine_bug(
        "chunk-without-space-is-repeated-anywhere",
        ("S35",),
        "ENOSPC from the device or from a sync counts as harmless, although data may be lost.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "!overwrites_need_space(io_, options_.directory)",
                "(overwrites_need_space(io_, options_.directory) && false)",
            ),
        ),
        unit_test="S35_ElsewhereAChunkThatFindsNoSpaceIsNotWrittenAgain",
    ),
    engine_bug(
        "thread-with-room-does-not-clean-for-a-full-one",
        ("S36",),
        "A trim in one thread frees nothing for another thread that is full.",
        (Edit("engine/storage/group_commit.cc", "if (!full()) log_.set_other_is_full(true);", ""),),
        FULL_DISKS,
    ),
    engine_bug(
        "thread-cleans-for-another-one-for-ever",
        ("S36",),
        "A thread copies each segment with a few dead records, long after the disk has space again.",
        (
            Edit(
                "engine/storage/group_commit.cc",
                "if (io_.now_ns() >= space_wanted_ns_) log_.set_other_is_full(false);",
                "",
            ),
        ),
        unit_test="S36_AStreamCleansForAnotherOneAsLongAsThatOneAsks",
    ),
    engine_bug(
        "thread-with-room-keeps-dead-segments",
        ("S36",),
        "Dead segments behind a live one stay while another thread is full.",
        (
            Edit(
                "segments/segment_log.cc",
                "!space_is_wanted() && dead_bytes <= dead_bytes_allowed(bytes / 32)",
                "!reserve_is_short_ && dead_bytes <= dead_bytes_allowed(bytes / 32)",
            ),
        ),
        unit_test="S36_AndGivesUpEachDeadSegmentAlthoughNoBlockIsFree",
    ),
    engine_bug(
        "thread-with-room-gives-no-spare-for-a-stub",
        ("S36",),
        "Without a free block, a thread with a whole reserve frees no segment for a full one.",
        (Edit("segments/file_plan.cc", "reserve_is_whole() && !other_is_full_", "reserve_is_whole()"),),
        unit_test="S36_AndGivesUpEachDeadSegmentAlthoughNoBlockIsFree",
    ),
    engine_bug(
        "no-large-move",
        ("S36",),
        "If entries or a start have taken the room for moves, a trim of half of the data frees nothing.",
        (Edit("segments/full_disk.cc", "bytes_when_moved(segment->live_bytes) <= room_for_large_move()", "false"),),
        unit_test="S36_ATrimOfHalfAlsoHelpsIfEntriesHaveTakenTheRoomForMoves",
    ),
    engine_bug(
        "large-move-without-a-stub-file",
        ("S36",),
        "The cleaner fills the last segment for one whose stub then finds no block.",
        (Edit("segments/full_disk.cc", "files_->has_stub_file() || segment == &table_.front()", "true"),),
        unit_test="S36_SuchALargeMoveNeedsASegmentThatIsSureToComeBack",
    ),
    engine_bug(
        "last-quarter-without-a-stub-file",
        ("S36",),
        "The cleaner goes down to one empty segment for one whose stub then finds no block.",
        (Edit("segments/full_disk.cc", "!has_last_quarter || files_->has_stub_file()", "has_last_quarter || true"),),
        unit_test="S36_SoIsTheLastQuarterOfTheRoomForMoves",
    ),
    engine_bug(
        "active-segment-left-without-a-stub-file",
        ("S36",),
        "The log leaves a padded segment whose stub then finds no block.",
        (
            Edit(
                "segments/full_disk.cc",
                "is_worth_it && (files_->has_stub_file() || &active == &table_.front())",
                "is_worth_it",
            ),
        ),
        unit_test="S36_TheActiveSegmentIsLeftOnlyWhenItsStubHasBlocks",
    ),
    engine_bug(
        "padded-active-segment-is-not-left",
        ("S36",),
        "The padding of small writes is never freed, and they find no room any more.",
        (Edit("segments/full_disk.cc", "gainful && can_move && can_go", "!gainful && can_move && can_go"),),
        unit_test="S36_TheActiveSegmentIsLeftOnlyWhenItsStubHasBlocks",
    ),
    engine_bug(
        "pass-counts-on-a-segment-that-is-left",
        ("S36",),
        "A pass moves more than a start can write again.",
        (
            Edit(
                "segments/full_disk.cc",
                "active_->is_left ? 0 : left - std::min(left, unused)",
                "left - std::min(left, unused)",
            ),
        ),
        unit_test="S36_NoPassCountsOnTheRestOfASegmentThatIsLeft",
    ),
    engine_bug(
        "segment-that-stays-for-a-cut-is-cleaned",
        ("S36",),
        "The cleaner uses up the reserve for a segment that does not come back.",
        (
            Edit(
                "segments/full_disk.cc",
                "segment.epoch > held_to_ && !is_needed_for_cut(table_, segment)",
                "segment.epoch > held_to_",
            ),
        ),
        unit_test="S36_ASegmentThatMustStayForItsCutIsNotCleaned",
    ),
    engine_bug(
        "pass-begins-before-the-last-one-is-free",
        ("S36",),
        "Passes use up the reserve while no segment comes back.",
        (
            Edit(
                "segments/full_disk.cc",
                "if (goes && segment.stands_to == Epoch{}) return std::nullopt;",
                "(void)goes;",
            ),
        ),
        unit_test="S36_NoPassBeginsBeforeTheSegmentsOfTheLastOneAreFree",
    ),
    engine_bug(
        "start-in-a-pass-costs-a-segment",
        ("S36",),
        "A start writes only a quarter again: each kill during a pass takes an empty segment.",
        (
            Edit(
                "segments/shorten.cc",
                "is_short ? rewritten_bytes_max(options)",
                "is_short && false ? 0",
            ),
        ),
        unit_test="S36_ItFreesTheSegmentOfAnInterruptedPassIfTheReserveIsNearlyUsedUp",
    ),
    engine_bug(
        "start-writes-more-than-a-segment-again",
        ("S36",),
        "A start forgets the padding, and needs a second segment that the full disk lacks.",
        (
            Edit(
                "segments/shorten.cc",
                "(size - chunk - 2 * kBlockBytes) * chunk / (chunk + kPairOverheadBytes)",
                "size - chunk - kPairOverheadBytes",
            ),
        ),
        unit_test="S36_WhatItWritesAgainFitsIntoOneSegment",
    ),
    engine_bug(
        "half-made-spare-keeps-the-stub-file-out",
        ("S36",),
        "Without fallocate, each attempt at a spare takes the blocks that the file of a stub waits for.",
        (
            Edit(
                "segments/file_plan.cc",
                "stub_file_wanted_ = give_up_unfinished();",
                "stub_file_wanted_ = give_up_unfinished() && false;",
            ),
        ),
        unit_test="S36_ItTakesTheBlocksOfAHalfMadeSpareBeforeThatOneIsBegunAgain",
    ),
    engine_bug(
        "trim-waits-for-a-rename",
        ("S36",),
        "A trim frees nothing where renames find no space.",
        (Edit("segments/file_plan.cc", "retiring_.front().reusable = false;", "stalled_ = held_up_ = true;"),),
        unit_test="S36_ATrimUnlinksItsSegmentsWhereRenamesFindNoSpace",
    ),
    engine_bug(
        "disk-is-not-full-while-no-spare-is-tried",
        ("S36",),
        "Entries use up the reserve until the disk is asked again.",
        (
            Edit(
                "segments/segment_log.cc",
                "reserve_is_short_ |= empty_segments_ < options_.reserve_segments && files_->out_of_space();",
                "",
            ),
        ),
        unit_test="S36_AlsoWhileNoSpareIsTriedBecauseAStubFoundNoSpace",
    ),
    engine_bug(
        "disk-is-not-asked-again-after-a-stub",
        ("S36",),
        "After cleaning, the next segment makes the disk count as full although it has space.",
        (Edit("segments/file_plan.cc", "if (reserve_is_whole()) out_of_space_ = false;", ""),),
        unit_test="S36_AfterCleaningTheDiskIsAskedAgainAtOnce",
    ),
    engine_bug(
        "disk-is-not-asked-again-after-a-trim",
        ("S36",),
        "After a trim, the next segment makes the disk count as full although it has space.",
        (
            Edit(
                "segments/file_plan.cc",
                "if (reserve_is_whole()) out_of_space_ = spare_given_up_ = false;",
                "if (reserve_is_whole()) spare_given_up_ = false;",
            ),
        ),
        unit_test="S36_WhereTheReserveWasWholeAgainTheDiskIsAskedAtOnce",
    ),
    engine_bug(
        "spare-takes-the-room-of-a-stub",
        ("S36",),
        "A thread makes a spare in the room that another one has made for a stub, whose trims then free nothing.",
        (Edit("engine/storage/segment_preparer.cc", "return stub_room_.is_needed", "return false && stub_room_.is_needed"),),
        unit_test="S36_NoSpareIsMadeInTheRoomThatAnotherStreamKeeps",
    ),
    engine_bug(
        "room-of-a-pass-is-not-claimed",
        ("S36",),
        "Entries of a leader take the room that the cleaner has counted on.",
        (Edit("engine/upkeep/cleaner.cc", "commit_.set_cleaning(full_);", ""),),
        unit_test="S36_APassHasItsRoomFromTheMomentOfItsPlan",
    ),
    engine_bug(
        "full-disk-moves-only-committed-batches",
        ("S36",),
        "A batch that cannot be committed for want of space keeps its segment.",
        (Edit("engine/upkeep/cleaner.cc", "evacuates_ || commit_.log().space_is_wanted()", "evacuates_"),),
        unit_test="S36_ItDoesNotWaitForACommit",
    ),
    engine_bug(
        "refused-rename-releases-no-ballast",
        ("S36",),
        "On a full btrfs, no spare becomes a segment.",
        (Edit("engine/storage/segment_preparer.cc", "no_space && !step_->grows && ballast_.release()", "false"),),
        unit_test="S36_ARefusedRenameIsRepeatedWithTheSpaceOfTheBallast",
    ),
    engine_bug(
        "refused-chunk-releases-no-ballast",
        ("S36",),
        "On a full btrfs, not even a trim can be written.",
        (Edit("engine/storage/group_commit.cc", "files_.release_ballast();", ""),),
        unit_test="S36_SoIsARefusedChunk",
    ),
    engine_bug(
        "log-grows-into-the-ballast",
        ("S36",),
        "The log takes the space that the next rename needs.",
        (Edit("engine/storage/segment_preparer.cc", "return ballast_.lacks_space();", "return false;"),),
        unit_test="S36_TheLogDoesNotGrowUntilTheBallastIsBack",
    ),
    engine_bug(
        "ballast-that-stays-counts-as-removed",
        ("S36",),
        "A failed unlink loses the file's space until the next start.",
        (Edit("engine/storage/ballast.cc", "result < 0 && result != -ENOENT", "result > 0"),),
        unit_test="S36_AFileThatCannotBeRemovedStillCounts",
    ),
    engine_bug(
        "run-mark-releases-no-ballast",
        ("S36",),
        "On a full btrfs, a node with a weak fsync policy cannot start.",
        (Edit("engine/storage/run_mark.cc", "Ballast::release_now(io, directory)", "false"),),
        unit_test="S36_TheMarkOfAWeakPolicyUsesItAtAStart",
    ),
    engine_bug(
        "run-mark-is-shorter-than-a-block",
        ("S36",),
        "btrfs needs a free block to overwrite it: on a full disk the node cannot start.",
        (
            Edit(
                "engine/storage/run_mark.cc",
                "io.file_size(path.c_str(), error).value_or(0) >= sizeof kZeros",
                "io.file_size(path.c_str(), error).value_or(0) >= mark_bytes",
            ),
        ),
        unit_test="S36_TheMarkOfAWeakPolicyUsesItAtAStart",
    ),
    engine_bug(
        "old-directory-wants-a-fourth-segment",
        ("S36",),
        "After an upgrade, a disk that was sized for a reserve of three counts as full.",
        (
            Edit(
                "engine/storage/identity.cc",
                "if (copies.old_layout) why =",
                "(void)io.make_directory(kReserveOfFour.path(data_dir).c_str(), error);\n  if (copies.old_layout) why =",
            ),
        ),
        unit_test="S36_OnlyANewDirectoryKeepsAFourthSegmentInReserve",
    ),
    engine_bug(
        "any-group-passes-for-offsets",
        ("S36",),
        "Entries of an ordinary group use the room of small writes.",
        (
            Edit(
                "engine/group/reserve_use.cc",
                "if (retention.bytes != Retention::kAll || retention.age_ns != Retention::kAll) return false;",
                "(void)retention;",
            ),
        ),
        unit_test="OtherEntriesDoNotPassForOffsets",
    ),
    engine_bug(
        "any-command-passes-for-a-small-write",
        ("S36",),
        "Puts of a replica use the room of its deletions.",
        (Edit("engine/group/reserve_use.cc", "may_use(entry_text(entry))", "may_use(entry_text(entry)) || true"),),
        unit_test="AReplicaNamesItsCommands",
    ),
    engine_bug(
        "small-writes-grow-without-a-limit",
        ("S36",),
        "A leader takes small writes that its followers have no room for. They hold up the trims.",
        (
            Edit(
                "engine/group/reserve_use.cc",
                "size_bytes + batch.size_bytes() <= log.base_bytes + growth_bytes_max_",
                "true",
            ),
        ),
        unit_test="ALogOfOffsetsGrowsByAnEighthOfASegmentUntilItIsTrimmedOrThereIsSpace",
    ),
    engine_bug(
        "epochs-use-up-the-room-of-a-log",
        ("S36",),
        "A client that fails on a full disk fills the room of offsets with its epochs.",
        (
            Edit(
                "engine/group/reserve_use.cc",
                "batch.kind() == BatchKind::kEpoch && log.epochs >= epochs_max",
                "log.epochs >= 2 * epochs_max",
            ),
        ),
        unit_test="EpochsWithoutRecordsDoNotUseItUp",
    ),
    engine_bug(
        "epochs-of-many-groups-use-up-the-room",
        ("S36",),
        "Clients that fail in many groups fill the room of small writes with their epochs.",
        (Edit("engine/group/reserve_use.cc", "if (log.epochs > kEpochsInARowMin) ++shared_epochs_;", ""),),
        unit_test="NorDoThoseOfManyGroups",
    ),
    engine_bug(
        "blocking-calls-are-not-counted",
        ("S23",),
        "A leader whose thread waits in close() keeps the lead.",
        (Edit("engine/storage/group_commit.cc", "segment_wait_.sum_ns() + calls.sum_ns", "segment_wait_.sum_ns()"),),
        unit_test="S23_CallsThatBlockTheThreadCountAsWaits",
    ),
    engine_bug(
        "unfinished-file-operation-is-not-counted",
        ("S23",),
        "A slow creation does not count until it ends.",
        (
            Edit(
                "engine/storage/segment_preparer.cc",
                "busy_us2_ + current_us * current_us",
                "busy_us2_ + current_us * 0",
            ),
        ),
        unit_test="S23_TheWaitAndTheCreationBothCount",
    ),
    engine_bug(
        "waits-count-although-all-disks-are-alike",
        ("S23",),
        "Leaderships move in circles when all filesystems are slow.",
        (Edit("engine/shard/cluster/slow_disk.cc", "reaches(operation_us_, kTimes * other.write_us)", "true"),),
        unit_test="SlowFileOperationsThatHoldUpLittleDoNotCount",
    ),
    engine_bug(
        "waits-are-compared-with-outdated-times",
        ("S23",),
        "A node calls its disk slow by what it heard of the others long ago.",
        (
            Edit(
                "engine/shard/cluster/slow_disk.cc",
                "slow_ || look_count_ - other.look_count <= kLooksOfStalls",
                "true",
            ),
        ),
        unit_test="WaitsAreNotComparedWithWhatAFormerLeaderHeardLongAgo",
    ),
    engine_bug(
        "one-pause-counts-as-a-stall",
        ("S23",),
        "One pause of the process costs a node its leaderships.",
        (
            Edit(
                "engine/shard/cluster/slow_disk.cc",
                "std::min(counters.stalled_ns - before.stalled_ns, kLookNs)",
                "counters.stalled_ns - before.stalled_ns + 0 * kLookNs",
            ),
        ),
        unit_test="OnePauseOfTheProcessIsNoStall",
    ),
    engine_bug(
        "replica-queues-commands-on-a-full-disk",
        ("S36",),
        "A put waits for space, and holds up the deletions behind it.",
        (Edit("engine/replica/requests.cc", "port_.may_use_reserve != nullptr && port_.is_full", "false"),),
        unit_test="TheCommandsThatAReplicaNamesGoOnAndTheOthersAreRefusedAtOnce",
    ),
    engine_bug(
        "follower-does-not-hear-of-full-disks",
        ("S36",),
        "A follower with room sends puts that the leader drops. They hold up the deletions behind them.",
        (Edit("engine/state/proposer.cc", "to_leader_.is_full(group_)", "false"),),
        unit_test="AFollowerWithRoomRefusesAtOnceIfAMajorityIsFull",
    ),
)

BUGS = (
    CONSENSUS + PROGRESS + STORAGE + CLIENTS + READS + WRITERS + TRANSFERS + MEMBERS + REST + STARTS + RESOURCES
    + RETENTION + FILES + SPACE + WAYS_OUT + BOTTLENECKS + STOPS + FEATURES + UPKEEP + RESHARDING + DIGESTS
    + SUCCESSION + COMMIT_NEWS
)
