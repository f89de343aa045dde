"""The course of one seed: a new cluster, its steps, and the last checks of each feature."""

import importlib
import os
from collections.abc import Iterator
from random import Random

from harness.case import ProcessTest

from .deployment import HERE, Site
from .drawing import check, drawn, each_once, finish, take
from .record import AGED, first_record

for path in sorted(HERE.glob("*_steps.py")):
    importlib.import_module(f".{path.stem}", __package__)  # this adds its steps

DRAWN_COUNT = 10
SHORT_COURSE = ("copy", "let_the_quiet_group_expire", "take_snapshot", "trim_standby", "set_clocks_wrong", "append",
                "damage_backup", "copy", "restore")


def steps_of(site: Site, random: Random, course: str) -> Iterator[str]:
    if chosen := os.environ.get("SLUICE_LIFETIME_STEPS"):
        yield from chosen.split(",")
    elif course == "short":
        site.steps_after_restore = 0  # a new kind of step must not change this course
        yield from SHORT_COURSE
    else:
        yield from each_once(site, random) if course == "each" else drawn(site, random, DRAWN_COUNT)
        yield from ("copy", "check_restore_points")
        if course == "drawn" and random.random() < 0.4:
            yield "restore"


def run_course(case: ProcessTest, random: Random, course: str, store: str | None) -> None:
    """`course` is "short", "each" or "drawn". `store` is "etcd" or "redis"."""
    with Site(case, first_record(), 3, store) as site:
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
        take(site, random, steps_of(site, random, course))
        finish(site)
