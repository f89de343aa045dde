#!/usr/bin/env python3
"""A node with a replica, which takes the command line of `sluice serve`. SIGUSR1 makes it take a snapshot.

The state is the list of all applied entries. The test reads it from --state-file.
"""

import argparse
import json
import logging
import os
import signal
from collections.abc import Sequence
from pathlib import Path
from typing import BinaryIO

import sluice

SETTINGS = ("shards", "segment_bytes", "batch_bytes_max", "election_timeout_ms", "heartbeat_ms", "tick_ms",
            "busy_poll_us")


class Machine(sluice.StateMachine):
    def __init__(self, path: str) -> None:
        self.path = path
        self.applied: list[str] = []
        self.publish()

    def publish(self) -> None:
        Path(self.path + ".new").write_text(self.freeze())
        os.rename(self.path + ".new", self.path)

    def apply(self, entry: sluice.Entry) -> None:
        self.applied.append(entry.data.decode())

    def apply_batch(self, entries: Sequence[sluice.Entry], after: sluice.Position) -> Sequence:
        replies = super().apply_batch(entries, after)
        self.publish()
        return replies

    def freeze(self) -> str:
        return json.dumps(self.applied)

    def snapshot_digest(self) -> str:
        return self.freeze()

    def restore(self, snapshot: BinaryIO, position: sluice.Position) -> None:
        self.applied = json.load(snapshot)
        self.publish()


def main() -> None:
    signals = {signal.SIGTERM, signal.SIGUSR1}
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    parser = argparse.ArgumentParser(allow_abbrev=False)
    for name in ("data-dir", "cluster-id", "listen", "tls-dir", "state-file"):
        parser.add_argument(f"--{name}", required=True)
    for name in ("node_id", "groups", "state_group", *SETTINGS):
        parser.add_argument("--" + name.replace("_", "-"), type=int, default=0)
    parser.add_argument("--peer", action="append", default=[])
    options, _ = parser.parse_known_args()
    peers = {int(number): address for number, address in (peer.split("=") for peer in options.peer)}
    with sluice.Node(options.data_dir, cluster_name=options.cluster_id, listen=options.listen, node_id=options.node_id,
                     peers=peers, groups=options.groups, tls_dir=options.tls_dir, pin=False,
                     **{name: getattr(options, name) for name in SETTINGS}) as node:
        replica = node.replicate(options.state_group, Machine(options.state_file), keep_bytes=0, timeout=60)
        print("the node with the replica listens on", options.listen, flush=True)
        while signal.sigwait(signals) == signal.SIGUSR1:
            replica.snapshot()


if __name__ == "__main__":
    main()
