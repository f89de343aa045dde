"""The tries of Session.acquire(), blocking and for asyncio."""

from __future__ import annotations

import logging
import math
import time

from . import _abi
from ._convert import milliseconds, text
from .values import Conflict, Error

# A call that is interrupted or cancelled keeps its request open for so long.
TRY_S = 5.0


class Acquisition:
    def __init__(self, owner: str, lease: float, wait: float | None, force: bool) -> None:
        if wait is not None and not wait >= 0:
            raise ValueError(f"wait must be None or at least 0 seconds, not {wait}")
        self._options = _abi.AcquireOptions(owner=text("owner", owner), lease_ms=milliseconds("lease", lease), force=bool(force))
        self._deadline = math.inf if wait is None else time.monotonic() + wait
        self._has_waited = False

    def next_try(self) -> _abi.AcquireOptions:
        self._options.wait_ms = math.ceil(1000 * min(max(self._deadline - time.monotonic(), 0), TRY_S))
        return self._options

    def goes_on(self, error: Error) -> bool:
        """A standby outlasts an outage of the cluster, but a wrong address is reported."""
        self._has_waited |= isinstance(error, Conflict)
        if time.monotonic() >= self._deadline or not (isinstance(error, Conflict) or (error.temporary and self._has_waited)):
            return False
        if error.temporary:
            logging.getLogger("sluice").warning("%s", error)
        return True
