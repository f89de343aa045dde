"""No wait of the Python package is endless: not in a callback, not after Ctrl-C, and not under gevent."""

import asyncio
import concurrent.futures
import queue
import signal
import subprocess
import sys
import threading

import sluice
import sluice.aio
from harness.case import ProcessTest
from harness.env import die_with_parent, free_port
from test_hooks import NODE, rows_with

WAITS = [lambda future: future.result(), lambda future: future.exception(), lambda future: future.result(60),
         lambda future: concurrent.futures.wait([future]),
         lambda future: list(concurrent.futures.as_completed([future]))]

PRELUDE = f"""
import sys, threading, time, sluice, sluice.aio, asyncio
address, directory = sys.argv[1:]
def start_node():
    return sluice.Node(directory, listen=address, peers={{1: address}}, **{NODE})
class Count(sluice.StateMachine):
    count = 0
    def apply(self, entry):
        self.count += 1
        if entry.data == b"stuck":
            stuck.set()
            while True: time.sleep(0.001)
        return str(self.count)
    def freeze(self): return str(self.count)
    def restore(self, snapshot, position): self.count = int(snapshot.read())
stuck = threading.Event()
"""

# Each program prints a line before it closes something that cannot finish.
CLOSERS = ["""
with sluice.Session(address, timeout=600) as session:
    session.submit(0, "x")
    print(flush=True)
""", """
import atexit
session = sluice.Session(address, timeout=600)
session.submit(0, "x")
atexit.register(print, flush=True)
""", """
async def main():
    async with sluice.aio.Session(address, timeout=600) as session:
        session.submit(0, "x")
        print(flush=True)
asyncio.run(main())
""", """
with start_node() as node:
    node.replicate(0, Count(), timeout=60).submit("stuck")
    stuck.wait()
    print(flush=True)
"""]

# Each program leaves close() without Ctrl-C, and then ends. Its node starts only afterwards.
LEAVERS = ["""
async def main():
    session = sluice.aio.Session(address, timeout=600)
    session.submit(0, "x")
    closing = asyncio.create_task(session.close())
    await asyncio.sleep(0)
    closing.cancel()
asyncio.run(main())
print(flush=True)
""", """
import signal
session = sluice.Session(address, timeout=600)
session.submit(0, "x")
signal.signal(signal.SIGALRM, lambda *_: sys.exit())
signal.setitimer(signal.ITIMER_REAL, 0.2)
try:
    session.close()
finally:
    print(flush=True)
"""]

# The session opens behind the finalizers of weakref, and closes when no other thread can run any more.
LATE_CLOSER = """
import atexit, builtins
class Owner:
    def __init__(self): self.session = sluice.Session(address)
    def __del__(self): self.session.close()
atexit.register(lambda: setattr(builtins, "owner", Owner()))
first = sluice.Session(address)
"""

# The start blocks in C, as a long recovery does, until the program has got its KeyboardInterrupt.
STARTER = """
import ctypes
libc, mutex, start = ctypes.CDLL(None), ctypes.create_string_buffer(64), sluice._abi.lib.sluice_node_start
def slow_start(*arguments):
    sluice._abi.lib.sluice_node_start = start
    print(flush=True)
    libc.pthread_mutex_lock(mutex)
    return start(*arguments)
libc.pthread_mutex_lock(mutex)
sluice._abi.lib.sluice_node_start = slow_start
try:
    start_node()
except KeyboardInterrupt:
    libc.pthread_mutex_unlock(mutex)
    with start_node() as node:
        print(node.replicate(0, Count(), timeout=60).propose("x").data.decode())
"""

PATCH = "import gevent.monkey; gevent.monkey.patch_all()\n"
GREENLETS = """
import os, signal
with start_node() as node, sluice.Session(address, offsets_group=2, timeout=60) as session:
    waiting = gevent.spawn(session.consumer(0, "mail").next)
    appends = [gevent.spawn(session.append, 0, "x") for _ in range(20)]
    assert len({append.get() for append in appends}) == 20
    assert waiting.get().entries[0].data == b"x"
    replica = node.replicate(1, Count(), timeout=60)
    assert replica.propose("x").data == b"1"
    assert replica.snapshot() and replica.read(lambda machine: machine.count) == 1
    try:
        session.submit(0, "x").add_done_callback(lambda _: signal.raise_signal(signal.SIGINT))
        gevent.sleep(30)
        sys.exit("Ctrl-C in the greenlet of the callbacks was lost")
    except KeyboardInterrupt:
        assert session.append(0, "x")
    if os.fork() == 0:
        os._exit(not sluice.Session(address, timeout=60).append(0, "child"))
    assert os.waitpid(-1, 0)[1] == 0
lost = sluice.Session(address, timeout=5)  # the end of the program waits for it
lost.submit(0, "x")
with gevent.Timeout(0.01, False):
    lost.close()
    sys.exit("close() did not wait")
"""


def raises_runtime_error(function, *arguments):
    try:
        function(*arguments)
    except RuntimeError as error:
        return "cannot wait" in str(error)
    return False


class WaitsTest(ProcessTest):
    def spawn(self, python, program):
        def prepare():
            die_with_parent()
            signal.signal(signal.SIGINT, signal.SIG_DFL)  # a shell ignores it in background jobs

        port = free_port()
        process = self.enterContext(subprocess.Popen(
            [python, "-c", program, f"127.0.0.1:{port}", f"{self.directory}/{port}"], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=prepare))
        self.addCleanup(process.kill)
        return process

    def test_a_wait_that_needs_its_own_thread_raises(self):
        address = f"127.0.0.1:{free_port()}"
        node = self.enterContext(sluice.Node(self.directory + "/node", listen=address, peers={1: address}, **NODE))
        session = self.enterContext(sluice.Session(address, timeout=60))
        may_apply, results = threading.Event(), queue.Queue()
        self.addCleanup(may_apply.set)
        replica = node.replicate(1, rows_with(apply=lambda *_: may_apply.wait() and "done"), timeout=60)

        def refusals(submit):
            return [raises_runtime_error(wait, submit("x")) for wait in WAITS] + [
                raises_runtime_error(asyncio.run, sluice.aio.Replica(replica).propose("x"))]

        def callback(done):
            results.put((done.result().data, refusals(lambda data: session.submit(0, data))))

        replica.submit("x").add_done_callback(callback)
        may_apply.set()
        self.assertEqual(results.get(timeout=60), (b"done", [True] * 6))
        self.assertEqual(replica.read(lambda _: refusals(replica.submit)), [True] * 6)
        self.assertGreater(replica.read(lambda _: session.submit(0, "x").result()), 5, "another thread answers this")

    def test_ctrl_c_ends_the_start_of_a_node_and_frees_its_directory(self):
        process = self.spawn(sys.executable, PRELUDE + STARTER)
        self.assertEqual(process.stdout.readline(), "\n")
        process.send_signal(signal.SIGINT)
        output, errors = process.communicate(timeout=60)
        self.assertEqual((process.returncode, output), (0, "1\n"), errors)

    def test_ctrl_c_ends_close(self):
        processes = [self.spawn(sys.executable, PRELUDE + program) for program in CLOSERS]
        for process, program in zip(processes, CLOSERS):
            self.assertEqual(process.stdout.readline(), "\n", program)
            for _ in range(100):  # a signal may come before close() has begun
                process.send_signal(signal.SIGINT)
                try:
                    process.wait(0.3)
                    break
                except subprocess.TimeoutExpired:
                    pass
            self.assertIsNotNone(process.poll(), program)
            errors = process.stderr.read()
            self.assertIn(process.returncode, (0, 1, -signal.SIGINT), errors)
            self.assertIn("KeyboardInterrupt", errors)

    def test_the_end_of_the_program_finishes_a_cancelled_close(self):
        for program in LEAVERS:
            process = self.spawn(sys.executable, PRELUDE + program)
            self.assertEqual(process.stdout.readline(), "\n", program)
            self.assertRaises(subprocess.TimeoutExpired, process.wait, 0.5)
            address, directory = process.args[-2:]
            with sluice.Node(directory, listen=address, peers={1: address}, **NODE):
                self.assertEqual(process.wait(60), 0)
                with sluice.Session(address, timeout=60) as session:
                    self.assertEqual([entry.data for entry in session.read(0)], [b"x"])

    def test_close_returns_in_a_destructor_at_the_end(self):
        self.assertEqual(self.spawn(sys.executable, PRELUDE + LATE_CLOSER).wait(60), 0)

    def test_gevent(self):
        python = next((each for each in (sys.executable, "/usr/bin/python3")
                       if subprocess.run([each, "-c", "import gevent"], capture_output=True).returncode == 0), None)
        self.assertTrue(python, "gevent is missing: run tools/install-deps test")
        for process in [self.spawn(python, start + GREENLETS) for start in (PATCH + PRELUDE, PRELUDE + PATCH)]:
            errors = process.communicate(timeout=100)[1]
            self.assertEqual(process.returncode, 0, errors)
            self.assertNotIn("Traceback", errors)
