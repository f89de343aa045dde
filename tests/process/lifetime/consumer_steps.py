"""Steps of `sluice consumer` and `sluice read --consumer`."""

from random import Random

from harness.env import wait_until

from .checker import check_consumers
from .consumer_checker import DefaultReader, Reader, described
from .deployment import Site, supports
from .drawing import step
from .record import CONSUMED, KEPT


def has_command(site: Site) -> bool:
    return supports("read", "--consumer")


@step(1.5, when=has_command)
def read_as_consumer(site: Site, random: Random) -> None:
    reader = site.part(Reader)
    log = random.choice(reader.logs)
    site.append(log.group, random.randint(1, 10))
    reader.read_and_check(log, random.randint(1, 12))


@step(0.5, when=has_command)
def read_with_default_offsets(site: Site, random: Random) -> None:
    reader = site.part(DefaultReader)
    for _ in range(2):
        site.append(KEPT, random.randint(1, 5))
        reader.read_and_check()


@step(when=has_command)
def seek_consumer(site: Site, random: Random) -> None:
    reader = site.part(Reader)
    log = random.choice(reader.logs)
    site.append(log.group, random.randint(2, 10))
    first = reader.first_index(log)
    entry = random.choice([entry for entry in log.entries if entry.index >= first])
    place, index = random.choice([("first", first), ("end", log.entries[-1].index + 1), (entry.index, entry.index)])
    reader.seek(log, place, index)
    reader.read_and_check(log, 1)


@step(0.5, when=has_command)
def forget_consumer(site: Site, random: Random) -> None:
    """Only a name without members goes. It then begins at the start of the log again."""
    reader = site.part(Reader)
    log = random.choice(reader.logs)
    site.append(log.group)
    reader.read_and_check(log, 1)
    reader.forget()
    reader.read_and_check(log, 1)
    wait_until(lambda: described(site, "mail").get("members"), "the shared consumers have joined", 60, 0.1)
    refused = site.consumer_command("forget", "mail", check=1)
    assert "--force" in refused.text, refused.text


@step(0.5, when=has_command)
def watch_the_lag_end(site: Site, random: Random) -> None:
    ends = {group: site.append(group).index for group in CONSUMED}
    check_consumers(site)

    def has_no_lag() -> bool:
        logs = {log["group"]: log for log in described(site, "mail").get("logs", [])}
        early = [log for log in logs.values() if log["state"] == "ok" and log["lag_entries"] == 0
                 and log["offset"] <= ends[log["group"]]]
        assert not early, f"the lag is 0 before the entries {ends} are committed: {early}"
        # A consumer commits a gap only with the next entry.
        return logs.keys() == ends.keys() and all(log["lag_entries"] == 0 or log["state"] == "trimmed"
                                                  for log in logs.values())
    wait_until(has_no_lag, "the shared consumers have no lag", 60, 0.1)
