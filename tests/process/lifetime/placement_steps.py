"""Steps of placed groups. They stay placed, so all later steps meet them, also backups and restores."""

from random import Random

from harness.node import Node

from .checker import check_logs
from .deployment import Site, supports
from .drawing import step
from .fault_steps import end, has_three_nodes
from .log_steps import append, trim
from .record import BUSY, MACHINE


def can_place(site: Site) -> bool:
    return has_three_nodes(site) and supports("group", "--replicas")


def some_groups(site: Site, random: Random) -> list[int]:
    return [log.group for log in site.record.living()
            if log.group not in (0, MACHINE) and (log.group == BUSY or random.random() < 0.7)]


def listed(numbers: list[int]) -> str:
    return ",".join(map(str, numbers))


@step(0.7, when=can_place)
def change_replicas(site: Site, random: Random) -> None:
    with site.traffic():
        site.ask("group", "set", listed(some_groups(site, random)), "--replicas", random.choice([3, 3, "all"]))


def add_guest(site: Site) -> Node:
    directory = site.new_disk()
    guest = site.cluster.join(**{"data-dir": directory, "tls-dir": site.machine.options["tls-dir"]})
    guest.directory = directory
    site.ask("member", "fill", guest.id, "--no-wait", "--without-kafka")
    return guest


@step(1.5, when=lambda site: can_place(site) and site.has_small_disks)  # this machine's disk may be too full for a move
def move_groups(site: Site, random: Random) -> None:
    """A fourth node takes the groups of a drained one. Then it leaves, or its disk is lost, and they move back."""
    groups, drained = some_groups(site, random), random.choice(site.nodes())
    site.ask("group", "set", listed(groups), "--replicas", 3)
    guest = add_guest(site)
    with site.traffic():
        site.ask("member", "drain", drained.id, "--no-wait")
        site.ask("group", "move", BUSY, "--no-wait", "--to", listed([node.id for node in site.nodes() if node is not drained]))
        victim = random.choice(site.nodes())
        end(victim, random)
        victim.start(60)
    trim(site, random)
    site.ask("member", "drain", drained.id)
    append(site, random)
    check_logs(site, but_not=drained)
    if random.random() < 0.5:
        guest.kill()
    with site.traffic():
        site.ask("member", "fill", drained.id, "--no-wait", "--without-kafka")  # the node of the machine has no listener
        site.ask("member", "remove", guest.id)
    site.cluster.forget(guest.id)
