"""Redis' own test suite runs against the port of the primary: `runtest --host`."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from harness.env import free_port, seconds
from redis_case import RedisCase

# The suite itself leaves out what needs a second server or a restart, and values of several GB.
# README.md says why these are left out. A name that begins with / is a pattern.
LEFT_OUT_TAGS = "needs:repl", "needs:save", "slow"
LEFT_OUT = ("/[Ff]uzz", "/[Ss]tress", "/PFCOUNT multiple-keys merge", "/AOF", "/Lazy-expire should not be wrapped",
            "SWAPDB wants to wake blocked client, but the key already expired",
            "MULTI + LPUSH + EXPIRE + DEBUG SLEEP on blocked client, key already expired")

# Loops fill keys with these commands, 150,000 times in all, and ignore the replies. One at a time, each would wait for
# its commit, which takes too long on a busy machine. So they form pipelines. The next `r` reads the replies, and raises errors.
FILLING = re.compile(r"^( +)r (setex key-\$x |sadd set \$j$|\$cmd tosort \$i$|h?set w\w+_\$i |XADD .*item \$j\b)", re.MULTILINE)
PIPELINE = """
set ::unread 0
proc pipelined {args} {
    if {$::unread == 1000} read_replies
    through_port deferred 1
    through_port {*}$args
    through_port deferred 0
    incr ::unread
}
proc read_replies {} {
    while {$::unread > 0} {incr ::unread -1; through_port read}
}
"""

# The suite chooses encodings with CONFIG SET, and looks into them with DEBUG and PFDEBUG. The port refuses these, so
# they go to the primary's own Redis. All other commands pass the proxy.
DETOUR = """
rename r through_port
proc r {args} {
    read_replies
    if {![regexp -nocase {^(config set|debug|pfdebug) } [join [lrange $args 0 2]]]} {return [uplevel 1 [list through_port {*}$args]]}
    exec env -C $::env(OWN_REDIS) redis-cli -e -s redis.sock --user sluice -n 9 {*}$args
}
"""


class SuiteLongTest(RedisCase):
    def run_units(self, names):
        units = [f"unit/{name}" for name in names.split()]
        suite = shutil.copytree(self.installed("suite"), Path(self.directory, "suite"))
        helper = suite / "tests/test_helper.tcl"
        helper.write_text(helper.read_text().replace("\n# parse arguments\n", PIPELINE + DETOUR, 1))
        for name in "type/string", "type/stream", "scan", "sort":
            file = suite / f"tests/unit/{name}.tcl"
            file.write_bytes(FILLING.sub(r"\1pipelined \2", file.read_bytes().decode("latin-1")).encode("latin-1"))
        sharded = suite / "tests/unit/pubsubshard.tcl"  # Only its second part needs servers of its own.
        sharded.write_text(sharded.read_text().replace(" external:skip", "", 1))
        # Each command waits for the commit of the one before, so a second node joins only at the end.
        self.redis_cluster(1, fsync="interval=100ms")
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
        late = self.join()
        self.assert_equal_digests()
        self.assertEqual(self.metric(late, "starts_total"), 1)

    def test_strings_hashes_and_sets(self):
        self.run_units("type/string type/hash type/incr type/set")  # Later units leave proto-max-bulk-len raised.

    def test_lists(self):
        self.run_units("type/list type/list-2 type/list-3")

    def test_sorted_sets(self):
        self.run_units("type/zset")

    def test_streams(self):
        self.run_units("type/stream type/stream-cgroups")

    def test_bits_places_and_keys(self):
        self.run_units("bitfield bitops geo hyperloglog keyspace")

    def test_expiry_dumps_and_messages(self):
        self.run_units("expire dump pubsub pubsubshard")

    def test_scan(self):
        self.run_units("scan")

    def test_sort(self):
        self.run_units("sort")
