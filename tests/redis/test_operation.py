"""Processes, snapshots, disks, metrics, and the commands of the page."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from harness import page
from harness.env import BINARY, free_port, seconds, wait_until
from harness.metrics import scrape
from redis_case import PAGE, SMALL_LOG, RedisCase, is_alive
from redis_nodes import GROUP, ask_own, redis_pid, try_port
from resp import Connection, Refusal
from test_full_disk import _enter_mount_namespace, _run, mount_tmpfs


class OperationCase(RedisCase):
    def write_until(self, condition, what, *before):
        """Counts in `n`, beside 50 kB of log for each count. Returns the count."""
        client = self.connect(self.primary())
        client.pipeline(*before)
        wait_until(lambda: client.pipeline(("INCR", "n"), ("SET", "padding", bytes(50_000))) and condition(), what, 60, 0.005)
        return client.ask("GET", "n")

    def write_until_trimmed(self, *before):
        end = self.log_status(self.primary())["last_index"]
        running = [node for node in self.nodes.values() if node.running()]
        return self.write_until(lambda: all(self.log_status(node)["first_index"] > end for node in running), "the log is trimmed", *before)

    def trim_log(self):
        """Up to its present end. A refused trim makes the replicas take a snapshot."""
        end = self.log_status(self.primary())["last_index"]

        def is_trimmed():
            self.tool("trim", "--force", "--group", GROUP, "--first", end, "--cluster-id", self.redis.name, check=None)
            return all(self.log_status(node)["first_index"] >= end for node in self.nodes.values() if node.running())

        wait_until(is_trimmed, f"the log begins at {end}", 60, 0.2)


class OperationTest(OperationCase):
    def test_a_redis_that_dies_is_restored_and_none_outlives_its_node(self):
        node = self.redis_cluster(1).nodes[1]
        self.ask(node, "SET", "key", "old")
        wait_until(lambda: ask_own(node, "SAVE"), "Redis has no other child")  # The next Redis must not start from this file.
        client = self.connect(node)
        client.ask("SET", "key", "new")
        os.kill(first := redis_pid(node), signal.SIGKILL)
        self.assert_ends_without_success(client)
        self.assertEqual(self.ask(node, "GET", "key"), "new")
        self.assertNotEqual(redis_pid(node), first)
        wait_until(lambda: self.metric(node, "starts_total") == 2, "the start is counted")
        for number, status in (signal.SIGKILL, -signal.SIGKILL), (signal.SIGTERM, 0):
            pid = redis_pid(node)
            self.assertEqual(node.stop(number), status)
            wait_until(lambda: not is_alive(pid), "Redis has ended")
            node.start()
            self.assertEqual(self.ask(node, "GET", "key"), "new")

    def test_snapshots_bound_the_log_and_bring_back_a_node_and_the_cluster(self):
        self.redis_cluster(**SMALL_LOG)
        away = self.follower()
        away.kill()
        count = self.write_until_trimmed(("SELECT", 4))  # The stream names the database only once.
        away.start()
        digest = self.assert_equal_digests()
        for node in self.nodes.values():
            node.kill()
        self.redis.start()
        self.assertEqual(wait_until(lambda: try_port(away, ("SELECT", 4), ("GET", "n")), "the count is read", 60), count)
        self.assertEqual(self.assert_equal_digests(), digest)

    def test_a_default_retention_deletes_nothing_that_no_snapshot_has(self):
        node = self.redis_cluster(1, retain_bytes="64KiB", segment_bytes=1 << 20, batch_bytes_max=64 << 10).nodes[1]
        self.ask(node, "SET", "first", 1)
        self.connect(node).pipeline(*[("INCR", "n"), ("SET", "padding", bytes(50_000))] * 80)
        native = self.redis.pipe()
        wait_until(lambda: native.append("x" * 30_000)["ok"] and self.redis.group_status(0)[1]["first_index"] > 1, "the retention works")
        node.kill()
        node.start()
        self.assertEqual(self.ask(node, "MGET", "first", "n"), ["1", "80"])

    def test_a_node_that_lost_its_disk_comes_back_while_writes_go_on(self):
        self.redis_cluster(**SMALL_LOG)
        with self.checked_load(pause_s=0.02):
            self.write_until_trimmed()
            lost = self.redis.forget(self.follower().id)
            shutil.rmtree(lost.directory)
            new = self.join()
            self.tool("member", "replace", lost.id, "--by", new.id, "--cluster-id", self.redis.name)
            self.transfer(new)

    def test_health_and_the_metrics_of_the_page(self):
        self.redis_cluster()
        primary, follower = self.primary(), self.follower()
        self.connect(follower).pipeline(("SET", "a", 1), ("GET", "a"))
        self.connect(primary).ask("GET", "a")
        table = page.section("Redis listener", "docs/reference/metrics.md")
        rows = [line.split("|")[1] for line in table.splitlines() if line.startswith("| `")]
        self.assertCountEqual([name.strip(" `") for row in rows for name in row.split(",")],
                              [name.removeprefix("redis_") for name in scrape(primary.options["metrics"]) if name.startswith("redis_")])
        self.assertLessEqual(set(re.findall(r"sluice_(redis_\w+)", (page.ROOT / "tools/monitor/alerts.yml").read_text())),
                             set(scrape(primary.options["metrics"])))
        offset = ask_own(primary, "ROLE")[1]
        for node, name, value in ((primary, "primary", 1), (follower, "primary", 0), (follower, "up", 1), (primary, "connections", 2),
                                  (follower, "forwarded_connections", 1), (follower, "offset_bytes", offset),
                                  (primary, "uncommitted_bytes", 0)):
            wait_until(lambda: self.metric(node, name) == value, f"{name} is {value} at node {node.id}")
        wait_until(lambda: self.metric(primary, "read_barriers_total"), "the read is counted")
        addresses = ",".join(self.redis.addresses())
        wait_until(lambda: self.sluice("health", "--cluster", addresses).returncode == 0, "the cluster is healthy")

    def test_a_redis_that_cannot_start_again_shows_in_health(self):
        self.redis_cluster(start=False)
        script = Path(self.write_file(f'#!/bin/sh\n[ -e "$0.broken" ] && exit 1\nexec {self.nodes[1].options["redis-server"]} "$@"'))
        script.chmod(0o755)
        self.nodes[1].options["redis-server"] = script
        self.start_nodes()
        self.transfer(self.nodes[1])
        self.ask(self.nodes[1], "SET", "key", "value")
        Path(f"{script}.broken").touch()
        os.kill(redis_pid(self.nodes[1]), signal.SIGKILL)
        self.assertEqual(self.ask(self.nodes[2], "GET", "key"), "value")
        wait_until(lambda: "replica" in self.tool("health", check=None), "health reports it", 60, 0.2)
        self.nodes[1].wait_for_log("Redis has ended with status 1")
        Path(f"{script}.broken").unlink()
        self.assert_equal_digests()

    def test_a_log_that_stops_every_redis_is_passed_with_the_setting_that_ignores_errors(self):
        node = self.redis_cluster(1, **SMALL_LOG).nodes[1]
        self.connect(node).ask("SET", "before", 1)
        self.trim_log()  # No further snapshot is due, which could replace the bad write.
        self.connect(node).pipeline(("EVAL", "redis.set_repl(redis.REPL_NONE) redis.call('SET', 'a', 1) "
                                    "redis.set_repl(redis.REPL_ALL) return redis.call('RENAME', 'a', 'b')", 0), ("SET", "after", 2))
        os.kill(redis_pid(node), signal.SIGKILL)
        node.wait_for_log("no such key")

        def restart_with(settings):
            node.kill()
            node.options["redis-config"] = self.write_file(settings)
            self.start_nodes()
            self.assertEqual(self.ask(node, "MGET", "before", "b", "after"), ["1", None, "2"])

        restart_with("propagation-error-behavior ignore")
        self.assertIn("propagation-error-behavior is ignore", Path(node.log_path).read_text())
        self.write_until_trimmed()
        restart_with("propagation-error-behavior panic")

    def follower_with_short_patience(self, settings=""):
        """Its Redis may be silent for 2.4 s."""
        node = self.follower()
        node.kill()
        node.options.update({"redis-timeout-ms": int(seconds(200)), "redis-config": self.write_file(settings)})
        return node

    def test_the_redis_of_a_follower_that_hangs_is_replaced_also_without_writes(self):
        self.redis_cluster()
        node = self.follower_with_short_patience()
        self.ask(self.primary(), "SET", "key", 1)
        node.start()
        self.assert_equal_digests()
        os.kill(hung := redis_pid(node), signal.SIGSTOP)
        wait_until(lambda: not is_alive(hung), "the node ends its Redis")
        self.assert_equal_digests()
        wait_until(lambda: "Redis does not answer" in Path(node.log_path).read_text(), "the log says why")

    def test_a_load_may_be_long_but_must_not_hang_and_ping_shows_a_node_that_cannot_forward(self):
        self.redis_cluster(**SMALL_LOG)
        node = self.follower_with_short_patience(f"key-load-delay {int(seconds(10_000))}\nloading-process-events-interval-bytes 1024")
        self.write_until_trimmed(*(("SET", number, self.random.randbytes(1024)) for number in range(500)))  # A load takes 5 s.
        old = self.primary()
        self.trim_log()  # No further snapshot is due, so the last one names the old primary.
        self.transfer(self.others(node, old)[0])
        node.start()
        wait_until(lambda: "loading:1" in (ask_own(node, "INFO", "persistence") or ""), "Redis loads", 60)
        starts = self.metric(node, "starts_total")
        os.kill(hung := redis_pid(node), signal.SIGSTOP)
        with Connection(node.redis_port) as balancer:
            self.assertRaisesRegex(Refusal, "MASTERDOWN", balancer.ask, "PING")
        wait_until(lambda: not is_alive(hung), "the node ends its Redis")
        self.assert_equal_digests()
        self.assertEqual(self.metric(node, "starts_total"), starts + 1)
        self.assertEqual(self.connect(node).ask("PING"), "PONG")

    def test_a_group_with_other_data_is_not_taken(self):
        node = self.redis_cluster(1, start=False, groups=2).nodes[1]
        options, node.command = node.options, "serve"
        node.options = {name: value for name, value in options.items() if not name.startswith("redis")}
        node.start()
        self.assertTrue(self.redis.pipe().append("native", group=GROUP)["ok"])
        node.stop()
        node.options, node.command = options, "redis"
        self.assertIn("--redis-group", self.sluice(*node.arguments()[1:], check=1).stderr.decode())

    def test_the_start_of_the_page(self):
        """tools/quickstart builds, and then runs three-nodes. The test begins there, with ports of its own."""
        first, *lines = page.commands(page.sections(PAGE)["Start"])
        self.assertEqual(first, "tools/quickstart --redis")
        ports = {default: str(free_port()) for default in ("6380", "6381", "6382", "7001", "7002", "7003")}
        chosen = list(ports.values())
        script = self.enterContext(subprocess.Popen(
            [page.ROOT / "tools/listeners/redis/three-nodes", BINARY, "--redis-ports", ",".join(chosen[:3]), "--ports", ",".join(chosen[3:]),
             "--shards", "1", "--segment-bytes", "8MiB",
             "--election-timeout-ms", "2000"],  # An election would close redis-cli's connection.
            env={**os.environ, "TMPDIR": self.directory}, stdout=subprocess.PIPE, text=True, start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))  # A shell's background job ignores it.
        self.addCleanup(script.terminate)
        printed = [line for line in iter(script.stdout.readline, "Ctrl-C stops the nodes and removes their data.\n")
                   if self.assertTrue(line, "three-nodes has ended") or line.startswith("  ")]
        self.assertTrue(any(f"redis-cli -p {chosen[0]}" in line for line in printed), printed)
        for line in printed:
            self.type_in(line)
        for line in lines:
            said = self.type_in(line, ports)
            if "# prints " in line:
                self.assertEqual(said.strip(), line.partition("# prints ")[2])
        script.send_signal(signal.SIGINT)
        self.assertEqual(script.wait(seconds(60)), 0)
        self.assertEqual(os.listdir(self.directory), [])


class OperationLongTest(OperationCase):
    def test_a_promotion_during_a_snapshot_raises_no_alarm(self):
        self.redis_cluster(settings="rdb-key-save-delay 100000", redis_compare_ms=0, **SMALL_LOG)
        node = self.follower()
        # An RDB of these keys takes 10 s.
        self.ask(self.primary(), "MSET", *(word for key in range(100) for word in (key, self.random.randbytes(20_000))))
        wait_until(lambda: "rdb_bgsave_in_progress:1" in (ask_own(node, "INFO", "persistence") or ""), "the follower forks", 60)
        self.transfer(node)
        self.ask(node, "FLUSHALL")
        self.write_until(lambda: any(Path(node.directory, "snapshots").glob(f"{GROUP:08x}-*.snapshot")), "a later snapshot is written")
        self.assertNotIn("cannot check its new snapshot", Path(node.log_path).read_text(errors="replace"))

    def test_full_disks_acknowledge_nothing_that_is_not_stored(self):
        try:
            _enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        self.redis_cluster(start=False, segment_bytes=1 << 20, batch_bytes_max=64 << 10, redis_timeout_ms=2000)
        disks = [Path(node.directory + ".disk") for node in self.nodes.values()]
        for node, disk in zip(self.nodes.values(), disks):
            disk.mkdir()
            if complaint := mount_tmpfs(disk, None, 64 << 20):
                self.skipTest(complaint)
            self.addCleanup(_run, "umount", "-l", disk)
            node.directory = node.options["data-dir"] = f"{disk}/data"
        self.redis.start()
        with self.checked_load(pause_s=0.05):
            for disk in disks:
                free = os.statvfs(disk)
                (disk / "filler").write_bytes(bytes(free.f_bavail * free.f_frsize - (2 << 20)))
            node, stored = self.primary(), 0
            while try_port(node, ("SET", f"large{stored}", self.random.randbytes(100_000))):
                stored += 1
                self.assertLess(stored, 1000, "more is acknowledged than the disks take")
            self.assertIn("full", self.tool("health", check=None))
            for disk in disks:
                (disk / "filler").unlink()
            self.wait_until_served()
            for node in self.nodes.values():
                node.kill()
            self.redis.start()
        self.assertEqual(self.ask(node, "EXISTS", *(f"large{number}" for number in range(stored))), stored)
