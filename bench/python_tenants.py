"""The loads of `perf/compare --row tenants`, through asyncio. It prints one line of JSON.

usage: python_tenants.py ADDRESSES TASK [ARGUMENT...]
"""

import asyncio
import json
import os
import signal
import statistics
import sys
import time
from collections.abc import Awaitable, Callable, Iterable

import sluice.aio

Result = dict[str, float]
AT_ONCE, RECORD = 1024, bytes(256)


async def for_each(count: int, work: Callable[[int], Awaitable[object]]) -> None:
    numbers = iter(range(count))

    async def worker() -> None:
        for number in numbers:
            await work(number)

    await asyncio.gather(*(worker() for _ in range(AT_ONCE)))


async def median_ms(count: int, work: Callable[[int], Awaitable[object]]) -> float:
    times = []
    for number in range(count):
        began = time.perf_counter()
        await work(number)
        times.append(1000 * (time.perf_counter() - began))
    return statistics.median(times)


async def commit_ms(session: sluice.aio.Session) -> float:
    """Group 0 is in use."""
    return await median_ms(201, lambda _: session.append(0, RECORD))


async def first_record_ms(session: sluice.aio.Session, names: Iterable[str]) -> float:
    """The median time to open a log and its writer, and to commit a record."""
    times = []
    for name in names:
        began = time.perf_counter()
        async with await session.writer(await session.open_group(name)) as writer:
            await writer.append(RECORD)
            times.append(1000 * (time.perf_counter() - began))
    return statistics.median(times)


async def create(session: sluice.aio.Session, prefix: str, count: str) -> Result:
    """Creates the logs PREFIX0, PREFIX1, ..."""
    began = time.monotonic()
    await for_each(int(count), lambda number: session.open_group(f"{prefix}{number}"))
    return {"seconds": time.monotonic() - began}


async def fill(session: sluice.aio.Session, prefix: str, count: str) -> Result:
    """Creates these logs too, and gives each a writer and a record."""
    async def write(number: int) -> None:
        async with await session.writer(await session.open_group(f"{prefix}{number}")) as writer:
            await writer.append(RECORD)

    await for_each(int(count), write)
    return {}


async def first_records(session: sluice.aio.Session, prefix: str, count: str) -> Result:
    """Medians: a commit, and a new or an idle log with its first record."""
    return {"commit_ms": await commit_ms(session),
            "create_ms": await first_record_ms(session, (f"new/{number}" for number in range(int(count)))),
            "open_ms": await first_record_ms(session, (f"{prefix}{number}" for number in range(int(count))))}


async def open_again(session: sluice.aio.Session, prefix: str, count: str) -> Result:
    """The same for the idle logs behind those of first_records()."""
    return {"commit_ms": await commit_ms(session),
            "open_ms": await first_record_ms(session, (f"{prefix}{int(count) + number}" for number in range(int(count))))}


async def fail_over(session: sluice.aio.Session, groups: str, node_pid: str) -> Result:
    """Keeps the first groups busy, kills the node, and measures until each group has taken a later record."""
    killed: float | None = None

    async def load(group: int) -> float:
        while True:
            is_later = killed is not None
            await session.append(group, RECORD)
            if is_later:
                return time.monotonic()

    loads = asyncio.gather(*map(load, range(int(groups))))
    await asyncio.sleep(2)
    os.kill(int(node_pid), signal.SIGKILL)
    killed = time.monotonic()
    return {"seconds": max(await loads) - killed}


async def own(session: sluice.aio.Session, name: str, lease: str) -> Result:
    """The owner that take_over() kills."""
    async with await session.acquire(await session.open_group(name), "owner", float(lease)) as writer:
        print(flush=True)
        while True:
            await writer.append(RECORD)


async def take_over(session: sluice.aio.Session, count: str, lease: str) -> Result:
    """The longest time from the kill of an owner until its standby has committed a record.

    The kills are spread over the time between two heartbeats.
    """
    times = []
    for number in range(int(count)):
        name = f"owned/{number}"
        owner = await asyncio.create_subprocess_exec(sys.executable, __file__, sys.argv[1], "own", name, lease,
                                                     stdout=asyncio.subprocess.PIPE)
        assert owner.stdout
        await owner.stdout.readline()
        standby = asyncio.create_task(session.acquire(name, "standby", float(lease)))
        await asyncio.sleep(float(lease) * (1 + number / int(count) / 3))
        if standby.done():
            raise RuntimeError("the standby has not waited for the owner")
        owner.kill()
        killed = time.monotonic()
        async with await standby as writer:
            await writer.append(RECORD)
            times.append(time.monotonic() - killed)
        await owner.wait()
    return {"seconds": max(times), "commit_ms": await commit_ms(session)}


async def stand_by(session: sluice.aio.Session, prefix: str, count: str) -> Result:
    """Follows the logs of fill() and their neighbours, and prints a line when it has the records of the former."""
    left = {f"{prefix}{number}" for number in range(int(count))}
    async with await session.follow(prefix, name="standby") as feed:
        async for event in feed:
            feed.confirm(event)
            if isinstance(event, sluice.Records) and event.name in left:
                left.remove(event.name)
                if not left:
                    print("caught up", flush=True)
    return {}


async def appends(session: sluice.aio.Session, count: str, *names: str) -> Result:
    """The median of each log, in milliseconds."""
    medians = {}
    for name in names:
        async with await session.writer(await session.open_group(name)) as writer:
            medians[name] = await median_ms(int(count), lambda _: writer.append(RECORD))
    return medians


TASKS: dict[str, Callable[..., Awaitable[Result]]] = {
    "create": create, "fill": fill, "first-records": first_records, "open-again": open_again, "fail-over": fail_over, "own": own,
    "take-over": take_over, "stand-by": stand_by, "appends": appends}


async def main(nodes: str, task: str, *arguments: str) -> None:
    async with sluice.aio.Session(nodes, timeout=60) as session:
        print(json.dumps(await TASKS[task](session, *arguments)))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
