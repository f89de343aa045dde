"""The rows of etcd's store in the table of conditions (docs/operating/monitor.md)."""

import unittest

from etcd_api import EVERYTHING, Code, Error
from etcd_case import GROUP, EtcdCase
from harness.env import wait_until
from harness.listener_conditions import ListenerConditionCase


class StoreConditionCase(ListenerConditionCase, EtcdCase):
    def begin_store(self, size, **options):
        self.watch(self.etcd_cluster(size, start=False, **options))
        self.etcd.start()
        self.note_well()


class HealthTest(StoreConditionCase):
    def test_a_healthy_store_serves_and_a_full_one_is_not_healthy(self):
        self.begin_store(1, quota_backend_bytes="1MiB")
        client = self.connect()
        client.Put(key=b"at once")
        self.assert_monitors_name_real_metrics("etcd")

        def is_refused():
            try:
                client.Put(key=b"large", value=bytes(200_000))
            except Error as error:
                return error.code() == Code.RESOURCE_EXHAUSTED
            return False
        wait_until(is_refused, "the store is full")
        self.assert_row("etcd: the store is full (`full`)", "the store is full")
        client.Compact(revision=client.DeleteRange(**EVERYTHING).header.revision)
        self.note_well()


class HealthLongTest(StoreConditionCase):
    def test_the_store_has_no_leader(self):
        self.begin_store(3)
        for number in 2, 3:
            self.nodes[number].kill()
        self.assert_row("etcd: the store has no leader (`no_leader`)", "the store has no leader")

    def test_the_group_of_the_store_is_deleted(self):
        self.begin_store(1)
        self.ask("group", "delete", GROUP, "--force", check=0)
        self.assert_row("etcd: the store has failed on all nodes (`stopped`)", "etcd: no node serves its clients")


if __name__ == "__main__":
    unittest.main()
