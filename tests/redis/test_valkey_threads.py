"""A node avoids the faults that Valkey has with io-threads."""

import shlex
from pathlib import Path

from redis_case import IO_THREADS, RedisCase


class ValkeyThreadsLongTest(RedisCase):
    def later_valkey(self):
        """No repaired release is packaged, so this is a copy with another number."""
        server, copy = Path(self.installed("valkey/bin/valkey-server")), Path(self.directory, "valkey-server")
        copy.write_bytes(server.read_bytes().replace(b"9.1.0\0", b"9.1.9\0"))
        command = shlex.join(["env", f"LD_LIBRARY_PATH={server.parent.parent / 'lib'}", str(copy)])
        program = Path(self.write_file(f'#!/bin/sh\nexec {command} "$@"'))
        for file in copy, program:
            file.chmod(0o700)
        return program

    def test_a_version_that_damages_replies_starts_only_without_threads(self):
        node = self.redis_cluster(1, start=False, redis_server=self.installed("valkey/bin/valkey-server"), settings=IO_THREADS).nodes[1]
        self.assertIn(b"Valkey 9.1.0 damages replies: remove io-threads", self.sluice(*node.arguments()[1:], check=2).stderr)
        node.options["redis-config"] = self.write_file(f"{IO_THREADS}\nio-threads 1")
        self.start_nodes()

    def test_it_prefetches_only_on_request(self):
        name, server = "prefetch-batch-max-size", self.later_valkey()
        for settings, size in (IO_THREADS, "0"), (f"{IO_THREADS}\n{name.upper()} 8", "8"), ("io-threads 1", "16"):
            node = self.redis_cluster(1, redis_server=server, settings=settings).nodes[1]
            self.assertEqual(self.ask(node, "CONFIG", "GET", name), [name, size])
            self.redis.close()
