"""The loads of perf/compare through the Python package, on group 0 of a running cluster. It prints one line of JSON.

usage: python_bench.py python|asyncio ADDRESSES session|writer|replay OUTSTANDING ENTRY_BYTES WARMUP_SECONDS SECONDS
"""

import asyncio
import collections
import functools
import json
import sys
import time
from collections.abc import Iterator

import sluice
import sluice.aio


class Meter:
    """Counts the entries that end after the warm-up."""

    def __init__(self, warmup: float, seconds: float) -> None:
        self.entries, self.is_running = 0, True
        self._lengths = warmup, seconds

    def phases(self) -> Iterator[float]:
        """Yields how long the load has to go on. Then it prints the result."""
        yield self._lengths[0]
        before, began, cpu_before = self.entries, time.monotonic(), time.process_time()
        yield self._lengths[1]
        entries, self.is_running = self.entries - before, False
        if not entries:
            sys.exit("no entry came while it was measured")
        print(json.dumps({"entries_per_s": entries / (time.monotonic() - began),
                          "client_cpu_us_per_entry": 1e6 * (time.process_time() - cpu_before) / entries}))


def blocking(meter: Meter, nodes: str, call: str, outstanding: int, entry: bytes) -> None:
    """One thread keeps futures in flight, and waits for the oldest one."""
    with sluice.Session(nodes, timeout=60) as session:
        submit = session.writer(0).submit if call == "writer" else functools.partial(session.submit, 0)
        futures = collections.deque(submit(entry) for _ in range(0 if call == "replay" else outstanding))
        for seconds in meter.phases():
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                if call == "replay":
                    meter.entries += sum(1 for _ in session.replay(0))
                    continue
                for _ in range(outstanding):
                    futures.popleft().result()
                    futures.append(submit(entry))
                meter.entries += outstanding


async def with_asyncio(meter: Meter, nodes: str, call: str, outstanding: int, entry: bytes) -> None:
    """Each task appends one entry after the other."""
    async with sluice.aio.Session(nodes, timeout=60) as session:
        writer = await session.writer(0) if call == "writer" else None

        async def append() -> None:
            while meter.is_running:
                await (writer.append(entry) if writer else session.append(0, entry))
                meter.entries += 1

        async def replay() -> None:
            while meter.is_running:
                async for _ in session.replay(0):
                    meter.entries += 1

        async with asyncio.TaskGroup() as tasks:
            for _ in range(outstanding):
                tasks.create_task(replay() if call == "replay" else append())
            for seconds in meter.phases():
                await asyncio.sleep(seconds)


def main() -> None:
    if len(sys.argv) != 8 or sys.argv[1] not in ("python", "asyncio") or sys.argv[3] not in ("session", "writer", "replay"):
        sys.exit(__doc__)
    style, nodes, call, outstanding, entry_bytes, warmup, seconds = sys.argv[1:]
    arguments = Meter(float(warmup), float(seconds)), nodes, call, int(outstanding), b"x" * int(entry_bytes)
    if style == "asyncio":
        asyncio.run(with_asyncio(*arguments))
    else:
        blocking(*arguments)


if __name__ == "__main__":
    main()
