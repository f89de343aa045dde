"""Sessions of a release share an offsets group with today's. Each runs in a process of its own."""

import json
import os
import subprocess
import sys
from pathlib import Path

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until

HERE = Path(__file__).resolve().parent
QUEUE = HERE / "programs/0.2.0/work_queue.py"


class SessionsTest(ReleaseCase):
    def setUp(self):
        super().setUp()
        release = Path(self.release("0.2.0")).parent
        self.today = dict(os.environ)
        self.old = {**self.today, "PYTHONPATH": str(release / "python"),
                    "SLUICE_LIBRARY": str(release / "libsluice.so.0")}
        self.address = self.cluster_of(TODAY, size=1, groups=5, fsync="never").addresses()[0]
        self.job_count = 0

    def python(self, version, script, *arguments, stdin=""):
        return subprocess.run([sys.executable, script, self.address, *arguments], env=version, input=stdin, text=True,
                              stdout=subprocess.PIPE, check=True, timeout=seconds(90), preexec_fn=die_with_parent).stdout

    def put(self, version, count):
        jobs = range(self.job_count, self.job_count + count)
        self.python(version, QUEUE, "put", stdin="".join(f"{job}\n" for job in jobs))
        self.job_count += count

    def offsets(self, version, *names):
        return json.loads(self.python(version, HERE / "session_user.py", "offsets", *names))

    def test_workers_of_0_2_0_and_of_today_take_over_from_each_other(self):
        outputs = []

        def done(*files):
            return [int(line[5:]) for file in files for line in file.read_text().split("\n")[:-1]]

        def join(version):
            """A new worker, once it has got a log from the others."""
            outputs.append(Path(self.directory, f"worker{len(outputs)}"))
            with outputs[-1].open("w") as output:
                worker = subprocess.Popen([sys.executable, QUEUE, self.address, "work"], env=version, stdout=output,
                                          preexec_fn=die_with_parent)
            self.addCleanup(worker.wait)
            self.addCleanup(worker.kill)
            wait_until(lambda: self.put(version, 40) or done(outputs[-1]), "the new worker has done a job", 60)
            return worker

        last = join(self.old)
        # The last one is the release's package on today's library.
        for version in self.today, self.old, {**self.today, "PYTHONPATH": self.old["PYTHONPATH"]}:
            former, last = last, join(version)
            former.kill()
            self.put(version, 1000)
            wait_until(lambda: set(done(*outputs)) == set(range(self.job_count)), "all jobs are done", 60)
        # A worker that did not get the offsets would repeat 1,000 jobs or more.
        self.assertLess(len(done(*outputs)) - self.job_count, 1000, "a new owner begins at the stored offset")

    def test_0_2_0_and_today_read_each_others_checkpoints(self):
        self.put(self.today, 100)
        names = []
        for group, version in enumerate((self.old, self.today, self.old)):
            names.append(f"consumer {group}")
            before = self.offsets(version, *names[:-1])
            self.python(version, HERE / "session_user.py", "commit", names[-1], str(group))
            after = self.offsets(version, *names)
            self.assertGreater(after[names[-1]][str(group)], 1)
            self.assertEqual({name: after[name] for name in before}, before)
            self.assertEqual(self.offsets(self.today if version is self.old else self.old, *names), after)

    def test_a_cluster_of_0_2_0_gets_a_default_offsets_group_only_after_the_upgrade(self):
        old, on = self.release("0.2.0"), ("--cluster-id", "demo")
        cluster = self.cluster_of(old, size=1)
        self.command(old, cluster, "append", *on, stdin="job\n")
        self.command(TODAY, cluster, "read", "--consumer", "mail", *on, status=1)
        self.change_program(cluster, cluster.nodes[1], TODAY, [0])
        self.assertIn("sluice upgrade", self.command(TODAY, cluster, "read", "--consumer", "mail", *on, status=1).stderr)
        self.command(TODAY, cluster, "upgrade", *on)
        self.assertEqual([self.command(TODAY, cluster, "read", "--consumer", "mail", *on).stdout for _ in range(2)],
                         ["job\n", ""])
