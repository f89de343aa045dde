"""`sluice config` changes a running cluster (docs/operating/configure.md). test_durability.py has the fsync policy."""

import itertools
import os
import re
import subprocess
import unittest

from harness import page
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.node import STEADY
from harness.secure_case import SecureCase
from harness.settings import SettingsCase

PAGE = page.read("docs/operating/configure.md")


class SettingsTest(SettingsCase):
    def test_the_commands_and_the_defaults_of_the_page(self):
        cluster = self.cluster(name="orders", groups=4)
        rows = re.findall(r"^\| `([a-z-]+)` \| [^|]+ \| `?(\w+)`? \|", page.section("The settings", "docs/operating/configure.md"), re.M)
        self.assertEqual(self.ask_json("config list")["nodes"][0]["settings"],
                         {name: {"value": value, "source": "default"} for name, value in rows})
        done = subprocess.run(["bash", "-euc", page.script(PAGE).replace("--cluster ", "--timeout-ms 30000 --cluster ")],
                              env={**os.environ, "N": ",".join(cluster.addresses()), "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"},
                              capture_output=True, text=True, timeout=seconds(150), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("\ninterval=10ms\n", done.stdout)
        self.assertIn("\n2ms\n", done.stdout)
        self.assertRegex(done.stdout, r"\n3 .* always \(group\)\n")
        self.assertTrue(done.stdout.endswith("fsync is now always (default) on nodes 1,2,3\n"), done.stdout)

    def test_the_cluster_wins_over_a_node_which_wins_over_the_default(self):
        cluster = self.cluster_with({1: {"commit-wait": "1ms"}, 2: {"commit-wait": "auto"}})
        of_nodes = {1: ("1ms", "node"), 2: ("auto", "node"), 3: ("auto", "default")}
        self.assertEqual(self.uses("commit-wait"), of_nodes)
        self.assertRegex(self.ask("config get commit-wait")[0], r"^SETTING +VALUE +SOURCE +NODES\ncommit-wait +1ms +node +1\n")

        self.assertEqual(self.ask("config set commit-wait=500us scrub-period=off"),
                         ("the cluster now has commit-wait=500us scrub-period=off\n", ""))
        self.assertEqual(self.uses("commit-wait"), dict.fromkeys((1, 2, 3), ("500us", "cluster")))
        self.assertEqual(self.ask("config get commit-wait"), ("500us\n", ""))
        self.assertRegex(self.ask("config list")[0], r"\nscrub-period +off +cluster +1,2,3\n")
        cluster.nodes[3].wait_for_log("the node now uses commit-wait=500us")

        self.assertEqual(self.ask("config unset commit-wait")[0],
                         "commit-wait is now 1ms (node) on node 1; auto (node) on node 2; auto (default) on node 3\n")
        self.assertEqual(self.uses("commit-wait"), of_nodes)
        self.assertEqual(self.ask_json("config unset commit-wait")["cluster"], {"scrub-period": "off"})

    def test_settings_reach_a_node_that_was_down_or_joins_and_survive_a_restart(self):
        cluster = self.cluster()
        cluster.nodes[3].kill()
        self.assertRegex(self.ask("config set writes-inflight-max=2")[1], r"node 3 \(.*\) is not reachable: it gets")
        self.assertEqual([node["state"] for node in self.ask_json("config list")["nodes"]], ["ok", "ok", "unreachable"])
        self.assertIn("node 3", self.ask("config list")[1])
        cluster.nodes[3].start()
        cluster.join()
        everywhere = dict.fromkeys((1, 2, 3, 4), ("2", "cluster"))
        wait_until(lambda: self.uses("writes-inflight-max") == everywhere, "all nodes have the setting")
        cluster.wait_until_equal()
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        wait_until(lambda: self.uses("writes-inflight-max") == everywhere, "all nodes have it again")

    def test_without_a_majority_a_change_fails(self):
        cluster = self.cluster()
        cluster.nodes[2].kill()
        cluster.nodes[3].kill()
        self.assert_one_clear_line(self.ask("config set commit-wait=1ms --timeout-ms 1000", status=1)[1])
        self.assertEqual(self.ask("config get commit-wait")[0], "auto\n")

    def test_mistakes_are_named_before_a_node_is_asked(self):
        nobody = "--cluster", f"127.0.0.1:{free_port()}", "--timeout-ms", 100
        for line, said in (("show", "no action"), ("get", "name one setting"), ("get fsync commit-wait", "name one setting"),
                           ("set", "which settings"), ("unset", "which settings"), ("get fsnyc", "choose fsync, commit-bytes"),
                           ("set next-fsync=never", "not a setting"), ("unset fsync=never", "not a setting"),
                           ("set fsync", "write fsync=VALUE"), ("set fsync=maybe", "or always, or never"),
                           ("set commit-wait=1s", "0 to 100ms, or auto"), ("set commit-bytes=1", "4KiB to 1MiB"),
                           ("set fsync=never fsync=always", "given twice"), ("set fsync=never", "--cluster-id is missing")):
            with self.subTest(line):
                self.assertIn(said, self.assert_one_clear_line(self.sluice("config", *line.split(), *nobody, check=2).stderr))
        self.assertIn(b'"fsync" has no effect', self.sluice("config", "list", "fsync", *nobody, check=2).stderr)
        self.assertIn(b"no node can be reached", self.sluice("config", "list", *nobody, check=1).stderr)

    def test_a_hundred_changes_under_load_fail_no_append_and_cause_no_election(self):
        groups = range(3)
        cluster = self.cluster(groups=3, no_spread_leaders=None, **STEADY)
        cluster.wait_until_equal(groups)
        terms = [cluster.group_status(group)[1]["term"] for group in groups]
        loads = [self.load(cluster, f"load{group}", group=group, rate=200, timeout_ms=30_000) for group in groups]
        changes = itertools.cycle((
            "set fsync=never", "set commit-wait=2ms commit-bytes=8KiB", "set fsync=always", "set writes-inflight-max=1",
            "set fsync=interval=5ms busy-poll-us=0", "set inflight-bytes-max=64KiB catch-up-bytes-per-s-min=1MiB", "unset fsync",
            "set commit-wait=0 scrub-period=1s", "unset writes-inflight-max inflight-bytes-max commit-bytes scrub-period"))
        for change in itertools.islice(changes, 100):
            self.ask(f"config {change}")
            loads[0].wait_for(1)
        self.check(cluster, groups)
        self.assertEqual([load.acknowledged for load in loads], [load._made for load in loads])
        self.assertEqual([cluster.group_status(group)[1]["term"] for group in groups], terms)


class SettingRightsTest(SecureCase):
    def test_a_change_needs_admin_and_is_audited(self):
        self.secure_cluster(groups=2)
        self.admin("user", "add", "watcher", "--rights", "status,read,append", "--on", "all")
        watcher = self.certificate("watcher")
        self.assertEqual(self.run_as(watcher, "config", "get", "fsync"), "always\n")
        for line in "config set commit-wait=1ms", "config set fsync=never", "config unset fsync", "group set 1 --fsync always":
            with self.subTest(line):
                self.assertIn("the right 'admin'", self.assert_one_clear_line(self.run_as(watcher, *line.split(), check=1)))
        self.wait_for_audit(event="change_cluster", user="watcher", outcome="forbidden")

        self.admin("config", "set", "fsync=interval=10ms")
        self.admin("config", "unset", "fsync")
        self.admin("group", "set", 1, "--fsync", "always")
        for detail in " fsync=interval=10ms", " unset fsync", " group 1 always":
            wait_until(lambda: any(line["detail"].endswith(detail) for line in self.audit(event="change_cluster", user="operator", outcome="ok")),
                       f"the audit log has{detail}")


if __name__ == "__main__":
    unittest.main()
