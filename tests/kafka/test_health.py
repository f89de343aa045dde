"""The rows of Kafka's listener in the table of conditions (docs/operating/monitor.md)."""

import json
import itertools
import os
import re
import unittest
from pathlib import Path

import test_full_disk as full_disk
from harness.browser import CHROMIUM, Browser
from harness.env import wait_until
from harness.faults import with_faults
from harness.listener_conditions import ListenerConditionCase
from harness.node import STEADY
from kafka_case import KafkaCase


class KafkaConditionCase(ListenerConditionCase, KafkaCase):
    def begin_kafka(self, size):
        self.watch(self.kafka_cluster(size, start=False))
        self.kafka.start()
        self.note_well()

    def state_group(self):
        path = Path(self.nodes[1].log_path)
        return int(wait_until(lambda: re.search(r"group (\d+) has the topics", path.read_text()), "the log names the group")[1])


class HealthTest(KafkaConditionCase):
    def test_a_healthy_cluster_serves_also_with_a_node_without_a_listener(self):
        self.watch(self.kafka_cluster(start=False))
        del self.nodes[3].options["kafka"]
        self.kafka.start()
        self.note_well()
        for node in self.listening():
            self.assertIn("\nsluice_listener_serves{", self.well[node.id])
            self.wait_for_brokers(node, 2)
        self.assertNotIn("sluice_listener", self.well[3])
        self.assert_monitors_name_real_metrics("kafka")

        def wait_for_tolerance(kafka):
            wanted = {"kafka": {"nodes": kafka, "zone": False}, "logs": {"nodes": 1, "zone": False}}
            wait_until(lambda: json.loads(self.ask_tool("--tolerance", "--json").stdout or "{}") == wanted, f"Kafka tolerates {kafka}")
        wait_for_tolerance(1)
        self.nodes[2].kill()
        del self.nodes[2].options["kafka"]
        self.nodes[2].start()
        wait_until(lambda: b"warning: kafka: too few voters have a listener" in self.ask_tool().stderr, "status warns")
        wait_for_tolerance(0)

    def ask_tool(self, *options):
        return self.sluice("status", *options, "--cluster", self.nodes[3].address)


class HealthLongTest(KafkaConditionCase):
    def test_a_topic_outgrows_the_room_for_its_compaction(self) -> None:
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        self.watch(self.kafka_cluster(1, start=False, shards=1, segment_bytes=5 << 20))
        node = self.nodes[1]
        os.mkdir(disk := node.directory + ".disk")
        if complaint := full_disk.mount_tmpfs(disk, "", 80 << 20):
            self.skipTest(complaint)
        self.addCleanup(full_disk._run, "umount", "-l", disk)
        node.directory = node.options["data-dir"] = disk + "/data"
        self.kafka.start()
        self.note_well()
        self.create_topic("t", cleanup_policy="compact")
        wait_until(lambda: "\nsluice_groups_compacted 1\n" in self.scrapes()[1], "the log is compacted")
        rounds = itertools.count()

        def is_throttled_after_new_keys() -> bool:
            prefix = next(rounds)
            lines = "".join(f"{prefix}-{key}:{'x' * 100_000}\n" for key in range(600)).encode()
            self.kcat("-P", "-E", "-t", "t", "-K:", "-X", "message.timeout.ms=5000", stdin=lines, check=None)
            return "\nsluice_groups_throttled 1\n" in self.scrapes()[1]

        wait_until(is_throttled_after_new_keys, "the keys have outgrown the disk", 60)
        super(ListenerConditionCase, self).assert_row("Appends are throttled", "throttles 1 group")

    def test_a_partition_and_then_the_state_lose_their_groups(self):
        self.begin_kafka(1)
        self.create_topic("orders", 2)
        self.note_well()
        self.ask("group", "delete", "--force", self.group_of("orders", 1), check=0)
        self.assert_row("Kafka: a partition has no leader with a listener (`partitions_offline`)", "1, the first in orders")
        self.ask("group", "delete", "--force", self.state_group(), check=0)
        self.assert_row("Kafka: no listener knows the topics (`no_state`)", "kafka: no node serves its clients")

    def test_there_is_no_coordinator(self):
        self.begin_kafka(3)
        for number in 2, 3:
            self.nodes[number].kill()
        self.assert_row("Kafka: there is no coordinator (`no_coordinator`)", "consumer groups and changes of topics wait")

    def test_listeners_hang(self):
        self.watch(self.kafka_cluster(start=False, no_spread_leaders=None, **STEADY))
        faults = {number: with_faults(node) for number, node in self.nodes.items()}
        self.kafka.start()
        self.note_well()
        leader = self.kafka.wait_for_leader(self.state_group())
        (faults[leader % 3 + 1] / "listener_hangs").touch()
        self.assert_row("A listener hangs (`hangs`)", "one of its threads hangs")
        (faults[leader] / "listener_hangs").touch()
        self.assert_row("A listener hangs on a node that leads for it (`hangs`)", "one of its threads hangs")
        for folder in faults.values():
            (folder / "listener_hangs").unlink(missing_ok=True)
        self.note_well()

    @unittest.skipUnless(CHROMIUM, "needs Chromium")
    def test_the_page_shows_the_conditions(self):
        self.begin_kafka(1)
        browser = Browser(f"{self.directory}/profile")
        self.addCleanup(browser.close)
        browser.call("Page.navigate", url=f"http://{self.ports[1]}/")
        wait_until(lambda: browser.texts("#listeners .state") == ["ok"], "the page shows the listener", 60, 0.2)
        self.ask("group", "delete", "--force", self.state_group(), check=0)
        wait_until(lambda: browser.texts("#health, #listeners .state") == ["unavailable", "no state"], "the page shows it", 60, 0.2)
        self.assertEqual(browser.events("Runtime.exceptionThrown"), [])


if __name__ == "__main__":
    unittest.main()
