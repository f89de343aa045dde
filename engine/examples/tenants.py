#!/usr/bin/env python3
"""tenants.py HOST:PORT NAME: a key-value store with a log for each tenant. Run several, and each is the others' standby.
Type "TENANT key=value" to set, "TENANT key" to get, and "TENANT" alone to delete the tenant."""

import collections
import contextlib
import sys
import threading
from collections.abc import Iterable

import sluice


class Tenant(dict[str, str]):
    checkpoint = sluice.Checkpoint()  # of the last record that is applied
    writer: sluice.Writer | None = None

    def apply(self, entries: Iterable[sluice.Entry]) -> None:
        for entry in entries:
            if entry.index > self.checkpoint.index:  # the feed also brings what the owner has applied
                self.update(dict(record.decode().split("=", 1) for record in entry.split()))
                self.checkpoint = entry.checkpoint

    def take_over(self, log: int) -> sluice.Writer:
        writer = session.acquire(log, sys.argv[2], lease=2, wait=0)  # raises Conflict while the owner lives
        self.apply(session.replay(log, self.checkpoint))  # the last records of the previous owner
        return writer

    def serve(self, log: int, request: str) -> str:
        writer, self.writer = self.writer or self.take_over(log), None  # an error drops the writer, which frees the log
        key, is_write, value = request.partition("=")
        if not request:
            writer.delete_group()
            return "deleted"
        if is_write:
            self.checkpoint, self[key] = writer.append(request).checkpoint, value
        else:
            writer.check_owner()
        self.writer = writer
        return f"{key}={self.get(key, '')}"


def stand_by(feed: sluice.Feed) -> None:
    for event in feed:  # until the session is closed
        with lock, contextlib.suppress(sluice.Error):  # another standby may be first
            if isinstance(event, sluice.Records):
                tenants[event.group].apply(event.entries)
            elif isinstance(event, sluice.Free):
                tenants[event.group].writer = tenants[event.group].take_over(event.group)
            elif isinstance(event, sluice.Deleted):
                tenants.pop(event.group, None)


tenants, lock = collections.defaultdict[int, Tenant](Tenant), threading.Lock()
with sluice.Session(sys.argv[1]) as session:
    threading.Thread(target=stand_by, args=[session.follow("tenants/")]).start()
    for name, _, request in (line.rstrip("\n").partition(" ") for line in sys.stdin):
        try:
            log = session.open_group(f"tenants/{name}")  # creates it for a new tenant
            with lock:
                print(name, tenants[log].serve(log, request), flush=True)
        except sluice.Error as error:
            print(name, "failed:", error, flush=True)
