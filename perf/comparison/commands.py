"""The rows of the commands. Each one is timed from its start to its end."""

import contextlib
import json
import subprocess
import time
from dataclasses import replace
from pathlib import Path

from . import cluster, distance, everyday, process
from .cluster import Cluster, Unspread
from .libraries import Libraries
from .nodes import CLUSTER_ID
from .rows import RATE, SECONDS, Command
from .stream import Result, Setting

ENTRY = "x" * 256
UNLIMITED = "--bytes-per-s=16GiB"
# Most of the data then comes from the disk in each version, however fast its cache grows.
SMALL_CACHE = "--tail-bytes=32MiB"
TARGET_ID = "perf-target"
COMMAND_S_MAX = 600


class Target(Unspread):
    name = TARGET_ID


def seconds_of(nodes: Cluster, *words: str, lines: str = "") -> float:
    """Runs a command of the nodes' version, with `lines` as its input."""
    source, log = Path(nodes.directory, "input"), Path(nodes.directory, "log-command")
    source.write_text(lines, "utf-8")
    with source.open("rb") as given, log.open("wb") as errors:
        began = time.monotonic()
        try:
            # Without a pipe, a wait with a time-out polls, and would be up to 50 ms late.
            done = subprocess.run([nodes.binary, *words], stdin=given, stdout=subprocess.PIPE, stderr=errors, timeout=COMMAND_S_MAX,
                                  check=False)
        except subprocess.TimeoutExpired as error:
            raise process.Failed(f"sluice {words[0]} does not end") from error
        seconds = time.monotonic() - began
    if done.returncode != 0:
        raise process.Failed(f"sluice {words[0]} failed: {process.last_line(log)}")
    return seconds


def seconds_of_copy(setting: Setting, nodes: Cluster, load: Command, at: list[str]) -> float:
    one = replace(load, nodes=1, partitions=1)
    with cluster.running(setting.binary, setting.disk_dir, one, setting.node_options, kind=Target) as target, \
            distance.away(target.own[0], load.away_ms) if load.away_ms else contextlib.nullcontext(target.own[0]) as address:
        return seconds_of(nodes, "copy", "--all", f"--to={address}", f"--to-cluster-id={TARGET_ID}", UNLIMITED, *at)


def run(setting: Setting, libraries: Libraries, load: Command) -> Result:
    """Raises Failed."""
    with everyday.running(setting, load, SMALL_CACHE, kind=Unspread) as nodes:
        at = [f"--cluster={','.join(nodes.own)}", f"--cluster-id={CLUSTER_ID}"]
        entries, backup = load.size_bytes // len(ENTRY), f"{nodes.directory}/backup"
        if load.command not in ("append", "pipe"):
            libraries.fill(nodes, load.size_bytes)
        if load.command == "append":
            seconds = seconds_of(nodes, "append", *at, lines=f"{ENTRY}\n" * entries)
        elif load.command == "pipe":
            seconds = seconds_of(nodes, "pipe", *at, lines=(json.dumps({"id": 0, "op": "append", "data": ENTRY}) + "\n") * entries)
        elif load.command == "read":
            seconds = seconds_of(nodes, "read", *at)
        elif load.command == "copy":
            seconds = seconds_of_copy(setting, nodes, load, at)
        else:
            seconds = seconds_of(nodes, "backup", backup, UNLIMITED, *at)
        if load.command == "restore":
            nodes.stop()
            seconds = seconds_of(nodes, "restore", backup, f"--cluster-id={TARGET_ID}", f"--data-dir={nodes.directory}/restored",
                                 "--shards=1")
    return {SECONDS: seconds, RATE: entries / seconds}
