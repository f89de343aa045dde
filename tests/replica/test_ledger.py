"""Replicas in real processes, killed under load: ledger.cc and the example engine/examples/map.cc.

SLUICE_STATE_BYTES=1000000000 runs the lost disk with a state of that size.
"""

import os
import re
import signal
import subprocess
from pathlib import Path

from harness.case import ProcessTest
from harness.cluster import Cluster
from harness.env import TIME_FACTOR, die_with_parent, free_port, seconds, wait_until
from harness.node import Node

LEDGER = os.environ["SLUICE_LEDGER"]
MAP = os.environ["SLUICE_MAP"]
STATE_BYTES = int(os.environ.get("SLUICE_STATE_BYTES", 64_000_000))
PATIENCE_S = 60 + STATE_BYTES / 2_000_000


def journal(node: Node, kind: str) -> list[list[str]]:
    path = Path(node.directory + ".journal")
    lines = path.read_text().split("\n")[:-1] if path.exists() else []
    return [line.split()[1:] for line in lines if line.startswith(kind + " ")]


def files(node: Node, pattern: str) -> list[Path]:
    return list(Path(node.directory, "snapshots").glob(pattern))


def await_more(node: Node, kind: str, count: int = 1) -> None:
    wanted = len(journal(node, kind)) + count
    wait_until(lambda: len(journal(node, kind)) >= wanted, f"{kind} on node {node.id}", PATIENCE_S, 0.1)


def await_notice(node: Node, event: str) -> None:
    """Notices have a thread of their own, so later replies can be in the journal before them."""
    wait_until(lambda: journal(node, event), f"{event} on node {node.id}", PATIENCE_S)


def await_trim(cluster: Cluster, beyond: int = 100) -> int:
    """Waits until the logs of all running nodes begin beyond an index. Returns where the longest one ends."""
    def end_of_logs() -> int:
        logs = cluster.group_status().values()
        trimmed = sum(log["first_index"] > beyond for log in logs)
        running = sum(node.running() for node in cluster.nodes.values())
        return max(log["last_index"] for log in logs) if logs and trimmed == running else 0

    return int(wait_until(end_of_logs, f"a trim beyond {beyond}", PATIENCE_S))


class LedgerTest(ProcessTest):
    def ledgers(self, size: int = 3, plain: tuple[int, ...] = (), **options: int) -> Cluster:
        cluster = self.cluster(size, start=False)
        self.nodes = list(cluster.nodes.values())
        for node in (node for node in self.nodes if node.id not in plain):
            node.binary = LEDGER
            node.options.update({name.replace("_", "-"): value for name, value in options.items()})
        return cluster.start()

    def change_members(self, cluster: Cluster, *change: object) -> None:
        self.sluice("member", *change, "--cluster", self.nodes[0].address, "--cluster-id", cluster.name,
                    "--timeout-ms", int(PATIENCE_S * 1000), check=0, timeout_s=2 * PATIENCE_S)

    def check_journals(self) -> None:
        """A reply counts the commands and hashes them. A lost command would give its count away."""
        counts = [count for node in self.nodes for count, _ in journal(node, "reply")]
        self.assertGreater(len(counts), 0)
        self.assertEqual(len(counts), len(set(counts)))
        hashes: dict[str, str] = {}
        for node in self.nodes:
            for count, value in journal(node, "reply") + journal(node, "state") + journal(node, "restored"):
                self.assertEqual(hashes.setdefault(count, value), value, f"node {node.id} at {count}")

    def test_kills_lose_nothing_in_memory_or_on_disk(self) -> None:
        cluster = self.ledgers(ballast_bytes=300_000)
        self.nodes[0].options["stores"] = 1
        for victims in ([1], None, [1, 2, 3]):
            await_more(self.nodes[2], "snapshot_taken", 2)
            killed = [cluster.nodes[i] for i in victims or [cluster.wait_for_leader()]]
            for step in (Node.kill, Node.start):
                for node in killed:
                    step(node)
            for node in self.nodes:
                await_more(node, "reply", 16)
        self.check_journals()

    def test_a_kill_at_each_step_of_a_snapshot(self) -> None:
        self.ledgers(1, ballast_bytes=300_000, snapshot_every=4096)
        node = self.nodes[0]
        await_more(node, "snapshot_taken", 2)
        node.kill()
        for step in range(1, 8):
            node.options["die-at-step"] = step
            node.spawn()
            self.assertEqual(node.process.wait(seconds(PATIENCE_S)), -signal.SIGKILL)
        del node.options["die-at-step"]
        node.start()
        await_more(node, "snapshot_taken", 2)
        self.assertEqual({call for call, in journal(node, "dies")}, {"rename", "fsync", "fdatasync"})
        self.assertEqual(journal(node, "snapshot_rejected"), [])
        wait_until(lambda: len(files(node, "*")) == 2, "a snapshot and the room for the next one")
        self.check_journals()

    def test_a_kill_at_each_step_of_a_download(self) -> None:
        cluster = self.ledgers(ballast_bytes=600_000, snapshot_every=4096)
        node = self.nodes[2]
        await_more(node, "reply")
        node.kill()
        restores = len(journal(node, "restored"))
        for step in range(1, 5):
            # The others delete all entries that it has.
            await_trim(cluster, await_trim(cluster, 0) + 1)
            node.options["die-at-step"] = step
            node.spawn()
            self.assertEqual(node.process.wait(seconds(PATIENCE_S)), -signal.SIGKILL)
        self.assertEqual(len(journal(node, "restored")), restores, "no download came to its end")
        del node.options["die-at-step"]
        node.start()
        await_more(node, "reply", 16)
        self.assertGreater(len(journal(node, "restored")), restores)
        self.assertEqual(journal(node, "snapshot_rejected"), [])
        self.check_journals()

    def test_a_damaged_snapshot_comes_back_from_a_plain_node(self) -> None:
        cluster = self.ledgers(plain=(2, 3), ballast_bytes=600_000, snapshot_every=4096)
        node = self.nodes[0]
        # A kill can undo a trim that a node shows, and then it needs no snapshot. A later snapshot counts only
        # when the log before it is durable.
        await_trim(cluster, await_trim(cluster) + 1)
        node.kill()
        for path in files(node, "*.snapshot"):
            with path.open("r+b") as file:
                file.seek(400_000)
                file.write(b"rot")
        node.start()
        await_more(node, "reply")
        self.assertTrue(journal(node, "restored"))
        await_notice(node, "snapshot_rejected")
        await_notice(node, "snapshot_fetched")
        self.check_journals()

    def test_a_snapshot_goes_to_nodes_with_other_numbers_of_threads_and_comes_back(self) -> None:
        cluster = self.cluster(start=False, disk_reserve_bytes=1 << 20)
        self.nodes = list(cluster.nodes.values())
        for each in self.nodes:
            each.options["shards"] = each.id
        node = self.nodes[0]
        node.binary = LEDGER
        node.options.update({"ballast-bytes": 600_000, "snapshot-every": 4096})
        cluster.start()
        await_trim(cluster, await_trim(cluster) + 1)
        node.kill()
        for path in files(node, "*.snapshot"):
            path.unlink()
        node.start()
        await_notice(node, "snapshot_fetched")
        await_more(node, "reply")
        self.check_journals()

    def test_a_replica_without_its_disk_returns_while_writes_go_on(self) -> None:
        cluster = self.ledgers(ballast_bytes=STATE_BYTES, snapshot_every=1 << 30)
        await_more(self.nodes[0], "reply")
        self.nodes[0].kill()
        self.nodes[0].options["snapshot-after"] = 128
        self.nodes[0].start()
        await_trim(cluster)
        lost = cluster.nodes[3]
        cluster.forget(3)
        options = {name: value for name, value in lost.options.items() if name not in ("node-id", "peer")}
        directory = lost.directory + "-new"
        new = cluster.nodes[4] = Node(4, lost.port, directory, directory + ".log", {
            **options, "data-dir": directory, "join": self.nodes[0].address,
            "catch-up-bytes-per-s-min": max(STATE_BYTES // 4, 1 << 20)})
        new.binary = LEDGER
        self.nodes.append(new)
        new.start()
        # The checksums at the end of the file come with the first piece.
        wait_until(lambda: any(path.stat().st_size > STATE_BYTES for path in files(new, "*.part")),
                   "a part of the snapshot", PATIENCE_S)
        new.kill()
        new.options["catch-up-bytes-per-s-min"] = 128 << 20
        await_more(self.nodes[0], "reply")
        new.start()
        self.change_members(cluster, "replace", 3, "--by", 4)
        self.nodes[0].kill()
        await_more(new, "reply", 64)
        self.assertTrue(journal(new, "restored"))
        await_notice(new, "snapshot_resumed")
        for node in (self.nodes[1], new):
            peak_kib = Path(f"/proc/{node.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]
            print(f"node {node.id}: at most {peak_kib} KiB of memory")
            if TIME_FACTOR == 1:  # a sanitizer keeps freed memory
                self.assertLess(int(peak_kib), 48 << 10)
        self.check_journals()

    def test_a_slow_learner_gets_its_vote_while_snapshots_follow_each_other(self) -> None:
        cluster = self.ledgers(1, ballast_bytes=1_500_000, snapshot_every=4096)
        await_more(self.nodes[0], "snapshot_taken", 3)
        cluster.options["catch-up-bytes-per-s-min"] = 1 << 20
        learner = cluster.join()
        self.change_members(cluster, "promote", learner.id)
        self.assertTrue(files(learner, "*.snapshot"))

    def test_an_operator_hears_that_a_learner_waits_for_a_snapshot(self) -> None:
        cluster = self.ledgers(1, ballast_bytes=60_000_000, snapshot_every=1 << 30, snapshot_after=128)
        await_trim(cluster)
        cluster.options["catch-up-bytes-per-s-min"] = 1 << 20
        promote = ("member", "promote", cluster.join().id, "--cluster", self.nodes[0].address,
                   "--cluster-id", cluster.name, "--timeout-ms", 1000)
        wait_until(lambda: re.search(b"has not ended: .* snapshot", self.sluice(*promote, check=1).stderr),
                   "the reason", PATIENCE_S)

    def test_the_last_copy_of_a_snapshot_is_not_given_up(self) -> None:
        cluster = self.ledgers(1, snapshot_every=1 << 30, snapshot_after=128)
        node = self.nodes[0]
        wait_until(lambda: cluster.group_status().get(1, {}).get("first_index", 0) > 100
                   and len(files(node, "*.snapshot")) == 1, "a trim", PATIENCE_S)
        await_more(node, "reply", 16)
        node.kill()
        path, = files(node, "*.snapshot")
        good = path.read_bytes()
        path.write_bytes(good[:4096] + b"rot" + good[4099:])
        node.start()
        await_notice(node, "snapshot_failed")
        path.write_bytes(good)
        await_more(node, "reply")
        self.check_journals()

    def test_the_map_example_keeps_what_it_acknowledged(self) -> None:
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]

        def start(i: int) -> subprocess.Popen[str]:
            process = self.enterContext(subprocess.Popen(
                [MAP, str(i + 1), f"{self.directory}/{i}", *addresses], text=True, bufsize=1,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent))
            self.addCleanup(process.kill)
            return process

        def ask(i: int, line: str) -> str:
            print(line, file=maps[i].stdin)
            return maps[i].stdout.readline().strip()

        maps = [start(i) for i in range(3)]
        wait_until(lambda: ask(0, "first=1").startswith("was"), "a cluster", PATIENCE_S)
        for victim in range(3):
            writer = maps[victim - 1]
            keys = [f"{victim}.{number}" for number in range(15)]
            print("\n".join(f"{key}=v{key}" for key in keys), file=writer.stdin)
            answers = [writer.stdout.readline()]
            maps[victim].kill()
            answers += [writer.stdout.readline() for _ in keys[1:]]
            self.assertEqual(set(answers), {"was \n"})
            maps[victim].wait()
            maps[victim] = start(victim)
            self.assertEqual([ask(victim, key) for key in keys], [f"is v{key}" for key in keys])
