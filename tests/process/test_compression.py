"""--compression: the logs are smaller, and every reader gets the entries as they were appended."""

import json

from harness.compression import CompressionCase, events
from harness.copies import at, to
from harness.env import wait_until
from harness.secure_case import SecureCase


class CompressionTest(CompressionCase):
    def test_all_readers_get_the_entries_from_memory_and_from_disk(self) -> None:
        cluster = self.cluster(3, groups=3)
        lines = events(3000)
        for group, codec in enumerate(["none", "lz4", "zstd"]):
            self.compressed_lines(cluster, group, lines, codec)
        plain, lz4, zstd = (self.log_bytes(cluster, group) for group in range(3))
        self.assertGreater(plain, 2 * lz4)
        self.assertGreater(lz4, zstd)
        for from_disk in False, True:
            if from_disk:
                for node in cluster.nodes.values():
                    node.kill_and_settle()
                self.sluice("inspect", cluster.nodes[1].directory, check=0)
                cluster.start()
            for group in 1, 2:
                self.assert_same(self.data(cluster, group), lines)  # for a client that cannot decompress
                self.assert_same(self.read(cluster, group), lines)
        last = self.entries(cluster, 2)[-1].index
        self.assertEqual(self.read(cluster, 2, "--from", last - 4, "--count", 2), lines[-5:-3])

    def test_retries_land_once_while_the_leader_is_killed(self) -> None:
        cluster = self.cluster(3)
        pipe = cluster.pipe("--compression", "lz4")
        lines, answers = events(1500), []
        self.append_ok(pipe, lines[0], producer=7, sequence=1, timeout_ms=30_000)
        leader = cluster.nodes[cluster.wait_for_leader()]
        for sequence, line in enumerate(lines[1:], 2):
            pipe.submit({"op": "append", "data": line, "producer": 7, "sequence": sequence, "timeout_ms": 30_000},
                        answers.append)
            if sequence == 700:
                leader.kill()
        wait_until(lambda: len(answers) == len(lines) - 1, "all entries have an answer")
        self.assertEqual([answer for answer in answers if not answer["ok"]], [])
        leader.start()
        self.assert_same(self.data(cluster, 0), lines)

    def test_an_atomic_batch_keeps_its_own_codec(self) -> None:
        cluster = self.cluster(1)
        pipe = cluster.pipe("--compression", "zstd")
        self.assertTrue(pipe.ask({"op": "epoch", "producer": 8, "epoch": 1})["ok"])
        answer = self.append_ok(pipe, "no lz4 " * 99, producer=8, epoch=1, sequence=0, records=3, codec="lz4")
        entry, = pipe.read(**{"from": answer["index"]})["entries"]
        self.assertEqual((entry["data"], entry["records"], entry["codec"]), ("no lz4 " * 99, 3, "lz4"))

    def test_trims_and_retention(self) -> None:
        cluster = self.cluster(1, groups=2)
        lines = events(1000)
        last = self.compressed_lines(cluster, 0, lines)
        self.trim(cluster, 0, last - 9)
        self.assertEqual(self.read(cluster, 0, "--from", last - 9), lines[-10:])

        self.sluice("group", "set", 1, *at(cluster), "--retain-bytes", "64KiB", check=0)
        lines = events(12_000)
        self.compressed_lines(cluster, 1, lines, "lz4", "--batch-bytes-max", "32KiB")
        wait_until(lambda: self.log_bytes(cluster, 1) < 100_000, "retention has trimmed the log")
        kept = self.read(cluster, 1)
        self.assert_same(kept, lines[-len(kept):])
        self.assertGreater(len("".join(kept)), 128 << 10, "the limit counts the stored bytes")

    def test_a_restore_ends_inside_a_batch_or_keeps_it_compressed(self) -> None:
        cluster = self.cluster(1, groups=2)
        lines = events(2000)
        last = [self.compressed_lines(cluster, group, lines, "zstd") for group in (0, 1)][1]
        self.backup(cluster)
        self.assertLess(sum(file.stat().st_size for file in self.store.iterdir()), len("".join(lines)))
        restored = self.restored("--to-index", f"1={last - 7}")
        self.assert_same(self.read(restored, 0), lines)
        self.assert_same(self.read(restored, 1), lines[:-7])
        self.assertAlmostEqual(self.log_bytes(restored, 0), self.log_bytes(cluster, 0), delta=1024)

    def test_a_copy_stays_compressed_and_finds_its_place_again(self) -> None:
        source, target = self.cluster(1), self.cluster(1, name="target")
        self.wait_for_feature(target)
        lines = events(12_000)
        for part in lines[:10_000], lines[10_000:]:
            self.compressed_lines(source, 0, part)
            self.sluice("copy", *at(source), "--group", 0, *to(target), check=0)
        self.assert_same(self.read(target, 0), lines)
        self.assertLess(self.log_bytes(target, 0), len("".join(lines)) / 2)

    def test_bench_reads_back_what_it_compressed(self) -> None:
        for options in ["--compression", "zstd", "--consumers", 1], ["--compression", "lz4", "--in-process"]:
            done = self.sluice("bench", "--nodes", 1, "--seconds", 0.3, "--warmup-seconds", 0, "--outstanding", 512,
                               "--entry-bytes", 256, "--segment-bytes", "8MiB", "--data-dir", self.directory, "--json", *options, check=0)
            report = json.loads(done.stdout)
            self.assertTrue(report["verified"], report)
            self.assertEqual((report["refused"], report["options"]["content"]), (0, "json"))
            self.assertLess(report["written_bytes_per_entry"], 200)


class SecureCompressionTest(CompressionCase, SecureCase):
    def test_with_tls(self) -> None:
        cluster = self.secure_cluster(2)
        text = "\n".join(events(2000)) + "\n"
        self.run_as(self.operator, "append", "--compression", "lz4", stdin=text.encode())
        self.assertEqual(self.run_as(self.operator, "read", "--level=linearizable"), text)
        self.assertLess(self.log_bytes(cluster, 0), len(text) / 2)
