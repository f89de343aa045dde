"""Ownership with a lease, in Python and on the command line. tests/sim/tenures_test.cc has the faults."""

import asyncio
import gc
import json
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import sluice
import sluice.aio
from harness.cluster import Cluster
from harness.copies import CopiesCase, at, to
from harness.env import seconds, wait_until
from harness.secure_case import SecureCase
from wal_case import LARGE, WalCase, records

HOUR = 3600.0
LOST_TOKENS = 2**32  # wire/tenure.h


class OwnershipTest(WalCase):
    def test_a_standby_waits_until_the_release(self) -> None:
        self.assertIsNone(self.session.tenure(1))
        first, standby = self.session.acquire(1, "db-7", HOUR), self.open()
        self.assertEqual(standby.tenure(1).owner, "db-7")
        self.assertRaisesRegex(sluice.Conflict, "belongs to db-7", standby.acquire, 1, "db-8", wait=0.2)
        self.assertRaisesRegex(sluice.Conflict, "acquire it instead", standby.writer, 1)
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(standby.acquire, 1, "db-8", HOUR)
            futures = [first.submit(str(number)) for number in range(100)]
            first.release()
            second = waiting.result(seconds(60))
        self.assertGreater(second.end, futures[-1].result().last)
        self.assertEqual(second.token, first.token + 1)
        self.assertRaises(sluice.Closed, first.append, "late")
        self.assertRaises(sluice.Fenced, first.reopen)
        first.release()
        second.append("100")
        self.assertEqual(records(self.session, 1), [str(number) for number in range(101)])

    def test_closing_or_dropping_releases(self) -> None:
        with self.session.acquire(1, "closed", HOUR):
            pass
        self.assertIsNone(self.session.tenure(1))
        with self.open() as session:
            kept = session.acquire(1, "its session is closed", HOUR, wait=0)
        self.assertIsNone(self.session.tenure(1))
        last = self.session.acquire(1, "dropped", HOUR, wait=0).submit("a record")
        gc.collect()
        self.assertGreater(self.session.acquire(1, "next", wait=seconds(60)).token, kept.token + 1)
        self.assertIsNone(last.exception())

    def test_a_close_ends_an_acquisition_that_waits(self) -> None:
        with self.session.acquire(1, "owner", HOUR) as writer, ThreadPoolExecutor() as pool:
            standby = self.open()
            waiting = pool.submit(standby.acquire, 1, "standby", HOUR)
            standby.end(1)
            standby.close()
            self.assertRaises(sluice.Closed, waiting.result, seconds(60))
            writer.check_owner()

    def test_a_failed_writer_is_reopened_unless_somebody_came_between(self) -> None:
        for group, writer in (1, self.session.acquire(1, "a", HOUR)), (2, self.session.writer(2)):
            self.assert_fails("too_large", writer.append, LARGE)
            successor = writer.reopen()
            self.assertEqual(successor.token, writer.token)
            writer.close()
            successor.append("goes on")
            self.assert_fails("too_large", successor.append, LARGE)
            with self.open().acquire(group, "b", HOUR, force=True) as rival:
                self.assertRaises(sluice.Fenced, successor.check_owner)
                self.assertRaises(sluice.Fenced, successor.reopen)
                rival.append("of the rival")
            self.assertEqual(records(self.session, group), ["goes on", "of the rival"])

    def test_trims_options_and_deletions_are_fenced(self) -> None:
        old = self.session.acquire(1, "a", HOUR)
        saved = [old.append(str(number)).checkpoint for number in range(5)]
        own = self.open().acquire(1, "b", HOUR, force=True)
        for refused in (lambda: old.trim(saved[3]), lambda: old.set_options(writer_only=True), old.delete_group,
                        lambda: self.session.trim(1, saved[3].index), lambda: self.session.set_group_options(1, writer_only=True),
                        lambda: self.session.delete_group(1)):
            self.assertRaises(sluice.Fenced, refused)
        self.assertEqual(own.trim(saved[1].index), saved[1].index)
        self.assertRaises(sluice.Conflict, own.trim, saved[3]._replace(sequence=saved[3].sequence + 99))
        self.assertEqual(own.trim(saved[2]), saved[2].index)
        self.assertEqual(records(self.session, 1, saved[2]), ["3", "4"])
        self.assertEqual(own.set_options(consumer_bytes_max=1024).consumer_bytes_max, 1024)
        own.delete_group()
        self.assert_fails("unknown_group", self.session.end, 1)

    def test_wrong_arguments(self) -> None:
        for owner, lease in ("a\n", 5), ("a" * 256, 5), ("a", 0.05), ("a", HOUR + 1):
            self.assert_fails("invalid_request", self.session.acquire, 1, owner, lease)
        self.assertRaises(ValueError, self.session.acquire, 1, "")
        self.assertRaises(ValueError, self.session.acquire, 1, "a", wait=-1)
        self.assert_fails("unknown_group", self.session.acquire, 99, "a")
        self.assert_fails("invalid_request", self.session.acquire, 0, "a")

    def test_asyncio(self) -> None:
        async def main() -> None:
            async with sluice.aio.Session(self.address, timeout=60) as session:
                first = await (await session.acquire(1, "a", HOUR)).reopen()
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(session.acquire(1, "cancelled", HOUR), 0.1)
                waiting = asyncio.create_task(session.acquire(1, "b", HOUR))
                saved = (await first.append("a")).checkpoint
                await first.release()
                async with await waiting as second:
                    self.assertEqual((await session.tenure(1)).token, second.token)
                    with self.assertRaises(sluice.Fenced):
                        await first.trim(saved)
                    self.assertTrue((await second.set_options(writer_only=True)).writer_only)
                await (await session.acquire(1, "c")).delete_group()

        asyncio.run(main())


class CommandTest(CopiesCase):
    def setUp(self) -> None:
        super().setUp()
        self.source = self.cluster(1, groups=2)

    def own(self, *options: str) -> tuple[subprocess.Popen[bytes], int]:
        """Returns a command that owns the log, and its token."""
        owner = self.spawn("acquire", *at(self.source), "--group=1", "--timeout-ms=60000", *options,
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        return owner, int(owner.stdout.readline().split()[1])

    def token_in(self, cluster: Cluster, *options: str, lines: bytes = b"") -> int:
        done = self.sluice("acquire", *at(cluster), "--group=1", "--owner=next", "--timeout-ms=60000", *options,
                           stdin=lines, timeout_s=90, check=0)
        return int(done.stdout.split()[1])

    def described(self) -> dict[str, Any]:
        return json.loads(self.sluice("group", "describe", 1, *at(self.source), "--json", check=0).stdout)

    def test_a_standby_takes_over_from_an_owner_that_is_paused(self) -> None:
        owner, token = self.own("--owner=db-7", "--lease=300ms")
        owner.send_signal(signal.SIGSTOP)
        self.assertGreater(self.token_in(self.source, lines=b"one\ntwo\n"), token)
        owner.send_signal(signal.SIGCONT)
        self.assertEqual(owner.wait(seconds(60)), 1)
        self.assertIn(b"another writer has taken over", owner.stderr.read())
        self.assertEqual(self.sluice("read", *at(self.source), "--group=1", check=0).stdout, b"one\ntwo\n")

    def test_commands_name_the_owner_and_need_force(self) -> None:
        _, token = self.own("--owner=db-7", "--lease=3600s")
        owner = {"kind": "writer", "name": "db-7"}
        self.assertEqual([self.described()[key] for key in ("owner", "token", "lease_ms")], [owner, token, 3_600_000])
        self.assertEqual(json.loads(self.sluice("group", "list", *at(self.source), "--json", check=0).stdout)[1]["owner"], owner)
        self.assertRegex(self.sluice("group", "describe", 1, *at(self.source), check=0).stdout, rb"owner +writer db-7\ntoken")
        self.refused("belongs to db-7", "acquire", *at(self.source), "--group=1", "--owner=b", "--wait=0s")
        for change in ("trim", "--group=1", "--first=2"), ("group", "set", 1, "--retain-age=7d"), ("group", "set", 1, "--writer-only=on"):
            self.refused("--force", *change, *at(self.source))
            self.sluice(*change, *at(self.source), "--force", check=0)
        self.assertGreater(self.token_in(self.source, "--force"), token)
        self.assertEqual(self.described()["owner"], {"kind": "writer"})

    def test_a_token_fences_the_commands_of_a_script(self) -> None:
        _, old = self.own("--owner=db-7", "--lease=3600s")
        _, new = self.own("--owner=db-8", "--lease=3600s", "--force")
        for change in ("trim", "--group=1", "--first=2"), ("group", "set", 1, "--writer-only=on"), ("group", "delete", 1):
            self.refused(f"does not have the token {old}", *change, *at(self.source), f"--token={old}")
            self.assertEqual(self.described()["token"], new)
            self.sluice(*change, *at(self.source), f"--token={new}", check=0)
        self.sluice("group", "describe", 1, *at(self.source), check=1)
        self.sluice("group", "set", 1, "--retain-age=7d", *at(self.source), f"--token={new}", check=2)

    def test_no_lost_token_is_given_again(self) -> None:
        _, token = self.own("--owner=db-7", "--lease=3600s")
        self.backup(self.source)
        standby = self.cluster(1, name="standby", groups=2)
        self.sluice("copy", *at(self.source), *to(standby), "--group=1", check=0)
        node = self.source.nodes[1]
        node.kill()
        self.sluice("recover", "--accept-data-loss", "--cluster-id", self.source.name, "--data-dir", node.directory, check=0)
        node.start()
        for cluster in self.restored(), standby, self.source:
            self.assertGreater(self.token_in(cluster, "--wait=0s"), token + LOST_TOKENS, cluster.name)

    def test_a_salvage_and_an_accepted_loss_skip_tokens(self) -> None:
        first, node = self.token_in(self.source), self.source.nodes[1]
        node.kill()
        self.sluice("salvage", "--accept-data-loss", "--cluster-id", self.source.name, "--data-dir", node.directory, check=0)
        node.start()
        second = self.token_in(self.source)
        self.assertGreater(second, first + LOST_TOKENS)
        node.kill()
        node.options["accept-data-loss"] = None
        node.start()
        self.assertGreater(self.token_in(self.source), second + LOST_TOKENS)


class SecureOwnershipTest(SecureCase):
    def test_an_owner_needs_the_right_append(self) -> None:
        address = self.secure_cluster(groups=2).nodes[1].address

        def session_of(user: str, rights: str) -> sluice.Session:
            self.admin("user", "add", user, "--new-password-file", self.password_file("secret"), "--rights", rights, "--on", "all")
            return self.enterContext(sluice.Session(address, tls_dir=self.tls / "public", user=user, password="secret", timeout=60))

        reader, owner = session_of("reader", "read"), session_of("owner", "append")
        with self.assertRaises(sluice.Error) as raised:
            reader.acquire(1, "reader")
        self.assertEqual(raised.exception.code, "forbidden")
        with owner.acquire(1, "owner", 3):
            # Only a heartbeat lets the rest of the lease grow.
            seen = [HOUR]
            wait_until(lambda: seen.append(reader.tenure(1).lease_left) or seen[-1] > seen[-2], "the node hears the owner")
