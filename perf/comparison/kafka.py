"""Three nodes with listeners for Kafka's clients, under a load of librdkafka (perf/peers/kafka.cc)."""

import json
import os
import tempfile
import time
from typing import Any

from . import own, process
from .rows import BATCH_CPU, Load

RETAIN_BYTES = 64 << 20  # of all partitions, as for `sluice bench` in pairs.py
FILL_SECONDS = 3  # until the nodes recycle their segments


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


def run(binary: str, driver: str, place: str, load: Load, seconds: float, warmup: float) -> dict[str, Any]:
    """Raises Failed."""
    if not os.access(driver, os.X_OK):
        raise process.Failed(f"{driver} is missing: run tools/install-deps bench, and build again")
    batch_records = load.batch_entries
    assert batch_records
    command = process.kafka_command(binary)
    ports = process.free_ports(6)
    nodes, brokers = ([f"127.0.0.1:{port}" for port in part] for part in (ports[:3], ports[3:]))
    with tempfile.TemporaryDirectory(dir=place) as directory:
        children = [process.start(
            [binary, command, f"--node-id={i + 1}", "--cluster-id=perf", f"--data-dir={directory}/node-{i + 1}",
             f"--listen={nodes[i]}", f"--kafka={brokers[i]}", "--shards=1", "--no-pin", "--segment-bytes=16MiB",
             f"--busy-poll-us={load.busy_poll_us}", *(f"--peer={j + 1}={node}" for j, node in enumerate(nodes))],
            f"{directory}/log-{i + 1}") for i in range(3)]
        try:
            for child, port in zip(children, ports[3:]):
                process.wait_for_port(port, child)
            wait_for_topics(binary, ",".join(nodes))
            process.run([binary, "topic", "create", "perf", f"--partitions={load.groups}",
                         f"--set=retention.bytes={RETAIN_BYTES // load.groups}", f"--cluster={','.join(nodes)}",
                         "--timeout-ms=30000"], 60)
            raw = json.loads(process.run(
                [driver, f"--brokers={','.join(brokers)}", f"--groups={load.groups}", f"--producers={load.clients}",
                 f"--entry-bytes={load.entry_bytes}", f"--outstanding={load.outstanding}",
                 f"--batch-records={batch_records}", f"--rate={load.rate}", f"--seconds={seconds}",
                 f"--warmup-seconds={warmup + FILL_SECONDS}", f"--pid={','.join(str(child.pid) for child in children)}",
                 *(["--consume"] if load.consumers else [])], own.run_timeout(seconds)))
        finally:
            process.stop(children)
    of_nodes = sum(raw["cpu_us_per_entry"]["servers"])
    return {"entries_per_s": raw["entries_per_s"], "latency_ms": raw["latency_ms"], "node_cpu_us_per_entry": of_nodes,
            BATCH_CPU: of_nodes * batch_records, "cpu_us_per_entry": of_nodes + raw["generator"]["cpu_us_per_entry"],
            "consumed_per_s": raw["entries_per_s"] if load.consumers else None, "details": raw}
