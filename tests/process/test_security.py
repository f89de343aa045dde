"""Users, rights, limits and modes, with the procedures of docs/operating/secure.md."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from harness import page
from harness.env import BINARY, free_port, seconds, wait_until
from harness.frames import receive_answer, receive_frame
from harness.load import Load
from harness.secure_case import SecureCase

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "wire"))
from foreign.client import Client, Connection, Refused  # noqa: E402
from foreign.encodings import KINDS, TABLES, encode_frame  # noqa: E402
from foreign.login import Login  # noqa: E402

OVERLOADED, INVALID_REQUEST, FORBIDDEN = 4, 9, 17
CLIENT_MEMBERS, ADD_GROUPS, LIST_NAMES = 17, 6, 40
NO_RIGHT = "does not have this right"


class UsersTest(SecureCase):
    def test_the_commands_of_the_page(self) -> None:
        blocks = re.findall(r"^```(\w*)\n(.*?)^```$", page.read("docs/operating/secure.md"), re.MULTILINE | re.DOTALL)
        script = "".join(text for language, text in blocks if not language)
        script = re.sub(r":710(\$n|\d)", r":${ports[\1]}", script)
        script = script.replace("sluice serve", "sluice serve --shards 1 --segment-bytes 8MiB --no-pin")
        script = script.replace("--cluster ", f"--timeout-ms {int(seconds(20_000))} --cluster ")
        place = Path(self.directory, "page")
        place.mkdir()
        head = f"ports=(0 {free_port()} {free_port()} {free_port()}); trap 'kill $(jobs -p); wait' EXIT\n"
        with subprocess.Popen(["bash", "-ec", head + script], cwd=place, text=True, start_new_session=True,
                              env={**os.environ, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as shell:
            try:
                output = shell.communicate(timeout=seconds(90))[0]
            except subprocess.TimeoutExpired:
                os.killpg(shell.pid, signal.SIGKILL)
                raise
        self.assertEqual(shell.returncode, 0, output)
        self.assertIn("hello\norder\n", output)
        self.assertRegex(output, r"shop +no +10485760 +1000 +20 +read,append on 0-3")

    def test_a_user_does_what_was_granted_and_the_audit_log_has_the_rest(self) -> None:
        cluster = self.secure_cluster(groups=4, shards=2)
        shop = self.certificate("shop")
        self.assertIn("has no user shop", self.run_as(shop, "read", check=1))
        self.assertIn("needs TLS", self.run_as(None, "read", check=1))
        self.admin("user", "add", "shop", "--rights", "read,append", "--on", "1")
        self.run_as(shop, "append", "--group", 1, stdin=b"mine\n")
        self.assertEqual(self.run_as(shop, "read", "--group", 1), "mine\n")
        status, = json.loads(self.run_as(shop, "status", "--json"))
        self.assertEqual([group["group"] for group in status["groups"]], [1])
        self.assertNotIn("access", status)
        self.assertIn("needs the right 'status'", self.run_as(shop, "health", check=3))
        for event, command in {"append": "append --group 3", "read": "read --group 3",
                               "trim": "trim --group 1 --first 2", "delete": "group delete 1",
                               "retention": "group set 1 --retain-age 1s", "change_cluster": "group create",
                               "list_users": "user list", "change_access": "access both"}.items():
            with self.subTest(command):
                self.assertIn(NO_RIGHT, self.run_as(shop, *command.split(), stdin=b"x\n", check=1))
                line = self.wait_for_audit(event=event, user="shop", outcome="forbidden")
                self.assertRegex(line["address"], r"^127\.0\.0\.1:\d+$")
        self.admin("group", "delete", 2)
        self.wait_for_audit(event="delete", user="operator", group=2, outcome="ok")
        self.wait_for_audit(event="change_access", outcome="ok", detail="add shop read,append on 1")
        self.assertIn("last admin", self.admin("user", "remove", "operator", check=1))

        waiting = Connection(cluster.addresses()[0], 1, cluster.name, Login(shop))
        self.addCleanup(waiting.close)
        behind = cluster.group_status(1)[1]["last_index"] + 1
        waiting.send("ClientRead", {"request_id": 99, "group": 1, "from_index": behind, "wait_ms": 60_000})
        waiting.ask("ClientStatus")
        self.admin("user", "revoke", "shop", "--rights", "read", "--on", "all")
        self.run_as(shop, "append", "--group", 1, stdin=b"not for the read that waits\n")
        self.assertRaises(ConnectionError, waiting.receive, "ClientReadReply")

    def test_the_audit_log_has_a_refused_hello_and_the_true_outcome_of_a_trim(self) -> None:
        cluster = self.secure_cluster()
        address, login = cluster.addresses()[0], Login(self.certificate("shop"))
        self.admin("user", "add", "shop", "--rights", "trim", "--on", 0)
        last = int(self.run_as(self.operator, "append", stdin=b"one\ntwo\n").split()[-1])
        connection = Connection(address, 0, cluster.name, login)
        self.addCleanup(connection.close)
        trim = encode_frame(KINDS["ClientTrim"], {"request_id": 5, "first_index": last})
        with mock.patch.dict(TABLES, {CLIENT_MEMBERS: ("ClientMembers", "request_id:u64 change:u8")}):
            refused = encode_frame(CLIENT_MEMBERS, {"request_id": 5, "change": ADD_GROUPS})
        connection._socket.sendall(trim + refused)
        self.assertEqual(self.wait_for_audit(event="trim")["outcome"], "ok")

        self.assertRaises(Refused, Connection, address, 0, "x" * 5000, login)
        self.assertLess(len(self.wait_for_audit(event="login", user="shop", outcome="wrong_cluster")["detail"]), 500)

    def test_passwords_also_from_the_foreign_client(self) -> None:
        cluster = self.secure_cluster(groups=2, shards=2)
        public, right = self.tls / "public", self.password_file("pä ss,word")
        self.admin("user", "add", "anna", "--new-password-file", right, "--rights", "read,append", "--on", 1)
        client = Client(cluster.addresses(), cluster.name, login=Login(public, "anna", "pä ss,word"))
        self.addCleanup(client.close)
        client.append(1, 7, 1, [b"foreign"])
        with self.assertRaisesRegex(Refused, f"code {FORBIDDEN}"):
            client.append(0, 7, 1, [b"not granted"])
        read = ("read", "--group", 1, "--user", "anna", "--password-file")
        self.assertEqual(self.run_as(public, *read, right), "foreign\n")
        self.wait_for_audit(event="login", user="anna", outcome="ok", detail="by password")
        for user, password in (("anna", "wrong"), ("nobody", "x"), ("operator", ""), ("", "")):
            with self.subTest(user), self.assertRaisesRegex(Refused, f"code {FORBIDDEN}"):
                Connection(cluster.addresses()[0], 0, cluster.name, Login(public, user, password))
        self.wait_for_audit(event="login", user="anna", outcome="forbidden")
        self.assertIn("needs TLS", self.run_as(None, *read, right, check=2))
        self.admin("user", "password", "anna", "--no-password")
        self.assertIn("password is wrong", self.run_as(public, *read, right, check=1))
        for path in filter(Path.is_file, Path(cluster.nodes[1].directory).glob("*/*")):
            self.assertFalse(b"anna" in path.read_bytes(), f"{path} has a user")

    def test_wrong_passwords_are_limited_for_one_name_and_address(self) -> None:
        cluster, public = self.secure_cluster(), self.tls / "public"
        for user in "anna", "ben":
            self.admin("user", "add", user, "--new-password-file", self.password_file("right"), "--rights", "read", "--on", 0)

        def log_in(user: str, password: str) -> str:
            try:
                Connection(cluster.addresses()[0], 0, cluster.name, Login(public, user, password)).close()
            except (Refused, ConnectionError) as refusal:
                return str(refusal)
            return ""

        self.assertEqual({log_in("ben", "right") for _ in range(25)}, {""})
        # On a busy machine, a client that hashes each guess stays below the limit.
        with mock.patch("hashlib.pbkdf2_hmac", return_value=bytes(32)):
            for user in "nobody", "anna":
                wait_until(lambda: "too many wrong passwords" in log_in(user, "wrong"), "guesses are refused", 60, 0)
        self.wait_for_audit(event="login", user="anna", outcome="overloaded")
        self.assertGreaterEqual(len(self.audit(user="nobody", outcome="forbidden")), 20)
        self.assertEqual(log_in("ben", "right"), "")
        wait_until(lambda: log_in("anna", "right") == "", "the user is let in again")

    def test_a_user_sees_only_the_names_of_its_groups(self) -> None:
        cluster, shop = self.secure_cluster(groups=3), self.certificate("shop")
        for group, name in (1, "orders"), (2, "salaries"):
            self.admin("group", "set", group, "--name", name)
        self.admin("user", "add", "shop", "--rights", "append", "--on", 1)
        self.run_as(shop, "append", "--group", "orders", stdin=b"mine\n")
        self.assertIn("no group has the name", self.run_as(shop, "append", "--group", "salaries", stdin=b"x\n", check=1))
        for holder, sees in (shop, False), (self.operator, True):
            connection = Connection(cluster.addresses()[0], 0, cluster.name, Login(holder))
            self.addCleanup(connection.close)
            with mock.patch.dict(TABLES, {CLIENT_MEMBERS: ("ClientMembers", "request_id:u64 change:u8")}):
                connection._socket.sendall(encode_frame(CLIENT_MEMBERS, {"request_id": 5, "change": LIST_NAMES}))
            answer = receive_answer(connection._socket)
            self.assertEqual((b"orders" in answer, b"salaries" in answer), (True, sees))

    def test_a_byte_order_mark_is_no_part_of_a_password(self) -> None:
        self.secure_cluster(groups=2, shards=2)
        plain, marked = self.password_file("secret"), self.password_file("\ufeffsecret\r")
        public, read = self.tls / "public", ("read", "--group", 1, "--user", "anna", "--password-file")
        self.admin("user", "add", "anna", "--new-password-file", marked, "--rights", "read", "--on", "all")
        for file in (plain, marked):
            self.run_as(public, *read, file)
        # Only the first mark is removed. So this stores what version 0.2.0 stored for `marked`.
        change = ("user", "password", "anna", "--new-password-file")
        self.admin(*change, self.password_file("\ufeff\ufeffsecret"))
        self.run_as(public, *read, marked)
        self.run_as(public, *read, "/dev/stdin", stdin=Path(marked).read_bytes())
        self.assertIn("password is wrong", self.run_as(public, *read, self.password_file("\ufeffother"), check=1))
        self.assertIn("byte order mark", self.admin(*change, self.password_file("\ufeff"), check=2))
        Path(marked).write_text("secret\n", encoding="utf-16")
        self.assertIn("UTF-16", self.admin(*change, marked, check=2))

    def test_a_running_client_reads_its_password_file_again(self) -> None:
        cluster = self.secure_cluster()
        node, file = cluster.nodes[1], self.password_file("first")
        self.admin("user", "add", "anna", "--new-password-file", file, "--rights", "read", "--on", "all")
        pipe = cluster.pipe("--tls-dir", self.tls / "public", "--user", "anna", "--password-file", file)
        self.assertTrue(pipe.read(timeout_ms=20_000)["ok"])
        self.admin("user", "password", "anna", "--new-password-file", self.password_file("second"))
        for content in ("second\n", ""):  # an empty file is being replaced
            Path(file).write_text(content)
            node.kill()
            node.start()
            answer = pipe.read(timeout_ms=20_000)
            self.assertTrue(answer["ok"], answer)

    def test_a_paused_node_closes_the_connections_of_a_user_who_was_added_again(self) -> None:
        cluster = self.secure_cluster(3, groups=2, shards=2)
        password, paused = self.password_file("old"), cluster.nodes[cluster.follower()]
        for name in ("bob", "stays"):
            self.admin("user", "add", name, "--new-password-file", password, "--rights", "read", "--on", "all")
        self.admin("access", "secure")  # ends when all members have stored the users
        logins = [Login(self.tls / "public", name, "old") for name in ("stays", "bob")] + [Login(self.certificate("bob"))]
        stays, *of_bob = [Connection(paused.address, 1, cluster.name, login) for login in logins]
        for connection in (stays, *of_bob):
            self.addCleanup(connection.close)
        paused.pause()
        running = [node for node in cluster.nodes.values() if node is not paused]
        wait_until(lambda: all(f"lost the connection to node {paused.id}" in node.log() for node in running),
                   "no change can wait in a socket of the paused node")
        others = ",".join(node.address for node in running)
        new = ("--new-password-file", self.password_file("new"))
        for change in (("remove", "bob"), ("add", "bob", *new, "--rights", "read", "--on", "all"),
                       ("password", "stays", *new)):
            self.sluice("user", *change, "--cluster", others, "--cluster-id", cluster.name, "--tls-dir", self.operator,
                        "--timeout-ms", int(seconds(20_000)), check=0)
        paused.resume()
        self.admin("access", "secure")
        for connection in of_bob:
            self.assertRaises(ConnectionError, connection.ask, "ClientStatus")
        self.assertEqual(stays.ask("ClientStatus")[0]["node_id"], paused.id)

    def test_a_flood_of_changes_waits_and_loses_no_line(self) -> None:
        cluster = self.secure_cluster(audit_bytes_max="2MiB")
        self.admin("user", "add", "shop", "--rights", "admin", "--on", 0)
        flood = Connection(cluster.addresses()[0], 0, cluster.name, Login(self.certificate("shop")))
        self.addCleanup(flood.close)
        flood._socket.sendall(b"".join(encode_frame(KINDS["ClientTrim"], {"request_id": number, "first_index": 1})
                                       for number in range(1, 3001)))
        answered = 1500  # most of a burst
        for _ in range(answered):
            self.assertEqual(flood.receive("ClientTrimReply")[0]["code"], 0)
        self.admin("user", "add", "not-delayed")
        self.wait_for_audit(detail="add not-delayed")
        self.assertTrue(answered <= len(self.audit(event="trim", outcome="ok")) < 3000)
        self.assertEqual(self.audit(event="dropped"), [])

    def test_trims_that_wait_hold_up_neither_their_connection_nor_another_one_of_the_user(self) -> None:
        cluster = self.secure_cluster(audit_bytes_max="1MiB")
        self.admin("user", "add", "shop", "--rights", "read,trim", "--on", 0)
        login = Login(self.certificate("shop"))
        flood, other = (Connection(cluster.addresses()[0], 0, cluster.name, login) for _ in range(2))
        for connection in flood, other:
            self.addCleanup(connection.close)
        trims = b"".join(encode_frame(KINDS["ClientTrim"], {"request_id": number, "first_index": 1})
                         for number in range(1, 4001))  # the burst, and two minutes at the rate
        flood._socket.sendall(trims + encode_frame(KINDS["ClientRead"], {"request_id": 5000, "from_index": 1}))
        answered = 0
        while (kind := receive_frame(flood._socket)[5]) != KINDS["ClientReadReply"]:
            answered += kind == KINDS["ClientTrimReply"]
            self.assertLess(answered, 2000, "the read waits behind the trims")
        self.assertEqual(other.ask("ClientTrim", first_index=1)[0]["code"], 0)
        for number in range(answered + 1, answered + 4):
            self.assertEqual(flood.receive("ClientTrimReply")[0]["request_id"], number)
        flood._socket.sendall(encode_frame(KINDS["ClientTrim"], {"request_id": 5001, "first_index": 2**64 - 1}) +
                              encode_frame(KINDS["ClientRead"], {"request_id": 5002, "from_index": 1}))
        self.admin("user", "revoke", "shop", "--rights", "trim", "--on", 0)
        # Nothing passes a deletion, so all earlier answers come before that of the read.
        rest = [flood.receive("ClientTrimReply")[0] for _ in range(answered + 4, 4002)]
        self.assertNotEqual(rest[-2]["code"], 0, "a trim that has waited needs the right")
        self.assertEqual(rest[-1]["request_id"], 5001)
        self.assertEqual(flood.receive("ClientReadReply")[0]["request_id"], 5002)

    def test_an_audit_log_that_cannot_be_written_refuses_trims_at_last_and_holds_up_nothing(self) -> None:
        place = Path(self.directory, "audit")
        place.mkdir()
        cluster = self.secure_cluster(audit_log=place / "log", audit_bytes_max="1MiB")
        place.rename(place.with_name("away"))
        codes = []
        for name in "abcdef":  # 700 trims fit into the burst of each
            self.admin("user", "add", name, "--rights", "read,trim", "--on", 0)
            connection = Connection(cluster.addresses()[0], 0, cluster.name, Login(self.certificate(name)))
            self.addCleanup(connection.close)
            connection._socket.sendall(b"".join(encode_frame(KINDS["ClientTrim"], {"request_id": number, "first_index": 1})
                                                for number in range(1, 701)))
            codes += [connection.receive("ClientTrimReply")[0]["code"] for _ in range(700)]
        self.assertEqual(set(codes), {0, OVERLOADED})
        self.assertEqual(connection.ask("ClientRead", from_index=1)[0]["code"], 0)
        self.admin("user", "remove", "a")
        place.mkdir()

        def has_the_last_line() -> bool:
            with contextlib.suppress(FileNotFoundError):  # before the first write, and during a rotation
                return "remove a" in (place / "log").read_text()
            return False

        wait_until(has_the_last_line, "the log is written")
        self.assertEqual("".join(path.read_text() for path in place.iterdir()).count('"event":"trim"'), codes.count(0))

    def test_the_text_of_a_client_or_a_node_stays_one_line(self) -> None:
        cluster = self.cluster(1)
        node, forged = cluster.nodes[1], "x\ninfo forged\x1b[2J\x9b"
        self.assertRaises(Refused, Connection, node.address, 0, forged + "y" * 9000)
        wait_until(lambda: "refused a connection" in node.log(), "the node logs the refusal")
        self.assertIn(r"x\x0ainfo forged\x1b[2J\xc2\x9byyy", node.log())
        self.assertLess(max(map(len, node.log().split("\n"))), 2200)
        error = self.sluice("read", "--cluster", node.address, "--cluster-id", forged, check=1).stderr.decode()
        self.assertTrue(error.rstrip("\n").isprintable(), error)

    def test_limits_slow_down_and_drop_nothing(self) -> None:
        cluster = self.secure_cluster()
        login = Login(self.certificate("shop"))
        self.admin("user", "add", "shop", "--rights", "read,append", "--on", "all", "--connections", 1)
        client = Client(cluster.addresses(), cluster.name, login=login)
        self.addCleanup(client.close)
        self.admin("user", "limit", "shop", "--requests-per-s", 20)
        began = time.monotonic()
        for sequence in range(1, 14):
            client.append(0, 7, sequence, [bytes(10_000)])
        self.assertGreater(time.monotonic() - began, 0.45)
        self.admin("user", "limit", "shop", "--requests-per-s", 0, "--bytes-per-s", 400_000)
        began = time.monotonic()
        for _ in range(3):
            self.assertEqual(len(list(client.read(0))), 13)
        self.assertGreater(time.monotonic() - began, 0.5)
        with self.assertRaisesRegex(ConnectionError, "limit of 1 connections"):
            Connection(cluster.addresses()[0], 0, cluster.name, login)

    def test_a_client_that_waits_long_at_its_limit_keeps_its_connection(self) -> None:
        cluster = self.secure_cluster()
        last = int(self.run_as(self.operator, "append", stdin=b"x" * 30_000).split()[-1])
        self.admin("user", "add", "shop", "--rights", "read", "--on", 0, "--bytes-per-s", 10_000)
        pipe = cluster.pipe("--tls-dir", self.certificate("shop"), "--cluster-id", cluster.name)
        for _ in range(2):  # the second one waits 3 s; a client leaves a silent node after 2 s
            answer = pipe.read(**{"from": last}, timeout_ms=20_000)
            self.assertTrue(answer["ok"], answer)
        self.wait_for_audit(event="login", user="shop")
        self.assertEqual(len(self.audit(event="login", user="shop")), 1)

    def test_users_reach_nodes_that_were_down_or_join_and_outlive_the_majority(self) -> None:
        cluster = self.secure_cluster(3)
        gone, stays = self.certificate("gone"), self.certificate("stays")
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: self.admin("user", "add", name), ["a", "b", "gone"]))
        down = cluster.nodes[cluster.wait_for_leader()]
        down.kill()
        self.admin("user", "remove", "gone")
        self.admin("user", "add", "stays", "--rights", "status", "--on", "all")
        change = ("access", "both", "--timeout-ms", 1000)
        wait_until(lambda: f"node {down.id} is not connected" in self.admin(*change, check=1), "the node is named")
        down.start()
        cluster.options["tls-dir"] = self.tls / "node-1"
        joined = cluster.join()
        for node in (down, joined):
            wait_until(lambda: self.sluice("status", "--cluster", node.address, "--tls-dir", stays).returncode == 0,
                       f"node {node.id} knows the new user")
            with self.assertRaisesRegex(Refused, "no user gone"):
                Connection(node.address, 0, cluster.name, Login(gone))
        self.admin("user", "remove", "b")
        self.admin("access", "secure")  # ends when all members have stored the users
        for node_id in set(cluster.nodes) - {down.id}:
            cluster.forget(node_id)
        down.kill()
        recover = ("recover", "--cluster-id", cluster.name, "--data-dir", down.directory, "--accept-data-loss",
                   "--segment-bytes", "8MiB")
        self.assertIn(b"--tls-dir", self.sluice(*recover, check=1).stderr)
        self.sluice(*recover, "--tls-dir", down.options["tls-dir"], check=0)
        down.start()
        self.admin("user", "add", "later")
        self.assertEqual(self.users(), ["a", "anonymous", "later", "operator", "stays"])

        down.kill()
        Path(down.directory, "access").write_bytes(b"damaged")
        self.assertIn(b"access is damaged", self.sluice(*down.arguments()[1:], check=1).stderr)
        Path(down.directory, "access").unlink()
        self.sluice(*recover, "--tls-dir", down.options["tls-dir"], check=0)
        down.start()
        self.assertEqual((self.admin("access"), self.users()), ("secure\n", ["anonymous", "operator"]))


class ModeTest(SecureCase):
    def assert_closed(self) -> None:
        for node in self.clusters[-1].nodes.values():
            if node.running():
                with self.assertRaisesRegex((Refused, ConnectionError), "needs TLS|newest list of users"):
                    Connection(node.address, 0, "demo")

    def change_mode_with_a_kill(self, *mode: str) -> None:
        victim = self.random.choice(list(self.clusters[-1].nodes.values()))
        with ThreadPoolExecutor() as pool:
            change = pool.submit(self.admin, "access", *mode)
            time.sleep(self.random.uniform(0, 0.15))  # any moment is right
            victim.kill()
            victim.start()
            change.result()

    def test_open_to_secure_to_open_under_load_and_kills(self) -> None:
        cluster = self.cluster(groups=2, shards=2)
        shop = self.certificate("shop")
        plain = self.load(cluster, "plain", producer=7, rate=200)
        for node in cluster.nodes.values():
            plain.wait_for(10)
            if node.id == 3:
                self.admin("access", "both", "--timeout-ms", 700, check=1)
            node.kill()
            node.options |= {"tls-dir": self.tls / f"node-{node.id}", "open": None}
            node.start()
        secure = Load(cluster.pipe("--tls-dir", shop), self.history, "tls", group=1, producer=8, rate=200)
        self.loads.append(secure)
        secure.start()
        self.assertIn("only the certificate of the user 'operator'", self.run_as(shop, "access", "both", check=1))
        self.assertIn("has no users", self.run_as(shop, "user", "add", "shop", check=1))

        self.change_mode_with_a_kill("both")
        plain.wait_for(10)
        self.assertIn(NO_RIGHT, self.run_as(None, "group", "delete", 1, check=1))
        self.assertIn("never an admin",
                      self.admin("user", "grant", "anonymous", "--rights", "admin", "--on", 1, check=1))
        wait_until(lambda: "They came from 127.0.0.1" in self.admin("status", check=None), "status names the host")
        health = ("health", "--cluster", ",".join(cluster.addresses()), "--tls-dir", self.operator)
        wait_until(lambda: (done := self.sluice(*health)).returncode == 3 and b"without a login" in done.stdout,
                   "all groups have leaders, and health warns")
        self.admin("user", "add", "shop", "--rights", "append", "--on", 1)
        self.admin("user", "revoke", "anonymous", "--rights", "read", "--on", "all")
        self.admin("access", "both")  # ends when all members apply that
        old = Connection(cluster.addresses()[0], 0, cluster.name)
        self.addCleanup(old.close)
        self.assertEqual(old.ask("ClientRead", from_index=1)[0]["code"], INVALID_REQUEST)

        self.change_mode_with_a_kill("secure")
        self.assert_closed()
        self.assertRaises(OSError, old.ask, "ClientStatus")
        secure.wait_for(10)
        for node in cluster.nodes.values():
            node.kill()
        acknowledged = plain.acknowledged
        for node in cluster.nodes.values():
            node.start()
            self.assert_closed()
        secure.wait_for(20)
        self.assertEqual(plain.acknowledged, acknowledged)

        self.change_mode_with_a_kill("open", "--forget-users")
        plain.wait_for(10)
        secure.finish()
        self.assertEqual(self.users(), [])
        cluster.wait_until_equal((1,))
        self.admin("access", "open", "--forget-users")  # ends when all connected nodes have stored it
        cluster.nodes[1].kill()
        del cluster.nodes[1].options["tls-dir"]
        cluster.nodes[1].start()
        self.check(cluster, (0, 1))


if __name__ == "__main__":
    unittest.main()
