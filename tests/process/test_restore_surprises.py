"""What a restored cluster does differently from the old one, and what `restore` says about it."""

import datetime
import json
from pathlib import Path
from typing import Any

from harness.cluster import Cluster
from harness.copies import CopiesCase, at
from harness.env import free_port, wait_until
from harness.faults import with_faults
from harness.secure_case import SecureCase

EXPORT = "export the users with their verifiers"


class AgeLimitsTest(CopiesCase):
    def test_entries_do_not_age_while_they_lie_in_a_backup(self):
        source = self.cluster(1, groups=3)
        ends = {group: self.lines(source, group, "old") for group in (1, 2)}
        self.sluice("group", "set", 1, "--retain-age=30m", *at(source), check=0)
        self.backup(source)

        def an_hour_later(name):
            new = self.cluster(1, start=False, name=name, retain_age="20m")
            self.restore_node(new.nodes[1])
            (with_faults(new.nodes[1]) / "clock_is_ahead").touch()
            return new.start()

        def assert_kept(new):
            self.assert_new_entries_expire(new)
            self.assertEqual([self.data(new, group) for group in (1, 2)], [["old"]] * 2)

        new = an_hour_later("new")
        assert_kept(new)
        new.nodes[1].kill()
        assert_kept(new.start())
        self.sluice("group", "set", 1, "--retain-age=1s", *at(new), check=0)
        wait_until(lambda: new.group_status(1)[1]["first_index"] > ends[1], "old entries go on ageing", 60)

    def assert_new_entries_expire(self, cluster: Cluster) -> None:
        self.sluice("group", "set", 0, "--retain-age=1s", *at(cluster), check=0)
        for _ in range(2):  # The second expiry follows a look at all groups.
            last = self.lines(cluster, 0, "new entries expire")
            wait_until(lambda: cluster.group_status(0)[1]["first_index"] > last, "the node applies age limits", 60)

    def test_a_clock_that_is_ahead_at_the_first_start_does_not_stall_age_limits(self) -> None:
        self.backup(self.cluster(1, groups=2))
        new = self.cluster(1, start=False, name="new")
        self.restore_node(new.nodes[1])
        ahead = with_faults(new.nodes[1]) / "clock_is_ahead"
        ahead.touch()
        self.lines(new.start(), 1, "in an hour")
        wait_until(lambda: self.backup_into("ahead", new)["age_pauses"][1] < 2**63, "the pause ends")
        self.assertEqual(new.nodes[1].stop(), 0)
        ahead.unlink()
        new.start()
        self.sluice("group", "create", *at(new), check=0)
        self.sluice("group", "set", 2, "--retain-age=1s", *at(new), check=0)
        last = self.lines(new, 2, "new entries expire")
        wait_until(lambda: new.group_status(2)[1]["first_index"] > last, "the node applies age limits", 60)

    def backup_into(self, name: str, cluster: Cluster) -> Any:
        """Returns the manifest."""
        self.sluice("backup", Path(self.directory, name), *at(cluster), check=0)
        return json.loads(Path(self.directory, name, "manifest").read_text().splitlines()[0])

    def test_entries_do_not_age_while_a_founder_waits_for_the_others(self) -> None:
        source = self.cluster(1, groups=3)
        for group in (1, 2):
            self.lines(source, group, "old")
        self.backup(source)
        new = self.cluster(2, start=False, name="new", retain_age="20m")
        for node in new.nodes.values():
            self.restore_node(node)
        clocks = [with_faults(node) / "clock_is_ahead" for node in new.nodes.values()]
        new.nodes[1].start()
        for clock in clocks:
            clock.touch()
        new.nodes[2].start()
        wait_until(lambda: self.sluice("append", *at(new), "--group=0", stdin=b"x").returncode == 0, "it serves")
        hour_ns = 3600 * 10**9
        wait_until(lambda: self.backup_into("later", new)["age_pauses"][1] < 2**63, "the pause ends")
        for node in new.nodes.values():  # so that no node remembers a jump of the clocks
            node.kill()
        begin, end = self.backup_into("later", new.start())["age_pauses"]
        self.assertGreater(end - begin, hour_ns)
        self.assert_new_entries_expire(new)
        self.assertEqual([self.data(new, group) for group in (1, 2)], [["old"]] * 2)


class RestoredNodeTest(CopiesCase):
    def test_large_batches_need_no_option_at_the_start(self) -> None:
        source = self.cluster(1, groups=2, batch_bytes_max="4MiB", segment_bytes="20MiB")
        append = ("append", "--group=1", "--batch-bytes-max=4MiB", "--timeout-ms=30000")
        self.sluice(*append, *at(source), stdin=b"x" * 3_000_000, check=0)
        self.backup(source)
        new = self.restored(segment_bytes="20MiB")
        self.sluice(*append, *at(new), stdin=b"y" * 3_000_000, check=0)
        new.nodes[1].kill()
        new.nodes[1].options["batch-bytes-max"] = "1MiB"
        self.sluice(*append, *at(new.start()), stdin=b"z" * 3_000_000, check=1)

    def test_a_directory_without_its_node_id_does_not_start_as_another_node(self) -> None:
        self.backup(self.cluster(1))
        node = self.cluster(2, start=False, name="new").nodes[2]
        self.sluice("restore", self.store, "--cluster-id=new", "--data-dir", node.directory, "--shards=1",
                    "--segment-bytes=8MiB", check=0)
        self.refused("run 'sluice restore' with --node-id 2", *node.arguments()[1:])


class SecureRestoreTest(CopiesCase, SecureCase):
    def check(self, *options, status=0):
        return self.sluice("restore", self.store, "--check", *options, check=status).stderr.decode()

    def test_a_restore_without_users_stays_secure(self):
        self.secure_cluster(open=None)
        self.admin("user", "add", "shop", "--rights=read", "--on=0")
        self.assertIn("has no users", self.run_as(self.certificate("shop"), "backup", self.store, "--only=0"))
        said = self.sluice("restore", self.store, "--cluster-id=new", "--data-dir", Path(self.directory, "new"),
                           "--shards=1", "--segment-bytes=8MiB", check=0).stderr.decode()
        for text in (said, self.check()):
            self.assertRegex(text, "was secure.*--tls-dir")
        address = f"127.0.0.1:{free_port()}"
        self.refused("--tls-dir", "serve", "--cluster-id=new", "--data-dir", Path(self.directory, "new"), "--shards=1",
                     "--segment-bytes=8MiB", "--node-id=1", f"--listen={address}", f"--peer=1={address}")
        self.admin("access", "both")
        self.admin("backup", self.store)
        self.assertIn("'both'", self.check())
        self.admin("access", "open", "--forget-users")
        self.admin("backup", self.store)
        self.assertNotIn("--tls-dir", self.check())

        mode = self.store / "mode"
        self.assertEqual(json.loads(mode.read_text().splitlines()[0])["mode"], "open")
        mode.write_text(mode.read_text().replace("open", "both"))
        self.assertIn("mode is damaged", self.check(status=1))
        self.refused("mode is damaged", "backup", "verify", self.store)
        for file in (mode, self.store / "users"):  # as in a backup of version 0.2.0
            file.unlink()
        self.assertIn("probably secure", self.check())

    def as_anna(self, tls, *arguments, check=0):
        return self.run_as(tls / "public", *arguments, "--user=anna", "--password-file", self.password, check=check)

    def test_a_restore_takes_the_newest_users(self):
        self.secure_cluster(groups=2)
        self.password = self.password_file("a long random password")
        self.admin("user", "add", "anna", "--rights=read,append", "--on=1", "--connections=9",
                   "--new-password-file", self.password)
        self.admin("user", "add", "gone", "--rights=read", "--on=all")
        self.run_as(self.operator, "append", "--group=1", stdin=b"secret")
        self.admin("backup", self.store)
        earlier = datetime.datetime.now(datetime.timezone.utc).isoformat()
        self.wait_for_audit(event="change_access", user="operator", outcome="ok", detail=EXPORT)
        self.admin("user", "remove", "gone")
        self.admin("backup", self.store)
        self.assertEqual((self.store / "users").stat().st_mode & 0o777, 0o600)
        self.assertEqual([file.name for file in self.store.iterdir() if b"anna" in file.read_bytes()], ["users"])
        users = json.loads(self.admin("user", "list", "--json"))["users"]

        other = Path(self.directory, "other-tls")
        self.sluice("tls", "init", "--dir", other, check=0)
        self.operator = other / "user-operator"
        new = self.cluster(2, start=False, name="new")
        for node in new.nodes.values():
            self.restore_node(node, "--to-time", earlier)
        self.refused("--tls-dir", *new.nodes[1].arguments()[1:])
        for node in new.nodes.values():
            node.options["tls-dir"] = other / f"node-{node.id}"
        found = self.sluice("doctor", "--data-dir", new.nodes[1].directory, "--tls-dir", other / "node-1").stdout
        self.assertIn(b"the certificate expires on", found)
        new.start()
        self.assertEqual(json.loads(self.admin("user", "list", "--json"))["users"], users)
        self.assertEqual(self.as_anna(other, "read", "--group=1", "--level=linearizable"), "secret\n")
        self.as_anna(other, "read", "--group=0", check=1)
        joined = new.join(**{"tls-dir": other / "node-3"})
        wait_until(lambda: self.sluice("read", "--group=1", "--cluster", joined.address, "--tls-dir", other / "public",
                                       "--user=anna", "--password-file", self.password).stdout == b"secret\n"
                   and b"anna" in Path(joined.directory, "access").read_bytes(), "a new node has the users")
        self.admin("user", "remove", "anna")
        for node in new.nodes.values():
            node.kill()
        new.start()
        self.assertEqual(self.users(), ["anonymous", "operator"])

    def test_stale_users_need_an_option(self):
        self.secure_cluster(open=None)
        self.admin("user", "add", "keeper", "--rights=read,status", "--on=all")
        self.admin("user", "add", "gone")
        keeper, file = self.certificate("keeper"), self.store / "users"
        self.assertIn("only an admin", self.run_as(keeper, "backup", self.store, "--with-users", check=1))
        self.wait_for_audit(event="change_access", user="keeper", outcome="forbidden", detail=EXPORT)
        self.assertFalse(file.exists())
        self.admin("backup", self.store)
        self.run_as(keeper, "backup", self.store)
        self.assertIn("gets 3 users (admins: operator)", self.check())
        for name in ("mode.new", "manifest.new"):  # a run that fails at any of its last writes leaves them current
            (self.store / name).mkdir()
            self.run_as(keeper, "backup", self.store, check=1)
            (self.store / name).rmdir()
            self.assertIn("gets 3 users", self.check())

        self.admin("user", "remove", "gone")
        self.assertIn("not the newest users", self.run_as(keeper, "backup", self.store, check=1))
        self.assertIn("a removed user could return", self.check(status=1))
        for word in ("verify", "--list"):
            self.refused("a restore refuses them", "backup", word, self.store)
        self.assertIn("add the users again", self.check("--partial", status=3))
        self.assertIn("add the users again", self.check("--users=none"))
        self.assertRegex(self.check("--users=stale"), "were changed.*\n.*gets 3 users")

        self.admin("backup", self.store)
        self.assertIn("gets 2 users", self.check())
        mode = (self.store / "mode").read_bytes()
        self.admin("backup", self.store)
        (self.store / "mode").write_bytes(mode)  # as after a run of version 0.2.0
        self.assertIn("did not record", self.check(status=1))

        file.write_bytes(file.read_bytes().replace(b"keeper", b"keepeR"))
        self.assertIn("users is damaged", self.check("--users=stale", status=1))
        self.refused("users is damaged", "backup", "verify", self.store)
        self.admin("backup", self.store)
        self.sluice("backup", "verify", self.store, check=0)
        self.assertIn("gets 2 users", self.check())
        self.admin("access", "open", "--forget-users")
        self.admin("backup", self.store, "--with-users")
        self.assertNotIn("users", self.check())
