"""The Python package in a cluster with certificates and users."""

import functools
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import BinaryIO

import sluice
from harness.env import BINARY, free_port, wait_until
from harness.namespace import enter_own_network
from harness.secure_case import SecureCase


class Nothing(sluice.StateMachine):
    def apply(self, entry: sluice.Entry) -> None:
        pass

    def freeze(self) -> bytes:
        return b"-"

    def restore(self, snapshot: BinaryIO, position: sluice.Position) -> None:
        pass


class SecureTest(SecureCase):
    def test_a_session_follows_its_password_file(self) -> None:
        node, file = self.secure_cluster().nodes[1], Path(self.password_file("\ufefffirst"))
        self.admin("user", "add", "anna", "--new-password-file", file, "--rights", "append", "--on", "all")
        login = {"tls_dir": self.tls / "public", "user": "anna", "timeout": 60}
        self.assertRaisesRegex(sluice.Error, "cannot read", sluice.Session, node.address, password_file="none", **login)
        with sluice.Session(node.address, password_file=file, **login) as session:
            first = session.append(0, "one")
            file.write_text("second\n")
            self.admin("user", "password", "anna", "--new-password-file", file)
            node.kill()
            node.start()
            self.assertGreater(session.append(0, "two"), first)

    def test_a_node_joins_with_its_certificate_and_changes_need_an_admin(self) -> None:
        first = self.secure_cluster(groups=2).nodes[1]
        self.admin("user", "add", "anna", "--new-password-file", self.password_file("secret"), "--rights", "append",
                   "--on", "1")
        with sluice.Node(self.directory + "/second", cluster_name="demo", listen=f"127.0.0.1:{free_port()}",
                         join=first.address, pin=False, segment_bytes=8 << 20, tls_dir=self.tls / "node-2"), \
                sluice.Session(first.address, tls_dir=self.tls / "public", user="anna", password="secret",
                               timeout=60) as session:
            self.assertEqual([member.state for member in session.members()], ["voter", "learner"])
            self.assertEqual([group.group for group in session.groups()], [1])
            session.append(1, "one", if_last=session.last(1))
            for change in session.create_groups, session.promote_member, session.transfer_leader, session.delete_group:
                with self.assertRaises(sluice.Error) as raised:
                    change(1)
                self.assertEqual((raised.exception.code, raised.exception.unknown), ("forbidden", False))

    def test_the_session_of_a_node_has_its_certificate(self) -> None:
        address = f"127.0.0.1:{free_port()}"
        with sluice.Node(self.directory + "/node", cluster_name="secure", listen=address, node_id=1, peers={1: address},
                         shards=1, pin=False, segment_bytes=8 << 20, tls_dir=self.tls / "node-1") as node, \
                node.session(timeout=60) as session:
            written = session.writer(session.open_group("wal")).append("one")
            self.assertEqual([entry.checkpoint for entry in session.replay("wal")], [written.checkpoint])

    def test_the_trims_of_state_machines_take_nothing_of_a_rate_of_audit_lines(self) -> None:
        address, directory = f"127.0.0.1:{free_port()}", Path(self.directory, "node")
        with sluice.Node(directory, cluster_name="secure", listen=address, node_id=1, peers={1: address}, groups=3,
                         shards=1, pin=False, segment_bytes=8 << 20, tls_dir=self.tls / "node-1") as node:
            replica = node.replicate(1, Nothing(), keep_bytes=1, timeout=60)
            first = replica.propose("one").index
            replica.propose("two")
            replica.snapshot()
            wait_until(lambda: replica.status().first_index > first, "the log is trimmed")
            with sluice.Session(address, tls_dir=self.operator, timeout=60) as session:
                session.trim(2, session.append(2, "one"))
        self.assertEqual((directory / "audit.log").read_text().count('"event":"trim"'), 1, "that of the session")

    def test_a_node_beyond_loopback_neither_opens_nor_bootstraps_by_itself(self) -> None:
        enter_own_network(self, "192.0.2.1")
        address, data = f"192.0.2.1:{free_port()}", Path(self.directory, "data")
        start = functools.partial(sluice.Node, cluster_name="demo", listen=address, node_id=1, peers={1: address}, shards=1,
                                  pin=False, segment_bytes=8 << 20)
        self.assertRaisesRegex(sluice.Error, "open = true", start, data)
        notices: list[str] = []
        with self.assertRaises(sluice.Error):
            start(data, open=True, on_notice=lambda _, line: notices.append(line),
                  start_stopped=lambda: any("sluice init" in line for line in notices))
        self.assertFalse(data.exists())
        with ThreadPoolExecutor() as pool:
            init = [BINARY, "init", "--cluster", address, "--cluster-id", "demo"]
            told = pool.submit(subprocess.run, init, capture_output=True, text=True)
            with start(data, open=True):
                self.assertIn("formed cluster", told.result().stdout)
        start(data, open=True).close()
        with start(f"{data}2", tls_dir=self.tls / "node-1", bootstrap=True) as node, node.session(timeout=60) as session:
            session.append(0, "entry")
