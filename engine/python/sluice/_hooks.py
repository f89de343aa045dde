"""The results of a state machine's functions. Each one is used or refused."""

from __future__ import annotations

import inspect
import io
from collections.abc import AsyncGenerator, Coroutine, Generator, Iterator
from typing import Any, BinaryIO, TypeVar

from ._convert import sized
from .machine import StateMachine

T = TypeVar("T")
# Such an object runs its code only when it is awaited or iterated.
LAZY = (Coroutine, AsyncGenerator, Generator, map, filter)
# The methods that a machine may lack, and their numbers of arguments.
OPTIONAL = {"on_role": 2, "save_log_id": 1, "load_log_id": 0, "snapshot_digest": 0, "on_active_version": 1,
            "on_replica_stopped": 1}


def check_methods(machine: StateMachine) -> None:
    """Refuses methods that a call would not run. Otherwise restore() would fail only after the log is trimmed."""
    names = ["apply_batch", "freeze", "restore", "open", "clear", *OPTIONAL]
    if getattr(getattr(machine, "apply_batch", None), "__func__", None) is StateMachine.apply_batch:
        names.append("apply")  # another apply_batch() may run it in its own way
    for name in names:
        method = getattr(machine, name, None)
        if inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method):
            raise TypeError(f"{name}() of a state machine cannot be async: it runs on a thread without an event loop")
        if inspect.isgeneratorfunction(method) and name != "apply_batch":
            raise TypeError(f"{name}() of a state machine cannot yield: it must do its work before it returns")
        if method is not None and name in OPTIONAL and not takes(method, OPTIONAL[name]):
            raise TypeError(f"{name} of a state machine must be a method with {OPTIONAL[name]} argument(s), as that of "
                            "StateMachine is: rename it if it serves something else")


def refusal(name: str, result: object, expected: str) -> TypeError:
    if isinstance(result, Coroutine):
        result.close()
    return TypeError(f"{name} returned an object of type {type(result).__name__}: it must {expected}")


def finished(name: str, result: T) -> T:
    """Raises if the call has only prepared its work, as a decorated `async def` does."""
    if isinstance(result, LAZY):
        raise refusal(name, result, "do its work before it returns, without async or yield")
    return result


def takes(method: Any, count: int) -> bool:
    """True if `method` can be called with this number of arguments."""
    try:
        # A decorator may supply or drop arguments, so only its own signature is certain.
        inspect.signature(method, follow_wrapped=False).bind(*range(count))
    except TypeError:
        return False
    except ValueError:  # a function in C, without a signature
        pass
    return True


def call_optional(machine: StateMachine, name: str, *arguments: object) -> Any:
    method = getattr(machine, name, None)
    return None if method is None else finished(f"{name}()", method(*arguments))


def is_data(value: Any) -> bool:
    if isinstance(value, (bytes, str)):
        return True
    try:
        memoryview(value).release()
    except TypeError:
        return False
    return True


def data_of(name: str, result: Any, expected: str) -> bytes:
    try:
        return sized(result)[0]
    except TypeError:
        raise refusal(name, result, expected) from None


def write_result(result: Any, file: BinaryIO, has_written: bool) -> bool:
    """Writes what a snapshot function has returned. Returns False if it has neither written nor returned data."""
    name, expected = "the snapshot function", "write to its file, or return or yield bytes, without async"
    if isinstance(result, (Coroutine, AsyncGenerator)):
        raise refusal(name, result, expected)
    if isinstance(result, io.TextIOWrapper) and result.buffer is file:
        return True
    if isinstance(result, Iterator) and not isinstance(result, io.IOBase):
        write_pieces(result, file)
    elif has_written:
        pieces = result if isinstance(result, (list, tuple)) else [result]
        if any(sized(piece)[0] for piece in pieces if is_data(piece)):
            raise TypeError(f"{name} returned data after it wrote or yielded some: it must write, yield or return all of it")
    elif is_data(result):
        file.write(data_of(name, result, expected))
    elif isinstance(result, (list, tuple)):
        write_pieces(iter(result), file)
    elif result is None or result is file or isinstance(result, bool) or result == 0:
        return False
    else:
        raise refusal(name, result, expected)
    return True


def write_pieces(pieces: Iterator[Any], file: BinaryIO) -> None:
    while True:
        before = file.tell()
        try:
            piece = next(pieces)
        except StopIteration as end:
            write_result(end.value, file, file.closed or file.tell() > 0)
            return
        if is_data(piece):
            file.write(sized(piece)[0])
        # The items of map(file.write, rows) are counts.
        elif piece is not None and not (isinstance(piece, int) and piece == file.tell() - before):
            raise TypeError(f"the snapshot function yielded an object of type {type(piece).__name__}, not bytes")
