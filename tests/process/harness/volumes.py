"""Old copies of data directories, and what the nodes have witnessed of each other."""

import shutil
import struct
from collections.abc import Iterable
from pathlib import Path

from .env import wait_until
from .node import Node


def admission(directory: str) -> tuple[int, dict[int, int]]:
    """The count of the directory's newest incarnation, and those that it has witnessed, by node."""
    data = Path(directory, "admission").read_bytes()
    words = struct.unpack(f"<{len(data) // 8}Q", data)
    peers_at = 7 + 2 * words[5]
    return (words[peers_at - 1] if words[5] else 0,
            {words[at]: words[at + 1] for at in range(peers_at, len(words) - 1, 4)})


def run_count(directory: str) -> int:
    """How many nonces the directory remembers."""
    return int(struct.unpack_from("<Q", Path(directory, "admission").read_bytes(), 5 * 8)[0])


def take_copy(node: Node) -> None:
    """Leaves the node stopped."""
    if node.running():
        node.stop()
    shutil.copytree(node.directory, node.directory + ".copy")


def wait_until_copy_is_old(node: Node, witnesses: Iterable[Node]) -> None:
    old = admission(node.directory + ".copy")[0]
    for witness in witnesses:
        if witness is not node:
            wait_until(lambda: admission(witness.directory)[1].get(node.id, 0) > old,
                       f"node {witness.id} has witnessed a later state of node {node.id}", 60)


def lose(node: Node) -> None:
    if node.running():
        node.kill()
    shutil.rmtree(node.directory)


def roll_back(node: Node) -> None:
    lose(node)
    Path(node.directory + ".copy").rename(node.directory)
