"""Backups and restores of a compacted log, with the example engine/examples/table.cc."""

import os
import subprocess
from datetime import datetime, timezone

from harness.case import ProcessTest
from harness.env import die_with_parent, free_port


class Table:
    def __init__(self, test, name):
        address = f"127.0.0.1:{free_port()}"
        self.at = ["--cluster", address, "--cluster-id", name]
        self.process = test.enterContext(subprocess.Popen(
            [os.environ["SLUICE_TABLE"], name, f"{test.directory}/{name}", address], text=True, bufsize=1,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent))
        test.addCleanup(self.process.kill)

    def ask(self, *lines):
        """Returns the last answer."""
        print("\n".join(lines), file=self.process.stdin)
        return [self.process.stdout.readline().strip() for _ in lines][-1]


def now():
    return datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class TableTest(ProcessTest):
    def backup(self, *options):
        self.sluice("backup", f"{self.directory}/backup", *options, check=0)

    def expire(self):
        self.sluice("backup", "expire", f"{self.directory}/backup", "--keep-runs", 1, check=0)

    def restore(self, name, *options, check=0):
        return self.sluice("restore", f"{self.directory}/backup", "--cluster-id", name, "--node-id", 1, "--shards", 1,
                           "--data-dir", f"{self.directory}/{name}", "--segment-bytes", 8 << 20, *options, check=check)

    def assert_restored(self, name, rows, *options):
        self.restore(name, *options)
        table = Table(self, name)
        self.assertEqual(table.ask("rows"), rows)
        self.assertEqual(table.ask("z=1", "compact", "rows"), rows + " z=1")
        table.process.kill()

    def test_a_compacted_log_is_restored_to_its_end_and_to_a_time(self):
        table = Table(self, "source")
        table.ask("a=1", "b=1")
        before_the_base = now()
        self.backup(*table.at)
        table.ask("a=2")
        in_the_gap = now()
        self.assertEqual(table.ask("a=3", "compact"), "8 bytes")
        table.ask("c=1")
        after_the_base = now()
        table.ask("b=")
        self.backup(*table.at)
        table.ask("compact", "d=1")
        self.backup(*table.at)

        self.assert_restored("end", "a=3 c=1 d=1")
        self.assert_restored("early", "a=1 b=1", "--to-time", before_the_base)
        self.assert_restored("late", "a=3 b=1 c=1", "--to-time", after_the_base)
        self.assertIn(b"trimmed before a backup", self.restore("gap", "--to-time", in_the_gap, check=1).stderr)
        self.expire()
        self.assert_restored("expired", "a=3 c=1 d=1")

    def test_a_backup_goes_on_when_the_base_is_dropped(self):
        table = Table(self, "source")
        table.ask("a=1", "compact", "b=1")
        with_the_base = now()
        self.backup(*table.at)
        self.assertEqual(table.ask("drop", "c=1", "rows"), "b=1 c=1")
        self.backup(*table.at)
        self.assert_restored("end", "b=1 c=1")
        self.assert_restored("early", "a=1 b=1", "--to-time", with_the_base)
        self.expire()
        self.assert_restored("expired", "b=1 c=1")
