"""The cluster answers each request with the groups that this request has created."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

from harness.case import ProcessTest
from harness.creations import create_groups


class CreatedGroupsTest(ProcessTest):
    def ask(self, cluster, *words):
        return self.sluice(*words, "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                           "--timeout-ms", 60_000, timeout_s=120, check=0).stdout.decode()

    def test_a_retry_gets_its_own_groups_after_other_requests_a_trim_and_a_restart(self):
        cluster = self.cluster(groups=2)
        cluster.wait_until_founded()
        self.assertEqual(create_groups(cluster, 11, 2), (2, 4))
        self.assertIn("group 4 is the default offsets group", self.ask(cluster, "consumer", "init"))
        self.assertEqual(create_groups(cluster, 11, 2), (2, 4))
        self.assertIn("groups 5 to 7 are ready", self.ask(cluster, "group", "create", "--count", 3))
        self.assertEqual(create_groups(cluster, 11, 2), (2, 4))

        self.ask(cluster, "trim", "--group", 0, "--first", self.append_ok(cluster.pipe(), "last", timeout_ms=30_000)["index"])
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        self.assertEqual(create_groups(cluster, 11, 2), (2, 4))
        self.assertEqual(create_groups(cluster, 12), (8, 9))

    def test_a_group_takes_an_append_as_soon_as_its_creation_is_answered(self):
        cluster = self.cluster(1, groups=2, shards=1)
        cluster.wait_until_founded()
        pipe = cluster.pipe()
        self.append_ok(pipe, "connects", timeout_ms=30_000)
        for token in range(11, 31):
            self.append_ok(pipe, f"first of {token}", create_groups(cluster, token)[0], timeout_ms=30_000)

    def test_commands_that_run_at_once_get_different_groups(self):
        cluster = self.cluster(groups=2)
        cluster.wait_until_founded()
        commands = [("group", "create")] * 3 + [("consumer", "init")] + [("group", "create")] * 3
        with ThreadPoolExecutor(len(commands)) as pool:
            printed = list(pool.map(lambda words: self.ask(cluster, *words), commands))
        self.assertEqual(sorted(int(re.match(r"group (\d+) is", line)[1]) for line in printed), list(range(2, 9)))
        self.assertEqual(len(json.loads(self.ask(cluster, "group", "list", "--json"))), 9)
