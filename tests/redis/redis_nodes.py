"""Nodes of `sluice redis`, and their own Redis. perf/redis uses this too."""

import contextlib
import os
from pathlib import Path

from harness.env import free_port, wait_until
from resp import Connection, Refusal

GROUP = 1


def with_redis(cluster):
    """Before the cluster starts. Each node gets `redis_port`."""
    for node in cluster.nodes.values():
        node.command, node.redis_port = "redis", free_port()
        node.options["redis-listen"] = f"127.0.0.1:{node.redis_port}"
    return cluster


def redis_pid(node):
    return int(Path(node.directory, "redis/redis.pid").read_text())


@contextlib.contextmanager
def own_redis(node):
    """A connection that does not pass the proxy, and may use every command."""
    directory = os.open(Path(node.directory, "redis"), os.O_PATH)  # The whole path can be too long for a socket.
    try:
        with Connection(f"/proc/self/fd/{directory}/redis.sock", 60) as connection:
            connection.ask("AUTH", "sluice", Path(node.directory, "redis/password").read_text().strip())
            yield connection
    finally:
        os.close(directory)


def ask_own(node, *words):
    """None while the node replaces its Redis, or while that loads."""
    with contextlib.suppress(OSError, Refusal), own_redis(node) as connection:
        return connection.ask(*words)
    return None


def try_port(node, *commands, **options):
    """The last reply on a new connection. None if a command fails."""
    with contextlib.suppress(OSError, Refusal), Connection(node.redis_port, **options) as connection:
        return connection.pipeline(*commands)[-1]
    return None


def is_primary(node):
    """A Redis has a replica, the log, only while its node serves."""
    return node.running() and (role := ask_own(node, "ROLE")) and role[0] == "master" and role[2]


def wait_for_primary(nodes, timeout_s=60):
    """The node among these whose Redis takes the writes."""
    def find():
        found = list(filter(is_primary, nodes))
        return len(found) == 1 and found[0]

    return wait_until(find, "one node is the primary", timeout_s, 0.05)
