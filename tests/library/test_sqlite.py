"""The replicated SQLite of the examples."""

import io
import json
import shutil
import subprocess
import sys
from pathlib import Path

import sluice
from harness.case import ProcessTest
from harness.env import die_with_parent, free_port

EXAMPLE = Path(__file__).resolve().parents[2] / "engine/examples/replicated_sqlite.py"
sys.path.insert(0, str(EXAMPLE.parent))
from replicated_sqlite import Database  # noqa: E402


class SqliteTest(ProcessTest):
    def test_a_kill_and_a_lost_database_lose_and_repeat_nothing(self):
        command = [sys.executable, EXAMPLE, "1", self.directory, f"127.0.0.1:{free_port()}"]

        def start():
            process = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                         text=True, preexec_fn=die_with_parent))
            self.addCleanup(process.kill)
            return process

        def ask(process, *lines, answers=1):
            print(*lines, sep="\n", file=process.stdin, flush=True)
            return [json.loads(process.stdout.readline())["rows"] for _ in range(answers)][-1]

        process = start()
        ask(process, "CREATE TABLE t (n)", *(f"INSERT INTO t VALUES ({n})" for n in range(200)), answers=21)
        for loses_database in False, True:
            process.kill()
            process.wait()
            if loses_database:
                shutil.rmtree(self.directory + "/sqlite")
            process = start()
            rows = ask(process, "SELECT n FROM t")
            self.assertEqual(rows, [[n] for n in range(max(len(rows), 20))])

    def test_a_lost_log_leaves_the_database_alone(self):
        def run(line):
            return subprocess.run([sys.executable, EXAMPLE, "1", self.directory, f"127.0.0.1:{free_port()}"], input=line,
                                  capture_output=True, text=True, timeout=60, preexec_fn=die_with_parent)

        self.assertEqual(run("CREATE TABLE t AS SELECT 7").returncode, 0)
        shutil.rmtree(self.directory + "/log")
        done = run("SELECT * FROM t")
        self.assertEqual(done.returncode, 1)
        self.assertIn("belongs to another cluster", done.stderr)
        self.assertEqual(Database(Path(self.directory, "sqlite")).query("SELECT * FROM t"), '{"rows": [[7]]}')

    def test_the_position_stays_with_its_state(self):
        def apply(database, index, *statements):
            entries = [sluice.Entry(index + i, statement.encode()) for i, statement in enumerate(statements)]
            return list(map(json.loads, database.apply_batch(entries, sluice.Position(index, 1, 2**64 - 1))))

        def state(database):
            return database.open().index, json.loads(database.query("SELECT n FROM t")).get("rows")

        first, second = Database(Path(self.directory, "first")), Database(Path(self.directory, "second"))
        self.assertEqual((state(first), state(second)), ((0, None), (0, None)))
        refused = ["INSERT OR ROLLBACK INTO t VALUES (1, 0)", "INSERT INTO t (n) VALUES (7)", "COMMIT", "VACUUM",
                   "INSERT INTO t VALUES (random(), 0)", "INSERT INTO t VALUES (date('now'), 0)", "nonsense", "\0",
                   "DROP TABLE Sluice_Position", "CREATE TABLE temp.u (n)", "CREATE TEMP VIEW v AS SELECT 1",
                   "PRAGMA query_only = ON", "ATTACH ':memory:' AS other", "DELETE FROM t; DELETE FROM t",
                   "INSERT INTO t SELECT count(*) + 9, 0 FROM sqlite_stmt", "CREATE VIRTUAL TABLE s USING DBSTAT",
                   "INSERT INTO t VALUES (sqlite_compileoption_get(0), 0)"]
        replies = apply(first, 1, "CREATE TABLE t (n UNIQUE, at DEFAULT CURRENT_TIMESTAMP)",
                        "INSERT INTO t VALUES (1, 0)", *refused, "INSERT INTO t VALUES (2, x'ff') RETURNING at")
        self.assertEqual([list(reply) for reply in replies[2:-1]], [["error"]] * len(refused))
        self.assertEqual(replies[-1], {"rows": [["ff"]]})

        write, snapshot = first.freeze(), io.BytesIO()
        apply(first, 30, "DELETE FROM t WHERE n = 1")
        write(snapshot)
        second.restore(io.BytesIO(snapshot.getvalue()), sluice.Position(20, 1, 5))
        self.assertEqual(state(second), (20, [[1], [2]]))

        first.writer.execute("PRAGMA max_page_count = 20")
        self.assertRaisesRegex(Exception, "full", apply, first, 31, "DELETE FROM t",
                               "INSERT INTO t VALUES (3, zeroblob(1000000))")
        self.assertEqual(state(first), (30, [[2]]))
        first.clear()
        self.assertEqual(state(first), (0, None))
