"""The program of each release beside today's: as a client, as a node, and in an upgrade.

The name of each test has the release that it needs: CMakeLists.txt takes its fixture and its label from there.
"""

import json
import os
import subprocess

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.damage import SMALL, summary_of, used_segments

GROUPS = (0, 1)
NAMED = ("--cluster-id", "demo")
PATIENT = ("--timeout-ms", "30000")


class ClientsTest(ReleaseCase):
    def use(self, client, nodes, *name):
        """The commands that every release has."""
        cluster = self.cluster_of(nodes, groups=2, shards=2)
        cluster.wait_until_equal(GROUPS)

        def run(*arguments, **more):
            return self.command(client, cluster, *arguments, **more).stdout

        on = ("--group", 1, *name, *PATIENT)
        self.assertIn("acknowledged 2 entries", run("append", *on, stdin="one\ntwo\n"))
        self.command(nodes, cluster, "append", "--group", 1, *NAMED, *PATIENT, stdin="three\n")
        last = self.append_ok(self.pipe_of(client, cluster, *name), "four", 1, timeout_ms=30_000)
        self.assertEqual(run("read", *on), "one\ntwo\nthree\nfour\n")
        self.assertEqual([node["reachable"] for node in json.loads(run("status", "--json", *PATIENT))], [True] * 3)
        cluster.wait_until_equal(GROUPS)
        run("trim", *on, "--first", last["index"])
        cluster.wait_until_equal(GROUPS)
        self.assertEqual(run("read", *on), "four\n")
        return cluster

    def bench(self, client, nodes, *name):
        # With one node no election can take the outcome of an entry.
        cluster = self.cluster_of(nodes, size=1)
        cluster.wait_until_equal()
        done = self.command(client, cluster, "bench", *name, "--seconds", 1, "--warmup-seconds", 0.1,
                            "--outstanding", 8, "--json")
        self.assertIn("entries_per_s", done.stdout)

    def test_clients_of_0_1_0_at_todays_nodes(self):
        old = self.release("0.1.0")
        cluster = self.use(old, TODAY)
        for name in ((), NAMED):  # in version 2 this index deletes the group
            self.command(old, cluster, "trim", *name, "--group", 1, "--first", 2**64 - 1, status=1)
        self.command(old, cluster, "append", "--cluster-id", "other", "--group", 1, stdin="five\n", status=1)
        self.assertEqual(self.command(old, cluster, "read", "--group", 1, *PATIENT).stdout, "four\n")
        self.bench(old, TODAY)

    def test_clients_of_0_1_1_at_todays_nodes(self):
        old = self.release("0.1.1")
        self.operate(old, self.use(old, TODAY, *NAMED))
        self.bench(old, TODAY, *NAMED)

    def test_clients_of_0_2_0_at_todays_nodes(self):
        self.use_old_clients(self.release("0.2.0"))

    def test_clients_of_0_3_0_at_todays_nodes(self):
        self.use_old_clients(self.release("0.3.0"))

    def test_clients_of_0_4_0_at_todays_nodes(self):
        self.use_old_clients(self.release("0.4.0"))

    def use_old_clients(self, old):
        cluster = self.use(old, TODAY, *NAMED)
        self.back_up(old, cluster)
        self.operate(old, cluster)
        self.bench(old, TODAY, *NAMED)

    def test_running_clients_of_0_1_0_follow_a_node_to_other_numbers_of_threads(self):
        self.follow_threads(self.release("0.1.0"))

    def test_running_clients_of_0_1_1_follow_a_node_to_other_numbers_of_threads(self):
        self.follow_threads(self.release("0.1.1"), *NAMED)

    def test_running_clients_of_0_2_0_follow_a_node_to_other_numbers_of_threads(self):
        self.follow_threads(self.release("0.2.0"), *NAMED)

    def follow_threads(self, old, *name):
        cluster = self.cluster_of(TODAY, size=1, groups=6, shards=4, disk_reserve_bytes=1 << 20)
        self.command(TODAY, cluster, "upgrade", *NAMED, *PATIENT)
        # One group each: no connection to another shard can tell them the new number.
        pipes = {3: self.pipe_of(old, cluster, *name), 2: self.pipe_of(old, cluster, *name), 5: cluster.pipe()}
        node = cluster.nodes[1]
        for shards in (2, 3, None):
            for group, pipe in pipes.items():
                self.append_ok(pipe, f"{group} before {shards}", group, timeout_ms=30_000)
            if shards:
                self.assertEqual(node.stop(), 0)
                node.options["shards"] = shards
                node.start(timeout_s=90)
        self.check(cluster, range(6))

    def test_todays_clients_at_nodes_of_0_1_0(self):
        self.use(TODAY, self.release("0.1.0"))
        self.bench(TODAY, self.release("0.1.0"))

    def test_todays_clients_at_nodes_of_0_1_1(self):
        self.operate(TODAY, self.use(TODAY, self.release("0.1.1")))
        self.bench(TODAY, self.release("0.1.1"))

    def test_todays_clients_at_nodes_of_0_2_0(self):
        self.use_old_nodes(self.release("0.2.0"))

    def test_todays_clients_at_nodes_of_0_3_0(self):
        self.use_old_nodes(self.release("0.3.0"))

    def test_todays_clients_at_nodes_of_0_4_0(self):
        self.use_old_nodes(self.release("0.4.0"))

    def use_old_nodes(self, old):
        cluster = self.use(TODAY, old)
        self.back_up(TODAY, cluster)
        self.operate(TODAY, cluster)
        self.bench(TODAY, old)

    def test_nodes_of_0_2_0_hand_out_no_users(self):
        tls, backup = os.path.join(self.directory, "tls"), os.path.join(self.directory, "backup")
        self.sluice("tls", "init", "--dir", tls, check=0)
        cluster = self.cluster_of(self.release("0.2.0"), size=1, tls_dir=f"{tls}/node-1")
        run = ("backup", backup, "--tls-dir", f"{tls}/user-operator", *PATIENT)
        self.assertIn("node 1 is too old", self.command(TODAY, cluster, *run, "--with-users", status=1).stderr)
        self.command(TODAY, cluster, *run)
        self.assertIn(b"was secure", self.sluice("restore", backup, "--check", check=0).stderr)

    def back_up(self, client, cluster):
        """`client` takes a backup of the cluster of use(), and today's program makes a new cluster from it."""
        backup = os.path.join(self.directory, "backup")
        self.command(client, cluster, "backup", backup, *PATIENT)
        new = self.cluster(size=1, name="restored", start=False)
        subprocess.run([TODAY, "restore", backup, "--cluster-id", new.name, "--node-id", "1", "--data-dir",
                        new.nodes[1].directory, "--shards", "1", "--segment-bytes", "8MiB"],
                       check=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(self.command(client, new.start(), "read", "--group", 1, "--level", "linearizable",
                                      *PATIENT).stdout, "four\n")

    def operate(self, client, cluster):
        """The commands that came with version 2."""
        def run(*arguments, **more):
            return self.command(client, cluster, *arguments, *NAMED, *PATIENT, **more).stdout

        self.assertEqual(run("read", "--group", 1, "--level", "linearizable"), "four\n")
        run("group", "create")
        run("group", "set", 2, "--retain-age", "7d")
        run("append", "--group", 2, stdin="new\n")
        run("group", "delete", 2)
        run("append", "--group", 2, stdin="late\n", status=1)
        run("member", "remove", 3)
        self.assertEqual(run("read", "--group", 1), "four\n")

    def test_0_1_0_reads_a_log_of_version_2(self):
        old = self.release("0.1.0")
        cluster = self.cluster(size=2)
        cluster.wait_until_equal()
        followed = self.follow(old, cluster)
        lines = "".join(f"line {number}\n" for number in range(3000))
        on = (*NAMED, *PATIENT)
        self.command(TODAY, cluster, "group", "set", 0, "--retain-age", "7d", *on)
        self.command(TODAY, cluster, "append", *on, stdin=lines)  # in an epoch
        self.command(TODAY, cluster, "member", "remove", 2, *on)
        cluster.forget(2)
        self.command(TODAY, cluster, "append", *on, stdin="last\n")
        lines += "last\n"
        wait_until(lambda: followed() == lines, "the old client has followed the log")

        writer, reader = cluster.pipe(*PATIENT), self.pipe_of(old, cluster, *PATIENT)
        self.assertTrue(writer.ask({"op": "epoch", "producer": 7, "epoch": 1, "first": 0})["ok"])
        atomic = writer.append("a,b,c", producer=7, epoch=1, sequence=0, records=3)["index"]
        behind = writer.append("behind", producer=7, epoch=1, sequence=3)["index"]
        for source in ("memory", "disk"):
            if source == "disk":
                self.change_program(cluster, cluster.nodes[1], TODAY, ())
                cluster.wait_until_equal()
            self.assertEqual(self.command(old, cluster, "read", status=1).stdout, lines, source)
            self.assertEqual(reader.read(**{"from": atomic})["code"], "invalid_request", source)
            self.assertEqual(self.command(old, cluster, "read", "--from", behind).stdout, "behind\n", source)

    def follow(self, program, cluster):
        """Returns a function that gives what `read --follow` has printed."""
        path = os.path.join(self.directory, "followed")
        with open(path, "wb") as output:
            reader = subprocess.Popen([program, "read", "--follow", "--cluster", cluster.nodes[1].address],
                                      stdout=output, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.addCleanup(reader.wait)
        self.addCleanup(reader.kill)

        def printed():
            with open(path, encoding="utf-8") as file:
                return file.read()
        return printed


class RollingTest(ReleaseCase):
    def begin(self, old, *name):
        """A cluster of the old program. An old and a new client append to each group."""
        cluster = self.cluster_of(old, groups=2, shards=2)
        cluster.wait_until_equal(GROUPS)
        for pipe in (self.pipe_of(old, cluster, *name), cluster.pipe()):
            for group in GROUPS:
                self.load_through(pipe, group)
        self.wait_for_loads()
        return cluster

    def end(self, old, cluster):
        """Nothing that was acknowledged is lost, and the old client reads it all."""
        for group, logs in self.check(cluster, GROUPS).items():
            self.assertEqual(self.command(old, cluster, "read", "--group", group, *PATIENT).stdout.splitlines(),
                             [entry["data"] for entry in logs[1] if not entry.get("internal")])

    def test_from_0_1_0(self):
        old = self.release("0.1.0")
        cluster = self.begin(old)
        first = cluster.nodes[1]
        self.change_program(cluster, first, TODAY, GROUPS)
        # There is no way back to 0.1. It must refuse the directory, and do it no harm.
        self.assertEqual(first.stop(), 0)
        first.binary = old
        first.spawn()
        wait_until(lambda: not first.running(), "0.1 refuses the directory")
        self.assertEqual(first.process.returncode, 1)
        first.binary = TODAY
        first.start()
        for number in (2, 3):
            self.change_program(cluster, cluster.nodes[number], TODAY, GROUPS)
        epoch = {"op": "epoch", "producer": 99, "epoch": 1}
        wait_until(lambda: cluster.control.ask(epoch)["ok"], "version 2 is active")
        self.end(old, cluster)

    def test_beside_0_1_1_the_number_of_threads_stays(self):
        cluster = self.cluster_of(self.release("0.1.1"), groups=2, shards=2)
        cluster.wait_until_equal(GROUPS)
        node = cluster.nodes[1]
        self.assertEqual(node.stop(), 0)
        node.binary = TODAY
        node.options["shards"] = 1
        self.assertIn(b"sluice upgrade", self.sluice(*node.arguments()[1:], check=1).stderr)
        node.options["shards"] = 2
        node.start()
        cluster.join(shards=1).wait_for_log("--shards 1 is not used")
        cluster.wait_until_equal(GROUPS)

    def test_shards_beside_join_keep_what_0_1_1_accepted(self):
        old = self.release("0.1.1")
        cluster = self.cluster_of(old, size=1, shards=2, disk_reserve_bytes=1 << 20)
        cluster.wait_for_leader()
        node = cluster.join(binary=old, shards=1)
        self.assertIn("on 2 shards", node.log())
        cluster.wait_until_equal()
        self.assertEqual(node.stop(), 0)
        # The line has worked for the first start only.
        again = subprocess.run(node.arguments(), capture_output=True, text=True, timeout=seconds(30),
                               preexec_fn=die_with_parent)
        self.assertIn("was made with --shards 2, not 1", again.stderr)
        node.binary = TODAY
        node.start()
        self.assertRegex(node.log(), "--shards 1 is not used.*a later start copies the logs")

    def test_from_0_1_1_with_nodes_put_back(self):
        self.upgrade_and_go_back(self.release("0.1.1"))

    def test_from_0_2_0_with_nodes_put_back(self):
        self.upgrade_and_go_back(self.release("0.2.0"))

    def test_from_0_3_0_with_nodes_put_back(self):
        self.upgrade_and_go_back(self.release("0.3.0"))

    def test_from_0_4_0_with_nodes_put_back(self):
        self.upgrade_and_go_back(self.release("0.4.0"))

    def upgrade_and_go_back(self, old):
        cluster = self.begin(old, *NAMED)
        for number, program in ((1, TODAY), (2, TODAY), (1, old), (3, TODAY), (1, TODAY), (2, old), (2, TODAY)):
            self.change_program(cluster, cluster.nodes[number], program, GROUPS)
        self.end(old, cluster)

    def test_all_nodes_go_back_to_0_2_0(self):
        self.all_go_back(self.release("0.2.0"))

    def test_all_nodes_go_back_to_0_3_0(self):
        self.all_go_back(self.release("0.3.0"))

    def test_all_nodes_go_back_to_0_4_0(self):
        self.all_go_back(self.release("0.4.0"))

    def all_go_back(self, old):
        cluster = self.begin(old, *NAMED)
        for program in TODAY, old:
            for node in cluster.nodes.values():
                self.change_program(cluster, node, program, GROUPS)
        self.end(old, cluster)

    def test_todays_node_replaces_a_lost_one_of_0_2_0(self):
        self.replace_a_lost_one(self.release("0.2.0"))

    def test_todays_node_replaces_a_lost_one_of_0_3_0(self):
        self.replace_a_lost_one(self.release("0.3.0"))

    def test_todays_node_replaces_a_lost_one_of_0_4_0(self):
        self.replace_a_lost_one(self.release("0.4.0"))

    def replace_a_lost_one(self, old):
        cluster = self.begin(old, *NAMED)
        cluster.forget(3)
        self.command(old, cluster, "member", "replace", 3, "--by", cluster.join(shards=1).id, *NAMED, *PATIENT)
        cluster.nodes[1].kill()  # a majority needs both versions now
        self.wait_for_loads()
        cluster.nodes[1].start()
        cluster._control = None
        self.end(old, cluster)

    def test_a_secure_cluster_with_a_node_of_0_2_0(self):
        self.secure_cluster_with(self.release("0.2.0"))

    def test_a_secure_cluster_with_a_node_of_0_3_0(self):
        cluster, operator = self.secure_cluster_with(self.release("0.3.0"))
        self.assert_upgrade_only_warns(cluster, "redis_import", "node 3 runs an older program", *operator)

    def test_a_secure_cluster_with_a_node_of_0_4_0(self):
        cluster, operator = self.secure_cluster_with(self.release("0.4.0"))
        self.assert_upgrade_only_warns(cluster, "creations", "node 3 runs an older program", *operator)

    def test_sluice_upgrade_ends_as_that_of_0_3_0_while_a_node_is_old_or_down(self):
        self.upgrade_beside(self.release("0.3.0"), "redis_import")

    def test_sluice_upgrade_ends_as_that_of_0_4_0_while_a_node_is_old_or_down(self):
        self.upgrade_beside(self.release("0.4.0"), "creations")

    def upgrade_beside(self, old, feature):
        """`feature` is the first one that the old program lacks."""
        cluster = self.cluster_of(old)
        cluster.wait_until_founded()
        first, second, third = cluster.nodes.values()
        self.assertEqual(third.stop(), 0)
        printed = self.command(old, cluster, "upgrade", *NAMED, *PATIENT).stdout
        self.assertEqual(self.command(TODAY, cluster, "upgrade", "--strict", *NAMED, *PATIENT).stdout, printed)
        third.start()
        for node in first, second:
            self.change_program(cluster, node, TODAY, [0])
        self.assertEqual(self.assert_upgrade_only_warns(cluster, feature, "node 3 runs an older program", *NAMED), {printed})
        self.assertEqual(third.stop(), 0)
        self.assertEqual(self.assert_upgrade_only_warns(cluster, feature, f"{third.address} cannot be reached", *NAMED), {printed})
        third.binary = TODAY
        third.start()
        cluster.wait_until_equal()
        self.assertRegex(self.command(TODAY, cluster, "upgrade", *NAMED, *PATIENT).stdout, f"upgraded.*{feature}")

    def assert_upgrade_only_warns(self, cluster, feature, obstacle, *on):
        """Returns the set of its outputs, with and without --check."""
        printed = set()
        for check in (), ("--check",):
            done = self.command(TODAY, cluster, "upgrade", *check, *on, *PATIENT)
            self.assertRegex(done.stderr, f"warning: not active yet: {feature}, .*: .*{obstacle}")
            self.assertIn(obstacle, self.command(TODAY, cluster, "upgrade", "--strict", *check, *on, *PATIENT, status=1).stderr)
            printed.add(done.stdout)
        return printed

    def secure_cluster_with(self, old):
        tls = os.path.join(self.directory, "tls")
        self.sluice("tls", "init", "--dir", tls, check=0)
        self.sluice("tls", "user", "shop", "--dir", tls, check=0)
        operator, shop = (("--tls-dir", f"{tls}/user-{name}", *NAMED) for name in ("operator", "shop"))
        cluster = self.cluster(start=False, groups=2)
        for node in cluster.nodes.values():
            node.options["tls-dir"] = f"{tls}/node-{node.id}"
        cluster.nodes[3].binary = old
        cluster._control = cluster.start().pipe(*operator)
        cluster.wait_until_equal(GROUPS)
        # Not wait_until_founded(): a feature that the old program lacks stays inactive.
        wait_until(lambda: all("access" in cluster.control.status(i).get("formats", {}).get("active", []) for i in cluster.nodes),
                   "all nodes have the format for users", 60)
        self.command(TODAY, cluster, "user", "add", "shop", "--rights", "read,append", "--on", 1, *operator, *PATIENT)
        for program in old, TODAY:
            self.load_through(self.pipe_of(program, cluster, *shop), 1)
        for node in cluster.nodes.values():
            self.move_leaders(cluster, "--group", 1, "--to", node.id, "--tls-dir", f"{tls}/user-operator")
            self.wait_for_loads()
            refused = self.command(TODAY, cluster, "read", "--group", 0, "--node", node.id, *shop, *PATIENT, status=1)
            self.assertIn("right", refused.stderr)
            node.kill()
            self.wait_for_loads()
            node.start()
            self.wait_until_caught_up(cluster, node, 1)
        self.check(cluster, GROUPS)
        return cluster, operator

    def test_a_store_of_0_1_1_gets_summaries_and_the_way_back_stays(self):
        old = self.release("0.1.1")
        cluster = self.cluster_of(old, size=1, **SMALL)
        node = cluster.nodes[1]
        for round_, program in enumerate((TODAY, old, TODAY)):
            for i in range(60):
                self.append_ok(cluster.control, f"{round_}-{i}".ljust(30_000, "."), timeout_ms=30_000)
            self.change_program(cluster, node, program, (0,))
            if program == TODAY:
                sealed = used_segments(node.directory)[:round_ + 1]
                wait_until(lambda: all(summary_of(path).exists() for path in sealed), "old segments have summaries")
            self.check(cluster)
        self.assertEqual(node.stop(), 0)
        for program in old, TODAY:
            subprocess.run([program, "inspect", node.directory], check=True, capture_output=True)

    def test_the_way_back_stays_when_the_only_founder_of_0_1_1_leaves(self):
        old = self.release("0.1.1")
        cluster = self.cluster(start=False)
        cluster.nodes[3].binary = old
        cluster.start().wait_until_equal()
        self.load_through(cluster.pipe(), 0)
        self.command(TODAY, cluster, "member", "remove", 3, *NAMED, *PATIENT)
        cluster.forget(3)
        self.wait_for_loads()
        nodes = json.loads(self.command(TODAY, cluster, "status", "--json", *PATIENT).stdout)
        self.assertEqual([node["formats"]["raised"] for node in nodes], [[], []])

    def test_sluice_upgrade_ends_the_way_back_to_0_1_1(self):
        old = self.release("0.1.1")
        cluster = self.begin(old, *NAMED)

        def run(program, *arguments, **more):
            return self.command(program, cluster, *arguments, *NAMED, *PATIENT, **more)

        def formats():
            return [node["formats"] for node in json.loads(run(TODAY, "status", "--json").stdout)]

        run(old, "group", "create", "--count", 2)
        run(old, "group", "delete", 2)
        for number in (1, 2):
            self.change_program(cluster, cluster.nodes[number], TODAY, GROUPS)
        self.assertIn("node 3 runs an older program", run(TODAY, "upgrade", status=1).stderr)
        self.change_program(cluster, cluster.nodes[3], TODAY, GROUPS)
        self.assertIn("possible: deleted_groups", run(TODAY, "upgrade", "--check").stdout)
        self.assertIn("'sluice upgrade' can activate", run(TODAY, "status").stderr)
        self.assertEqual([node["raised"] for node in formats()], [[]] * 3)

        self.assertIn("upgraded", run(TODAY, "upgrade").stdout)
        self.assertEqual([node["active"] for node in formats()], [node["possible"] for node in formats()])
        self.assertIn("nothing to do", run(TODAY, "upgrade").stdout)
        run(old, "group", "delete", 3)
        run(old, "group", "create")  # waits for a leader of each number
        run(old, "append", "--group", 2, stdin="late\n", status=1)
        run(old, "read", "--group", 2, status=1)
        self.assertIn("use a newer one", run(old, "group", "create", "--count", 40_000, status=1).stderr)

        first = cluster.nodes[1]
        self.assertEqual(first.stop(), 0)
        first.binary = old
        first.spawn()
        wait_until(lambda: not first.running(), "0.1.1 refuses the directory")
        self.assertEqual(first.process.returncode, 1)
        joined = subprocess.run([old, "serve", *NAMED, "--join", cluster.nodes[2].address, "--listen", first.address,
                                 "--data-dir", os.path.join(self.directory, "joined")],
                                capture_output=True, text=True, timeout=90, preexec_fn=die_with_parent)
        self.assertIn("join with the program of the other nodes", joined.stderr)
        first.binary = TODAY
        first.start()
        self.end(old, cluster)
