"""The generated pages of docs/reference say what the code says."""

import os
import unittest
from pathlib import Path
from unittest import mock

import pages
import sources

FOLDER = Path(os.environ["SLUICE_BIN"]).parent


class ReferenceCase(unittest.TestCase):
    def assert_fresh(self, name, text):
        stored = (sources.ROOT / "docs/reference" / name).read_text("utf-8")
        differing = sorted(set(stored.splitlines()) ^ set(text.splitlines()))[:4]
        self.assertTrue(stored == text, f"docs/reference/{name} is stale: run `tools/reference/generate {FOLDER}`. See {differing}")


class SourcePagesTest(ReferenceCase):
    def test_metrics(self):
        self.assert_fresh("metrics.md", pages.metrics_page())

    def test_an_option_beside_metrics_is_no_metric(self):
        source = 'options.list("to", to_, "HOST:PORT,...", "nodes"); single_metric("lag", "Entries that it lacks.", 0);'
        self.assertEqual([metric.name for metric in sources.metrics_in(source)], ["lag"])

    def test_events(self):
        self.assert_fresh("events.md", pages.events_page())

    def test_an_event_of_the_sources_that_the_table_lacks_is_named(self):
        source = "new.cc", 'on_notice({Notice::Level::kInfo, is_up ? "new_up" : "new_down", text});'
        with mock.patch("sources.texts", return_value=[*sources.texts(), source]):
            self.assertRaisesRegex(pages.Mismatch, "add these events .*: new_down, new_up$", pages.events_page)


@unittest.skipUnless(all((FOLDER / program).exists() for program in pages.PROGRAMS), "needs all four programs")
class ProgramPagesTest(ReferenceCase):
    def test_commands(self):
        self.assert_fresh("commands.md", pages.commands_page(FOLDER))

    def test_settings(self):
        self.assert_fresh("settings.md", pages.settings_page(FOLDER))

    def test_the_help_is_the_same_with_one_core_and_other_directories(self):
        usual, cores = pages.all_help(FOLDER), os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, cores)
        self.addCleanup(os.chdir, os.getcwd())
        os.sched_setaffinity(0, {min(cores)})
        os.chdir("/")
        with mock.patch.dict(os.environ, HOME="/nowhere", TMPDIR="/nowhere", SLUICE_CLUSTER="127.0.0.1:1", SLUICE_IO="epoll"):
            self.assertEqual(pages.all_help(FOLDER), usual)
