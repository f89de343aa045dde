"""The rows of a write-ahead log: the calls of bench/writer_bench.cc, and the example that puts RocksDB on Sluice."""

import json
import os
import tempfile

from . import everyday, own, process
from .rows import RATE, Bank, WalCalls
from .stream import Result, Setting


def drive(setting: Setting, program: str, *arguments: object) -> Result:
    command = [program, *map(str, (*arguments, setting.warmup, setting.seconds))]
    return dict(json.loads(process.run(command, own.run_timeout(setting.seconds))))


def run_calls(setting: Setting, program: str, load: WalCalls) -> Result:
    """Raises Failed."""
    with everyday.running(setting, load) as nodes:
        return drive(setting, program, ",".join(nodes.own), load.call, load.outstanding, load.entry_bytes)


def run_bank(setting: Setting, program: str, load: Bank, alone: bool) -> Result:
    """alone: RocksDB syncs its own WAL, and no node runs. Raises Failed."""
    if not os.access(program, os.X_OK):
        raise process.Failed(f"{program} is missing: run tools/install-deps bench, and build again")
    with tempfile.TemporaryDirectory(dir=setting.disk_dir) as directory:
        if alone:
            result = drive(setting, program, "bench", directory, "alone", load.threads)
        else:
            with everyday.running(setting, load) as nodes:
                result = drive(setting, program, "bench", directory, ",".join(nodes.own), load.threads)
    if not result["transfers_per_s"]:
        raise process.Failed("no transfer ended while it was measured")
    return {RATE: result["transfers_per_s"]}
