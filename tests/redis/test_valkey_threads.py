"""A node avoids the faults that Valkey 9.1.0 has with io-threads. They are races, which `ServersLongTest` provokes."""

import re
from pathlib import Path

from redis_case import IO_THREADS, RedisCase
from redis_nodes import ask_own


class ValkeyThreadsLongTest(RedisCase):
    def valkey_node(self, settings):
        return self.redis_cluster(1, redis_server=self.installed("valkey/bin/valkey-server"), settings=settings).nodes[1]

    def test_it_prefetches_only_on_request(self):
        name = "prefetch-batch-max-size"
        for settings, size in (IO_THREADS, "0"), (f"{IO_THREADS}\n{name.upper()} 8", "8"), ("io-threads 1", "16"):
            self.assertEqual(self.ask(self.valkey_node(settings), "CONFIG", "GET", name), [name, size])
            self.redis.close()

    def test_each_acl_command_has_its_own_connection(self):
        node = self.valkey_node("\n".join([IO_THREADS, *(f"user u{number} on >secret ~* +@all" for number in range(100))]))
        calls = dict(re.findall(r"cmdstat_(\S+):calls=(\d+)", ask_own(node, "INFO", "commandstats")))
        self.assertEqual(calls["acl|getuser"], "101")
        self.assertGreater(int(calls["auth"]), sum(int(count) for name, count in calls.items() if name.startswith("acl|")))

    def test_the_node_warns_and_learns_the_offset_without_role(self):
        """`ValkeyLongTest` runs test_scripts.py with io-threads, which shows that replies still wait during a script."""
        for settings, is_faulty in (IO_THREADS, True), ("io-threads 1", False):
            node = self.valkey_node(settings)
            client = self.connect(node)
            client.ask("CONFIG", "RESETSTAT")
            client.ask("SET", "key", "value")
            self.assertEqual("cmdstat_role" not in ask_own(node, "INFO", "commandstats"), is_faulty)
            self.assertEqual("may damage replies" in Path(node.log_path).read_text(), is_faulty)
            node.kill()
            node.start()
            self.assertEqual(self.ask(node, "GET", "key"), "value")
            self.redis.close()
