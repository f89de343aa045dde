"""A primary whose stop waits for a spare goes on serving meanwhile."""

import test_readiness as readiness
from harness.env import free_port, wait_until
from redis_case import RedisCase
from redis_nodes import try_port, wait_for_primary, with_redis


class DepartureTest(readiness.ReadinessCase, RedisCase):
    def test_the_port_closes_only_when_a_spare_has_the_vote(self) -> None:
        pods = [self.pod(port, zone) for port, zone in zip([*self.ports, free_port()], "abcd")]
        for node in pods:
            node.options = {name: value for name, value in node.options.items() if not name.startswith("kafka")}
        with_redis(self.own)
        *voters, spare = pods
        for node in voters:
            node.spawn()
        self.sluice("init", "--cluster", self.seeds, "--cluster-id", self.own.name, timeout_s=90, check=0)
        spare.spawn()
        self.learn_numbers()
        self.own.wait_until_founded()
        self.wait_until_ready()
        primary = wait_for_primary(voters)
        wait_until(lambda: try_port(primary, ("SET", "key", "kept")), "the primary takes a write")
        absent, other = (node for node in voters if node is not primary)
        absent.kill_and_settle()
        wait_until(lambda: f"lost the connection to node {absent.id} " in primary.log(), "the primary misses the voter")

        primary.process.terminate()
        wait_until(lambda: not try_port(primary, ("PING",)), "the port closes", 60)
        members = self.sluice("member", "list", "--cluster", other.address, "--cluster-id", self.own.name, check=0)
        self.assertRegex(members.stdout.decode(), rf"(?m)^{spare.id} .*\bvoter\b")
        self.assertEqual(primary.process.wait(60), 0)
        wait_until(lambda: try_port(other, ("GET", "key")) == "kept", "the other nodes serve", 60)
