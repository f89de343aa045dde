"""What `sluice doctor` says of a machine is what a node then finds there."""

import json
import os
import resource
import shutil
import socket
import subprocess
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.damage import flip
from harness.env import BINARY, die_with_parent, seconds, wait_until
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
                ("directory", (BINARY,), {"data-dir": Path(self.directory, "not/mounted")}),
                ("certificates", (BINARY,), {"tls-dir": Path(self.directory, "missing")}),
                ("audit_log", (BINARY,), {"audit-log": Path(self.directory, "missing/audit.log")}),
                ("audit_log", (BINARY,), {"audit-log": self.directory}),
                ("node_files", (BINARY,), {"peer": []}),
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

    def test_it_and_inspect_find_the_files_and_options_that_stop_a_used_node(self) -> None:
        tls, other = Path(self.directory, "tls"), Path(self.directory, "other")
        for place in tls, other:
            self.sluice("tls", "init", "--dir", place, "--nodes", 1, check=0)
        node = self.cluster(size=1, start=False, segment_bytes=1 << 20, batch_bytes_max=64 << 10).nodes[1]
        data = Path(node.directory)
        good = node.options = node.options | {"tls-dir": tls / "node-1", "audit-log": data / "own.log"}

        def failures() -> list[str]:
            levels = self.doctor(*node.arguments()[2:])
            return [check for check in ("node_files", "certificates", "audit_log") if levels[check] == "failure"]
        self.assertEqual(failures(), [])
        node.start()
        wait_until((data / "members").exists, "the node has stored its members")
        first_members = (data / "members").read_bytes()
        login = ("--cluster", node.address, "--cluster-id", "demo", "--tls-dir", tls / "user-operator")
        self.sluice("user", "add", "shop", *login, "--timeout-ms", 20_000, check=0)
        wait_until(lambda: (data / "members").read_bytes() != first_members, "it has stored the mark of the users")
        self.assertEqual(failures(), [])
        self.assertEqual(node.stop(), 0)
        keyless = shutil.copytree(tls / "node-1", tls / "keyless", ignore=shutil.ignore_patterns("tls.key"))
        for check, options in (*(("certificates", {"tls-dir": place})
                                 for place in ([], keyless, tls / "user-operator", tls / "public", other / "node-1")),
                               ("node_files", {"cluster-id": "another"}),
                               ("node_files", {"cluster-identity": "00000000000000ab"}),
                               ("node_files", {"cluster-identity": "00000000000000ab", "data-dir": f"{data}.new"}),
                               ("node_files", {"node-id": 2, "peer": []}),
                               ("node_files", {"peer": [*good["peer"], "2=127.0.0.1:1"]})):
            node.options = good | options
            self.assertEqual(failures(), [check], options)
            self.sluice(*node.arguments()[1:], check=1)

        node.options = good
        whole = shutil.copytree(data, f"{data}.whole")
        for name, damage in (("members", lambda: flip(data / "members", 20)),
                             ("members", lambda: (data / "members").write_bytes(b"")),
                             ("access", lambda: flip(data / "access", 20)),
                             ("run", (data / "shard-0/run").mkdir),
                             ("restored", (lambda: (data / "members").rename(data / "restored")))):
            damage()
            report = json.loads(self.sluice("inspect", data, "--json", check=1).stdout)
            self.assertRegex(report["damage"][0], f"/{name} ")
            self.assertEqual((report["damaged"], report["shards"][0]["start"]), (True, "refuses"))
            self.assertEqual(failures(), ["node_files"], name)
            self.assertIn(name.encode(), self.sluice(*node.arguments()[1:], check=1).stderr)
            shutil.rmtree(data)
            shutil.copytree(whole, data)

        (data / "founded-twice").mkdir()
        self.assertEqual(failures(), ["node_files"])
        report = json.loads(self.sluice("inspect", data, "--json", check=0).stdout)
        self.assertIn("has founded a second cluster", report["notes"][0])
        self.assertIn(report["cluster_identity"], node.log())
        (data / "founded-twice").rmdir()
        flip(data / "admission", 20)
        self.assertIn(b"admission is damaged", self.sluice("inspect", data, check=0).stdout)
        self.assertEqual(self.doctor(*node.arguments()[2:])["node_files"], "warning")

        flip(data / "identity.a", 20)
        self.assertIn(b"identity.a is missing or unusable", self.sluice("inspect", data, check=0).stdout)
        self.assertEqual(failures(), [])
        (data / "access").unlink()
        self.assertIn(b"lets no user in", self.sluice("inspect", data, check=1).stdout)
        node.start()
        self.sluice("read", *login, "--timeout-ms", 500, check=1)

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
