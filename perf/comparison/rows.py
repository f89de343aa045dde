"""The rows and curves that perf/compare measures by default: loads of Sluice, each beside the floor,
another load or an older program."""

import resource
from dataclasses import dataclass, replace

RATE, P99, NEW_FILES = "entries_per_s", "latency_ms.p99", "new_share"
CONSUMED, CPU, NODE_CPU = "consumed_per_s", "cpu_us_per_entry", "node_cpu_us_per_entry"
MEMORY_MIB, START_S, INSTRUCTIONS = "memory_mib", "start_s", "instructions_per_batch"
ENTRY_OVERHEAD_BYTES = 8  # in a batch, at most


@dataclass(frozen=True)
class Load:
    outstanding: int = 4096
    entry_bytes: int = 256
    groups: int = 1
    clients: int = 1
    idle_connections: int = 0
    consumers: int = 0
    batch_bytes_max: int | None = None
    busy_poll_us: int | None = None
    content: str = "random"
    compression: str = "none"
    in_process: bool = False
    memory: bool = False  # the data is in memory, so the processor is the limit
    kafka: bool = False  # from librdkafka, to the Kafka listener


@dataclass(frozen=True)
class Retention:
    """A load on nodes that trim by themselves. rate: entries of 1 KiB a second; 0: a closed loop."""
    retain_mib: int
    segment_mib: int
    rate: int = 0


@dataclass(frozen=True)
class Counted:
    """A load whose instructions are counted."""
    groups: int


@dataclass(frozen=True)
class EtcdLoad:
    """call: put, get or watch, on three nodes; fill or start, on one. rate: calls a second; 0: a closed loop."""
    call: str
    entry_bytes: int = 256
    rate: int = 0
    keys: int = 0


@dataclass(frozen=True)
class Run:
    """system: sluice, baseline (the older program), floor, floor-client, or etcd."""
    system: str
    load: Load | Retention | Counted | EtcdLoad

    @property
    def key(self) -> str:
        """Names the run in the file of results."""
        changed = [f"{name}={value}" for name, value in vars(self.load).items()
                   if value != getattr(type(self.load), name, None)]
        return " ".join([self.system, *changed])


@dataclass(frozen=True)
class Line:
    """A figure of Sluice under `load`, divided by that of `against` in the same round if there is one.
    The median of the rounds has to keep the limit, or with `every_round` each of them."""
    text: str
    load: Load | Retention | Counted | EtcdLoad
    against: Run | None
    at_least: float | None = None
    at_most: float | None = None
    figure: str = RATE
    every_round: bool = False
    runs_baseline: bool = True  # under the same load


def runs_of(lines: list[Line]) -> list[Run]:
    """Each run once, and Sluice between the two runs that it is compared with."""
    runs = [run for line in lines for run in (
        line.against, Run("sluice", line.load), Run("baseline", line.load) if line.runs_baseline else None) if run]
    return list(dict.fromkeys(runs))


def beside_floor(size: str, load: Load) -> list[Line]:
    floor = Run("floor", load)
    return [Line(f"4,096 x {size}, disk: share of the floor", load, floor, at_least=0.95),
            Line(f"4,096 x {size}, disk: p99, times the floor's", load, floor, at_most=1.2, figure=P99)]


def beside_baseline(text: str, load: Load, at_least: float | None, figure: str = RATE) -> Line:
    return Line(f"{text}, times the baseline's", load, Run("baseline", load), at_least, figure=figure)


def new_files(text: str, load: Retention) -> Line:
    return Line(f"{text}: share of segments in new files", load, None, at_most=0.02, figure=NEW_FILES,
                runs_baseline=load.rate == 0)


def beside_native(entry_bytes: int, partitions: int, batch_records: int = 256) -> list[Line]:
    """Four producers of librdkafka beside four clients of `sluice bench`, with batches of the same size."""
    outstanding = 4096 if partitions == 1 else 32_768  # enough for a full batch in each partition
    produce = Load(outstanding, entry_bytes, partitions, clients=4, busy_poll_us=0,
                   batch_bytes_max=batch_records * (entry_bytes + ENTRY_OVERHEAD_BYTES))
    lines = []
    for name, load, rate in ("produce", produce, RATE), ("end to end", replace(produce, consumers=1), CONSUMED):
        text = (f"Kafka, {outstanding:,} x {entry_bytes:,} B in batches of {batch_records:,}, "
                f"{partitions} partition{'s' * (partitions > 1)}, {name}")
        own, native = replace(load, kafka=True), Run("sluice", load)
        lines += [Line(f"{text}: share of sluice bench", own, native, at_least=0.7, figure=rate, runs_baseline=False),
                  Line(f"{text}: processor time of the nodes, times that under sluice bench", own, native, at_most=1.5,
                       figure=NODE_CPU, runs_baseline=False)]
    return lines


def beside_etcd(text: str, load: EtcdLoad, figure: str = RATE, at_least: float | None = None,
                at_most: float | None = None) -> list[Line]:
    return [Line(f"etcd's API, {text}, times etcd's", load, Run("etcd", load), at_least, at_most, figure, runs_baseline=False)]


DISK, MEMORY, SMALL = Load(), Load(memory=True), Load(256, 100)
LIGHT, JSON = Load(256, memory=True), Load(content="json")
QUEUE = replace(LIGHT, busy_poll_us=0)
THOUSAND, DEEP, TEN_THOUSAND = Load(groups=1000), Load(65_536), Load(groups=10_000)

ROWS: dict[str, list[Line]] = {
    "disk-256": beside_floor("256 B", DISK),
    "disk-1k": beside_floor("1 KiB", Load(entry_bytes=1024)),
    "memory": [Line("4,096 x 256 B, memory: share of the floor with a client", MEMORY,
                    Run("floor-client", MEMORY), at_least=0.85)],
    "small-entries": [
        Line("256 x 100 B, disk: share of the floor", SMALL, Run("floor", SMALL), at_least=0.85),
        Line("256 x 100 B, disk, in process: share of the floor", replace(SMALL, in_process=True),
             Run("floor", SMALL), at_least=0.95)],
    "small-batches": [beside_baseline("batches of 4 KiB, memory: entries/s",
                                      replace(MEMORY, batch_bytes_max=4096), 3)],
    "groups-1000": [
        beside_baseline("1,000 groups, disk: processor time of client and nodes", THOUSAND, None, CPU),
        Line("1,000 groups, disk: in process, times the network", replace(THOUSAND, in_process=True),
             Run("sluice", THOUSAND), at_least=1)],
    "instructions": [Line("1,000 groups: instructions of client and nodes for a batch", Counted(1000), None,
                          at_most=12_000, figure=INSTRUCTIONS, runs_baseline=False)],
    "groups-deep": [Line("1,000 groups, 65,536 in flight, disk: share of one group",
                         replace(DEEP, groups=1000), Run("sluice", DEEP), at_least=0.9)],
    "groups-10000": [
        Line("10,000 groups, disk: share of the baseline's one group, in every round", TEN_THOUSAND,
             Run("baseline", DISK), at_least=0.25, every_round=True, runs_baseline=False)],
    "idle": [Line("256 x 256 B beside 1,000 idle connections, memory: share of none",
                  replace(LIGHT, idle_connections=1000), Run("sluice", LIGHT), at_least=0.97)],
    "clients": [beside_baseline("1,000 busy clients, memory: entries/s", replace(MEMORY, clients=1000), 3)],
    "consumers": [beside_baseline("100 consumers of 256 x 256 B, memory: entries/s of all",
                                  replace(QUEUE, consumers=100), 2, CONSUMED)],
    "compression": [Line("4,096 x 256 B of JSON, disk: entries/s with lz4, times those without",
                         replace(JSON, compression="lz4"), Run("sluice", JSON), at_least=1.6,
                         runs_baseline=False)],
    "kafka-256": beside_native(256, 1),
    "kafka-256-large": beside_native(256, 1, batch_records=1024),
    "kafka-1k": beside_native(1024, 1),
    "kafka-100x256": beside_native(256, 100),
    "kafka-100x1k": beside_native(1024, 100),
    "etcd-put": beside_etcd("256 x 256 B: puts/s", EtcdLoad("put"), at_least=10),
    "etcd-get": beside_etcd("256 x 256 B: linearizable gets/s", EtcdLoad("get"), at_least=5),
    "etcd-watch": beside_etcd("1,000 puts/s: p99 until the event", EtcdLoad("watch", rate=1000), P99, at_most=1),
    "etcd-memory": beside_etcd("a million keys of 256 B: memory", EtcdLoad("fill", keys=1_000_000), MEMORY_MIB, at_most=1),
    "etcd-start": [Line("etcd's API, 1 GiB of keys: seconds from a start to a read", EtcdLoad("start", 1024, keys=1 << 20),
                        None, at_most=10, figure=START_S, runs_baseline=False)],
    "recycling-fast": [new_files("64 MiB retained in segments of 16 MiB, 4,096 x 1 KiB", Retention(64, 16))],
    "recycling-slow": [new_files("128 MiB retained in segments of 1 MiB, 4 MB/s", Retention(128, 1, 4000))],
}


@dataclass(frozen=True)
class Curve:
    """`load` with each of `counts` as its field `varies`."""
    title: str
    load: Load
    varies: str
    counts: tuple[int, ...]
    figure: str = RATE

    def at(self, system: str, count: int) -> Run:
        return Run(system, replace(self.load, **{self.varies: count}))  # type: ignore[arg-type]

    def runs(self) -> list[Run]:
        return [self.at(system, count) for count in self.counts for system in ("sluice", "baseline")]


def clients_max() -> int:
    """10,000, or the thousands that the limit of open files allows. A client has three connections."""
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    return 10_000 if files == resource.RLIM_INFINITY else min(10_000, max(1, (files - 100) // 3000) * 1000)


def curves(clients: int) -> dict[str, Curve]:
    """clients: the highest number of connections."""
    connections = tuple(sorted({1, 10, 100, 1000, clients}))
    return {
        "curve-groups": Curve("4,096 x 256 B, disk", DISK, "groups", (1, 10, 100, 1000, 10_000)),
        "curve-clients": Curve("4,096 x 256 B, memory", MEMORY, "clients", connections),
        "curve-idle": Curve("256 x 256 B, memory", LIGHT, "idle_connections", connections),
        "curve-consumers": Curve("256 x 256 B, memory", QUEUE, "consumers", (1, 10, 100, 1000), CONSUMED),
    }
