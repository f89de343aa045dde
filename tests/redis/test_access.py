"""Passwords, users, TLS, and the commands and settings that are refused."""

import re
import socket
import ssl
from pathlib import Path

from harness import page
from harness.env import free_port, seconds, wait_until
from harness.namespace import enter_network_with_bindv6only, enter_own_network
from harness.node import command_line
from harness.owners import FORBIDDEN, OK, append_as_owner
from harness.secure_case import SecureCase
from redis_case import REFERENCE, RedisCase
from redis_nodes import GROUP, ask_own, own_redis, try_port
from resp import Connection, Refusal, encode


def listed(title, row):
    """The words in code style in the second column of these rows of the page."""
    lines = [line for line in page.sections(REFERENCE)[title].splitlines() if line.startswith(f"| {row}")]
    assert lines, row
    return [word for line in lines for word in re.findall("`([^`]+)`", line.split("|")[2])]


class AccessTest(RedisCase):
    def refused_start(self, node, *options, status=2):
        return self.sluice(*node.arguments()[1:], *options, check=status).stderr.decode().splitlines()[-1]

    def test_a_sort_that_stores_ties_is_refused(self):
        client = self.connect(self.redis_cluster(1).nodes[1])
        client.pipeline(("SADD", "jobs", 1, 2), ("MSET", "weight:1", 0, "weight:2", 0))
        self.assertRaisesRegex(Refusal, "RPUSH the result", client.ask, "SORT", "jobs", "store", "queue", "Alpha", "BY", "weight:*")
        self.assertEqual(client.ask("EXISTS", "queue"), 0)
        for options in "BY weight:* ALPHA", "BY weight:* STORE alpha", "BY nosort ALPHA STORE queue", "ALPHA GET weight:* STORE by":
            self.assertTrue(client.ask("SORT", "jobs", *options.split()))

    def test_each_user_loses_the_commands_that_the_page_lists_and_no_others(self):
        users = self.write_file("user default on >secret ~* &* +@all\nuser anna on >a ~* &* +@all\n"
                                "user selector on >s (~* &* +@all)\nuser reader on >r ~public:* +get +replicaof")
        node = self.redis_cluster(1, settings=f"aclfile {users}").nodes[1]
        refused = {name.lower().replace(" ", "|") for name in listed("Refused commands", "refused")}
        with own_redis(node) as own:
            if "valkey_version:9" in own.ask("INFO", "server"):
                refused.add("copy")
            arities = {}
            for command in own.ask("COMMAND"):
                arities.update({one[0]: one[1] for one in command[9] or [command]})
            for user in "default", "anna", "selector":
                denied = {name for name, arity in arities.items()
                          if own.ask("ACL", "DRYRUN", user, *[*name.split("|"), *["0"] * 20][:abs(arity)]) != "OK"}
                # The proxy runs CLIENT KILL, and CLIENT UNPAUSE stands for the right to it.
                self.assertEqual({name for name in denied if not name.startswith("cluster|")},
                                 refused - {"cluster", "client|unpause"} | {"client|kill"}, user)
                self.assertIn("cluster|reset", denied)

        for login in ("default", "secret"), ("anna", "a"), ("selector", "s"), ("reader", "r"):
            client = self.connect(node)
            client.ask("AUTH", *login)
            self.assertRaisesRegex(Refusal, "NOPERM", client.ask, "REPLICAOF", "NO", "ONE")
        self.assertIsNone(client.ask("GET", "public:a"))
        self.assertRaisesRegex(Refusal, "NOPERM", client.ask, "GET", "private")
        client.ask("AUTH", "secret")
        for words in ("CONFIG", "SET", "appendonly", "yes"), ("ACL", "SETUSER", "default", "+@all"), ["SYNC"], ["SHUTDOWN"]:
            self.assertRaisesRegex(Refusal, "NOPERM", client.ask, *words)
            self.assertRaises(Refusal, client.ask, "EVAL", "return redis.call(unpack(ARGV))", 0, *words)
        self.assertEqual(client.ask("SET", "a", 1), "OK")

    def test_the_settings_that_the_page_lists_are_refused_also_in_an_included_file(self):
        node = self.redis_cluster(1, start=False).nodes[1]
        for setting in listed("Settings", "refused"):
            line = setting.replace("HOST PORT", f"127.0.0.1 {free_port()}").replace("PORT", str(free_port())).replace("OLD NEW", "role r")
            for text in line, f"include {self.write_file(line.upper().replace('SLUICE', 'sluice'))}":
                self.assertIn(setting.split()[0], self.refused_start(node, "--redis-config", self.write_file(text)).lower())
        self.assertIn("no-such-setting", self.sluice(*node.arguments()[1:], "--redis-config", self.write_file("no-such-setting 1"),
                                                     check=1).stderr.decode())

    def test_settings_of_a_lone_redis_are_ignored_and_others_count(self):
        node = self.redis_cluster(1, settings=f"port {free_port()}\nbind 127.0.0.1\ndaemonize yes\nsave 1 1\ndir {self.directory}\n"
                                              "repl-timeout 1\nmaxmemory 100mb\nmaxclients 1\nuser anna on >a ~* +@all").nodes[1]
        client = self.connect(node)
        self.assertEqual([client.ask("CONFIG", "GET", name)[1] for name in ("port", "save", "maxmemory")], ["0", "", str(100 << 20)])
        self.assertIn("daemonize", Path(node.log_path).read_text())
        with Connection(node.redis_port) as second:
            self.assertIn("max number of clients", str(second.receive()))
        client.ask("AUTH", "anna", "a")
        self.assertRaisesRegex(Refusal, "NOPERM", client.ask, "BGSAVE")

    def test_settings_count_with_a_byte_order_mark_in_utf16_and_with_cr_alone(self):
        node = self.redis_cluster(1, start=False).nodes[1]

        def write(data):
            path = self.write_file("")
            Path(path).write_bytes(data)
            return path

        wide = write("# a comment\r\nrequirepass gr\u00fc\u00df\r\n".encode("utf-16"))
        old = write(b"# a comment\rmaxmemory 100mb\rtimeout 1234\r")
        users = write("user anna on >a ~* +@all\r".encode("utf-8-sig"))
        joined = "".join(f"\ufeff{text}\n" for text in (f"include {wide}", f"# more\ninclude {old}", f"aclfile {users}", "syslog-ident 'a\rb'"))
        node.options["redis-config"] = write(joined.encode())
        node.start()
        client = self.connect(node)
        self.assertRaisesRegex(Refusal, "NOAUTH", client.ask, "GET", "a")
        client.pipeline(("AUTH", "gr\u00fc\u00df".encode()), ("AUTH", "anna", "a"))
        self.assertEqual([client.ask("CONFIG", "GET", name)[1] for name in ("maxmemory", "timeout", "syslog-ident")],
                         [str(100 << 20), "1234", "a\rb"])
        del node.options["redis-config"]
        for data, why in ((b"timeout 1\n" + "hz 10\r\n".encode("utf-16-le"), "line 2: .*UTF-16"),
                          ("hz 10\n".encode("utf-16") + b"x", "not valid UTF-16"), (b"#\r\rappendonly yes\r", "line 3: appendonly")):
            self.assertRegex(self.refused_start(node, "--redis-config", write(data)), why)

    def test_a_port_beyond_loopback_needs_a_password_and_the_other_ports_need_a_secure_cluster(self):
        enter_own_network(self)
        node = self.redis_cluster(1, start=False).nodes[1]
        del node.options["redis-listen"]
        wide = "--redis-listen", f"0.0.0.0:{node.redis_port}"
        self.assertIn("--redis-allow-no-password", self.refused_start(node, *wide))
        for settings in "requirepass secret\nuser anna on nopass ~* +@all", 'requirepass ""':
            self.assertIn("--redis-allow-no-password", self.refused_start(node, *wide, "--redis-config", self.write_file(settings)))
        for half in "--open", "--redis-allow-no-password":
            self.assertIn("--open and --redis-allow-no-password", self.refused_start(node, *wide, half))
        password = "--redis-config", self.write_file("requirepass secret")
        for option in "listen", "redis-forward-listen":
            options = {**node.options, "redis-listen": f"127.0.0.1:{node.redis_port}", option: f"0.0.0.0:{node.port}"}
            done = self.sluice(node.command, *command_line(options), *password, "--redis-allow-open-cluster", check=1)
            self.assertIn(b"add --open", done.stderr)

    def test_a_port_on_all_addresses_takes_ipv4_whatever_the_sysctl_says(self) -> None:
        enter_network_with_bindv6only(self)
        node = self.redis_cluster(1, start=False, settings="requirepass secret").nodes[1]
        node.options["redis-listen"] = f"[::]:{node.redis_port}"
        node.spawn()
        self.sluice("init", "--cluster", node.address, "--cluster-id", self.redis.name, check=0, timeout_s=90)
        node.wait_until_ready()
        self.wait_until_up(node)
        self.assertEqual(self.connect(node).ask("AUTH", "secret"), "OK")

    def test_wrong_passwords_are_limited_however_they_are_sent(self):
        node = self.redis_cluster(1, settings="requirepass secret\nuser ben on >right ~* &* +@all").nodes[1]

        def talk(request: bytes, host: str = "127.0.0.1") -> bytes:
            with socket.create_connection(("127.0.0.1", node.redis_port), seconds(30), (host, 0)) as client:
                client.sendall(request + b"QUIT\r\n")
                return client.makefile("rb").read()

        for _ in range(30):  # After SUBSCRIBE the proxy cannot tell which reply is that of AUTH.
            self.assertNotIn(b"-ERR", talk(b"AUTH secret\r\nSUBSCRIBE news\r\n"))
        self.assertEqual(talk(b"AUTH old\r\n" * 100).count(b"-WRONGPASS"), 100, "a pool with an old password")
        self.assertNotIn(b"-ERR", talk(b"AUTH secret\r\nCLIENT REPLY ON\r\n" + b"AUTH secret\r\n" * 100))
        for number, (first, guess) in enumerate((
                (b"", b"AUTH wrong\r\n"), (b"", encode("HELLO", 3, "AUTH", "default", "wrong")), (b"", b'"AUTH" wrong\r\n'),
                (b"CLIENT REPLY ON\r\n", b"AUTH wrong\r\n"), (b"MULTI\r\n", b"AUTH wrong\r\n"))):
            guesses = b"".join(guess.replace(b"wrong", b"%05d" % count) for count in range(200))
            replies = talk(b"AUTH ben right\r\n" + first + guesses, f"127.0.0.{number + 2}")
            self.assertIn(replies.count(b"-WRONGPASS") + replies.count(b"+QUEUED"), range(20, 100), guess)
            self.assertIn(b"too many wrong passwords", replies)
        for unusual in b"*0\r\nAUTH wrong\r\n", b"*2\r $4\r AUTH  $5\r wrong  " * 2:
            self.assertNotIn(b"WRONGPASS", talk(unusual))
        self.assertEqual(talk(b"AUTH ben right\r\n", "127.0.0.2") + talk(b"AUTH secret\r\n"), b"+OK\r\n" * 4)

    def test_a_password_holds_at_each_node_and_unequal_users_are_reported(self):
        self.redis_cluster(settings="requirepass secret")
        for node in self.nodes.values():
            client = self.connect(node)
            self.assertRaisesRegex(Refusal, "NOAUTH", client.ask, "GET", "n")
            self.assertRaisesRegex(Refusal, "WRONGPASS", client.ask, "AUTH", "wrong")
            self.assertRaisesRegex(Refusal, "WRONGPASS", client.ask, "AUTH", "sluice", "secret")
            self.assertEqual(client.pipeline(("AUTH", "secret"), ("INCR", "n"))[1], node.id)
            self.assertEqual(self.metric(node, "settings_differ"), 0)
            self.assertEqual(Path(node.directory, "redis").stat().st_mode & 0o077, 0)
            self.assertNotIn("secret", node.log())
        other = self.follower()
        other.stop()
        other.options["redis-config"] = self.write_file("user default on >secret >next ~* &* +@all")
        other.start()
        wait_until(lambda: self.metric(other, "settings_differ") == 1, "the node reports other users")
        self.transfer(other)
        wait_until(lambda: self.metric(other, "primary"), "the node forwards no more")
        self.assertEqual(try_port(other, ("AUTH", "next"), ("GET", "n")), "3")

    def test_a_node_with_a_password_does_not_forward_to_a_primary_without_one(self):
        self.redis_cluster()
        strict = self.follower()
        self.ask(self.primary(), "SET", "key", "value")
        strict.stop()
        strict.options.update({"redis-config": self.write_file("requirepass secret"), "redis-timeout-ms": 1000})
        strict.start()
        wait_until(lambda: ask_own(strict, "GET", "key"), "it follows")
        self.assertIsNone(try_port(strict, ("GET", "key")))


class TlsTest(RedisCase, SecureCase):
    def test_clients_and_forwarding_use_tls_and_only_an_admin_appends_to_the_group(self):
        cluster = self.redis_cluster(start=False)
        for node in self.nodes.values():
            self.sluice("tls", "node", node.id, "--dir", self.tls, "--host", "127.0.0.1", check=0)
            node.forward_port = free_port()
            node.options.update({"tls-dir": self.tls / f"node-{node.id}", "redis-tls-dir": self.tls / f"node-{node.id}",
                                 "redis-forward-listen": f"127.0.0.1:{node.forward_port}"})
        self.nodes[3].options["redis-tls-verify-clients"] = None
        cluster._control = cluster.pipe("--tls-dir", self.operator)
        self.start_nodes()
        primary, anna = self.primary(), self.certificate("anna")
        anonymous, certified = (ssl.create_default_context(cafile=self.tls / "public/ca.crt") for _ in range(2))
        certified.load_cert_chain(f"{anna}/tls.crt", f"{anna}/tls.key")
        value = self.random.randbytes(1 << 20)
        for node in self.nodes.values():
            replies = self.connect(node, tls=certified).pipeline(("SET", "large", value), ("GET", "large"), ("INCR", "n"))
            self.assertTrue(replies == ["OK", value.decode("latin-1"), node.id])
            self.assertIsNone(try_port(node, ["PING"]))
            self.assertEqual(try_port(node, ["PING"], tls=anonymous), None if node.id == 3 else "PONG")
        self.assertEqual(self.run_program("redis-cli", "-p", self.nodes[1].redis_port, "--tls", "--cacert", self.tls / "public/ca.crt",
                                          "GET", "n"), "3\n")

        primary.redis_port, port = primary.forward_port, primary.redis_port  # Only nodes may use it.
        for tls in None, anonymous, certified:
            self.assertIsNone(try_port(primary, ("INCR", "n"), tls=tls))
        primary.redis_port = port

        self.admin("user", "add", "anna", "--rights", "read,append", "--on", "all")
        self.run_as(anna, "append", "--group", 0, stdin=b"entry\n")
        self.assertIn("only from its owner (redis)", self.run_as(anna, "append", "--group", GROUP, stdin=b"entry\n", check=1))
        self.assertEqual([append_as_owner(primary, GROUP, b"entry", user) for user in (anna, self.operator)], [FORBIDDEN, OK])
        primary.kill()
        self.assertEqual(self.connect(self.follower(), tls=certified).ask("GET", "n"), "3")
