#!/usr/bin/env python3
"""A replicated map. It reads lines: KEY=VALUE sets, KEY gets.

usage: map.py NODE DIRECTORY ADDRESS...
"""

import json
import sys
from typing import BinaryIO

import sluice


class Map(sluice.StateMachine):
    def __init__(self) -> None:
        self.values: dict[str, str] = {}

    def apply(self, entry: sluice.Entry) -> str:
        try:
            lines = entry.split()  # an atomic append has several
        except ValueError as error:
            return str(error)
        for line in lines:
            key, _, value = line.decode(errors="replace").partition("=")
            old, self.values[key] = self.values.get(key, ""), value
        return old

    def freeze(self) -> str:
        return json.dumps(self.values)

    def restore(self, snapshot: BinaryIO, position: sluice.Position) -> None:
        self.values = json.load(snapshot)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    me, peers = int(sys.argv[1]), dict(enumerate(sys.argv[3:], start=1))
    with sluice.Node(sys.argv[2], cluster_name="map-py", listen=peers[me], node_id=me, peers=peers, shards=1) as node:
        replica = node.replicate(0, Map())
        for line in (text.rstrip("\n") for text in sys.stdin):
            try:
                if "=" in line:  # on any node
                    print("was", replica.propose(line).data.decode(), flush=True)
                else:  # linearizable
                    print("is", replica.read(lambda map: map.values.get(line, "")), flush=True)
            except sluice.Error as error:
                print(error.code, flush=True)
