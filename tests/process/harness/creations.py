"""Requests for new groups with a chosen token, as a client in another language sends them."""

import os
import sys
from unittest import mock

from .cluster import Cluster
from .env import wait_until

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "..", "wire"))
from foreign.client import OK, PASSING, Connection  # noqa: E402
from foreign.encodings import KINDS, TABLES  # noqa: E402

ADD_GROUPS = 6
KAFKA_STATE_TOKEN = 0x6B61_666B_6100_0001  # of the first state group: tools/listeners/kafka/control/state_group.cc


def create_groups(cluster: Cluster, token: int, count: int = 1) -> tuple[int, int]:
    """Returns `first_created` and `groups` of the answer."""
    def attempt() -> tuple[int, int] | None:
        try:
            connection = Connection(cluster.nodes[cluster.wait_for_leader()].address, 0, cluster.name)
            try:
                reply = connection.ask("ClientMembers", change=ADD_GROUPS, token=token, groups=count)[0]
            finally:
                connection.close()
        except OSError:
            return None
        assert reply["code"] in (OK, *PASSING), reply
        return (reply["first_created"], reply["groups"]) if reply["code"] == OK else None

    with mock.patch.dict(KINDS, {"ClientMembers": 17, "ClientMembersReply": 18}), mock.patch.dict(TABLES, {
            17: ("ClientMembers", "request_id:u64 change:u8 - - - token:u64 groups:u32"),
            18: ("ClientMembersReply", "request_id:u64 code:u16 - - - - groups:u32 - - first_created:u32")}):
        answer: tuple[int, int] = wait_until(attempt, "the groups are created", 60)
    return answer
