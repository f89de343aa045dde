"""One consumer group that takes its share of the coordinator's memory."""

from kafka.protocol.admin import DescribeGroupsRequest
from kafka.protocol.group import JoinGroupRequest

from harness.env import wait_until
from harness.node import STEADY
from state_case import StateCase

GROUP_MAX_SIZE_REACHED = 81


class GroupLimitsLongTest(StateCase):
    def test_health_warns_and_then_only_the_large_group_is_refused(self):
        node = self.kafka_cluster(1, command="kafka", **STEADY).nodes[1]

        def join(group, size_bytes=0):
            return JoinGroupRequest[1](group, 600_000, 600_000, "", "other", [("p", bytes(size_bytes))])

        def error_of(request):
            return self.ask_coordinator(request, lambda answer: answer.error_code).error_code

        def member_count():
            return len(self.ask(DescribeGroupsRequest[0](["large"])).groups[0][5])

        def add_members(count):
            """They wait for the first member, which never joins again."""
            for before in range(member_count(), member_count() + count):
                self.connect(node).send(join("large", 1 << 20))
                wait_until(lambda: member_count() > before, "the member has joined")

        def health():
            done = self.sluice("health", "--cluster", ",".join(self.kafka.addresses()))
            return (done.stdout + done.stderr).decode()

        self.assertEqual(error_of(join("large")), 0)
        add_members(160)
        self.assertNotIn("group large", health())
        add_members(20)
        wait_until(lambda: "take 180 MiB for group large" in health(), "health warns")
        add_members(76)
        self.assertEqual((error_of(join("large")), error_of(join("small"))), (GROUP_MAX_SIZE_REACHED, 0))
