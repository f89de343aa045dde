"""Stores of another log, versions, digests and stopped replicas, through the C interface and the commands."""

import json
import logging
import os
import queue

import sluice
from harness.case import ProcessTest
from harness.env import free_port, wait_until

SMALL = dict(shards=1, pin=False, segment_bytes=8 << 20, busy_poll_us=0, election_timeout_ms=200, heartbeat_ms=20)


class Balance(sluice.StateMachine):
    """`store` stands for its disk. "double" works from version `doubles_from` on."""

    def __init__(self, store=None, doubles_from=2):
        self.store = {} if store is None else store
        self.doubles_from, self.active, self.problems = doubles_from, 0, queue.Queue()

    def value(self):
        return self.store.get("value", 0)

    def open(self):
        return self.store.get("position", sluice.Position())

    def apply(self, entry):
        if entry.data == b"double":
            self.store["value"] = self.value() * (2 if self.active >= self.doubles_from else 1)
        else:
            self.store["value"] = self.value() + int(entry.data)

    def apply_batch(self, entries, after):
        replies = super().apply_batch(entries, after)
        self.store["position"] = after
        return replies

    def freeze(self):
        return str(self.value())

    def snapshot_digest(self):
        return lambda value=self.value(): str(value)

    def restore(self, snapshot, position):
        self.store.update(value=int(snapshot.read()), position=position)

    def clear(self):
        self.store.clear()

    def save_log_id(self, log_id):
        self.store["log_id"] = log_id

    def load_log_id(self):
        return self.store.get("log_id")

    def on_active_version(self, version):
        self.active = version

    def on_replica_stopped(self, problem):
        self.problems.put(problem)


class MachinesTest(ProcessTest):
    def setUp(self):
        super().setUp()
        self.peers = {}
        self.logs = self.enterContext(self.assertLogs("sluice", logging.INFO))

    def start(self, name, folder, size=1):
        peers = self.peers.setdefault(folder, {number: f"127.0.0.1:{free_port()}" for number in range(1, size + 1)})
        self.at = "--cluster", ",".join(peers.values())
        return [self.enterContext(sluice.Node(f"{self.directory}/{folder}{number}", cluster_name=name, listen=address,
                                              node_id=number, peers=peers, groups=2, **SMALL))
                for number, address in peers.items()]

    def restore(self, name):
        self.sluice("restore", self.directory + "/backup", "--cluster-id", name, "--node-id", 1, "--shards", 1,
                    "--segment-bytes", 8 << 20, "--data-dir", f"{self.directory}/{name}1", check=0)
        return self.start(name, name)[0]

    def health(self):
        done = self.sluice("health", *self.at, "--disk-percent-max", 101)
        return done.returncode, done.stdout.decode()

    def test_a_store_of_another_log_is_refused_or_cleared_with_a_warning(self):
        store = {}
        [node] = self.start("orders", "orders")
        node.replicate(0, Balance(store), timeout=60).propose("5")
        [staging], [namesake] = self.start("staging", "staging"), self.start("orders", "empty")
        for host, group, reason in [(node, 1, "group 0 of cluster orders, not to group 1"),
                                    (staging, 0, "not to group 0 of cluster staging"), (namesake, 0, "the same name")]:
            machine = Balance(dict(store))
            replica = host.replicate(group, machine, timeout=60)
            problem = machine.problems.get(timeout=60)
            self.assertRegex(problem, reason + ".*clear_foreign_state")
            self.assertEqual((replica.status().problem, machine.store), (problem, store))
            replica.close()
        self.assertIn("belongs to another log", self.health()[1])

        test, warnings = self, []

        class Watched(Balance):
            def clear(self):
                warnings.append(sum(line.startswith("WARNING") and "clears its state" in line for line in test.logs.output))
                super().clear()

        without_id = Watched({**store, "log_id": None})
        self.assertEqual(staging.replicate(0, without_id, timeout=60).read(Balance.value), 0)
        replica = namesake.replicate(0, Watched(store), timeout=60, clear_foreign_state=True)
        self.assertEqual(replica.read(Balance.value), 0)
        self.assertEqual(warnings, [1, 2], "each warning is in the log before its clear()")

    def test_a_restored_cluster_takes_the_old_store_and_keeps_the_version(self):
        store = {}
        [node] = self.start("orders", "old")
        replica = node.replicate(0, Balance(store), version=2, timeout=60)
        replica.propose("5")
        index = replica.snapshot()
        with sluice.Session(self.at[1], timeout=60) as session:
            session.trim(0, index + 1)
        wait_until(lambda: replica.status().first_index > index, "only the start of the log has the version")
        node.close()
        [node] = self.start("orders", "old")
        replica = node.replicate(0, Balance(store), version=2, timeout=60)
        self.assertEqual(replica.read(lambda machine: machine.active), 2)
        replica.propose("double")
        self.sluice("backup", self.directory + "/backup", *self.at, check=0)
        replica.propose("1")
        node.close()
        node = self.restore("restored")
        old = Balance()
        replica = node.replicate(0, old, version=1, timeout=60)
        self.assertIn("too old", old.problems.get(timeout=60))
        replica.close()
        self.assertIn("older than the active version", self.health()[1])
        self.assertEqual(node.replicate(0, Balance(store), version=2, timeout=60).read(Balance.value), 10)
        self.assertRegex(store["log_id"], "/restored$")
        self.assertRegex("".join(self.logs.output), "replaces its stored state")

    def test_a_backup_keeps_the_version_when_its_marks_expire(self):
        [node] = self.start("orders", "old")
        replica = node.replicate(0, Balance(), version=2, timeout=60)
        replica.propose("5")
        index = replica.snapshot()
        replica.propose("double")
        self.sluice("backup", self.directory + "/backup", *self.at, check=0)
        with sluice.Session(self.at[1], timeout=60) as session:
            session.trim(0, index + 1)
        wait_until(lambda: replica.status().first_index > index, "only the start of the log has the version")
        self.sluice("backup", self.directory + "/backup", *self.at, "--keep-runs", 1, check=0)
        self.assertEqual(self.restore("new").replicate(0, Balance(), version=2, timeout=60).read(Balance.value), 10)

    def test_a_node_judges_a_store_without_waiting_for_its_disk(self):
        store = {}
        [old], [node] = self.start("orders", "old"), self.start("staging", "new")
        old.replicate(0, Balance(store), timeout=60).propose("5")
        old.close()
        mark = self.directory + "/new1/restored"
        os.mkfifo(mark)  # a reader of this file waits for a writer
        self.addCleanup(lambda: os.close(os.open(mark, os.O_RDWR)))
        self.assertEqual(node.replicate(0, Balance(store), timeout=20).read(Balance.value), 0)

    def test_the_commands_name_a_stopped_replica(self):
        [node] = self.start("orders", "node")
        machine = Balance()
        replica = node.replicate(1, machine, timeout=60)
        index = replica.propose("1").index
        wait_until(lambda: self.health()[0] == 0, "the cluster is healthy")
        self.assertIn(b"running", self.sluice("status", "--replicas", *self.at, check=0).stdout)
        self.assertRaises(sluice.Error, replica.propose, "one")
        self.assertIn("ValueError: invalid literal", machine.problems.get(timeout=60))
        self.assertIn("ValueError: invalid literal", replica.status().problem)
        wait_until(lambda: any("has stopped: apply() failed with 1: ValueError" in line for line in self.logs.output),
                   "the notice has the exception")
        code, text = self.health()
        self.assertEqual(code, 3)
        self.assertRegex(text, f"the replica of group 1 on node 1 .* has stopped after index {index}")
        self.assertIn(b"stopped (failed)", self.sluice("status", *self.at, check=0).stdout)
        [status] = json.loads(self.sluice("status", "--json", *self.at, check=0).stdout)
        self.assertEqual(status["replicas"], {"count": 1, "stopped": 1, "differ": 0, "groups": [
            {"group": 1, "state": "stopped", "cause": "failed", "applied_index": index, "version": 0, "active_version": 0}]})

    def test_a_wrong_store_is_found_again_until_it_is_deleted(self):
        nodes = self.start("orders", "node", size=3)
        machines = [Balance(doubles_from=version) for version in (0, 2, 2)]
        wrong, good, _ = [node.replicate(0, machine, timeout=60) for node, machine in zip(nodes, machines)]
        for command in "5", "double":
            good.propose(command)
        wait_until(lambda: wrong.status().problem or not good.snapshot(), "the wrong replica has stopped", pause_s=0.3)
        wrong.close()

        # Nobody calls snapshot() from here on.
        good.propose("1")
        still_wrong = Balance(good.read(lambda machine: {**machine.store, "value": 11}))
        wrong = nodes[0].replicate(0, still_wrong, timeout=60)
        self.assertIn("differs from that of a majority", still_wrong.problems.get(timeout=60))
        wrong.close()
        self.assertIn("differs from that of a majority", self.health()[1])

        self.assertEqual(nodes[0].replicate(0, Balance(), timeout=60).read(Balance.value), 6)
        wait_until(lambda: self.health()[0] == 0, "the difference has ended", pause_s=0.1)

    def test_without_a_majority_a_difference_is_reported_and_stops_nothing(self):
        replicas = [node.replicate(0, Balance(doubles_from=version), timeout=60)
                    for node, version in zip(self.start("orders", "node", size=2), (0, 2))]
        for command in "5", "double":
            replicas[0].propose(command)
        wait_until(lambda: all(replica.status().differs_index for replica in replicas) or not replicas[0].snapshot(),
                   "both replicas know of the difference", pause_s=0.3)
        # During an election, the status is 1.
        code, text = wait_until(lambda: (result := self.health())[0] != 1 and result, "the cluster serves")
        self.assertEqual((code, text.count("differs from another one")), (3, 2), text)
        self.assertEqual([replica.read(Balance.value) for replica in replicas], [10, 5])
