#!/usr/bin/env python3
"""Runs the drawn steps of test_lifetime.py for a range of seeds, and keeps the output of each one that fails."""

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
PROGRAMS = {"SLUICE_BIN": "tools/sluice", "SLUICE_LIBRARY": "lib/libsluice.so",
            "SLUICE_FAULTS": "tests/process/libsluice_faults.so"}


def passes(seed: int, build: Path, logs: Path) -> bool:
    began = time.monotonic()
    environment = {name: str(build / path) for name, path in PROGRAMS.items()}
    environment["PYTHONPYCACHEPREFIX"] = str(build / "pycache")  # each seed starts many interpreters
    done = subprocess.run([sys.executable, "-m", "unittest", "test_lifetime.LifetimeTest.test_drawn_steps"],
                          cwd=TESTS, env={**environment, **os.environ, "SLUICE_SEED": str(seed)},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    passed = done.returncode == 0 and done.stdout.endswith("\nOK\n")  # a skipped test has proven nothing
    log = logs / f"lifetime-{seed}.log"
    if not passed:
        logs.mkdir(parents=True, exist_ok=True)
        log.write_text(done.stdout)
    print(f"seed {seed}: {'ok' if passed else f'FAILED, see {log}'} ({time.monotonic() - began:.0f} s)", flush=True)
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int)
    parser.add_argument("last", type=int)
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="seeds that run at the same time")
    parser.add_argument("--build", type=Path, default=TESTS.parents[1] / "build/test", help="has the programs")
    parser.add_argument("--logs", type=Path, help="gets the output of failed seeds (default: --build)")
    options = parser.parse_args()
    if options.first > options.last:
        parser.error("the first seed is above the last one")
    build = options.build.resolve()
    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda seed: passes(seed, build, options.logs or build),
                                range(options.first, options.last + 1)))
    print(f"{sum(results)} of {len(results)} seeds passed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
