"""The checker accepts a correct history, and finds each kind of mistake in it."""

import unittest

from checker import Call, Change, Hold, Progress, Violation, check_calls, check_lock, check_watch

A, B = b"a", b"b"


def history():
    log = [Change(2, A, b"1"), Change(3, A, b"2"), Change(4, b"lock/1", b""), Change(5, A, None), Change(5, B, b"4")]
    calls = {
        "put": Call(0, writes={A: b"1"}, end=1, revision=2),
        "unknown": Call(2, writes={A: b"2"}),
        "never applied": Call(2, writes={A: b"9"}),
        "slow read": Call(3, reads=(A,), end=9, revision=2, found={A: (b"1", 2)}),
        "read": Call(4, reads=(A, B), end=5, revision=3, found={A: (b"2", 3)}),
        "failed": Call(6, expects={A: 2}, writes={A: b"3"}, end=7, revision=4, succeeded=False),
        "delete": Call(8, expects={A: 3, B: 0}, writes={A: None, B: b"4"}, end=9, revision=5),
    }
    return calls, log


class CheckerTest(unittest.TestCase):
    def test_it_accepts_a_correct_history_and_finds_each_mistake(self):
        calls, log = history()
        self.assertEqual(check_calls(list(calls.values()), log).state([A, B], 5), {B: (b"4", 5)})
        self.check_wrong_answers()
        self.check_wrong_logs()
        self.check_watches(log)
        self.check_locks()

    def check_wrong_answers(self):
        for name, fields, why in (
                ("slow read", {"begin": 5.5}, "stale"),
                ("unknown", {"begin": 5.5}, "stale"),  # The read saw it before it began.
                ("read", {"found": {A: (b"1", 2)}}, "a read is wrong"),
                ("read", {"found": {}}, "a read is wrong"),
                ("read", {"revision": 6}, "the log ends"),
                ("never applied", {"end": 3, "revision": 3}, "an acknowledged write is not"),
                ("put", {"revision": 3}, "an acknowledged write is not"),
                ("unknown", {"end": 3, "revision": 2, "succeeded": False}, "a call that failed was applied"),
                ("unknown", {"writes": {A: b"2", B: b"2"}}, "has only"),
                ("unknown", {"writes": {A: b"7"}}, "no client wrote"),
                ("failed", {"expects": {A: 3}}, "a comparison is wrong"),
                ("delete", {"expects": {A: 2}}, "a comparison is wrong")):
            calls, log = history()
            vars(calls[name]).update(fields)
            with self.subTest(name, fields=fields), self.assertRaisesRegex(Violation, why):
                check_calls(list(calls.values()), log)

    def check_wrong_logs(self):
        calls, log = history()
        for wrong, why in ((log[:2] + log[3:], "the log continues"), (log + log[-1:], "the log repeats"),
                           (log + [Change(6, A, b"2")], "applied twice"), (log[:3], "the log ends")):
            with self.subTest(why), self.assertRaisesRegex(Violation, why):
                check_calls(list(calls.values()), wrong)

    def check_watches(self, log):
        check_watch([Progress(1), *log[:2], Progress(3), *log[2:], Progress(5)], log)
        for wrong in (log[1:], log[:-1], [log[0], *log], [*log, log[-1]], [log[1], log[0], *log[2:]],
                      [log[0], Progress(3), *log[1:]], [*log[:-1], Progress(5), log[-1]]):
            with self.subTest(wrong), self.assertRaises(Violation):
                check_watch(wrong, log)

    def check_locks(self):
        # The lease of client 3 had ended before it learned that it has the lock.
        check_lock([Hold(2, 5, 9), Hold(1, 0, 5), Hold(3, 7, 4)])
        for wrong in [Hold(1, 0, 5), Hold(2, 4, 9)], [Hold(2, 2, 3), Hold(1, 0, 5)]:
            with self.subTest(wrong), self.assertRaises(Violation):
                check_lock(wrong)
