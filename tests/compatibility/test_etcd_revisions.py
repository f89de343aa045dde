"""Short revisions wait for `sluice upgrade`, and release 0.4.0 gets no store that it would misread."""

import json
import shutil
import subprocess
from pathlib import Path

from releases import TODAY, ReleaseCase, seconds, wait_until  # first: it finds the harness
from harness.env import free_port


class EtcdRevisionsTest(ReleaseCase):
    def setUp(self):
        super().setUp()
        self.old = self.release("0.4.0")
        if not shutil.which("etcdctl") or not all(Path(program).with_name("sluice-etcd").exists() for program in (self.old, TODAY)):
            self.skipTest("needs etcdctl, and sluice-etcd of both versions")

    def run_program(self, *words, status=0):
        done = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=seconds(90))
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout + done.stderr

    def new_node(self, name):
        self.store = self.cluster(1, start=False, name=name, segment_bytes=12 << 20)
        self.node = self.store.nodes[1]
        self.node.command = "etcd"
        self.url = self.node.options["listen-client-urls"] = f"http://127.0.0.1:{free_port()}"

    def start(self, program):
        self.node.binary = program
        self.node.start()
        wait_until(lambda: "serves etcd's clients;" in self.node.log().split("--- node")[-1], "the node serves", 60)

    def etcdctl(self, *words):
        return self.run_program("etcdctl", "--endpoints", self.url, f"--dial-timeout={seconds(20)}s",
                                f"--command-timeout={seconds(30)}s", *words)

    def digits(self):
        return len(str(json.loads(self.etcdctl("put", "k", "v", "-w", "json"))["header"]["revision"]))

    def restore(self, program, backup, name, status=0):
        self.store.close()
        self.new_node(name)
        own = [f"--{key}={self.node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        return self.run_program(program, "restore", backup, *own, status=status)

    def import_file(self, file, name, *more):
        self.store.close()
        self.new_node(name)
        self.start(TODAY)
        self.run_program(TODAY, "etcd", "import", "--from-snapshot", file, "--to", self.url, *more)

    def test_a_store_of_0_4_0_gets_short_revisions_after_the_upgrade(self):
        before, after, file = (Path(self.directory, name) for name in ("before", "after", "before.db"))
        self.new_node("first")
        self.found(self.store, self.old)
        for program in TODAY, self.old, TODAY:
            self.assertEqual(self.node.stop(), 0)
            self.start(program)
            self.assertEqual(self.digits(), 1)
        self.command(TODAY, self.store, "backup", before)
        self.etcdctl("snapshot", "save", file)
        self.run_program(self.old, "restore", before, "--check")

        def is_marked():
            self.etcdctl("snapshot", "save", marked := Path(self.directory, "after.db"))
            return b"sluiceShortRevisions" in marked.read_bytes()

        self.command(TODAY, self.store, "upgrade", "--cluster-id", "first", "--timeout-ms", 30_000)
        wait_until(is_marked, "the store knows of the upgrade", 60, 0.2)
        self.command(TODAY, self.store, "backup", after)
        self.assertIn("newer", self.restore(self.old, after, "refused", status=1))
        self.restore(TODAY, after, "short")
        self.assertIn("newer", self.run_program(self.old, *self.node.arguments()[1:], status=1))
        self.start(TODAY)
        self.assertIn(self.digits(), (13, 14))

        self.restore(TODAY, before, "long")
        self.start(TODAY)
        self.assertEqual(self.digits(), 16)
        self.import_file(file, "long-file")
        self.assertEqual(self.digits(), 16)
        self.import_file(file, "short-file", "--revision-digits", 14)
        self.assertIn(self.digits(), (13, 14))
