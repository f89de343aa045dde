"""The results of a Python state machine's functions are used or refused, and its thread keeps its state."""

import contextvars
import decimal
import functools
import io
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor

import sluice
from harness.case import ProcessTest
from harness.env import free_port, wait_until

NODE = dict(cluster_name="python", node_id=1, groups=12, shards=1, pin=False, segment_bytes=8 << 20, busy_poll_us=0)


class Rows(sluice.StateMachine):
    """`write` gets the file and a copy of the rows."""

    def __init__(self, write=lambda file, rows: file.writelines(rows)):
        self.rows, self.write = [], write

    def apply(self, entry):
        self.rows.append(entry.data)

    def freeze(self):
        return functools.partial(self.write, rows=list(self.rows))

    def restore(self, snapshot, position):
        self.rows = [snapshot.read()]


def rows_with(**methods):
    return type("Changed", (Rows,), methods)()


async def coroutine(*_, **__):
    pass


async def async_generator(*_, **__):
    yield b"ab"


def generator(*_):
    yield b"ab"


def decorated(function):
    return lambda *arguments: function(*arguments)


class HooksTest(ProcessTest):
    def start(self):
        address = self.address = getattr(self, "address", None) or f"127.0.0.1:{free_port()}"
        self.node = self.enterContext(sluice.Node(self.directory + "/node", listen=address, peers={1: address}, **NODE))

    def fill(self, machines):
        """Runs each machine on a group of its own, with the rows "a" and "b"."""
        replicas = [self.node.replicate(group, machine, keep_bytes=1, timeout=60)
                    for group, machine in enumerate(machines)]
        for future in [replica.submit(row) for replica in replicas for row in "ab"]:
            future.result()
        return replicas

    def assert_rows_survive_a_restart(self, count):
        self.node.close()
        self.start()
        replicas = [self.node.replicate(group, Rows(), timeout=60) for group in range(count)]
        self.assertEqual([replica.read(lambda m: b"".join(m.rows)) for replica in replicas], [b"ab"] * count)

    def assert_stops(self, replica, reason):
        self.assertIn(reason, wait_until(lambda: replica.status().problem, "the replica has stopped"))

    def test_a_snapshot_function_may_write_return_or_yield(self):
        def writes_and_yields(file, rows):
            file.writelines(rows[:1])
            yield from rows[1:]

        def returns_from_a_generator(file, rows):
            yield
            return b"".join(rows)

        def closes(file, rows):
            with io.TextIOWrapper(file) as text:
                return text.write(b"".join(rows).decode())

        def returns_its_wrapper(file, rows):
            file.writelines(rows[:1])
            text = io.TextIOWrapper(file)
            text.write(b"".join(rows[1:]).decode())
            return text

        writers = [lambda file, rows: b"".join(rows), lambda file, rows: b"".join(rows).decode(),
                   lambda file, rows: rows, lambda file, rows: (bytearray(row) for row in rows),
                   lambda file, rows: map(file.write, rows), lambda file, rows: [file.write(row) for row in rows],
                   lambda file, rows: sum(map(file.raw.write, rows)),
                   writes_and_yields, returns_from_a_generator, closes, returns_its_wrapper]
        self.start()
        with self.assertNoLogs("sluice", "WARNING"):
            for replica in self.fill(map(Rows, writers)):
                replica.snapshot()
        self.assert_rows_survive_a_restart(len(writers))

    def test_other_results_fail_the_snapshot_and_keep_the_log(self):
        def yields_and_returns(file, rows):
            yield b"header"
            return "a digest"

        writers = [coroutine, async_generator, lambda file, rows: {"rows": rows}, lambda file, rows: iter([rows]),
                   lambda file, rows: io.BytesIO(b"ab"), lambda file, rows: lambda: rows, yields_and_returns,
                   lambda file, rows: None, lambda file, rows: file.writelines(rows) or "a checksum",
                   lambda file, rows: file.raw.write(b"ab") and ("sha256", b"1234")]
        self.start()
        with self.assertLogs("sluice", "ERROR") as logs:
            with ThreadPoolExecutor(len(writers)) as pool:  # the pause after a failed snapshot doubles
                for attempt in [pool.submit(replica.snapshot) for replica in self.fill(map(Rows, writers))]:
                    self.assertRaises(sluice.Error, attempt.result)
            self.assert_rows_survive_a_restart(len(writers))
        self.assertIn("TypeError: the snapshot function returned an object of type coroutine", "".join(logs.output))
        self.assertIn("returned data after it wrote", "".join(logs.output))
        self.assertIn("neither written nor returned", "".join(logs.output))

    def test_a_snapshot_that_the_close_interrupts_is_no_failure(self):
        has_begun, errors = threading.Event(), []

        def writes_until_refused(file, rows):
            has_begun.set()
            try:
                wait_until(lambda: file.write(b"a") and file.flush(), "a write is refused", 60)
            except sluice.Error as error:
                errors.append(error)
                raise

        self.start()
        with self.assertNoLogs("sluice", "ERROR"), ThreadPoolExecutor() as pool:
            pool.submit(self.fill([Rows(writes_until_refused)])[0].snapshot)
            wait_until(has_begun.is_set, "the snapshot has begun", 60)
            self.node.close()
        self.assertEqual(len(errors), 1)
        self.assert_rows_survive_a_restart(1)

    def test_an_empty_state_is_written_or_returned(self):
        writers = [lambda file, rows: file.write(b""), lambda file, rows: file.writelines([]), lambda file, rows: b"",
                   lambda file, rows: iter([])]
        self.start()
        with self.assertNoLogs("sluice", "WARNING"):
            for replica in self.fill(map(Rows, writers)):
                replica.snapshot()

    def test_a_restore_that_returns_the_state_stops_the_replica_and_keeps_the_snapshot(self):
        restores = [lambda _, snapshot, position: [snapshot.read()], lambda _, snapshot, position: len(snapshot.read())]
        self.start()
        for replica in self.fill(Rows() for _ in restores):
            replica.snapshot()
            replica.close()
        with self.assertLogs("sluice", "ERROR"):
            for group, restore in enumerate(restores):
                self.assert_stops(self.node.replicate(group, rows_with(restore=restore)), "return None")
        self.assert_rows_survive_a_restart(len(restores))

    def test_a_method_that_would_not_run_is_refused(self):
        self.start()
        optional = "on_role", "save_log_id", "load_log_id", "snapshot_digest", "on_active_version", "on_replica_stopped"
        for name in optional:
            for other in lambda self, one, two, three: None, "an attribute":
                self.assertRaisesRegex(TypeError, name, self.node.replicate, 0, rows_with(**{name: other}))
        for name in "apply", "apply_batch", "freeze", "restore", "open", "clear", *optional:
            for method in [coroutine, async_generator] + [generator] * (name != "apply_batch"):
                self.assertRaisesRegex(TypeError, name, self.node.replicate, 0, rows_with(**{name: method}))
        self.assertEqual(self.node.replicate(0, rows_with(apply_batch=generator), timeout=60).propose("x").data, b"ab")

    def test_a_decorated_one_stops_the_replica(self):
        self.start()
        restores = [decorated(coroutine), decorated(async_generator), decorated(generator), lambda *_: Rows()]
        for replica in self.fill(Rows() for _ in restores):
            replica.snapshot()
            replica.close()
        cases = [("restore", {"restore": restore}) for restore in restores]
        cases += [(name, {name: decorated(coroutine)}) for name in ("open", "freeze", "load_log_id", "snapshot_digest")]
        cases += [("clear", {"clear": decorated(coroutine), "open": lambda _: sluice.Position(1, 1, 1)})]
        with self.assertLogs("sluice", "ERROR"):
            replicas = [self.node.replicate(group, rows_with(**methods)) for group, (_, methods) in enumerate(cases)]
            for replica, (name, _) in zip(replicas, cases):
                self.assert_stops(replica, f"TypeError: {name}() returned")
            replica = self.node.replicate(len(cases), rows_with(apply_batch=lambda *_: "x"), timeout=60)
            self.assertRaises(sluice.Error, replica.propose, "x")
            self.assert_stops(replica, "a list of replies")
            self.node.close()

    def test_the_thread_keeps_its_state_until_the_replica_is_closed(self):
        local, variable, alive = threading.local(), contextvars.ContextVar("variable"), weakref.WeakSet()

        def open(_):
            local.value = Rows()
            variable.set(Rows())
            alive.update([local.value, variable.get()])
            decimal.getcontext().prec = 4
            return sluice.Position()

        def describe(*_):
            return f"{local.value in alive} {variable.get() in alive} {decimal.Decimal(1) / 3}"

        self.start()
        for _ in range(2):
            replica = self.node.replicate(0, rows_with(open=open, apply=describe), timeout=60)
            self.assertEqual(replica.propose("x").data, b"True True 0.3333")
            self.assertEqual(replica.read(describe), "True True 0.3333")
            replica.close()
            self.assertEqual(len(alive), 0)
