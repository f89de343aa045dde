"""Each reader gets a log of large batches about once, however few entries it asks for at a time."""

import json
from collections.abc import Callable, Iterator

import sluice
from harness.case import ProcessTest
from harness.env import wait_until
from harness.metrics import scrape, with_metrics
from harness.pipe import Pipe

TEXTS = [f"{i:016}" for i in range(200_000)]
LOG_BYTES = 20 * len(TEXTS)


class ReadBytesTest(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.own = self.cluster(1, start=False, groups=3, fsync="never")
        self.metrics, self.address = with_metrics(self.own)[1], self.own.addresses()[0]
        self.own.start()
        self.session = self.enterContext(sluice.Session(self.address, timeout=60, offsets_group=2))

    def sent_bytes(self) -> float:
        return sum(value for name, value in scrape(self.metrics).items() if name.startswith("read_bytes_total"))

    def in_steps(self, count: int) -> Iterator[sluice.Entry]:
        position = 0
        while batch := self.session.read(1, position, count):
            self.assertLessEqual(len(batch), count)
            position = batch.offset.next
            yield from batch

    def consumed(self) -> Iterator[str]:
        with self.session.consumer(1, "reader", count_max=500) as consumer:
            for batch in consumer:
                yield from (entry.data.decode() for entry in batch)
                if batch.entries[-1].data.decode() == TEXTS[-1]:
                    return

    def piped(self) -> Iterator[str]:
        pipe, position = Pipe([self.address], f"{self.directory}/pipe.log"), 1
        self.addCleanup(pipe.destroy)
        while entries := pipe.read(group=1, count=5000, **{"from": position})["entries"]:
            position = entries[-1]["index"] + 1
            yield from (entry["data"] for entry in entries if entry.get("data"))

    def printed(self, *options: object) -> list[str]:
        return self.sluice("read", "--group=1", "--cluster", self.address, *options, check=0).stdout.decode().split()

    def test_no_reader_gets_a_batch_again(self) -> None:
        self.session.append_many(1, TEXTS)
        readers: dict[str, Callable[[], list[str]]] = {
            "replay": lambda: [entry.data.decode() for entry in self.session.replay(1)],
            "read": lambda: [entry.data.decode() for entry in self.in_steps(3000)],
            "consumer": lambda: list(self.consumed()), "pipe": lambda: list(self.piped()), "sluice read": self.printed}
        for name, read in readers.items():
            with self.subTest(name):
                before = self.sent_bytes()
                self.assertTrue(read() == TEXTS)
                wait_until(lambda: self.sent_bytes() >= before + LOG_BYTES, "the metrics are new")
                self.assertLess(self.sent_bytes() - before, 1.4 * LOG_BYTES, "only the end of a replay gets a batch again")

    def test_the_rest_of_a_batch_has_the_same_entries(self) -> None:
        with sluice.Session(self.address, timeout=60, compression="lz4") as session:
            session.append_many(1, TEXTS[:5000])
            with session.writer(1) as writer:
                for text in TEXTS[:200]:
                    writer.submit(json.dumps([text] * 100))
        self.assertTrue(list(self.in_steps(7)) == list(self.session.replay(1)))

    def test_the_rest_of_a_batch_is_not_read_after_a_trim_or_a_deletion(self) -> None:
        for code, change in ("trimmed", lambda: self.session.trim(1, last)), ("unknown_group", lambda: self.session.delete_group(1)):
            first = self.session.append_many(1, TEXTS[:5000])[0]
            last = self.session.append(1, "last")
            position = self.session.read(1, first, 10).offset.next
            change()
            with self.assertRaises(sluice.Error) as raised:
                self.session.read(1, position, 10)
            self.assertEqual(raised.exception.code, code)
