"""Groups have names, and commands take them where they take a number."""

import json
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import page
from harness.copies import at, to
from harness.env import BINARY, free_port, seconds, wait_until
from harness.metrics import get, with_metrics
from harness.placed import logs_of_voters
from harness.secure_case import SecureCase
from harness.wal import WalCase


class GroupNamesTest(WalCase):
    def test_all_who_create_a_name_at_once_get_one_group(self):
        cluster = self.cluster(shards=2)
        with ThreadPoolExecutor(6) as pool:
            groups = list(pool.map(lambda name: self.create(cluster, name), ["orders-wal", "users"] * 3))
        self.assertEqual(groups, groups[:2] * 3)
        self.assertCountEqual(groups[:2], [1, 3])  # 2 is the directory
        self.assertEqual(self.create(cluster, "orders-wal"), groups[0])
        self.assertEqual(self.say(cluster, "group", "create"), "group 4 is ready\n")

    def test_a_name_that_is_created_again_has_another_number(self):
        cluster = self.cluster(shards=2)
        for number in 1, 3, 4:
            self.assertEqual(self.create(cluster, "orders"), number)
            self.assertEqual(self.read(cluster, "orders"), [])
            self.lines(cluster, "orders", "entry")
            self.assertEqual(self.say(cluster, "group", "delete", "orders"), f"group {number} (orders) is deleted\n")
        self.assertIn("orders", self.say(cluster, "read", "--group=orders", status=1))
        self.say(cluster, "group", "set", 4, "--name=ghost", status=1)
        self.assert_names(cluster, {})

    def test_a_name_is_set_changed_and_removed(self):
        cluster = self.cluster(1, groups=3)
        cluster.wait_for_leader(2)
        self.assertNotIn("NAME", self.say(cluster, "group", "list"))
        self.assertEqual(self.say(cluster, "group", "set", 1, "--name=old"), "group 1 has the name old\n")
        self.say(cluster, "group", "set", "old", "--name=new")
        self.assertEqual(self.say(cluster, "group", "names"), "new 1\n")
        self.assertRegex(self.say(cluster, "group", "list"), r"NAME.*\n0 .*\n1 .* new\b")
        self.assertRegex(self.say(cluster, "group", "describe", 1), r"^group +1\nname +new\nleader +1\n")
        for line, status, words in (
                ("group describe old", 1, "no group has the name old"), ("group set 2 --name=new", 1, "group 1 has the name new"),
                ("group set 0 --name=zero", 1, "group 0 cannot"), ("group set 9 --name=nine", 1, "does not have"),
                ("group describe 9", 1, "does not have"), ("group describe", 2, "which group"),
                ("group create --name=7up", 2, "begins with a letter"), (f"group create --name={'x' * 256}", 2, "1 to 255"),
                ("group create --name=two --count=2", 2, "for one group"), ("group set 1 --name=a --no-name", 2, "not both"),
                ("group set 1 --name=a --fsync=always", 2, "of its own"), ("read --group=a/", 2, "--group: the name"),
                ("group set 1 --writer-only=yes", 2, "not on or off"), ("group set 1 --wait-for-consumers=0", 2, "no limit")):
            with self.subTest(line):
                self.assertIn(words, self.assert_one_clear_line(self.say(cluster, *line.split(), status=status)))
        self.assertEqual(self.say(cluster, "group", "set", "new", "--no-name"), "group 1 has no name\n")
        self.assert_names(cluster, {})

    def test_commands_take_a_name_and_show_it(self):
        cluster = self.cluster()
        self.create(cluster, "orders", "--fsync=always")
        self.create(cluster, "offsets")
        last = self.lines(cluster, "orders", "a", "b")
        self.assertEqual(self.read(cluster, "orders"), ["a", "b"])
        self.assertEqual(self.say(cluster, "read", "--group=orders", "--consumer=mail", "--offsets-group=offsets"), "a\nb\n")
        self.assertIn("group 1 (orders): the offset is", self.say(
            cluster, "consumer", "seek", "mail", "--group=orders", "--to=end", "--offsets-group=offsets"))
        self.assertIn(b"group 1 (orders) is led by node", self.move_leaders(cluster, "--group=orders").stdout)
        for line, said in ((f"trim --group=orders --first={last + 1}", f"group 1 (orders) begins at index {last + 1}\n"),
                           ("group set orders --retain-age=1d", "group 1 (orders) has a new rule"),
                           ("group set orders,3 --fsync=always", "(orders is group 1): fsync is always"),
                           ("group move orders --to=1,2,3", "group 1 (orders) is pinned")):
            self.assertIn(said, self.say(cluster, *line.split()))
        for line in "read --group=orders --from=1", "trim --group=orders --first=999", "append --group=orders --if-last=999":
            self.assertIn("(orders is group 1)", self.say(cluster, *line.split(), status=1))
        self.assertIn("no group has the name order", self.say(cluster, "append", "--group=order", status=1, stdin=b"x"))
        self.assertEqual(self.read(cluster, 0), [])

    def test_the_commands_of_the_page(self):
        cluster = self.cluster(1, name="orders")
        blocks = page.read("docs/operating/named-logs.md").split("```")[1::2]
        script = "".join(block for block in blocks if block.startswith("\nsluice"))
        done = subprocess.run(["bash", "-ec", f'N={cluster.addresses()[0]}; sluice() {{ "$0" "$@"; }}{script}', BINARY],
                              capture_output=True, timeout=seconds(60))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"\nhello\n", done.stdout)

    @unittest.skipUnless(Path(BINARY).with_name("sluice-postgres").exists(), "needs sluice-postgres")
    def test_the_commands_for_postgresql_take_names(self):
        cluster = self.cluster(1)
        self.create(cluster, "wal")
        expire = "postgres", "expire", "--keep=1", "--group=wal"
        self.assertIn("must differ", self.say(cluster, *expire, "--backup-group=1", status=2))
        self.assertIn("no group has the name backups", self.say(cluster, *expire, "--backup-group=backups", status=1))

    def test_a_follower_stays_with_the_group_that_had_the_name(self):
        cluster = self.cluster(1)
        self.lines(cluster, self.create(cluster, "orders"), "first")
        reader = self.spawn("read", *at(cluster), "--group=orders", "--follow", "--count=2", stdout=subprocess.PIPE)
        self.assertEqual(reader.stdout.readline(), b"first\n")
        self.say(cluster, "group", "set", "orders", "--name=archive")
        self.lines(cluster, self.create(cluster, "orders"), "other")
        self.lines(cluster, "archive", "second")
        self.assertEqual(reader.stdout.read(), b"second\n")

    def test_names_outlive_a_trim_of_group_0_and_a_restart(self):
        cluster = self.cluster(start=False)
        port = with_metrics(cluster)[2]
        cluster.found()
        names = {self.create(cluster, name): name for name in ("orders", "x/" * 127 + "x")}
        last = self.lines(cluster, 0, "entry")
        cluster.wait_until_equal()
        self.trim(cluster, 0, last + 1)
        cluster.wait_until_equal()
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        self.assertEqual(self.describe(cluster, "orders")["group"], 1)
        self.assert_names(cluster, names)
        wait_until(lambda: '"names"' in get(port, "/status.json")[1], "the page has names")
        self.assertEqual({row["group"]: row["name"] for row in json.loads(get(port, "/status.json")[1])["names"]}, names)

    def test_names_are_listed_by_prefix_and_outlive_their_directory(self):
        cluster = self.cluster(1, batch_bytes_max="32KiB")
        names = {name: self.create(cluster, name) for name in ["acme2/wal", *(f"acme/{number:02}/wal" for number in range(12))]}
        wanted = [{"name": name, "group": group} for name, group in names.items() if name.startswith("acme/")]
        self.assertEqual(json.loads(self.say(cluster, "group", "names", "acme/", "--json")), wanted)
        self.assertEqual(self.describe(cluster, 2)["owner"], {"kind": "directory"})
        self.say(cluster, "group", "delete", 2, status=1)
        self.say(cluster, "group", "delete", 2, "--force")
        self.assertEqual(json.loads(self.say(cluster, "group", "names", "acme/", "--json")), wanted)

    def test_a_node_needs_no_way_to_its_own_public_address(self):
        cluster = self.cluster(1, start=False)
        cluster.nodes[1].options["peer"] = [f"1=127.0.0.1:{free_port()}"]
        cluster.start()
        self.lines(cluster, self.create(cluster, "orders"), "entry")
        self.assertEqual(self.read(cluster, "orders"), ["entry"])

    def test_a_trim_within_a_batch_says_why_entries_stay(self):
        cluster = self.cluster(1)
        last = self.lines(cluster, 0, *"abcdef")
        done = self.sluice("trim", *at(cluster), "--group=0", "--first", last - 2, check=0)
        self.assertRegex(done.stdout, rb"^group 0 begins at index \d+\n$")
        self.assertIn(b"only whole batches", done.stderr)
        self.assertEqual(self.sluice("trim", *at(cluster), "--group=0", "--first", last + 1, check=0).stderr, b"")


class NamesInBackupsTest(WalCase):
    def test_a_restore_gives_names_to_the_groups_that_it_restores(self):
        source = self.cluster(1)
        for name in "orders", "users", "mail":
            self.create(source, name)
        kept = self.lines(source, "orders", "kept")
        self.lines(source, "orders", "later")
        self.backup(source)
        self.assertRegex(self.sluice("restore", self.store, "--check", check=0).stdout, rb"NAME\n0 .* -\n1 .* orders\n")
        self.refused("no group of the backup has the name shop", "restore", self.store, "--check", "--except=shop")
        new = self.restored("--except=users", f"--to-index=orders={kept}", size=3, shards=2)
        self.assertEqual(self.read(new, "orders"), ["kept"])
        self.assertIn("has left out the log users", self.say(new, "group", "create", "--name=users", status=1))
        self.assertEqual(self.say(new, "group", "delete", "users"), "the name users is free\n")
        self.assertEqual((self.create(new, "mail"), self.create(new, "users")), (4, 6))
        for node in new.nodes.values():
            node.kill()
        self.assert_names(new.start(), {1: "orders", 4: "mail", 6: "users"})

    def test_a_group_that_is_deleted_since_comes_back_with_its_name(self):
        source = self.cluster(1)
        self.lines(source, self.create(source, "orders"), "kept")
        self.backup(source)
        self.lines(source, 0, "later")
        moment = json.loads(self.sluice("backup", self.store, "--list", "--json", check=0).stdout)["runs"][-1]["time"]
        self.say(source, "group", "delete", "orders")
        self.backup(source)
        self.assertEqual(self.read(self.restored("--to-time", moment), "orders"), ["kept"])
        self.assertEqual(self.create(self.restored(name="newest"), "orders"), 3)

    def test_a_name_goes_to_the_group_that_had_it_at_the_goal(self):
        source = self.cluster(1)
        moments = {}
        for data in "first", "second", "third":
            if moments:
                self.say(source, "group", "delete", "orders")
            self.lines(source, self.create(source, "orders"), data)
            self.backup(source)
            moments[data] = json.loads(self.sluice("backup", self.store, "--list", "--json", check=0).stdout)["runs"][-1]["time"]
        said = self.sluice("restore", self.store, "--check", "--to-time", moments["first"], check=0)
        self.assertIn(b"group 1 gets the name orders, which group 3 had at another time", said.stdout + said.stderr)
        for data, moment in moments.items():
            self.assertEqual(self.read(self.restored("--to-time", moment, name=data), "orders"), [data])
        self.assert_names(self.restored(), {4: "orders"})

    def test_backup_takes_names_and_the_digest_has_them(self):
        source = self.cluster(1)
        for name in "orders", "users":
            self.create(source, name)
        digests = set()
        for name in "first", "second":
            self.say(source, "group", "set", 1, "--name", name)
            self.backup(source, "--only", name)
            digests.add(self.sluice("restore", self.store, "--cluster-id=new", "--shards=1", "--segment-bytes=8MiB",
                                    "--data-dir", Path(self.directory, name), check=0).stdout.split()[-1])
        self.assertEqual(len(digests), 2)
        self.assert_names(self.restored(), {1: "second"})
        self.store = Path(self.directory, "other")
        self.backup(source, "--except=users")
        self.refused("group 3", "restore", self.store, "--check")
        self.sluice("restore", self.store, "--check", "--except=users", check=0)

    def test_copy_takes_names_and_brings_them_along(self):
        source, target, standby = (self.cluster(1, name=name) for name in ("source", "target", "standby"))
        self.lines(source, self.create(source, "orders"), "entry")
        self.create(source, "users")
        copy = "copy", *at(source), "--group=orders", *to(target)
        self.refused("no group of --to has the name orders", *copy)
        for name in "spare", "orders", "mirror":
            self.create(target, name)
        self.sluice(*copy, check=0)
        self.sluice(*copy, "--to-group=mirror", check=0)
        self.assertEqual([self.read(target, group) for group in (1, 3, 4)], [[], ["entry"], ["entry"]])
        self.sluice("copy", *at(source), "--all", "--except=users", *to(standby), check=0)
        self.assertEqual(self.read(standby, "orders"), ["entry"])
        self.assert_names(standby, {1: "orders"})


class NamesInCopiesTest(WalCase):
    """Group 2 is the directory of each cluster."""

    def setUp(self):
        super().setUp()
        self.source, self.target = self.cluster(1), self.cluster(1, name="standby")
        for name in "orders", "users":
            self.lines(self.source, self.create(self.source, name), name)
        self.copy = "copy", *at(self.source), "--all", *to(self.target)

    def assert_target(self, names, *logs):
        self.assert_names(self.target, names)
        self.assertEqual([self.read(self.target, group) for group in (1, 3, 4)[:len(logs)]], list(logs))

    def test_no_log_is_copied_under_another_name(self):
        for name in "users", "orders":
            self.create(self.target, name)
        self.refused("is not complete: 1,3", *self.copy)
        self.assert_target({1: "users", 3: "orders"}, [], [])
        self.say(self.target, "group", "set", 1, "--no-name")
        self.refused("group 3 of --to has the name orders, and is not known to be a copy", *self.copy)
        self.assert_target({3: "orders"}, [], [])
        self.say(self.target, "group", "set", 3, "--no-name")
        self.sluice(*self.copy, check=0)
        self.assert_target({1: "orders", 3: "users"}, ["orders"], ["users"])

    def test_a_log_of_the_target_keeps_its_name(self):
        self.lines(self.target, self.create(self.target, "billing"), "own")
        self.refused("is not complete: 1", *self.copy)
        self.assert_target({1: "billing", 3: "users"}, ["own"], ["users"])

    def test_names_move_between_copies(self):
        self.sluice(*self.copy, check=0)
        for group, option in (1, "--no-name"), (3, "--name=orders"), (1, "--name=users"):
            self.say(self.source, "group", "set", group, option)
        self.sluice(*self.copy, check=0)
        self.assert_names(self.target, {1: "users", 3: "orders"})
        self.say(self.source, "group", "delete", "orders")
        self.lines(self.source, self.create(self.source, "orders"), "new")
        self.say(self.source, "group", "set", 1, "--no-name")
        self.sluice(*self.copy, check=0)
        self.assert_target({4: "orders"}, ["orders"], ["users"], ["new"])

    def test_a_copy_that_has_own_entries_keeps_its_name(self):
        self.sluice(*self.copy, check=0)
        self.say(self.target, "group", "hand-over", "orders")
        self.lines(self.target, "orders", "own")
        self.say(self.source, "group", "delete", "orders")
        self.lines(self.source, self.create(self.source, "orders"), "new")
        self.refused("is not complete: 4", *self.copy)
        self.assert_target({1: "orders", 3: "users"}, ["orders", "own"], ["users"], [])

    def test_a_name_moves_from_a_deleted_group_while_the_copy_follows(self):
        self.spawn(*self.copy, "--follow", "--exit-on-failure", stdout=subprocess.DEVNULL)
        self.assert_names(self.target, {1: "orders", 3: "users"})
        wait_until(lambda: self.read(self.target, 1) == ["orders"], "the entry is copied")
        self.say(self.source, "group", "delete", "orders")
        self.create(self.source, "orders")
        self.assert_names(self.target, {3: "users", 4: "orders"})


class SparesTest(WalCase):
    """From eight names on, the cluster has spares."""

    def tenants(self, cluster, numbers):
        """Each log has its name as an entry."""
        def create(number):
            name = f"acme/{number}"
            group = self.create(cluster, name)
            self.lines(cluster, group, name)
            return name, group
        with ThreadPoolExecutor(4) as pool:
            return dict(pool.map(create, numbers))

    def assert_tenants(self, cluster, wanted):
        listed = json.loads(self.say(cluster, "group", "names", "acme/", "--json"))
        self.assertEqual({row["name"]: row["group"] for row in listed}, wanted)
        for name in wanted:
            self.assertEqual(self.read(cluster, name), [name])

    def test_a_spare_becomes_a_log_between_two_backups_and_copies(self):
        source, standby = self.cluster(1), self.cluster(1, name="standby")
        logs = {}
        for numbers in range(12), range(12, 16):
            logs |= self.tenants(source, numbers)
            self.backup(source)
            self.sluice("copy", *at(source), "--all", *to(standby), check=0)
        for cluster in standby, self.restored():
            self.assert_tenants(cluster, logs | self.tenants(cluster, [16]))

    def test_names_outlive_a_recovery_also_of_a_group_without_a_copy(self):
        cluster = self.cluster()
        logs = self.tenants(cluster, range(12))
        self.say(cluster, "member", "fill", ",".join(str(cluster.join().id) for _ in range(2)))
        gone = self.create(cluster, "gone", "--replicas=3")
        self.say(cluster, "group", "move", gone, "--to=2,4,5")
        cluster.wait_until_equal((0, 2, *logs.values()))
        logs_of_voters(cluster, [gone])
        for number in 2, 4, 5:
            cluster.forget(number)
        self.say(cluster, "recover", "--lost=2,4,5", "--accept-data-loss", "--empty", gone)
        self.assertEqual(self.create(cluster, "gone"), gone)
        self.assert_tenants(cluster, logs | self.tenants(cluster, [12]))


class RightsUnderAPrefixTest(SecureCase):
    def test_a_tenant_creates_uses_and_deletes_its_logs_up_to_a_count(self):
        self.secure_cluster(3, shards=2)
        self.admin("group", "create", "--name=acme2/wal")
        self.admin("user", "add", "acme", "--rights=read,append,create", "--on-logs=acme/*", "--logs-max=2")
        self.admin("user", "grant", "acme", "--rights=read", "--on-logs=acme*", check=2)
        acme = self.certificate("acme")
        for name in "acme/a", "acme/b", "acme/a":
            self.run_as(acme, "group", "create", "--name", name)
        self.run_as(acme, "append", "--group=acme/b", stdin=b"entry\n")
        self.assertEqual(self.run_as(acme, "read", "--group=acme/b", "--level=linearizable"), "entry\n")
        self.assertEqual(self.run_as(acme, "group", "names").split()[::2], ["acme/a", "acme/b"])
        self.assertIn("until there are 2", self.run_as(acme, "group", "create", "--name=acme/c", check=1))
        for line in "group create --name=acme2/other", "group create", "read --group=1", "read --group=2", "group delete 1":
            with self.subTest(line):
                self.run_as(acme, *line.split(), check=1)
        self.run_as(acme, "group", "delete", "acme/a")
        self.assertNotIn("acme/a", self.run_as(acme, "group", "names"))
        self.run_as(acme, "group", "create", "--name=acme/c")
        self.wait_for_audit(event="create_log", user="acme", outcome="ok")


if __name__ == "__main__":
    unittest.main()
