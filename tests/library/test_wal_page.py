"""The code and the commands of docs/library/wal.md work as they are printed, and README.md has the same example."""

import re
import subprocess
import sys
import unittest

import bank
import sluice
from harness import page
from harness.case import ProcessTest
from harness.env import die_with_parent, seconds

PAGE = "docs/library/wal.md"


def blocks(text: str, language: str) -> list[str]:
    return [body for kind, body in re.findall(r"^```(\w*)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL) if kind == language]


class WalPageTest(ProcessTest):
    def follow(self, title: str) -> None:
        """Runs the commands of a section. Each comment is a part of the output, in the same order."""
        script, = blocks(page.section(title, PAGE), "")
        addresses = {f"127.0.0.1:700{i}": node.address for i, node in self.cluster().nodes.items()}
        script = page.replaced(script, {**addresses, "/tmp/": f"{self.directory}/", "python3": sys.executable,
                                        "build/examples/rocksdb_bank": bank.PROGRAM})
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=page.ROOT, capture_output=True, text=True,
                              timeout=seconds(120), preexec_fn=die_with_parent, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertNotIn("failed", done.stdout)
        self.assertRegex(done.stdout, "(?s)" + ".*".join(map(re.escape, re.findall(r"  # (.*)", script))))

    def test_the_pages_quote_the_whole_example(self) -> None:
        source = page.read("engine/examples/wal.py")
        for path in PAGE, "README.md":
            self.assertEqual(blocks(page.read(path), "python")[0], source[source.index("import sys"):], path)

    def test_the_python_store(self) -> None:
        self.follow("A store in twenty lines")

    @unittest.skipUnless(bank.PROGRAM, bank.NEEDS)
    def test_the_bank(self) -> None:
        self.follow("RocksDB on Sluice")

    def test_the_tenants(self) -> None:
        excerpt, = blocks(page.section("A log for each tenant", PAGE), "python")
        self.assertIn(excerpt, page.read("engine/examples/tenants.py"))
        self.follow("A log for each tenant")

    def test_a_takeover(self) -> None:
        session = self.enterContext(sluice.Session(self.cluster(1).addresses(), timeout=seconds(60)))
        log, applied = session.open_group("orders-wal"), []
        with session.acquire(log, "db-6") as old:
            written = [old.append("old"), old.append("new")]
        steps, = blocks(page.section("Failover", PAGE), "python")
        exec(steps, {"session": session, "log": log, "checkpoint": written[0].checkpoint,
                     "apply": lambda *arguments: applied.append(arguments)})
        self.assertEqual(applied, [([b"new"], written[1].checkpoint)])

    def test_the_loop_of_a_standby(self) -> None:
        session = self.enterContext(sluice.Session(self.cluster(1).addresses(), timeout=seconds(60)))
        log = session.open_group("orders-wal")
        writer = session.writer(log)
        written = [writer.append("old"), writer.append_atomic(["from=70", "to=130"])]
        applied = []

        def apply(records: list[bytes], checkpoint: sluice.Checkpoint) -> None:
            applied.append((records, checkpoint))
            if len(applied) == 2:
                raise EOFError
            written.append(writer.append("followed"))

        loop, = blocks(page.section("Checkpoints", PAGE), "python")
        with self.assertRaises(EOFError):
            exec(loop, {"session": session, "log": log, "checkpoint": written[0].checkpoint, "apply": apply})
        self.assertEqual(applied, [([b"from=70", b"to=130"], written[1].checkpoint), ([b"followed"], written[2].checkpoint)])

    def test_the_commands_of_the_table(self) -> None:
        cluster = self.cluster(1)
        commands = re.findall(r"\| `sluice ([^`]*)` \|", page.section("Names and options", PAGE))
        self.assertEqual(len(commands), 3)
        for command in commands:
            self.sluice(*command.split(), "--cluster", cluster.addresses()[0], "--cluster-id", cluster.name, check=0)
        session = self.enterContext(sluice.Session(cluster.addresses(), timeout=seconds(60)))
        self.assertEqual(session.group_options("orders-wal"), sluice.GroupOptions(writer_only=True, consumer_bytes_max=100 << 30))
