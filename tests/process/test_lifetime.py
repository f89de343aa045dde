"""One cluster's lifetime, with all features at once. lifetime/README.md says how it works."""

import contextlib
import os
import sys
import unittest
from pathlib import Path
from random import Random
from unittest import mock

import test_full_disk as full_disk
from harness.case import ProcessTest
from harness.copies import ROOT
from harness.env import SEED

sys.path.append(str(ROOT / "engine/python"))


@unittest.skipUnless(os.environ.get("SLUICE_LIBRARY") and os.environ.get("SLUICE_FAULTS"), "needs both shared libraries")
class LifetimeTest(ProcessTest):
    can_mount = False

    @classmethod
    def setUpClass(cls) -> None:
        with contextlib.suppress(OSError):  # then no disk is filled
            full_disk._enter_mount_namespace()
            cls.can_mount = True

    def live(self, seed: int, course: str, store: str | None = None) -> None:
        import sluice  # it loads the library
        from lifetime.course import run_course
        from lifetime.store_clients import is_installed
        if store and not is_installed(store):
            print(f"the steps of {store} are left out: it is not built or not installed", file=sys.stderr)
            store = None
        self.enterContext(mock.patch.dict(os.environ, PYTHONPATH=str(Path(sluice.__file__).parents[1])))
        run_course(self, Random(seed), course, store)

    def test_short_course(self) -> None:
        self.live(1, "short")

    def test_each_step_once_with_etcd(self) -> None:
        self.live(SEED, "each", "etcd")

    def test_each_step_once_with_redis(self) -> None:
        self.live(SEED, "each", "redis")

    def test_drawn_steps(self) -> None:
        self.live(SEED, "drawn", "redis" if SEED % 2 else "etcd")
