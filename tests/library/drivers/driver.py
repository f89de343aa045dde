"""The driver of README.md for Python's asyncio."""

import asyncio
import sys

import sluice
import sluice.aio


def record_of(word):
    return word.ljust(int(word.partition(":")[2] or 0))


def checkpoint_of(word):
    return sluice.Checkpoint(*map(int, word.split("/")))


def words_of(entries):
    return [record.decode().rstrip() for entry in entries for record in entry.split()]


async def answer_of(work):
    try:
        result = await work
    except sluice.Error as error:
        return error.code + "?" * error.unknown
    except TimeoutError:
        return "cancelled"
    return "/".join(map(str, result.checkpoint)) if isinstance(result, sluice.Written) else "ok" if result is None else str(result)


class Driver:
    def __init__(self, session):
        self.session, self.open = session, []

    async def do_log(self, name):
        self.log = await self.session.open_group(name)
        return self.log

    async def opened(self, work):
        self.writer = await work
        return self.writer.token

    async def do_writer(self):
        return await self.opened(self.session.writer(self.log))

    async def do_reopen(self):
        return await self.opened(self.writer.reopen())

    async def do_acquire(self, owner, lease_ms, mode, ms):
        async with asyncio.timeout(int(ms) / 1000):
            return await self.opened(self.session.acquire(self.log, owner, int(lease_ms) / 1000, wait=0 if mode == "try" else None,
                                                          force=mode == "force"))

    async def do_submit(self, *words):
        for word in words:
            self.open.append(await self.writer.enqueue(record_of(word)))

    async def do_atomic(self, *words):
        self.open.append(await self.writer.enqueue_atomic([record_of(word) for word in words]))

    async def do_plain(self, *words):
        for word in words:
            self.open.append(await self.session.enqueue(self.log, record_of(word)))

    async def do_outcomes(self):
        answers, self.open = [await answer_of(future) for future in self.open], []
        return " ".join("ok" if answer.isdigit() else answer for answer in answers)

    async def do_check(self):
        await self.writer.check_owner()

    async def do_release(self):
        await self.writer.release()

    async def do_drop(self):
        del self.writer

    async def do_close(self):
        await self.session.close()

    async def do_trim(self, saved):
        return await self.writer.trim(checkpoint_of(saved))

    async def do_replay(self, after):
        words = []

        async def replay():
            async for entry in self.session.replay(self.log, checkpoint_of(after)):
                words.extend(words_of([entry]))
            return "end"

        last = await answer_of(replay())
        return " ".join([*words, last])

    async def do_consumer(self, name):
        self.consumer = self.session.consumer(self.log, name)

    async def do_next(self, ms):
        self.batch = await asyncio.wait_for(self.consumer.next(), int(ms) / 1000)
        return " ".join(words_of(self.batch))

    async def do_commit(self):
        await self.consumer.commit(self.batch)

    async def do_seek(self, index):
        await self.consumer.seek(self.log, int(index))

    async def do_follow(self, prefix):
        self.feed = await self.session.follow(prefix)

    async def do_records(self, ms):
        async with asyncio.timeout(int(ms) / 1000):
            while not isinstance(event := await self.feed.next(), sluice.Records):
                continue
        return " ".join([event.name, *words_of(event.entries)])


async def main(nodes, timeout_ms, inflight_bytes_max):
    driver = Driver(sluice.aio.Session(nodes, timeout=int(timeout_ms) / 1000, inflight_bytes_max=int(inflight_bytes_max), when_full="wait"))
    while line := await asyncio.to_thread(sys.stdin.readline):
        command, *words = line.split()
        print(await answer_of(getattr(driver, "do_" + command)(*words)), flush=True)


asyncio.run(main(*sys.argv[1:]))
