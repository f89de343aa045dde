"""The cluster of a secure store: three nodes in this process, with certificates and a state machine.

The package `sluice` is that of the release when make_secure_store.py runs, and today's in the tests. An archive has:

  n1, n2, n3   the data directories, after a clean stop
  tls/         the certificates of the nodes and the users, and anna's password
  backup/      a backup of two runs; the second one ends where the logs end
  store.json   the map, the jobs, the offsets and the users
"""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO

import golden
import sluice

MAP, JOBS, OFFSETS = 0, (1, 2), 3  # the groups
PEERS = {number: f"127.0.0.1:{golden.FIRST_PORT + number}" for number in (1, 2, 3)}
SETTINGS = {"segment_bytes": 1 << 20, "batch_bytes_max": 64 << 10, "tail_bytes": 1 << 20, "shards": 1, "pin": 0,
            "busy_poll_us": 0}
TIMEOUT_S = 60


class Map(sluice.StateMachine):
    """A command is KEY=VALUE, and its reply the value before."""

    def __init__(self) -> None:
        self.values: dict[str, str] = {}
        self.restored_index = 0

    def apply(self, entry: sluice.Entry) -> str:
        key, _, value = entry.data.decode().partition("=")
        old, self.values[key] = self.values.get(key, ""), value
        return old

    def freeze(self) -> str:
        return json.dumps(self.values)

    def restore(self, snapshot: BinaryIO, position: sluice.Position) -> None:
        self.values, self.restored_index = json.load(snapshot), position.index


def replicate(node: sluice.Node) -> sluice.Replica[Map]:
    """A snapshot trims the log before it, so a later start needs the snapshot."""
    return node.replicate(MAP, Map(), keep_bytes=0, timeout=TIMEOUT_S)


def start(running: ExitStack, directory: Path) -> list[sluice.Replica[Map]]:
    """The nodes stop when `running` is closed. They start together, because each waits for a majority."""
    with ThreadPoolExecutor(len(PEERS)) as threads:
        starts = [threads.submit(sluice.Node, directory / f"n{number}", cluster_name=golden.CLUSTER_ID, listen=address,
                                 node_id=number, peers=PEERS, groups=OFFSETS + 1,
                                 tls_dir=directory / f"tls/node-{number}", **SETTINGS)
                  for number, address in PEERS.items()]
    nodes = [running.enter_context(each.result()) for each in starts]
    return [replicate(node) for node in nodes]


def session_of(directory: Path, user: str) -> sluice.Session:
    return sluice.Session(PEERS.values(), offsets_group=OFFSETS, timeout=TIMEOUT_S,
                          tls_dir=directory / f"tls/user-{user}")


def as_operator(directory: Path) -> list[str]:
    """The options of a command."""
    return ["--cluster", ",".join(PEERS.values()), "--cluster-id", golden.CLUSTER_ID, "--timeout-ms",
            str(TIMEOUT_S * 1000), "--tls-dir", str(directory / "tls/user-operator")]
