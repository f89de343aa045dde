"""Steps of Kafka's transactions and compaction."""

import contextlib
import time
from random import Random

from harness.env import free_port, wait_until

from .copy_steps import restore_options
from .deployment import Site, new_cluster, supports
from .drawing import step
from .fault_steps import start
from .kafka_checker import Kafka
from .kafka_steps import can_serve_kafka
from .ledger_checker import Ledger, has_client
from .loop_checker import Loops, check_one_moment


def can_transact(site: Site) -> bool:
    return can_serve_kafka(site) and supports("serve", "--kafka-tls-min-version") and has_client()  # That option is as new.


@step(1.5, when=can_transact)
def transact_and_compact(site: Site, random: Random) -> None:
    ledger = site.part(Ledger)
    with site.traffic():
        for ending in *random.sample(["commit", "commit", "abort", "leave"], 4), random.choice(["commit", "abort"]):
            ledger.transact(random, ending)
    ledger.check()
    ledger.wait_for_compaction()
    ledger.check()


@step(when=can_transact)
def leave_transaction_open(site: Site, random: Random) -> None:
    ledger = site.part(Ledger)
    for ending in "commit", "leave":
        ledger.transact(random, ending)
    ledger.check()


@step(when=can_transact)
def kill_nodes_in_transaction(site: Site, random: Random) -> None:
    def kill() -> None:
        time.sleep(random.uniform(0, 1))  # the kill may come at any point of the transaction
        for node in victims:
            node.kill()
        start(victims)
    ledger, victims = site.part(Ledger), random.sample(site.nodes(), random.choice([1, 1, 2, 3]))
    with site.traffic():
        ledger.transact(random, random.choice(["commit", "commit", "abort"]), kill)
    ledger.check()


@step(when=lambda site: can_transact(site) and supports("restore", "--strict") and not site.record.clock_wrong_until_ns)
def back_up_under_load(site: Site, random: Random) -> None:
    kafka = site.part(Kafka)
    settings, directory = kafka.settings("operator"), site.directory / f"backup-{random.getrandbits(32)}"
    with site.traffic(), Loops(site.cluster, lambda *arguments, **options: site.ask(*arguments, **options).text, settings) as loops:
        loops.start()
        progress = loops.take_backup(directory, "128KiB", "--only", ",".join(map(str, loops.needed_groups())))
    loops.remove()
    wait_until(lambda: kafka.layout() == kafka.layouts[-1][1], "the topics of the loops are gone", 60, 0.1)
    cluster, tls = new_cluster(site.case, f"loops{len(site.case.clusters)}", 1)
    with contextlib.closing(cluster):
        node = cluster.nodes[1]
        node.options["kafka"] = f"127.0.0.1:{free_port()}"
        site.run("restore", directory, "--strict", *restore_options(node))
        cluster.start()
        node.wait_for_log("serves Kafka's clients")
        check_one_moment({**settings, "bootstrap.servers": node.options["kafka"], "ssl.ca.location": tls / "public/ca.crt",
                          "ssl.certificate.location": tls / "user-operator/tls.crt",
                          "ssl.key.location": tls / "user-operator/tls.key"}, progress)
