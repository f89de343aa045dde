"""An append that claims to come from the group's owner, which no command sends."""

from __future__ import annotations

import os
import sys
from unittest import mock

from .node import Node
from .page import ROOT

sys.path.append(str(ROOT / "tests/wire"))
from foreign import encodings as wire  # noqa: E402
from foreign.client import Connection  # noqa: E402
from foreign.login import Login  # noqa: E402

OK, FORBIDDEN = 0, 17


def append_as_owner(leader: Node, group: int, entry: bytes, tls_dir: str | os.PathLike[str] | None = None) -> int:
    """Returns the code of the answer."""
    name = leader.options["cluster-id"]
    batch = wire.encode_batch(wire.cluster_id(name), group, [entry])
    table = {wire.KINDS["ClientAppend"]: ("ClientAppend", "items:[AppendItem] - of_owner:[Position]")}
    connection = Connection(leader.address, group % leader.options["shards"], name, Login(tls_dir) if tls_dir else None)
    try:
        with mock.patch.dict(wire.STRUCTS, Position=("<I", "item")), mock.patch.dict(wire.TABLES, table):
            item = {"request_id": 1, "group": group, "batch_bytes": len(batch)}
            connection.send("ClientAppend", {"items": [item], "of_owner": [{"item": 0}]}, batch)
        return int(connection.receive("ClientAppendReply")[0]["results"][0]["code"])
    finally:
        connection.close()
