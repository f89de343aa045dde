"""A proxy on loopback that makes a node seem farther away."""

import asyncio
import contextlib
import threading
from collections.abc import Callable, Iterator

PIECES_MAX = 64


async def carry(source: asyncio.StreamReader, target: asyncio.StreamWriter, delay_s: float,
                watch: Callable[[bytes], None] = lambda _: None) -> None:
    loop = asyncio.get_running_loop()
    pieces: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(PIECES_MAX)

    async def receive() -> None:
        with contextlib.suppress(OSError):
            while piece := await source.read(1 << 20):
                watch(piece)
                await pieces.put((loop.time() + delay_s, piece))
        await pieces.put((0, b""))

    receiving = asyncio.create_task(receive())
    with contextlib.closing(target), contextlib.suppress(OSError):
        while (due := await pieces.get())[1]:
            await asyncio.sleep(due[0] - loop.time())
            target.write(due[1])
            await target.drain()
    receiving.cancel()


@contextlib.contextmanager
def away(address: str, round_trip_ms: float, watch: Callable[[bytes], None] = lambda _: None) -> Iterator[str]:
    """Yields the address of the proxy. `watch` sees each piece of the requests."""
    host, _, port = address.rpartition(":")

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.CancelledError):
            answers, requests = await asyncio.open_connection(host, int(port))
            await asyncio.gather(carry(reader, requests, round_trip_ms / 2000, watch), carry(answers, writer, round_trip_ms / 2000))

    with asyncio.Runner() as runner:
        loop = runner.get_loop()
        with contextlib.closing(runner.run(asyncio.start_server(connect, host, 0))) as server:
            thread = threading.Thread(target=loop.run_forever)
            thread.start()
            try:
                yield f"{host}:{server.sockets[0].getsockname()[1]}"
            finally:
                loop.call_soon_threadsafe(loop.stop)
                thread.join()
