"""The hold of `sluice redis import --from`, which release 0.3.0 would misread, waits for `sluice upgrade`."""

import subprocess
from pathlib import Path

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.env import free_port


class RedisImportTest(ReleaseCase):
    def test_a_cluster_of_0_3_0_takes_it_only_after_the_upgrade(self):
        old = self.release("0.3.0")
        cluster = self.cluster_of(old, size=1, groups=2)
        cluster.wait_for_leader()
        node, named = cluster.nodes[1], ("--cluster-id", cluster.name)
        self.assertEqual(node.stop(), 0)
        node.binary, node.command, node.options["redis-listen"] = TODAY, "redis", "127.0.0.1:0"
        node.start()
        node.wait_for_log("is the primary")
        # Nothing listens at the source's port, so that is the next complaint.
        words = "redis", "import", "--from", f"127.0.0.1:{free_port()}", "--cut-over-file", f"{self.directory}/cut-over", *named
        self.assertIn("sluice upgrade", self.command(TODAY, cluster, *words, status=1).stderr)
        wait_until(lambda: "redis_import" in self.sluice("upgrade", "--cluster", node.address, *named).stdout.decode(), "it is active")
        self.assertIn("cannot be reached: Connection refused", self.command(TODAY, cluster, *words, status=1).stderr)
        self.assertEqual(node.stop(), 0)
        node.binary, node.command = old, "serve"
        del node.options["redis-listen"]
        refused = subprocess.run(node.arguments(), capture_output=True, timeout=seconds(30), preexec_fn=die_with_parent)
        self.assertEqual(refused.returncode, 1, refused.stderr)

    def test_0_3_0_refuses_the_restored_backup_of_an_import(self):
        old, port, backup, cut_over = self.release("0.3.0"), free_port(), f"{self.directory}/backup", Path(self.directory, "cut-over")
        source = self.enterContext(subprocess.Popen(
            ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--repl-diskless-sync-delay", "0"],
            cwd=self.directory, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent))
        self.addCleanup(source.kill)
        wait_until(lambda: subprocess.run(["redis-cli", "-p", str(port), "PING"], capture_output=True).stdout == b"PONG\n", "Redis listens")
        cluster = self.cluster(size=1, start=False, groups=2)
        node = cluster.nodes[1]
        node.command, node.options["redis-listen"] = "redis", "127.0.0.1:0"
        node.start()
        node.wait_for_log("is the primary")
        importer = self.enterContext(subprocess.Popen(
            [TODAY, "redis", "import", "--from", f"127.0.0.1:{port}", "--cut-over-file", cut_over, "--cluster", node.address,
             "--cluster-id", cluster.name, "--timeout-ms", "30000"], stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent))
        self.addCleanup(importer.kill)
        self.assertIn("copies the data", importer.stderr.readline())
        cut_over.touch()
        said = importer.communicate(timeout=seconds(60))[1]
        self.assertEqual(importer.returncode, 0, said)
        self.assertIn("waits until a node has loaded the data", said)
        self.command(TODAY, cluster, "backup", backup, "--timeout-ms", 30_000)

        new = self.cluster(size=1, name="restored", start=False).nodes[1]
        own = [f"--{key}={new.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", backup, *own, check=0)
        new.binary = old
        refused = subprocess.run(new.arguments(), capture_output=True, timeout=seconds(30), preexec_fn=die_with_parent)
        self.assertEqual(refused.returncode, 1, refused.stderr)
        self.assertIn(b"newer", refused.stderr)
