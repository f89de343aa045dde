"""The port of --metrics."""

import contextlib
import http.client

from .cluster import Cluster
from .env import free_port, seconds, wait_until


def with_metrics(cluster: Cluster) -> dict[int, str]:
    """Before the cluster starts: gives each node the option. {node: address}"""
    for node in cluster.nodes.values():
        node.options["metrics"] = f"127.0.0.1:{free_port()}"
    return {number: node.options["metrics"] for number, node in cluster.nodes.items()}


def get(address: str, path: str, method: str = "GET") -> tuple[int, str]:
    """Status and body. Status 0: nobody listens."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=seconds(20))) as connection:
        try:
            connection.request(method, path)
        except ConnectionRefusedError:
            return 0, ""
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def scrape(address: str) -> dict[str, float]:
    """{name with its labels, without "sluice_": value}"""
    lines = [line.rsplit(" ", 1) for line in get(address, "/metrics")[1].splitlines() if line[0] != "#"]
    return {name.removeprefix("sluice_"): float(value) for name, value in lines}


def wait_until_missed(ports: dict[int, str], node_id: int) -> None:
    """The connections of a killed node can outlive its process."""
    for number, port in ports.items():
        if number != node_id:
            wait_until(lambda: scrape(port).get(f'peer_missing{{peer="{node_id}"}}'), f"node {number} misses node {node_id}")
