"""The commands of README.md for its demo cluster work as they are printed there."""

import os
import re
import subprocess
import unittest

from harness import page
from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, free_port, seconds


class ReadmeTest(ProcessTest):
    def test_the_first_commands_start_a_cluster_and_append_and_read(self):
        blocks = re.findall(r"^```(\w*)\n(.*?)^```$", page.read("README.md"), re.DOTALL | re.MULTILINE)
        # test_bench_page.py runs the sweep.
        script = "".join(block for language, block in blocks if not language and "--sweep" not in block)
        script, paths = re.subn(r"^export PATH.*\n", "", script, flags=re.MULTILINE)
        self.assertEqual(paths, 1)
        # 127.0.0.1:700$i in the loop, 127.0.0.1:7001 elsewhere.
        ports = [free_port() for _ in range(3)]
        script = script.replace("127.0.0.1:700$i", "127.0.0.1:${ports[i]}")
        script = re.sub(r"127\.0\.0\.1:700([123])",
                        lambda found: f"127.0.0.1:{ports[int(found.group(1)) - 1]}", script)
        script = script.replace("/tmp/sluice-", f"{self.directory}/node-")
        # A new cluster may need longer than usual on a machine that runs other tests.
        script = re.sub(r"sluice (append|config set)\b", r"\g<0> --timeout-ms 45000", script)
        done = subprocess.run(
            ["bash", "-euc", f"ports=(0 {' '.join(map(str, ports))})\nset -m\n"
                             f"trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT\n{script}"],
            env={**os.environ, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"},
            capture_output=True, text=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"(?ms)^hello$.*read back +equal.*^fsync +interval=10ms")
        self.assertEqual([name for name in os.listdir(self.directory) if name.startswith("node-")], [])


if __name__ == "__main__":
    unittest.main()
