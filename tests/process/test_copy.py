"""`sluice copy`, and the output of `read` as input."""

import datetime
import json
import os
import shutil
import signal
import subprocess
import sys
import time
import unittest

from harness.copies import ROOT, CopiesCase, at, to
from harness.env import free_port, seconds, wait_until
from harness.metrics import scrape
from test_backup_faults import MACHINE


class CopyTest(CopiesCase):
    def setUp(self) -> None:
        super().setUp()
        self.source, self.target = self.cluster(1, groups=2), self.cluster(1, name="standby")
        self.copy = ("copy", *at(self.source), *to(self.target))

    def test_it_goes_on_behind_each_kind_of_batch(self) -> None:
        self.fill(self.source, 0)
        for request in [{"data": "twin"}, {"data": "twin"}, {"op": "epoch", "producer": 9, "epoch": 1}, {"data": "z"}]:
            self.sluice(*self.copy, check=0)
            self.assertTrue(self.source.control.ask({"op": "append", **request})["ok"])
        self.assertIn(b"copied 1, lag 0 entries", self.sluice(*self.copy, check=0).stdout)
        self.assert_copied(self.source, self.target, [0])
        self.hand_over(self.target, 0)
        self.assert_knows_producers(self.target, 0)

    def test_since_ignores_the_newer_entries_of_the_target_itself(self) -> None:
        self.lines(self.source, 0, "old")
        between = datetime.datetime.now(datetime.timezone.utc).isoformat()
        self.lines(self.source, 0, "new")
        for days in range(1, 8):
            self.sluice("group", "set", 0, f"--retain-age={days}d", *at(self.target), check=0)
        self.sluice(*self.copy, check=0)
        self.assertEqual(self.sluice("read", *at(self.target), "--since", between, check=0).stdout, b"new\n")

    def test_a_later_backup_of_a_copy_has_earlier_entries(self) -> None:
        self.lines(self.source, 0, "old")
        between = datetime.datetime.now(datetime.timezone.utc).isoformat()
        self.lines(self.source, 0, "new")
        self.backup(self.target)
        self.sluice(*self.copy, check=0)
        self.backup(self.target)
        self.assertEqual(self.data(self.restored("--to-time", between), 0), ["old"])

    def test_it_goes_on_in_a_restored_target(self) -> None:
        self.lines(self.source, 0, "a")
        self.sluice(*self.copy, check=0)
        self.backup(self.target)
        self.lines(self.source, 0, "b")
        new = self.restored()
        self.sluice("copy", *at(self.source), *to(new), check=0)
        self.assertEqual(self.data(new, 0), ["a", "b"])

    def test_a_follower_of_an_empty_group_notices_a_gap(self) -> None:
        self.lines(self.source, 1, "its turn is behind that of group 0")
        port = f"127.0.0.1:{free_port()}"
        follower = self.spawn(*self.copy, "--all", "--follow", "--metrics", port)
        wait_until(lambda: self.data(self.target, 1), "it copies")
        follower.send_signal(signal.SIGSTOP)
        self.trim(self.source, 0, self.lines(self.source, 0, "lost") + 1)
        follower.send_signal(signal.SIGCONT)
        wait_until(lambda: scrape(port)["copy_groups_failed"] == 1, "it notices the gap")
        self.lines(self.source, 1, "more")
        wait_until(lambda: self.data(self.target, 1)[-1] == "more", "the other group goes on")
        follower.terminate()
        self.assertEqual(follower.wait(seconds(20)), 1)

    def test_a_follower_for_a_service_manager_ends_at_a_gap_but_not_at_an_outage(self) -> None:
        self.refused("needs --follow", *self.copy, "--all", "--exit-on-failure", status=2)
        follower = self.spawn(*self.copy, "--all", "--follow", "--exit-on-failure", "--timeout-ms=1000", stderr=subprocess.PIPE)
        self.lines(self.source, 1, "before")
        wait_until(lambda: self.data(self.target, 1), "it copies")
        self.source.nodes[1].kill()
        self.assertTrue(any(b"trying on" in line for line in iter(follower.stderr.readline, b"")))
        self.lines(self.source.start(), 1, "after")
        wait_until(lambda: self.data(self.target, 1) == ["before", "after"], "it goes on")
        follower.send_signal(signal.SIGSTOP)
        self.trim(self.source, 1, self.lines(self.source, 1, "lost") + 1)
        follower.send_signal(signal.SIGCONT)
        self.assertIn(b"is not complete: 1", follower.communicate(timeout=seconds(20))[1])
        self.assertEqual(follower.returncode, 1)

    def test_an_idle_follower_ends_after_the_hand_over_also_without_its_source(self) -> None:
        for group in 0, 1:
            self.lines(self.source, group, "a")
        self.sluice(*self.copy, "--all", check=0)
        follow = *self.copy, "--follow", "--timeout-ms=2000"
        one = self.spawn(*follow, "--group=1", stderr=subprocess.PIPE)
        self.lines(self.source, 1, "b")
        wait_until(lambda: self.data(self.target, 1) == ["a", "b"], "it follows")
        self.hand_over(self.target, 1)
        self.assertIn(b"was handed over", one.communicate(timeout=seconds(60))[1], one.returncode)
        rest = self.spawn(*follow, "--all", stderr=subprocess.PIPE)
        self.lines(self.source, 0, "b")
        wait_until(lambda: self.data(self.target, 0) == ["a", "b"], "the other group goes on")
        self.source.nodes[1].kill()
        self.hand_over(self.target, 0)
        self.assertIn(b"no group is left to copy", rest.communicate(timeout=seconds(60))[1])
        self.assertEqual((one.returncode, rest.returncode), (1, 1))

    def test_the_target_gets_settings_and_fsync_policies_but_none_that_weaken_it(self) -> None:
        def there(*arguments: str) -> str:
            return self.sluice(*arguments, *at(self.target), check=0).stdout.decode()

        def fsync_sources() -> list[str]:
            return [group["fsync_source"] for group in json.loads(there("group", "list", "--json"))]

        own = [there("config", "get", name) for name in ("fsync", "commit-wait")]
        self.sluice("group", "set", 1, "--fsync=always", *at(self.source), check=0)
        self.sluice("config", "set", "scrub-period=3h", "commit-wait=3ms", "fsync=never", *at(self.source), check=0)
        self.sluice(*self.copy, "--all", "--without=fsync,settings", check=0)
        self.assertNotIn("group", fsync_sources())
        self.sluice(*self.copy, "--group=1", check=0)
        self.assertEqual(fsync_sources()[1], "group")
        self.assertNotEqual(there("config", "get", "scrub-period"), "3h\n")
        self.sluice("group", "create", "--count=3", *at(self.source), check=0)
        self.sluice("group", "set", "2-4", "--fsync=always", *at(self.source), check=0)
        self.sluice(*self.copy, "--all", check=0)
        self.assertEqual(fsync_sources()[1:], ["group"] * 4)
        self.assertEqual([there("config", "get", name) for name in ("scrub-period", "fsync", "commit-wait")], ["3h\n", *own])
        self.sluice("config", "set", "fsync=always", *at(self.source), check=0)
        self.assertIn(b"now has the settings fsync=always", self.sluice(*self.copy, "--all", check=0).stderr)

    def test_a_log_that_keeps_all_entries_does_so_in_the_target_and_no_limit_is_copied(self) -> None:
        def rule() -> tuple[object, object]:
            group = json.loads(self.sluice("group", "describe", 1, "--json", *at(self.target), check=0).stdout)
            return group.get("retain_bytes"), group.get("retain_age_ns")

        self.sluice("group", "set", 1, "--retain-age=all", "--retain-bytes=1GiB", *at(self.source), check=0)
        self.sluice(*self.copy, "--all", "--without=retention", check=0)
        self.assertEqual(rule(), (None, None))
        self.sluice(*self.copy, "--all", check=0)
        wait_until(lambda: rule() == (None, 0), "the target shows the exemption")

    def test_many_logs_side_by_side_keep_their_order_and_options(self) -> None:
        self.sluice("group", "create", "--count=298", "--timeout-ms=60000", *at(self.source), check=0, timeout_s=90)
        for group in 2, 150, 299:
            self.fill(self.source, group)
        self.lines(self.source, 1, *(f"{number} {'x' * 30_000}" for number in range(100)))
        done = self.sluice("group", "set", "1-299", "--wait-for-consumers=1GiB", *at(self.source), check=0)
        self.assertEqual([int(line.split()[1]) for line in done.stdout.splitlines()], list(range(1, 300)))
        self.sluice(*self.copy, "--all", "--timeout-ms=60000", check=0, timeout_s=120)
        follower = self.spawn(*self.copy, "--all", "--follow", stdout=subprocess.DEVNULL)
        for line in "ab":
            self.lines(self.source, 298, line)
            wait_until(lambda: self.data(self.target, 298)[-1:] == [line], "it follows", 60)
        follower.terminate()
        self.assertEqual(follower.wait(seconds(20)), 0)
        self.assert_copied(self.source, self.target, [1, 2, 150, 298, 299])
        self.hand_over(self.target, "0-299")
        self.assert_knows_producers(self.target, 299)

    def test_a_follower_notices_another_history(self) -> None:
        self.lines(self.source, 0, "old")
        follower = self.spawn(*self.copy, "--follow", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        wait_until(lambda: self.data(self.target, 0), "it copies")
        follower.send_signal(signal.SIGSTOP)
        self.source.nodes[1].kill()
        shutil.rmtree(self.source.nodes[1].directory)
        self.source.start()
        for line in ("in the place of old", "behind it"):
            self.lines(self.source, 0, line)
        follower.send_signal(signal.SIGCONT)
        self.assertRegex(follower.communicate(timeout=seconds(20))[1], b"does not (continue|end with)")
        self.assertEqual((follower.returncode, self.data(self.target, 0)), (1, ["old"]))

    def test_gaps_and_other_writers_stop_it(self) -> None:
        copy = (*self.copy, "--group=1", "--to-group=0")
        self.trim(self.source, 1, self.lines(self.source, 1, "before its time") + 1)
        for line in "ab":  # the source is trimmed just behind the copy
            last = self.lines(self.source, 1, line)
            self.sluice(*copy, check=0)
            self.trim(self.source, 1, last + 1)
        last = self.lines(self.source, 1, "lost")
        self.trim(self.source, 1, last + 1)
        self.lines(self.source, 1, "c")
        self.refused(f"--from {last + 1}", *copy)
        for _ in range(2):
            self.sluice(*copy, "--from", last + 1, check=0)
        self.hand_over(self.target, 0)
        end = self.lines(self.target, 0, "stranger")
        self.refused(f"--if-last {end}", *copy, "--from", last + 1)
        self.sluice(*copy, "--if-last", end, "--from", self.lines(self.source, 1, "d"), check=0)
        self.refused("before --from", *copy, "--from=999")
        self.refused("--to, group 1", *self.copy, "--group=1")
        self.refused("into itself", "copy", *at(self.source), *to(self.source), status=2)
        self.assertEqual(self.data(self.target, 0), ["a", "b", "c", "stranger", "d"])

    def test_its_place_survives_trims_on_both_sides(self) -> None:
        for line, trimmed in [("a", [self.target]), ("b", [self.source, self.target]), ("c" * 600_000, [self.target])]:
            self.lines(self.source, 0, line)
            self.assertIn(b"copied 1,", self.sluice(*self.copy, "--all", check=0).stdout)
            self.assertEqual(self.data(self.target, 0), [line])
            for cluster in trimmed:
                self.empty(cluster)
        self.target.nodes[1].kill()
        self.target.start()
        self.assertIn(b"copied 0,", self.sluice(*self.copy, "--all", check=0).stdout)
        self.refused("does not end with a copy", *self.copy, "--group=1", "--to-group=0")

    def follow(self, lines: list[str], **fields: int) -> subprocess.Popen:
        """A follower that has copied each line with a request of its own."""
        follower = self.spawn(*self.copy, "--follow")
        for number, line in enumerate(lines, 1):
            numbered = {**fields, "sequence": number} if fields else {}
            self.assertTrue(self.source.control.append(line, **numbered)["ok"])
            wait_until(lambda: self.data(self.target, 0)[-1:] == [line], "it copies")
        return follower

    def empty(self, cluster) -> None:
        self.trim(cluster, 0, cluster.wait_until_equal((0,))[0] + 1, "--force")

    def test_a_follower_notes_its_place_seldom_and_when_it_stops(self) -> None:
        began = time.monotonic()
        follower = self.follow(list("abcdefgh"))
        indexes = [entry.index for entry in self.entries(self.target, 0)]
        breaks = sum(after != before + 1 for before, after in zip(indexes, indexes[1:]))
        self.assertLessEqual(breaks, (time.monotonic() - began) // 10)
        follower.terminate()
        self.assertEqual(follower.wait(seconds(20)), 0)
        self.empty(self.target)
        self.lines(self.source, 0, "next")
        self.sluice(*self.copy, check=0)
        self.assertEqual(self.data(self.target, 0), ["next"])

    def test_its_place_survives_a_kill_between_notes(self) -> None:
        for fields, trimmed in [({}, []), ({}, [self.source]), ({"producer": 7}, [self.target]),
                                ({"producer": 8}, [self.source, self.target])]:
            follower = self.follow(["a", "b"], **fields)
            follower.kill()
            follower.wait()
            for cluster in trimmed:
                self.empty(cluster)
            before = self.data(self.target, 0)
            self.lines(self.source, 0, "next")
            self.sluice(*self.copy, check=0)
            self.assertEqual(self.data(self.target, 0), [*before, "next"])

    def test_a_trimmed_entry_of_another_writer_is_no_copy(self) -> None:
        self.lines(self.source, 0, "a")
        self.assertTrue(self.target.control.append("stranger", producer=7, sequence=1)["ok"])
        self.empty(self.target)
        self.refused("does not end with a copy", *self.copy)

    def test_one_group_does_not_stop_the_others(self) -> None:
        self.sluice(*self.copy, "--all", check=0)
        first = self.lines(self.source, 0, "lost") + 1
        self.trim(self.source, 0, first)
        self.lines(self.source, 1, "a")
        self.refused("is not complete: 0", *self.copy, "--all")
        self.assertEqual(self.data(self.target, 1), ["a"])
        self.sluice(*self.copy, "--all", "--except=0", check=0)
        self.refused("--except needs --all", *self.copy, "--except=0", status=2)
        self.sluice(*self.copy, "--group=0", "--from", first, check=0)
        self.sluice(*self.copy, "--all", check=0)

    @unittest.skipUnless(os.environ.get("SLUICE_LIBRARY"), "needs the shared library")
    def test_a_state_in_a_snapshot_is_not_reported_as_copied(self) -> None:
        source = self.cluster(1, name="machine", start=False)
        node, copy = source.nodes[1], ("copy", *at(source), *to(self.target))
        machine = self.spawn("-c", MACHINE, node.directory, source.name, node.address, program=sys.executable,
                             env={**os.environ, "PYTHONPATH": str(ROOT / "engine/python")},
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.assertTrue(machine.stdout.readline())
        self.lines(source, 0, "tail")
        self.sluice("group", "create", *at(source), check=0)
        self.lines(source, 1, "plain")
        for words in ("state machine is not copied", "--except 0", "is not complete: 0"):
            self.refused(words, *copy, "--all")
        self.assertEqual([self.data(self.target, group) for group in (0, 1)], [[], ["plain"]])
        self.sluice(*copy, "--all", "--except=0", check=0)
        said = self.sluice(*copy, "--group=0", check=1).stderr.decode()
        self.assertIn("state machine is not copied", said)
        self.assertEqual(self.data(self.target, 0), [])
        self.sluice(*copy, *said.split("To go on without them: ")[1].split()[:4], check=0)
        self.assertEqual(self.data(self.target, 0), ["tail"])

    def test_a_gap_in_an_offsets_group_is_no_failure(self) -> None:
        self.sluice(*self.copy, "--all", check=0)
        self.trim(self.source, 1, self.lines(self.source, 1, "....SLOF old") + 1)
        self.lines(self.source, 1, "....SLOF new")
        self.assertIn(b"group 1 is left out", self.sluice(*self.copy, "--all", check=0).stderr)

    def test_it_refuses_a_cluster_that_was_founded_again(self) -> None:
        self.lines(self.source, 0, "old")
        self.sluice(*self.copy, check=0)
        self.source.nodes[1].kill()
        shutil.rmtree(self.source.nodes[1].directory)
        self.source.start()
        for line in "abc":
            first = self.lines(self.source, 0, line)
        self.trim(self.source, 0, first)
        said = self.sluice(*self.copy, check=1).stderr.decode()
        self.assertIn("perhaps with the same name", said)
        self.sluice(*self.copy, "--if-last", said.split("--if-last ")[1].split()[0], "--from", first, check=0)
        self.sluice(*self.copy, check=0)
        self.assertEqual(self.data(self.target, 0), ["old", "c"])

    def test_the_lag_grows_whichever_side_is_down(self) -> None:
        port = f"127.0.0.1:{free_port()}"
        copied = self.lines(self.source, 1, "a")
        self.spawn(*self.copy, "--all", "--follow", "--timeout-ms=500", "--metrics", port)
        wait_until(lambda: self.data(self.target, 1), "it copies")
        wait_until(lambda: scrape(port)["copy_lag_entries"] == 0, "it knows that the entry has arrived")
        self.target.nodes[1].kill()
        for line in "bc":
            lag = self.lines(self.source, 1, line) - copied
            wait_until(lambda: scrape(port)["copy_lag_entries"] == lag, "it counts the new entry")
        late = f"127.0.0.1:{free_port()}"
        self.spawn(*self.copy, "--all", "--follow", "--timeout-ms=500", "--metrics", late)
        wait_until(lambda: lag <= scrape(late).get("copy_lag_entries", 0) < 100, "a new command counts them too")
        self.source.nodes[1].kill()
        before = scrape(port)["copy_lag_seconds"]
        wait_until(lambda: scrape(port)["copy_lag_seconds"] > before + 0.2, "the seconds grow")

    def test_two_followers_wait_for_the_target_and_double_nothing(self) -> None:
        port = f"127.0.0.1:{free_port()}"
        follow = (*self.copy, "--follow", "--timeout-ms=500")
        followers = [self.spawn(*follow, "--metrics", port)]
        load = self.load(self.source, "without-producer", rate=300)
        wait_until(lambda: scrape(port).get("copy_entries_total"), "it copies")
        followers.append(self.spawn(*follow, "--all"))
        self.target.nodes[1].kill()
        wait_until(lambda: scrape(port)["copy_lag_entries"] > 20 and scrape(port)["copy_lag_seconds"] > 0.5, "it lags")
        self.target.nodes[1].start()
        load.wait_for(300)
        load.finish()
        self.lines(self.source, 0, "last")
        wait_until(lambda: self.data(self.target, 0)[-1] == "last", "all is copied", pause_s=0.2)
        wait_until(lambda: scrape(port)["copy_lag_entries"] == 0, "it says so")
        for follower in followers:
            follower.terminate()
            self.assertEqual(follower.wait(seconds(20)), 0)
        self.assert_copied(self.source, self.target, [0])

    def test_lines_of_read_go_into_pipe_and_a_wrong_one_stops_append(self) -> None:
        done = self.sluice("append", *at(self.target), "--format=json", check=1,
                           stdin=b'{"data":"a\\nb"}\n{"date":"c"}\n{"data":"d"}\n')
        self.assertIn(b'stopped before line 2: "date"', done.stderr)
        printed = self.sluice("read", *at(self.target), "--format=json", check=0).stdout
        self.sluice("pipe", *at(self.source), "--to-group=1", stdin=printed, check=0)
        self.assertEqual(self.data(self.source, 1), ["a\nb"])
