#!/usr/bin/env python3
"""A work queue on a cluster with five groups: four for jobs, and one for the workers' offsets.

usage: work_queue.py HOST:PORT put     appends each line of its input as a job
       work_queue.py HOST:PORT work    does jobs; start several, and kill some
"""

import sys
from collections import deque
from concurrent.futures import Future

import sluice

LOGS, OFFSETS = range(4), 4


def put(session: sluice.Session) -> None:
    """Keeps many jobs in flight. Each enters its log once, also if a leader dies."""
    sent: deque[Future[int]] = deque()
    for count, line in enumerate(sys.stdin.buffer):
        sent.append(session.submit(LOGS[count % len(LOGS)], line.removesuffix(b"\n")))
        if len(sent) > 200:
            sent.popleft().result()
    for job in sent:
        job.result()


def work(session: sluice.Session) -> None:
    """The workers share the logs. If one dies, another one continues at its last commit."""
    worker = session.shared_consumer(LOGS, "workers", count_max=100, lease=2)
    for batch in worker:
        for entry in batch:
            for job in entry.split():  # an atomic append has several
                sys.stdout.buffer.write(b"done " + job + b"\n")
        sys.stdout.flush()
        try:
            worker.commit(batch)
        except sluice.Error as error:  # the next owner of the log may do these jobs again
            print("work_queue:", error, file=sys.stderr)


if __name__ == "__main__":
    if sys.argv[2:] not in (["put"], ["work"]):
        sys.exit(__doc__)
    try:
        with sluice.Session(sys.argv[1], offsets_group=OFFSETS, timeout=30) as cluster:
            (put if sys.argv[2] == "put" else work)(cluster)
    except sluice.Error as failure:
        sys.exit(f"work_queue: {failure}")
