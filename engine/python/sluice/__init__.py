"""Sluice, a replicated log: sessions, writers and consumers over the network, and a node in your process.

    with sluice.Session("127.0.0.1:7001") as session:
        session.append(0, b"hello")

`sluice.aio` has the same for asyncio. Times are in seconds. A `str` is sent as UTF-8.
"""

from ._abi import lib as _lib
from ._feeds import Feed
from .events import Created, Deleted, Free, LogEvent, Lost, OwnerChanged, Records, Standby
from .machine import Digest, Frozen, Position, StateMachine
from .node import Node
from .replica import Replica, ReplicaStatus
from .session import Consumer, Session
from .values import Batch, Checkpoint, Closed, Conflict, Entry, Error, Fenced, Group, GroupOptions, Member, Offset
from .values import Overloaded, Reply, Tenure, Trimmed, Written
from .writer import Writer

__version__: str = _lib.sluice_version().decode()
__all__ = ["Batch", "Checkpoint", "Closed", "Conflict", "Consumer", "Digest", "Entry", "Error", "Fenced", "Frozen", "Group",
           "GroupOptions", "Member", "Node", "Offset", "Overloaded", "Position", "Replica", "ReplicaStatus", "Reply",
           "Session", "StateMachine", "Tenure", "Trimmed", "Writer", "Written"]
__all__ += ["Created", "Deleted", "Feed", "Free", "LogEvent", "Lost", "OwnerChanged", "Records", "Standby"]
