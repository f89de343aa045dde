"""What a restored cluster does differently from the old one, and what `restore` says about it."""

import datetime
import json
import re
import subprocess
from pathlib import Path

from harness.copies import CopiesCase, at
from harness.env import die_with_parent, seconds, wait_until
from harness.faults import with_faults
from harness.secure_case import SecureCase

EXPORT = "export the users with their verifiers"


class AgeLimitsTest(CopiesCase):
    def test_a_restore_names_the_groups_that_expire_and_can_suspend_their_retention(self):
        source = self.cluster(1, groups=5)
        ends = {group: self.lines(source, group, "old") for group in (1, 2, 3, 4)}
        for group, age in {1: "30m", 2: "30d", 4: "all"}.items():
            self.sluice("group", "set", group, "--retain-age", age, "--retain-bytes=1GiB", *at(source), check=0)
        self.trim(source, 2, self.lines(source, 2, "kept"))  # only the start of its log has the rule
        self.backup(source)

        new = self.cluster(1, start=False, name="new", retain_age="20m")
        node = new.nodes[1]
        (with_faults(node) / "clock_is_ahead").touch()

        def an_hour_later(*options):
            done = subprocess.run([node.binary, "restore", self.store, *options], capture_output=True, text=True,
                                  timeout=seconds(30), preexec_fn=die_with_parent)
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stderr

        self.assertIn(b"groups 1-2: entries expire", self.sluice("restore", self.store, "--check", check=0).stderr)
        said = an_hour_later("--check")
        self.assertRegex(said, "^group 1: all its entries are older than its age limit of 30m.*\n"
                               "group 2: entries expire .*\n.*--suspend-retention\ngroup 3: a --retain-age of the")
        self.assertNotIn("30m", an_hour_later("--check", f"--to-index=1={ends[1]}"), "the rule came later")
        sizes = ("--cluster-id=new", "--shards=1", "--segment-bytes=8MiB")
        self.assertEqual(an_hour_later(*sizes, f"--data-dir={node.directory}-2"), said)

        said = an_hour_later(*sizes, f"--data-dir={node.directory}", "--suspend-retention")
        self.assertEqual(re.findall(r"--retain-age (\w+)', in groups: (.*)", said),
                         [("30m", "1"), ("30d", "2"), ("default", "3")])
        new.start()
        self.assertEqual([self.data(new, group) for group in (1, 2, 3, 4)], [["old"], ["kept"], ["old"], ["old"]])
        rows = self.sluice("group", "list", *at(new), check=0).stdout.decode().splitlines()[1:]
        self.assertEqual([row.split()[5:] for row in rows],
                         [["default"], ["1GiB", "all"], ["1GiB", "all"], ["default", "all"], ["1GiB", "all"]])
        self.sluice("group", "set", 1, "--retain-age=30m", *at(new), check=0)
        wait_until(lambda: new.group_status(1)[1]["first_index"] > ends[1], "the limit applies again")
        self.assertEqual(self.data(new, 3), ["old"])


class SecureRestoreTest(CopiesCase, SecureCase):
    def check(self, *options, status=0):
        return self.sluice("restore", self.store, "--check", *options, check=status).stderr.decode()

    def test_a_restore_says_that_the_cluster_was_secure(self):
        self.secure_cluster()
        self.admin("user", "add", "shop", "--rights=read", "--on=0")
        self.run_as(self.certificate("shop"), "backup", self.store, "--only=0")
        said = self.sluice("restore", self.store, "--cluster-id=new", "--data-dir", Path(self.directory, "new"),
                           "--shards=1", "--segment-bytes=8MiB", check=0).stderr.decode()
        for text in (said, self.check()):
            self.assertRegex(text, "was secure.*--tls-dir")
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
        self.refused("mode is damaged", "backup", self.store, "--verify=all")
        mode.unlink()  # as in a backup of version 0.2.0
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
        self.assertFalse((self.store / "users").exists())
        earlier = datetime.datetime.now(datetime.timezone.utc).isoformat()
        self.admin("backup", self.store, "--with-users")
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
        self.secure_cluster()
        self.admin("user", "add", "keeper", "--rights=read,status", "--on=all")
        self.admin("user", "add", "gone")
        keeper, file = self.certificate("keeper"), self.store / "users"
        self.assertIn("only an admin", self.run_as(keeper, "backup", self.store, "--with-users", check=1))
        self.wait_for_audit(event="change_access", user="keeper", outcome="forbidden", detail=EXPORT)
        self.assertFalse(file.exists())
        self.admin("backup", self.store, "--with-users")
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
        for option in ("--verify=all", "--list"):
            self.refused("a restore refuses them", "backup", self.store, option)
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
        self.refused("users is damaged", "backup", self.store, "--verify=all")
        self.admin("backup", self.store)
        self.sluice("backup", self.store, "--verify=all", check=0)
        self.assertIn("gets 2 users", self.check())
        self.admin("access", "open", "--forget-users")
        self.assertIn("has no users", self.admin("backup", self.store, "--with-users"))
        self.assertNotIn("users", self.check())
