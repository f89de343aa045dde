"""A node avoids the faults that Valkey 9.1.0 has with io-threads."""

import re
import shlex
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from redis_case import IO_THREADS, RedisCase
from redis_nodes import ask_own


class ValkeyThreadsLongTest(RedisCase):
    def valkey_node(self, settings):
        return self.redis_cluster(1, redis_server=self.installed("valkey/bin/valkey-server"), settings=settings).nodes[1]

    def delayed_valkey(self):
        """The library is built here, because Valkey cannot load one of a build with a sanitizer."""
        library = Path(self.directory, "delays.so")
        self.run_program("c++", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("valkey_delays.cc"))
        command = shlex.join(["env", f"LD_PRELOAD={library}", self.installed("valkey/bin/valkey-server")])
        program = self.write_file(f'#!/bin/sh\nexec {command} "$@"')
        Path(program).chmod(0o700)
        return program

    def test_replies_go_on_while_its_threads_are_delayed(self):
        """The clients are out of step, so the node asks for the next offset as soon as it has the last one."""
        def count(client):
            for _ in range(500):
                client.ask("INCR", "count")
                time.sleep(self.random.uniform(0, 0.005))

        node = self.redis_cluster(1, redis_server=self.delayed_valkey(), settings=f"{IO_THREADS}\nio-threads-always-active yes").nodes[1]
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(count, [self.connect(node) for _ in range(4)]))
        self.assertEqual(self.ask(node, "GET", "count"), "2000")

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
