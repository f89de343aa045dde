"""The set `headline` of perf/compare. These tests need no Apache Kafka."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from harness.env import seconds

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "perf"))
from comparison import apache_kafka, kafka, pairs_report, rows, threads  # noqa: E402

# It stands for `sluice bench`, and reports the duration that it was asked for as its rate.
BENCH = """#!{python}
import json, sys
duration, = (float(word.split("=")[1]) for word in sys.argv if word.startswith("--seconds="))
print(json.dumps(dict(entries_per_s=duration, bytes_per_s=1, latency_ms=dict(p99=1), verified=True, options=dict(fsync="always"), tmpfs=False)))
"""


class HeadlineTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def compare(self, *options):
        return subprocess.run([sys.executable, ROOT / "perf/compare", "--no-build", "--rounds=1", f"--data-dir={self.directory}",
                               f"--memory-dir={self.directory}", f"--name={self.directory}/results", *options],
                              capture_output=True, text=True, timeout=seconds(60))

    def test_a_directory_without_kafka_is_refused(self):
        done = self.compare("--row=headline", f"--kafka={self.directory}")
        self.assertEqual(done.returncode, 2)
        self.assertIn("is no installation of Apache Kafka: it lacks bin/kafka-server-start.sh", done.stderr)

    def test_without_an_installation_the_runs_of_kafka_are_left_out(self):
        done = self.compare("--row=headline-kafka", "--run=kafka-flush")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("left out: the runs of Apache Kafka", done.stderr)
        self.assertIn("not measured", done.stdout)

    def test_a_measurement_lasts_at_least_30_seconds(self):
        program = self.directory / "sluice"
        program.write_text(BENCH.format(python=sys.executable))
        program.chmod(0o755)
        for asked, measured in (2, 30), (40, 40):
            done = self.compare("--row=headline-session", f"--sluice={program}", f"--seconds={asked}")
            self.assertIn(f": {measured} entries/s", done.stderr)

    def test_the_version_is_that_of_the_server_jar(self):
        (self.directory / "libs").mkdir()
        for name in "kafka-clients-9.jar", "kafka_2.13-4.3.1-sources.jar", "kafka_2.13-4.3.1.jar":
            (self.directory / "libs" / name).touch()
        self.assertEqual(apache_kafka.version_in(str(self.directory)), "4.3.1")

    def test_a_server_listens_only_on_loopback(self):
        self.assertIn("\nlisteners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2\n",
                      apache_kafka.properties(0, ["127.0.0.1:1"], ["127.0.0.1:2"], self.directory))
        with mock.patch.dict(os.environ, JMX_PORT="9999", KAFKA_DEBUG="y", KAFKA_JMX_OPTS="-Dcom.sun.management.jmxremote"):
            env = apache_kafka.environment(self.directory)
        self.assertFalse({"JMX_PORT", "KAFKA_DEBUG"} & env.keys())
        self.assertRegex(env["KAFKA_JMX_OPTS"], "^(?!.*jmxremote).+")

    def test_the_compilers_of_all_servers_count(self):
        servers = [threads.Times(60, {"C2 CompilerThre/1": 20, "data-plane-kafk/2": 40}), threads.Times(40, {"C1 CompilerThre/3": 5})]
        self.assertEqual(apache_kafka.compiler_share(servers), 0.25)

    def test_a_run_below_the_fixed_rate_has_a_flaw(self):
        for share, unsent, flaws in (0.99, 0, 0), (0.9, 0, 1), (1, 5, 1):
            with mock.patch.object(kafka, "drive", return_value=dict(entries_per_s=share * rows.HEADLINE_FIXED.rate, details=dict(unsent=unsent))):
                result = kafka.drive_headline("", kafka.Brokers([], []), rows.HEADLINE_FIXED, 30, 5, "perf", {})
            self.assertEqual(len(result["flaws"]), flaws)

    def test_the_page_has_the_figures_of_kafka(self):
        record = dict(run=rows.Run(rows.KAFKA_FLUSH, rows.HEADLINE_PEAK).key, round=1, result=dict(entries_per_s=500, version="4.3.1"))
        table = pairs_report.headline_table(rows.ROWS["headline-kafka"], pairs_report.Figures([record]))
        self.assertIn("| Kafka with flush.messages=1 | 65,536 in flight | 500 |", table)
        self.assertIn("version 4.3.1", table)


if __name__ == "__main__":
    unittest.main()
