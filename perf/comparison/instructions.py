"""The instructions that a batch costs `sluice bench` and three nodes, under callgrind."""

import re
import shutil
import tempfile
import time
from pathlib import Path
from typing import Any

from . import process
from .rows import INSTRUCTIONS, Counted

SETTLE_SECONDS, COUNTED_SECONDS, START_TIMEOUT_S = 6, 20, 120
# Callgrind slows everything down a hundredfold, so the ticks are as much longer.
SLOW_CLOCK = ("--tick-ms=1000", "--heartbeat-ms=1000", "--election-timeout-ms=5000")
NODE_BATCH, CLIENT_BATCH, ENTRY = "Groups::append(", "BatchBuilder::finish(", "BenchLoad::on_append("


def calls_of(profile: str, function: str) -> int:
    calls = sum(map(int, re.findall(rf"^cfn=.*{re.escape(function)}.*\ncalls=(\d+)", profile, re.MULTILINE)))
    if not calls:
        raise process.Failed(f"callgrind saw no call of {function}): it is inlined, or the program has no symbols")
    return calls


def per_call(profile: str, function: str) -> float:
    return int(re.findall(r"^(?:totals|summary): (\d+)", profile, re.MULTILINE)[0]) / calls_of(profile, function)


def commands_of(sluice: str, directory: str, load: Counted) -> list[list[str]]:
    """The client is the last."""
    nodes = [f"127.0.0.1:{port}" for port in process.free_ports(3)]
    shared = ["--cluster-id=perf", "--busy-poll-us=0"]
    return [*([sluice, "serve", *shared, f"--groups={load.groups}", *SLOW_CLOCK, f"--node-id={i + 1}", f"--data-dir={directory}/node-{i}",
               f"--listen={node}", "--shards=1", "--no-pin", *(f"--peer={j + 1}={peer}" for j, peer in enumerate(nodes))]
              for i, node in enumerate(nodes)),
            [sluice, "bench", *shared, *process.into_first_groups(sluice, load.groups), f"--cluster={','.join(nodes)}",
             "--outstanding=4096", "--seconds=100"]]


def run(sluice: str, place: str, load: Counted) -> dict[str, Any]:
    """Raises Failed."""
    if not shutil.which("valgrind"):
        raise process.Failed("the package valgrind is missing (tools/install-deps)")
    with tempfile.TemporaryDirectory(dir=place) as directory:
        children = [process.start(["env", "SLUICE_IO=epoll", "valgrind", "-q", "--tool=callgrind", "--compress-strings=no",
                                   f"--callgrind-out-file={directory}/profile-{i}", *command], f"{directory}/log-{i}")
                    for i, command in enumerate(commands_of(sluice, directory, load))]
        try:
            until = time.monotonic() + START_TIMEOUT_S
            while "measuring" not in (log := Path(directory, "log-3").read_text()):
                if children[-1].poll() is not None or time.monotonic() > until:
                    raise process.Failed(f"sluice bench did not begin: {log}")
                time.sleep(0.2)
            for seconds, order in (SETTLE_SECONDS, "--zero"), (COUNTED_SECONDS, "--dump"):
                time.sleep(seconds)
                process.run(["callgrind_control", order, *(str(child.pid) for child in children)], 60)
            *nodes, client = (Path(directory, f"profile-{i}.1").read_text() for i in range(len(children)))
        except FileNotFoundError as error:
            raise process.Failed(f"a process has left no profile: {error}") from error
        finally:
            process.stop(children)
    return {INSTRUCTIONS: per_call(client, CLIENT_BATCH) + sum(per_call(node, NODE_BATCH) for node in nodes),
            "entries_per_batch": calls_of(client, ENTRY) / calls_of(client, CLIENT_BATCH),
            "entries_per_s": calls_of(client, ENTRY) / COUNTED_SECONDS}
