"""`sluice consumer` with the consumer groups of Kafka's clients."""

import json
import subprocess

from harness.env import die_with_parent, seconds, wait_until
from state_case import StateCase


class ConsumerCommandTest(StateCase):
    def described(self, name):
        return json.loads(self.tool("consumer", "describe", name, "--json"))

    def test_it_shows_moves_and_forgets_a_consumer_group(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        first = self.produce("t", "abcdef")
        self.commit("g", "t", first + 2)
        self.commit("other", "t", first)
        self.assertEqual([self.described("g")[key] for key in ("kind", "lag_entries")], ["kafka", 4])
        self.assertRegex(self.tool("consumer", "list"), r"\nother +kafka")

        # The ends of the log are no offsets of records: a retention follows the last one, and a trim rounds down.
        self.change("topic", "configure", "t", "--set", "retention.ms=-1")
        self.change("topic", "trim", "t", "--before", first + 1)
        for place, offset in (("end", first + 6), ("first", first + 1)):
            self.change("consumer", "seek", "g", "--to", place)
            self.assertEqual(self.committed("g"), {("t", 0): offset})

        member = subprocess.Popen(["kcat", "-b", self.bootstrap, "-q", "-u", "-G", "g", "t"], stdout=subprocess.PIPE,
                                  preexec_fn=die_with_parent)
        self.addCleanup(lambda: (member.kill(), member.communicate()))
        wait_until(lambda: self.described("g")["logs"][0]["owner"], "the member has the partition", 60)
        self.assertEqual(member.stdout.readline(), b"b\n")
        self.assertIn("has members", self.failure("consumer", "seek", "g", "--to", "first"))
        self.assertIn("has members", self.failure("consumer", "forget", "g"))
        wait_until(lambda: "other is forgotten" in self.change("consumer", "forget", "--idle", "1s"), "the idle group goes")
        member.terminate()
        member.wait(seconds(30))
        wait_until(lambda: not self.described("g")["logs"][0]["owner"], "the empty group is stored")
        self.change("consumer", "forget", "g")
        self.assertEqual((self.committed("g"), self.committed("other")), ({}, {}))

        self.change("consumer", "seek", "new", "--offsets-group", self.state_group(), "--group", self.group_of("t"), "--to", "end")
        self.assertEqual(self.committed("new"), {("t", 0): first + 6})

    def test_a_native_consumer_keeps_no_offsets_in_an_empty_partition(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        wait_until(lambda: json.loads(self.tool("group", "describe", self.group_of("t"), "--json")).get("owner"), "it is recorded")
        seek = "consumer", "seek", "mail", "--group", 0, "--to", "first"
        self.assertIn("has another owner", self.failure(*seek, "--offsets-group", self.group_of("t")))
        self.assertEqual(self.tool("read", "--group", self.group_of("t")), "")
