"""Kafka's transactions in a cluster of release 0.4.0: KIP-890 and the new limits wait for `sluice upgrade`."""

import contextlib
import sys
from pathlib import Path

from releases import TODAY, ReleaseCase, wait_until  # first: it finds the harness
from harness.env import free_port

sys.path.append(str(Path(__file__).resolve().parents[1] / "kafka"))
from raw_client import RawClient  # noqa: E402
from raw_producer import RawProducer  # noqa: E402
from raw_transactions import EndTxn5, InitProducerId, error_of, features_of, read_committed  # noqa: E402

PLACE = ("t", 0)


class MixedTransactionsTest(ReleaseCase):
    def test_nodes_of_0_4_0_follow_and_come_back_until_the_upgrade(self):
        old = self.release("0.4.0")
        cluster = self.cluster(start=False, segment_bytes=12 << 20, shards=1)
        ports = {number: free_port() for number in cluster.nodes}
        for node in cluster.nodes.values():
            node.command, node.options["kafka"] = "kafka", f"127.0.0.1:{ports[node.id]}"
        self.found(cluster, old)
        named = "--cluster-id", cluster.name

        def wait_for_listener(node):
            wait_until(lambda: "the cluster allows the new format" in node.log().rsplit("--- node ", 1)[1], "the listener serves", 60)

        def switch(program, *numbers):
            for node in map(cluster.nodes.get, numbers):
                self.assertEqual(node.stop(), 0)
                node.binary = program
                node.start()
                wait_for_listener(node)

        def ask(port, question):
            with contextlib.closing(RawClient(port)) as client:
                return question(client)

        def health():
            done = self.sluice("health", "--cluster", ",".join(cluster.addresses()))
            return done.returncode, (done.stdout + done.stderr).decode()

        def connect(ends_epochs):
            producer = RawProducer(list(ports.values()), "p", ends_epochs)
            self.addCleanup(producer.start_over)
            return producer

        def commit(producer, value):
            producer.write({PLACE: producer.requests.batch(PLACE, value)})
            producer.end(True)

        for node in cluster.nodes.values():
            wait_for_listener(node)
        self.command(old, cluster, "topic", "create", "t", *named)
        switch(TODAY, 1, 2, 3)
        producer = connect(ends_epochs=False)
        commit(producer, "before")
        self.assertEqual(producer.decide(EndTxn5("p", *producer.requests.life, True))[2:], (-1, -1), "the epoch goes on")
        self.assertEqual([ask(port, features_of) for port in ports.values()], [()] * 3)

        def add_ids(count=100, turns=805):
            producer.start_over()
            with contextlib.ExitStack() as stack:
                links = [stack.enter_context(contextlib.closing(RawClient(producer.port_of(None)))) for _ in range(count)]
                for number, link in enumerate(links):
                    link.send(*(InitProducerId(f"{number}-{turn}", 1000) for turn in range(turns)))
                return {error_of(link.receive()) for link in links for _ in range(turns)} == {0}

        def repeat(action):
            with contextlib.suppress(OSError):
                return action()

        wait_until(lambda: repeat(add_ids), "the state has 80,000 ids", 200)
        wait_until(lambda: (now := health())[0] == 0 and "transactional ids use 80 % of their limit" in now[1], "health warns", 60)

        switch(old, 1, 2)
        commit(producer, "mixed")
        switch(TODAY, 1, 2)
        wait_until(lambda: self.sluice("upgrade", "--cluster", ",".join(cluster.addresses()), *named).returncode == 0
                   and all(ask(port, features_of) for port in ports.values()), "it is upgraded", 60, 0.5)
        wait_until(lambda: (now := health())[0] == 0 and "limit" not in now[1], "the warning has ended", 60)
        commit(producer, "upgraded")
        commit(connect(ends_epochs=True), "new")
        wait_until(lambda: ["before", "mixed", "upgraded", "new"] in
                   [list((ask(port, lambda client: read_committed(client, PLACE)) or {}).values()) for port in ports.values()],
                   "all commits are read", 60)
