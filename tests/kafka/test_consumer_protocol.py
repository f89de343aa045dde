"""Consumer groups under KIP-848."""

import json
import os
import signal
import subprocess

from kafka.protocol.admin import DescribeGroupsRequest

from client_process import PROGRAMS
from harness.env import die_with_parent, free_port, seconds, wait_until
from harness.node import STEADY
from heartbeats import FindCoordinator, ListGroups, OffsetFetch, commit_error, commit_request, join_request
from history_case import HistoryCase
from test_access import AccessCase
from test_restore import RestoreCase

TOPIC_FORBIDDEN, STALE_MEMBER_EPOCH = 29, 113


class ConsumerProtocolTest(RestoreCase):
    def test_a_member_outlasts_a_restart_and_commands_and_metrics_show_it(self):
        node = self.kafka_cluster(1, command="kafka", kafka_session_timeout_ms=600_000,
                                  metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", 2)
        offset = self.produce("t", "abc") + 1
        joined = self.ask_coordinator(join_request("g", "m", [], "[s-u]"), lambda answer: answer.error)
        self.assertEqual((joined.error, joined.partitions), (0, [[0, 1]]))
        self.assertEqual([commit_error(self.ask_coordinator(commit_request("g", "m", epoch, "t", offset), commit_error))
                          for epoch in (joined.epoch, joined.epoch + 1)], [0, STALE_MEMBER_EPOCH])
        node.kill()
        node.start()

        offsets = self.ask_coordinator(OffsetFetch([("g", "m", joined.epoch, None), ("none", None, -1, None)], False),
                                       lambda answer: answer[1][0][2])
        self.assertEqual(offsets[1], [("g", [("t", [(0, offset, -1, "", 0)])], 0), ("none", [], 0)])
        self.assertEqual([row[:5] for row in self.ask(FindCoordinator(0, ["g", "h"]))[1]],
                         [(name, 1, "127.0.0.1", node.kafka_port, 0) for name in "gh"])
        self.assertEqual(self.ask_coordinator(ListGroups([], ["consumer"]), lambda answer: answer[1])[2],
                         [("g", "consumer", "Stable", "consumer")])
        old = self.ask_coordinator(DescribeGroupsRequest[0](["g"]), lambda answer: answer.groups[0][0]).groups[0]
        self.assertEqual((old[2], [member[0] for member in old[5]]), ("Stable", ["m"]))
        logs = json.loads(self.tool("consumer", "describe", "g", "--json"))["logs"]
        self.assertEqual([(log["owner"], log["end"]) for log in logs], [("127.0.0.1/m", 3), ("127.0.0.1/m", 0)])
        self.assertIn("has members", self.failure("consumer", "forget", "g"))
        wait_until(lambda: 'sluice_kafka_consumer_members{group="g"} 1' in self.page(node, "/metrics"), "the metrics count it")


class ConsumerRightsLongTest(AccessCase):
    def test_a_pattern_leaves_out_a_forbidden_topic_and_its_name_is_refused(self):
        self.secure_node()
        self.admin("user", "grant", "anna", "--rights", "read", "--on-consumer-groups", "g,h")
        anna = self.anna()

        def join(*arguments):
            return wait_until(lambda: (answer := anna.ask(join_request(*arguments))).error not in (14, 15, 16) and answer, "an answer")

        self.assertEqual(join("g", "m", [], ".*").partitions, [[0]])
        self.assertEqual(join("h", "m", ["orders", "wages"]).error, TOPIC_FORBIDDEN)
        self.wait_for_audit(event="kafka_consume", user="anna", outcome="forbidden", detail="wages")


class ConsumerProtocolLongTest(HistoryCase, RestoreCase):
    def setUp(self):
        super().setUp()
        self.python = self.installed("confluent/bin/python")
        self.program = [self.python, PROGRAMS / "confluent.py"]

    def start_member(self, protocol, group):
        return self.start_consumer(self.program, {"group.protocol": protocol}, group)

    def owners(self, group):
        return [log["owner"] for log in json.loads(self.tool("consumer", "describe", group, "--json"))["logs"]]

    def test_both_protocols_outlive_their_coordinator_and_a_killed_member(self):
        self.kafka_cluster(kafka_session_timeout_ms=int(seconds(15) * 1000))
        self.add_topic("orders", 4)
        self.start_producer(self.program, {"enable.idempotence": True}, idempotent=True)
        first, second = (self.start_member("consumer", "new") for _ in range(2))
        self.start_member("classic", "old")
        self.load_until(lambda: all(member.count for member in self.members), "all members get records")
        self.load_until_all_is_served()

        def assignments():
            return [read.consumer for read in self.seen.reads[:] if read.group == "new" and read.place is None]

        before = assignments(), self.owners("new")
        node = self.find_coordinator()
        node.kill()
        self.load_until_all_is_served()
        node.spawn()
        self.load_until(node.ready, f"node {node.id} listens")
        wait_until(lambda: self.offsets_of(self.find_coordinator(), "new"), "the new coordinator serves", 60)
        self.members.remove(first)
        self.assertEqual((assignments(), self.owners("new")), before)
        first.kill()
        self.load_until_all_is_served()
        self.assertEqual(len(set(self.owners("new"))), 1)

        second.finish()
        self.members.remove(second)
        self.load_until(lambda: not any(self.owners("new")), "the group is empty")
        self.start_member("classic", "new")
        self.load_until_all_is_served()
        self.check_history()

    def test_patterns_static_members_changes_of_topics_and_the_admin_client(self):
        self.kafka_cluster(1, kafka_session_timeout_ms=int(seconds(9) * 1000), **STEADY)
        done = subprocess.run([self.python, PROGRAMS / "consumer_protocol.py", self.bootstrap], capture_output=True, text=True,
                              timeout=seconds(300), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_running_member_skips_nothing_after_a_restore(self):
        port = self.kafka_cluster(1).nodes[1].kafka_port
        self.add_topic("t", 1)
        member = self.start_member("consumer", "g")
        end = self.produce("t", "abc") + 3
        wait_until(lambda: self.committed("g") == {("t", 0): end}, "the member commits", 60)
        store = os.path.join(self.directory, "backup")
        self.tool("backup", store)
        self.produce("t", "lost")
        wait_until(lambda: member.count == 7, "the member reads", 60)
        member.process.send_signal(signal.SIGSTOP)  # so the producer is back first

        node = self.restore(store, "restored")
        self.produce("t", "UVWXYZ")
        node.kill()
        node.kafka_port, node.options["kafka"] = port, f"127.0.0.1:{port}"
        node.start()
        member.process.send_signal(signal.SIGCONT)
        wait_until(lambda: {read.value for read in self.seen.reads[:]} >= set("UVWXYZ"), "the member gets all new records", 60)
