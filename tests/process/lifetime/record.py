"""The entries that a cluster acknowledged, and those that it may delete. This file does no IO."""

import time
from dataclasses import dataclass, field

# The first groups of each cluster. Steps create and delete further ones.
KEPT, OFFSETS, MACHINE, BUSY, QUIET, AGED = range(6)
CONSUMED = (KEPT, BUSY, QUIET, AGED)
CLOCK_ERROR_S = 3600  # of faults.cc
OVERHEAD_BYTES_MAX = 256  # of an index in the log, beside its data
EVERY_INDEX = 1 << 63


@dataclass(frozen=True)
class Entry:
    data: str  # unique
    index: int
    sent_ns: int
    burst_end: int  # no batch with this entry goes beyond this index
    has_wrong_time: bool

    def __repr__(self) -> str:
        return f"{self.data[:24]!r} at index {self.index}"


@dataclass
class Log:
    group: int
    retain_bytes: int | None = None
    retain_age_s: int | None = None
    trimmed_below: int = 0
    entries: list[Entry] = field(default_factory=list)
    created_ns: int = field(default_factory=time.time_ns)
    deleted_ns: int | None = None


@dataclass(frozen=True)
class Moment:
    """A time at which no append was in flight."""

    time_ns: int
    trimmed_below: dict[int, int]

    def text(self) -> str:
        seconds, rest_ns = divmod(self.time_ns, 10**9)
        return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + f".{rest_ns // 1000:06}Z"


@dataclass
class Record:
    logs: dict[int, Log]  # without the offsets group, whose entries the test does not write
    moments: list[Moment] = field(default_factory=list)  # one after each step
    clock_wrong_until_ns: int = 0  # 0: all clocks were always right
    states: set[int] = field(default_factory=set)  # the groups of listeners' states and of default offsets: they trim themselves

    def living(self) -> list[Log]:
        return [log for log in self.logs.values() if log.deleted_ns is None]

    def now(self) -> Moment:
        return Moment(time.time_ns(), {group: log.trimmed_below for group, log in self.logs.items()})

    def may_delete(self, log: Log, entry: Entry, last_index: int) -> bool:
        if entry.index < log.trimmed_below:
            return True
        # A node that starts with a wrong clock cannot detect the jump.
        error_s = CLOCK_ERROR_S if entry.sent_ns < self.clock_wrong_until_ns else 0
        if log.retain_age_s is not None and (time.time_ns() - entry.sent_ns) / 1e9 + error_s >= log.retain_age_s:
            return True
        newer_bytes = sum(len(other.data) for other in log.entries if other.index > entry.index)
        newer_bytes += (last_index - entry.index) * OVERHEAD_BYTES_MAX
        return log.retain_bytes is not None and newer_bytes >= log.retain_bytes


def first_record() -> Record:
    logs = (Log(KEPT), Log(MACHINE, trimmed_below=EVERY_INDEX), Log(BUSY, retain_bytes=64 << 10),
            Log(QUIET, retain_age_s=1), Log(AGED, retain_age_s=86_400))
    return Record({log.group: log for log in logs})
