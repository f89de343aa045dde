"""The cluster of `sluice redis` that release 0.4.0 left, with Redis 7.0.

Its log has an import from a running Redis, a snapshot and later writes. The first run of its backup ends before the cut-over.
"""

import golden  # first: it finds the harness
from feature_store import FeatureStoreCase

golden.use_clients_of("redis")

from resp import Connection, Refusal  # noqa: E402

READS = {"string": ["GET"], "list": ["LRANGE", 0, -1], "set": ["SMEMBERS"], "hash": ["HGETALL"],
         "zset": ["ZRANGE", 0, -1, "WITHSCORES"], "stream": ["XRANGE", "-", "+"]}


def value_of(client, key):
    kind = client.ask("TYPE", key)
    command, *arguments = READS[kind]
    value = client.ask(command, key, *arguments)
    if kind == "hash":
        return dict(zip(value[::2], value[1::2]))
    return sorted(value) if kind == "set" else value


class RedisFeaturesTest(FeatureStoreCase):
    KIND, FIRST_PORT, IS_SECURE, PROGRAMS = "redis", 22640, False, ("redis-server", "sluice-redis")
    TRANSIENT = *FeatureStoreCase.TRANSIENT, Refusal

    def options_of(self, number):
        return {"redis-listen": self.address(number), "redis-forward-listen": self.address(number, 20),
                "redis-snapshot-every": "64KiB", "redis-keep-bytes": "16KiB"}

    def answers_of(self, number):
        with Connection(self.port(number)) as client:
            yield "pending", client.ask("XPENDING", "stream", "workers")
            yield "function", client.ask("FCALL_RO", "twice", 1, "counter")
            for database in 0, 3:
                client.ask("SELECT", database)
                keys = sorted(client.ask("KEYS", "*"))
                yield f"keys of database {database}", keys
                yield f"database {database}", {key: value_of(client, key) for key in keys}
                yield f"expiry in database {database}", {key: client.ask("PEXPIRETIME", key) for key in keys}

    def check_writes(self):
        with Connection(self.port(1)) as client:
            self.assertEqual(client.ask("INCR", "counter"), 43)
            self.assertEqual(client.ask("XREADGROUP", "GROUP", "workers", "w2", "COUNT", 1, "STREAMS", "stream", ">"),
                             [["stream", [["4-1", ["number", "4"]]]]])

    def test_0_4_0_as_stored(self):
        self.check_as_stored()

    def test_0_4_0_without_index(self):
        self.check_without_index()

    def test_0_4_0_restored(self):
        self.check_restored()
