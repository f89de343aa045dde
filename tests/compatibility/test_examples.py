"""The examples of the last release, unchanged, on today's library. SLUICE_BUILD is the build directory."""

import os
import subprocess
import sys

from releases import COMMITS, HERE, LAST, ReleaseCase, die_with_parent, seconds  # first: it finds the harness
from harness.env import free_port


class ExamplesTest(ReleaseCase):
    def setUp(self):
        super().setUp()
        self.require_history(LAST)
        self.sh("git", "-C", HERE.parents[1], "archive", "--output", f"{self.directory}/examples.tar", f"{COMMITS[LAST]}:engine/examples")
        self.sh("tar", "-xf", "examples.tar")
        self.address = self.cluster(1, groups=5).addresses()[0]

    def sh(self, *command, stdin="", status=0):
        done = subprocess.run([*map(str, command)], cwd=self.directory, input=stdin, text=True, capture_output=True,
                              timeout=seconds(500), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, status, f"{command}: {done.stdout}{done.stderr}")
        return done

    def run_map(self, *program):
        node = (*program, 1, "data", f"127.0.0.1:{free_port()}")
        self.assertEqual(self.sh(*node, stdin="a=1\na=2\na\n").stdout, "was \nwas 1\nis 2\n")
        self.assertEqual(self.sh(*node, stdin="a\n").stdout, "is 2\n", "after a restart")

    def run_queue(self, *program):
        self.sh(*program, self.address, "put", stdin="".join(f"{job}\n" for job in range(20)))
        with subprocess.Popen([*program, self.address, "work"], cwd=self.directory, stdout=subprocess.PIPE, text=True,
                              preexec_fn=die_with_parent) as worker:
            done = [worker.stdout.readline() for _ in range(20)]
            worker.kill()
        self.assertCountEqual(done, [f"done {job}\n" for job in range(20)])

    def test_c_and_cpp(self):
        self.sh("cmake", "--install", os.environ["SLUICE_BUILD"], "--prefix", "prefix")
        self.sh("cmake", "-S", ".", "-B", "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={self.directory}/prefix")
        self.sh("cmake", "--build", "build", "-j2")
        self.run_map("build/map")
        self.run_queue("build/work_queue")
        self.assertEqual(self.sh("build/hello", self.address).stdout, "hello\n")
        simulated = self.sh("build/simulation", status=1)
        self.assertIn("fails:", simulated.stdout + simulated.stderr)
        node = "build/table", "table", "table-data", f"127.0.0.1:{free_port()}"
        self.assertRegex(self.sh(*node, stdin="a=1\nb=2\na=3\ncompact\nb=\nc=4\n").stdout, r"^(ok\n){3}\d+ bytes\n(ok\n){2}$")
        self.assertEqual(self.sh(*node, stdin="print\n").stdout, "a=3 c=4 \n", "after a restart")

    def test_python(self):
        self.run_map(sys.executable, "map.py")
        self.run_queue(sys.executable, "work_queue.py")
        for line in "colour=red\n", "colour\n":
            self.assertEqual(self.sh(sys.executable, "wal.py", self.address, stdin=line).stdout, "colour=red\n")
        node = sys.executable, "replicated_sqlite.py", 1, "sqlite-data", f"127.0.0.1:{free_port()}"
        self.sh(*node, stdin="CREATE TABLE users (name TEXT)\nINSERT INTO users VALUES ('ada')\n")
        self.assertEqual(self.sh(*node, stdin="SELECT * FROM users\n").stdout, '{"rows": [["ada"]]}\n')
