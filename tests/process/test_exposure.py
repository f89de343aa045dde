"""Beyond loopback, nothing opens or bootstraps by itself. Each test has a network of its own."""

import json
import os
import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

from harness import page
from harness.cluster import Cluster
from harness.env import free_port, wait_until
from harness.namespace import enter_own_network
from harness.node import Node
from harness.page_case import PageCase
from harness.secure_case import SecureCase

HOST = "192.0.2.1"
WAITS = "run 'sluice init' once"


class ExposureCase(SecureCase):
    def setUp(self) -> None:
        enter_own_network(self, HOST)
        super().setUp()

    def remote(self, size: int = 1, secure: bool = False, **options: Any) -> Cluster:
        """Its nodes have --peer, and are not started."""
        cluster = self.cluster(size, start=False, **options)
        for node in cluster.nodes.values():
            node.address = node.options["listen"] = f"{HOST}:{node.port}"
            node.options["peer"] = [peer.replace("127.0.0.1", HOST) for peer in cluster.peers]
            if secure:
                node.options["tls-dir"] = self.tls / "node-1"
        return cluster

    def start_empty(self, *nodes: Node) -> None:
        for node in nodes:
            node.spawn()
        for node in nodes:
            wait_until(lambda: WAITS in node.log().rpartition("--- node ")[2], lambda: f"it waits: {node.log()}")

    def form(self, cluster: Cluster) -> Cluster:
        self.start_empty(*cluster.nodes.values())
        self.assertIn("formed cluster", self.run_as(cluster.nodes[1].options.get("tls-dir"), "init"))
        return cluster

    def restart(self, node: Node, **options: Any) -> None:
        self.assertEqual(node.stop(), 0)
        node.options |= options
        node.start()

    def refusal(self, node: Node, *options: Any) -> str:
        return self.sluice(*node.arguments()[1:], *options, check=1).stderr.decode().splitlines()[-1]

    def assert_closed(self) -> None:
        self.assertEqual(self.admin("access"), "secure\n")
        self.run_as(None, "read", "--timeout-ms", 1000, check=1)


class OpenTest(ExposureCase):
    def test_a_new_node_without_certificates_is_refused_and_writes_nothing(self) -> None:
        node = self.remote().nodes[1]
        for listen in node.address, f"0.0.0.0:{node.port}", f"[::]:{node.port}":
            node.options["listen"] = listen
            self.assertRegex(self.refusal(node), "--tls-dir.*--open")
        node.options |= {"listen": node.address, "peer": [], "node-id": []}
        for option in "--seeds", "--join":
            self.assertRegex(self.refusal(node, option, f"{HOST}:{free_port()}"), "--tls-dir.*--open")
        self.assertFalse(os.path.exists(node.directory))

    def test_an_open_cluster_needs_the_option_at_each_start(self) -> None:
        node = self.form(self.remote(open=None)).nodes[1]
        self.run_as(None, "append", stdin=b"kept\n")
        self.assertEqual(node.stop(), 0)
        del node.options["open"]
        self.assertIn("--open", self.refusal(node))
        self.assertIn(b"--open", self.sluice("doctor", *node.arguments()[2:], check=1).stdout)
        node.options["config"] = Path(self.directory, "sluice.toml")
        node.options["config"].write_text("[serve]\nopen = true\n")
        node.start()
        self.assertIn("kept", self.run_as(None, "read"))
        node.wait_for_log("this cluster is open")
        for text in (node.log().rpartition("--- node ")[2], self.run_as(None, "status"), self.run_as(None, "health")):
            self.assertEqual(text.count("this cluster is open"), 1, text)

    def test_certificates_do_not_leave_a_cluster_open_even_on_loopback(self) -> None:
        node = self.cluster(1).nodes[1]
        self.assertNotIn("is open", node.log() + self.run_as(None, "status"))
        self.assertEqual(node.stop(), 0)
        node.options["tls-dir"] = self.tls / "node-1"
        self.assertRegex(self.refusal(node), "--open.*sluice access secure")
        node.options["open"] = None
        node.start()
        self.admin("access", "secure")
        self.restart(node, open=[], listen=f"0.0.0.0:{node.port}")
        self.assert_closed()

    def test_the_option_opens_no_secure_cluster(self) -> None:
        node = self.form(self.remote(secure=True, open=None)).nodes[1]
        self.assert_closed()
        self.assertEqual(node.stop(), 0)
        del node.options["tls-dir"]
        self.assertIn("--tls-dir", self.refusal(node))

    def test_a_looser_mode_needs_the_option_on_all_nodes(self) -> None:
        cluster = self.form(self.remote(3, secure=True))
        for node in cluster.nodes.values():
            for mode in ["both"], ["open", "--forget-users"]:
                wait_until(lambda: f"node {node.id} runs without --open" in self.admin("access", *mode, check=1),
                           f"node {node.id} is named", 60)
            self.assert_closed()
            self.restart(node, open=None)
        self.admin("access", "both")
        first = cluster.nodes[1]
        self.assertEqual(first.stop(), 0)
        first.options["open"] = []
        self.assertRegex(self.refusal(first), "mode both.*--open")
        first.options["open"] = None
        first.start()
        self.admin("access", "open", "--forget-users")
        self.run_as(None, "append", stdin=b"entry\n")

    def test_a_refused_node_leaves_no_learner(self) -> None:
        first = self.form(self.remote(open=None)).nodes[1]
        self.restart(first, **{"tls-dir": self.tls / "node-1"})
        port, directory = free_port(), f"{self.directory}/new"
        new = self.clusters[-1].nodes[2] = Node(2, port, directory, directory + ".log", first.options | {
            "node-id": [], "peer": [], "open": [], "tls-dir": [], "data-dir": directory, "listen": f"{HOST}:{port}",
            "join": first.address})
        self.assertIn("--open", self.refusal(new))
        self.assertIn("--open", self.refusal(new, "--tls-dir", self.tls / "node-2"))
        new.options["open"] = None
        new.start()
        self.assertIn("node 2 of cluster", new.log())

    def test_the_port_of_a_listener_counts(self) -> None:
        wide = f"{HOST}:{free_port()}"
        for command, options in (("serve", {"kafka": wide}), ("kafka", {"kafka": wide}),
                                 ("etcd", {"listen-client-urls": f"http://{wide}"})):
            node = self.cluster(1, start=False, segment_bytes=12 << 20).nodes[1]
            node.command = command
            node.options |= options
            self.assertRegex(self.refusal(node), f"{wide} is beyond loopback.*--open")
            node.options["open"] = None
            self.start_empty(node)
            self.assertEqual(node.stop(), 0)


class BootstrapTest(ExposureCase):
    def test_nodes_without_their_volumes_wait(self) -> None:
        cluster = self.form(self.remote(3, secure=True))
        self.run_as(self.operator, "append", stdin=b"monday\n")
        self.assertRegex(self.admin("config", "list"), r"auto-membership +off")
        for node in cluster.nodes.values():
            self.assertEqual(node.stop(), 0)
            os.rename(node.directory, node.directory + ".volume")
        self.start_empty(*cluster.nodes.values())
        self.run_as(self.operator, "append", "--timeout-ms", 3000, stdin=b"tuesday\n", check=1)
        for node in cluster.nodes.values():
            self.assertEqual(node.stop(), 0)
            self.assertFalse(os.path.exists(node.directory))
            os.rename(node.directory + ".volume", node.directory)
        cluster.start()
        self.assertEqual(self.admin("read").split(), ["monday"])

    def test_commands_wait_for_nodes_that_do_not_know_their_users_yet(self) -> None:
        cluster = self.form(self.remote(3, secure=True))
        self.run_as(self.operator, "append", stdin=b"monday\n")
        for node in cluster.nodes.values():
            self.assertEqual(node.stop(), 0)
        # With its own copy of the users, it would wait for only two seconds.
        os.remove(f"{cluster.nodes[1].directory}/access")
        cluster.nodes[1].start()
        self.assertIn("newest list of users", self.admin("read", "--timeout-ms", 500, check=1))
        with ThreadPoolExecutor() as pool:
            read, status = pool.submit(self.admin, "read"), pool.submit(self.admin, "status")
            self.assertFalse(wait([read, status], timeout=2).done)
            cluster.nodes[2].start()
            self.assertEqual(read.result().split(), ["monday"])
            self.assertIn("NODE", status.result())

    def test_init_keeps_the_numbers_and_can_be_repeated(self) -> None:
        cluster = self.remote(2, open=None)
        first, second = cluster.nodes.values()
        peers = [f"9={first.address}", f"4={second.address}"]
        first.options |= {"node-id": 9, "peer": peers}
        second.options |= {"node-id": 4, "peer": peers[::-1]}
        self.start_empty(first)
        self.assertIn("nothing was changed", self.run_as(None, "init", "--timeout-ms", 4000, check=1))
        self.start_empty(second)
        self.assertIn("formed cluster demo with 2 nodes", self.run_as(None, "init"))
        self.assertIn("exists already", self.run_as(None, "init"))
        members = json.loads(self.run_as(None, "member", "list", "--json"))["members"]
        self.assertEqual({one["node_id"]: one["address"] for one in members}, {9: first.address, 4: second.address})

    def test_init_does_not_bootstrap_a_node_that_has_lost_its_disk(self) -> None:
        node = self.form(self.remote(3, open=None)).nodes[3]
        node.kill()
        shutil.rmtree(node.directory)
        self.start_empty(node)
        self.assertIn("exists already", self.run_as(None, "init"))
        self.assertFalse(os.path.exists(node.directory))

    def test_a_node_that_init_could_not_find_is_refused(self) -> None:
        node = self.remote(open=None).nodes[1]
        node.options["listen"] = f"{HOST}:0"
        self.assertIn("another port", self.refusal(node))

    def test_restored_directories_need_no_init_and_stay_secure(self) -> None:
        self.secure_cluster()
        self.run_as(self.operator, "append", stdin=b"monday\n")
        self.admin("backup", f"{self.directory}/backup")
        node = self.remote(name="new", open=None).nodes[1]
        self.sluice("restore", f"{self.directory}/backup", "--cluster-id=new", "--node-id=1", "--data-dir", node.directory,
                    "--shards=1", "--segment-bytes=8MiB", check=0)
        self.assertIn("--tls-dir", self.refusal(node))
        node.options["tls-dir"] = self.tls / "node-1"
        node.start()
        self.assertEqual(self.admin("read").split(), ["monday"])
        self.assert_closed()

    def test_restored_directories_start_with_seeds_and_keep_automatic_membership_off(self) -> None:
        self.cluster(1)
        self.run_as(None, "append", stdin=b"monday\n")
        self.run_as(None, "backup", f"{self.directory}/backup")
        cluster = self.remote(3, name="new", open=None)
        for node in cluster.nodes.values():
            self.sluice("restore", f"{self.directory}/backup", "--cluster-id=new", "--node-id", node.id, "--data-dir", node.directory,
                        "--shards=1", "--segment-bytes=8MiB", check=0)
            node.options |= {"node-id": [], "peer": [], "seeds": ",".join(cluster.addresses())}
        cluster.start()
        self.assertEqual(self.run_as(None, "read").split(), ["monday"])
        self.assertRegex(self.run_as(None, "config", "list"), r"auto-membership +off")

    def test_init_refuses_an_empty_node_beside_a_restored_one(self) -> None:
        self.cluster(1)
        self.run_as(None, "append", stdin=b"monday\n")
        self.run_as(None, "backup", f"{self.directory}/backup")
        cluster = self.remote(2, name="new", open=None)
        restored, empty = cluster.nodes.values()

        def restore_and_start(node: Node) -> None:
            self.sluice("restore", f"{self.directory}/backup", "--cluster-id=new", "--node-id", node.id, "--data-dir", node.directory,
                        "--shards=1", "--segment-bytes=8MiB", check=0)
            node.start()

        restore_and_start(restored)
        self.start_empty(empty)
        wait_until(lambda: 'node 2 answers "this node has no data' in self.run_as(None, "health", check=1), "health names the empty node")
        self.assertIn(f"{empty.address} has no data. Stop", self.run_as(None, "init", check=1))
        empty.kill()
        restore_and_start(empty)
        cluster.wait_until_founded()
        self.assertEqual(self.run_as(None, "read").split(), ["monday"])

    def test_doctor_does_not_call_certificates_needless(self) -> None:
        done = self.sluice("doctor", "--data-dir", f"{self.directory}/new", "--listen", f"{HOST}:7000", check=None)
        self.assertRegex(done.stdout.decode(), "unknown +certificates +give --tls-dir or --open")

    def test_a_wrong_tls_dir_is_refused_before_the_node_waits(self) -> None:
        node = self.remote(open=None).nodes[1]
        node.options |= {"node-id": [], "peer": [], "seeds": node.address}
        self.assertIn("has no certificate of a node", self.refusal(node, "--tls-dir", self.operator))
        self.assertIn("name one of its directories", self.refusal(node, "--tls-dir", self.tls))


class ExposedPageTest(PageCase):
    def on_machine(self, machine: int, line: str) -> str:
        """The addresses stay those of the page."""
        return super().on_machine(machine, line.replace(":7000", ":PORT")).replace(":PORT", ":7000")

    def test_the_start_of_the_page_admits_no_stranger(self) -> None:
        enter_own_network(self, "10.0.0.1", "10.0.0.2", "10.0.0.3")
        self.make_certificates()
        nodes = [self.spawn(self.start_of(machine)) for machine in (1, 2, 3)]
        self.assertIn("formed cluster orders", self.type(self.init))
        self.assertEqual(self.type("sluice access --cluster $N"), "secure\n")
        self.type("env -u SLUICE_TLS_DIR sluice read --cluster $N --timeout-ms 1000", statuses=(1,))
        self.assertTrue(all(node.running() for node in nodes))

    def test_no_page_starts_a_node_that_is_refused(self) -> None:
        for path in page.ROOT.glob("docs/**/*.md"):
            for line in page.read(str(path)).replace("\\\n", " ").splitlines():
                if line.lstrip().startswith("sluice ") and "--listen 10." in line and "doctor" not in line:
                    self.assertRegex(line, "--tls-dir|--open", path)


if __name__ == "__main__":
    unittest.main()
