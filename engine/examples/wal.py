#!/usr/bin/env python3
"""wal.py HOST:PORT: a key-value store whose write-ahead log is in Sluice. Type key=value to set, and key to get."""

import sys

import sluice

store: dict[str, str] = {}

with sluice.Session(sys.argv[1]) as session:
    log = session.open_group("store-wal")  # the first run creates it
    writer = session.writer(log)  # fences the previous primary
    for entry in session.replay(log):  # recovers all that was acknowledged
        for record in entry.split():  # an atomic append has several
            key, _, value = record.decode().partition("=")
            store[key] = value
    for line in sys.stdin:
        key, is_write, value = line.rstrip("\n").partition("=")
        if is_write:
            writer.append(f"{key}={value}")  # returns when a majority has it on disk
            store[key] = value
        else:
            writer.check_owner()  # raises Fenced after a takeover, so no read is stale
        print(f"{key}={store.get(key, '')}", flush=True)
