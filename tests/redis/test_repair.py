"""Followers that fail or differ, snapshots that do not load, and the last resort (docs/redis/repair.md)."""

import os
import re
import signal
from pathlib import Path

from harness import page
from harness.env import wait_until
from redis_case import SERVER, SMALL_LOG
from redis_nodes import ask_own, own_redis, redis_pid, try_port
from resp import Connection, Refusal
from test_operation import OperationCase

PAGE = "docs/redis/repair.md"
# Each follower fails on it, because it lacks the key.
BAD_WRITE = ("EVAL", "redis.set_repl(redis.REPL_NONE) redis.call('SET', 'a', 1) "
             "redis.set_repl(redis.REPL_ALL) return redis.call('RENAME', 'a', 'b')", 0)
CONDITIONS = "cannot_apply", "differs", "holds_replies", "awaits_majority", "snapshot_refused", "snapshot_unchecked", "not_compared"


class RepairCase(OperationCase):
    def wrapped_server(self):
        """A server whose check of a snapshot gets the settings in the file PROGRAM.check, if that exists."""
        script = Path(self.write_file(
            f'#!/bin/bash\nsettings=$(cat)\n[[ $settings == *check.rdb* ]] && settings+=$\'\\n\'$(cat "$0.check" 2>/dev/null)\n'
            f'exec {SERVER} "$@" <<<"$settings"'))
        script.chmod(0o755)
        self.check_settings = Path(f"{script}.check")
        return script

    def lone_node_without_snapshots(self):
        """Until the test removes `check_settings`. The first snapshot can come late, and would then replace a bad write."""
        server = self.wrapped_server()
        self.check_settings.write_text("no such setting")
        return self.redis_cluster(1, redis_server=server).nodes[1]

    def wait_for_metric(self, name, value, *nodes):
        wait_until(lambda: all(self.metric(node, name) == value for node in nodes), f"{name} is {value}", 60, 0.05)

    def wait_until_repaired(self, *nodes):
        wait_until(lambda: all(self.metric(node, "repairs_total") for node in nodes), "the followers have the primary's data", 60, 0.05)
        for name in CONDITIONS:
            self.wait_for_metric(name, 0, *self.nodes.values())
        self.wait_until_up(*self.nodes.values())

    def restart_all(self):
        for node in self.nodes.values():
            node.kill()
        self.redis.start()


class RepairTest(RepairCase):
    def test_replies_wait_until_followers_that_fail_have_a_snapshot_of_the_primary(self):
        self.redis_cluster(redis_server=self.wrapped_server())
        primary = self.primary()
        followers = self.others(primary)
        client, blocked = self.connect(primary), self.connect(primary)
        blocked.send(("BLPOP", "queue", 0))
        wait_until(lambda: "blocked_clients:1" in ask_own(primary, "INFO", "clients"), "a client waits")
        self.check_settings.write_text("no such setting")  # So the primary gets no snapshot yet.
        client.send(BAD_WRITE)
        self.wait_for_metric("cannot_apply", 1, *followers)
        for name in "holds_replies", "awaits_majority", "snapshot_unchecked":
            self.wait_for_metric(name, 1, primary)

        late = self.enterContext(Connection(primary.redis_port, 120))
        late.send(("SET", "late", 1))
        ask_own(primary, "RPUSH", "queue", "job")
        offset = ask_own(primary, "ROLE")[1]
        wait_until(lambda: self.metric(primary, "offset_bytes") >= offset, "the log has the write")
        self.assertFalse(late.is_readable() or blocked.is_readable())
        self.check_settings.unlink()
        self.assertEqual([client.receive(), late.receive(), blocked.receive()], ["OK", "OK", ["queue", "job"]])
        self.wait_until_repaired(*followers)

        primary.kill()
        self.assertEqual(self.ask(followers[0], "MGET", "b", "late"), ["1", "1"])

    def test_two_followers_that_differ_alike_do_not_outvote_the_primary_and_are_not_promoted(self):
        self.redis_cluster(redis_server=self.wrapped_server(), redis_compare_ms=50)
        primary = self.primary()
        followers = self.others(primary)
        client = self.connect(primary)
        self.check_settings.write_text("no such setting")
        client.pipeline(("RPUSH", "jobs", 1, 2), ("EVAL", "redis.set_repl(redis.REPL_NONE) return redis.call('LPOP', 'jobs')", 0),
                        ("SET", "after", 1))
        self.wait_for_metric("differs", 1, *followers)
        self.wait_for_metric("up", 0, *followers)
        self.wait_for_metric("awaits_majority", 1, primary)
        self.assertEqual(client.ask("INCR", "after"), 2)  # No reply waits for this.

        # Their own snapshots and the log would give the popped job back.
        for node in followers:
            node.kill()
            node.start()
        self.wait_for_metric("differs", 1, *followers)
        self.check_settings.unlink()
        self.wait_until_repaired(*followers)
        self.assertEqual(self.metric(primary, "starts_total"), 1)
        primary.kill()
        self.assertEqual(self.ask(followers[0], "LRANGE", "jobs", 0, -1), ["2"])

    def test_the_command_of_the_page_recovers_and_names_what_it_skips(self):
        node = self.lone_node_without_snapshots()
        (line,) = page.commands(page.sections(PAGE)["No node serves"])
        names = {"$N": node.address, "cache": self.redis.name}
        self.assertEqual(self.type_in(line, names), "node 1 is the primary; 0 writes were skipped\n")
        self.connect(node).pipeline(("SET", "before", 1), BAD_WRITE, ("SET", "after", 2))
        os.kill(redis_pid(node), signal.SIGKILL)
        self.wait_for_metric("cannot_apply", 1, node)
        self.check_settings.unlink()
        wait_until(lambda: "replica" in self.tool("health", check=None), "health reports it", 60, 0.2)
        self.assertRegex(self.type_in(line, names),
                         r"^skipped at offset \d+: RENAME a b \(.*no such key.*\)\nnode 1 is the primary; 1 write was skipped\n$")
        self.assertEqual(self.ask(node, "MGET", "before", "b", "after"), ["1", None, "2"])
        self.assertEqual(ask_own(node, "CONFIG", "GET", "propagation-error-behavior")[1], "panic")
        node.wait_for_log("skips a write at offset")

    def test_the_log_is_trimmed_only_behind_a_snapshot_that_loads(self):
        node = self.redis_cluster(1, redis_server=self.wrapped_server(), **SMALL_LOG).nodes[1]
        self.check_settings.write_text("databases 1")
        self.connect(node).pipeline(("SELECT", 4), ("SET", "precious", 1))
        end = self.log_status(node)["last_index"]
        count = self.write_until(lambda: self.metric(node, "snapshot_refused"), "the check fails")
        node.wait_for_log("more than 1 databases")
        self.assertLessEqual(self.log_status(node)["first_index"], end)
        self.check_settings.unlink()
        self.restart_all()
        self.assertEqual(self.ask(node, "GET", "n"), count)
        self.write_until_trimmed()
        self.wait_for_metric("snapshot_refused", 0, node)

    def test_a_node_warns_of_a_version_that_was_not_tested(self):
        """Redis shows its version only in INFO, so a copy of the program gets another one."""
        program = Path(self.run_program("bash", "-c", f"command -v {SERVER}").strip())
        version = re.search(r"v=([\d.]+)", self.run_program(program, "--version"))[1].encode()
        self.assertEqual(self.metric(self.redis_cluster(1).nodes[1], "untested_version"), 0)
        copy = Path(self.directory, "redis-server")
        copy.write_bytes(program.read_bytes().replace(version, version[:2] + b"7" + version[3:]))
        copy.chmod(0o755)
        libraries = program.resolve().parents[1] / "lib"
        script = Path(self.write_file(f'#!/bin/sh\nLD_LIBRARY_PATH={libraries} exec {copy} "$@"'))
        script.chmod(0o755)
        node = self.redis_cluster(1, name="other", redis_server=script).nodes[1]
        self.assertEqual(self.metric(node, "untested_version"), 1)
        node.wait_for_log("was tested only with redis 7.0, redis 8.8, valkey 9.1")


class RepairLongTest(RepairCase):
    def test_the_repaired_data_reaches_a_new_node_a_backup_and_a_restart(self):
        self.redis_cluster()
        primary, store = self.primary(), f"{self.directory}/backup"
        self.ask(primary, "SET", "before", 1)
        self.tool("backup", store)
        self.connect(primary).ask(*BAD_WRITE)
        self.wait_until_repaired(*self.others(primary))
        self.tool("backup", store)
        new = self.join()
        self.wait_until_up(new)
        self.restart_all()
        self.assertEqual(self.ask(new, "MGET", "before", "b"), ["1", "1"])
        self.assert_equal_digests()

        self.redis.close()
        node = self.redis_cluster(1, start=False, name="restored").nodes[1]
        own = [f"--{key}={node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", store, *own, check=0)
        node.start()
        self.assertEqual(self.ask(node, "MGET", "before", "b"), ["1", "1"])

    def test_three_nodes_recover_if_the_primary_is_gone_before_its_snapshot(self):
        self.redis_cluster(redis_server=self.wrapped_server())
        primary = self.primary()
        self.check_settings.write_text("no such setting")
        self.connect(primary).send(("SET", "before", 1), BAD_WRITE)
        for node in self.others(primary):  # `recover` refuses until the log has their reports, which come before this line.
            wait_until(lambda: b"a new snapshot of node" in Path(node.log_path).read_bytes(), "the repair begins", 60)
        primary.kill()
        self.check_settings.unlink()
        self.assertIn("RENAME a b", self.tool("redis", "recover", "--cluster-id", self.redis.name))
        self.assertEqual(self.ask(self.follower(), "MGET", "before", "b"), ["1", None])
        primary.start()
        self.wait_until_up(*self.nodes.values())
        self.restart_all()
        self.assertEqual(self.ask(primary, "MGET", "before", "b"), ["1", None])
        self.assert_equal_digests()

    def test_recover_names_a_write_in_the_middle_of_a_long_log(self):
        node = self.lone_node_without_snapshots()
        client, counts = self.connect(node), [("INCR", "n")] * 1000
        for number in range(30):
            client.pipeline(*counts, *([BAD_WRITE] if number == 20 else []))
        os.kill(redis_pid(node), signal.SIGKILL)
        self.wait_for_metric("cannot_apply", 1, node)
        self.check_settings.unlink()
        self.assertRegex(self.tool("redis", "recover", "--cluster-id", self.redis.name),
                         r"^skipped at offset \d+: RENAME a b \(.*no such key.*\)\nnode 1 is the primary; 1 write was skipped\n$")
        self.assertEqual(self.ask(node, "MGET", "n", "b"), ["30000", None])
        self.assertIn(b"must still name them", Path(node.log_path).read_bytes())

    def test_an_export_is_compared_with_the_primary(self):
        self.redis_cluster(redis_server=self.wrapped_server(), redis_compare_ms=50)
        primary, file = self.primary(), Path(self.directory, "dump.rdb")
        export = "redis", "export", file, "--redis-server", SERVER, "--cluster", ",".join(self.redis.addresses())
        self.check_settings.write_text("no such setting")
        self.ask(primary, "SET", "before", 1)
        wait_until(lambda: b"the primary's digest" in self.sluice(*export, check=0).stdout, "the export is compared", 60)
        file.unlink()
        self.connect(primary).pipeline(("EVAL", "redis.set_repl(redis.REPL_NONE) return redis.call('SET', 'a', 1)", 0), ("SET", "b", 1))
        self.wait_for_metric("differs", 1, *self.others(primary))
        self.assertIn(b"other data than the primary", self.sluice(*export, check=1).stderr)
        self.assertFalse(file.exists())
        self.check_settings.unlink()
        self.wait_until_repaired(*self.others(primary))
        self.assertIn(b"exported 3 keys", self.sluice(*export, check=0).stdout)

    def test_a_follower_that_differs_serves_if_no_better_node_is_left(self):
        self.redis_cluster(redis_server=self.wrapped_server(), redis_compare_ms=50)
        primary = self.primary()
        self.check_settings.write_text("no such setting")
        self.connect(primary).pipeline(("EVAL", "redis.set_repl(redis.REPL_NONE) return redis.call('SET', 'a', 1)", 0), ("SET", "b", 1))
        self.wait_for_metric("differs", 1, *self.others(primary))
        primary.kill()
        self.check_settings.unlink()
        self.assertEqual(self.ask(self.others(primary)[0], "MGET", "a", "b"), [None, "1"])
        self.primary().wait_for_log("no better node is left")

    def test_the_check_of_a_snapshot_does_not_hold_its_data(self):
        script = Path(self.write_file(f'#!/bin/sh\necho $$ >"$0.pid"\nexec {SERVER} "$@"'))
        script.chmod(0o755)
        node = self.redis_cluster(1, redis_server=script).nodes[1]
        self.connect(node).ask("EVAL", "for key = 1, 2000 do redis.call('SETRANGE', key, 100000, 'x') end", 0)
        peaks = []

        def has_seen_check():
            self.tool("trim", "--force", "--group", 1, "--first", self.log_status(node)["last_index"], "--cluster-id", self.redis.name, check=None)
            pid = int(Path(f"{script}.pid").read_text() or 0)
            try:
                while pid != redis_pid(node):
                    peaks.append(int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]))
            except (OSError, TypeError):
                pass
            try_port(node, ("INCR", "n"))
            return peaks

        wait_until(has_seen_check, "a check runs", 60)
        self.assertLess(max(peaks), 50_000)  # The data has 200,000 kB.

    def faults_of(self, server, *conditions):
        """The server replicates these without the compared value. A single node has no other that could repair it."""
        node = self.redis_cluster(1, redis_server=self.installed(server), redis_keep_bytes="4KiB").nodes[1]
        script = "return redis.call('SET', 'scripted', 'post', 'IFEQ', 'get', 'GET')"
        self.connect(node).pipeline(
            *(("SET", key, "get", "EX", 3600) for key in ("verb", "kept", "scripted")), ("SET", "word", "keepttl", "EX", 3600),
            ("SET", "verb", "post", "IFEQ", "get", "GET"), ("SET", "kept", "post", "IFEQ", "get", "GET", "KEEPTTL"),
            ("SET", "word", "post", "IFEQ", "keepttl"), ("EVAL", script, 0), *conditions)
        for _ in range(2):  # The second time, the primary's offset was not that of the log.
            self.restart_all()
            self.assertEqual(self.ask(node, "MGET", "verb", "kept", "word", "scripted"), ["post"] * 4)
            self.assertEqual([self.ask(node, "TTL", key) > 0 for key in ("verb", "kept", "word")], [False, True, False])
            self.ask(node, "INCR", "restarts")
        return node

    def test_valkey_replays_a_set_that_compares_with_get_and_refuses_copy(self):
        client = self.connect(self.faults_of("valkey/bin/valkey-server"))
        self.assertRaisesRegex(Refusal, "use DUMP and RESTORE", client.ask, "COPY", "verb", "other")
        self.assertRaisesRegex(Refusal, "copy", client.ask, "EVAL", "return redis.call('COPY', 'verb', 'other')", 0)

    def test_redis_8_replays_a_set_that_compares_with_get(self):
        node = self.faults_of("redis/bin/redis-server", ("SET", "other", "post", "IFNE", "get", "GET"))
        self.assertEqual(self.ask(node, "GET", "other"), "post")

    def test_redis_8_refuses_its_own_rdb(self):
        self.redis_cluster(redis_server=self.installed("redis/bin/redis-server"), **SMALL_LOG)
        stream = ("XADD", "s", "1-0", "f", "v"), ("XADD", "s", "2-0", "f", "v"), ("XDEL", "s", "2-0"), ("XTRIM", "s", "MINID", "2-0")
        count = self.write_until(lambda: all(self.metric(node, "snapshot_refused") for node in self.nodes.values()), "the checks fail", *stream)
        self.restart_all()
        self.assertEqual(self.ask(self.primary(), "GET", "n"), count)

    def test_a_script_that_sorts_with_ties_is_the_same_after_a_failover(self):
        self.redis_cluster()
        primary, jobs = self.primary(), [f"job{number}" for number in range(200)]
        *_, rest = self.connect(primary).pipeline(
            ("SADD", "jobs", *jobs), *(("SET", f"priority:{job}", "normal") for job in jobs),
            ("EVAL", "return redis.call('SORT', 'jobs', 'BY', 'priority:*', 'ALPHA', 'STORE', 'queue')", 0),
            ("LPOP", "queue", 20), ("LRANGE", "queue", 0, -1))
        self.wait_until_repaired(*self.others(primary))
        primary.kill()
        with own_redis(self.primary()) as redis:
            self.assertEqual(redis.ask("LRANGE", "queue", 0, -1), rest)
