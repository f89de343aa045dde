"""Bugs in the rules of `sluice postgres`."""

from detectors import AnyTest
from entry import Bug, Edit

RECEIVER = "tools/postgres/receiver.cc"
LINEAGE = "tools/postgres/lineage.cc"
ARCHIVE = "tools/postgres/archive.cc"


def bug(name: str, what: str, file: str, old: str, new: str) -> Bug:
    return Bug(name, what, (Edit(file, old, new),), AnyTest("postgres_test", ("SLUICE_SEEDS=2000",)))


BUGS = (
    bug("confirmed-before-the-log-has-it", "A commit returns when its WAL was sent to the cluster.",
        RECEIVER, "sent_.front().record <= log_.committed()", "sent_.front().record <= log_.appended()"),
    bug("claim-ignored", "A restarted receiver of the old server goes on behind a claim.",
        RECEIVER, "if (state.timeline == end.timeline && claim == nullptr) {",
        "if (state.timeline == end.timeline) {"),
    bug("claim-not-awaited", "A new server starts before its claim is in the log.",
        "tools/postgres/take_over.cc", "      log.settle();\n", ""),
    bug("strangers-records-not-seen",
        "What another receiver appended before this one owned the log is not looked at.",
        RECEIVER, "if ((last ? last->index() : Index{}) != admitted_at_)", "if (false && last)"),
    bug("missing-records-not-seen", "A standby that was promoted without the last commits is accepted.",
        LINEAGE, "return record && *record <= end.lsn;", "return false;"),
    bug("last-record-taken-for-a-part",
        "A standby that lacks exactly the last record of the log is accepted.",
        LINEAGE, "return record && *record <= end.lsn;", "return record && *record < end.lsn;"),
    bug("other-promotion-not-seen", "`claim` accepts a standby that began the log's timeline on its own.",
        LINEAGE, "own->checksum != logged->checksum", "false"),
    bug("log-not-compared", "Two servers began the same timeline, and the second continues the log.",
        RECEIVER, "if (start == Start::kCompared) expect_known(from);", ""),
    bug("unfinished-segment-not-restored", "A restore lacks the commits of the last WAL segment.",
        "tools/postgres/segment_source.cc", "(!is_whole && !unfinished)", "!is_whole"),
    bug("bytes-behind-the-compared-part-dropped",
        "What the server sent together with the end that the log has already is forgotten.",
        RECEIVER, "  take_wal(first);\n", ""),
    bug("timeline-without-a-mark", "A restore does not find the newest timeline.",
        RECEIVER, "      server_.start(at_);\n      mark();\n", "      server_.start(at_);\n"),
    bug("server-ahead-not-seen",
        "An older server goes on while a promoted one brings what it has more than the log.",
        RECEIVER, "if (mark && Timeline(mark->mark()->server_timeline()) > state.timeline)",
        "if (false && mark)"),
    bug("log-taken-back", "Two receivers of one server take the log from each other for ever.",
        RECEIVER, "  if (works)\n", "  if (false && works)\n"),
    bug("server-asked-before-the-log",
        "A receiver that waits for its turn takes its server for one that has lost commits.",
        RECEIVER,
        "  const std::optional<LogRecord> last = log_.last();\n"
        "  const ServerState state = server_.connect(role_);\n",
        "  const ServerState state = server_.connect(role_);\n"
        "  const std::optional<LogRecord> last = log_.last();\n"),
    bug("missing-segment-deleted", "WAL that no archive has is deleted.",
        ARCHIVE, "      if (!file) return {.begin = begin, .missing = name};\n", "      if (!file) continue;\n"),
    bug("archive-not-compared", "An archive's damaged file counts as a copy of the log.",
        ARCHIVE, "          !std::ranges::equal(bytes, std::span(*file).subspan(at, bytes.size())))",
        "          false)"),
    bug("history-deleted-with-its-timeline",
        "A recovery ends where the log of an older timeline was deleted, and commits are missing.",
        "tools/postgres/wal_reader.cc", "  if (!text) return {};\n  return std::string(*text);",
        "  return {};"),
    bug("replacement-not-counted", "`check` says \"protected\" though another standby takes Sluice's place.",
        "tools/postgres/standby_names.cc", "return replacements.size() < count;", "return true;"),
    bug("target-behind-the-log-accepted", "A restore begins that cannot end.",
        "tools/postgres/recovery_target.cc", "begin >= *target.lsn)", "begin <= *target.lsn)"),
)
