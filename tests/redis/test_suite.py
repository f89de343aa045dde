"""Redis' own test suite runs against the port of the primary: `runtest --host`."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from harness.env import free_port, seconds
from redis_case import RedisCase

# Later units leave proto-max-bulk-len raised, so string comes first.
TYPES = "string hash incr list set stream stream-cgroups zset".split()
OTHERS = "bitfield bitops expire geo hyperloglog keyspace".split()
# The suite itself leaves out what needs a second server or a restart, and values of several GB.
# README.md says why these are left out. A name that begins with / is a pattern.
LEFT_OUT_TAGS = "needs:repl", "needs:save", "slow"
LEFT_OUT = ("/[Ff]uzz", "/[Ss]tress", "/PFCOUNT multiple-keys merge", "/AOF", "/Lazy-expire should not be wrapped",
            "SWAPDB wants to wake blocked client, but the key already expired",
            "MULTI + LPUSH + EXPIRE + DEBUG SLEEP on blocked client, key already expired")

# The suite chooses encodings with CONFIG SET, and looks into them with DEBUG and PFDEBUG. The port refuses these, so
# they go to the primary's own Redis. All other commands pass the proxy.
DETOUR = """
rename r through_port
proc r {args} {
    if {![regexp -nocase {^(config set|debug|pfdebug) } [join [lrange $args 0 2]]]} {return [uplevel 1 [list through_port {*}$args]]}
    exec env -C $::env(OWN_REDIS) redis-cli -e -s redis.sock --user sluice -n 9 {*}$args
}
"""


class SuiteLongTest(RedisCase):
    def run_units(self, units):
        suite = shutil.copytree(self.installed("suite"), Path(self.directory, "suite"))
        helper = suite / "tests/test_helper.tcl"
        helper.write_text(helper.read_text().replace("\n# parse arguments\n", DETOUR, 1))
        self.redis_cluster(fsync="interval=100ms")  # Each command waits for the one before. No node fails here.
        own = Path(self.primary().directory, "redis")
        words = ["./runtest", "--host", "127.0.0.1", "--port", self.primary().redis_port, "--durable", "--no-latency",
                 "--baseport", free_port() + 32,  # It listens 32 below.
                 "--tags", " ".join(f"-{tag}" for tag in LEFT_OUT_TAGS), *(word for name in LEFT_OUT for word in ("--skiptest", name)),
                 *(word for unit in units for word in ("--single", unit))]
        log = suite / "log"
        runner = subprocess.Popen(
            list(map(str, words)), cwd=suite, stdout=self.enterContext(log.open("w")), stderr=subprocess.STDOUT, start_new_session=True,
            env={**os.environ, "OWN_REDIS": str(own), "REDISCLI_AUTH": (own / "password").read_text().strip(), "TERM": "dumb"})
        try:
            runner.wait(seconds(550))
        except subprocess.TimeoutExpired:
            os.killpg(runner.pid, signal.SIGKILL)
        said = log.read_text(errors="replace")
        self.assertEqual(runner.wait(), 0, said[-6000:])
        counts = {kind: len(re.findall(rf"^\[{kind}\]", said, re.MULTILINE)) for kind in ("ok", "skip", "ignore")}
        print(counts, "slowest:", sorted(((int(ms), name) for name, ms in re.findall(r"\[ok\]: (.*) \((\d+) ms", said)))[-5:])
        self.assertIn("All tests passed without errors", said)
        self.assertGreater(counts["ok"], 10 * len(units))
        self.assertEqual(self.metric(self.primary(), "starts_total"), 1)
        self.assert_equal_digests()

    def test_the_data_types(self):
        self.run_units([f"unit/type/{name}" for name in TYPES])

    def test_bits_expiry_and_keys(self):
        self.run_units([f"unit/{name}" for name in OTHERS])
