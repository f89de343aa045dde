"""Groups, members, leaders and the options of a node, in Python and C."""

import asyncio
import concurrent.futures
import logging
import re
import signal
import time
from pathlib import Path

import sluice
import sluice.aio
from harness.case import ProcessTest
from harness.env import free_port, wait_until
from harness.node import STEADY
from sluice import _abi

SMALL = {"cluster_name": "admin", "shards": 1, "pin": False, "segment_bytes": 1 << 20, "batch_bytes_max": 64 << 10,
         "spread_leaders": False, "busy_poll_us": 0}


def new_address():
    return f"127.0.0.1:{free_port()}"


class AdminTest(ProcessTest):
    def start(self, name, listen, **options):
        return self.enterContext(sluice.Node(f"{self.directory}/{name}", listen=listen, **SMALL | options))

    def found(self, **options):
        self.address = new_address()
        self.node = self.start("first", self.address, node_id=1, peers={1: self.address}, groups=2, **options)
        return self.enterContext(sluice.Session(self.address, timeout=60))

    def test_groups(self):
        session = self.found(groups_max=1000)
        self.assertEqual(session.create_groups(2), [2, 3])
        index = session.append(3, "x" * 5000)
        session.delete_group(2)
        groups = session.groups()
        self.assertEqual([group.group for group in groups], [0, 1, 3])
        self.assertEqual((groups[2].leader, groups[2].first, groups[2].end), (1, 1, index + 1))
        self.assertGreater(groups[2].size_bytes, 5000)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(sorted(sum(pool.map(session.create_groups, [1, 2, 3, 1]), [])), list(range(4, 11)))
        self.assertRaises(ValueError, session.create_groups, 0)
        self.assertRaisesRegex(sluice.Error, "groups", session.create_groups, 100_000)
        self.assertRaisesRegex(sluice.Error, "list of members", session.delete_group, 0)

    def test_a_node_joins_leads_moves_and_leaves(self):
        session, address = self.found(**STEADY), new_address()  # a transfer fails after one election time-out
        session.append(1, "old")
        second = self.start("second", address, join=[self.address], **STEADY)
        self.assertEqual(session.members(), [sluice.Member(1, self.address, "voter"),
                                             sluice.Member(second.node_id, address, "learner")])
        self.assertRaisesRegex(sluice.Error, "not a voting member", session.transfer_leader, 1, 9)
        self.assertRaisesRegex(sluice.Error, "9", session.promote_member, 9)
        session.promote_member(2)
        self.assertEqual(session.transfer_leader(1, 2), 2)
        wait_until(lambda: session.groups()[1].leader == 2, "the list has the new leader")

        third = self.start("third", new_address(), join=self.address)
        third.close()
        moved = new_address()
        session.move_member(3, moved)
        self.assertEqual(self.start("third", moved, join=new_address()).node_id, 3, "a later start asks nobody")

        async def replace():
            async with sluice.aio.Session(self.address, timeout=60) as other:
                await other.replace_member(1, 3)
                with self.assertRaisesRegex(sluice.Error, "no learner is up"):
                    await other.remove_member(2)
                await other.remove_member(2, voters=1)
                return await other.members(), await other.create_groups(), await other.groups()

        members, created, groups = asyncio.run(replace())
        self.assertEqual([member.node for member in members if member.state != "removed"], [3])
        self.assertEqual((created, [group.leader for group in groups]), ([2], [3, 3, 3]))
        self.node.close()
        second.close()
        with sluice.Session(moved, timeout=60) as alone:
            self.assertEqual([entry.data for entry in alone.read(1)], [b"old"])

    def test_a_removed_voter_hands_its_vote_to_a_learner(self):
        session = self.found(**STEADY)
        session.append(1, "old")
        self.start("second", new_address(), join=[self.address], **STEADY)
        session.promote_member(2)
        self.start("third", new_address(), join=[self.address], **STEADY)
        session.remove_member(2)
        self.assertEqual([member.node for member in session.members() if member.state == "voter"], [1, 3])

    def test_a_join_that_cannot_work_leaves_no_learner(self):
        session = self.found()
        for problem, listen, options in [("exclude each other", new_address(), {"peers": {1: self.address}}),
                                         ("cannot reach this one", "127.0.0.1:0", {}),
                                         ("tick", new_address(), {"tick_ms": 0})]:
            self.assertRaisesRegex(sluice.Error, problem, self.start, "new", listen, join=self.address, **options)
        self.assertRaisesRegex(sluice.Error, "only for `join`", self.start, "new", new_address(), address=self.address)
        self.assertEqual(len(session.members()), 1)

    def test_a_start_can_be_stopped(self):
        nobody, began = new_address(), time.monotonic()
        self.assertRaisesRegex(sluice.Closed, "stopped while", self.start, "new", new_address(), join=nobody,
                               start_stopped=lambda: time.monotonic() > began + 0.1)
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, signal.default_int_handler))
        self.assertRaises(KeyboardInterrupt, self.start, "new", new_address(), join=nobody,
                          start_stopped=lambda: signal.raise_signal(signal.SIGALRM))
        self.assertLess(time.monotonic() - began, 25, "a join gives up after 30 s")

    def test_every_field_of_config_can_be_set(self):
        header = (Path(__file__).resolve().parents[2] / "engine/config.h").read_text("utf-8")
        body = re.sub(r"//.*", "", re.findall(r"^struct Config \{(.*?)^\};", header, re.DOTALL | re.MULTILINE)[0])
        declarations = [re.sub(r"=.*|\{.*", "", each, flags=re.DOTALL).strip() for each in body.split(";")]
        fields = {each.split()[-1] for each in declarations if each and not each.endswith((")", "const"))}
        self.assertLessEqual({"node_id", "on_notice", "fsync", "scrub_period_ns", "tls_dir"}, fields)
        # `join` sets the catalogue, and only C++ has listeners or an archive.
        for field in fields - {name for name, _ in _abi.NodeOptions._fields_} - {"catalogue", "listener_ports", "archive"}:
            with self.subTest(field), self.assertRaisesRegex(sluice.Error, f"no value of {field}|no setting 'stop'"):
                sluice.Node(self.directory, cluster_name="x", listen=new_address(), **{field: "", "stop": 1})

    def test_settings_and_notices_take_effect(self):
        notices = []
        self.found(io_backend="epoll", on_notice=lambda *notice: notices.append(notice))
        wait_until(lambda: any("epoll" in line for _, line in notices), "the node names its backend")
        self.assertLessEqual({level for level, _ in notices}, {logging.DEBUG, logging.INFO, logging.WARNING})
        for problem, options in [("no value of io_backend", {"io_backend": "select"}), ("scrub", {"scrub_period_ns": 1})]:
            address = new_address()
            self.assertRaisesRegex(sluice.Error, problem, self.start, "new", address, node_id=1, peers={1: address},
                                   **options)
        self.assertRaisesRegex(TypeError, "shards", self.start, "new", new_address(), shards=1.5)
