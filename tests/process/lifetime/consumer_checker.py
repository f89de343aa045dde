"""The rules for `sluice consumer`: a name continues exactly at its offset, and its state and lag say what is ahead."""

import json
import re
from typing import Any

from harness.env import wait_until

from .backup_checker import Goal, Plan
from .deployment import Outcome, Site
from .record import AGED, KEPT, OFFSETS, Log


def described(site: Site, name: str) -> dict[str, Any]:
    """Returns nothing for a name that does not exist."""
    done = site.consumer_command("describe", name, "--json", check=None)
    if done.status == 1 and "has no consumer" in done.text:
        return {}
    assert done.status == 0, done.text
    return json.JSONDecoder().raw_decode(done.text)[0]


class Reader:
    """A name that only commands use. Its logs have no retention that could act during a step."""

    def __init__(self, site: Site) -> None:
        self.site, self.name = site, f"report-of-{site.name}"
        self.logs = [site.record.logs[group] for group in (KEPT, AGED)]
        self.offsets: dict[int, int] = {}  # by group: no entry below is due, and each later one is

    def first_index(self, log: Log) -> int:
        def agreed() -> int:
            first = self.site.first_indexes(min)[log.group]
            return first if first == self.site.first_indexes()[log.group] else 0
        return wait_until(agreed, f"all nodes begin group {log.group} at one index")

    def read(self, site: Site, log: Log, *options: Any) -> Outcome:
        return site.ask("read", "--group", log.group, "--consumer", self.name, "--offsets-group", OFFSETS, *options,
                        check=None)

    def read_and_check(self, log: Log, count: int) -> None:
        first = self.first_index(log)
        if self.check_description(log, first) == "trimmed":
            done = self.read(self.site, log)
            assert done.status == 1 and "--to first" in done.text, f"{self.name} passes a gap: {done.text}"
            self.seek(log, "first", first)
        offset = self.offsets.get(log.group, first)
        due = [entry for entry in log.entries if entry.index >= offset][:count]
        done = self.read(self.site, log, "--count", count)
        assert done == (0, "".join(entry.data + "\n" for entry in due)), f"{self.name} reads {done}, not {due}"
        self.offsets[log.group] = due[-1].index + 1 if due else offset
        self.check_description(log, first)

    def check_description(self, log: Log, first: int) -> str:
        """Returns the state of the log."""
        row = next((row for row in described(self.site, self.name).get("logs", []) if row["group"] == log.group), None)
        if log.group not in self.offsets:
            assert row is None, f"{self.name} has an offset that nobody committed: {row}"
            return "no_offset"
        assert row, f"{self.name} has lost its offset in group {log.group}"
        due = [entry for entry in log.entries if entry.index >= self.offsets[log.group]]
        state = "trimmed" if due and due[0].index < first else "ok"
        assert row["state"] == state, f"{self.name} is at {due[:1]}, and the log begins at {first}: {row}"
        if state == "ok":
            assert due == [entry for entry in log.entries if entry.index >= row["offset"]], f"{due[:1]} is due: {row}"
            lag = due[-1].index - due[0].index + 1 if due else 0
            assert row["lag_entries"] == lag, f"the lag of {self.name} is {lag}: {row}"
        return state

    def seek(self, log: Log, place: int | str, index: int) -> None:
        self.site.consumer_command("seek", self.name, "--group", log.group, "--to", place)
        self.offsets[log.group] = index

    def forget(self) -> None:
        self.site.consumer_command("forget", self.name)
        self.offsets.clear()
        assert not described(self.site, self.name), f"{self.name} is still there"

    def check_at_end(self) -> None:
        for log in self.logs:
            self.check_description(log, self.first_index(log))

    def check_restored(self, new: Site, goal: Goal, plan: Plan) -> None:
        """Whatever became of the offset, the name gets all new entries, or an error."""
        for log in (new.record.logs[old.group] for old in self.logs):
            new.append(log.group, 30)
            done = self.read(new, log)
            if done.status == 1 and ("has lost entry" in done.text or "--to first" in done.text):
                continue
            missed = [entry for entry in log.entries[-30:] if entry.data not in done.text.splitlines()]
            assert done.status == 0 and not missed, f"{self.name} skips {missed[:1]} after a restore: {done.text[-500:]}"


def default_offsets_group(site: Site) -> int:
    """Creates it if the cluster has none."""
    return int(re.search(r"group (\d+) is the default offsets group", site.ask("consumer", "init").text)[1])


class DefaultReader:
    """A name in the cluster's default offsets group."""

    def __init__(self, site: Site) -> None:
        self.site, self.group = site, default_offsets_group(site)
        self.count = 0  # of the entries in the record that it has passed
        site.record.states.add(self.group)

    def read_and_check(self) -> None:
        log = self.site.record.logs[KEPT]
        first = self.site.part(Reader).first_index(log)
        read = ["read", "--group", KEPT, "--consumer", f"audit-of-{self.site.name}"]
        due = [entry for entry in log.entries[self.count:] if entry.index >= first]
        if self.count and len(due) < len(log.entries) - self.count:
            assert "--to first" in self.site.ask(*read, check=1).text, f"{read[-1]} passes a gap"
            self.site.ask("consumer", "seek", read[-1], "--group", KEPT, "--to=first")
        done = self.site.ask(*read)
        assert done.text.splitlines() == [entry.data for entry in due], f"{read[-1]} reads {done}, not {due}"
        self.count = len(log.entries)

    def check_restored(self, new: Site, goal: Goal, plan: Plan) -> None:
        group = new.part(DefaultReader).group
        assert group == self.group, f"the default offsets group was {self.group}, and is {group} after a restore"
