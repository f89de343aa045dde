"""The course of one seed: a new cluster, its steps, and the last checks of each feature."""

import os
from random import Random

from harness.case import ProcessTest

from . import copy_steps, fault_steps, log_steps
from .checker import check_consumers, check_machine
from .deployment import Site
from .drawing import check, drawn, each_once, take
from .record import AGED, first_record

STEP_FILES = (copy_steps, fault_steps, log_steps)  # their import adds their steps


def run_course(case: ProcessTest, random: Random, step_count: int | None) -> None:
    """Without `step_count` it takes each step once."""
    with Site(case, first_record(), 3) as site:
        for node in site.nodes():
            node.options.update(groups=AGED + 1, shards=random.choice([1, 2]))
        site.start(random)
        for _ in range(2):
            site.start_consumer()
        for log in site.record.living():
            site.set_retention(log)
            site.send(log.group, 3)
        site.settle()
        check(site)
        take(site, random, ["backup"])
        if chosen := os.environ.get("SLUICE_LIFETIME_STEPS"):
            take(site, random, chosen.split(","))
        elif step_count is None:
            take(site, random, each_once(site, random))
            take(site, random, ["copy", "check_restore_points"])
        else:
            take(site, random, drawn(site, random, step_count))
            take(site, random, ["copy", "check_restore_points", "restore"])
        check_machine(site)
        check_consumers(site)
