"""Load, backups, a copy and scrapes, while any of the processes is killed. At the end the restored and
the copied cluster equal the first one, entry by entry. For an hour:

    SLUICE_SOAK_SECONDS=3600 SLUICE_SOAK_RATE=10 python3 -m unittest test_soak
"""

import collections
import os
import signal
import subprocess
import time

from harness.copies import CopiesCase, at, to
from harness.env import SEED, seconds
from harness.metrics import get, scrape, with_metrics

SECONDS = float(os.environ.get("SLUICE_SOAK_SECONDS", "5"))
RATE = int(os.environ.get("SLUICE_SOAK_RATE", "100"))  # entries a second, for each group
GROUPS = range(2)


class SoakTest(CopiesCase):
    def start_command(self, name: str) -> None:
        self.running[name] = self.spawn(*self.commands[name], stdout=subprocess.DEVNULL)

    def kill(self, victim: str) -> None:
        if victim in self.commands:
            self.running[victim].kill()
            status = self.running[victim].wait()
            self.assertIn(status, (0, -signal.SIGKILL), victim)
            self.done[f"kills of {victim}"] += status != 0
            self.start_command(victim)
            return
        cluster = self.source if victim == "source" else self.target
        leader = cluster.leader(self.random.choice(GROUPS))
        node = cluster.nodes[self.random.choice([leader or 1, *cluster.nodes])]
        node.kill()
        time.sleep(self.random.uniform(0, self.pause_s))
        node.start(timeout_s=120)
        self.done[f"kills in {victim}"] += 1

    def one_round(self, victim: str, ports: dict[int, str]) -> None:
        self.start_command("backup")
        time.sleep(self.random.uniform(0, 0.1))
        self.kill(victim)
        self.assertEqual(self.running["backup"].wait(seconds(90)), 0)
        self.assertIsNone(self.running["copy"].poll(), "the copy has ended")
        for number, port in ports.items():
            self.assertEqual(scrape(port)["node_id"], number)
            self.assertEqual(get(port, "/livez")[0], 200)
        self.done.update(backups=1, scrapes=len(ports))
        time.sleep(self.pause_s)

    def test_the_restored_and_the_copied_cluster_equal_the_first(self) -> None:
        calm = {"busy_poll_us": 0, "tick_ms": 50, "heartbeat_ms": 100, "election_timeout_ms": 400}
        self.source = self.cluster(start=False, groups=len(GROUPS), **calm)
        ports = with_metrics(self.source)
        self.source.start()
        self.target = self.cluster(name="standby", **calm)
        copy = ("copy", *at(self.source), *to(self.target), "--all")
        self.commands = {"copy": (*copy, "--follow"),
                         "backup": ("backup", self.store, *at(self.source), "--bytes-per-s=64KiB", "--part-bytes=8KiB")}
        self.running: dict[str, subprocess.Popen] = {}
        self.done: collections.Counter[str] = collections.Counter()
        self.pause_s = min(SECONDS / 30, 10)
        for group in GROUPS:  # group 0 without a producer
            self.load(self.source, f"load{group}", group=group, producer=group, rate=RATE).wait_for(1)
        self.start_command("copy")
        began = time.monotonic()
        while time.monotonic() < began + SECONDS:
            for victim in self.random.sample(["source", "target", *self.commands], 4):
                self.one_round(victim, ports)
            print(f"seed {SEED}, {time.monotonic() - began:.0f} s: {dict(self.done)}", flush=True)

        self.check(self.source, GROUPS)
        self.sluice(*copy, "--timeout-ms=30000", check=0, timeout_s=120)
        self.assert_copied(self.source, self.target, GROUPS)
        self.backup(self.source)
        restored = self.restored(size=2, shards=2)
        for group in GROUPS:
            entries = self.entries(self.source, group)
            self.assert_same(self.entries(restored, group), entries)
            print(f"group {group}: {len(entries)} entries are equal in all three clusters", flush=True)
