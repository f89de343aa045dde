"""Machines that return empty, zones that fail, addresses that change and names that hang, in clusters with --seeds."""

import shutil
import socket
import subprocess
from pathlib import Path

from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.metrics import wait_until_missed
from harness.namespace import enter_own_network
from harness.node import Node
from test_seeds import SeedCase

THREE_VOTERS = {1: "voter", 2: "voter", 3: "voter"}


def empty_disk(node: Node) -> None:
    node.kill_and_settle()
    shutil.rmtree(node.directory)
    node.start()


class MachineTest(SeedCase):
    def test_a_replacement_that_dies_does_not_pause_the_next(self) -> None:
        third = self.form()[2]
        first_try = self.machine()
        first_try.start()
        self.wait_for_states({**THREE_VOTERS, 4: "learner"})
        first_try.kill()
        third.kill()
        self.machine().start()
        self.wait_until_filled(5)
        self.ask("config", "set", "replace-after=1s")
        self.wait_for_states({1: "voter", 2: "voter", 5: "voter"})

    def test_two_emptied_machines_of_five_get_their_votes_back(self) -> None:
        self.seeds += [f"127.0.0.1:{free_port()}" for _ in range(2)]
        nodes = [self.start_empty(self.machine(seed)) for seed in self.seeds]
        self.ask("init")
        self.nodes.wait_until_founded()
        nodes[4].kill()
        empty_disk(nodes[3])
        shutil.rmtree(nodes[4].directory)
        nodes[4].start()
        self.wait_until_filled(6, 7)
        self.ask("config", "set", "replace-after=2s")
        self.wait_for_states({**THREE_VOTERS, 6: "voter", 7: "voter"})
        self.wait_for_health()

    def test_maintenance_ends_with_the_disk(self) -> None:
        third = self.form()[2]
        self.ask("member", "set", 3, "--maintenance")
        third.kill()
        wait_until(lambda: "node 3 is in maintenance" in self.ask("health", check=None), "health names the maintenance")
        third.start()
        empty_disk(third)
        self.wait_until_filled(4)
        self.ask("config", "set", "replace-after=2s")
        self.wait_for_states({1: "voter", 2: "voter", 4: "voter"})
        self.wait_for_health()

    def test_a_zone_serves_again_after_its_outage(self) -> None:
        def survives_a_zone() -> bool:
            return any(line.split()[::2] == ["logs", "yes"] for line in self.ask("status", "--tolerance", check=None).splitlines())

        def reports_the_outage() -> bool:
            done = self.sluice("health", "--cluster", ",".join(self.seeds))
            return done.returncode == 3 and b"zone c is down" in done.stdout

        nodes = [self.start_empty(self.machine(seed, zone=zone, metrics=f"127.0.0.1:{free_port()}")) for seed, zone in zip(self.seeds, "abc")]
        self.ask("init")
        self.nodes.wait_until_founded()
        wait_until(lambda: [one["zone"] for one in self.members().values()] == list("abc"), "the seeds have announced their zones")
        for zone in "ac":
            nodes.append(self.machine(zone=zone))
            nodes[-1].start()
        self.wait_until_filled(4, 5)
        self.ask("group", "create", "--count", 4, "--replicas", 3)
        wait_until(survives_a_zone, "the zones are used", 60, 0.2)
        nodes[2].kill()
        nodes[4].kill()
        for number in 3, 5:  # While the leader misses only one of them, it sees no outage.
            wait_until_missed({node.id: node.options["metrics"] for node in nodes[:2]}, number)
        self.ask("config", "set", "replace-after=1s")
        self.wait_for_states({1: "voter", 2: "voter", 3: "learner", 4: "voter", 5: "learner"})
        self.append("first")
        wait_until(reports_the_outage, lambda: self.ask("health", check=None), 60, 0.2)
        self.assertFalse(survives_a_zone())
        self.ask("config", "unset", "replace-after")
        nodes[2].start()
        nodes[4].start()
        wait_until(survives_a_zone, "a zone may fail again", 60, 0.2)
        self.wait_for_health()
        self.assertEqual(self.members().keys(), {1, 2, 3, 4, 5})


class ShuffleTest(SeedCase):
    def restart_at(self, nodes: list[Node], addresses: list[str], seeds: list[str]) -> None:
        self.append("first")
        wait_until(lambda: all(node.has_stored_features() for node in self.nodes.nodes.values()), "the cluster is founded")
        self.seeds = seeds
        for node in nodes:
            node.kill()
        for node, address in zip(nodes, addresses):
            node.options |= {"listen": address, "seeds": ",".join(self.seeds)}
            node.spawn()
        for node in nodes:
            node.wait_until_ready()
        self.append("second")
        wait_until(lambda: [self.members()[node.id]["address"] for node in nodes] == addresses,
                   lambda: f"the addresses are announced: {self.members()}", 60, 0.2)
        self.wait_for_health()
        self.assertEqual(self.entries(), ["first", "second"])

    def test_two_of_three_voters_swap_their_addresses(self) -> None:
        nodes = self.form()
        self.restart_at(nodes[1:], [self.seeds[2], self.seeds[1]], seeds=self.seeds)
        self.assertIn("node 1 listens at", self.ask("member", "move", 2, "--address", self.seeds[0], check=None))

    def test_all_nodes_move_at_once_with_new_seeds(self) -> None:
        nodes = self.form(shards=2)
        addresses = [f"127.0.0.1:{free_port()}" for _ in nodes]
        self.restart_at(nodes, addresses, seeds=addresses[:1])

    def test_all_nodes_of_a_secure_cluster_move(self) -> None:
        tls = Path(self.directory, "tls")
        self.sluice("tls", "init", "--dir", tls, check=0)
        nodes = [self.start_empty(self.machine(seed, tls_dir=tls / f"node-{i + 1}")) for i, seed in enumerate(self.seeds)]
        self.ask("init", "--tls-dir", tls / "node-1")
        self.login = ["--tls-dir", tls / "user-operator"]
        addresses = [f"127.0.0.1:{free_port()}" for _ in nodes]
        self.restart_at(nodes, addresses, seeds=addresses)


class HangingNameTest(SeedCase):
    def setUp(self) -> None:
        enter_own_network(self)
        super().setUp()
        self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM)).bind(("127.0.0.53", 53))
        files = {"hosts": "127.0.0.1 localhost one.test\n", "nsswitch.conf": "hosts: files dns\n",
                 "resolv.conf": "nameserver 127.0.0.53\noptions timeout:30 attempts:5\n"}  # longer than the test
        for name, text in files.items():
            Path(self.directory, name).write_text(text)
        mounts = "".join(f'mount --bind "$0/{name}" /etc/{name} && ' for name in files)
        self.with_names = ["unshare", "-m", "sh", "-c", mounts + 'exec "$@"', str(self.directory)]

    def run_with_names(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.with_names, BINARY, *arguments, "--cluster-id", "demo"], input="first\n", text=True,
                              capture_output=True, timeout=seconds(60), preexec_fn=die_with_parent)

    def test_clients_and_new_nodes_use_the_name_that_resolves(self) -> None:
        self.form()
        names = ",".join(f"{name}.test:{self.seeds[0].split(':')[1]}" for name in ("two", "three", "one"))
        done = self.run_with_names("append", "--cluster", names)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.entries(), ["first"])
        self.assertIn("two.test", self.run_with_names("status", "--cluster", names).stdout)
        self.assertEqual(self.run_with_names("append", "--cluster", "two.test:1", "--timeout-ms", "500").returncode, 1)
        node = self.machine(seeds=names)
        arguments = node.arguments()
        node.arguments = lambda: [*self.with_names, *arguments]
        node.start(60)
        self.wait_until_filled(4)
