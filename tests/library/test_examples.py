"""The examples, while their processes and the nodes are killed. SLUICE_JOBS: jobs for each fault."""

import os
import runpy
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import sluice
from harness.case import ProcessTest
from harness.env import die_with_parent, free_port, wait_until
from sluice._convert import atomic_batch

EXAMPLES = Path(__file__).resolve().parents[2] / "engine/examples"
JOBS = int(os.environ.get("SLUICE_JOBS", "4000"))
QUEUES = [[os.environ["SLUICE_WORK_QUEUE"]], [sys.executable, EXAMPLES / "work_queue.py"]]


class ExamplesTest(ProcessTest):
    def spawn(self, *command: object, stdout: Any = subprocess.PIPE, stderr: Any = None) -> Any:
        process = self.enterContext(subprocess.Popen([*map(str, command)], stdin=subprocess.PIPE, stdout=stdout,
                                                     stderr=stderr, text=True, preexec_fn=die_with_parent))
        self.addCleanup(process.kill)
        return process

    def test_they_are_short(self) -> None:
        for name, most in [("map.cc", 50), ("map.py", 50), ("work_queue.cc", 100), ("work_queue.py", 100), ("wal.py", 25),
                           ("tenants.py", 63)]:
            self.assertLessEqual(len((EXAMPLES / name).read_bytes().splitlines()), most, name)

    def test_the_queue_loses_no_job(self) -> None:
        cluster = self.cluster(groups=5)
        address = cluster.addresses()[0]
        session = self.enterContext(sluice.Session(cluster.addresses(), offsets_group=4, timeout=60))
        outputs = [Path(self.directory, f"worker{i}") for i in range(4)]
        producers = [self.spawn(*queue, address, "put") for queue in QUEUES]
        count = 0

        def worker(i: int) -> Any:
            return self.spawn(*QUEUES[i % 2], address, "work", stdout=self.enterContext(outputs[i].open("w")))

        def done(*files: Path) -> list[int]:
            return [int(line[5:]) for file in files if file.exists() for line in file.read_text().split("\n")[:-1]]

        def put(jobs: int = JOBS) -> None:
            nonlocal count
            for job in range(count, count + jobs):
                producers[job % 2].stdin.write(f"{job}\n")
            count += jobs
            for producer in producers:
                producer.stdin.flush()

        def all_done() -> None:
            wait_until(lambda: len(set(done(*outputs))) == count, "all jobs are done", 120, 0.2)

        def takes_part(i: int) -> None:
            before = len(done(outputs[i]))
            wait_until(lambda: put(40) or len(done(outputs[i])) > before + 100, f"worker {i} works", 120, 0.05)

        workers = [worker(i) for i in range(3)]
        for i in range(3):
            takes_part(i)
        all_done()
        for group, fault in (4, workers[0].kill), (0, lambda: workers[1].send_signal(signal.SIGSTOP)):
            leader = cluster.nodes[cluster.wait_for_leader(group)]
            before = len(done(*outputs))
            put()
            wait_until(lambda: len(done(*outputs)) > before, "the work has begun", 60, 0.001)
            leader.kill()
            fault()
            put()
            all_done()
            leader.start()
        workers[1].send_signal(signal.SIGCONT)
        worker(3)
        takes_part(1)
        takes_part(3)
        for producer in producers:
            producer.communicate()
            self.assertEqual(producer.returncode, 0)
        all_done()
        self.assertLess(len(done(*outputs)) - count, 2000, "a take-over repeats only batches without a commit")
        for group in range(4):
            jobs, index = [], 0
            while batch := session.read(group, index):
                jobs, index = jobs + [int(entry.data) for entry in batch], batch.offset.next
            for i in range(2):
                self.assertTrue([job for job in jobs if job % 2 == i] == list(range(2 * group + i, count, 8)),
                                f"group {group} has each job of producer {i} once, in order")

    def test_the_store_recovers_from_its_wal_and_fences_the_old_primary(self) -> None:
        address = self.cluster(1).addresses()[0]

        def start() -> Any:
            return self.spawn(sys.executable, EXAMPLES / "wal.py", address, stderr=subprocess.PIPE)

        def ask(store: Any, line: str) -> str:
            print(line, file=store.stdin, flush=True)
            return str(store.stdout.readline())

        old = start()
        self.assertEqual([ask(old, line) for line in ("a=1", "b=x=y", "a=2", "c")], ["a=1\n", "b=x=y\n", "a=2\n", "c=\n"])
        for stale in "a", "a=stale":
            new = start()
            self.assertEqual(ask(new, "b"), "b=x=y\n")
            self.assertEqual(ask(old, stale), "")
            self.assertIn("Fenced", old.stderr.read())
            old = new
        old.kill()
        self.assertEqual(start().communicate("a\n"), ("a=2\n", ""))

    def test_the_store_the_queues_and_the_map_unpack_atomic_appends(self) -> None:
        address = self.cluster(1, groups=5).addresses()[0]
        session = self.enterContext(sluice.Session(address, timeout=60))
        session.writer(session.open_group("store-wal")).append_atomic(["from=70", "to=130"])
        store = self.spawn(sys.executable, EXAMPLES / "wal.py", address)
        self.assertEqual(store.communicate("from\nto\n")[0], "from=70\nto=130\n")
        for number, queue in enumerate(QUEUES):
            session.append_atomic(0, [f"a{number}", f"b{number}"])
            worker = self.spawn(*queue, address, "work")
            self.assertIn(f"done a{number}\n", worker.stdout)
            self.assertEqual(worker.stdout.readline(), f"done b{number}\n")
            worker.kill()
        machine = runpy.run_path(str(EXAMPLES / "map.py"))["Map"]()
        machine.apply(next(session.replay("store-wal")))
        self.assertIn("another encoding", machine.apply(sluice.Entry(1, b"a=1,b=2", records=2)))
        self.assertEqual(machine.values, {"from": "70", "to": "130"})

    def test_sqlite_applies_an_atomic_append_whole_or_not_at_all(self) -> None:
        database = runpy.run_path(str(EXAMPLES / "replicated_sqlite.py"))["Database"](Path(self.directory, "sqlite"))
        self.addCleanup(database.writer.close)
        self.addCleanup(database.reader.close)
        database.open()
        appends = [["CREATE TABLE t (n UNIQUE)", "INSERT INTO t VALUES (1)"], ["INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (1)"],
                   ["INSERT INTO t VALUES (3)", "INSERT OR ROLLBACK INTO t VALUES (1)"], ["INSERT INTO t VALUES (4)"]]
        entries = [sluice.Entry(10 * i, atomic_batch(each)[0], records=len(each)) for i, each in enumerate(appends)]
        replies = database.apply_batch(entries, sluice.Position(30, 1, 1))
        self.assertEqual(["error" in reply for reply in replies], [False, True, True, False])
        self.assertEqual(database.query("SELECT n FROM t ORDER BY n"), '{"rows": [[1], [4]]}')

    def test_the_python_map_loses_no_write(self) -> None:
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]

        def start(i: int) -> Any:
            return self.spawn(sys.executable, EXAMPLES / "map.py", i + 1, f"{self.directory}/{i}", *addresses)

        def ask(node: Any, line: str) -> str:
            print(line, file=node.stdin, flush=True)
            return str(node.stdout.readline())

        nodes, acknowledged = [start(i) for i in range(3)], []
        for victim in range(3):
            for node in nodes:
                wait_until(lambda: ask(node, "up=").startswith("was"), "the node serves", 120)
            writer, keys = nodes[victim - 1], range(100 * victim, 100 * victim + 100)
            print(*(f"{key}=v{key}" for key in keys), sep="\n", file=writer.stdin, flush=True)
            for key in keys:
                if (answer := writer.stdout.readline()).startswith("was"):
                    self.assertEqual(answer, "was \n", "it is applied once")
                    acknowledged.append(key)
                if key % 100 == 20:
                    nodes[victim].kill()
            nodes[victim].wait()
            nodes[victim] = start(victim)
        self.assertGreater(len(acknowledged), 290)
        wait_until(lambda: ask(nodes[2], "up") == "is \n", "the node serves", 120)
        for key in acknowledged:
            self.assertEqual(ask(nodes[key % 3], str(key)), f"is v{key}\n")
