"""What a follower that catches up costs the leader: three nodes under load, one of the followers is
killed, stays away for a while, and comes back.

The nodes have a retention limit, and write into recycled segments as in the other loads. A log that
only grows writes each byte twice, and the disk of a virtual machine is slower in new blocks."""

import json
import subprocess
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import process
from .nodes import CLUSTER_ID, Nodes

ENTRY_BYTES = 256
RETAINED = 2**31 // ENTRY_BYTES  # entries
MISSED = RETAINED // 2           # by the follower; the leader must still have them
ABREAST = 16_384                 # four times the entries in flight
LOOK_S = 0.25                    # in each phase, so that the looks cost the same in all
PHASE_S_MAX = 600                # enough for 20,000 entries/s


@dataclass(frozen=True)
class Look:
    at: float
    groups: list[Any]  # Nodes.groups()

    def highest(self, field: str) -> int:
        return int(max(group[field] for group in self.groups if group))

    def rate_since(self, earlier: "Look") -> float:
        entries = self.highest("commit_index") - earlier.highest("commit_index")
        return entries / (self.at - earlier.at)


def bench(nodes: Nodes, seconds: float) -> list[str]:
    return [nodes.binary, "bench", "--json", *process.into_first_groups(nodes.binary), f"--cluster={nodes.cluster()}",
            f"--cluster-id={CLUSTER_ID}", "--outstanding=4096", f"--entry-bytes={ENTRY_BYTES}",
            "--warmup-seconds=0", f"--seconds={seconds}"]


@dataclass(frozen=True)
class Watch:
    nodes: Nodes
    load: "subprocess.Popen[bytes]"
    log: Path  # of the load

    def until(self, what: str, done: Callable[[Look], bool], timed: bool = True) -> Look:
        """Not `timed`: slow answers count too. All are slow while a node is down."""
        give_up = time.monotonic() + PHASE_S_MAX
        while time.monotonic() < give_up:
            time.sleep(LOOK_S)
            asked = time.monotonic()
            groups = self.nodes.groups()
            look = Look(time.monotonic(), groups)
            if self.load.poll() is not None:
                last = self.log.read_text(encoding="utf-8", errors="replace").splitlines()[-3:]
                raise process.Failed(f"sluice bench ended: {' / '.join(last)}")
            # Nobody knows to which moment the indexes of a slow answer belong.
            if (not timed or look.at - asked < LOOK_S) and done(look):
                return look
        raise process.Failed(f"not within {PHASE_S_MAX} s: {what}")

    def after(self, begin: Look, seconds: float) -> Look:
        return self.until("the end of a phase", lambda look: look.at >= begin.at + seconds)


def catch_up(watch: Watch, follower: int) -> tuple[Look, Look]:
    """From the first answer of the follower until it has all entries."""
    def answers(look: Look) -> bool:
        return look.groups[follower] is not None

    def is_abreast(look: Look) -> bool:
        if not answers(look):
            raise process.Failed("the follower does not answer any more")
        behind = look.highest("commit_index") - look.groups[follower]["durable_index"]
        if behind > RETAINED * 0.9:
            raise process.Failed("the follower falls behind, and would skip entries")
        return bool(behind < ABREAST)

    watch.nodes.children[follower] = watch.nodes.start(follower)
    back = watch.until("the follower answers", answers)
    return back, watch.until("the follower catches up", is_abreast)


def phases(watch: Watch, follower: int, seconds: float) -> dict[str, Any]:
    full = watch.until("segments are recycled",
                       lambda look: look.highest("first_index") > RETAINED // 4)
    gone = watch.after(full, seconds)
    process.stop([watch.nodes.children[follower]])
    far = gone.highest("commit_index") + MISSED
    watch.until("the follower is far behind", lambda look: look.highest("commit_index") >= far,
                timed=False)
    back, abreast = catch_up(watch, follower)
    whole = [gone.rate_since(full), watch.after(abreast, seconds).rate_since(abreast)]
    during = abreast.rate_since(back)
    return {"whole_per_s": whole, "during_per_s": during,
            "share_left": during * len(whole) / sum(whole),
            "away_s": back.at - gone.at, "catching_up_s": abreast.at - back.at}


def compare_logs(nodes: Nodes) -> None:
    """A node takes new entries only if its chain of checksums is that of the leader."""
    try:
        done = subprocess.run(bench(nodes, 1), capture_output=True, text=True, timeout=120,
                              check=False)
    except subprocess.TimeoutExpired as error:
        raise process.Failed("sluice bench does not end") from error
    report = json.loads(done.stdout or "{}")
    if done.returncode != 0 or report.get("verified") is not True:
        raise process.Failed(f"sluice bench: {report.get('problem') or done.stderr.strip()}")


def run(binary: str, data_dir: str, seconds: float) -> dict[str, Any]:
    """Entries per second with all nodes (before the follower went and afterwards, since a machine
    drifts) and while it caught up. Raises Failed."""
    with tempfile.TemporaryDirectory(prefix="sluice-perf-catch-up-", dir=data_dir) as directory:
        nodes = Nodes(binary, directory, f"--retain-bytes={RETAINED * ENTRY_BYTES}")
        try:
            follower = (nodes.leader() + 1) % 3
            log = Path(directory, "log-load")
            load = process.start(bench(nodes, 86_400), log)
            try:
                result = phases(Watch(nodes, load, log), follower, seconds)
            finally:
                process.stop([load])
            compare_logs(nodes)
        finally:
            process.stop(nodes.children)
    return result
