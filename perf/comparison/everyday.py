"""The parts that the rows of the set `everyday` share: their nodes, a load of `sluice bench`, and the counters of the disk."""

import contextlib
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from . import cluster, process
from .cluster import Cluster
from .nodes import CLUSTER_ID
from .rows import P99_FACTOR, RATE, Everyday
from .stream import Result, Setting

LINE_BYTES = 65_000
ENDLESS_S = 3600


@contextlib.contextmanager
def running(setting: Setting, load: Everyday, *options: str, kind: type[Cluster] = Cluster) -> Iterator[Cluster]:
    """Enters when the nodes have written their reserves, which they do once in their lives. Raises Failed."""
    if load.model and not os.path.exists(setting.model_disk):
        raise process.Failed(f"{setting.model_disk} is missing: build the target sluice_model_disk")
    # A segment holds at least eight of the largest batches.
    sizes = [f"--segment-bytes={load.segment_mib}MiB", f"--batch-bytes-max={min(1024, 128 * load.segment_mib)}KiB"]
    with cluster.running(setting.binary, setting.memory_dir if load.model or load.memory else setting.disk_dir, load,
                         [*sizes, *options, *setting.node_options], preload=setting.model_disk if load.model else None, kind=kind) as nodes:
        cluster.wait_until(lambda: is_quiet(nodes), "the nodes have their reserves")
        yield nodes


def is_quiet(nodes: Cluster) -> bool:
    before = disk_traffic(nodes, "write_bytes")
    time.sleep(0.5)
    return disk_traffic(nodes, "write_bytes") - before < 1 << 20


def client_command(setting: Setting, nodes: Cluster, *words: str) -> list[str]:
    return [setting.client, *words, f"--cluster={','.join(nodes.own)}", *([f"--tls-dir={nodes.tls_dir}"] if nodes.tls_dir else [])]


def disk_traffic(nodes: Cluster, counter: str) -> int:
    """counter: read_bytes or write_bytes of proc_pid_io(5). The sum of all nodes, without the reads from the page cache."""
    total = 0
    for pid in nodes.pids:
        found = re.search(rf"^{counter}: (\d+)", Path(f"/proc/{pid}/io").read_text("utf-8"), re.MULTILINE)
        if not found:
            raise process.Failed(f"the kernel does not count the {counter} of a process")
        total += int(found[1])
    return total


def fill_group(setting: Setting, nodes: Cluster, group: int, megabytes: int, line_bytes: int = LINE_BYTES) -> None:
    line = os.urandom(line_bytes // 2).hex().encode() + b"\n"
    log = Path(nodes.directory, "log-fill")
    with log.open("wb") as errors, subprocess.Popen(
            client_command(setting, nodes, "append", f"--cluster-id={CLUSTER_ID}", f"--group={group}",
                           "--timeout-ms=60000"),
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=errors) as child, contextlib.suppress(BrokenPipeError):
        assert child.stdin
        with child.stdin:
            for _ in range(megabytes * 1_000_000 // LINE_BYTES):
                child.stdin.write(line * (LINE_BYTES // line_bytes))
    if child.returncode != 0:
        raise process.Failed(f"sluice append failed: {process.last_line(log)}")


@contextlib.contextmanager
def appending(setting: Setting, nodes: Cluster, *options: str) -> Iterator[Result]:
    """Enters after the warm-up of `sluice bench`, which measures until the end of the block. The result is complete after that."""
    counts = [option for option in options if option.startswith("--groups=")]
    groups = process.into_first_groups(setting.client, int(counts[0].removeprefix("--groups=")) if counts else 1)
    if any(option.startswith("--interface=") for option in options):
        groups = [option for option in groups if not option.startswith("--interface=")]
    command = client_command(setting, nodes, "bench", "--json", *groups, f"--cluster-id={CLUSTER_ID}", f"--seconds={ENDLESS_S}",
                             f"--warmup-seconds={setting.warmup}", *(option for option in options if option not in counts))
    result: Result = {}
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          start_new_session=True) as child:
        try:
            assert child.stderr
            said = ""
            while not said.startswith("measuring for"):
                if not (line := child.stderr.readline()):
                    raise process.Failed(f"sluice bench failed: {said.strip()}")
                said = line
            yield result
            child.send_signal(signal.SIGINT)
            output, said = child.communicate(timeout=cluster.SETTLE_S_MAX)
        except subprocess.TimeoutExpired as error:
            raise process.Failed("sluice bench does not end") from error
        finally:
            child.kill()
    raw = json.loads(output or "{}")
    if not raw.get("interrupted") or not raw["entries"]:
        raise process.Failed(f"sluice bench measured nothing: {raw.get('problem') or said.strip()}")
    del raw["latency_curve"]
    result |= {RATE: raw[RATE], "latency_ms": raw["latency_ms"], "details": raw, "flaws": flaws_of(raw)}


def flaws_of(report: Result) -> list[str]:
    """The latencies of `sluice bench` leave these entries out."""
    return [f"{report[name]:,} entries {what}" for name, what in (
        ("refused", "were refused"), ("unknown", "got no answer"), ("unsent", "were never sent")) if report[name]]


def append_for(seconds: float, setting: Setting, nodes: Cluster, *options: str) -> Result:
    with appending(setting, nodes, *options) as result:
        time.sleep(seconds)
    return result


def beside_undisturbed(result: Result, undisturbed: Result) -> Result:
    """Adds the ratio of the two p99 to `result`."""
    own, other = result["latency_ms"]["p99"], undisturbed["latency_ms"]["p99"]
    return {**result, P99_FACTOR: own / other if own and other else None, "undisturbed_ms": undisturbed["latency_ms"],
            "flaws": result["flaws"] + undisturbed["flaws"]}
