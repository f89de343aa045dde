"""Damages the files of a node, and asks what the node makes of it."""

import json
import os
import shutil
import struct
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from .env import BINARY, die_with_parent, seconds
from .node import Node

BLOCK_BYTES = 4096
SMALL = {"segment_bytes": 1 << 20, "batch_bytes_max": 64 << 10}


def chunks(segment: Path) -> list[range]:
    """The places of its chunks (ChunkHeader in segments/format.fbs)."""
    data, found, at = segment.read_bytes(), [], BLOCK_BYTES
    while data[at:at + 4] == b"SLUC" and struct.unpack_from("<Q", data, at + 32)[0] == int(segment.stem, 16):
        found.append(range(at, at + struct.unpack_from("<I", data, at + 76)[0]))
        at = found[-1].stop
    return found


def used_segments(directory: str | Path) -> list[Path]:
    """The segments of shard 0 that have chunks, oldest first."""
    return [path for path in sorted(Path(directory, "shard-0").glob("*.segment")) if chunks(path)]


def summary_of(segment: Path) -> Path:
    return segment.parent / "index" / f"{segment.stem}.summary"


def find(node: Node, needle: bytes) -> tuple[Path, int]:
    """The only segment that has these bytes, and their last offset: an earlier copy is one that a new leader replaced."""
    places = [(path, at) for path in used_segments(node.directory) if (at := path.read_bytes().rfind(needle)) >= 0]
    assert len(places) == 1, f"{needle!r}: {places}"
    return places[0]


def overwrite(path: Path, at: int, data: bytes) -> None:
    with path.open("r+b") as file:
        file.seek(at)
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def flip(path: Path, at: int, bit: int = 4) -> None:
    overwrite(path, at, bytes([path.read_bytes()[at] ^ 1 << bit]))


def zero_chunk_header(path: Path, at: int) -> None:
    """Of the chunk that has this offset."""
    overwrite(path, next(chunk for chunk in chunks(path) if at in chunk).start, bytes(512))


def inspect(directory: str | Path) -> tuple[int, dict[str, Any]]:
    """The exit status of `sluice inspect`, and what it says of shard 0."""
    done = subprocess.run([BINARY, "inspect", directory, "--json"], capture_output=True, timeout=seconds(30),
                          preexec_fn=die_with_parent)
    return done.returncode, json.loads(done.stdout)["shards"][0] if done.stdout else {}


def is_whole(node: Node) -> bool:
    """Inspects hard links to the files of a running node. A file that changes meanwhile can make it false."""
    with tempfile.TemporaryDirectory(dir=Path(node.directory).parent) as links:
        try:
            shutil.copytree(node.directory, links, copy_function=os.link, ignore=shutil.ignore_patterns("LOCK"),
                            dirs_exist_ok=True)
        except shutil.Error:
            return False
        status, shard = inspect(links)
    return status == 0 and not shard["damaged_summaries"] and shard["lost_end"] is None and not shard["cut_files"]
