"""Gives a node a disk that hangs or is slow, a thread that hangs, a slow name server, or a wrong clock (faults.cc)."""

import os
import shlex
import unittest
from pathlib import Path

from .node import Node

LIBRARY = os.environ.get("SLUICE_FAULTS", "")


def with_faults(node: Node) -> Path:
    """Before the node starts. Returns the directory in which a file switches the fault of its name on."""
    if not LIBRARY:
        raise unittest.SkipTest("needs SLUICE_FAULTS, which a build with a sanitizer does not have")
    switches, script = Path(node.directory + ".faults"), Path(node.directory + ".sh")
    switches.mkdir()
    command = shlex.join(["env", f"LD_PRELOAD={LIBRARY}", f"SLUICE_FAULT_DIR={switches}", node.binary])
    script.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    script.chmod(0o755)
    node.binary = str(script)
    node.options["io"] = "epoll"
    return switches
