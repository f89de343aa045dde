"""Uses a session of whichever package `sluice` is on the path.

usage: session_user.py HOST:PORT commit NAME GROUP   consumes until the offsets group is trimmed to a checkpoint
       session_user.py HOST:PORT offsets NAME...     prints the offsets of each name as JSON
"""

from __future__ import annotations

import json
import sys

import sluice

OFFSETS = 4  # as in the example work_queue.py


def first_index(session: sluice.Session, group: int) -> int:
    try:
        return session.read(group, 0, 1).entries[0].index
    except sluice.Trimmed:  # 0.2.0 raises this if the awaited trim comes while it skips entries of the cluster.
        if not sluice.__version__.startswith("0.2."):
            raise
        return session.read(group, 0, 1).entries[0].index


def commit_until_trimmed(session: sluice.Session, group: int, name: str, offsets_group: int) -> None:
    """Afterwards, all earlier records of the offsets group are only in a checkpoint of this session."""
    with session.consumer(group, name, count_max=5) as consumer:
        batch = consumer.next()
        end = session.end(offsets_group)
        while first_index(session, offsets_group) < end:
            for commit in [consumer.submit_commit(batch) for _ in range(200)]:
                commit.result()


def main(address: str, verb: str, *arguments: str) -> None:
    with sluice.Session(address, offsets_group=OFFSETS, timeout=60) as session:
        if verb == "commit":
            commit_until_trimmed(session, int(arguments[1]), arguments[0], OFFSETS)
        else:
            print(json.dumps({name: session.offsets(name) for name in arguments}))


if __name__ == "__main__":
    main(*sys.argv[1:])
