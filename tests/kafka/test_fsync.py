"""flush.messages and flush.ms, and transactions while the fsync policy changes."""

import json
import os
import subprocess

from kafka.protocol.admin import AlterConfigsRequest, CreatePartitionsRequest, DescribeConfigsRequest

from flexible import flexible
from harness.env import BINARY, die_with_parent, seconds, wait_until
from raw_transactions import InitProducerId, error_of
from state_case import IncrementalAlterConfigs
from transaction_case import CONCURRENT, A, B, TransactionCase

POLICY_VIOLATION, ID_FORBIDDEN = 44, 53
SET, DELETE = 0, 1
SAFE = ("safe", 0)
DescribeConfigs = flexible(32, 4, ([("b", "text", ["text"])], "?", "?"),
                           ("i", [("h", "text", "b", "text", [("text", "text", "?", "b", "?", [("text", "text", "b")], "b", "text")])]))


class FsyncCase(TransactionCase):
    def start_weak(self, size=1):
        self.start(size, before=lambda: [node.options.update(fsync="never") for node in self.nodes.values()])

    def demanding(self):
        """The groups that have a demand of their own."""
        return {row["group"] for row in json.loads(self.tool("group", "list", "--json")) if row.get("fsync_source") == "group"}

    def logs(self, topic):
        return {partition["group"] for partition in self.topic(topic)["partitions"]}

    def alter(self, topic, how, value=None):
        answer = self.ask(IncrementalAlterConfigs([(2, topic, [("flush.messages", how, value)])], False))
        self.assertEqual(answer.results[0][:2], (0, None))

    def transact_with_kcat(self, topic, value, check=0):
        done = self.kcat("-P", "-t", topic, "-p", 0, "-X", "transactional.id=kcat", stdin=f"{value}\n".encode(), check=check)
        return done.stderr.decode()

    def config(self, *arguments, check=0):
        """Returns its standard error."""
        return self.sluice(*self.config_line(*arguments), check=check, timeout_s=90).stderr.decode()

    def config_line(self, *arguments):
        return ["config", *arguments, "--cluster", ",".join(self.kafka.addresses()), "--cluster-id", self.kafka.name]


class FlushMessagesTest(FsyncCase):
    def test_each_way_to_set_it_makes_the_partitions_demand_always_before_it_returns(self):
        self.start_weak()
        self.create_topic("other", flush_messages=2**63 - 1, flush_ms=2**63 - 1)  # Kafka's defaults
        self.assertEqual(self.demanding(), set())
        self.create_topic("created", 2, flush_messages=1)
        self.change("topic", "create", "by.command", "--set", "flush.messages=1", "--topic-format=old")
        self.assertEqual(self.ask(CreatePartitionsRequest[0]([("created", (3, None))], 30_000, False)).topic_errors[0][1], 0)
        self.change("topic", "grow", "by.command", "--partitions=2")
        for name in "altered", "replaced", "configured":
            self.create_topic(name)
        self.alter("altered", SET, "1")
        self.assertEqual(self.ask(AlterConfigsRequest[0]([(2, "replaced", [("flush.messages", "1")])], False)).resources[0][0], 0)
        self.change("topic", "configure", "configured", "--set", "flush.messages=1")
        demanding = self.demanding()
        wanted = [log for name in ("created", "by.command", "altered", "replaced", "configured") for log in self.logs(name)]
        self.assertEqual((len(wanted), demanding), (8, {*wanted, self.state_group()}))
        self.assertEqual(self.produce("created", "ab", partition=2), 0)
        self.produce("by.command", "ab", idempotent=True)
        self.assertEqual(self.consume("by.command"), ["a", "b"])

        self.assertIn("flush.messages=1 (fsync always)\n", self.tool("topic", "describe", "created"))
        self.assertEqual(self.ask(DescribeConfigsRequest[0]([(2, "created", ["flush.messages"])])).resources[0][4][0][1], "1")

    def test_any_other_limit_of_flushes_makes_the_partitions_demand_always_too(self):
        self.start_weak()
        self.create_topic("timed", flush_ms=1000)
        self.alter("t", SET, "10000")
        self.assertEqual(self.demanding(), {*self.logs("timed"), *self.logs("t"), self.state_group()})
        self.assertEqual(self.produce("timed", "ab"), 0)
        self.assertIn("flush.ms=1000 (fsync always)\n", self.tool("topic", "describe", "timed"))
        rows = self.ask(DescribeConfigs([(2, "timed", ["flush.ms"])], False, True))[1][0][4]
        self.assertIn("only from the disks of a majority", rows[0][-1])
        self.assertIn("Policy violation", self.transact_with_kcat("t", "refused", check=1))
        self.alter("t", DELETE)
        wait_until(lambda: not self.logs("t") & self.demanding(), "the demands end", 60, 0.2)

    def test_its_removal_waits_for_transactions_and_leaves_an_operators_demand_alone(self):
        self.start_weak()
        self.create_topic("own")
        self.create_topic("idle", flush_messages=1)
        self.change("group", "set", self.group_of("own"), "--fsync", "always")
        self.alter("t", SET, "1")
        producer = self.producer()
        self.write(producer, A, "open")
        for name in "t", "own", "idle":
            self.alter(name, DELETE)
        self.restart(self.nodes[1])
        self.coordinator()
        wait_until(lambda: not self.logs("idle") & self.demanding(), "the idle topic's demand ends", 60, 0.2)
        self.assertLessEqual(self.logs("t"), self.demanding())
        self.assertEqual(error_of(self.answer_to(producer.add(B))), POLICY_VIOLATION)
        self.assertEqual(self.deliver(A, producer.produce(A, "more")).error, 0)
        self.do(producer.end(True))
        self.assertEqual(self.settled(A), ["open", "more"])
        wait_until(lambda: not self.logs("t") & self.demanding(), "the demands end", 60, 0.2)
        self.assertEqual(self.demanding(), {self.group_of("own"), self.state_group()})

    def test_a_restored_topic_has_its_demands_and_takes_transactions(self):
        self.start_weak()
        self.alter("t", SET, "1")
        self.transact_with_kcat("t", "before")
        self.assertEqual(self.settled(A), ["before"])
        self.tool("backup", store := os.path.join(self.directory, "backup"))
        node = self.restore(store, "restored", start=False)
        node.options["fsync"] = "never"
        node.start()
        self.wait_for_brokers(node, 1)
        self.wait_until_ready(node)
        self.transact_with_kcat("t", "after")
        self.assertEqual(self.settled(A), ["before", "after"])
        self.assertEqual(self.demanding(), {*self.logs("t"), self.state_group()})


class PolicyTest(FsyncCase):
    def test_weak_nodes_take_transactions_by_a_topics_option_or_the_clusters_setting(self):
        self.start_weak(3)
        self.assertIn("flush.messages=1", self.transact_with_kcat("t", "refused", check=1))
        self.config("set", "fsync=always")
        self.transact_with_kcat("t", "by the setting")
        self.config("unset", "fsync")
        self.assertEqual(error_of(self.answer_to(InitProducerId("p", 1000))), ID_FORBIDDEN)

        self.create_topic("safe", flush_messages=1)
        self.transact_with_kcat("safe", "by the option")
        self.assertIn("olicy", self.transact_with_kcat("t", "refused", check=1))
        wait_until(lambda: any("sluice topic configure t --set flush.messages=1" in node.log() for node in self.nodes.values()),
                   "a node's log names the remedy")
        self.assertEqual((self.settled(A), self.settled(SAFE)), (["by the setting"], ["by the option"]))

    def test_a_weakening_waits_for_an_open_transaction_and_admits_no_more_partitions(self):
        self.start(3)
        self.create_topic("safe", flush_messages=1)
        slow, safe, late = self.producer("slow"), self.producer("safe"), self.producer("late")
        self.write(slow, A, "one")
        self.write(safe, SAFE, "stays open")
        command = self.enterContext(subprocess.Popen([BINARY, *self.config_line("set", "fsync=never", "--timeout-ms=120000")], text=True,
                                                     stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, preexec_fn=die_with_parent))
        self.addCleanup(command.kill)
        self.assertRegex(command.stderr.readline(), r"waiting for .* of slow$")

        wait_until(lambda: error_of(self.answer_to(slow.add(B))) == POLICY_VIOLATION, "the coordinator has heard of the change")
        self.assertEqual(error_of(self.ask(late.add(B), self.coordinator())), CONCURRENT, "it repeats the request")
        self.assertEqual(self.deliver(A, slow.produce(A, "two")).error, 0)
        self.do(slow.add_group("g"), slow.offset("g", B, 7))
        self.assertEqual((command.poll(), self.tool("config", "get", "fsync")), (None, "always\n"))
        self.do(slow.end(True))
        said = command.communicate(timeout=seconds(90))[1]
        self.assertEqual((command.returncode, self.tool("config", "get", "fsync")), (0, "never\n"), said)
        self.assertIn("without flush.messages=1: t\n", said)
        self.assertEqual((list(self.visible(A).values()), self.stable_offset("g", B)), (["one", "two"], 7))

        self.assertEqual(error_of(self.answer_to(slow.add(A))), POLICY_VIOLATION)
        self.do(safe.end(True))
        self.transact_with_kcat("safe", "afterwards")
        self.assertEqual(self.settled(SAFE), ["stays open", "afterwards"])

    def test_a_weakening_waits_for_a_transaction_that_has_only_offsets(self):
        self.start()
        producer = self.producer("filter")
        self.do(producer.add_group("g"), producer.offset("g", B, 7))
        self.assertRegex(self.config("set", "fsync=never", "--timeout-ms=3000", check=1), "nothing has changed.* filter ")
        self.do(producer.end(True))
        self.config("set", "fsync=never")
        self.assertEqual(self.stable_offset("g", B), 7)

    def test_a_weakening_that_times_out_names_the_transaction_and_changes_nothing(self):
        self.start()
        producer = self.producer("billing")
        self.write(producer, A, "value")
        self.assertRegex(self.config("set", "fsync=never", "--timeout-ms=3000", check=1), "nothing has changed.* billing ")
        self.assertEqual(self.tool("config", "get", "fsync"), "always\n")
        wait_until(lambda: error_of(self.answer_to(producer.add(B))) == 0, "partitions are admitted again")
        self.write(producer, B, "value")
        self.do(producer.end(True))
        self.assert_both_have("value")

    def test_the_nodes_make_a_caller_of_the_library_wait_too(self):
        def weaken(timeout_s):
            line = [os.environ["SLUICE_SET_FSYNC_NEVER"], self.kafka.addresses()[0], self.kafka.name, str(int(timeout_s * 1000))]
            return subprocess.run(line, text=True, capture_output=True, timeout=timeout_s + seconds(60)).stdout

        self.start(3)
        producer = self.producer("billing")
        self.write(producer, A, "value")
        self.assertIn("no open transaction", weaken(6))
        self.assertRegex(self.config("list"), "^a trial runs until .*: next-fsync=never\n$")
        wait_until(lambda: not self.config("list"), "the announcement has expired", 60, 0.5)
        self.assertEqual(self.tool("config", "get", "fsync"), "always\n")
        self.do(producer.end(True))
        self.assertEqual(weaken(seconds(60)), "done\n")
        wait_until(lambda: self.tool("config", "get", "fsync") == "never\n", "the nodes use the policy")
        self.assertEqual(self.settled(A), ["value"])

    def test_without_a_listener_the_command_reads_the_transactions_itself(self):
        self.start()
        self.transact_with_kcat("t", "complete")
        self.assertEqual(self.settled(A), ["complete"])
        node = self.nodes[1]
        node.stop()
        del node.options["kafka"]
        node.options.pop("kafka-auto-create", None)
        node.start()
        self.config("set", "fsync=never")
        self.assertEqual(self.tool("config", "get", "fsync"), "never\n")
