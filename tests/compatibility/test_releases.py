"""The last release beside today's program: as a client, as a node, and in a rolling upgrade."""

import json
import os
import subprocess
import sys
from pathlib import Path

from config_keys import PROGRAMS, recorded, table_of
from releases import LAST, TODAY, ReleaseCase, seconds, wait_until

GROUPS = (0, 1)
NAMED = ("--cluster-id", "demo", "--timeout-ms", "30000")


class ClientsTest(ReleaseCase):
    def use(self, client, nodes):
        cluster = self.cluster_of(nodes, groups=2, shards=2)

        def run(*arguments, **more):
            return self.command(client, cluster, *arguments, *NAMED, **more).stdout

        cluster.wait_until_equal(GROUPS)
        self.assertIn("acknowledged 2 entries", run("append", "--group", 1, stdin="one\ntwo\n"))
        last = self.append_ok(self.pipe_of(client, cluster, *NAMED), "three", 1, timeout_ms=30_000)
        self.assertEqual(run("read", "--group", 1), "one\ntwo\nthree\n")
        self.assertEqual([node["reachable"] for node in json.loads(run("status", "--json"))], [True] * 3)
        run("trim", "--group", 1, "--first", last["index"])
        self.back_up(client, cluster)
        run("group", "create", "--name", "wal", "--writer-only", "on")
        run("group", "set", "wal", "--retain-age", "7d")
        self.assertTrue(json.loads(run("group", "describe", "wal", "--json"))["writer_only"])
        run("append", "--group", "wal", stdin="stray\n", status=1)
        self.assertEqual([run("read", "--group", 1, "--consumer", "mail") for _ in range(2)], ["three\n", ""])
        self.command(client, cluster, "bench", "--scratch", "--rate", 500, "--seconds", 0.5, "--warmup-seconds", 0.1, *NAMED[:2])
        self.command(TODAY, cluster, "member", "remove", 3, "--voters", 2, *NAMED)  # Only it can ask for fewer than three.
        cluster.forget(3)
        return cluster

    def back_up(self, client, cluster):
        """`client` takes a backup, and today's program makes a new cluster from it."""
        backup, new = Path(self.directory, "backup"), self.cluster(size=1, name="restored", start=False)
        self.command(client, cluster, "backup", backup, *NAMED)
        self.sluice("restore", backup, "--cluster-id", new.name, "--node-id", 1, "--data-dir", new.nodes[1].directory, "--shards", 1,
                    "--segment-bytes", "8MiB", check=0)
        self.assertEqual(self.command(client, new.start(), "read", "--group", 1, "--level", "linearizable", *NAMED[2:]).stdout, "three\n")

    def test_its_clients_at_todays_nodes(self):
        old = self.release(LAST)
        cluster = self.use(old, TODAY)
        self.command(old, cluster, "backup", Path(self.directory, "later"), *NAMED, status=1)  # It would lose the offsets group's owner.

    def test_todays_clients_at_its_nodes(self):
        self.use(TODAY, self.release(LAST))

    def test_the_recorded_config_keys_are_its_own(self):
        for program in filter(Path.exists, map(Path(self.release(LAST)).with_name, PROGRAMS)):
            self.assertEqual(table_of(program), recorded(program.name), program.name)


class RollingTest(ReleaseCase):
    def begin(self, old):
        """An old and a new client append to each group."""
        cluster = self.cluster_of(old, groups=2, shards=2)
        for pipe in self.pipe_of(old, cluster, *NAMED), cluster.pipe():
            for group in GROUPS:
                self.load_through(pipe, group)
        self.wait_for_loads()
        return cluster

    def write_as_a_writer(self, old, cluster):
        script = "import sluice, sys\nwith sluice.Session(sys.argv[1]) as session, session.writer('wal') as log: log.append('one')"
        environment = {"PYTHONPATH": str(Path(old).with_name("python")), "SLUICE_LIBRARY": str(Path(old).with_name("libsluice.so.0"))}
        subprocess.run([sys.executable, "-c", script, ",".join(cluster.addresses())], env=os.environ | environment, check=True,
                       timeout=seconds(60))

    def test_there_and_back_and_the_upgrade(self):
        old = self.release(LAST)
        cluster = self.begin(old)
        self.command(old, cluster, "consumer", "init", *NAMED)
        self.command(old, cluster, "group", "create", "--name", "wal", *NAMED)
        self.write_as_a_writer(old, cluster)
        self.roll(cluster, old, GROUPS)
        self.upgrade(cluster, {2: "offsets", 3: "writer"})
        wait_until(lambda: self.owners(cluster).get(4) == {"kind": "directory"}, "the names move to their directory", 60, 0.2)
        self.command(TODAY, cluster, "group", "create", "--name", "acme/wal", *NAMED)
        self.assertEqual(self.command(TODAY, cluster, "group", "names").stdout, "acme/wal 5\nwal 3\n")
        self.assertEqual([self.owners(cluster)[group] for group in GROUPS], [None, None], "a plain log has no owner")
        self.write_as_a_writer(old, cluster)
        self.assert_refuses_the_directory(old, cluster.nodes[1])
        for group, logs in self.check(cluster, GROUPS).items():
            self.assertEqual(self.command(old, cluster, "read", "--group", group, *NAMED).stdout.splitlines(),
                             [entry["data"] for entry in logs[1] if not entry.get("internal")])

    def test_todays_node_replaces_a_lost_one_and_nothing_is_activated_beside_the_others(self):
        old = self.release(LAST)
        cluster = self.begin(old)
        cluster.forget(3)
        new = cluster.join(shards=1)
        self.command(old, cluster, "member", "replace", 3, "--by", new.id, *NAMED)
        self.sluice("upgrade", "--cluster", ",".join(cluster.addresses()), *NAMED, check=1)
        cluster.nodes[1].kill()  # A majority needs both versions now.
        self.wait_for_loads()
        cluster.nodes[1].start()
        cluster._control = None
        formats = wait_until(lambda: cluster.control.status(new.id).get("formats"), "the new node answers")
        self.assertNotIn("group_config", formats["raised"])
        self.check(cluster, GROUPS)
