"""Puts a node on the modelled disk of bench/model_disk.cc: each durable write takes 1 ms longer, and many run in parallel."""

import os
import shlex
import unittest
from pathlib import Path

from .node import Node

LIBRARY = os.environ.get("SLUICE_MODEL_DISK", "")


def on_model_disk(node: Node) -> None:
    """Before the node starts. The time of the real disk comes on top, unless the node's directory is on tmpfs."""
    if not LIBRARY:
        raise unittest.SkipTest("needs SLUICE_MODEL_DISK, which a build with a sanitizer does not have")
    script = Path(node.directory + ".model-disk.sh")
    script.write_text(f'#!/bin/sh\nexec {shlex.join(["env", f"LD_PRELOAD={LIBRARY}", node.binary])} "$@"\n')
    script.chmod(0o755)
    node.binary = str(script)
