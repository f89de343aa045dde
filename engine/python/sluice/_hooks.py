"""The results of a state machine's functions. Each one is used, refused, or left out with a warning."""

from __future__ import annotations

import inspect
import io
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator, Iterator
from typing import Any, BinaryIO, TypeVar

from ._convert import sized
from .machine import StateMachine

T = TypeVar("T")
# Such an object runs its code only when it is awaited or iterated.
LAZY = (Coroutine, AsyncGenerator, Generator, map, filter)

Warn = Callable[[str], None]


def check_methods(machine: StateMachine) -> None:
    """Refuses methods that a call would not run. Otherwise restore() would fail only after the log is trimmed."""
    names = ["apply_batch", "freeze", "restore", "open"]
    if getattr(getattr(machine, "apply_batch", None), "__func__", None) is StateMachine.apply_batch:
        names.append("apply")  # another apply_batch() may run it in its own way
    for name in names:
        method = getattr(machine, name, None)
        if inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method):
            raise TypeError(f"{name}() of a state machine cannot be async: it runs on a thread without an event loop")
        if inspect.isgeneratorfunction(method) and name != "apply_batch":
            raise TypeError(f"{name}() of a state machine cannot yield: it must do its work before it returns")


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


def call_optional(machine: StateMachine, name: str, warn: Warn, *arguments: object) -> Any:
    """Calls a method that a machine may lack. A class that is older than the name may use it for something else."""
    method = getattr(machine, name, None)
    if method is None:
        return None
    if not takes(method, len(arguments)):
        warn(f"{name} is not called: it is no method with {len(arguments)} argument(s), as that of StateMachine is")
        return None
    result = method(*arguments)
    if not isinstance(result, LAZY):
        return result
    if isinstance(result, Coroutine):
        result.close()
    warn(f"{name}() does not run: it must do its work before it returns, without async or yield")
    return None


def optional_data(name: str, result: Any, warn: Warn) -> bytes | None:
    if result is None:
        return None
    if is_data(result):
        return sized(result)[0]
    warn(f"{name} returned an object of type {type(result).__name__}, which is not used: it is neither bytes nor str")
    return None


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
    """Writes what a snapshot function has returned, unless it has written to its file itself.

    Returns True if data is left out for that reason. It is a note such as a checksum, or by mistake the rest of the snapshot.
    """
    name, expected = "the snapshot function", "write to its file, or return or yield bytes, without async"
    if isinstance(result, (Coroutine, AsyncGenerator)):
        raise refusal(name, result, expected)
    if isinstance(result, io.TextIOWrapper) and result.buffer is file:
        return False
    if isinstance(result, Iterator) and not isinstance(result, io.IOBase):
        write_pieces(result, file)
        return False
    if has_written:
        pieces = result if isinstance(result, (list, tuple)) else [result]
        return any(sized(piece)[0] for piece in pieces if is_data(piece))
    if is_data(result):
        file.write(data_of(name, result, expected))
    elif isinstance(result, (list, tuple)):
        write_pieces(iter(result), file)
    elif not (result is None or result is file or isinstance(result, bool) or result == 0):
        raise refusal(name, result, expected)
    return False


def write_pieces(pieces: Iterator[Any], file: BinaryIO) -> None:
    while True:
        before = file.tell()
        try:
            piece = next(pieces)
        except StopIteration as end:
            if write_result(end.value, file, file.closed or file.tell() > 0):
                raise TypeError("the snapshot function returned data after it wrote or yielded some: "
                                "it must write, yield or return all of it") from None
            return
        if is_data(piece):
            file.write(sized(piece)[0])
        # The items of map(file.write, rows) are counts.
        elif piece is not None and not (isinstance(piece, int) and piece == file.tell() - before):
            raise TypeError(f"the snapshot function yielded an object of type {type(piece).__name__}, not bytes")
