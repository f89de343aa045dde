"""The directories of a cluster that a release left, and what a store must print.

An archive of make_store.py has, for each state (`clean`: all nodes ended by SIGTERM; `killed`: by SIGKILL under load):

  STATE/n1 ...                      the data directories
  expected/STATE/groupG.raw, .json  what `sluice read --format raw` and `json` printed
  store.json                        ports, groups, and requests with the answers that are due (make_store.py)
"""

import json
import os
import socket
import sys
import tarfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "process"))

from harness.cluster import Cluster  # noqa: E402
from harness.env import wait_until  # noqa: E402
from harness.node import Node  # noqa: E402

CLUSTER_ID = "golden"
FORMATS = ("raw", "json")
# Nodes remember the addresses of the others, so these are always the same. They lie between the ports
# of tests/process and those that the kernel gives away.
FIRST_PORT = 32400
SIZES = {"segment-bytes": 1 << 20, "batch-bytes-max": 64 << 10, "tail-bytes": 1 << 20, "no-pin": None,
         "busy-poll-us": 0}


def expected_path(directory, state, group, form):
    return os.path.join(directory, "expected", state, f"group{group}.{form}")


class GoldenCluster(Cluster):
    """Nodes `numbers` in directory/nN. `founding`: the options with which release 0.1 starts each time."""

    def __init__(self, directory, numbers, binary, founding=None, name=CLUSTER_ID, first_port=FIRST_PORT):
        self.first_port = first_port
        self.directory = directory
        self.name = name
        self.binary = binary
        self.pipes = []
        self._control = None
        self.nodes = {number: self.node(number, founding) for number in numbers}

    def node(self, number, options=None):
        data_dir = os.path.join(self.directory, f"n{number}")
        port = self.first_port + number
        node = Node(number, port, data_dir, data_dir + ".log", {
            "cluster-id": self.name, "data-dir": data_dir, "listen": f"127.0.0.1:{port}",
            **({"node-id": number, **options} if options else {}), **SIZES})
        node.binary = self.binary
        return node


def claim_port(port: int) -> socket.socket:
    """Waits until no other test owns a port of free_port()'s range. It is ours until the result is closed."""
    claim = socket.socket(socket.AF_UNIX)

    def claimed() -> bool:
        try:
            claim.bind(f"\0sluice-test-port-{port}")
        except OSError:
            return False
        return True
    wait_until(claimed, f"no other test owns port {port}", 300)
    return claim


def unpack(name: str, directory: str, *folders: str) -> None:
    """Unpacks these folders of an archive, or all of it."""
    with tarfile.open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "stores", f"{name}.tar.xz")) as archive:
        archive.extractall(directory, (one for one in archive if not folders or one.name.split("/")[0] in folders))


def use_clients_of(listener: str) -> None:
    """Lets a test import the modules of tests/LISTENER."""
    sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", listener))


def founders(numbers, groups):
    """Options of a cluster's founders; release 0.1 wants them at each start."""
    return {"peer": [f"{n}=127.0.0.1:{FIRST_PORT + n}" for n in numbers], "groups": groups}


def load_description(directory):
    with open(os.path.join(directory, "store.json")) as file:
        return json.load(file)
