"""Names, writers and checkpoints, with the library and the nodes of either release."""

import json
import os
import subprocess
import sys
import textwrap
import threading
import unittest
from pathlib import Path
from typing import Any

import sluice
from releases import LAST, TODAY, ReleaseCase

from harness.cluster import Cluster
from harness.env import die_with_parent, seconds, wait_until


def records(session: sluice.Session, log: str, after: sluice.Checkpoint = sluice.Checkpoint()) -> list[bytes]:
    return [entry.data for entry in session.replay(log, after)]


class NamedLogsTest(ReleaseCase):
    def setUp(self) -> None:
        super().setUp()
        self.old = self.release(LAST)

    def open(self, cluster: Cluster) -> sluice.Session:
        return self.enterContext(sluice.Session(",".join(cluster.addresses()), timeout=seconds(30)))

    def run_old(self, cluster: Cluster, script: str) -> Any:
        """Runs it with a `session` of the last release's library, and returns its `result`."""
        whole = ("import json, sluice, sys\nwith sluice.Session(sys.argv[1], timeout=30) as session:\n"
                 f"{textwrap.indent(textwrap.dedent(script), ' ')}\nprint(json.dumps(result))")
        folder = Path(self.old).parent
        environment = os.environ | {"PYTHONPATH": str(folder / "python"), "SLUICE_LIBRARY": str(folder / "libsluice.so.0")}
        return json.loads(subprocess.run([sys.executable, "-c", whole, ",".join(cluster.addresses())], env=environment, check=True,
                                         stdout=subprocess.PIPE, timeout=seconds(90)).stdout)

    def run_all(self, cluster: Cluster, program: str) -> None:
        for node in cluster.nodes.values():
            self.change_program(cluster, node, program, [0])

    def move_names(self, cluster: Cluster) -> None:
        self.upgrade(cluster, {})
        self.command(TODAY, cluster, "group", "set", 0, "--no-name", "--cluster-id", cluster.name, "--timeout-ms", 30_000)  # It waits.

    def names(self, program: str, address: str) -> dict[int, str]:
        listed = self.sluice_of(program, "group", "list", "--json", "--timeout-ms", 30_000, "--cluster", address)
        return {row["group"]: row["name"] for row in json.loads(listed) if "name" in row}

    def sluice_of(self, program: str, *words: object) -> str:
        return subprocess.run([program, *map(str, words)], check=True, stdout=subprocess.PIPE, text=True, timeout=seconds(90),
                              preexec_fn=die_with_parent).stdout

    def test_its_programs_go_on_after_the_upgrade(self) -> None:
        cluster = self.cluster_of(self.old, groups=1, shards=2)
        saved = sluice.Checkpoint(*self.run_old(cluster, """
            session.open_group("wal"), session.open_group("plain")
            result = session.writer("wal").append("trimmed").checkpoint
            session.writer("wal").append("one")
            session.trim("wal", result.index + 1)"""))
        self.run_all(cluster, TODAY)
        self.move_names(cluster)
        session = self.open(cluster)
        self.assertEqual(session.logs(), [("plain", 2), ("wal", 1)])
        self.assertRaises(sluice.Trimmed, records, session, "wal")
        session.open_group("acme/wal")
        with session.acquire("wal", "today", lease=60) as writer:
            writer.append("two")
            self.assertEqual(self.run_old(cluster, """
                try: session.writer("wal")
                except sluice.Error as error: result = error.code"""), "conflict")
        new, replayed = self.run_old(cluster, f"""
            session.writer("wal").append("three")
            result = session.open_group("new"), [entry.data.decode() for entry in session.replay("wal", sluice.{saved!r})]""")
        self.assertEqual((replayed, records(session, "wal", saved)), (["one", "two", "three"], [b"one", b"two", b"three"]))
        for address in cluster.addresses():
            self.assertEqual(self.names(self.old, address), {1: "wal", 2: "plain", new: "new"})
        self.command(self.old, cluster, "bench", "--groups", 3, "--rate", 500, "--seconds", 0.3, "--warmup-seconds", 0.1)
        self.assertEqual(records(session, "plain"), [])
        for node in cluster.nodes[1], cluster.nodes[2]:
            node.kill()
        self.assertEqual(len(json.loads(self.sluice_of(self.old, "member", "list", "--json", "--timeout-ms", 30_000, "--cluster",
                                                       cluster.nodes[3].address))["members"]), 3)

    def test_its_copy_stops_at_the_upgrade_and_leaves_the_names_of_the_target(self) -> None:
        source, target = (self.cluster_of(self.old, size=1, groups=1, name=name) for name in ("source", "standby"))
        self.run_old(source, "result = session.append(session.open_group('orders'), 'one')")
        self.run_all(source, TODAY)
        words = ["copy", "--all", "--to", target.addresses()[0], "--to-cluster-id", target.name]
        errors = Path(self.directory, "copy.log")
        with errors.open("wb") as log, subprocess.Popen([self.old, *words, "--follow", "--cluster", source.addresses()[0]], stderr=log,
                                                        stdout=subprocess.DEVNULL, preexec_fn=die_with_parent) as follower:
            try:
                wait_until(lambda: self.names(TODAY, target.addresses()[0]) == {1: "orders"}, "the copy has its name", 60, 0.2)
                self.move_names(source)
                wait_until(lambda: "group 1 stands still" in errors.read_text(), "the copy is refused", 60, 0.2)
                self.command(TODAY, source, "group", "create", "--cluster-id", source.name)
                wait_until(lambda: 3 in self.owners(target), "the copy has looked at the source again", 60, 0.2)
            finally:
                follower.terminate()
        self.command(self.old, source, *words, status=1)
        self.assertEqual(self.names(TODAY, target.addresses()[0]), {1: "orders"})
        self.open(source).append("orders", "two")
        self.command(TODAY, source, *words)
        self.assertEqual(records(self.open(target), "orders"), [b"one", b"two"])
        self.run_all(target, TODAY)
        self.command(TODAY, source, *words)
        self.move_names(target)
        session = self.open(source)
        session.append(session.open_group("acme/wal"), "three")
        self.command(TODAY, source, *words)
        self.assertEqual(self.open(target).logs(), session.logs())
        self.assertEqual(records(self.open(target), "acme/wal"), [b"three"])

    def use_todays_library(self, cluster: Cluster, name: str) -> sluice.Checkpoint:
        """Leaves the log with the record "kept", and returns the checkpoint before it."""
        session = self.open(cluster)
        log = session.open_group(name)
        self.assertEqual(session.logs(name), [(name, log)])
        saved = session.writer(log).append("trimmed").checkpoint
        for _ in range(5):  # More writers than the table of producers remembers.
            writer = session.writer(log)
        later = threading.Timer(0.7, writer.append, ["kept"])
        later.start()
        self.assertEqual([entry.data for entry in session.replay_batch(log, saved, timeout=seconds(30))], [b"kept"])
        later.join()
        session.trim(log, writer.end)
        for call, code in ((lambda: session.acquire(log, "today", wait=0), "version_inactive"), (session.follow, "version_inactive"),
                           (lambda: session.open_group("acme/wal"), "invalid_request")):
            with self.assertRaises(sluice.Error) as refused:
                call()
            self.assertEqual(refused.exception.code, code, refused.exception)
        session.open_group("gone")
        session.delete_group("gone")
        session.close()
        return saved

    def test_todays_library_leaves_the_way_back_open(self) -> None:
        cluster = self.cluster_of(self.old, groups=1, shards=2)
        saved = {"at-old": self.use_todays_library(cluster, "at-old")}
        self.run_all(cluster, TODAY)
        saved["at-new"] = self.use_todays_library(cluster, "at-new")
        for program in self.old, TODAY:
            self.run_all(cluster, program)
            session = self.open(cluster)
            for name, checkpoint in saved.items():
                self.assertEqual(records(session, name, checkpoint), [b"kept"])
                self.assertRaises(sluice.Trimmed, records, session, name)
                self.assertEqual(self.run_old(cluster, f"result = len(list(session.replay({name!r}, sluice.{checkpoint!r})))"), 1)

    def test_its_nodes_keep_the_gaps_of_todays_copy(self) -> None:
        source, target = self.cluster(1, name="source"), self.cluster_of(self.old, size=1, groups=1, name="standby")
        session = self.open(source)
        writer = session.writer(session.open_group("wal"))
        saved = writer.append("trimmed").checkpoint
        session.trim("wal", writer.append("kept").first)
        self.command(TODAY, source, "copy", "--all", "--without", "users,settings,fsync,retention", "--to", target.addresses()[0],
                     "--to-cluster-id", target.name)
        for program in self.old, TODAY:
            self.run_all(target, program)
            session = self.open(target)
            self.assertEqual(records(session, "wal", saved), [b"kept"])
            self.assertRaises(sluice.Trimmed, records, session, "wal")

    def test_its_consumers_pass_over_dropped_offsets(self) -> None:
        cluster = self.cluster(1, groups=3)
        session = self.open(cluster)
        session.append(1, "gone")
        session.append(2, "kept")
        with session.consumer(1, "mail") as consumer:
            consumer.commit(consumer.next())
        session.delete_group(1)
        with self.open(cluster).consumer(2, "other") as consumer:
            consumer.next()
            wait_until(lambda: not session.offsets("mail"), "the offset is gone")
        self.assertEqual(self.run_old(cluster, """
            with session.consumer(2, "mail") as consumer:
                consumer.commit(batch := consumer.next())
            result = len(batch)"""), 1)
        self.assertEqual(list(self.open(cluster).offsets("mail")), [2])


if __name__ == "__main__":
    unittest.main()
