"""The options of a log: it takes appends only from its writer, and its retention waits for consumers."""

import json
import time
import unittest

from harness.copies import at
from harness.env import wait_until
from harness.secure_case import SecureCase
from harness.wal import WalCase, Writer

LINE = b"x" * 999 + b"\n"


class WriterOnlyTest(WalCase):
    def test_others_are_refused_with_the_reason(self):
        cluster = self.cluster()
        group = self.create(cluster, "wal", "--writer-only=on")
        refusal = self.say(cluster, "append", "--group=wal", stdin=b"stray\n", status=1)
        self.assertIn("line 1: refused (forbidden): group 1 (wal) takes appends only from its writer", refusal)
        self.assertIn("such as a writer", cluster.control.append("stray", group=group)["message"])
        self.assertEqual(self.describe(cluster, "wal")["writer"], "none")
        Writer(cluster, group).append(cluster, "own")
        self.assertIn("has had a writer", self.say(cluster, "group", "set", "wal", "--fsync=default", status=1))
        self.assertIn("its writer only, and its retention waits for consumers up to 1GiB",
                      self.say(cluster, "group", "set", "wal", "--wait-for-consumers=1GiB"))
        wanted = {"name": "wal", "writer": "open", "writer_only": True, "consumer_bytes_max": 1 << 30, "fsync": "always"}
        self.assertLessEqual(wanted.items(), self.describe(cluster, "wal").items())
        self.create(cluster, "unused", "--writer-only=on")
        self.say(cluster, "group", "set", "unused", "--writer-only=off")
        self.lines(cluster, "unused", "other")

    def test_the_offsets_group_cannot_be_writer_only(self):
        cluster = self.cluster(1)
        self.say(cluster, "consumer", "init")
        self.assertIn("offsets of consumers", self.say(cluster, "group", "set", 1, "--writer-only=on", status=1))


class WaitingCase(WalCase):
    login = ()

    def say(self, cluster, *words, **options):
        return super().say(cluster, *words, *self.login, **options)

    def begin_waiting(self, cluster):
        """The consumer `slow` has read 1 entry of 101, and `quick` all of them. Retention wants 16 KiB."""
        self.create(cluster, "wal")
        self.say(cluster, "group", "set", "wal", "--retain-bytes=16KiB", "--wait-for-consumers=256KiB")
        self.say(cluster, "append", "--group=wal", stdin=b"first\n")
        for name in "quick", "slow":
            self.assertEqual(self.consume(cluster, name), 1)
        time.sleep(2)  # a node reads the offsets once a second
        self.grow(cluster, 100)
        self.assertEqual(self.consume(cluster, "quick"), 100)
        wait_until(lambda: "waits for the consumer slow" in self.health(cluster), "health names the consumer")

    def health(self, cluster):
        done = self.sluice("health", *at(cluster), *self.login)
        return done.stderr.decode() if done.returncode == 0 else ""

    def grow(self, cluster, count):
        for _ in range(count // 10):
            self.say(cluster, "append", "--group=wal", stdin=LINE * 10)

    def consume(self, cluster, name):
        return self.say(cluster, "read", "--group=wal", "--consumer", name).count("\n")

    def wait_for_size(self, cluster, bytes_max):
        wait_until(lambda: self.describe(cluster, "wal")["log_bytes"] < bytes_max, f"the log has less than {bytes_max} bytes", 60, 0.2)


class WaitingRetentionTest(WaitingCase):
    def test_a_shell_reads_the_name_in_the_advice_as_one_word(self):
        cluster, name = self.cluster(1), "billing eu; v2"
        self.create(cluster, "wal")
        self.say(cluster, "append", "--group=wal", stdin=b"first\n")
        self.consume(cluster, name)
        self.say(cluster, "append", "--group=wal", stdin=b"second\n")
        self.say(cluster, "group", "set", "wal", "--retain-age=1s", "--wait-for-consumers=1GiB")
        wait_until(lambda: f"sluice consumer forget '{name}'" in self.health(cluster), "health quotes the name", 60, 0.2)

    def test_it_waits_for_a_stopped_consumer_and_goes_on_when_that_commits(self):
        cluster = self.cluster()
        self.begin_waiting(cluster)
        cluster.nodes[leader := cluster.wait_for_leader(1)].kill()
        cluster.nodes[leader].start()
        wait_until(lambda: "group 1 (wal) waits for the consumer slow" in self.health(cluster), "the new leader waits too", 60)
        self.assertTrue(self.describe(cluster, "wal")["waits_for_consumer"])
        self.assertEqual(self.consume(cluster, "slow"), 100)
        self.wait_for_size(cluster, 40 << 10)
        wait_until(lambda: "warnings" not in json.loads(self.sluice("health", *at(cluster), "--json").stdout), "the warning ends")

    def test_it_gives_up_at_the_limit(self):
        cluster = self.cluster(1)
        self.begin_waiting(cluster)
        self.grow(cluster, 300)
        self.wait_for_size(cluster, 300 << 10)
        self.assertGreaterEqual(self.describe(cluster, "wal")["log_bytes"], 240 << 10)
        self.assertIn("consumer seek", self.say(cluster, "read", "--group=wal", "--consumer=slow", status=1))
        self.say(cluster, "consumer", "forget", "slow")
        self.say(cluster, "consumer", "forget", "quick")
        self.wait_for_size(cluster, 40 << 10)


class SecureOptionsTest(WaitingCase, SecureCase):
    def test_retention_waits_and_goes_on_with_tls(self):
        cluster = self.secure_cluster(3)
        self.login = "--tls-dir", self.operator
        self.begin_waiting(cluster)
        self.assertEqual(self.consume(cluster, "slow"), 100)
        self.wait_for_size(cluster, 40 << 10)

    def test_only_an_admin_changes_names_and_options(self):
        self.secure_cluster(3)
        self.admin("group", "create", "--name=wal")
        self.admin("user", "add", "shop", "--rights=read,append,trim", "--on=1")
        self.admin("user", "add", "owner", "--rights=admin", "--on=1")
        shop, owner = self.certificate("shop"), self.certificate("owner")
        self.run_as(shop, "append", "--group=wal", stdin=b"entry\n")
        self.assertEqual(self.run_as(shop, "read", "--group=wal"), "entry\n")
        self.assertIn("group 1 (wal) is ready", self.run_as(shop, "group", "create", "--name=wal"))
        for user, line in ((shop, "set wal --writer-only=on"), (shop, "set wal --wait-for-consumers=1GiB"),
                           (owner, "set wal --name=mine"), (owner, "create --name=other")):
            self.assertIn("admin", self.run_as(user, "group", *line.split(), check=1))
        self.run_as(owner, "group", "set", "wal", "--writer-only=on")
        self.assertRegex(self.run_as(shop, "group", "describe", "wal"), r"\nwriter-only +on\nwait-for-consumers +off\n")


if __name__ == "__main__":
    unittest.main()
