"""A restore and a recovery close the writer of each log. A copy takes writers along, and stops at one of the target."""

import json
import subprocess
import unittest

from harness import damage
from harness.copies import at, to
from harness.env import seconds, wait_until
from harness.wal import WalCase, Writer


class RestoreClosesTest(WalCase):
    def source(self):
        cluster = self.cluster(1)
        self.create(cluster, "wal", "--writer-only=on", "--wait-for-consumers=1GiB")
        return cluster

    def assert_has_options(self, cluster):
        described = self.describe(cluster, 1)
        self.assertEqual((described["writer_only"], described["consumer_bytes_max"]), (True, 1 << 30))

    def test_at_the_end_and_at_an_earlier_point(self):
        source = self.source()
        first = Writer(source, 1)
        index = first.append(source, "one")
        self.backup(source)
        moment = json.loads(self.sluice("backup", self.store, "--list", "--json", check=0).stdout)["runs"][-1]["time"]
        second = Writer(source, 1)
        second.append(source, "two")
        self.backup(source)
        for name, options, entries in (("end", (), ["one", "two"]), ("index", (f"--to-index=wal={index}",), ["one"]),
                                       ("time", ("--to-time", moment), ["one"])):
            with self.subTest(name):
                new = self.restored(*options, name=name)
                self.assertEqual(self.read(new, "wal"), entries)
                self.assert_has_options(new)
                self.assert_closed(new, 1, first, second)

    def test_a_writer_that_only_the_start_of_the_log_has(self):
        source = self.source()
        self.say(source, "group", "set", "wal", "--no-name")
        writer = Writer(source, 1)
        self.trim(source, 1, writer.append(source, "trimmed") + 1)
        self.backup(source)
        new = self.cluster(3, start=False, name="new")
        for node in new.nodes.values():
            self.restore_node(node)
        new.nodes[1].start()  # It cannot activate a feature without the others.
        wait_until(lambda: "writers" in new.control.status(1).get("formats", {}).get("raised", ()), "the restore asks for the feature")
        for number in 2, 3:
            new.nodes[number].start()
        self.assert_has_options(new)
        self.assert_closed(new, 1, writer)

    def test_after_an_expiry_and_with_placement(self):
        source = self.source()
        writer = Writer(source, 1)
        last = writer.append(source, "trimmed")
        self.backup(source)
        self.trim(source, 1, last + 1)
        self.backup(source)
        self.backup(source, "--keep-runs=1")
        new = self.restored("--replicas=3", "--nodes=4", "--suspend-retention", size=4)
        self.assertEqual(len(self.describe(new, "wal")["nodes"]), 3)
        self.assert_has_options(new)
        self.assert_closed(new, 1, writer)

    def test_a_closed_writer_is_not_closed_again(self):
        source = self.source()
        writer = Writer(source, 1)
        writer.append(source, "one")
        self.backup(source)
        new = self.restored()
        self.store = self.store.with_name("second")
        self.backup(new)
        newer = self.restored(name="newer")
        self.assertEqual(Writer(newer, 1).epoch, writer.epoch + 2)


class RecoveryClosesTest(WalCase):
    def begin(self, cluster):
        writer = Writer(cluster, self.create(cluster, "wal"))
        writer.append(cluster, "one")
        cluster.wait_until_equal((0, 1))
        return writer

    def test_a_node_that_goes_on_alone(self):
        cluster = self.cluster()
        writer = self.begin(cluster)
        for number in 1, 2:
            cluster.forget(number)
        cluster.nodes[3].kill_and_settle()
        self.sluice("recover", "--accept-data-loss", "--cluster-id", cluster.name, "--data-dir", cluster.nodes[3].directory, check=0)
        cluster.start()._control = None
        self.assertEqual(self.read(cluster, "wal"), ["one"])
        self.assert_closed(cluster, 1, writer)

    def test_groups_that_have_lost_their_majority(self):
        cluster = self.cluster(**damage.SMALL)
        writer = self.begin(cluster)
        self.say(cluster, "group", "set", "wal", "--replicas=3")
        for number in 1, 2:
            cluster.forget(number)
        self.sluice("recover", "--lost=1,2", "--accept-data-loss", *at(cluster), check=0, timeout_s=120)
        cluster._control = None
        self.assertEqual(self.read(cluster, "wal"), ["one"])
        self.assert_closed(cluster, 1, writer)


class CopiedWritersTest(WalCase):
    def setUp(self):
        super().setUp()
        self.source, self.target = self.cluster(1), self.cluster(1, name="standby")
        self.create(self.source, "wal")
        self.create(self.target, "wal")
        self.copy = "copy", *at(self.source), "--group=wal", *to(self.target)

    def test_several_writers_and_options_are_copied(self):
        self.lines(self.source, 1, "plain")
        self.say(self.source, "group", "set", "wal", "--writer-only=on")
        writers = []
        for number in range(3):
            writers.append(Writer(self.source, 1))
            if number == 1:
                self.sluice(*self.copy, check=0)
            writers[-1].append(self.source, str(number))
        self.sluice(*self.copy, check=0)
        self.assert_copied(self.source, self.target, [1])
        self.assertTrue(self.describe(self.target, "wal")["writer_only"])
        Writer(self.target, 1).append(self.target, "own")
        for writer in writers:
            self.assertEqual(writer.try_append(self.target, "late")["code"], "fenced")

    def assert_stops(self, append):
        append("copied")
        copier = self.spawn(*self.copy, "--follow", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        append("followed")
        wait_until(lambda: self.read(self.target, 1) == ["copied", "followed"], "the copy follows")
        own = Writer(self.target, 1)
        append("late")
        self.assertIn(b"has got a writer of its own", copier.communicate(timeout=seconds(30))[1])
        self.assertEqual(copier.returncode, 1)
        self.refused("somebody else appends", *self.copy)
        own.append(self.target, "own")
        self.assertEqual(self.read(self.target, 1), ["copied", "followed", "own"])

    def test_a_writer_of_the_target_stops_the_copy_of_a_writer(self):
        writer = Writer(self.source, 1)
        self.assert_stops(lambda data: writer.append(self.source, data))

    def test_a_writer_of_the_target_stops_the_copy_of_plain_appends(self):
        self.assert_stops(lambda data: self.lines(self.source, 1, data))


if __name__ == "__main__":
    unittest.main()
