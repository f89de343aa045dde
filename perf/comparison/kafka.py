"""Three nodes with listeners for Kafka's clients, under a load of librdkafka (perf/peers/kafka.cc)."""

import contextlib
import json
import os
import tempfile
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from . import own, process
from .rows import BATCH_CPU, Headline, Load

RETAIN_BYTES = 64 << 20  # of all partitions, as for `sluice bench` in pairs.py
FILL_SECONDS = 3  # until the nodes recycle their segments
HEADLINE_PARTITION_BYTES = 64 << 20  # retained
HEADLINE_WARMUP_SECONDS = 5


@dataclass(frozen=True)
class Brokers:
    """Servers of Sluice or of Apache Kafka."""
    addresses: list[str]
    pids: list[int]


def wait_for_topics(binary: str, cluster: str) -> None:
    """The listeners of a new cluster first create the group for their state."""
    until = time.monotonic() + 30
    while True:
        try:
            process.run([binary, "topic", "list", f"--cluster={cluster}"], 60)
            return
        except process.Failed:
            if time.monotonic() > until:
                raise
        time.sleep(0.1)


def require(driver: str) -> None:
    if not os.access(driver, os.X_OK):
        raise process.Failed(f"{driver} is missing: run tools/install-deps bench, and build again")


@contextlib.contextmanager
def sluice_nodes(binary: str, place: str, options: list[str]) -> Iterator[tuple[Brokers, str]]:
    """Yields Kafka's listeners, and the nodes' own addresses for --cluster."""
    command = process.kafka_command(binary)
    ports = process.free_ports(6)
    nodes, brokers = ([f"127.0.0.1:{port}" for port in part] for part in (ports[:3], ports[3:]))
    with tempfile.TemporaryDirectory(dir=place) as directory:
        children = [process.start(
            [binary, command, f"--node-id={i + 1}", "--cluster-id=perf", f"--data-dir={directory}/node-{i + 1}",
             f"--listen={nodes[i]}", f"--kafka={brokers[i]}", "--shards=1", "--no-pin", *options,
             *(f"--peer={j + 1}={node}" for j, node in enumerate(nodes))],
            f"{directory}/log-{i + 1}") for i in range(3)]
        try:
            for child, port in zip(children, ports[3:]):
                process.wait_for_port(port, child)
            wait_for_topics(binary, ",".join(nodes))
            yield Brokers(brokers, [child.pid for child in children]), ",".join(nodes)
        finally:
            process.stop(children)


def drive(driver: str, brokers: Brokers, load: Load, seconds: float, warmup: float, *options: str) -> dict[str, Any]:
    batch_records = load.batch_entries
    assert batch_records
    raw = json.loads(process.run(
        [driver, f"--brokers={','.join(brokers.addresses)}", f"--groups={load.groups}", f"--producers={load.clients}",
         f"--entry-bytes={load.entry_bytes}", f"--outstanding={load.outstanding}",
         f"--batch-records={batch_records}", f"--rate={load.rate}", f"--seconds={seconds}",
         f"--warmup-seconds={warmup}", f"--pid={','.join(map(str, brokers.pids))}",
         *(["--consume"] if load.consumers else []), *options], own.run_timeout(seconds)))
    of_nodes = sum(raw["cpu_us_per_entry"]["servers"])
    return {"entries_per_s": raw["entries_per_s"], "latency_ms": raw["latency_ms"], "node_cpu_us_per_entry": of_nodes,
            BATCH_CPU: of_nodes * batch_records, "cpu_us_per_entry": of_nodes + raw["generator"]["cpu_us_per_entry"],
            "consumed_per_s": raw["entries_per_s"] if load.consumers else None, "details": raw}


def drive_headline(driver: str, brokers: Brokers, load: Headline, seconds: float, warmup: float, topic: str,
                   settings: Mapping[str, int]) -> dict[str, Any]:
    """The driver creates the topic and deletes it, so Sluice and Apache Kafka get the same requests."""
    settings = {"min.insync.replicas": 2, "retention.bytes": HEADLINE_PARTITION_BYTES, **settings}
    result = drive(driver, brokers, load, seconds, warmup, "--linger-ms=1", f"--topic={topic}", "--replicas=3",
                   *(f"--set={name}={value}" for name, value in settings.items()))
    rate = result["entries_per_s"]
    is_late = rate < 0.97 * load.rate or result["details"]["unsent"] > 0
    return {**result, BATCH_CPU: None,  # with this linger, a batch need not be full
            "seconds_measured": seconds, "flaws": [f"it carried {rate:,.0f} of {load.rate:,} records/s"] if is_late else []}


def run(binary: str, driver: str, place: str, load: Load, seconds: float, warmup: float) -> dict[str, Any]:
    """Raises Failed."""
    require(driver)
    with sluice_nodes(binary, place, ["--segment-bytes=16MiB", f"--busy-poll-us={load.busy_poll_us}"]) as (brokers, cluster):
        process.run([binary, "topic", "create", "perf", f"--partitions={load.groups}",
                     f"--set=retention.bytes={RETAIN_BYTES // load.groups}", f"--cluster={cluster}", "--timeout-ms=30000"], 60)
        return drive(driver, brokers, load, seconds, warmup + FILL_SECONDS)


def run_headline(binary: str, driver: str, place: str, load: Headline, seconds: float) -> dict[str, Any]:
    """Raises Failed."""
    require(driver)
    with sluice_nodes(binary, place, []) as (brokers, _):
        return drive_headline(driver, brokers, load, seconds, HEADLINE_WARMUP_SECONDS, "perf", {})
