"""Clients in threads, which note what they send and see for the checker. Each one stays with its node."""

import itertools
import random
import threading
import time

from checker import History, Sight, Write
from resp import Connection, Refusal

LISTS = "a", "b", "c"
BOTH = "return {redis.call('RPUSH', KEYS[1], ARGV[1]), redis.call('RPUSH', KEYS[2], ARGV[1])}"
# Redis notices a slow script only after each 100,000 instructions of Lua.
SLOW_BOTH = """local function now() local time = redis.call('TIME') return time[1] * 1000 + time[2] / 1000 end
local first, began = redis.call('RPUSH', KEYS[1], ARGV[1]), now()
while now() < began + ARGV[2] do for _ = 1, 100000 do end end
return {first, redis.call('RPUSH', KEYS[2], ARGV[1])}"""
LIBRARY = """#!lua name=history
redis.register_function('both', function(keys, args)
  return {redis.call('RPUSH', keys[1], args[1]), redis.call('RPUSH', keys[2], args[1])} end)"""


class Client(threading.Thread):
    def __init__(self, workload, port, steps, seed):
        super().__init__(daemon=True)
        self.workload, self.history, self.port, self.steps = workload, workload.history, port, steps
        self.random = random.Random(seed)
        self.connection = self.failure = None
        self.tokens = (f"{self.name.removeprefix('Thread-')}.{number}" for number in itertools.count())
        self.served_since = 0.0  # when the last step began that succeeded

    def run(self):
        for number in itertools.count():
            self.label, self.subscribed = f"{self.name}/{number}", False
            try:
                with Connection(self.port, 600) as self.connection:
                    self.connection.ask("HELLO", self.random.choice((2, 3)))
                    while not self.workload.ends.wait(self.workload.pause_s):
                        self.began = time.monotonic()
                        self.random.choice(self.steps)(self)
                        self.served_since = self.began
            except (OSError, Refusal):  # The outcome is unknown.
                pass
            except Exception as error:
                self.failure = error
                raise
            if self.workload.ends.wait(0.05):
                return

    def new_write(self, *keys):
        token = next(self.tokens)
        self.history.writes.append(Write(token, keys, self.label))
        return token

    def saw(self, key, position, token, acknowledges=False):
        self.history.sights.append(Sight(self.began, time.monotonic(), key, position, token, acknowledges))

    def transaction(self, *commands):
        return self.connection.pipeline(["MULTI"], *commands, ["EXEC"])[-1]

    def push(self):
        """Each reply of a pipeline counts, also if the connection ends before the next one."""
        keys = self.random.choices(LISTS, k=self.random.choice((1, 1, 8)))
        commands = [("RPUSH", key, self.new_write(key)) for key in keys]
        self.connection.send(*commands)
        for _, key, token in commands:
            if isinstance(reply := self.connection.receive(), Refusal):
                raise reply
            self.saw(key, reply, token, True)

    def push_both(self):
        keys = self.random.sample(LISTS, 2)
        token = self.new_write(*keys)
        way = self.random.choice((("EVAL", BOTH), ("FCALL", "both"), None))
        positions = self.connection.ask(*way, 2, *keys, token) if way else self.transaction(*(("RPUSH", key, token) for key in keys))
        for key, position in zip(keys, positions, strict=True):
            self.saw(key, position, token, True)

    def push_both_slowly(self):
        """Other clients get BUSY meanwhile, if `busy-reply-threshold` is low."""
        self.rest()
        keys = self.random.sample(LISTS, 2)
        token = self.new_write(*keys)
        for key, position in zip(keys, self.connection.ask("EVAL", SLOW_BOTH, 2, *keys, token, self.random.randrange(20, 100)), strict=True):
            self.saw(key, position, token, True)

    def push_with_large_value(self):
        self.rest()
        key = self.random.choice(LISTS)
        token, value = self.new_write(key), self.random.randbytes(self.random.randrange(300_000, 3_000_000))
        self.saw(key, self.transaction(("SET", "large", value), ("RPUSH", key, token))[1], token, True)

    def rest(self):
        self.workload.ends.wait(self.random.uniform(0.1, 0.6))

    def add_to_stream(self):
        token = self.new_write("stream")
        _, length, _ = self.transaction(("XADD", "stream", "*", "token", token), ("XLEN", "stream"), ("PUBLISH", "news", token))
        self.saw("stream", length, token, True)

    def enqueue(self):
        token = self.new_write("queue")
        self.connection.ask("RPUSH", "queue", token)
        self.saw("queue", None, token, True)

    def read(self):
        key = self.random.choice(LISTS)
        self.saw(key, *self.transaction(("LLEN", key), ("LINDEX", key, -1)))

    def dequeue(self):
        self.saw("done", None, self.connection.ask("BLMOVE", "queue", "done", "LEFT", "RIGHT", 0))

    def wait_for_stream(self):
        reply = self.connection.ask("XREAD", "BLOCK", 0, "STREAMS", "stream", "$")
        for _, (_, token) in dict(reply)["stream"]:
            self.saw("stream", None, token)

    def listen(self):
        """A message is published with its write, so it must not arrive before the write is safe."""
        if not self.subscribed:
            self.subscribed = self.connection.ask("SUBSCRIBE", "news")
        if isinstance(message := self.connection.receive(), Refusal):
            raise message
        self.saw("stream", None, message[2])


WRITER = Client.push, Client.push, Client.push_both, Client.add_to_stream, Client.enqueue, Client.read
HEAVY_WRITER = Client.push_both_slowly, Client.push_both_slowly, Client.push_with_large_value
WAITERS = (Client.dequeue,), (Client.wait_for_stream,), (Client.listen,)


class Workload:
    def __init__(self, ports, dice, pause_s=0.005, heavy=False):
        """Each node gets two writers, a reader that is never behind a write of its own, and a client that blocks.

        With `heavy`, it also gets a client with slow scripts and large values."""
        self.history, self.pause_s, self.ends = History(), pause_s, threading.Event()
        self.clients = [Client(self, port, steps, dice.random()) for port, waiter in zip(ports, itertools.cycle(WAITERS))
                        for steps in (WRITER, WRITER, (Client.read,), waiter)]
        self.clients += [Client(self, port, HEAVY_WRITER, dice.random()) for port in ports if heavy]
        for client in self.clients:
            client.start()

    def is_served(self, ports, since):
        """True if each writer and reader at these ports has had a reply to a request that it sent after `since`."""
        for client in self.clients:
            assert client.failure is None, f"{client.name}: {client.failure!r}"
        return all(client.served_since > since for client in self.clients if client.port in ports and client.steps not in WAITERS)

    def end(self):
        self.ends.set()
        for client in self.clients:
            while client.is_alive():
                if client.connection:
                    client.connection.interrupt()
                client.join(0.05)

    def read_final(self, port):
        """False if the node does not serve now."""
        reads = [("LRANGE", key, 0, -1) for key in (*LISTS, "done", "queue")]
        try:
            with Connection(port) as connection:
                *lists, done, queue, stream = connection.pipeline(["MULTI"], *reads, ("XRANGE", "stream", "-", "+"), ["EXEC"])[-1]
        except (OSError, Refusal):
            return False
        self.history.final = {**dict(zip(LISTS, lists)), "done": done, "queue": done + queue,
                              "stream": [token for _, (_, token) in stream]}
        return True
