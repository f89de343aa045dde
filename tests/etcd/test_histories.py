"""Calls are linearizable, watches are complete and a lock has one holder, while nodes fail."""

from etcd_api import HAS_LEADER, Code
from etcd_case import GROUP, answers, watch_with_leader
from harness.env import wait_until
from harness.network import Network
from history_case import HistoryCase


class FaultCase(HistoryCase):
    def start(self, **options):
        self.etcd_cluster(start=False, snapshot_every="128KiB", **options)
        self.network = Network(self.nodes)
        self.addCleanup(self.network.close)
        self.start_cluster()
        self.start_clients()
        self.wait_for_calls()

    def kill(self, node):
        node.kill()
        self.wait_for_calls(but_not=[node])
        node.start()

    def pause(self, node):
        node.pause()
        self.wait_for_calls(but_not=[node])
        node.resume()

    def isolate(self, node):
        self.network.isolate(node.id)
        self.wait_for_calls(but_not=[node])
        self.network.isolate(None)

    def isolate_until_the_lock_moves(self, node):
        """The old leader's timers run out meanwhile, and it must not end a lease that was renewed."""
        self.network.isolate(node.id)
        self.wait_for_holds(3)
        self.network.isolate(None)

    def kill_all(self, _node):
        for node in self.nodes.values():
            node.kill()
        self.etcd.start()

    def stop(self, node):
        self.assertEqual(node.stop(), 0)
        self.wait_for_calls(but_not=[node])
        node.start()

    def transfer(self, node):
        self.tool("leader", "transfer", "--group", GROUP, "--to", node.id % 3 + 1, check=None)


class HistoryTest(FaultCase):
    def test_the_leader_is_killed_paused_and_cut_off(self):
        self.start()
        for fault in self.kill, self.pause, self.isolate:
            fault(self.leader())
            self.wait_for_calls()
        self.wait_for_holds(1)
        self.check_history()

    def test_a_rolling_restart_under_load(self):
        self.start()
        for node in self.nodes.values():
            self.stop(node)
            self.wait_for_calls()
        self.check_history()

    def test_a_node_without_a_majority_ends_watches_and_serves_only_serializable_reads(self):
        self.etcd_cluster(start=False)
        network = Network(self.nodes)
        self.addCleanup(network.close)
        self.start_cluster()
        node = self.leader()
        client, other = self.connect(node), self.connect(self.nodes[node.id % 3 + 1])
        client.Put(key=b"k", value=b"old")
        strict, patient = watch_with_leader(client, key=b"k"), client.watch(key=b"k")

        network.isolate(node.id)
        self.assert_fails(Code.UNAVAILABLE, "etcdserver: no leader", strict.next)
        wait_until(lambda: answers(other), "the others have a leader")
        other.Put(key=b"k", value=b"new")
        self.assertFalse(answers(client))
        self.assertEqual(client.get(b"k", serializable=True), b"old")
        self.assert_fails(Code.UNAVAILABLE, "etcdserver: no leader", client.Put, key=b"k", metadata=HAS_LEADER)

        network.isolate(None)
        self.assertEqual([event.kv.value for event in patient.events(1)], [b"new"])


class HistoryLongTest(FaultCase):
    def test_random_faults(self):
        self.start()
        faults = [self.kill, self.pause, self.isolate, self.isolate_until_the_lock_moves, self.kill_all, self.stop,
                  self.transfer] * 4
        self.random.shuffle(faults)
        for fault in faults:
            fault(self.leader() if self.random.random() < 0.7 else self.random.choice(self.running()))
            self.wait_for_calls(self.random.randrange(1, 40))
        self.check_history()
