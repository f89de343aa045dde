"""How own_tests.py tells a race of a released test from a break."""

import itertools
import os
import tempfile
import unittest
from pathlib import Path

from own_tests import is_broken, try_once

RELEASED = """import os, unittest
class OldTest(unittest.TestCase):
    def test_it(self):
        self.assertNotEqual(os.environ["FAILS"], "early")
        self.assertNotEqual(os.environ["FAILS"], "late")
"""


def verdict(today, release):
    """Both are the results of the tries, which repeat."""
    return is_broken(itertools.cycle(today).__next__, lambda: itertools.cycle(release).__next__)


class VerdictTest(unittest.TestCase):
    def test_a_failure_that_the_release_lacks_is_a_break(self):
        self.assertTrue(verdict(["here"], [""]))
        self.assertTrue(verdict(["here", "here", ""], [""]))
        self.assertTrue(verdict(["here"], ["elsewhere"]))
        self.assertTrue(verdict(["here"], ["here", "", ""]))
        self.assertTrue(verdict(["no end"], ["no end"]))

    def test_a_race_is_none(self):
        self.assertFalse(is_broken(itertools.cycle(["here", ""]).__next__, self.fail))
        self.assertFalse(verdict(["here"], ["here"]))
        self.assertFalse(verdict(["here", "here", ""], ["here", "", ""]))

    def test_a_try_names_the_place_of_its_failure(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory()), "tests/process/test_old.py")
        file.parent.mkdir(parents=True)
        file.write_text(RELEASED)
        places = [try_once(file, "OldTest.test_it", {**os.environ, "FAILS": when}) for when in ("never", "early", "late")]
        self.assertEqual(places, ["", "process/test_old.py:4", "process/test_old.py:5"])
