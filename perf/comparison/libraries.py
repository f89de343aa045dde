"""The rows of the libraries: appends, replays and consumers through the programs in bench/."""

import contextlib
import functools
import json
import os
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from . import everyday, own, process
from .cluster import Cluster, Unspread
from .nodes import CLUSTER_ID
from .rows import Calls, Consuming, Replay
from .stream import Result, Setting

ROOT = Path(__file__).resolve().parents[2]
RETAIN, FILL_S = "64MiB", 1.0


@functools.cache
def built(language: str, folder: Path) -> str:
    """The example `bench` of the Rust crate or the Go module. Raises Failed."""
    toolchains = ROOT / "build/bindings/bin"
    if not toolchains.exists():
        raise process.Failed("Rust and Go are missing: run tools/install-deps bindings")
    target = folder.resolve() / language
    command, program = {"rust": (["cargo", "build", "--release", "--example=bench", f"--target-dir={target}"], "release/examples/bench"),
                        "go": (["go", "build", "-buildvcs=false", f"-o={target}/bench", "./examples/bench"], "bench")}[language]
    process.run(["env", f"--chdir={ROOT}/engine/{language}", f"PATH={toolchains}:{os.environ['PATH']}", "CC=cc", *command], 600)
    return str(target / program)


@dataclass(frozen=True)
class Libraries:
    """cpp, c: the programs. library_dir, package_dir: where libsluice.so.0 and the Python package of the measured version are."""
    cpp: str
    c: str
    library_dir: str
    package_dir: str

    def library(self) -> str:
        library = os.path.join(self.library_dir, "libsluice.so.0")
        if not os.path.exists(library):
            raise process.Failed(f"{library} is missing")
        return library

    def python(self, script: str) -> list[str]:
        """The command for a script in bench/."""
        if not os.path.isdir(os.path.join(self.package_dir, "sluice")):
            raise process.Failed(f"{self.package_dir} lacks the Python package: name its folder with --baseline-python")
        return ["env", f"SLUICE_LIBRARY={self.library()}", f"PYTHONPATH={self.package_dir}", sys.executable, "-B", str(ROOT / "bench" / script)]

    def command(self, language: str) -> list[str]:
        if language == "cpp":
            return [self.cpp]
        if language == "c":
            return ["env", f"LD_LIBRARY_PATH={os.path.dirname(self.library())}", self.c]
        if language in ("rust", "go"):
            return ["env", f"SLUICE_LIBRARY={self.library()}", built(language, Path(self.c).parent)]
        return [*self.python("python_bench.py"), language]

    def measure(self, setting: Setting, nodes: Cluster, language: str, call: str, outstanding: int, entry_bytes: int) -> Result:
        groups = [nodes.load.partitions] if language == "c" else []
        arguments = ",".join(nodes.own), call, outstanding, entry_bytes, setting.warmup, setting.seconds, *groups
        return dict(json.loads(process.run([*self.command(language), *map(str, arguments)], own.run_timeout(setting.seconds))))

    def fill(self, nodes: Cluster, size_bytes: int) -> int:
        """Appends entries of 256 bytes to each group in turn, and returns their number."""
        entries = size_bytes // 256
        process.run([*self.command("c"), ",".join(nodes.own), "fill", "4096", "256", str(entries), str(nodes.load.partitions)], 600)
        return entries


@contextlib.contextmanager
def recycling(setting: Setting, load: Calls) -> Iterator[Cluster]:
    """Nodes that have used their cache and their files once, so that the clients make the difference."""
    with everyday.running(setting, load, f"--tail-bytes={RETAIN}", kind=Unspread) as nodes:
        nodes.command("group", "set", "0", f"--retain-bytes={RETAIN}", f"--cluster-id={CLUSTER_ID}")
        everyday.append_for(FILL_S, setting, nodes, "--entry-bytes=16KiB", "--outstanding=256")
        yield nodes


def run_calls(setting: Setting, libraries: Libraries, load: Calls) -> Result:
    """Raises Failed, like the two below."""
    with recycling(setting, load) as nodes:
        if load.language != "bench":
            return libraries.measure(setting, nodes, load.language, load.call, load.outstanding, load.entry_bytes)
        return everyday.append_for(setting.seconds, setting, nodes, "--producer", f"--interface={load.call}",
                                   f"--outstanding={load.outstanding}", f"--entry-bytes={load.entry_bytes}")


def run_replay(setting: Setting, libraries: Libraries, load: Replay) -> Result:
    with everyday.running(setting, load, kind=Unspread) as nodes:
        everyday.fill_group(setting, nodes, 0, load.megabytes, load.entry_bytes)
        return libraries.measure(setting, nodes, load.language, "replay", 1, load.entry_bytes)


def run_consumer(setting: Setting, libraries: Libraries, load: Consuming) -> Result:
    with everyday.running(setting, load, kind=Unspread) as nodes:
        with everyday.appending(setting, nodes, f"--groups={load.partitions}", f"--rate={load.rate}") as appended:
            result = libraries.measure(setting, nodes, "c", "consumer", 1, 0)
    return {**result, "flaws": appended["flaws"]}
