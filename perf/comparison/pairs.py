"""Runs rows and curves (rows.py) in rounds. Each run has new nodes.

A record is {"name", "run", "round", "result"}: the name of its row or curve, and Run.key."""

import json
import os
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from . import (apache_kafka, appends, archive, commands, copying, etcd, idle_fetch, instructions, kafka, keyed, keyed_backlog, libraries,
               nagle, own, process, recycling, starting, stream, tenants, tuning, wal)
from .rows import (APACHE_KAFKA, BACKLOG_RATE, BATCH_CPU, CIPHER_NS, CLIENT_CPU, COMPILER_SHARE, COPY_RATE, FREED, HEADLINE_SECONDS, NODE_NS,
                   P50, P99, P99_FACTOR, POLL_BYTES, POLL_CPU, RATE, READ, SECONDS, WARM_SHARE, WRITTEN, Appends, Archived, Backlog, Bank,
                   Behind, Calls, Command, Commits, Consuming, Copy, Counted, Deletion, EtcdLoad, FirstSeconds, Headline, IdlePoll, KeyedBacklog,
                   Load, Nagle, Replay, Retention, Run, Served, Stream, Tenants, Tuning, Updates, WalCalls)
from .summary import take
from .workloads import Workload

Result = dict[str, Any]
# A quarter of the defaults. To fill those and to read them back would take four fifths of each run.
SHORT_FILL = ("--retain=64MiB", "--segment-bytes=16MiB")
SHORT_FILE = ("--file-bytes=96MiB",)  # the floor overwrites as much of the disk as those segments take
PROGRESS = {RATE: "{:,.0f} entries/s", P50: "p50 {:.2f} ms", P99: "p99 {:.2f} ms", P99_FACTOR: "{:.1f} times the undisturbed p99",
            WRITTEN: "{:.2f} bytes written", READ: "{:.2f} bytes read", FREED: "{:.0%} freed", BACKLOG_RATE: "{:.1f} MB/s read",
            COPY_RATE: "{:.1f} MB/s copied", CLIENT_CPU: "{:.2f} us of the client", SECONDS: "{:.3f} s",
            WARM_SHARE: "{:.2f} of the warm rate", BATCH_CPU: "{:.1f} us of the nodes for a batch",
            COMPILER_SHARE: "{:.0%} in the JVMs' compilers"}


@dataclass
class Programs:
    sluice: str
    floor: str
    kafka_load: str
    etcd_load: str
    stream_load: str
    keyed_load: str
    writer_load: str
    bank: str
    baseline: str | None
    disk_dir: str
    memory_dir: str
    seconds: float
    warmup: float
    node_options: list[str]
    profile_dir: str | None
    client: str | None
    model_disk: str
    c_load: str
    baseline_python: str | None
    kafka_cluster: apache_kafka.Cluster | None = None
    floors: dict[tuple[str, bool], own.Floor] = field(default_factory=dict)

    def measure(self, run: Run) -> Result:
        """Raises Failed."""
        binary = self.baseline if run.system == "baseline" and self.baseline else self.sluice
        if self.kafka_cluster and not isinstance(run.load, Headline):
            self.kafka_cluster.stop()  # only its own set bears the idle JVMs, to save their warm-up
        if isinstance(run.load, Headline):
            return self.run_headline(binary, run.system, run.load)
        if isinstance(run.load, Updates):
            return keyed.run_updates(binary, self.keyed_load, self.disk_dir, run.load)
        if isinstance(run.load, Commits):
            return keyed.run_commits(binary, self.keyed_load, self.disk_dir, run.load, self.seconds, self.warmup)
        if isinstance(run.load, Served):
            return self.run_served(binary, run)
        if isinstance(run.load, Retention):
            return recycling.run(binary, self.disk_dir, run.load, self.seconds)
        if isinstance(run.load, EtcdLoad):
            return etcd.run(None if run.system == "etcd" else binary, self.etcd_load, self.disk_dir, run.load,
                            run.load.seconds or self.seconds, self.warmup)
        if isinstance(run.load, Counted):
            return instructions.run(binary, self.memory_dir, run.load)
        if run.load.kafka:
            return kafka.run(binary, self.kafka_load, self.place(run.load), run.load, self.seconds, self.warmup)
        if run.system.startswith("floor"):
            return self.run_floor(run.system, run.load)
        return self.run_bench(binary, run.load)

    def run_headline(self, binary: str, system: str, load: Headline) -> Result:
        seconds = max(self.seconds, HEADLINE_SECONDS)
        if system in APACHE_KAFKA:
            assert self.kafka_cluster
            return self.kafka_cluster.run(system, load, seconds)
        if load.kafka:
            return kafka.run_headline(binary, self.kafka_load, self.disk_dir, load, seconds)
        result = own.Sluice(binary, self.disk_dir, in_process=False).run(Workload(load.outstanding, load.entry_bytes), None, seconds, self.warmup)
        return {**result, "node_cpu_us_per_entry": result["cpu"]["servers"], "seconds_measured": seconds}

    def run_served(self, binary: str, run: Run) -> Result:
        profile = self.profile_dir and os.path.join(self.profile_dir, run.key.replace(" ", ",") + ".data")
        setting = stream.Setting(binary, self.stream_load, self.disk_dir, self.memory_dir, self.seconds, self.warmup,
                                 self.node_options if run.system == "sluice" else [], profile, self.client or self.sluice, self.model_disk)
        if isinstance(run.load, Calls):
            return libraries.run_calls(setting, self.libraries_of(run.system), run.load)
        if isinstance(run.load, Replay):
            return libraries.run_replay(setting, self.libraries_of(run.system), run.load)
        if isinstance(run.load, Consuming):
            return libraries.run_consumer(setting, self.libraries_of(run.system), run.load)
        if isinstance(run.load, Command):  # Here and below the library only fills the logs, alike for both versions.
            return commands.run(setting, self.libraries_of("sluice"), run.load)
        if isinstance(run.load, Behind):
            return starting.run_behind(setting, self.libraries_of("sluice"), run.load)
        if isinstance(run.load, Tenants):
            return tenants.run(setting, self.libraries_of("sluice"), run.load)
        if isinstance(run.load, Archived):
            return archive.run(setting, run.load)
        if isinstance(run.load, Tuning):
            return tuning.run(setting, run.load)
        if isinstance(run.load, FirstSeconds):
            return starting.run_first_seconds(setting, run.load)
        if isinstance(run.load, WalCalls):
            return wal.run_calls(setting, self.writer_load, run.load)
        if isinstance(run.load, Bank):
            return wal.run_bank(setting, self.bank, run.load, alone=run.system == "rocksdb")
        if isinstance(run.load, Deletion):
            return appends.run_deletion(setting, run.load)
        if isinstance(run.load, Appends):
            return appends.run(setting, run.load)
        if isinstance(run.load, KeyedBacklog):
            return keyed_backlog.run(setting, run.load)
        if isinstance(run.load, Copy):
            return copying.run(setting, run.load)
        if isinstance(run.load, Backlog):
            return stream.read_backlog(setting, run.load)
        if isinstance(run.load, Nagle):
            return nagle.run(setting, run.load)
        if isinstance(run.load, IdlePoll):
            return idle_fetch.run(setting, run.load)
        assert isinstance(run.load, Stream)
        return stream.run(setting, run.load)

    def libraries_of(self, system: str) -> libraries.Libraries:
        """A build directory and an installation both have lib/ beside the folder of a program."""
        is_old = system == "baseline" and self.baseline is not None
        lib = Path(self.baseline if is_old and self.baseline else self.c_load).resolve().parents[1] / "lib"
        package = (self.baseline_python or lib / "python3/dist-packages") if is_old else libraries.ROOT / "engine/python"
        return libraries.Libraries(self.writer_load, self.c_load, str(lib), str(package))

    def place(self, load: Load) -> str:
        return self.memory_dir if load.memory else self.disk_dir

    def run_floor(self, system: str, load: Load) -> Result:
        floor = self.floors.setdefault((system, load.memory),  # it remembers its best options
                                       own.Floor(self.floor, self.place(load), system == "floor-client", SHORT_FILE))
        workload = Workload(load.outstanding, load.entry_bytes, batch_bytes_max=load.batch_bytes_max)
        return floor.run(workload, None, self.seconds, self.warmup)

    def run_bench(self, binary: str, load: Load) -> Result:
        usual = vars(Load())
        options = [f"--{name.replace('_', '-')}={value}" for name, value in vars(load).items()
                   if not isinstance(value, bool) and (value != usual[name] or name == "outstanding")]
        options += ["--in-process"] if load.in_process else []
        # The `sluice bench` of 0.2.0 has no idle connections, and few clients and consumers.
        driven = (load.clients > 1 or load.idle_connections + load.consumers > 0) and not process.bench_has(binary, "--idle-connections")
        client = self.client if self.client and not load.in_process else self.sluice if driven else None
        program = [client, "bench", f"--node-program={binary}"] if client else [binary, "bench"]
        raw = json.loads(process.run(
            [*program, *process.low_level(program[0]), "--json", f"--seconds={self.seconds}", f"--warmup-seconds={self.warmup}", "--recycle",
             *SHORT_FILL, f"--data-dir={self.place(load)}", *options], own.run_timeout(self.seconds)))
        del raw["latency_curve"]
        consumed = raw["consumers"]["entries_per_s"] * load.consumers if load.consumers else None
        return {"entries_per_s": raw["entries_per_s"], "latency_ms": raw["latency_ms"],
                "cpu_us_per_entry": raw["cpu_us_per_entry"] + raw["client_cpu_us_per_entry"],
                "node_cpu_us_per_entry": raw["cpu_us_per_entry"], BATCH_CPU: raw["cpu_us_per_entry"] if load.batch_entries == 1 else None,
                "consumed_per_s": consumed, "driven": driven, "details": raw}


def summary(result: Result) -> str:
    if "new_share" in result:
        return f"{result['new']} new and {result['recycled']} recycled files"
    if POLL_CPU in result:
        return f"{result[POLL_BYTES]:,.0f} bytes/s, {result[POLL_CPU]:.0f} us a poll, with{'out' * (not result['session'])} a session"
    parts = [text.format(value) for figure, text in PROGRESS.items() if (value := take(result, figure)) is not None]
    if "threads" in result:
        share, name = max((share, name) for node in result["threads"] for name, share in node.items())
        parts += [f"{result[NODE_NS]:.3f} ns a byte", f"{result['cores']:.2f} cores", f"{share:.0%} in {name.partition('/')[0]}"]
    if CIPHER_NS in result:
        parts.append(f"{result['cipher']} {result[CIPHER_NS]:.3f} ns a byte")
    return ", ".join(parts)


@dataclass
class Rounds:
    programs: Programs
    say: Callable[[str], None]
    save: Callable[["Rounds"], None]
    records: list[Result] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    rounds: int = 0  # begun

    def run_one(self, name: str, run: Run) -> None:
        began = time.monotonic()
        if isinstance(run.load, (Stream, Calls, Tenants)):  # Several rows and curves share these runs.
            for record in self.records:
                if (record["run"], record["round"]) == (run.key, self.rounds):
                    self.records.append({**record, "name": name})
                    return
        try:
            result = self.programs.measure(run)
        except process.Failed as error:
            self.failures.append(f"{name}, {run.key}, round {self.rounds}: {error}")
            self.say(f"  FAILED {self.failures[-1]}")
            return
        self.records.append({"name": name, "run": run.key, "round": self.rounds, "result": result})
        self.say(f"  {name:<16} {run.key}: {summary(result)} ({time.monotonic() - began:.0f} s)")
        for failure in result.get("failures", ()):  # its other figures count
            self.failures.append(f"{name}, {run.key}, round {self.rounds}: {failure}")
            self.say(f"  FAILED {self.failures[-1]}")
        if result.get("flaws"):
            self.failures.append(f"{name}, {run.key}, round {self.rounds}: {'; '.join(result['flaws'])}")
            self.say(f"  NOT COUNTED: {'; '.join(result['flaws'])}")

    def run_all(self, sets: dict[str, list[Run]]) -> None:
        """Every second round runs each set backwards, so that a drift of the machine favours no side."""
        for name, runs in sets.items():
            for run in runs if self.rounds % 2 else reversed(runs):
                if run.system != "baseline" or self.programs.baseline:
                    self.run_one(name, run)
            self.save(self)

    def run(self, repeated: dict[str, list[Run]], once: dict[str, list[Run]], rounds: int,
            seconds_max: float) -> None:
        """Begins no further round that would end after `seconds_max`."""
        end, longest = time.monotonic() + seconds_max, 0.0
        while self.rounds < rounds and time.monotonic() + 1.1 * longest < end:
            self.rounds += 1
            self.say(f"round {self.rounds} of at most {rounds}")
            began = time.monotonic()
            self.run_all(repeated)
            longest = max(longest, time.monotonic() - began)
            if self.rounds == 1:
                self.run_all(once)
