"""How long appends wait when the leader's process is killed."""

import json
import subprocess
import tempfile
import time

from . import process
from .nodes import CLUSTER_ID, ELECTION_TIMEOUT_MS, Nodes

AWAY_S = 3  # longer than any election; the node returns so that its log can be compared


def longest_wait_ms(nodes: Nodes) -> float:
    """An entry is due every millisecond, so the longest latency is the time without answers."""
    leader = nodes.leader()
    command = [nodes.binary, "bench", "--json", *process.into_first_groups(nodes.binary), f"--cluster={nodes.cluster()}",
               f"--cluster-id={CLUSTER_ID}", "--producer", "--rate=1000", "--warmup-seconds=0",
               f"--seconds={AWAY_S + 2}"]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as load:
        try:
            assert load.stderr is not None
            if not any("then measuring" in line for line in load.stderr):
                raise process.Failed("sluice bench ended before it measured")
            time.sleep(1)  # the load runs for a second before the fault
            process.stop([nodes.children[leader]])
            time.sleep(AWAY_S)
            nodes.children[leader] = nodes.start(leader)
            out, errors = load.communicate(timeout=120)
        except subprocess.TimeoutExpired as error:
            raise process.Failed("sluice bench does not end") from error
        finally:
            load.kill()
    if load.returncode != 0:
        raise process.Failed(f"sluice bench: {' / '.join(errors.splitlines()[-3:])}")
    return float(json.loads(out)["latency_ms"]["max"])


def run(binary: str, data_dir: str) -> dict[str, float]:
    """Raises Failed."""
    with tempfile.TemporaryDirectory(prefix="sluice-perf-failover-", dir=data_dir) as directory:
        nodes = Nodes(binary, directory)
        try:
            wait_ms = longest_wait_ms(nodes)
        finally:
            process.stop(nodes.children)
    return {"wait_ms": wait_ms, "timeouts": wait_ms / ELECTION_TIMEOUT_MS}
