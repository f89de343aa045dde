"""Nodes with extra data directories."""

import os
import re
from pathlib import Path

from .node import Node


def add_directories(node: Node, count: int) -> list[str]:
    """Returns all extra directories of the node. It uses the new ones from its next start on."""
    paths = list(node.options.get("extra-data-dir", []))
    for _ in range(count):
        paths.append(f"{node.directory} disk {len(paths) + 1}")
        os.mkdir(paths[-1])
    node.options["extra-data-dir"] = paths
    return paths


def streams_by_directory(node: Node) -> list[list[int]]:
    """The numbers of the real folders shard-N in each directory. Fails if a link or a move is left over."""
    first = Path(node.directory)
    found = [sorted(int(path.name[6:]) for path in Path(directory).iterdir()
                    if re.fullmatch(r"shard-\d+", path.name) and not path.is_symlink())
             for directory in (first, *node.options["extra-data-dir"])]
    reachable = sorted(path.name for path in first.iterdir() if re.fullmatch(r"shard-\d+(\.mov.*)?", path.name))
    assert reachable == sorted(f"shard-{number}" for numbers in found for number in numbers), (reachable, found)
    return found
