"""Bugs in the fetches from followers."""

from detectors import NamedTest, Seeds
from entry import Bug, described

READS, REDIRECTS, SESSIONS = (f"tools/listeners/kafka/data/{name}.cc" for name in ("follower_reads", "redirects", "fetch_session"))


def bug(what: str, file: str, old: str, new: str) -> Bug:
    return described(what, Seeds("kafka_fetch_simulation", "{first} {last}", 1000), file, old, new)


BUGS = [
    bug("a follower notes its end after it has read the state", READS, "std::min(copy.read_end, host_.high_watermark(reading.log))",
        "host_.high_watermark(reading.log)"),
    described("a read of the state counts for a later replica", NamedTest("AlsoIfTheNewOneComesDuringThatRead"), READS,
              "copy.known_end = copy.read_end = 0;", "copy.known_end = 0;"),
    bug("a follower trusts a failed read of the state", READS, "  if (is_read) {", "  if (true) {"),
    bug("a follower ignores open transactions", READS, "std::min(copy.known_end, host_.stable_limit(log))", "copy.known_end"),
    bug("the stable offset of a follower steps back", READS, "if (stable <= slot.stable_offset) return;", ""),
    bug("a follower misses the end of a transaction", READS, "host_.await_state(log);", ""),
    bug("a follower finds new stable records only at its checks", READS, "end > copy.known_end", "false"),
    bug("a follower that is cut off keeps its consumers", READS, "announce(log, copy, FollowerSlot::Status::kBehind);", ""),
    bug("a late check counts", READS, "has_passed && copy.ticks < kLateTicks", "has_passed"),
    bug("a long poll stays at a follower that is behind", READS, "host_.slot(log).status.exchange(status) != status ||",
        "(host_.slot(log).status = status, false) ||"),
    bug("a follower checks a partition forever", READS, "copy.unused_checks <= kUnusedChecksMax", "true"),
    bug("a leader sends a consumer back to a follower that refuses it", REDIRECTS,
        "if (now_ns < sent.since_ns + kStayNs) return false;", ""),
    bug("a consumer that has returned stays with the leader", REDIRECTS, "!sent.has_returned && (is_soon || is_stuck)",
        "is_soon || is_stuck"),
    bug("a session hides the preferred replica", SESSIONS, " || result.preferred_read_replica >= 0", ""),
]
