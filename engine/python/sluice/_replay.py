"""The loops of Session.replay(), blocking and for asyncio."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING

from ._events import Handle
from ._threads import sleep_through
from .values import Checkpoint, Closed, Entry, Error

if TYPE_CHECKING:
    from . import aio
    from .session import Session

# A loop that is left keeps its request open for so long.
FOLLOW_WAIT_S = 120.0
RETRY_S = 0.1


def goes_on(error: Error, session: Handle, follow: bool) -> bool:
    """Returns False if the loop ends, or raises. Without `follow` it always raises: an end would claim a whole log."""
    if follow and isinstance(error, Closed) and not session.pointer and not session.inherited:
        return False
    if not follow or not error.temporary:
        raise error
    logging.getLogger("sluice").warning("%s", error)
    return True


def entries(session: Session, group: int | str, after: Checkpoint, follow: bool) -> Iterator[Entry]:
    while True:
        try:
            group = session._number(group)
            batch = session.replay_batch(group, after, FOLLOW_WAIT_S if follow else 0)
        except Error as error:
            if not goes_on(error, session._handle, follow):
                return
            sleep_through([RETRY_S])
            continue
        if batch:
            after = batch.entries[-1].checkpoint
            yield from batch
        elif not follow:
            return


async def aio_entries(session: aio.Session, group: int | str, after: Checkpoint, follow: bool) -> AsyncIterator[Entry]:
    while True:
        try:
            group = await session._resolve(group)
            batch = await session.replay_batch(group, after, FOLLOW_WAIT_S if follow else 0)
        except Error as error:
            if not goes_on(error, session._handle, follow):
                return
            await asyncio.sleep(RETRY_S)
            continue
        if batch:
            after = batch.entries[-1].checkpoint
            for entry in batch:
                yield entry
        elif not follow:
            return
