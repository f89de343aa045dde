"""Metrics, the status page, backups and copies, with TLS and rights."""

import json
import subprocess
from pathlib import Path
from typing import Any

from harness.cluster import Cluster
from harness.copies import CopiesCase, at, to
from harness.env import seconds, wait_until
from harness.metrics import get, scrape, with_metrics
from harness.secure_case import SecureCase


def start_secure(cluster: Cluster, tls: Path) -> None:
    for node in cluster.nodes.values():
        node.options["tls-dir"] = tls / f"node-{node.id}"
    cluster.start()


class SecureCopiesTest(CopiesCase, SecureCase):
    def test_with_the_rights_of_the_page(self) -> None:
        source = self.cluster(2, start=False, groups=2)
        port = with_metrics(source)[1]
        start_secure(source, self.tls)
        self.run_as(self.operator, "append", "--group=1", stdin=b"secret")
        self.admin("user", "add", "keeper", "--rights=read,status", "--on=all")
        self.admin("user", "add", "shop", "--rights=read", "--on=1")
        keeper, shop = self.certificate("keeper"), self.certificate("shop")
        self.assertEqual(scrape(port)["groups"], 2)
        wait_until(lambda: '"healthy"' in get(port, "/status.json")[1], "the page sees all nodes")
        self.assertEqual(len(json.loads(get(port, "/status.json")[1])["nodes"]), 2)

        self.assertIn("on all groups", self.run_as(shop, "backup", self.store, check=1))
        self.assertIn("added 1 entry", self.run_as(shop, "backup", f"{self.store}-1", "--only=1"))
        self.run_as(keeper, "backup", self.store)
        self.run_as(keeper, "backup", f"{self.store}-2", "--only=0,1")
        self.assertIn("1 group failed", self.run_as(shop, "backup", f"{self.store}-2", check=1))
        self.sluice("restore", f"{self.store}-2", "--check", "--except=0", check=0)

        other = Path(self.directory, "other-tls")
        self.sluice("tls", "init", "--dir", other, check=0)
        new = self.cluster(2, start=False, name="new")
        for node in new.nodes.values():
            self.restore_node(node)
        start_secure(new, other)
        operator = other / "user-operator"
        # A node that has just started refuses with other words, until it has heard from a majority.
        wait_until(lambda: "needs TLS" in self.run_as(None, "read", "--group=1", check=1), "the nodes ask for TLS")
        self.run_as(operator, "user", "add", "shop")
        self.assertEqual(self.run_as(operator, "read", "--group=1", "--level=linearizable"), "secret\n")
        copy = ("copy", *at(source), "--tls-dir", shop, "--group=1", *to(new), "--to-group=0")
        self.sluice(*copy, "--to-tls-dir", operator, check=0)
        self.assertEqual(self.run_as(operator, "read"), "secret\n")

    def test_a_forgotten_login_names_its_option_and_an_open_target_is_refused(self) -> None:
        plain, secure = self.cluster(1, name="standby"), self.secure_cluster()
        for command in ("status",), ("group", "list"), ("upgrade",):
            wait_until(lambda: "check --tls-dir" in self.run_as(None, *command, check=1), f"{command} names the option")
        self.refused("check --to-tls-dir", "copy", *at(plain), *to(secure))
        self.run_as(self.operator, "append", stdin=b"secret")
        copy = "copy", *at(secure), "--tls-dir", self.operator, *to(plain)
        for scope in "--group=0", "--all":
            self.refused("accept that with --to-open", *copy, scope)
        self.assertEqual(self.data(plain, 0), [])
        self.sluice(*copy, "--all", "--to-open", check=0)
        self.assertEqual(self.data(plain, 0), ["secret"])

    def test_a_group_without_the_right_stops_no_other_copy(self) -> None:
        target, source = self.cluster(1, name="standby"), self.secure_cluster(groups=3)
        self.run_as(self.operator, "append", "--group=2", stdin=b"allowed")
        self.admin("user", "add", "shop", "--rights=status", "--on=all")
        self.admin("user", "grant", "shop", "--rights=read", "--on=0,2")
        self.refused("is not complete: 1", "copy", *at(source), "--tls-dir", self.certificate("shop"), "--all", "--to-open", *to(target))
        self.assertEqual(self.data(target, 2), ["allowed"])


class FailoverTest(CopiesCase, SecureCase):
    """The standby has certificates of its own."""

    def setUp(self) -> None:
        super().setUp()
        self.other = Path(self.directory, "other-tls")
        self.sluice("tls", "init", "--dir", self.other, check=0)
        self.target = self.cluster(1, start=False, name="standby")
        start_secure(self.target, self.other)
        self.source = self.secure_cluster(groups=2)
        self.run_as(self.operator, "append", "--group=1", stdin=b"secret")
        self.password = self.password_file("a password of the shop")
        self.admin("user", "add", "shop", "--rights=read", "--on=1", "--new-password-file", self.password)
        wait_until(lambda: self.there("access", check=None) == "secure\n", "the standby serves")

    def there(self, *arguments: Any, check: int | None = 0) -> str:
        return self.sluice(*arguments, *at(self.target), "--tls-dir", self.other / "user-operator", check=check).stdout.decode()

    def users_there(self) -> list[str]:
        return [user["name"] for user in json.loads(self.there("user", "list", "--json"))["users"]]

    def copy(self, *options: Any, login: str = "") -> list[Any]:
        return ["copy", *at(self.source), "--tls-dir", login or self.operator, *to(self.target),
                "--to-tls-dir", self.other / "user-operator", *options]

    def test_the_users_and_the_mode_need_no_command_afterwards(self) -> None:
        self.there("user", "add", "monitor", "--rights=status", "--on=all")
        self.there("access", "both")
        self.refused("admits clients without a login", *self.copy("--group=1", "--to-group=0"))
        self.sluice(*self.copy("--all"), check=0)
        self.assertEqual((self.there("access"), self.users_there()), ("secure\n", ["anonymous", "monitor", "operator", "shop"]))
        public = Path(self.directory, "public")
        public.mkdir()
        (public / "ca.crt").write_bytes((self.other / "user-operator/ca.crt").read_bytes())
        read = "read", *at(self.target), "--tls-dir", public, "--user=shop", "--password-file", self.password
        self.assertEqual(self.sluice(*read, "--group=1", check=0).stdout, b"secret\n")
        self.sluice(*read, "--group=0", check=1)

    def test_a_follower_carries_removals_until_the_hand_over(self) -> None:
        follower = self.spawn(*self.copy("--all", "--follow"), stdout=subprocess.DEVNULL)
        wait_until(lambda: "shop" in self.users_there(), "the user arrives")
        self.admin("user", "remove", "shop")
        self.admin("user", "add", "mail")
        wait_until(lambda: self.users_there() == ["anonymous", "mail", "operator"], "the changes arrive", 60)
        self.there("group", "hand-over", "0-1")
        self.assertEqual(follower.wait(seconds(60)), 1)
        self.there("user", "remove", "mail")
        self.refused("may be in use", *self.copy("--all"))
        self.assertEqual(self.users_there(), ["anonymous", "operator"])

    def test_a_second_source_with_the_same_certificates_removes_no_user(self) -> None:
        self.sluice(*self.copy("--all"), check=0)
        self.source = self.secure_cluster(groups=3, name="second")
        self.run_as(self.operator, "append", "--group=2", stdin=b"more")
        self.refused("another source, such as shop", *self.copy("--all", "--except=0,1"))
        self.assertIn("shop", self.users_there())
        self.sluice(*self.copy("--all", "--except=0,1", "--without=users,settings"), check=0)

    def test_without_the_rights_it_copies_the_entries_and_fails(self) -> None:
        self.admin("user", "add", "keeper", "--rights=read,status", "--on=all")
        copy = self.copy("--all", login=self.certificate("keeper"))
        self.refused("To accept that: --without users", *copy)
        self.assertEqual(self.there("read", "--group=1"), "secret\n")
        self.sluice(*copy, "--without=users", check=0)
        self.refused("is not users, settings, fsync or retention", *copy, "--without=entries", status=2)
