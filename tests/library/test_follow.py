"""One subscription for all logs under a prefix: Session.follow(), `sluice follow` and `sluice standby`."""

import asyncio
import concurrent.futures
import json
from collections.abc import Callable
from pathlib import Path

import sluice
import sluice.aio
from harness.env import wait_until
from harness.secure_case import SecureCase
from test_hooks import NODE
from wal_case import WalCase


def until(feed: sluice.Feed, is_last: Callable[[sluice.LogEvent], bool]) -> list[sluice.LogEvent]:
    events: list[sluice.LogEvent] = []
    while not events or not is_last(events[-1]):
        event = feed.next(timeout=60)
        assert event is not None, f"nothing follows {events}"
        events.append(event)
    return events


def of(kind: type) -> Callable[[sluice.LogEvent], bool]:
    return lambda event: isinstance(event, kind)


def has(data: bytes) -> Callable[[sluice.LogEvent], bool]:
    return lambda event: isinstance(event, sluice.Records) and event.entries[-1].data == data


def data_of(events: list[sluice.LogEvent]) -> list[bytes]:
    return [entry.data for event in events if isinstance(event, sluice.Records) for entry in event]


class FollowTest(WalCase):
    def writer(self, name: str) -> sluice.Writer:
        return self.session.writer(self.session.open_group(name))

    def test_the_life_of_a_log(self) -> None:
        self.writer("acme2/other").append("hidden")
        with self.session.follow("acme/") as feed:
            self.assertIsNone(feed.next(timeout=0.05))
            log = self.session.open_group("acme/a")
            self.assertEqual(until(feed, of(sluice.Free)), [sluice.Created("acme/a", log), sluice.Free("acme/a", log, "", 0)])
            writer = self.session.acquire(log, "db-7", lease=600)
            self.assertEqual(feed.next(60), sluice.OwnerChanged("acme/a", log, "db-7", writer.token))
            writer.append("one")
            writer.append("two")
            writer.release()
            self.assertEqual(data_of(until(feed, of(sluice.Free))), [b"one", b"two"])
            self.session.delete_group(log)
            self.assertEqual(feed.next(60), sluice.Deleted("acme/a", log))
        self.assertRaises(sluice.Closed, feed.next)

    def test_it_goes_on_behind_checkpoints_and_reports_those_that_it_cannot_use(self) -> None:
        writers = {name: self.writer(f"acme/{name}") for name in ("kept", "trimmed", "foreign", "deleted")}
        checkpoints = {f"acme/{name}": writer.append("old").checkpoint for name, writer in writers.items()}
        checkpoints["acme/foreign"] = checkpoints["acme/kept"]
        writers["kept"].append("new")
        gone = writers["trimmed"].append("gone")
        self.session.trim(writers["trimmed"].group, writers["trimmed"].append("last").first)
        self.session.delete_group(writers["deleted"].group)
        with self.session.follow("acme/", json.loads(json.dumps(checkpoints))) as feed:
            seen: dict[str, sluice.LogEvent] = {}
            while len(seen) < len(writers):
                event = until(feed, lambda each: not isinstance(each, sluice.Free))[-1]
                seen[event.name] = event
            self.assertEqual(data_of([seen["acme/kept"]]), [b"new"])
            self.assertIsInstance(seen["acme/deleted"], sluice.Deleted)
            self.assertIsInstance(seen["acme/trimmed"].error, sluice.Trimmed)
            self.assertIsInstance(seen["acme/foreign"].error, sluice.Conflict)
            feed.seek("acme/trimmed", gone.checkpoint)
            self.assertEqual(data_of(until(feed, has(b"last"))), [b"last"])
            feed.seek("acme/foreign")
            self.assertEqual(data_of(until(feed, has(b"old"))), [b"old"])

    def test_trims_wait_for_a_named_standby_also_after_a_restart(self) -> None:
        writer = self.writer("acme/a")
        first = writer.append("one")
        with self.session.follow("acme/", name="standby-1", keep_bytes=1 << 20) as feed:
            event = until(feed, has(b"one"))[-1]
            second = writer.append("two")
            self.assertLessEqual(self.session.trim(writer.group, second.last + 1), first.first)
            feed.confirm(event)
            wait_until(lambda: self.session.trim(writer.group, second.last + 1) > first.last, "the trim goes on")
        self.node.close()
        self.start()
        self.assertEqual(self.session.standbys(), [sluice.Standby("acme/", "standby-1", 1 << 20)])
        self.assertLessEqual(self.session.trim(writer.group, second.last + 1), second.first)
        self.session.forget_standby("acme/", "standby-1")
        wait_until(lambda: self.session.trim(writer.group, second.last + 1) > second.last, "nothing holds the log")

    def test_a_loop_outlasts_a_restart_and_ends_with_its_session(self) -> None:
        self.writer("acme/a").append("one")
        seen: list[sluice.LogEvent] = []
        with concurrent.futures.ThreadPoolExecutor() as pool, self.open() as standby:
            feed = standby.follow("acme/")
            loop = pool.submit(lambda: [seen.append(event) for event in feed])
            wait_until(lambda: data_of(seen) == [b"one"], "the first record has come")
            self.node.close()
            self.start()
            self.writer("acme/a").append("two")
            wait_until(lambda: data_of(seen) == [b"one", b"two"], "the second record has come")
        loop.result()

    def test_bad_arguments(self) -> None:
        for prefix, options in (("acme", {}), ("acme/", {"name": "a b"}), ("acme/", {"checkpoints": {"other/a": (1, 1, 1)}})):
            self.assert_fails("invalid_request", self.session.follow, prefix, **options)
        self.assertRaises(ValueError, self.session.follow, "acme/", keep_bytes=0)
        self.assert_fails("invalid_request", self.session.forget_standby, "a" * 300 + "/", "one")

    def test_a_cancelled_wait_of_asyncio_loses_no_event(self) -> None:
        async def main() -> None:
            async with sluice.aio.Session(self.address, timeout=60) as session:
                async with await session.follow("acme/", name="one") as feed:
                    self.assertIsNone(await feed.next(timeout=0.05))
                    waiting = asyncio.ensure_future(feed.next())
                    await asyncio.sleep(0)
                    waiting.cancel()
                    await asyncio.wait([waiting])
                    log = await session.open_group("acme/a")
                    async for event in feed:
                        self.assertEqual(event, sluice.Created("acme/a", log))
                        break
                self.assertEqual(len(await session.standbys()), 1)
                await session.forget_standby("acme/", "one")

        asyncio.run(main())

    def test_the_commands(self) -> None:
        def command(*arguments: object, check: int = 0) -> str:
            done = self.sluice(*arguments, "--cluster", self.address, "--timeout-ms", 60_000, timeout_s=120, check=check)
            return (done.stdout if check == 0 else done.stderr).decode()

        def follow(count: int) -> list[str]:
            lines = command("follow", "acme/", "--checkpoints", file, "--standby", "audit", "--count", count).splitlines()
            return [event["data"] for event in map(json.loads, lines) if event["event"] == "entry"]

        writer, file = self.writer("acme/a"), Path(self.directory, "checkpoints.json")
        written = [writer.append(text) for text in "abc"]
        self.assertEqual(follow(2), ["a", "b"])
        self.assertEqual(json.loads(file.read_text()), {"acme/a": list(written[1].checkpoint)})
        self.assertEqual(follow(1), ["c"])
        self.assertEqual(json.loads(command("standby", "list", "--json")),
                         [{"name": "audit", "prefix": "acme/", "keep_bytes": 1 << 30}])
        self.assertIn("sluice standby list", command("standby", "forget", "other", "--cluster-id", NODE["cluster_name"], check=1))
        command("standby", "forget", "audit", "--cluster-id", NODE["cluster_name"])
        self.assertEqual(command("standby", "list"), "there is no standby\n")
        self.assertIn("up to a '/'", command("follow", "acme", check=2))
        file.write_text("[]")
        self.assertIn("is not of the form", command("follow", "--checkpoints", file, check=1))


class RightsTest(SecureCase):
    def test_a_feed_shows_what_its_user_may_read_and_a_standby_needs_trim(self) -> None:
        node = self.secure_cluster().nodes[1]
        self.admin("user", "add", "anna", "--new-password-file", self.password_file("secret"), "--rights", "read",
                   "--on-logs", "acme/eu/*")
        with sluice.Session(node.address, tls_dir=self.operator, timeout=60) as operator, \
                sluice.Session(node.address, tls_dir=self.tls / "public", user="anna", password="secret", timeout=60) as anna:
            for name in "acme/us/a", "acme/eu/a":
                operator.append(operator.open_group(name), name)
            for prefix, name in ("globex/", None), ("acme/eu/", "standby-1"):
                with self.assertRaises(sluice.Error) as raised:
                    anna.follow(prefix, name=name)
                self.assertEqual(raised.exception.code, "forbidden")
            with anna.follow("acme/") as feed:
                self.assertEqual({event.name for event in until(feed, has(b"acme/eu/a"))}, {"acme/eu/a"})
                self.admin("user", "grant", "anna", "--rights", "read,trim", "--on-logs", "acme/us/*")
                until(feed, has(b"acme/us/a"))
            operator.follow("globex/", name="other").close()
            anna.follow("acme/us/", name="standby-1").close()
            self.assertEqual([standby.name for standby in anna.standbys()], ["standby-1"])
            self.assertRaises(sluice.Error, anna.forget_standby, "globex/", "other")
            self.wait_for_audit(user="anna", event="set_standby", outcome="ok")

    def test_a_log_whose_right_is_gone_is_lost_and_not_deleted(self) -> None:
        node = self.secure_cluster().nodes[1]
        self.admin("user", "add", "anna", "--rights", "read", "--on-logs", "acme/eu/*,acme/us/*")
        with sluice.Session(node.address, tls_dir=self.operator, timeout=60) as operator, \
                sluice.Session(node.address, tls_dir=self.certificate("anna"), timeout=60) as anna:
            writer = operator.writer(operator.open_group("acme/us/a"))
            first = writer.append("one")
            with anna.follow("acme/") as feed:
                until(feed, has(b"one"))
                self.admin("user", "revoke", "anna", "--rights", "read", "--on-logs", "acme/us/*")
                writer.append("two")
                with anna.follow("acme/", {"acme/us/a": first.checkpoint}) as later:
                    for each in feed, later:
                        event = until(each, lambda event: not isinstance(event, sluice.Free))[-1]
                        self.assertIsInstance(event, sluice.Lost)
                        self.assertEqual((event.name, event.error.code), ("acme/us/a", "forbidden"))
                self.admin("user", "grant", "anna", "--rights", "read", "--on-logs", "acme/us/*")
                feed.seek("acme/us/a", first.checkpoint)
                self.assertEqual(data_of(until(feed, has(b"two"))), [b"two"])
