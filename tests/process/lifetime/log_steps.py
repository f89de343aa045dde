"""Steps of clients and operators: appends, trims, retention, groups, users, consumers and the state machine."""

import re
import signal
from random import Random

from harness.env import wait_until

from .checker import check_consumers, check_machine, check_read_since, young_entries
from .deployment import Site
from .drawing import step
from .record import AGED, BUSY, KEPT, MACHINE, OFFSETS, QUIET, Log, Moment


def trimmable(site: Site) -> list[Log]:
    return [log for log in site.record.living() if log.group != MACHINE and log.entries]


@step(4)
def append(site: Site, random: Random) -> None:
    for log in site.record.living():
        if log.group == BUSY:
            site.send(BUSY, random.randint(20, 150), "." * 500)
        elif random.random() < (0.2 if log.group == QUIET else 0.7):
            site.send(log.group, random.randint(1, 20))
    site.settle()


@step(1.5)
def trim(site: Site, random: Random) -> None:
    """The second trim of a whole log deletes only the entry of the first one."""
    log = random.choice(trimmable(site))
    is_whole, entry = random.random() < 0.5, random.choice(log.entries)
    for _ in range(2 if is_whole else 1):
        first = site.operator.end(log.group) if is_whole else entry.index
        log.trimmed_below = max(log.trimmed_below, first)
        site.ask("trim", "--group", log.group, "--first", first)


def trim_before(site: Site, log: Log, moment: Moment) -> None:
    """check_logs() finds a young entry that was deleted."""
    young = young_entries(log, moment)
    done = site.ask("trim", "--group", log.group, "--before", moment.text())
    first = int(re.search(r"begins at index (\d+)", done.text)[1])
    log.trimmed_below = max(log.trimmed_below, min(first, young[0].index) if young else first)
    if not site.record.clock_wrong_until_ns:
        kept = [entry for entry in log.entries if entry.sent_ns < moment.time_ns and entry.index >= first]
        assert not kept, f"trim --before {moment.text()} keeps {kept[0]}: {done.text}"


@step()
def read_and_trim_by_time(site: Site, random: Random) -> None:
    log, moment = random.choice(trimmable(site)), random.choice(site.record.moments)
    check_read_since(site, log, moment)
    trim_before(site, log, moment)


@step(0.7)
def let_the_quiet_group_expire(site: Site, random: Random) -> None:
    last = site.record.logs[QUIET].entries[-1:]
    wait_until(lambda: not last or site.first_indexes(min)[QUIET] > last[0].index, f"{last} expires", 60, 0.1)


@step()
def create_group(site: Site, random: Random) -> None:
    log = site.create_group(**random.choice([{}, {"retain_bytes": 4096}, {"retain_age_s": 2}]))
    site.append(log.group, random.randint(1, 30), "." * 200)


@step(0.7)
def delete_group(site: Site, random: Random) -> None:
    created = [log for log in site.record.living() if log.group > AGED]
    site.delete_group(random.choice(created) if created else site.create_group())


class Guests:
    def __init__(self, site: Site) -> None:
        self.names: list[str] = []


@step(0.7)
def change_users(site: Site, random: Random) -> None:
    """The guest of the last call must have kept its rights through all steps since then."""
    def may_read(user: str, group: int) -> bool:
        return site.ask("read", "--group", group, "--count=1", user=user, check=None).status == 0
    names = site.part(Guests).names
    if names:
        assert may_read(names[-1], KEPT), f"{names[-1]} has lost its right"
        site.ask("user", "remove", names[-1])
        assert not may_read(names[-1], KEPT), f"{names[-1]} reads after its removal"
    names.append(f"guest{len(names)}")
    site.run("tls", "user", names[-1], "--dir", site.tls)
    site.ask("user", "add", names[-1], "--rights=read", f"--on={KEPT}")
    assert not may_read(names[-1], AGED), f"{names[-1]} reads without the right"


@step()
def kill_consumer(site: Site, random: Random) -> None:
    with site.traffic():
        consumer = site.consumers.pop(random.randrange(len(site.consumers)))
        assert consumer.poll() is None, (site.directory / "consumers.log").read_text()
        consumer.kill()
    site.start_consumer()


@step(0.5)
def wait_for_consumers(site: Site, random: Random) -> None:
    check_consumers(site)


@step(0.5)
def commit_until_offsets_are_trimmed(site: Site, random: Random) -> None:
    entry, end = site.append(KEPT), site.operator.end(OFFSETS)
    with site.operator.consumer(KEPT, "audit", from_index=entry.index) as consumer:
        batch = consumer.next()

        def commit() -> bool:
            for done in [consumer.submit_commit(batch) for _ in range(500)]:
                done.result()
            return site.first_indexes()[OFFSETS] > end
        wait_until(commit, "a session trims the offsets group", 60)


@step(1.5)
def take_snapshot(site: Site, random: Random) -> None:
    entry = site.append(MACHINE, random.randint(1, 5))
    check_machine(site)
    site.machine.send_signal(signal.SIGUSR1)
    wait_until(lambda: site.first_indexes(min)[MACHINE] > entry.index, "the log before the snapshot is trimmed", 60, 0.05)
