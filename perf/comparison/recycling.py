"""How many segments three nodes prepare in new files while their own retention trims the log."""

import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from . import process
from .nodes import CLUSTER_ID, Nodes
from .rows import Retention

LOOK_S = 0.02
FILL_S_MAX = 120


class Files:
    """Keeps each segment file open, so that a new file cannot get the inode of an unlinked one."""

    def __init__(self, directory: str) -> None:
        self.directory = Path(directory)
        self.names: set[Path] = set()
        self.held: dict[int, int] = {}  # descriptors by inode
        self.new = self.recycled = 0

    def look(self) -> None:
        for path in set(self.directory.glob("node-*/shard-0/*.segment")) - self.names:
            self.names.add(path)
            with contextlib.suppress(FileNotFoundError):
                self.note(os.open(path, os.O_PATH))
        for inode, file in list(self.held.items()):
            if os.fstat(file).st_nlink == 0:
                os.close(self.held.pop(inode))

    def note(self, file: int) -> None:
        if self.held.setdefault(os.fstat(file).st_ino, file) == file:
            self.new += 1
        else:
            self.recycled += 1
            os.close(file)

    def close(self) -> None:
        while self.held:
            os.close(self.held.popitem()[1])


@contextlib.contextmanager
def appending(nodes: Nodes, rate: int) -> Iterator["subprocess.Popen[bytes]"]:
    command = [nodes.binary, "bench", *process.into_first_groups(nodes.binary), f"--cluster={nodes.cluster()}", f"--cluster-id={CLUSTER_ID}",
               "--entry-bytes=1024", "--outstanding=4096", f"--rate={rate}", "--seconds=3600"]
    load = process.start(command, os.path.join(nodes.directory, "log-load"))
    try:
        yield load
    finally:
        process.stop([load])


def watch(files: Files, load: "subprocess.Popen[bytes]", seconds: float,
          done: Callable[[], bool] = lambda: False) -> bool:
    """Returns true if it ended early because of `done`."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if load.poll() is not None:
            raise process.Failed(f"sluice bench ended with {load.returncode}")
        files.look()
        if done():
            return True
        time.sleep(LOOK_S)
    return False


def count(nodes: Nodes, files: Files, retention: Retention, seconds: float) -> dict[str, float]:
    nodes.leader()
    # The log is filled at the same rate: slower writes have more padding, and so need more segments.
    with appending(nodes, retention.rate) as load:
        if retention.rate:  # the cleaner recycles padded segments while the log still grows
            watch(files, load, 1.5 * retention.retain_mib * 1024 / retention.rate)
        if not watch(files, load, FILL_S_MAX, lambda: files.recycled >= max(3, files.new // 2)):
            raise process.Failed(f"retention did not become steady within {FILL_S_MAX} s")
        files.new = files.recycled = 0
        watch(files, load, 4 * seconds)
    if files.new + files.recycled == 0:
        raise process.Failed("no node prepared a segment: give more --seconds")
    return {"new": files.new, "recycled": files.recycled, "new_share": files.new / (files.new + files.recycled)}


def run(binary: str, data_dir: str, load: Retention, seconds: float) -> dict[str, float]:
    """Counts for four times `seconds`. Raises Failed."""
    with tempfile.TemporaryDirectory(prefix="sluice-perf-recycling-", dir=data_dir) as directory, \
            contextlib.closing(Files(directory)) as files:
        nodes = Nodes(binary, directory, f"--retain-bytes={load.retain_mib}MiB",
                      f"--segment-bytes={load.segment_mib}MiB",
                      f"--batch-bytes-max={min(1024, 64 * load.segment_mib)}KiB")
        try:
            return count(nodes, files, load, seconds)
        finally:
            process.stop(nodes.children)
