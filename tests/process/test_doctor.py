"""What `sluice doctor` says of a machine is what a node then finds there."""

import json
import os
import resource
import socket
import subprocess
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, seconds
from harness.no_uring import without_uring


class DoctorTest(ProcessTest):
    def doctor(self, *options: str, program: tuple[str, ...] = (BINARY,)) -> dict[str, str]:
        """{check: level}"""
        done = subprocess.run([*program, "doctor", "--json", *options], capture_output=True, timeout=seconds(60))
        self.assertEqual(done.stderr, b"")
        levels = {name: check["level"] for name, check in json.loads(done.stdout)["checks"].items()}
        self.assertEqual(done.returncode, 1 if "failure" in levels.values() else 3 if "warning" in levels.values() else 0)
        return levels

    def test_where_it_finds_a_failure_a_node_does_not_start(self) -> None:
        node = self.cluster(size=1, start=False, log_level="warning", metrics="127.0.0.1:0").nodes[1]
        good = dict(node.options)
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        file = Path(self.directory, 'a "file"\n')
        file.touch()
        before = self.doctor(*node.arguments()[2:])
        self.assertFalse(os.path.exists(node.directory))
        for check, program, options in (
                ("directory", (BINARY,), {"data-dir": file / "below"}),
                ("io_uring", (without_uring(BINARY, self.directory),), {"io": "uring"}),
                ("open_files", ("prlimit", "--nofile=40", BINARY), {"shards": 2}),
                ("memory", (BINARY,), {"tail-bytes": "1024GiB", "shards": 64}),
                ("metrics_port", (BINARY,), {"metrics": address}),
                ("port", (BINARY,), {"listen": address})):
            node.options = good | options
            after = self.doctor(*node.arguments()[2:], program=program)
            self.assertNotEqual(before[check], "failure", check)
            self.assertEqual(after[check], "failure", check)
            done = subprocess.run([*program, *node.arguments()[1:]], capture_output=True, timeout=seconds(60),
                                  preexec_fn=die_with_parent)
            self.assertEqual(done.returncode, 1, (check, done.stderr))
        taken.close()
        self.assertEqual(self.doctor("--listen", address)["port"], "warning", "a port for outgoing connections")
        self.assertIn(b"HOST:PORT", self.sluice("doctor", "--listen", "7000", check=2).stderr)

    def test_it_reads_the_file_of_a_node_and_looks_at_its_process(self) -> None:
        node = self.cluster(size=1, io="epoll").nodes[1]
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (200, 200))
        config = Path(self.directory, "sluice.toml")
        config.write_text(f'[serve]\ndata-dir = "{node.directory}"\nlisten = "{node.address}"\n'
                          f'peers = ["1={node.address}"]\nlog-format = "json"\n')
        levels = self.doctor("--config", str(config))
        self.assertEqual([levels[check] for check in ("directory", "port", "names", "open_files", "io_uring")],
                         ["ok", "ok", "ok", "warning", "warning"])
        self.assertRegex(self.sluice("doctor", "--config", config).stdout.decode(),
                         r"warning +open_files +the limit is 200\n +cost: .+\n +remedy: raise")
        self.assertEqual(node.stop(), 0)


if __name__ == "__main__":
    unittest.main()
