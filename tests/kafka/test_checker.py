"""Each rule of the checker fails for a doctored history, and legal histories pass."""

import math
import unittest

from checker import Ack, Bound, Checker, Commit, Committed, History, Read, Send, Trim

P = ("t", 0)
LOG = {1: "a", 2: "b", 5: "c", 6: "d"}


def good():
    """The records are sent at the times 1 to 4, acknowledged at 5, and read at 10."""
    return History(
        sends=[Send(time, "producer", True, "t", value) for time, value in enumerate(LOG.values(), 1)],
        acks=[Ack(5, P, offset, value) for offset, value in LOG.items()],
        reads=reads(1, 2, 5, 6), starts=[Bound(6, 7, P, 1)], ends=[Bound(4, 7, P, 2), Bound(6, 7, P, 7)],
        commits=[Commit(1, 1, 1), Commit(1, 2, math.inf), Commit(2, 3, 3)],
        committed=[Committed(0, -1), Committed(2, 2), Committed(4, 3)], logs={P: dict(LOG)}, logs_read=20)


def reads(*offsets, consumer="one"):
    """None stands for a new assignment."""
    return [Read(10, "group", consumer, offset and P, offset, LOG.get(offset)) for offset in offsets]


def doctored(**changes):
    history = good()
    vars(history).update(changes)
    return history


def with_log(log, **changes):
    """All clients agree on this log."""
    return doctored(logs={P: log}, acks=[], reads=[], **changes)


WITHOUT_B = {"reads": reads(1, 5, 6), "logs": {P: {5: "c", 6: "d"}}}
PLAIN = [send._replace(idempotent=False) for send in good().sends]
SKIPPED = {"consumer_skips_nothing", "group_skips_nothing"}
RESENT, REPEATED = {1: "a", 2: "b", 3: "c", 4: "b"}, {"nothing_doubled", "producer_order"}
EPOCHS = {(P, offset): (7, offset // 4) for offset in RESENT}
AGAIN = [Read(11, "group", "one", P, offset, value) for offset, value in ((1, "c"), (2, "d"))]

CASES = [
    (set(), good()),
    ({"one_record_at_an_offset"}, doctored(acks=[Ack(5, P, 1, "b")])),
    ({"nothing_invented"}, with_log({**LOG, 7: "e"})),
    ({"nothing_lost"}, doctored(logs={P: {1: "a", 2: "b", 5: "c"}})),
    ({"nothing_lost"}, doctored(logs={P: {1: "a", 2: "b", 5: "c"}}, acks=[])),  # A consumer got it.
    ({"nothing_lost"}, doctored(logs={P: {}}, acks=[Ack(5, ("t", -1), -1, "a")], reads=[])),
    (set(), with_log({1: "a"})),  # The others were never acknowledged.
    ({"nothing_doubled"}, with_log({**LOG, 7: "d"})),
    ({"producer_order"}, with_log({1: "b", 2: "a"})),
    (set(), with_log({1: "b", 2: "a", 3: "b"}, sends=PLAIN)),
    ({"consumer_order"}, doctored(reads=reads(1, 2, 2, 5, 6))),
    (set(), doctored(reads=reads(1, 2, None, 1, 2, 5, 6))),
    ({"consumer_skips_nothing"}, doctored(reads=reads(1, 5, 6) + reads(2, consumer="two"))),
    ({"group_skips_nothing"}, doctored(reads=reads(1) + reads(5, 6, consumer="two"))),
    ({"group_skips_nothing"}, doctored(reads=reads(1, 2, 5))),
    # A trim or the retention excuses a jump, but only from its time on.
    (set(), doctored(**WITHOUT_B, trims=[Trim(9, P, 3)])),
    (SKIPPED, doctored(**WITHOUT_B, trims=[Trim(11, P, 3)])),
    (SKIPPED | {"nothing_lost"}, doctored(**WITHOUT_B, trims=[Trim(9, P, 2)])),
    (set(), doctored(**WITHOUT_B, retention_s={"t": 7})),
    (SKIPPED, doctored(**WITHOUT_B, retention_s={"t": 10})),
    ({"start_deletes_nothing_living"}, doctored(starts=[Bound(6, 7, P, 2)])),
    (set(), doctored(starts=[Bound(6, 7, P, 5)], trims=[Trim(6, P, 3)])),
    ({"end_covers_acks"}, doctored(ends=[Bound(6, 7, P, 6)])),
    *(({"no_commit_overwritten"}, doctored(committed=[Committed(4, offset)])) for offset in (-1, 1, 2, 9)),
    (set(), doctored(commits=[Commit(1, 2, math.inf), Commit(1, 3, 3)], committed=[Committed(4, 2)])),
    ({"no_gaps"}, doctored(gapless={"t"})),
    ({"no_gaps"}, with_log({1: "a", 2: "b"}, gapless={"t"}, starts=[])),
    (set(), with_log({1: "a", 2: "b"}, gapless={"t"})),
    # Only a producer that gave records up may repeat others, and only in a new epoch.
    (set(), with_log(RESENT, epochs=EPOCHS, gave_up={"producer"})),
    (REPEATED, with_log(RESENT, epochs=EPOCHS)),
    (REPEATED, with_log(RESENT, epochs=dict.fromkeys(EPOCHS, (7, 0)), gave_up={"producer"})),
    # The deletion of a topic excuses only the records that were sent before it.
    (set(), doctored(logs={P: {5: "c", 6: "d"}}, reads=[], deleted={"t": 2.5})),
    ({"nothing_lost"}, doctored(logs={P: {5: "c", 6: "d"}}, reads=[], deleted={"t": 1.5})),
    # A consumer must not continue at its old position in a topic that was created again.
    (set(), doctored(logs={P: {1: "c", 2: "d"}}, acks=[], deleted={"t": 2.5}, reads=reads(1, 2, None) + AGAIN)),
    ({"group_skips_nothing"}, doctored(logs={P: {1: "c", 2: "d"}}, acks=[], deleted={"t": 2.5}, reads=reads(1) + AGAIN[1:])),
    (set(), doctored(reads=reads(1, 2) + reads(5, 6, consumer="two"), orderly={"group"})),
    ({"one_owner"}, doctored(reads=reads(1, 2) + reads(2, 5, 6, consumer="two"), orderly={"group"})),
    (set(), doctored(final_offsets={"group": {P: 7}})),
    ({"group_commits_all"}, doctored(final_offsets={"group": {P: 6}})),
]


class CheckerTest(unittest.TestCase):
    def test_each_rule_finds_its_mistake_and_no_other(self):
        for number, (rules, history) in enumerate(CASES):
            self.assertEqual(set(Checker(history).mistakes()), rules, f"case {number}")
        self.assertEqual(set().union(*(rules for rules, _ in CASES)), set(Checker.RULES))
