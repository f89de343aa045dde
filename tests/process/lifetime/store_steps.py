"""Steps of the clients of etcd's API or of Redis. The first one restarts the listeners with the site's store."""

import time
from random import Random

from harness.env import wait_until

from .deployment import Site
from .drawing import step
from .fault_steps import has_three_nodes, start
from .store_checker import Store


def can_serve_store(site: Site) -> bool:
    return has_three_nodes(site) and site.store is not None


@step(2, when=can_serve_store)
def write_to_store(site: Site, random: Random) -> None:
    store = site.part(Store)
    with site.traffic():
        for _ in range(random.randint(1, 8)):
            store.write(random.choice(site.listeners()))
    store.check_keys()


@step(when=can_serve_store)
def write_until_store_is_trimmed(site: Site, random: Random) -> None:
    store = site.part(Store)
    store.write(random.choice(site.listeners()))
    end = site.operator.end(store.group)
    with store.writers():
        wait_until(lambda: site.first_indexes(min)[store.group] > end, f"{site.store} trims behind a snapshot", 60, 0.05)
    store.check_keys()


@step(1.5, when=can_serve_store)
def kill_nodes_under_store(site: Site, random: Random) -> None:
    store, victims = site.part(Store), random.sample(site.nodes(), random.choice([1, 1, 2, 3]))
    store.write(random.choice(site.listeners()))
    with site.traffic(), store.writers():
        time.sleep(random.uniform(0, 0.1))  # the kill meets each writer at another point
        for node in victims:
            node.kill()
        start(victims)
    store.check_keys()
