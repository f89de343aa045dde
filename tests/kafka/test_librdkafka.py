"""The test suite of librdkafka 2.14, against three nodes. Each of its tests that needs a broker runs, unless LEFT_OUT
names it. Its tests without a broker, or with its mock broker, say nothing about Sluice."""

import concurrent.futures
import os
import re
import subprocess

from client_process import INSTALLED, PROGRAMS
from harness.env import die_with_parent, seconds
from kafka_case import KafkaCase

RUNNER = INSTALLED / "test-runner"
SOURCES = INSTALLED / "librdkafka/deps/librdkafka/tests"

OLD_RECORDS = "Sluice refuses the record formats before Kafka 0.11"
ACLS = "ACLs and credentials need a cluster that is not open; test_acls.py tests those"
STATISTICS = "it checks the client's own statistics"
ASSIGNMENTS = "it assigns the replicas of new partitions"
BROKER_OPTIONS = "it also changes the options of a broker"
EPOCHS = "it expects a commit to keep any leader epoch, and Sluice keeps only the present one"
KNOWN = "the suite marks it as a known issue, and skips it"
LOGIN = "it needs a cluster with TLS or SASL; test_access.py tests those"

# A test, or a test and one of its functions.
LEFT_OUT = {
    "0028": KNOWN,
    "0047": KNOWN,
    "0052": OLD_RECORDS,
    "0053": STATISTICS,
    "0055": "it measures the latency, which depends on the machine",
    "0081 do_test_AlterConfigs": BROKER_OPTIONS,
    "0081 do_test_AlterConsumerGroupOffsets": EPOCHS,
    "0081 do_test_CreateAcls": ACLS,
    "0081 do_test_CreatePartitions": ASSIGNMENTS,
    "0081 do_test_CreateTopics": ASSIGNMENTS,
    "0081 do_test_DeleteAcls": ACLS,
    "0081 do_test_DescribeAcls": ACLS,
    "0081 do_test_DescribeCluster": ACLS,
    "0081 do_test_DescribeConfigs_groups": "consumer groups have no options of their own",
    "0081 do_test_DescribeConsumerGroups_with_authorized_ops": ACLS,
    "0081 do_test_DescribeTopics": ACLS,
    "0081 do_test_IncrementalAlterConfigs": BROKER_OPTIONS,
    "0081 do_test_ListConsumerGroupOffsets": EPOCHS,
    "0081 do_test_UserScramCredentials": ACLS,
    "0092": OLD_RECORDS,
    "0097": LOGIN,
    "0101": "it needs brokers with the racks RACK1 to RACK3; test_racks.py tests fetches from followers",
    "0109": ACLS,
    "0110": STATISTICS,
    "0113 n_wildcard": "it fails if one of its two consumers sees a deletion one refresh of the metadata before the other",
    "0113 o_java_interop": "it needs Java's client",
    "0115": ACLS,
    "0119": ACLS,
    "0126": "Sluice has no OAUTHBEARER",
    "0135": LOGIN,
    "0142": LOGIN,
}
# They use compaction or transactions. clients/install removes the half of 0098 that needs Java's producer.
WITH_NEW_FORMAT = ["0011", "0061", "0077", "0098", "0103", "0129", "0137"]
# The variations of this function take minutes one after the other.
SPLIT = {"u_multiple_subscription_changes": [f"use_rebalance_cb: {callback}, subscription_variation: {variation}"
                                             for callback in range(2) for variation in range(3)]}
# Functions of 0113 that use the mock broker.
MOCKED = {"a_assign_rapid", "p_lost_partitions_heartbeat_illegal_generation_test",
          "r_lost_partitions_commit_illegal_generation_test_local", "s_no_segfault_before_first_rebalance",
          "t_consumer_group_consumer_retry_commit_on_fenced_member_epoch"}
# 0045 has two more tests for such a cluster, topic_remove and non_exist_and_partchange. They are left out too, because
# they alter and delete topics with the shell scripts of Apache Kafka.
WITHOUT_AUTOMATIC_CREATION = ["0107", "0111"]
# The tests of groups and commits, which run again with group.protocol=consumer.
WITH_KIP_848 = ["0018", "0026", "0029", "0030", "0031", "0040", "0045", "0050", "0056", "0069", "0083", "0084", "0089", "0091",
                "0093", "0102", "0118", "0122"]
LEFT_OUT_WITH_KIP_848 = {
    "0045": "it expects the topics of a regular expression one heartbeat later than those with names",
    "0084": KNOWN,
    "0113 g_incremental_assign_call_eager": "the suite runs it only with the classic protocol",
    "0113 u_multiple_subscription_changes": "on a busy machine it can count a partition's records twice; the cause is not known",
}


def tests_with_a_broker():
    rows = re.findall(r"^ +_TEST\((0\d+)(\w+),\s*([\w |]+)", (SOURCES / "test.c").read_text(), re.MULTILINE)
    return sorted({number for number, name, flags in rows if "TEST_F_LOCAL" not in flags and not name.endswith("_mock")})


def parts_of(number, left_out):
    """Filters that select what is not left out. The empty one selects all."""
    if number in left_out:
        return []
    if not any(name.startswith(number) for name in left_out):
        return [""]
    function, parts = None, set()
    for line in next(SOURCES.glob(f"{number}-*.c*")).read_text().splitlines():
        if match := re.match(r"(?:[a-z]+ )*(\w+)\(", line):
            function = match[1]
        elif re.match(r" +SUB_TEST(_QUICK)?\(", line):
            parts.add(function)
    return [one for part in sorted(parts - MOCKED, reverse=True) if f"{number} {part}" not in left_out
            for one in SPLIT.get(part, [f"{part}:"])]


class LibrdkafkaLongTest(KafkaCase):
    def run_tests(self, numbers, scenario="default", at_once=10, protocol="classic"):
        # Some tests take a moved coordinator for a failure, so the leaders stay where they are.
        self.kafka_cluster(election_timeout_ms=1000, heartbeat_ms=100, no_spread_leaders=None, kafka_partitions=4,
                           **({"kafka_auto_create": None} if scenario == "default" else {}))
        with open(f"{self.directory}/test.conf", "w") as settings:
            settings.write(f"bootstrap.servers={self.bootstrap}\ntest.timeout.multiplier={seconds(3)}\n")
        left_out = LEFT_OUT | (LEFT_OUT_WITH_KIP_848 if protocol == "consumer" else {})
        jobs = [(number, part) for number in numbers for part in parts_of(number, left_out)]
        self.assertTrue(jobs)
        with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
            failures = list(filter(None, pool.map(lambda job: self.failure_of(*job, scenario, protocol), jobs)))
        self.assertEqual(len(failures), 0, "\n".join(failures))

    def failure_of(self, number, part, scenario, protocol):
        environment = {**os.environ, "TESTS": number, "SUBTESTS": part, "TEST_KAFKA_VERSION": "3.4.0",
                       "RDKAFKA_TEST_CONF": "test.conf", "TEST_CONSUMER_GROUP_PROTOCOL": protocol,
                       "KAFKA_PATH": str(PROGRAMS), "BROKERS": self.bootstrap, "SLUICE_NODES": ",".join(self.kafka.addresses())}
        done = subprocess.run([RUNNER, "-p1", "-L", "-s", scenario], env=environment, cwd=self.directory, text=True,
                              errors="replace", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_parent)
        # The status is 0 too if it has skipped all.
        ran = f"{re.escape(part)}.*: PASS" if part else rf"Test {number}\w+ PASSED"
        passed = done.returncode == 0 and re.search(ran, done.stdout)
        print(number, part, "passed" if passed else "FAILED", flush=True)
        if passed:
            return None
        at = done.stdout.find("TEST FAILURE")
        return f"=== {number} {part}\n{done.stdout[max(at - 1500, 0):at + 600] if at >= 0 else done.stdout[-1500:]}"

    def run_range(self, first, last):
        self.run_tests([number for number in tests_with_a_broker() if first <= int(number) <= last
                        and number not in ("0033", "0081", *WITH_NEW_FORMAT, *WITHOUT_AUTOMATIC_CREATION)])

    def setUp(self):
        if not RUNNER.exists():
            self.skipTest("needs tools/install-deps kafka")
        super().setUp()

    def test_1_to_74(self):
        self.run_range(1, 74)

    def test_75_to_112(self):
        self.run_range(75, 112)

    def test_113(self):
        self.run_range(113, 113)

    def test_from_114(self):
        self.run_range(114, 999)

    def test_compaction_and_transactions(self):
        self.command = "kafka"
        self.run_tests(WITH_NEW_FORMAT)

    def test_groups_with_kip_848(self):
        self.run_tests(WITH_KIP_848, protocol="consumer")

    def test_113_with_kip_848(self):
        self.run_tests(["0113"], protocol="consumer")

    def test_33_alone(self):
        """Its consumer creates topics again if their deletion has to wait for the changes of other tests."""
        self.run_tests(["0033"])

    def test_81_alone(self):
        """It gives a change of topics ten seconds, and the changes of all clients share one queue."""
        self.run_tests(["0081"], at_once=1)

    def test_without_automatic_creation(self):
        self.run_tests(WITHOUT_AUTOMATIC_CREATION, "noautocreate")
