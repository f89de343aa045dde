"""Metrics, the status page, backups and copies, with TLS and rights."""

import json
from pathlib import Path

from harness.cluster import Cluster
from harness.copies import CopiesCase, at, to
from harness.env import wait_until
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

    def test_a_forgotten_login_names_its_option_and_an_open_target_is_named(self) -> None:
        plain, secure = self.cluster(1, name="standby"), self.secure_cluster()
        for command in ("status",), ("group", "list"), ("upgrade",):
            wait_until(lambda: "check --tls-dir" in self.run_as(None, *command, check=1), f"{command} names the option")
        self.refused("check --to-tls-dir", "copy", *at(plain), *to(secure))
        self.refused("--to is open", "copy", *at(secure), "--tls-dir", self.operator, *to(plain), status=0)

    def test_a_group_without_the_right_stops_no_other_copy(self) -> None:
        target, source = self.cluster(1, name="standby"), self.secure_cluster(groups=3)
        self.run_as(self.operator, "append", "--group=2", stdin=b"allowed")
        self.admin("user", "add", "shop", "--rights=status", "--on=all")
        self.admin("user", "grant", "shop", "--rights=read", "--on=0,2")
        self.refused("is not complete: 1", "copy", *at(source), "--tls-dir", self.certificate("shop"), "--all", *to(target))
        self.assertEqual(self.data(target, 2), ["allowed"])
