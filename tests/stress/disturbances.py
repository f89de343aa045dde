"""Processor hogs and disk stalls, which last as long as a `with` block."""

from __future__ import annotations

import contextlib
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

# The longer ones outlast the election time-out of the tests, 300 ms.
STALL_S = (0.05, 0.9)
BETWEEN_STALLS_S = (0.5, 6.0)
IMAGE_BYTES = 16 << 30
MEMORY_BYTES_MIN = 2 << 30  # A container can have 64 MiB in /dev/shm, and the tests would get I/O errors.
FLOOD_BYTES = 64 << 20

# It computes and pauses at random, and ends with its parent.
HOG = """
import os, random, time
parent = os.getppid()
while os.getppid() == parent:
    end = time.monotonic() + random.uniform(0.1, 2)
    while time.monotonic() < end:
        pass
    time.sleep(random.uniform(0.1, 2))
"""


@contextlib.contextmanager
def hogs(count: int) -> Iterator[None]:
    processes = [subprocess.Popen([sys.executable, "-c", HOG], start_new_session=True) for _ in range(count)]
    try:
        yield
    finally:
        for process in processes:
            process.kill()
            process.wait()


@contextlib.contextmanager
def now_and_then(stall: Callable[[threading.Event], None]) -> Iterator[None]:
    done = threading.Event()

    def repeat() -> None:
        while not done.wait(random.uniform(*BETWEEN_STALLS_S)):
            stall(done)
    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def mount_filesystem(directory: Path) -> bool:
    """An ext4 in memory. The loop device keeps the deleted image until the filesystem is unmounted."""
    if os.geteuid() != 0 or not all(map(shutil.which, ("mkfs.ext4", "fsfreeze"))):
        return False
    if shutil.disk_usage("/dev/shm").free < MEMORY_BYTES_MIN:
        return False
    with tempfile.NamedTemporaryFile(dir="/dev/shm", prefix="sluice-stress-") as image:
        image.truncate(IMAGE_BYTES)
        steps = (["mkfs.ext4", "-q", image.name], ["mount", "-o", "loop,discard", image.name, str(directory)])
        return all(subprocess.run(step, check=False).returncode == 0 for step in steps)


@contextlib.contextmanager
def stalling_disk(parent: Path, stalls: bool = True) -> Iterator[tuple[Path, str]]:
    """A directory for the tests' data, and the kind of its stalls. Only root can freeze a filesystem."""
    directory = Path(tempfile.mkdtemp(prefix="data-", dir=parent))
    directory.chmod(0o755)  # PostgreSQL runs as another user

    def freeze(done: threading.Event) -> None:
        # In its own session, Ctrl-C cannot end the thaw.
        subprocess.run(["fsfreeze", "--freeze", directory], check=True, start_new_session=True)
        done.wait(random.uniform(*STALL_S))
        subprocess.run(["fsfreeze", "--unfreeze", directory], check=True, start_new_session=True)

    def flood(_: threading.Event) -> None:
        with tempfile.TemporaryFile(dir=directory) as file:
            file.write(bytes(FLOOD_BYTES))
            os.fsync(file.fileno())

    is_mounted = mount_filesystem(directory)
    try:
        with now_and_then(freeze if is_mounted else flood) if stalls else contextlib.nullcontext():
            yield directory, "a filesystem that freezes" if is_mounted else "large flushes (root gets a filesystem that freezes)"
    finally:
        if is_mounted:
            subprocess.run(["umount", "--lazy", directory], check=False)
        shutil.rmtree(directory, ignore_errors=True)
