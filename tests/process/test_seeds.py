"""Nodes with --seeds: `sluice init`, automatic membership, empty disks and changed addresses."""

import concurrent.futures
import json
import os
import shutil
import subprocess
from pathlib import Path

from harness import page
from harness.case import ProcessTest
from harness.env import free_port, seconds, wait_until
from harness.faults import with_faults
from harness.node import DEFAULT_OPTIONS, Node
from harness.page_case import PageCase

WAITS = "has no data, and waits"


class SeedCase(ProcessTest):
    def setUp(self):
        super().setUp()
        self.seeds = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        self.nodes = self.cluster(size=0, start=False)  # ends the processes, and reports their logs
        self.login = []

    def machine(self, listen=None, **options):
        number = len(self.nodes.nodes) + 1
        address = listen or f"127.0.0.1:{free_port()}"
        directory = os.path.join(self.nodes.directory, f"machine{number}")
        node = Node(number, int(address.split(":")[1]), directory, directory + ".log", {
            **DEFAULT_OPTIONS, "cluster-id": "demo", "data-dir": directory, "listen": address, "seeds": ",".join(self.seeds),
            "replace-after": "1h", **{name.replace("_", "-"): value for name, value in options.items()}})
        self.nodes.nodes[number] = node
        return node

    def start_empty(self, node):
        node.spawn()
        wait_until(lambda: WAITS in node.log().rpartition("--- node ")[2], f"{node.address} waits")
        return node

    def ask(self, *arguments, check=0, at=None):
        done = self.sluice(*arguments, *self.login, "--cluster", at or ",".join(self.seeds), "--cluster-id", "demo", check=check,
                           timeout_s=90)
        return (done.stdout + done.stderr).decode()

    def form(self, **options):
        nodes = [self.start_empty(self.machine(seed, **options)) for seed in self.seeds]
        self.assertIn("formed cluster demo with 3 nodes", self.ask("init"))
        self.nodes.wait_until_founded()
        return nodes

    def members(self):
        done = self.sluice("member", "list", "--json", *self.login, "--cluster", ",".join(self.seeds), check=0)
        return {one["node_id"]: one for one in json.loads(done.stdout)["members"] if one["state"] != "removed"}

    def wait_for_states(self, states):
        wait_until(lambda: {node: one["state"] for node, one in self.members().items()} == states,
                   lambda: f"the members are {states}: {self.members()}", 60, 0.2)

    def wait_until_filled(self, *numbers: int) -> None:
        """The leader has reached these new nodes. Until then they are absent, and a short replace-after would remove them."""
        wait_until(lambda: {node for node, one in self.members().items() if one["fill"] == "yes"} >= set(numbers),
                   lambda: f"nodes {numbers} are filled: {self.members()}", 60, 0.2)

    def wait_for_health(self):
        wait_until(lambda: "healthy" in self.ask("health", check=None), lambda: self.ask("health", check=None), 60, 0.2)

    def append(self, *lines):
        self.sluice("append", *self.login, "--cluster", ",".join(self.seeds), "--cluster-id", "demo", "--group", 0,
                    "--timeout-ms", 30_000, stdin="".join(line + "\n" for line in lines).encode(), check=0, timeout_s=60)

    def entries(self):
        return self.sluice("read", *self.login, "--cluster", ",".join(self.seeds), "--group", 0, "--from", 1,
                           check=0).stdout.decode().split()


class InitTest(SeedCase):
    def test_empty_nodes_wait_and_concurrent_calls_form_one_cluster(self):
        nodes = [self.start_empty(self.machine(seed)) for seed in self.seeds[:2]]
        later = self.start_empty(self.machine())
        self.assertIn("sluice init", self.ask("health", "--timeout-ms", 1000, check=1))
        self.assertRegex(self.ask("init", "--timeout-ms", 4000, check=1), f"nothing was changed: {self.seeds[2]}")
        self.assertEqual([node.directory for node in (*nodes, later) if os.path.exists(node.directory)], [])
        self.start_empty(self.machine(self.seeds[2]))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            said = list(pool.map(lambda address: self.ask("init", at=address), [*self.seeds, later.address]))
        self.assertTrue(any("formed cluster" in one for one in said), said)
        self.wait_for_states({1: "voter", 2: "voter", 3: "voter", 4: "learner"})
        self.wait_until_filled(4)
        self.append("first")
        self.assertIn("exists already", self.ask("init"))
        self.assertEqual(self.entries(), ["first"])

    def test_one_seed_is_a_cluster_that_grows_to_three_voters(self):
        del self.seeds[1:]
        self.start_empty(self.machine(self.seeds[0]))
        self.assertIn("formed cluster demo with 1 node", self.ask("init"))
        self.append("first")
        for _ in range(2):
            self.machine().start()
        self.wait_for_states({1: "voter", 2: "voter", 3: "voter"})
        self.wait_for_health()

    def test_seeds_that_disagree_form_nothing(self):
        first, second = (self.start_empty(self.machine(seed)) for seed in self.seeds[:2])
        for option, value, said in (("groups", 4, "--groups"), ("cluster-id", "other", "--cluster-id"),
                                    ("seeds", ",".join(reversed(self.seeds)), "--seeds"), ("address", "localhost:9", "--address"),
                                    ("cluster-identity", "5d1c0e6f93a8b247", "--cluster-identity")):
            third = self.start_empty(self.machine(self.seeds[2], **{option: value}))
            self.assertIn(said, self.ask("init", check=1))
            self.assertEqual(third.stop(), 0)
        self.assertFalse(os.path.exists(first.directory) or os.path.exists(second.directory))

    def test_an_interrupted_call_can_be_repeated(self):
        # What a call leaves that has reached only the first seed.
        first = self.machine(self.seeds[0])
        options = first.options
        first.options = {**options, "node-id": 1, "peer": [f"{i + 1}={seed}" for i, seed in enumerate(self.seeds)]}
        del first.options["seeds"]
        first.start()
        first.kill()
        first.options = options
        first.start()
        for seed in self.seeds[1:]:
            self.start_empty(self.machine(seed))
        self.assertIn("formed cluster", self.ask("init", at=first.address))
        self.append("first")

    def test_empty_seeds_form_no_second_cluster_while_a_member_runs(self):
        nodes = self.form()
        self.machine().start()
        self.append("first")
        for node in nodes:
            node.kill()
            os.rename(node.directory, node.directory + ".unmounted")
        for node in nodes:
            self.start_empty(node)
        self.assertIn("counts it as a member", self.ask("init", check=1))
        for node in nodes:
            node.kill()
            self.assertFalse(os.path.exists(node.directory))
            os.rename(node.directory + ".unmounted", node.directory)
        for node in nodes:
            node.start()
        self.append("second")
        self.assertEqual(self.entries(), ["first", "second"])

    def test_a_secure_cluster_needs_the_certificate_of_a_node(self):
        tls = Path(self.directory, "tls")
        self.sluice("tls", "init", "--dir", tls, check=0)
        self.sluice("tls", "init", "--dir", tls.with_name("other"), check=0)
        nodes = [self.start_empty(self.machine(seed, tls_dir=tls / f"node-{i + 1}")) for i, seed in enumerate(self.seeds)]
        self.assertIn("a node's certificate", self.ask("init", check=1))
        self.assertIn("a node's certificate", self.ask("init", "--tls-dir", tls / "user-operator", check=1))
        self.assertIn("nothing was changed", self.ask("init", "--tls-dir", tls.with_name("other") / "node-1", "--timeout-ms", 1000,
                                                      check=1))
        self.assertFalse(any(os.path.exists(node.directory) for node in nodes))
        self.ask("init", "--tls-dir", tls / "node-1")
        self.login = ["--tls-dir", tls / "user-operator"]
        self.start_empty(self.machine()).wait_for_log("cannot use a seed")
        self.machine(tls_dir=tls / "node-3").start()
        self.wait_for_states({1: "voter", 2: "voter", 3: "voter", 4: "learner"})

    def test_wrong_options_are_refused(self):
        serve = ["serve", "--cluster-id", "demo", "--data-dir", f"{self.directory}/data", "--listen", self.seeds[0]]
        for options in (["--seeds", "nowhere"], ["--seeds", "a:1,a:1"], ["--seeds", ",".join(f"a:{i}" for i in range(1, 9))],
                        ["--seeds", "a:1", "--join", "a:1"], ["--seeds", "a:1", "--address", "0.0.0.0:1"],
                        ["--auto-membership", "4"], ["--replace-after", "0"], ["--join", "nowhere"]):
            self.assert_one_clear_line(self.sluice(*serve, *options, check=2).stderr)

    def test_join_waits_for_a_name(self):
        if subprocess.run(["unshare", "-m", "true"], check=False, capture_output=True).returncode != 0:
            self.skipTest("needs a mount namespace")
        self.form()
        hosts, switch = Path(self.directory, "hosts"), Path(self.directory, "nsswitch.conf")
        hosts.write_text("")
        switch.write_text("hosts: files\n")
        node = self.machine(join="late-name:" + self.seeds[0].split(":")[1])
        del node.options["seeds"]
        arguments = node.arguments()
        node.arguments = lambda: ["unshare", "-m", "sh", "-c", f'mount --bind {hosts} /etc/hosts && '
                                  f'mount --bind {switch} /etc/nsswitch.conf && exec "$@"', "sh", *arguments]
        node.spawn()
        node.wait_for_log("waits until a name resolves")
        hosts.write_text("127.0.0.1 late-name\n")
        node.wait_until_ready()
        self.wait_until_filled(4)


class ReplacementTest(SeedCase):
    def test_an_empty_disk_replaces_its_old_self_which_is_removed_after_the_delay(self):
        third = self.form(zone="a")[2]
        wait_until(lambda: self.members()[3].get("zone") == "a", "node 3 has its zone")
        self.append("first")
        third.kill_and_settle()
        shutil.rmtree(third.directory)
        del third.options["zone"]
        third.start()
        self.wait_for_states({1: "voter", 2: "voter", 3: "learner", 4: "voter"})
        self.assertEqual(self.members()[4]["zone"], "a")
        self.ask("config", "set", "replace-after=1s")
        self.wait_for_states({1: "voter", 2: "voter", 4: "voter"})
        self.ask("config", "unset", "replace-after")
        self.wait_for_health()
        self.nodes.nodes[1].kill()
        self.append("second")
        self.assertEqual(self.entries(), ["first", "second"])

    def test_maintenance_and_the_pause_keep_absent_nodes(self):
        self.form()
        others = []
        for _ in range(2):
            others.append(self.machine())
            others[-1].start()
        all_five = {1: "voter", 2: "voter", 3: "voter", 4: "learner", 5: "learner"}
        self.wait_for_states(all_five)
        wait_until(lambda: not any(Path(node.directory, "new").exists() for node in others), "no new node waits")
        self.wait_until_filled(4, 5)
        self.ask("group", "create", "--count", 1, "--replicas", 3)
        self.ask("group", "move", 1, "--to", "1,2,5")  # without a replica, node 5 would not count
        self.nodes.nodes[3].kill()
        others[1].kill()
        wait_until(lambda: "automatic membership is paused" in self.ask("health", check=None), "health reports the pause")
        self.ask("config", "set", "replace-after=1s")
        self.assertEqual(self.members().keys(), all_five.keys())
        for _ in range(2):
            self.assertIn("node 3 is in maintenance", self.ask("member", "set", 3, "--maintenance"))
        self.wait_for_states({1: "voter", 2: "voter", 3: "voter", 4: "learner"})
        self.assertTrue(self.members()[3]["maintenance"])
        self.ask("member", "set", 3, "--no-maintenance")
        self.wait_for_states({1: "voter", 2: "voter", 4: "voter"})

    def test_it_is_off_for_an_existing_cluster_and_a_replacement_by_hand_keeps_the_zone(self):
        cluster = self.cluster(zone="a")
        self.seeds = cluster.addresses()
        first = cluster.nodes[1]
        first.stop()
        del first.options["peer"]
        first.options["seeds"] = first.address
        first.start()
        self.assertEqual(self.ask("config", "get", "auto-membership").splitlines()[0], "off")
        del cluster.options["zone"]
        cluster.join(zone="b")
        cluster.join()
        self.assertIn("node 5 has no zone", self.ask("health", check=None))
        for _ in range(2):
            self.ask("member", "replace", 4, "--by", 5)
        self.assertEqual(self.members()[5]["zone"], "b")
        self.assertNotIn("node 5 has no zone", self.ask("health", check=None))


class AddressTest(SeedCase):
    def moved(self, directory):
        return self.machine(data_dir=directory)

    def test_a_node_announces_its_new_address(self):
        third = self.form()[2]
        third.kill_and_settle()
        self.append("first")
        moved = self.moved(third.directory)
        moved.start()
        wait_until(lambda: self.members()[3]["address"] == moved.address, "node 3 has the new address", 60, 0.2)
        self.seeds[2] = moved.address
        self.wait_for_health()
        self.assertEqual(self.entries(), ["first"])

    def test_a_copy_neither_starts_beside_its_node_nor_takes_its_address_later(self):
        third = self.form()[2]
        third.stop()
        copy = self.moved(shutil.copytree(third.directory, third.directory + ".copy"))
        third.start()
        self.append("first")
        self.wait_for_health()
        copy.spawn()
        self.assertEqual(copy.process.wait(seconds(30)), 1)
        self.assertIn(f"still answers at {third.address}", copy.log())
        third.kill()
        copy.start()
        copy.wait_for_log("keeps the address")
        copy.wait_for_log("its directory is an old copy")
        self.assertEqual(self.members()[3]["address"], third.address)

    def test_a_slow_name_server_does_not_let_a_copy_start_beside_its_node(self) -> None:
        self.seeds = [seed.replace("127.0.0.1", "localhost") for seed in self.seeds]
        third = self.form()[2]
        third.stop()
        copy = self.moved(shutil.copytree(third.directory, third.directory + ".copy"))
        (with_faults(copy) / "names_are_slow").touch()
        third.start()
        self.wait_for_health()
        copy.spawn()
        self.assertEqual(copy.process.wait(seconds(90)), 1)
        self.assertIn(f"still answers at {self.seeds[2]}", copy.log())


class MembershipPageTest(PageCase):
    def test_the_commands_of_the_page(self):
        self.found(self.first_start.replace("--auto-membership off", "--zone a"))
        self.assertRegex(self.type("sluice config list --cluster $N"), r"auto-membership +3")
        for title in "Exempt a node for maintenance", "Turn it on or off":
            for line in page.commands(page.section(title, "docs/operating/membership.md")):
                self.type(line)
