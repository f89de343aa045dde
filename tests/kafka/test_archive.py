"""Topics whose old records are only in the archive."""

import json
import subprocess
import time

from harness.env import die_with_parent, seconds, wait_until
from harness.s3 import BUCKET, error, start_fake_s3
from transaction_case import A, TransactionCase


class ArchiveCase(TransactionCase):
    def start_archived(self, size):
        self.s3 = start_fake_s3(self)
        self.node_options = {"archive": f"s3://{BUCKET}/topics"}
        self.start(size)
        self.tool("config", "set", "archive-every=1s", "--cluster-id", self.kafka.name)
        wait_until(lambda: any("the cluster is archived in" in node.log() for node in self.nodes.values()), "the archive begins", 60)

    def log_of(self, topic):
        return json.loads(self.tool("group", "describe", self.group_of(topic), "--json"))

    def fill_and_evict(self):
        """Returns the committed values."""
        self.tool("topic", "configure", "t", "--set=remote.storage.enable=true", "--set=local.retention.bytes=1")
        producer, values = self.producer(), []
        for number in range(12):
            self.transact(producer, value := f"value-{number}", commits=number % 3 != 0)
            values += [value] * (number % 3 != 0)
        end = self.log_of("t")["commit_index"]
        self.kcat("-P", "-t", "t", "-p", 0, stdin=b"last")
        wait_until(lambda: self.log_of("t").get("local_index", 0) >= end - 2, lambda: f"the disk is free: {self.log_of('t')}", 60, 0.1)
        return [*values, "last"]

    def committed(self, *arguments):
        return self.consume("t", "-p", 0, "-X", "isolation.level=read_committed", *arguments)


class ArchiveTest(ArchiveCase):
    def test_a_consumer_reads_committed_records_from_offset_0(self):
        self.start_archived(1)
        values = self.fill_and_evict()
        self.assertEqual(self.committed("-o", 0), values)
        offsets = self.visible(A)
        self.nodes[1].kill()
        self.nodes[1].start()
        self.assertEqual(self.visible(A), offsets)
        self.assertEqual(self.committed("-o", "beginning"), values)
        self.assertEqual(self.committed("-o", list(offsets)[3]), values[3:])
        time_ms = self.committed("-f", "%T\\n")[0]
        self.assertEqual(self.committed("-o", f"s@{time_ms}"), values)
        self.assertIn("cannot be compacted", self.sluice("topic", "configure", "t", "--set=cleanup.policy=compact",
                                                         "--cluster", self.nodes[1].address, check=1).stderr.decode())


class ArchiveLongTest(ArchiveCase):
    def test_a_consumer_outlasts_an_outage_and_the_loss_of_each_leader(self):
        self.start_archived(3)
        values = self.fill_and_evict()
        for _ in range(3):
            self.s3.meddle = lambda _: error(503, "ServiceUnavailable")
            leader = self.leader(*A)
            leader.kill()
            command = ["kcat", "-b", self.bootstrap, "-C", "-t", "t", "-p0", "-o0", "-e", "-q", "-X", "auto.offset.reset=error"]
            with subprocess.Popen(command, stdout=subprocess.PIPE, preexec_fn=die_with_parent) as consumer:
                self.addCleanup(consumer.kill)
                time.sleep(3)
                self.s3.meddle = self.s3.serve
                self.assertEqual(consumer.communicate(timeout=seconds(90))[0].decode().split(), values)
            leader.start()
            self.wait_for_brokers(leader, 3)

    def test_the_retention_and_a_consumer_group_see_the_history(self):
        self.start_archived(1)
        values = self.fill_and_evict()
        self.assertEqual([line for line in self.kcat("-G", "g", "-e", "-q", "-X", "auto.offset.reset=earliest", "-f", "%p %s\\n", "t")
                          .stdout.decode().splitlines() if line[0] == "0"], [f"0 {value}" for value in values])
        self.tool("topic", "configure", "t", "--set=retention.ms=2000")
        wait_until(lambda: self.committed("-o", "beginning") == [], "the records expire", 60, 0.5)
        self.kcat("-P", "-t", "t", "-p", 0, stdin=b"new")
        self.assertEqual(self.committed("-o", "beginning", "-f", "%o\\n"), ["25"])
