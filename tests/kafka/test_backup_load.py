"""Backups beside loops that read, process and write. tests/process/lifetime/loop_checker.py has the load and the rule."""

import shutil
from pathlib import Path

from lifetime.loop_checker import Loops, check_one_moment
from state_case import StateCase


class BackupLoadCase(StateCase):
    command = "kafka"

    def back_up_and_restore(self, size, count, runs_in_directory, bytes_per_s="192KiB"):
        """It takes more than `count` runs if a cause was at work in less than a fifth of them."""
        self.kafka_cluster(size, shards=1, busy_poll_us=0)
        backups = []
        with Loops(self.kafka, lambda *arguments, **options: self.change(*arguments, "--timeout-ms=60000", **options),
                   {"bootstrap.servers": self.bootstrap}) as loops:
            loops.start()
            while len(backups) < count or not loops.has_met_each_cause(max(count // 5, 1)):
                self.assertLess(len(backups), 2 * count + 10, loops.runs_with)
                directory = Path(self.directory, f"backup{len(backups) // runs_in_directory}")
                progress = loops.take_backup(directory, bytes_per_s)
                backups.append((shutil.copytree(directory, Path(self.directory, f"run{len(backups)}")), progress))
        print(f"{len(backups)} runs; starts have moved during so many: {dict(loops.runs_with)}")
        for store, progress in backups:
            with self.subTest(store.name):
                self.restore(store, store.name, "--strict")
                check_one_moment({"bootstrap.servers": self.bootstrap}, progress)
                self.kafka.close()
                shutil.rmtree(self.nodes[1].directory)


class BackupLoadTest(BackupLoadCase):
    def test_each_input_counts_once_after_a_first_and_a_later_run(self):
        self.back_up_and_restore(1, 2, runs_in_directory=2, bytes_per_s="64KiB")


class BackupLoadLongTest(BackupLoadCase):
    """Together they take 100 backups."""

    def test_first_runs_of_one_node(self):
        self.back_up_and_restore(1, 25, runs_in_directory=1)

    def test_later_runs_of_one_node(self):
        self.back_up_and_restore(1, 25, runs_in_directory=25)

    def test_first_runs_of_three_nodes(self):
        self.back_up_and_restore(3, 25, runs_in_directory=1)

    def test_later_runs_of_three_nodes(self):
        self.back_up_and_restore(3, 25, runs_in_directory=25)
