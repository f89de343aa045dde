"""Each rule of the checker finds a doctored history, and no other rule is blamed."""

import unittest

from checker import Checker, History, Sight, Write


def sound():
    """It has a transaction, reads beside writes, a write with an unknown outcome that stayed, and one that did not."""
    history = History()
    history.writes = [Write("a", ("x",), "1"), Write("b", ("x", "y"), "1"), Write("c", ("x",), "1"),
                      Write("gone", ("x", "y"), "1"), Write("d", ("x",), "2")]
    history.sights = [Sight(0, 1, "x", 0, None), Sight(1, 2, "x", 1, "a", True), Sight(3, 6, "x", 2, "b", True),
                      Sight(4, 5, "x", 2, "b"), Sight(4, 7, "x", 1, "a"), Sight(4, 5, "y", None, "b"),
                      Sight(8, 9, "x", 4, "d", True)]
    history.final = {"x": list("abcd"), "y": ["b"]}
    return history


DOCTORED = [
    ("nothing_lost", lambda history: history.final["x"].pop()),
    ("nothing_lost", lambda history: history.final["x"].remove("c")),  # d is no longer where its reply said
    ("nothing_seen_is_undone", lambda history: history.sights.append(Sight(6.5, 8.5, "x", 4, "gone"))),
    ("nothing_seen_is_undone", lambda history: history.sights.append(Sight(7, 8, "y", None, "gone"))),
    ("nothing_invented", lambda history: history.final["y"].append("e")),
    ("nothing_doubled", lambda history: history.final["y"].append("b")),
    ("no_stale_read", lambda history: history.sights.append(Sight(10, 11, "x", 3, "c"))),
    ("no_stale_read", lambda history: history.sights.append(Sight(5.5, 5.7, "x", 1, "a"))),  # only a reader has seen b
    ("no_stale_read", lambda history: history.sights.append(Sight(2.5, 2.7, "x", 0, None))),
    ("writes_in_real_order", lambda history: history.sights.append(Sight(10, 11, "x", 3, "c", True))),
    ("no_read_of_the_future", lambda history: history.sights.append(Sight(7.5, 7.7, "x", None, "d"))),
    ("all_or_nothing", lambda history: history.final["y"].append("gone")),
    ("connection_order", lambda history: history.writes.insert(2, history.writes.pop(3))),  # a hole in a pipeline
    ("connection_order", lambda history: history.writes.insert(0, history.writes.pop(2))),
]


class CheckerTest(unittest.TestCase):
    def test_each_rule_finds_its_mistakes_and_none_in_a_sound_history(self):
        self.assertEqual(Checker(sound()).mistakes(), {})
        self.assertEqual({rule for rule, _ in DOCTORED}, set(Checker.RULES))
        for number, (rule, doctor) in enumerate(DOCTORED):
            history = sound()
            doctor(history)
            found = set(Checker(history).mistakes())
            self.assertIn(rule, found, number)
            self.assertLessEqual(found - {rule}, {"writes_in_real_order"} if rule == "no_read_of_the_future" else set(), number)
