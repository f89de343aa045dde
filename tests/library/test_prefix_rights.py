"""A user with rights under a prefix uses its own logs, and learns nothing about others."""

import concurrent.futures
import re
import socket
import ssl

import sluice
from harness.copies import wire
from harness.env import seconds, wait_until
from harness.frames import receive_answer
from harness.secure_case import SecureCase

UNKNOWN_GROUP = 2


class PrefixRightsTest(SecureCase):
    def setUp(self) -> None:
        super().setUp()
        self.addresses = addresses = ",".join(self.secure_cluster(3, shards=2).addresses())
        self.admin("user", "add", "acme", "--rights=read,append,trim,create", "--on-logs=acme/*", "--logs-max=4")
        self.login = self.certificate("acme")
        self.root = self.enterContext(sluice.Session(addresses, tls_dir=self.operator, timeout=60))
        self.acme = self.enterContext(sluice.Session(addresses, tls_dir=self.login, timeout=60))

    def test_no_request_shows_or_changes_another_log(self) -> None:
        other, (unnamed,) = self.root.open_group("globex/secret"), self.root.create_groups()
        owner = self.root.acquire(other, "secret-owner", lease=600)
        owner.append("secret")
        self.root.follow("globex/", name="secret-standby").close()
        own, acme = self.acme.open_group("acme/a"), self.acme
        with acme.acquire(own, "db-1") as writer:
            writer.trim(writer.append("one").checkpoint)
        calls = {"read": acme.read, "end": acme.end, "replay": acme.replay_batch, "tenure": acme.tenure, "writer": acme.writer,
                 "options": acme.group_options, "delete": acme.delete_group, "append": lambda log: acme.append(log, "x"),
                 "trim": lambda log: acme.trim(log, 2), "acquire": lambda log: acme.acquire(log, "db-1", force=True)}
        for name, call in calls.items():
            for log in other, unnamed:
                with self.subTest(name, log=log), self.assertRaises(sluice.Error) as raised:
                    call(log)
                self.assertEqual(raised.exception.code, "forbidden")
                self.assertNotIn("secret", str(raised.exception))
        for call, code in (acme.find_group, "unknown_group"), (acme.open_group, "forbidden"):
            for name in "globex/secret", "globex/absent":
                with self.subTest(name), self.assertRaises(sluice.Error) as raised:
                    call(name)
                self.assertEqual(raised.exception.code, code)
        self.assertEqual((acme.logs(), acme.standbys()), ([("acme/a", own)], []))
        self.assertEqual([group.group for group in acme.groups()], [own])
        with acme.follow() as feed:
            self.assertEqual(feed.next(60), sluice.Created("acme/a", own))
        for line in "status", "status --json", "group list", "group names", f"group describe {other}", "standby list":
            with self.subTest(line):
                self.assertNotIn("secret", self.run_as(self.login, *line.split(), check=None))
        owner.append("still the owner")

    def test_a_request_at_the_wrong_thread_is_refused(self) -> None:
        log, node = self.acme.open_group("acme/a"), self.clusters[-1].nodes[1]
        context = ssl.create_default_context(cafile=f"{self.login}/ca.crt")
        context.check_hostname = False
        context.load_cert_chain(f"{self.login}/tls.crt", f"{self.login}/tls.key")
        with context.wrap_socket(socket.create_connection(("127.0.0.1", node.port), seconds(20))) as connection:
            for kind, fields in ("Hello", {"role": 2, "shard": (log + 1) % 2}), ("ClientRead", {"group": log, "from_index": 1}):
                connection.sendall(wire.encode_frame(wire.KINDS[kind], fields))
            answer = receive_answer(connection)
        self.assertEqual(wire.decode_frame(answer)[1]["code"], UNKNOWN_GROUP)

    def test_concurrent_creations_stop_at_the_count(self) -> None:
        def create(number: int) -> str:
            try:
                self.acme.open_group(f"acme/{number}", replicas=3 * (number % 2))
            except sluice.Error as error:
                return error.code
            return "ok"

        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            self.assertEqual(sorted(pool.map(create, range(12))), ["forbidden"] * 8 + ["ok"] * 4)
        self.acme.delete_group(self.acme.logs()[0][0])
        self.assertEqual(create(12), "ok")

    def test_its_standbys_leave_room_for_others(self) -> None:
        part = "x" * 240 + "/"
        with self.assertRaisesRegex(sluice.Error, "6 KiB"):
            for number in range(30):
                self.acme.follow("acme/" + part, name=f"standby-{number}").close()
        self.acme.follow("acme/" + part, name="standby-0", keep_bytes=1).close()
        self.root.follow("root/" + part, name="standby-99").close()

    def test_offsets_of_its_deleted_logs_go_without_a_refusal(self) -> None:
        def consume(session: sluice.Session, log: str) -> None:
            session.append(session.open_group(log), "entry")
            with session.consumer(log, "mail") as consumer:
                consumer.commit(consumer.next())

        for log in "globex/a", "acme/gone":
            consume(self.root, log)
        offsets = re.findall(r"group (\d+)", self.admin("consumer", "init"))[0]
        self.admin("user", "grant", "acme", "--rights=read,append,trim", f"--on={offsets}")
        gone = self.acme.find_group("acme/gone")
        self.acme.delete_group("acme/gone")
        consume(self.acme, "acme/kept")
        wait_until(lambda: gone not in self.root.offsets("mail"), "the offset is gone")
        self.assertEqual(len(self.root.offsets("mail")), 2)
        self.assertEqual(self.audit(user="acme", outcome="forbidden"), [])

    def test_it_can_have_an_offsets_group_of_its_own(self) -> None:
        self.acme.append(self.acme.open_group("acme/a"), "entry")
        offsets = self.acme.open_group("acme/offsets")
        with sluice.Session(self.addresses, tls_dir=self.login, timeout=60, offsets_group=offsets) as session:
            with session.consumer("acme/a", "mail") as consumer:
                consumer.commit(consumer.next())
            self.assertEqual(len(session.offsets("mail")), 1)
