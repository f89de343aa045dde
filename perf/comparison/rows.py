"""The rows and curves that perf/compare measures by default: loads of Sluice, each beside the floor,
another load or an older program."""

import resource
from dataclasses import dataclass, replace
from typing import ClassVar

RATE, P99, NEW_FILES = "entries_per_s", "latency_ms.p99", "new_share"
CONSUMED, CPU, NODE_CPU = "consumed_per_s", "cpu_us_per_entry", "node_cpu_us_per_entry"
MEMORY_MIB, START_S, INSTRUCTIONS = "memory_mib", "start_s", "instructions_per_batch"
NODE_NS, BUSIEST, CIPHER_NS = "node_cpu_ns_per_byte", "busiest_thread_share", "cipher_ns_per_byte"
POLL_BYTES, POLL_CPU, POLL_NODE_CPU = "bytes_per_s", "cpu_us_per_poll", "node_cpu_ms_per_s"
P50, DISK_FACTOR, RATE_SHARE = "latency_ms.p50", "disk_per_live_byte", "share_of_due_rate"
WRITTEN, READ, BACKLOG_RATE = "written_per_byte", "read_per_byte", "backlog_mb_per_s"
P99_FACTOR, FREED, COPY_RATE, PACE_SHARE = "p99_times_undisturbed", "freed_share", "copied_mb_per_s", "share_of_pace"
CLIENT_CPU, SECONDS, WARM_SHARE = "client_cpu_us_per_entry", "seconds", "share_of_warm_rate"
BATCH_CPU, COMPILER_SHARE = "node_cpu_us_per_batch", "compiler_share"
ENTRY_OVERHEAD_BYTES = 8  # in a batch, at most
RECORD_BYTES, BATCH_RECORDS = 1024, 15  # as many as fit into 16 KiB
HEADLINE_SECONDS = 30
KAFKA, KAFKA_FLUSH = "kafka", "kafka-flush"
APACHE_KAFKA = {KAFKA: "Kafka's default (not durable)", KAFKA_FLUSH: "Kafka with flush.messages=1"}


@dataclass(frozen=True)
class Load:
    outstanding: int = 4096
    entry_bytes: int = 256
    groups: int = 1
    clients: int = 1
    idle_connections: int = 0
    consumers: int = 0
    batch_bytes_max: int | None = None
    client_batch_bytes: int | None = None
    busy_poll_us: int | None = None
    content: str = "random"
    compression: str = "none"
    in_process: bool = False
    memory: bool = False  # the data is in memory, so the processor is the limit
    kafka: bool = False  # from librdkafka, to the Kafka listener
    rate: int = 0  # entries a second; 0: a closed loop

    @property
    def batch_entries(self) -> int | None:
        """Of a full batch, if the load limits its size."""
        if self.client_batch_bytes:
            return (self.client_batch_bytes - client_batch_bytes(0, 0)) // (self.entry_bytes + 4)
        return self.batch_bytes_max and self.batch_bytes_max // (self.entry_bytes + ENTRY_OVERHEAD_BYTES)


def client_batch_bytes(entries: int, entry_bytes: int) -> int:
    return 136 + entries * (entry_bytes + 4)


@dataclass(frozen=True)
class Headline(Load):
    """A load that lasts at least HEADLINE_SECONDS. Without `kafka`, it comes from the session of `sluice bench`."""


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
    seconds: int = 0  # 0: as for all rows


@dataclass(frozen=True)
class Served:
    """Nodes, and the port that their clients use: Kafka's or their own."""
    kafka: bool
    nodes: int = 1
    shards: int = 2
    partitions: int = 16
    tls: bool = False
    polls: ClassVar[bool] = False  # the nodes keep their default of --busy-poll-us


@dataclass(frozen=True)
class Stream(Served):
    """Batches of 16 KiB at `rate` records a second. The consumers share the partitions."""
    rate: int = 0
    producers: int = 4
    consumers: int = 0
    times_cipher: bool = False  # also runs `openssl speed`


@dataclass(frozen=True)
class Backlog(Served):
    """A consumer reads stored records, at `rate` records a second if that is not 0. cold: from the disk."""
    megabytes: int = 0
    rate: int = 0
    cold: bool = False


@dataclass(frozen=True)
class Nagle(Served):
    """A client with or without Nagle's algorithm. listener: etcd or redis, for the port of that command."""
    listener: str = ""
    nagle: bool = False


@dataclass(frozen=True)
class IdlePoll(Served):
    """A consumer polls partitions that get no records."""


@dataclass(frozen=True)
class Updates(Served):
    """So many records, at half of the peak rate."""
    keys: int = 0
    value_bytes: int = RECORD_BYTES
    records: int = 0
    compact: bool = True


@dataclass(frozen=True)
class Commits(Served):
    """A closed loop. commit_ms: None without transactions, and 0 with one for each record."""
    outstanding: int = 1
    value_bytes: int = RECORD_BYTES
    commit_ms: int | None = None


@dataclass(frozen=True)
class Everyday(Served):
    """Nodes under a load far below their peak. model: on the modelled disk."""
    kafka: bool = False
    nodes: int = 3
    shards: int = 1
    partitions: int = 1
    segment_mib: int = 64
    model: bool = False
    memory: bool = False
    polls: ClassVar[bool] = True


@dataclass(frozen=True)
class Appends(Everyday):
    """rate: entries a second; 0: each client has one entry in flight. retain_mib: of each group; empty: the log grows.
    backlog_mb: in a further group, which has a reader. whole_segments: the measurement begins and ends with a new segment."""
    rate: int = 0
    clients: int = 1
    entry_bytes: int = 256
    seconds: int = 0  # 0: as for all rows
    retain_mib: tuple[int, ...] = ()
    backlog_mb: int = 0
    whole_segments: bool = False


@dataclass(frozen=True)
class Deletion(Appends):
    """The load goes to group 0, and group 1 is deleted meanwhile."""
    partitions: int = 2
    deleted_mb: int = 0


@dataclass(frozen=True)
class KeyedBacklog(Everyday):
    """Each reader reads one partition. rate: entries a second of a producer beside them."""
    kafka: bool = True
    partitions: int = 12
    segment_mib: int = 4
    readers: int = 0
    rate: int = 0


@dataclass(frozen=True)
class Copy(Everyday):
    """A node gets group 1 from the others. kind: catch-up, move or snapshot."""
    partitions: int = 2
    kind: str = ""
    polls: ClassVar[bool] = False  # there are far more threads than cores


@dataclass(frozen=True)
class WalCalls(Everyday):
    """A closed loop on one log. call: session or writer, whose appends it measures; or open, which opens writers."""
    call: str = ""
    outstanding: int = 1
    entry_bytes: int = 256


@dataclass(frozen=True)
class Bank(Everyday):
    """Each thread of the example with RocksDB makes one transfer after the other."""
    threads: int = 0


@dataclass(frozen=True)
class Calls(Everyday):
    """A closed loop on one log. language: cpp, c, python or asyncio, whose call is session or writer; or bench, with session or client."""
    segment_mib: int = 16
    language: str = ""
    call: str = ""
    outstanding: int = 0
    entry_bytes: int = 256


@dataclass(frozen=True)
class Replay(Everyday):
    """A program replays a log again and again that `sluice append` has written."""
    language: str = ""
    entry_bytes: int = 0
    megabytes: int = 0


@dataclass(frozen=True)
class Consuming(Everyday):
    """A shared consumer in C follows all logs, which get `rate` entries a second together. It commits each batch."""
    rate: int = 0


@dataclass(frozen=True)
class Command(Everyday):
    """command: append, read, pipe, backup, restore or copy, for `size_bytes` in entries of 256 B. away_ms: the round trip to a copy."""
    command: str = ""
    size_bytes: int = 0
    away_ms: int = 0


@dataclass(frozen=True)
class FirstSeconds(Everyday):
    """Nodes with default options get a closed loop at once, and again when they are warm."""
    outstanding: int = 0


@dataclass(frozen=True)
class Behind(Everyday):
    """A follower starts, and lacks `size_bytes` in entries of 256 B, which went to each group in turn."""
    size_bytes: int = 0


@dataclass(frozen=True)
class Tenants(Everyday):
    """The stages of tenants.py, beside so many named logs. The partitions are the busy logs of the failover."""
    partitions: int = 100
    logs: int = 200_000


class TenantFigure:
    CREATION, NODE_GIB, SCRAPE, STATUS, HEALTH = "creation_s", "node_gib", "scrape_s", "status_s", "health_s"
    LOG_KIB, COMMIT_MS, FAILOVER = "kib_per_log", "commit_ms", "failover_s"
    CREATE, OPEN, OPEN_DORMANT = "create_in_commits", "open_in_commits", "open_dormant_in_commits"
    TAKEOVER, TAKEOVER_S = "takeover_beyond_lease_in_commits", "takeover_s"
    RESTART_GAIN, RESTART_S = "restart_entries_per_log", "restart_s"
    STANDBY, STANDBY_DOWN, STANDBY_OWN = "standby_factor", "standby_factor_node_down", "standby_factor_followed_log"
    STANDBY_GAIN, CATCH_UP = "standby_entries_per_log", "catch_up_s"
    UNITS = {NODE_GIB: "GiB", LOG_KIB: "KiB", COMMIT_MS: "ms",
             **dict.fromkeys((CREATION, SCRAPE, STATUS, HEALTH, FAILOVER, TAKEOVER_S, RESTART_S, CATCH_UP), "s"),
             **dict.fromkeys((CREATE, OPEN, OPEN_DORMANT, TAKEOVER), "commit times"),
             **dict.fromkeys((RESTART_GAIN, STANDBY_GAIN), "entries"), **dict.fromkeys((STANDBY, STANDBY_DOWN, STANDBY_OWN), "")}


@dataclass(frozen=True)
class Archived(Everyday):
    """task: appends, history, runs or commands of archive.py, with so many megabytes in the logs."""
    task: str = ""
    megabytes: int = 0


class ArchiveFigure:
    HISTORY, DELAYED, DELAYED_SHARE = "history_mb_per_s", "delayed_mb_per_s", "delayed_share"
    PUTS, RUN_CPU, BACKUP, RESTORE, ONE_LOG = "puts_per_run", "run_cpu_s", "backup_factor", "restore_factor", "one_log_share"
    UNITS = {HISTORY: "MB/s", DELAYED: "MB/s", RUN_CPU: "s", **dict.fromkeys((DELAYED_SHARE, PUTS, BACKUP, RESTORE, ONE_LOG), "")}


@dataclass(frozen=True)
class Tuning(Everyday):
    """starts: how many bad settings tune begins with, and how often with the best one."""
    rate: int = 5000
    starts: int = 5


class TuningFigure:
    WORST, MILDEST, UNCHANGED = "worst_advice_factor", "mildest_start_factor", "unchanged_share"
    UNITS = dict.fromkeys((WORST, MILDEST, UNCHANGED), "")


AnyLoad = Load | Retention | Counted | EtcdLoad | Served


@dataclass(frozen=True)
class Run:
    """system: sluice, baseline (the older program), floor, floor-client, etcd, rocksdb (with its own WAL), or one of APACHE_KAFKA."""
    system: str
    load: AnyLoad

    @property
    def key(self) -> str:
        """Names the run in the file of results."""
        changed = [f"{name}={value}" for name, value in vars(self.load).items()
                   if value != getattr(type(self.load), name, None)]
        return " ".join([self.system, *changed])


@dataclass(frozen=True)
class Line:
    """A figure of Sluice under `load`, divided by that of `against` in the same round if there is one.
    The median of the rounds has to keep the limit."""
    text: str
    load: AnyLoad
    against: Run | None
    at_least: float | None = None
    at_most: float | None = None
    figure: str = RATE
    runs_baseline: bool = True  # under the same load
    excess_in: str | None = None  # a figure of `load`: it divides the difference to `against`, which replaces the ratio
    is_difference: bool = False  # the difference to `against` replaces the ratio


def runs_of(lines: list[Line]) -> list[Run]:
    """Each run once, and Sluice between the two runs that it is compared with."""
    runs = [run for line in lines for run in (
        line.against, Run("sluice", line.load), Run("baseline", line.load) if line.runs_baseline else None) if run]
    return list(dict.fromkeys(runs))


def beside_floor(size: str, load: Load) -> list[Line]:
    floor = Run("floor-client", load)
    return [Line(f"4,096 x {size}, disk: share of the floor with a client", load, floor, at_least=0.85),
            Line("the same: p99, times that floor's", load, floor, at_most=1.2, figure=P99)]


def beside_one_group(load: Load, at_least: float | None) -> list[Line]:
    """The entries in flight of a group make one batch."""
    entries = max(1, load.outstanding // load.groups)
    one = replace(load, groups=1, client_batch_bytes=client_batch_bytes(entries, load.entry_bytes))
    return [Line(f"{load.groups:,} groups, {load.outstanding:,} in flight, disk: share of one group with batches of "
                 f"{entries} entr{'y' if entries == 1 else 'ies'}", load, Run("sluice", one), at_least)]


def beside_baseline(text: str, load: Load, at_least: float | None, figure: str = RATE) -> Line:
    return Line(f"{text}, times the baseline's", load, Run("baseline", load), at_least, figure=figure)


def not_slower(lines: list[Line]) -> list[Line]:
    """A line for each load of `sluice bench` that the baseline runs too."""
    texts = {line.load: line.text.partition(":")[0] for line in lines if line.runs_baseline}
    return [beside_baseline(f"{text}: entries/s", load, 0.97) for load, text in texts.items() if isinstance(load, Load)]


def compaction(text: str, load: Updates, records_without: int, disk_factor: int | None = None, mib: int | None = None) -> list[Line]:
    without = Run("sluice", replace(load, compact=False, records=records_without))
    lines = [Line(f"{text}: a node's disk, times the live data", load, None, at_most=disk_factor, figure=DISK_FACTOR),
             Line("the same: MiB more memory than without compaction", load, without, at_most=mib, figure=MEMORY_MIB, is_difference=True),
             Line("the same: share of its rate that the producer keeps", load, None, at_least=0.99, figure=RATE_SHARE),
             Line("the same: p99, times that without compaction", load, without, at_most=2, figure=P99)]
    return [replace(line, runs_baseline=False) for line in lines]


def transactions(text: str, load: Commits, figure: str, at_least: float | None = None, at_most: float | None = None) -> list[Line]:
    return [Line(text, load, Run("sluice", replace(load, commit_ms=None)), at_least, at_most, figure, runs_baseline=False)]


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
        lines += [Line(f"{text}: share of sluice bench", own, native, at_least=0.8, figure=rate, runs_baseline=False),
                  Line(f"{text}: processor time of the nodes, times that under sluice bench", own, native, at_most=1.5,
                       figure=NODE_CPU, runs_baseline=False)]
    return lines


def small_batches(partitions: int) -> list[Line]:
    """The native batches have one entry, so they are always full. The peak of librdkafka is far below the native one, and a node with
    less to do shares each wake-up and write among fewer batches. So the second line has the same rate on both sides."""
    load = Load(20_480, groups=partitions, clients=4, busy_poll_us=0, batch_bytes_max=5 * (256 + ENTRY_OVERHEAD_BYTES), kafka=True)
    native = Load(groups=partitions, busy_poll_us=0, client_batch_bytes=client_batch_bytes(1, 256))
    return [Line(f"Kafka, batches of 5 x 256 B in {partitions:,} partitions: the nodes' processor time for a batch, times that for a native one",
                 load, Run("sluice", native), at_most=3, figure=BATCH_CPU, runs_baseline=False),
            Line("the same, both with 5,000 batches a second", replace(load, rate=25_000), Run("sluice", replace(native, rate=5000)),
                 figure=BATCH_CPU, runs_baseline=False)]


def one_batch_each(clients: int) -> list[Line]:
    """An idempotent producer of librdkafka has only one batch in flight for a partition. Here the native clients have no more."""
    load = Load(256 * clients, clients=clients, busy_poll_us=0, batch_bytes_max=256 * (256 + ENTRY_OVERHEAD_BYTES))
    return [Line(f"Kafka, {clients} producers with one batch of 256 x 256 B in flight each: share of sluice bench", replace(load, kafka=True),
                 Run("sluice", load), runs_baseline=False)]


def beside_etcd(text: str, load: EtcdLoad, figure: str = RATE, at_least: float | None = None,
                at_most: float | None = None) -> list[Line]:
    return [Line(f"etcd's API, {text}, times etcd's", load, Run("etcd", load), at_least, at_most, figure, runs_baseline=False)]


def protocol(kafka: bool) -> str:
    return "Kafka" if kafka else "native"


def counted(count: int, thing: str) -> str:
    return f"{count:,} {thing}{'s' * (count > 1)}"


def many_clients(kafka: bool, nodes: int = 1, tls: bool = False) -> Stream:
    return Stream(kafka, nodes, 8, 64, tls, STREAM_RATES[nodes], producers=16, consumers=16)


def beside_one_shard(load: Stream) -> list[Line]:
    text = f"{protocol(load.kafka)}, {counted(load.nodes, 'node')}, 8 shards{', TLS' * load.tls}"
    return [Line(f"{text}: the busiest thread's share of its node", load, None, at_most=0.2, figure=BUSIEST, runs_baseline=False),
            Line(f"{text}: processor time for a byte, times that of 1 shard", load, Run("sluice", replace(load, shards=1)),
                 at_most=1.3, figure=NODE_NS, runs_baseline=False)]


def kafka_cost(nodes: int, partitions: int) -> list[Line]:
    load = Stream(True, nodes, partitions=partitions, rate=PRODUCE_RATES[nodes])
    return [Line(f"Kafka, {counted(nodes, 'node')}, {counted(partitions, 'partition')}, batches of 16 KiB: processor time for "
                 "a record, times the baseline's", load, Run("baseline", load), at_most=0.6, figure=NODE_CPU)]


def tls_cost(action: str, plain: Stream | Backlog) -> list[Line]:
    secure = replace(plain, tls=True, times_cipher=True) if isinstance(plain, Stream) else replace(plain, tls=True)
    return [Line(f"{protocol(plain.kafka)}, {action}: the processor time that TLS adds, times the cipher's own", secure,
                 Run("sluice", plain), at_most=1.5, figure=NODE_NS, runs_baseline=False, excess_in=CIPHER_NS)]


def with_nagle(port: str, tls: bool) -> list[Line]:
    """With one partition, an idempotent producer of librdkafka has one request in flight. With 16, each hides the others' waits."""
    lines = []
    for partitions in (1, 16) if port == "kafka" else (1,):
        load = Nagle(port == "kafka", partitions=partitions, tls=tls, listener="" if port in PORTS else port)
        text = f"Kafka, {counted(partitions, 'partition')}" if load.kafka else {"etcd": "etcd's API", "redis": "Redis"}.get(port, port)
        lines.append(Line(f"{text}{', TLS' * tls}: the rate with Nagle's algorithm, times that without", replace(load, nagle=True),
                          Run("sluice", load), at_least=0.7, runs_baseline=False))
    return lines


def idle_polls(what: str, figure: str, at_most: float | None = 0.1) -> Line:
    load = IdlePoll(True, partitions=2000)
    return Line(f"Kafka, a consumer polls 2,000 idle partitions: {what}, times the baseline's", load, Run("baseline", load),
                at_most=at_most, figure=figure)


def growing_log(segment_mib: int) -> list[Line]:
    load = Appends(rate=TENTH_OF_PEAK, seconds=10, segment_mib=segment_mib, whole_segments=True)
    old = Run("baseline", load)
    return [Line(f"20,000 x 256 B a second, a growing log in segments of {segment_mib} MiB: bytes written for a byte", load, None,
                 at_most=3.2, figure=WRITTEN),
            Line("the same: p99, times the baseline's", load, old, at_most=0.5, figure=P99),
            Line("the same: ms that p50 is above the baseline's", load, old, at_most=0.3, figure=P50, is_difference=True)]


def one_each(clients: int, model: bool) -> Line:
    load, text = Appends(clients=clients, model=model, segment_mib=32), f"{counted(clients, 'client')} with one entry in flight"
    if not model:
        return Line(f"{text}, disk: entries/s, times the baseline's", load, Run("baseline", load), at_least=0.97)
    if clients == 1:
        return Line(f"{text}, modelled disk: p50, times the baseline's", load, Run("baseline", load), at_most=1.03, figure=P50)
    return Line(f"{text}, modelled disk: p50, times that of one client", load, Run("sluice", replace(load, clients=1)),
                at_most=1.15, figure=P50)


def copying(text: str, kind: str, nodes: int = 3) -> list[Line]:
    load = Copy(nodes=nodes, shards=32, segment_mib=4, kind=kind)
    return [Line(f"{text}, 32 shards: share of the promised rate", load, None, at_least=0.8, figure=PACE_SHARE),
            Line("the same: MB/s", load, None, figure=COPY_RATE)]


def beside_session(outstanding: int) -> Line:
    load = WalCalls(call="writer", outstanding=outstanding)
    return Line(f"a writer, {outstanding} x 256 B: share of a session's entries/s", load, Run("sluice", replace(load, call="session")),
                at_least=0.95, runs_baseline=False)


def beside_rocksdb(threads: int, at_least: float | None) -> Line:
    load = Bank(threads=threads)
    return Line(f"RocksDB on three nodes, {counted(threads, 'thread')}: share of the transfers/s with its own synced WAL", load,
                Run("rocksdb", load), at_least, runs_baseline=False)


def beside_client(language: str, call: str, outstanding: int) -> list[Line]:
    """The program in C++ is linked statically, and older versions of `sluice bench` have no session: they cannot run the baseline."""
    load, client = Calls(language=language, call=call, outstanding=outstanding), Calls(language="bench", call="client", outstanding=outstanding)
    share = {256: 0.8, 4096: 0.6}.get(outstanding) if language in ("bench", "cpp", "c") else None
    factor = {("c", "session", 1): 0.97, ("c", "writer", 1): 0.97, ("asyncio", "session", 256): 2}.get((language, call, outstanding))
    text = f"{LANGUAGES[language]}, a {call}, {outstanding:,} x 256 B"
    return [Line(f"{text}: share of the low-level client", load, Run("sluice", client), share, runs_baseline=False),
            *([Line(f"{text}: entries/s, times the baseline's", load, Run("baseline", load), factor)] if factor else [])]


def beside_cpp(language: str, outstanding: int, at_least: float | None = None) -> Line:
    load = Calls(language=language, call="writer", outstanding=outstanding)
    return Line(f"{language.title()}, a writer, {outstanding:,} x 256 B: share of that in C++", load,
                Run("sluice", replace(load, language="cpp")), at_least, runs_baseline=False)


def replaying(language: str, entry_bytes: int, megabytes: int, at_least: float | None = None) -> Line:
    load = Replay(language=language, entry_bytes=entry_bytes, megabytes=megabytes)
    return Line(f"{LANGUAGES[language]}, a replay of {megabytes} MB in entries of {entry_bytes} B: entries/s, times the baseline's", load,
                Run("baseline", load), at_least)


def consuming(logs: int, at_most: float | None) -> list[Line]:
    load = Consuming(partitions=logs, rate=TENTH_OF_PEAK)
    return [Line(f"a consumer of {counted(logs, 'log')} that get 20,000 x 256 B a second: its processor time, times the baseline's", load,
                 Run("baseline", load), at_most=at_most, figure=CLIENT_CPU),
            Line("the same: entries/s", load, None)]


def timed(command: str, kilobytes: int, logs: int = 1, away_ms: int = 0, at_most: float | None = None) -> Line:
    load = Command(partitions=logs, command=command, size_bytes=1000 * kilobytes, away_ms=away_ms)
    text = f"sluice {command}, {kilobytes / 1000:g} MB in {counted(logs, 'log')}{f', {away_ms} ms away' * bool(away_ms)}"
    return Line(f"{text}: seconds, times the baseline's", load, Run("baseline", load), at_most=at_most, figure=SECONDS)


def first_seconds(outstanding: int) -> list[Line]:
    load = FirstSeconds(outstanding=outstanding)
    return [Line(f"the first seconds of new nodes, {outstanding:,} x 256 B: share of the warm rate", load, None, 0.95, figure=WARM_SHARE),
            Line("the same: p99, times the warm one", load, None, figure=P99_FACTOR)]


def catching_up(groups: int) -> list[Line]:
    load = Behind(partitions=groups, size_bytes=102_400_000)
    return [Line(f"a follower lacks 102 MB in {counted(groups, 'group')}: bytes that the others read for a byte", load, None, at_most=3,
                 figure=READ),
            Line("the same: seconds", load, None, figure=SECONDS)]


LANGUAGES = {"bench": "sluice bench", "cpp": "C++", "c": "C", "python": "Python", "asyncio": "asyncio"}
# Records a second, by the number of nodes. Two cores sustain them beside the clients, also with TLS and the baseline.
STREAM_RATES, PRODUCE_RATES = {1: 30_000, 3: 15_000}, {1: 60_000, 3: 30_000}
PORTS, SECURITY = {"kafka": True, "native": False}, {"plain": False, "tls": True}
REPLAY = Backlog(True, partitions=1000, megabytes=600, cold=True)
DISK, MEMORY, SMALL = Load(), Load(memory=True), Load(256, 100)
LIGHT, JSON = Load(256, memory=True), Load(content="json")
QUEUE = replace(LIGHT, busy_poll_us=0)
THOUSAND, DEEP, TEN_THOUSAND = Load(groups=1000), Load(65_536), Load(groups=10_000)
TENTH_OF_PEAK, MIXED_RETENTION = 20_000, (4, 4, 8, 12, 12, 20, 28, 28)
DELETION = Deletion(segment_mib=16, rate=TENTH_OF_PEAK, seconds=3, deleted_mb=700)
RETENTION = Appends(nodes=1, partitions=8, segment_mib=2, rate=128, entry_bytes=65_000, seconds=10, retain_mib=MIXED_RETENTION)
MIXED = Appends(partitions=9, segment_mib=16, rate=TENTH_OF_PEAK, clients=64, seconds=60, retain_mib=MIXED_RETENTION, backlog_mb=250)
READERS, READ_BY_GROUP = KeyedBacklog(readers=4, rate=1000), KeyedBacklog(nodes=1, readers=12)
ALONE, BUSY_GROUPS, SECURE = Load(1), replace(TEN_THOUSAND, memory=True), Stream(True, tls=True, rate=10_000)

EVERYDAY: dict[str, list[Line]] = {
    "mixed": [Line("a mixed load for 60 s: share of its rate that is acknowledged", MIXED, None, at_least=0.99, figure=RATE_SHARE),
              *(Line(f"the same: {text}", MIXED, None, figure=figure) for text, figure in (
                  ("entries/s", RATE), ("p50", P50), ("p99", P99), ("bytes written for a byte", WRITTEN),
                  ("MB/s of the backlog's reader", BACKLOG_RATE)))],
    "growing-default": growing_log(64),
    "growing-small": growing_log(4),
    "deletion": [Line("20,000 x 256 B a second while a group of 700 MB is deleted: p99, times that without", DELETION, None,
                      at_most=3, figure=P99_FACTOR),
                 Line("the same: p99", DELETION, None, figure=P99),
                 Line("the same: share of the group's space that became free meanwhile", DELETION, None, figure=FREED)],
    "retention": [Line("eight groups with different retentions: bytes written for a byte", RETENTION, None, at_most=1.2, figure=WRITTEN),
                  Line("the same: a node's disk, times the retained data", RETENTION, None, figure=DISK_FACTOR)],
    "overlap-model": [one_each(clients, model=True) for clients in (1, 4, 16)],
    "overlap-disk": [one_each(clients, model=False) for clients in (4, 16)],
    "backlog-readers": [Line("four readers of a backlog: a producer's p99, times the baseline's", READERS, Run("baseline", READERS),
                             at_most=0.3, figure=P99),
                        Line("the same: the readers' MB/s, times the baseline's", READERS, Run("baseline", READERS),
                             at_least=0.7, figure=BACKLOG_RATE),
                        Line("the same: the producer's p99, times that without readers", READERS, None, figure=P99_FACTOR)],
    "backlog-bytes": [Line("twelve consumers share a keyed backlog: bytes read for a byte", READ_BY_GROUP, None, at_most=2, figure=READ),
                      Line("the same: their MB/s", READ_BY_GROUP, None, figure=BACKLOG_RATE)],
    "copy-catch-up": copying("a follower catches up with one group", "catch-up"),
    "copy-move": copying("a group moves to another node", "move", nodes=4),
    "copy-snapshot": copying("a follower downloads a snapshot", "snapshot"),
    "busy-groups": [Line("10,000 busy groups, memory: the nodes' processor time for a batch, times the baseline's", BUSY_GROUPS,
                         Run("baseline", BUSY_GROUPS), at_most=0.7, figure=NODE_CPU)],
    "secure-producers": [Line("Kafka, 10,000 x 1 KiB a second with TLS: processor time for a record, times the baseline's", SECURE,
                              Run("baseline", SECURE), at_most=0.85, figure=NODE_CPU)],
    "one-in-flight": [Line("1 x 256 B, disk: share of the floor with a client", ALONE, Run("floor-client", ALONE), at_least=0.7)],
}

IN_THE_CLEAR = Calls(memory=True, language="bench", call="client", outstanding=4096, entry_bytes=1024)

INTERFACES: dict[str, list[Line]] = {
    **{f"library-{language}-{call}": [line for outstanding in (1, 256, 4096) for line in beside_client(language, call, outstanding)]
       for language in LANGUAGES for call in ("session", "writer") if (language, call) != ("bench", "writer")},
    **{f"library-{language}-writer": [beside_cpp(language, 1), beside_cpp(language, 256, 0.8), beside_cpp(language, 4096)]
       for language in ("rust", "go")},
    "library-replay-c": [replaying("c", 16, 16, at_least=10), replaying("c", 256, 128, at_least=2)],
    "library-replay-python": [replaying("python", 16, 4), replaying("asyncio", 256, 64)],
    "library-consumer": consuming(1, None) + consuming(1000, 0.35),
    "library-tls": [Line("the low-level client, 4,096 x 1 KiB, memory: entries/s with TLS, times those without",
                         replace(IN_THE_CLEAR, tls=True), Run("sluice", IN_THE_CLEAR), at_least=0.7, runs_baseline=False)],
    **{f"command-{command}": [timed(command, 256), timed(command, kilobytes)]
       for command, kilobytes in (("append", 128_000), ("read", 128_000), ("pipe", 32_000))},
    "command-backup": [timed("backup", 128_000), timed("backup", 128_000, 10_000, at_most=0.4)],
    "command-restore": [timed("restore", 128_000), timed("restore", 128_000, 10_000)],
    "command-copy": [timed("copy", 128_000), timed("copy", 2560, 1000, away_ms=2, at_most=0.05)],
    "start-first-seconds": first_seconds(256) + first_seconds(4096),
    "start-behind": catching_up(1) + catching_up(10_000),
}


def of_tenants(text: str, figure: str, at_most: float | None = None, load: Tenants = Tenants()) -> Line:
    """No older version has so many logs."""
    return Line(text, load, None, at_most=at_most, figure=figure, runs_baseline=False)


def beside_idle_logs(text: str, figure: str) -> list[Line]:
    return [Line(f"{text} beside {Tenants.logs:,} idle logs: times that without them", Tenants(), Run("sluice", Tenants(logs=0)),
                 at_most=2, figure=figure, runs_baseline=False)]


MILLION = Tenants(nodes=1, shards=2, partitions=1, logs=1_000_000)
TENANTS: dict[str, list[Line]] = {
    "tenants-million": [of_tenants("a million named logs on one node: the time to create them", TenantFigure.CREATION, 600, MILLION),
                        of_tenants("the same: the node's memory", TenantFigure.NODE_GIB, 8, MILLION),
                        of_tenants("the same: `sluice health`", TenantFigure.HEALTH, load=MILLION),
                        of_tenants("the same: `sluice status`", TenantFigure.STATUS, load=MILLION),
                        of_tenants("the same: a request for `/metrics`", TenantFigure.SCRAPE, load=MILLION)],
    "tenants-first-record": [of_tenants("a new log and its first record: p50", TenantFigure.CREATE, 10),
                             of_tenants("opening an idle log, and a record: p50", TenantFigure.OPEN, 10),
                             of_tenants("the same after a rolling restart", TenantFigure.OPEN_DORMANT, 10),
                             of_tenants("a commit time", TenantFigure.COMMIT_MS)],
    "tenants-memory": [of_tenants("an idle log with a writer: memory on a node", TenantFigure.LOG_KIB, 6)],
    "tenants-restart": [of_tenants("a rolling restart: what an idle log gains", TenantFigure.RESTART_GAIN, 0),
                        of_tenants("the same: its time", TenantFigure.RESTART_S)],
    "tenants-standby": [of_tenants(f"appends while a standby follows {Tenants.logs // 2:,} other logs: p50, times that without it",
                                   TenantFigure.STANDBY, 1.2),
                        of_tenants("the same while a node is down", TenantFigure.STANDBY_DOWN, 1.2),
                        of_tenants("the same for a log that it follows", TenantFigure.STANDBY_OWN, 1.2),
                        of_tenants("the standby's time to catch up", TenantFigure.CATCH_UP),
                        of_tenants("what an idle log gains by that", TenantFigure.STANDBY_GAIN)],
    "tenants-health": beside_idle_logs("`sluice health`", TenantFigure.HEALTH),
    "tenants-failover": beside_idle_logs(f"the failover of {Tenants.partitions} busy logs", TenantFigure.FAILOVER),
    "tenants-takeover": [of_tenants("a takeover after the owner is killed: the longest, beyond the lease", TenantFigure.TAKEOVER, 10),
                         of_tenants("the same with the lease of 1 s", TenantFigure.TAKEOVER_S)],
}


def of_archive(text: str, load: Archived, figure: str, at_least: float | None = None, at_most: float | None = None,
               against: Archived | None = None) -> Line:
    return Line(text, load, Run("sluice", against) if against else None, at_least, at_most, figure, runs_baseline=False)


HISTORY = Archived(nodes=1, partitions=2, task="history", megabytes=500)
FEW_LOGS, MANY_LOGS = (Archived(nodes=1, partitions=count, task="runs") for count in (10, 100_000))
BUCKET = Archived(nodes=1, partitions=8, task="commands", megabytes=1000)
ARCHIVE: dict[str, list[Line]] = {
    "archive-appends": [of_archive("appends at a third of the peak: p99, times that without an archive", Archived(task="appends"),
                                   P99_FACTOR, at_most=1.5)],
    "archive-history": [of_archive("a reader of history", HISTORY, ArchiveFigure.HISTORY),
                        of_archive("the same through a proxy that adds 30 ms", HISTORY, ArchiveFigure.DELAYED),
                        of_archive("the same: share of the rate through that proxy without a delay", HISTORY, ArchiveFigure.DELAYED_SHARE, 0.7)],
    "archive-runs": [of_archive("a run with one entry beside 100,000 logs: PUT requests, times those beside 10", MANY_LOGS, ArchiveFigure.PUTS,
                                at_most=1, against=FEW_LOGS),
                     of_archive("the same: processor time of the node", MANY_LOGS, ArchiveFigure.RUN_CPU)],
    "archive-commands": [of_archive("a backup of 1 GB: processor time, times that into a directory", BUCKET, ArchiveFigure.BACKUP, at_most=2.5),
                         of_archive("its restore: the same", BUCKET, ArchiveFigure.RESTORE, at_most=5),
                         of_archive("one of its eight logs: share of that", BUCKET, ArchiveFigure.ONE_LOG, at_most=0.2)],
}


def of_tuning(disk: str, load: Tuning, factor: float | None = None, share: float | None = None) -> list[Line]:
    return [Line(f"tune from bad settings, {disk}: the worst advice's p99, times the best of a grid", load, None, at_most=factor,
                 figure=TuningFigure.WORST, runs_baseline=False),
            Line("the same for the mildest of these bad settings", load, None, at_least=factor, figure=TuningFigure.MILDEST, runs_baseline=False),
            Line("tune from that best setting: share of the runs that advise no change", load, None, at_least=share,
                 figure=TuningFigure.UNCHANGED, runs_baseline=False)]


TUNING = {"tuning-model": of_tuning("modelled disk", Tuning(model=True), 1.2, 0.8), "tuning-disk": of_tuning("disk", Tuning(starts=2))}

# A full batch stays below Kafka's limit of 1 MB. With batches of 256 records, Kafka with a flush has half the rate.
HEADLINE_PEAK = Headline(65_536, RECORD_BYTES, groups=16, clients=4, consumers=1, kafka=True,
                         batch_bytes_max=900 * (RECORD_BYTES + ENTRY_OVERHEAD_BYTES))
HEADLINE_FIXED = replace(HEADLINE_PEAK, rate=10_000)
HEADLINE: dict[str, list[Line]] = {
    "headline-kafka": [
        *(Line(f"1 KiB to 16 partitions and a consumer: peak records/s, times {title}", HEADLINE_PEAK, Run(system, HEADLINE_PEAK),
               at_least=2, runs_baseline=False) for system, title in APACHE_KAFKA.items()),
        *(Line(f"the same at {HEADLINE_FIXED.rate:,} records/s: p99 from end to end, times {title}", HEADLINE_FIXED,
               Run(system, HEADLINE_FIXED), figure=P99, runs_baseline=False) for system, title in APACHE_KAFKA.items())],
    "headline-session": [Line("4,096 x 256 B through a session: entries/s", Headline(), None, runs_baseline=False)],
}

ROWS: dict[str, list[Line]] = {
    "disk-256": beside_floor("256 B", DISK),
    "disk-1k": beside_floor("1 KiB", Load(entry_bytes=1024)),
    "memory": [Line("4,096 x 256 B, memory: share of the floor with a client", MEMORY,
                    Run("floor-client", MEMORY), at_least=0.75)],
    "small-entries": [
        Line("256 x 100 B, disk: share of the floor with a client", SMALL, Run("floor-client", SMALL), at_least=0.85),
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
    "groups-deep": beside_one_group(replace(DEEP, groups=1000), 0.9),
    "groups-10000": beside_one_group(TEN_THOUSAND, None),
    "idle": [Line("256 x 256 B beside 1,000 idle connections, memory: share of none",
                  replace(LIGHT, idle_connections=1000), Run("sluice", LIGHT), at_least=0.97)],
    "clients": [beside_baseline("1,000 busy clients, memory: entries/s", replace(MEMORY, clients=1000), 3)],
    "clients-500": [Line("500 clients with one entry in flight each, disk: share of one client with 500", Load(500, clients=500),
                         Run("sluice", Load(500)), at_least=0.5)],
    "consumers": [beside_baseline("100 consumers of 256 x 256 B, memory: entries/s of all",
                                  replace(QUEUE, consumers=100), 2, CONSUMED)],
    "compression": [Line("4,096 x 256 B of JSON, disk: entries/s with lz4, times those without",
                         replace(JSON, compression="lz4"), Run("sluice", JSON), at_least=1.6,
                         runs_baseline=False)],
    "kafka-256": beside_native(256, 1),
    "kafka-256-large": beside_native(256, 1, batch_records=1024),
    "kafka-256-one-batch": one_batch_each(4),
    "kafka-small-batches": small_batches(2000),
    "kafka-1k": beside_native(1024, 1),
    "kafka-100x256": beside_native(256, 100),
    "kafka-100x1k": beside_native(1024, 100),
    **{f"compaction-updates-{nodes}": compaction(f"10 GB of updates to a million keys of 1 KiB, {nodes} node(s)",
                                                 Updates(True, nodes, 1, keys=10**6, records=10**7), 3 * 10**6, disk_factor=6)
       for nodes in (1, 3)},
    **{f"compaction-keys-{nodes}": compaction(f"20 million keys in one partition, {nodes} node(s)",
                                              Updates(True, nodes, 1, 1, keys=2 * 10**7, value_bytes=16, records=2 * 10**7), 2 * 10**7, mib=256)
       for nodes in (1, 3)},
    "transactions-rate": transactions("a commit every 100 ms, 16 partitions: share of an idempotent producer's records/s",
                                      Commits(True, 3, 1, outstanding=4096, commit_ms=100), RATE, at_least=0.9),
    "transactions-latency": transactions("one record, from the beginning to the commit: p50, times that of a plain record",
                                         Commits(True, 3, 1, 1, commit_ms=0), P50, at_most=8),
    "etcd-put": beside_etcd("256 x 256 B: puts/s", EtcdLoad("put"), at_least=10),
    "etcd-put-20s": beside_etcd("256 x 256 B for 20 s, with snapshots: puts/s", EtcdLoad("put", seconds=20), at_least=10),
    "etcd-get": beside_etcd("256 x 256 B: linearizable gets/s", EtcdLoad("get"), at_least=5),
    "etcd-watch": beside_etcd("1,000 puts/s: p99 until the event", EtcdLoad("watch", rate=1000), P99, at_most=1),
    "etcd-memory": beside_etcd("a million keys of 256 B: memory", EtcdLoad("fill", keys=1_000_000), MEMORY_MIB, at_most=1),
    "etcd-start": [Line("etcd's API, 1 GiB of keys: seconds from a start to a read", EtcdLoad("start", 1024, keys=1 << 20),
                        None, at_most=10, figure=START_S, runs_baseline=False)],
    "recycling-fast": [new_files("64 MiB retained in segments of 16 MiB, 4,096 x 1 KiB", Retention(64, 16))],
    "recycling-slow": [new_files("128 MiB retained in segments of 1 MiB, 4 MB/s", Retention(128, 1, 4000))],
    **{f"shards-{port}-{nodes}-{security}": beside_one_shard(many_clients(kafka, nodes, tls))
       for port, kafka in PORTS.items() for nodes in (1, 3) for security, tls in SECURITY.items()},
    **{f"produce-{nodes}-{name}": kafka_cost(nodes, partitions) for nodes in (1, 3) for name, partitions in (("one", 1), ("many", 64))},
    **{f"tls-{port}-produce": tls_cost("produce", Stream(kafka, rate=STREAM_RATES[1])) for port, kafka in PORTS.items()},
    **{f"tls-{port}-consume": tls_cost("consume", Backlog(kafka, megabytes=200, rate=130_000)) for port, kafka in PORTS.items()},
    **{f"nagle-{port}-{security}": with_nagle(port, tls) for port in (*PORTS, "etcd", "redis") for security, tls in SECURITY.items()},
    "fetch-sessions": [idle_polls("bytes", POLL_BYTES), idle_polls("processor time of a poll", POLL_CPU),
                       idle_polls("all processor time of the node", POLL_NODE_CPU, None)],
    "replay": [Line("Kafka, 600 MB from 1,000 partitions on the disk: records/s, times the baseline's", REPLAY,
                    Run("baseline", REPLAY), at_least=2),
               Line("the same: processor time for a byte, times the baseline's", REPLAY, Run("baseline", REPLAY), figure=NODE_NS)],
    "wal-writer": [beside_session(1), beside_session(256)],
    "wal-open": [Line("opening a writer: p50, times that of a commit", WalCalls(call="open"), Run("sluice", WalCalls(call="session")),
                      at_most=4, figure=P50, runs_baseline=False)],
    "wal-rocksdb": [beside_rocksdb(1, None), beside_rocksdb(32, 0.7)],
    **EVERYDAY,
    **INTERFACES,
    **TENANTS,
    **ARCHIVE,
    **TUNING,
    **HEADLINE,
}


@dataclass(frozen=True)
class Curve:
    """`load` with each of `counts` as its field `varies`."""
    title: str
    load: Load | Stream
    varies: str
    counts: tuple[int, ...]
    figure: str = RATE
    systems: tuple[str, ...] = ("sluice", "baseline")

    def at(self, system: str, count: int) -> Run:
        return Run(system, replace(self.load, **{self.varies: count}))

    def runs(self) -> list[Run]:
        return [self.at(system, count) for count in self.counts for system in self.systems]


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
        **{f"curve-shards-{port}": Curve(f"{protocol(kafka)}, 1 node, 64 partitions, 16 producers and 16 consumers",
                                         many_clients(kafka), "shards", (1, 2, 4, 8, 16), NODE_NS, ("sluice",))
           for port, kafka in PORTS.items()},
    }


def beginning(*prefixes: str) -> list[str]:
    return [name for name in (*ROWS, *curves(1)) if name.startswith(prefixes)]


LISTENERS = beginning("kafka-", "etcd-")
EFFICIENCY = beginning("shards-", "curve-shards-", "produce-", "tls-", "nagle-", "fetch-sessions", "replay")
KEYED = beginning("compaction-", "transactions-")
WAL = beginning("wal-")
SETS = {"engine": [name for name in ROWS
                   if name not in (*LISTENERS, *EFFICIENCY, *KEYED, *WAL, *EVERYDAY, *INTERFACES, *TENANTS, *ARCHIVE, *TUNING, *HEADLINE)],
        "everyday": list(EVERYDAY), "interfaces": list(INTERFACES), "keyed": KEYED, "wal": WAL, "tenants": list(TENANTS),
        "archive": list(ARCHIVE), "tuning": list(TUNING), "headline": list(HEADLINE),
        "curves": [name for name in curves(1) if name not in EFFICIENCY], "listeners": LISTENERS, "efficiency": EFFICIENCY}


def named(text: str) -> list[str]:
    """The set, row or curve with this name, or else all rows and curves whose names begin with it."""
    names = beginning(text)
    return SETS.get(text) or ([text] if text in names else names)
