"""A restore and a recovery close the writer of each log. A copy takes writers along, and stops at one of the target."""

import json
import subprocess
import unittest

from harness import damage
from harness.copies import at, to
from harness.env import seconds, wait_until
from harness.placed import logs_of_voters
from harness.wal import WRITER, WalCase, Writer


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
        self.trim(source, 1, writer.append(source, "trimmed") + 1, "--force")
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
        self.trim(source, 1, last + 1, "--force")
        self.backup(source)
        self.backup(source, "--keep-runs=1")
        new = self.restored("--replicas=3", "--nodes=4", "--suspend-retention", size=4)
        self.assertEqual(len(wait_until(lambda: self.describe(new, "wal")["nodes"], "the group has reported its nodes")), 3)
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

    def test_a_placed_group_whose_cluster_still_has_a_majority(self):
        cluster = self.cluster(**damage.SMALL)
        writer = self.begin(cluster)
        self.say(cluster, "member", "fill", ",".join(str(cluster.join().id) for _ in range(2)))
        self.say(cluster, "group", "move", 1, "--to=3,4,5")
        logs_of_voters(cluster, [1])
        for number in 4, 5:
            cluster.forget(number)
        self.sluice("recover", "--lost=4,5", "--accept-data-loss", *at(cluster), check=0, timeout_s=120)
        cluster._control = None
        self.assertEqual(self.read(cluster, "wal"), ["one"])
        self.assert_closed(cluster, 1, writer)


class CopiedWalCase(WalCase):
    def setUp(self):
        super().setUp()
        self.source, self.target = self.cluster(1), self.cluster(1, name="standby")
        self.create(self.source, "wal")
        self.create(self.target, "wal")
        self.copy = "copy", *at(self.source), "--group=wal", *to(self.target)

    def trim_all(self, cluster):
        self.trim(cluster, 1, cluster.wait_until_equal((1,))[1] + 1, "--force")


class CopiedWritersTest(CopiedWalCase):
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

    def test_a_copy_of_plain_appends_takes_a_writer_after_its_hand_over(self):
        self.lines(self.source, 1, "copied")
        self.sluice(*self.copy, check=0)
        opening = {"op": "epoch", "group": 1, "producer": WRITER, "epoch": 1, "first": 1 << 61, "fence": True}
        self.assertEqual(self.target.control.ask(opening).get("code"), "forbidden")
        self.hand_over(self.target, 1)
        Writer(self.target, 1).append(self.target, "own")
        self.refused("was handed over", *self.copy)
        self.assertEqual(self.read(self.target, 1), ["copied", "own"])

    def append_without_opening(self, data):
        """Opens a writer whose opening is trimmed before its record comes."""
        writer = Writer(self.source, 1)
        self.trim_all(self.source)
        writer.append(self.source, data)
        return writer

    def test_writers_whose_openings_are_trimmed(self):
        writers = []
        for number in range(3):
            if number == 2:
                Writer(self.source, 1)  # the target sees nothing of this epoch
            writers.append(self.append_without_opening(str(number)))
            self.sluice(*self.copy, check=0)
            end = self.target.control.ask({"op": "end", "with_epochs": True, **writers[-1].fields})
            self.assertEqual((end["epoch"], end["fence"]), (writers[-1].epoch, True))
        self.assertEqual(self.read(self.target, 1), ["0", "1", "2"])
        self.assertEqual(writers[0].try_append(self.target, "late")["code"], "fenced")

    def test_a_writer_of_the_target_stops_a_copy_without_openings(self):
        self.append_without_opening("copied")
        self.sluice(*self.copy, check=0)
        own = Writer(self.target, 1)
        self.append_without_opening("same-epoch")
        self.refused("somebody else appends", *self.copy)
        self.trim_all(self.target)  # now only the fence tells of the writer
        self.refused("another writer has replaced this one", *self.copy)
        own.append(self.target, "own")

    def test_a_copy_does_not_begin_in_the_empty_log_of_a_writer(self):
        own = Writer(self.target, 1)
        Writer(self.source, 1)
        self.append_without_opening("later-epoch")
        self.refused("somebody else appends", *self.copy)
        self.trim_all(self.target)
        self.refused("has got a writer of its own", *self.copy)
        own.append(self.target, "own")


class CopiedOptionsTest(CopiedWalCase):
    def copied_options(self, *options):
        self.sluice(*self.copy, *options, check=0)
        described = self.describe(self.target, 1)
        return described["writer_only"], described["consumer_bytes_max"]

    def test_options_whose_entries_are_trimmed(self):
        self.say(self.source, "group", "set", 1, "--writer-only=on", "--wait-for-consumers=1GiB")
        self.trim_all(self.source)
        self.assertEqual(self.copied_options(), (True, 1 << 30))
        self.say(self.source, "group", "set", 1, "--writer-only=off")
        self.trim_all(self.source)
        self.lines(self.source, 1, "plain")
        self.assertEqual(self.copied_options(), (False, 1 << 30))
        self.assertEqual(self.read(self.target, 1), ["plain"])

    def test_from_takes_the_options_of_its_index(self):
        self.say(self.source, "group", "set", 1, "--wait-for-consumers=1GiB")
        self.lines(self.source, 1, "left-out")
        index = self.lines(self.source, 1, "plain")
        self.say(self.source, "group", "set", 1, "--writer-only=on")
        self.assertEqual(self.copied_options("--from", index), (True, 1 << 30))
        self.assertEqual(self.read(self.target, 1), ["plain"])
        self.say(self.source, "group", "set", 1, "--wait-for-consumers=off")
        self.assertEqual(self.copied_options("--from", self.source.wait_until_equal((1,))[1] + 1), (True, 0))

    def test_options_that_are_set_on_the_target_do_not_stop_the_copy(self):
        self.say(self.target, "group", "set", 1, "--writer-only=on")
        writer = Writer(self.source, 1)
        writer.append(self.source, "one")
        self.assertEqual(self.copied_options(), (True, 0))
        self.say(self.target, "group", "set", 1, "--wait-for-consumers=1GiB")
        writer.append(self.source, "two")
        self.assertEqual(self.copied_options(), (True, 1 << 30))
        self.assertEqual(self.read(self.target, 1), ["one", "two"])

    def test_options_are_copied_once_after_a_kill(self):
        self.lines(self.source, 1, "one")
        copier = self.spawn(*self.copy, "--follow", stdout=subprocess.DEVNULL)
        self.say(self.source, "group", "set", 1, "--wait-for-consumers=1GiB")
        wait_until(lambda: self.describe(self.target, 1)["consumer_bytes_max"], "the options are copied")
        copier.kill()
        copier.wait()
        self.lines(self.source, 1, "two")
        self.sluice(*self.copy, check=0)
        self.assert_copied(self.source, self.target, [1])


if __name__ == "__main__":
    unittest.main()
