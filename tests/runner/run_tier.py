"""The commands .ci/run and .ci/release. The first argument is the tier."""

from __future__ import annotations

import argparse
import os
import re
import sys
import time
from collections.abc import Sequence

import tiers
from build import Failure, install
from progress import Progress
from steps import run_main, run_step
from tiers import Step

COMMANDS = {"merge": ".ci/run", "release": ".ci/release"}
DESCRIPTIONS = {
    "merge": "Runs the checks of each merge, and stops at the first step that fails.",
    "release": "Runs the checks of a release, which take many hours. While the sources stay the same, a second run leaves out "
               "the steps, commands and tests that have passed. Delete build/progress to begin again.",
}


def parse(tier: str, steps: Sequence[Step], words: Sequence[str]) -> tuple[list[Step], re.Pattern[str] | None]:
    parser = argparse.ArgumentParser(prog=COMMANDS[tier], description=DESCRIPTIONS[tier],
                                     epilog=f"The steps, from tests/tiers.toml: {', '.join(step.name for step in steps)}")
    parser.add_argument("names", nargs="*", metavar="STEP", help="only this step, and those whose names begin with STEP-")
    parser.add_argument("--filter", metavar="REGEX", help="only the tests of one step whose names match, also if they have passed")
    options = parser.parse_intermixed_args(words)
    chosen = {name: [step for step in steps if f"{step.name}-".startswith(f"{name}-")] for name in options.names}
    for name in chosen:
        if not chosen[name]:
            parser.error(f"there is no step {name}; the steps are {', '.join(step.name for step in steps)}")
    if options.filter is None:
        return [step for step in steps if not chosen or any(step in each for each in chosen.values())], None
    named = [step for step in steps if [step.name] == options.names and step.has_tests]
    if not named:
        parser.error("--filter needs the name of one step that has tests")
    try:
        return named, re.compile(options.filter)
    except re.error as error:
        parser.error(f"--filter: {error}")


def main() -> None:
    tier, command, began = sys.argv[1], COMMANDS[sys.argv[1]], time.monotonic()
    every = tiers.load().merge if tier == "merge" else tiers.load().release
    steps, pattern = parse(tier, every, sys.argv[2:])
    progress = Progress.of_sources() if tier == "release" else Progress()
    os.environ["SLUICE_CI"] = "1"  # for tests/run, which then allows no skipped tests either
    passed, failures = [], []
    for step in steps:
        if progress.has(step.name) and not pattern:
            passed.append(f"{step.name} (earlier)")
            continue
        start = time.monotonic()
        print(f"\n== {command}: {step.name} ({start - began:.0f} s so far)", flush=True)
        try:
            install(step.packages)
            run_step(step, progress, pattern.search if pattern else None)
        except Failure as failure:
            failures.append(f"{failure}\n{command}: FAILED after {time.monotonic() - began:.0f} s: {command} {step.name}")
            if tier == "merge":
                break
            if pattern:  # The test may have passed before.
                progress.forget(step.name)
            print(failures[-1], flush=True)
        else:
            passed.append(f"{step.name} {time.monotonic() - start:.0f} s")
            if not pattern:
                progress.add(step.name)
    if failures:
        raise Failure("\n".join(failures))
    whole = "passed" if steps == every and not pattern else "the chosen part passed"
    print(f"\n{command}: {whole} in {time.monotonic() - began:.0f} s: {', '.join(passed)}")


if __name__ == "__main__":
    run_main(main)
