"""Settings and demands are refused beside release 0.4.0, and until `sluice upgrade`. So a node can still go back."""

import json
import subprocess

from releases import TODAY, ReleaseCase, seconds, wait_until

ON = ("--cluster-id", "demo", "--timeout-ms", 30_000)


class MixedSettingsTest(ReleaseCase):
    def test_from_0_4_0_through_the_upgrade(self):
        old = self.release("0.4.0")
        cluster = self.cluster_of(old, groups=2, fsync="never")
        first = cluster.nodes[1]
        self.load_through(self.pipe_of(old, cluster, "--cluster-id", "demo"), 1)

        def run(program, line, status=0):
            done = self.command(program, cluster, *line.split(), *ON, status=status)
            return done.stdout + done.stderr

        def expect_refusals():
            for line in ("config set commit-wait=1ms", "config set fsync=always", "config unset fsync", "group set 1 --fsync always",
                         "group create --fsync always"):
                self.assertIn("'sluice upgrade' first", run(TODAY, line, status=1), line)
            self.assertEqual(len(json.loads(run(TODAY, "group list --json"))), 2)

        expect_refusals()
        self.change_program(cluster, first, TODAY, [0, 1])
        for leader in 1, 2:
            self.move_leaders(cluster, "--to", leader, "--group", 0)
            self.move_leaders(cluster, "--to", leader, "--group", 1)
            expect_refusals()
        listed = run(TODAY, "config list")
        self.assertRegex(listed, r"fsync +never +node +1\nfsync +never +unknown +2,3\n")
        self.assertRegex(listed, r"node 2 \(.*\) runs an older version")

        with subprocess.Popen([TODAY, "status", "--watch", "--json", "--cluster", first.address], stdout=subprocess.PIPE) as watch:
            view = json.loads(watch.stdout.readline())
            watch.kill()
        self.assertEqual([one["weakest_fsync"] for one in (view, *view["nodes"])], ["never", "never", None, None])

        for node in 2, 3:
            self.change_program(cluster, cluster.nodes[node], TODAY, [0, 1])
        expect_refusals()
        self.change_program(cluster, first, old, [0, 1])
        self.change_program(cluster, first, TODAY, [0, 1])

        wait_until(lambda: "upgraded" in run(TODAY, "upgrade"), "the feature is active", 60)
        run(TODAY, "group set 1 --fsync always")
        run(TODAY, "config set fsync=always commit-wait=1ms")
        self.wait_for_loads()
        self.assertRegex(run(old, "status"), r"\n1 +\S+ +always +1 +(leader|follower) ")
        self.assertIn("group 2 is ready", run(old, "group create"))

        last = self.append_ok(cluster.pipe(), "the start of this log has a demand", group=2)["index"]
        cluster.wait_until_equal([2])
        run(TODAY, f"trim --group 2 --first {last}")
        backup = f"{self.directory}/backup"
        run(TODAY, f"backup {backup}")
        self.assertIn(b"config set fsync=always commit-wait=1ms", self.sluice("restore", backup, "--check", check=0).stderr)
        subprocess.run([old, "restore", backup, "--check"], check=True, capture_output=True, timeout=seconds(60))
        run(old, f"backup {backup}")
        run(old, f"backup {backup}-of-0.4.0")
        self.sluice("restore", backup, "--check", check=0)
        self.check(cluster, [1])
