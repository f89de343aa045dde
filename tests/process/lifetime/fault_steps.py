"""Steps of the machines: kills, a replaced node, other threads, damage, full disks and wrong clocks."""

import concurrent.futures
import contextlib
import os
import time
from pathlib import Path
from random import Random

from harness.damage import flip, is_whole
from harness.env import wait_until
from harness.node import Node

from .checker import check_logs, check_read_since, check_unhealthy, wait_until_healthy
from .deployment import Site
from .drawing import step
from .log_steps import trim_before
from .record import AGED, KEPT


def has_three_nodes(site: Site) -> bool:
    return len(site.nodes()) == 3


def start(nodes: list[Node]) -> None:
    for node in nodes:
        node.spawn()
    for node in nodes:
        node.wait_until_ready(60)


def end(node: Node, random: Random) -> None:
    if random.random() < 0.5:
        node.kill()
    else:
        assert node.stop() == 0, f"node {node.id} did not stop in order"


@step(2)
def kill_nodes(site: Site, random: Random) -> None:
    victims = random.sample(site.nodes(), min(random.choice([1, 1, 2, 3]), len(site.nodes())))
    has_majority = 2 * len(victims) < len(site.nodes())
    with site.traffic():
        for node in victims:
            node.kill()
        check_unhealthy(site, f"{len(victims)} nodes are down", (1, 3) if has_majority else (1,))
        if has_majority:
            site.append(KEPT, 5)
        start(victims)


@step(0.7, when=has_three_nodes)
def replace_node(site: Site, random: Random) -> None:
    with site.traffic():
        old = site.cluster.forget(random.choice(site.nodes()).id)
        directory = site.new_disk()
        new = site.cluster.join(**{"data-dir": directory, "tls-dir": old.options["tls-dir"]})
        new.directory = directory
        check_unhealthy(site, f"node {old.id} is lost")
        site.ask("member", "replace", old.id, "--by", new.id)
    assert new.stop() == 0
    del new.options["join"]
    if old is site.machine:
        site.machine = new
    site.equip(new)
    new.start()


@step()
def change_threads(site: Site, random: Random) -> None:
    node = random.choice(site.nodes())
    with site.traffic():
        end(node, random)
        node.options["shards"] = random.choice([count for count in (1, 2, 3) if count != node.options["shards"]])
        node.start(60)


@step(when=has_three_nodes)
def damage_node(site: Site, random: Random) -> None:
    node, entry = random.choice(site.nodes()), site.append(KEPT)  # too short for compression
    site.cluster.wait_until_equal((KEPT,))
    wait_until(lambda: site.cluster.group_status(KEPT).get(node.id, {}).get("durable_index", 0) >= entry.index,
               f"node {node.id} has written {entry}")
    with site.traffic():
        end(node, random)
        places = [(path, at) for path in Path(node.directory).glob("shard-*/*.segment")
                  if (at := path.read_bytes().find(entry.data.encode())) >= 0]
        assert places, f"no segment of node {node.id} has {entry}"
        for path, at in places:
            flip(path, at)
        node.start(60)
    check_logs(site)
    wait_until(lambda: is_whole(node), f"node {node.id} has repaired its files", 60, 0.1)


@step(0.6, when=lambda site: site.has_small_disks and not site.is_restored)
def fill_disks(site: Site, random: Random) -> None:
    victims = random.sample(site.nodes(), random.choice([1, 3]))
    enough = len(victims) // 2 + 1  # with a full majority, the last node gets no more entries
    log, filling = site.create_group(), random.randbytes(30_000).hex()
    fillers = [Path(node.directory).with_name("filler") for node in victims]
    for filler in fillers:
        with filler.open("wb") as file:
            for size_bytes in (16 << 20, 1 << 20, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(file.fileno(), 0, filler.stat().st_size + size_bytes)
    sent = []

    def are_full() -> bool:
        if not concurrent.futures.wait(sent, 0.1).not_done:
            sent[:] = site.send(log.group, 8, filling)
        statuses = [site.cluster.control.status(node.id) for node in victims]
        return sum(status.get("space", {}).get("disk_full", False) for status in statuses) >= enough
    wait_until(are_full, f"{enough} disks are full", 60)
    health = site.health()
    # A node can get room back between the two questions, if retention frees a segment.
    assert health.status != 0 or not are_full(), f"health is 0 with {enough} full disks: {health.text}"
    for filler in fillers:
        filler.unlink()
    site.settle(may_refuse=True)
    wait_until_healthy(site)
    check_logs(site)
    site.delete_group(log)


@step(0.8)
def set_clocks_wrong(site: Site, random: Random) -> None:
    """Running nodes compare their clocks only every ten seconds, so they restart for each change."""
    def restart(nodes: list[Node], fault: str | None) -> None:
        for node in nodes:
            node.kill()
            for switch in site.switches[node.id].iterdir():
                switch.unlink()
            if fault:
                (site.switches[node.id] / fault).touch()
        start(nodes)
    log, before = site.record.logs[AGED], site.record.moments[-1]
    site.append(AGED, 5)
    restart(random.choice([site.nodes(), site.nodes(), [random.choice(site.nodes())]]),
            random.choice(["clock_is_ahead", "clock_is_behind"]))
    site.clock_is_wrong = True
    site.send(AGED, random.randint(20, 100))
    site.append(random.choice(site.record.living()).group, 5)
    restart(site.nodes(), None)
    site.clock_is_wrong, site.record.clock_wrong_until_ns = False, time.time_ns()
    site.append(AGED, 2)
    site.cluster.wait_until_equal((AGED,))  # `read` asks any node
    check_read_since(site, log, before)
    if random.random() < 0.5:
        trim_before(site, log, before)
