"""The list of all steps, and the order in which a seed takes them."""

from collections.abc import Callable, Iterable, Iterator
from random import Random
from typing import NamedTuple

from .checker import check_consumers, check_logs, check_machine, wait_until_healthy
from .deployment import Site

Action = Callable[[Site, Random], None]


class Step(NamedTuple):
    action: Action
    weight: float
    is_possible: Callable[[Site], bool]


STEPS: dict[str, Step] = {}


def step(weight: float = 1, when: Callable[[Site], bool] = lambda site: True) -> Callable[[Action], Action]:
    """Adds a step. It begins with a healthy cluster, and must leave one that becomes healthy by itself."""
    def add(action: Action) -> Action:
        STEPS[action.__name__] = Step(action, weight, when)
        return action
    return add


def drawn(site: Site, random: Random, count: int) -> Iterator[str]:
    for _ in range(count):
        names = [name for name, one in sorted(STEPS.items()) if one.is_possible(site)]
        yield random.choices(names, [STEPS[name].weight for name in names])[0]


def each_once(site: Site, random: Random) -> Iterator[str]:
    return (name for name in random.sample(sorted(STEPS), len(STEPS)) if STEPS[name].is_possible(site))


def take(site: Site, random: Random, names: Iterable[str]) -> None:
    """Each step has a generator of its own, so that the timing of one step changes no later choice."""
    for name in names:
        site.tell(name)
        STEPS[name].action(site, Random(random.getrandbits(64)))
        check(site)


def check(site: Site) -> None:
    """Runs between steps. The two checks also keep the moment apart from the times of all entries."""
    wait_until_healthy(site)
    site.record.moments.append(site.record.now())
    check_logs(site)


def finish(site: Site) -> None:
    """Runs after the last step of a cluster, also of a restored one."""
    check_machine(site)
    check_consumers(site)
    for part in site.parts():
        if hasattr(part, "check_at_end"):
            part.check_at_end()
