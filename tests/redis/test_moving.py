"""`sluice redis import --from`, and `sluice redis export`."""

import contextlib
import os
import signal
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import page
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.secure_case import SecureCase
from redis_case import SERVER, SMALL_LOG, RedisCase
from redis_nodes import GROUP, try_port
from resp import Connection, Refusal

PAGE = "docs/redis/migrate.md"
PATIENT = "--timeout-ms", 30_000
LIBRARY = "#!lua name=old\nredis.register_function('f', function() return 7 end)"


class MovingCase(RedisCase):
    server = SERVER

    def plain_redis(self, *options, folder=None, server=None, port=None):
        """Returns a connection to a Redis that runs alone, with `port` and `process`."""
        port = port or free_port()
        process = self.enterContext(subprocess.Popen(
            [server or self.server, "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--enable-debug-command", "yes",
             "--repl-diskless-sync-delay", "0", *map(str, options)],
            cwd=folder or tempfile.mkdtemp(dir=self.directory), stdout=subprocess.DEVNULL, preexec_fn=die_with_parent))
        self.addCleanup(process.kill)

        def attempt():
            with contextlib.suppress(ConnectionRefusedError, Refusal):  # It may still be loading.
                connection = self.enterContext(Connection(port, 60))
                return connection.ask("DBSIZE") is not None and connection

        connection = wait_until(attempt, "Redis listens")
        connection.port, connection.process = port, process
        return connection

    def watch(self, source, name="old"):
        """Starts a Sentinel of the source, and returns its port."""
        port = free_port()
        settings = self.write_file(f"bind 127.0.0.1\nport {port}\nsentinel monitor {name} 127.0.0.1 {source.port} 1")
        process = self.enterContext(subprocess.Popen([self.server, settings, "--sentinel"], cwd=self.directory, stdout=subprocess.DEVNULL,
                                                     preexec_fn=die_with_parent))
        self.addCleanup(process.kill)
        wait_until(lambda: source.ask("PUBSUB", "NUMSUB", "__sentinel__:hello")[1], "the Sentinel watches", 60)
        return port

    def fill(self, client):
        client.pipeline(*(("SET", f"key{number}", number) for number in range(1000)), ("SET", "large", self.random.randbytes(1 << 20)),
                        ("XADD", "stream", "*", "a", 1), ("XGROUP", "CREATE", "stream", "group", 0), ("HSET", "hash", "a", 1),
                        ("FUNCTION", "LOAD", LIBRARY), ("SELECT", 2), ("SET", "later", 1, "EX", 3600), ("SELECT", 0))

    def line(self, section, number, replacements, *options):
        """A command of the page, for this cluster."""
        addresses = ",".join(self.redis.addresses())
        line = page.commands(page.sections(PAGE)[section])[number]
        line = page.replaced(line, {"$N": addresses, "cache": self.redis.name, "/tmp/": f"{self.directory}/", **replacements})
        return " ".join([line, *map(str, options)])

    def start_import(self, port, *options):
        line = self.line("Follow a running Redis", 0, {"old.example.com:6379": f"127.0.0.1:{port}"}, "--redis-server", self.server, *options)
        with tempfile.NamedTemporaryFile(dir=self.directory, delete=False) as output:
            process = self.enterContext(subprocess.Popen(
                ["bash", "-c", f"exec {line}"], stdout=output, stderr=output, preexec_fn=die_with_parent,
                env={**os.environ, "TMPDIR": self.directory, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"}))
        self.addCleanup(process.kill)
        process.said = Path(output.name).read_text
        return process

    def wait_for_line(self, process, text, count=1):
        def has_line():
            has_ended = process.poll() is not None
            return process.said().count(text) >= count or self.assertFalse(has_ended, process.said())

        wait_until(has_line, f"the import says {text!r}", 60)

    def assert_fails(self, process, text):
        self.assertEqual(process.wait(seconds(60)), 1, process.said())
        self.assertIn(text, process.said())

    def cut_over(self, process):
        self.type_in(self.line("Cut over", 0, {}))
        self.assertEqual(process.wait(seconds(60)), 0, process.said())

    def assert_held(self, *nodes):
        def is_held(node):
            with contextlib.suppress(ConnectionError), Connection(node.redis_port) as client:
                client.send(("GET", "key1"))
                reply = client.receive()
                self.assertIsInstance(reply, Refusal)
                return "an import is unfinished" in str(reply)

        for node in nodes:
            wait_until(lambda: is_held(node), f"node {node.id} names the import", 60)

    def digest_of_export(self, *options):
        folder = tempfile.mkdtemp(dir=self.directory)
        self.type_in(self.line("Move out", 0, {"dump.rdb": f"{folder}/dump.rdb"}, "--redis-server", self.server, *options))
        self.assertEqual(os.listdir(folder), ["dump.rdb"])
        self.loaded = self.plain_redis(folder=folder)
        return self.loaded.ask("DEBUG", "DIGEST")

    def move_in_and_out(self, source):
        """A writer runs all the time, through a dropped link and the death of the leader."""
        self.redis_cluster(redis_server=self.server, election_timeout_ms=int(seconds(500)), **SMALL_LOG)
        self.fill(source)
        writer, counts = self.enterContext(Connection(source.port, 120)), [0]

        def write():
            with contextlib.suppress(ConnectionError):
                while True:
                    counts.append(writer.pipeline(["MULTI"], ("INCR", "n"), ("RPUSH", "list", "x"), ["EXEC"], ("WAIT", 1, 5))[3][0])

        def wait_for_writes():
            offset = int(source.info("replication")["master_repl_offset"])
            wait_until(lambda: any(int(replica[2]) > offset for replica in source.ask("ROLE")[2]), "the log has later writes", 60)

        with ThreadPoolExecutor(1) as threads:
            writes = threads.submit(write)
            try:
                process = self.start_import(source.port, *PATIENT)
                self.wait_for_line(process, "with a lag of")
                source.ask("CLIENT", "KILL", "TYPE", "replica")
                self.wait_for_line(process, "the stream continues")
                leader = self.nodes[self.redis.wait_for_leader(GROUP)]
                leader.kill()
                wait_for_writes()
                leader.start()
                self.assert_held(*self.nodes.values())
                self.cut_over(process)
                last = source.ask("GET", "n")
                wait_until(lambda: counts[-1] == int(last), "the writer has all its replies")
                self.assertEqual(self.ask(leader, "GET", "n"), last)
                self.assertEqual(self.assert_equal_digests(), source.ask("DEBUG", "DIGEST"))
                self.assertEqual(counts[-1], int(last), "the source takes no more writes")
            finally:
                writer.interrupt()
            writes.result()
        self.assertEqual(source.info("stats")["sync_full"], "1")
        self.ask(leader, "SET", "after", 1)
        self.assertEqual(self.digest_of_export(*PATIENT), self.assert_equal_digests())
        self.assertEqual(self.loaded.ask("FCALL", "f", 0), 7)
        self.assertGreater(self.loaded.pipeline(("SELECT", 2), ("TTL", "later"))[1], 0)


class MovingTest(MovingCase):
    def test_no_write_is_lost_on_the_way_in_and_out(self):
        self.move_in_and_out(self.plain_redis("--repl-backlog-size", "64mb"))

    def test_an_unfinished_import_never_serves_and_can_be_repeated_or_aborted(self):
        node = self.redis_cluster(1, **SMALL_LOG).nodes[1]
        source = self.plain_redis("--repl-diskless-sync", "no")
        self.fill(source)
        first = self.start_import(source.port)
        self.wait_for_line(first, "with a lag of")
        first.send_signal(signal.SIGTERM)
        self.assert_fails(first, "the cluster serves nobody")
        node.kill()
        node.start()
        self.assert_held(node)
        target = self.write_file("an older export")
        self.assertIn("unfinished", self.tool("redis", "export", target, "--redis-server", SERVER, check=1))
        self.assertEqual([path.read_text() for path in Path(self.directory).glob(f"{Path(target).name}*")], ["an older export\n"])

        second = self.start_import(source.port)
        self.wait_for_line(second, "with a lag of")
        self.type_in(self.line("If something fails", 0, {}))
        source.ask("DEL", "key1")
        self.assert_fails(second, "has taken over")
        self.assertEqual(self.ask(node, "DBSIZE"), 0)

        third = self.start_import(source.port, "--no-pause")
        self.wait_for_line(third, "with a lag of")
        source.pipeline(("DEBUG", "CHANGE-REPL-ID"), ("CLIENT", "KILL", "TYPE", "replica"), ("DEL", "key2"))
        self.wait_for_line(third, "the copy begins again")
        self.cut_over(third)
        self.assertEqual(self.assert_equal_digests(), source.ask("DEBUG", "DIGEST"))
        source.ask("SET", "not", "paused")

        os.remove(f"{self.directory}/cut-over")
        self.assert_fails(self.start_import(source.port), "written before")
        self.assertIn("keeps its data", self.tool("redis", "import", "--abort", check=1))
        self.assertEqual(self.ask(node, "GET", "key3"), "3")

    def assert_waits_for(self, remedy, process, source, node):
        self.wait_for_line(process, remedy)
        self.type_in(self.line("Cut over", 0, {}))
        self.wait_for_line(process, "the cut-over waits until no Sentinel watches")
        self.assertEqual(source.pipeline(("SET", "not", "paused"), ("WAIT", 1, 0)), ["OK", 1])
        self.assert_held(node)
        self.assertNotIn("cuts over", process.said())
        self.type_in(remedy)
        self.assertEqual(process.wait(seconds(60)), 0, process.said())
        self.assertEqual(self.ask(node, "GET", "not"), "paused")

    def test_the_cut_over_waits_for_a_sentinel_and_the_printed_remedy_works(self):
        node = self.redis_cluster(1).nodes[1]
        source = self.plain_redis()
        process = self.start_import(source.port)
        self.wait_for_line(process, "with a lag of")
        self.assertNotIn("Sentinel", process.said())
        port = self.watch(source, "old&tried")
        self.assert_waits_for(f"redis-cli -h 127.0.0.1 -p {port} SENTINEL REMOVE 'old&tried'", process, source, node)
        self.assertRegex(process.said(), "(?s)1 Sentinel watches the source.*no Sentinel is connected")

    def test_sentinels_are_found_without_the_right_to_count_them(self):
        node = self.redis_cluster(1).nodes[1]
        source = self.plain_redis()
        port = self.watch(source)
        source.ask("ACL", *self.line("The source", 0, {}).partition("ACL")[2].replace("'", "").split(), "-pubsub|numsub")
        process = self.start_import(source.port, "--from-user", "mover", "--from-password-file", self.write_file("secret"))
        self.assert_waits_for(f"redis-cli -h 127.0.0.1 -p {port} SENTINEL REMOVE old", process, source, node)
        self.assertEqual(process.said().count("its Sentinels cannot be counted"), 1)


class MovingLongTest(MovingCase):
    def test_redis_8(self):
        self.server = self.installed("redis/bin/redis-server")
        self.move_in_and_out(self.plain_redis("--repl-backlog-size", "64mb"))

    def test_valkey(self):
        self.server = self.installed("valkey/bin/valkey-server")
        source = self.plain_redis("--repl-backlog-size", "64mb")
        source.pipeline(("HSET", "fields", "a", 1), ("HEXPIRE", "fields", 3600, "FIELDS", 1, "a"))  # Only its newest format has this.
        self.move_in_and_out(source)

    def test_from_redis_7_into_valkey(self):
        self.server = self.installed("valkey/bin/valkey-server")
        self.move_in_and_out(self.plain_redis("--repl-backlog-size", "64mb", server="redis-server"))

    def test_a_source_that_the_nodes_cannot_follow_stops_none_of_them(self):
        self.server = "redis-server"
        newer = self.plain_redis(server=self.installed("redis/bin/redis-server"))
        node = self.redis_cluster(1, redis_server=self.server).nodes[1]
        self.assert_fails(self.start_import(newer.port), "cannot load the source's RDB")
        self.assert_fails(self.start_import(self.plain_redis("--cluster-enabled", "yes", "--cluster-port", free_port()).port), "cluster mode")
        self.assert_fails(self.start_import(self.plain_redis("--replicaof", "127.0.0.1", newer.port).port), "is no primary")
        self.assertEqual(self.ask(node, "DBSIZE"), 0)

        source = self.plain_redis("--databases", 32)
        process = self.start_import(source.port)
        self.wait_for_line(process, "with a lag of")
        source.pipeline(("SELECT", 20), ("SET", "key", 1))
        self.assert_fails(process, "cannot apply a write")
        self.tool("redis", "import", "--abort")
        self.assertEqual(self.ask(node, "DBSIZE"), 0)

    def test_an_import_outlasts_the_loss_of_the_majority_and_a_restart_of_the_source(self):
        self.redis_cluster()
        folder, majority = tempfile.mkdtemp(dir=self.directory), self.others(self.nodes[1])
        source = self.plain_redis(folder=folder)
        source.ask("DEBUG", "POPULATE", 300_000, "key", 100)
        process = self.start_import(source.port)
        self.wait_for_line(process, "with a lag of")
        for node in majority:
            node.kill()
        source.ask("SET", "without", "majority")
        self.wait_for_line(process, "appending: no leader answered")
        for node in majority:
            node.start()
        source.pipeline(("SET", "large", bytes(20 << 20)), ["SAVE"], ("WAIT", 1, 0))
        source.process.kill()
        self.wait_for_line(process, "cannot be reached")
        source = self.plain_redis(folder=folder, port=source.port)
        source.pipeline(("SET", "after", "restart"), ("WAIT", 1, 0))  # The import follows the new source.
        self.cut_over(process)
        self.assertEqual(self.assert_equal_digests(), source.ask("DEBUG", "DIGEST"))

    def test_a_source_that_restarts_empty_during_the_cut_over_fails_the_import(self):
        node = self.redis_cluster(1).nodes[1]
        source = self.plain_redis()
        self.fill(source)
        process = self.start_import(source.port)
        self.wait_for_line(process, "with a lag of")
        source.process.kill()
        self.wait_for_line(process, "cannot be reached")
        self.type_in(self.line("Cut over", 0, {}))
        self.plain_redis(port=source.port)
        self.assert_fails(process, "may have lost data")
        self.assert_held(node)

    def test_a_signal_during_the_cut_over_ends_the_pause(self):
        node = self.redis_cluster(1).nodes[1]
        source = self.plain_redis("--repl-ping-replica-period", 3600)
        process = self.start_import(source.port)
        self.wait_for_line(process, "with a lag of")
        source.pipeline(("SET", "first", "after a SELECT"), ("WAIT", 1, 0))
        # While the import is stopped, it falls behind by more than it reads at once.
        process.send_signal(signal.SIGSTOP)
        wait_until(lambda: Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()[0] == "T", "the import is stopped")
        source.ask("SET", "large", bytes(3 << 20))
        self.type_in(self.line("Cut over", 0, {}))
        node.kill()
        wait_until(lambda: " idle=0 " not in source.ask("CLIENT", "LIST", "TYPE", "replica"), "its next look at the file is due")
        process.send_signal(signal.SIGCONT)
        self.wait_for_line(process, "appending: no leader answered")
        self.assertIn("cuts over", process.said())
        process.send_signal(signal.SIGTERM)
        self.assert_fails(process, "the cluster serves nobody")
        source.ask("SET", "not", "paused")
        node.start()
        self.assert_held(node)

    def test_an_export_under_load_has_each_acknowledged_write_and_none_that_is_not_committed(self):
        self.redis_cluster(redis_snapshot_every="256KiB", redis_keep_bytes="8MiB")
        primary, counts = self.primary(), [0]
        client = self.connect(primary)

        def write():
            with contextlib.suppress(ConnectionError):
                while True:
                    counts.append(client.pipeline(["MULTI"], ("INCR", "a"), ("SET", "pad", bytes(5000)), ("INCR", "b"), ["EXEC"])[4][0])

        with ThreadPoolExecutor(1) as threads:
            writes = threads.submit(write)
            try:
                for _ in range(3):
                    before = counts[-1] + 100
                    wait_until(lambda: counts[-1] >= before, "the load runs", 60)
                    self.digest_of_export()
                    a, b = map(int, self.loaded.ask("MGET", "a", "b"))
                    self.assertTrue(before <= a == b, (before, a, b))
            finally:
                client.interrupt()
            writes.result()
        client = self.connect(primary)
        for node in self.others(primary):
            node.kill()
        client.send(("SET", "uncommitted", 1))
        self.tool("redis", "export", f"{self.directory}/none.rdb", "--redis-server", SERVER, check=1)
        self.assertEqual(list(Path(self.directory).glob("none.rdb*")), [])


class SecureMovingLongTest(MovingCase, SecureCase):
    def test_tls_and_the_least_rights(self):
        self.sluice("tls", "node", 1, "--dir", self.tls, "--host", "127.0.0.1", check=0)
        own, tls_port = self.tls / "node-1", free_port()
        node = self.redis_cluster(1, start=False, tls_dir=own, **SMALL_LOG).nodes[1]
        node.start()
        wait_until(lambda: try_port(node, ["PING"]), "it serves", 60)
        source = self.plain_redis("--tls-port", tls_port, "--tls-cert-file", own / "tls.crt", "--tls-key-file", own / "tls.key",
                                  "--tls-ca-cert-file", own / "ca.crt")
        self.fill(source)
        rules = self.line("The source", 0, {}).partition("ACL")[2].replace("'", "").split()
        source.pipeline(("ACL", *rules), ("ACL", *rules[:2], "-client|pause"))
        login = "--tls-dir", self.operator, "--from-user", rules[1], "--from-cert", f"{self.operator}/tls.crt", "--from-key", f"{self.operator}/tls.key"
        trust, password = ("--from-cacert", own / "ca.crt"), ("--from-password-file", self.password_file("secret"))
        self.assert_fails(self.start_import(tls_port, *login, *password), "fails in TLS")
        marked = self.write_file((own / "ca.crt").read_text() + self.openssl("x509", "-in", own / "ca.crt", "-trustout"))
        self.assert_fails(self.start_import(tls_port, *login, "--from-cacert", marked, *password), "TRUSTED CERTIFICATE")
        self.assert_fails(self.start_import(tls_port, *login, *trust, "--from-password-file", self.password_file("wrong")), "WRONGPASS")
        self.assert_fails(self.start_import(tls_port, *login, *trust, *password), "--no-pause")
        self.assertIn("hostname mismatch", self.run_as(None, "redis", "import", "--from", f"localhost:{tls_port}", "--cut-over-file", own / "none",
                                                       "--redis-server", SERVER, *login, *trust, *password, check=1))
        source.ask("ACL", *rules)
        process = self.start_import(tls_port, *login, *trust, *password)
        self.wait_for_line(process, "with a lag of")
        self.cut_over(process)
        self.assertNotIn("warning", process.said())

        anna = self.certificate("anna")
        self.admin("user", "add", "anna", "--rights", "read", "--on", 0)
        self.run_as(anna, "redis", "export", f"{self.directory}/dump.rdb", "--redis-server", SERVER, check=1)
        self.admin("user", "grant", "anna", "--rights", "read", "--on", GROUP)
        self.assertEqual(self.digest_of_export("--tls-dir", anna), source.ask("DEBUG", "DIGEST"))
