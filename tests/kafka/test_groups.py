"""Consumer groups of kcat, while their members and their coordinator change."""

import os
import struct
import subprocess

from kafka.protocol.admin import DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest
from kafka.protocol.commit import GroupCoordinatorRequest, OffsetCommitRequest, OffsetFetchRequest

from harness.env import die_with_parent, seconds, wait_until
from harness.node import STEADY
from state_case import StateCase

PARTITIONS = 4


class GroupCase(StateCase):
    def setUp(self):
        super().setUp()
        self.consumers, self.values, self.ends = [], [], {}

    def consumer(self, *settings):
        """Its `lines()` are the records that it has printed, and `rebalances()` counts its assignments."""
        path = os.path.join(self.directory, f"consumer{len(self.consumers)}")
        settings = ["auto.offset.reset=earliest", "heartbeat.interval.ms=100",
                    "fetch.wait.max.ms=20", "topic.metadata.refresh.interval.ms=500", *settings]
        with open(path, "wb") as output, open(path + ".log", "wb") as log:
            process = subprocess.Popen(["kcat", "-b", self.bootstrap, "-u", "-E", *(f"-X{one}" for one in settings), "-G", "g", "t"],
                                       stdout=output, stderr=log, preexec_fn=die_with_parent)
        self.addCleanup(lambda: (process.kill(), process.wait()))

        def text(name):
            with open(name) as file:
                return file.read()

        process.lines = lambda: text(path).split()
        process.rebalances = lambda: text(path + ".log").count("rebalanced")
        self.consumers.append(process)
        return process

    def members(self):
        """{member id: the number of its partitions}, or None during a rebalance."""
        _, _, state, _, _, members = self.ask_coordinator(DescribeGroupsRequest[0](["g"]), lambda answer: answer.groups[0][0]).groups[0]
        if state not in ("Stable", "Empty"):
            return None
        # An assignment: version, number of topics, "t", number of partitions.
        return {row[0]: struct.unpack_from(">i", row[4], 9)[0] if any(row[4][2:6]) else 0 for row in members}

    def wait_for_shares(self, *shares):
        def reached():
            members = self.members()
            return [members] if members is not None and tuple(members.values()) == shares else None

        return wait_until(reached, f"the members have {shares} partitions", 60)[0]

    def produce_round(self, name):
        """Returns when each record so far was printed. None may be printed twice."""
        for partition in range(PARTITIONS):
            self.values.append(f"{name}{partition}")
            self.ends["t", partition] = self.produce("t", self.values[-1:], partition, idempotent=True) + 1

        def printed():
            return sorted(line for consumer in self.consumers for line in consumer.lines())

        wait_until(lambda: set(printed()) == set(self.values), f"round {name} is printed", 60)
        self.assertEqual(printed(), self.values)

    def stop(self, consumer):
        """It commits. A dynamic member also leaves."""
        consumer.terminate()
        self.assertEqual(consumer.wait(seconds(30)), 0)

    def share_and_fail_over(self, assignor):
        # kcat sends LeaveGroup once. If an election loses it, each new coordinator waits a whole session for the member.
        self.kafka_cluster(3, **STEADY)
        self.create_topic("t", PARTITIONS)
        first = self.consumer(f"partition.assignment.strategy={assignor}")
        self.wait_for_shares(PARTITIONS)
        second = self.consumer(f"partition.assignment.strategy={assignor}")
        members = self.wait_for_shares(2, 2)
        self.produce_round("a")
        self.assertEqual(self.ask_coordinator(DeleteGroupsRequest[0](["g"]), lambda answer: answer.results[0][1]).results[0][1], 68)
        wait_until(lambda: sum((self.ask(ListGroupsRequest[1](), node).groups for node in self.listening()), []) == [("g", "consumer")],
                   "exactly one node lists the group")

        rebalances = second.rebalances()
        self.commit("other", "t", 7)
        self.coordinator().kill()
        self.assertEqual(self.committed("other"), {("t", 0): 7})
        self.produce_round("b")
        self.assertEqual((self.members(), second.rebalances()), (members, rebalances))

        self.stop(first)
        self.wait_for_shares(PARTITIONS)
        self.produce_round("c")
        self.stop(second)
        self.assertEqual((self.committed("g"), self.members()), (self.ends, {}))


class GroupsTest(GroupCase):
    def test_cooperative_members_share_a_topic_and_outlive_their_coordinator(self):
        self.share_and_fail_over("cooperative-sticky")

    def test_without_a_coordinator_a_fetch_of_offsets_gets_the_error_that_all_clients_retry(self):
        node = self.kafka_cluster(3, start=False).nodes[1]
        node.start()
        answer = self.ask(OffsetFetchRequest[2]("g", [("t", [0])]), node)
        self.assertEqual((answer.error_code, answer.topics[0][1][0][3]), (16, 16))


class GroupsLongTest(GroupCase):
    def test_a_static_member_restarts_unnoticed_and_expires_later(self):
        self.kafka_cluster(1)
        self.create_topic("t", PARTITIONS)
        steady = self.consumer("group.instance.id=a")
        restarts = self.consumer("group.instance.id=b")
        members = self.wait_for_shares(2, 2)
        self.produce_round("a")
        rebalances = steady.rebalances()
        self.stop(restarts)
        again = self.consumer("group.instance.id=b", "session.timeout.ms=3000")
        self.produce_round("b")
        self.assertEqual(steady.rebalances(), rebalances)
        self.assertEqual(len(self.members().keys() & members.keys()), 1)
        self.stop(again)
        self.produce_round("c")

    def test_eager_members_share_a_topic_and_outlive_their_coordinator(self):
        self.share_and_fail_over("range")

    def test_clean_stops_log_no_error(self):
        """The replica of the state stops before the listener does, which must not take that for a failure."""
        nodes = self.kafka_cluster(3, shards=1).nodes
        self.create_topic("t", 12)
        for node in list(nodes.values()) * 6:
            self.assertEqual(node.stop(), 0)
            self.assertNotIn(" error ", node.log())
            node.start()
            self.wait_for_brokers(node, 3)

    def test_a_node_without_a_majority_sends_its_clients_away(self):
        nodes = self.kafka_cluster(3).nodes
        nodes[2].kill()
        nodes[3].kill()
        wait_until(lambda: self.ask_once(nodes[1], lambda client: client.ask(GroupCoordinatorRequest[0]("g"))) is None,
                   "the node closes the connection")

    def test_a_deposed_coordinator_overwrites_no_commit(self):
        self.kafka_cluster(3)
        self.create_topic("t")
        for offset in range(10, 60, 10):
            old = self.coordinator()
            late = self.connect(old)
            late.metadata([])
            old.pause()
            late.send(OffsetCommitRequest[2]("g", -1, "", -1, [("t", [(0, 1, "")])]))
            listener = old.options.pop("kafka")  # so the test does not ask it
            self.commit("g", "t", offset)
            old.resume()
            old.options["kafka"] = listener
            # The node may lead again by now. Then the commit is a legal seek.
            stored = 1 if late.receive().topics[0][1][0][1] == 0 else offset
            self.assertEqual(self.committed("g"), {("t", 0): stored})
