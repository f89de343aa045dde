"""The runs of a comparison in a file, compressed: a whole comparison has megabytes of them."""

from __future__ import annotations

import gzip
import json
import os
from typing import Any

Json = dict[str, Any]

SUFFIX = ".json.gz"


def write(path: str | os.PathLike[str], content: Any) -> None:
    text = json.dumps(content, indent=1) + "\n"
    with open(path, "wb") as file:
        file.write(gzip.compress(text.encode(), mtime=0))  # the same runs make the same file


def read(path: str | os.PathLike[str]) -> Any:
    with gzip.open(path, "rt", encoding="utf-8") as file:
        return json.load(file)
