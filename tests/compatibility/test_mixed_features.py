"""The stored clusters of 0.4.0, with two nodes of that release beside today's. Each node leads in turn."""

import test_store_etcd
import test_store_kafka
import test_store_redis
from releases import ReleaseCase


class MixedStoreCase(ReleaseCase):
    def check_beside(self, release):
        self.programs = dict.fromkeys((1, 2), self.release(release))  # The last node leads during the writes.
        self.check_as_stored()


class MixedKafkaFeaturesTest(MixedStoreCase, test_store_kafka.KafkaFeaturesTest):
    def test_beside_0_4_0(self):
        self.check_beside("0.4.0")


class MixedEtcdFeaturesTest(MixedStoreCase, test_store_etcd.EtcdFeaturesTest):
    def test_beside_0_4_0(self):
        self.check_beside("0.4.0")


class MixedRedisFeaturesTest(MixedStoreCase, test_store_redis.RedisFeaturesTest):
    def test_beside_0_4_0(self):
        self.check_beside("0.4.0")
