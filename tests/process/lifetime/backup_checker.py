"""The rules for `sluice backup` and `sluice restore`.

Status 0 means complete. A group that is short is named, and has a reason: a gap, damage or a wrong clock.
"""

import dataclasses
import json
import re
import time
from typing import Any, NamedTuple

from .deployment import Outcome, Site
from .record import MACHINE, OFFSETS, Entry, Log, Moment, Record


class Goal(NamedTuple):
    """Without a moment and an index, the goal is the end of the backup."""

    moment: Moment | None = None
    index: tuple[int, int] | None = None  # group and index

    def options(self) -> list[str]:
        return ([f"--to-time={self.moment.text()}"] if self.moment else []) + (
            ["--to-index={}={}".format(*self.index)] if self.index else [])


class Plan(NamedTuple):
    options: list[str]
    status: int
    record: Record  # of the restored cluster
    keeps_offsets: bool  # they fit the restored logs
    named: set[int]  # the groups that may be short


class Backup:
    """The backup directory of a site, and what it must have."""

    def __init__(self, site: Site) -> None:
        self.site, self.record = site, site.record
        self.directory = site.directory / "backup"
        self.saved: set[Entry] = set()  # a run has them for certain
        self.began: Moment | None = None  # the last complete run
        self.ended_ns = 0  # the last run, even if it was killed
        self.was_killed = False
        self.expired_ns = 0  # earlier times cannot be restored any more
        self.damage: tuple[int, int] | None = None  # the group, and the time up to which it is intact

    def command(self, *options: Any) -> list[Any]:
        return ["backup", self.directory, *options, *self.site.login("keeper")]

    # --- backup --------------------------------------------------------------------------------

    def run_and_check(self, *options: str) -> None:
        firsts_before, began = self.site.first_indexes(min), self.record.now()
        with self.site.traffic():
            done = self.site.run(*self.command(*options), check=None)
        firsts = self.site.first_indexes()
        named = set(map(int, re.findall(r"group (\d+): entries \d+ to \d+ were trimmed", done.text)))
        possible = {group for group in (OFFSETS, *self.record.states) if firsts[group] > 1}
        for log in self.record.living():
            new = [entry for entry in log.entries if not self.began or entry.sent_ns > self.began.time_ns]
            if any(entry.index < firsts[log.group] for entry in new):
                possible.add(log.group)
            lost = [entry for entry in new if entry.sent_ns > self.ended_ns and entry.burst_end < firsts_before[log.group]]
            is_covered = log.group == MACHINE  # by its snapshot
            assert not (lost and self.began) or is_covered or log.group in named, f"backup missed {lost[0]} silently: {done.text}"
            self.saved.update(entry for entry in new
                              if entry.sent_ns < began.time_ns and entry.index >= firsts[log.group])
        assert named <= possible, f"backup reports a gap in {named - possible}, but missed no entry: {done.text}"
        deleted = set(map(int, re.findall(r"group (\d+): (?:entries \d+ to \d+ were|it was) deleted", done.text)))
        assert deleted.isdisjoint(log.group for log in self.record.living()), f"backup drops a living log: {done.text}"
        status = 3 if deleted or named - {OFFSETS} else 0
        # This run also answers for the gaps that a killed one has found.
        assert done.status in (status, 3 if self.was_killed else status), f"backup has status {done.status}: {done.text}"
        self.began, self.ended_ns, self.was_killed = began, time.time_ns(), False

    def expire_earlier_runs(self) -> None:
        """Only entries that the cluster has deleted may go."""
        self.run_and_check()
        self.site.run("backup", "expire", self.directory, "--keep-runs=1")
        firsts = self.site.first_indexes()
        self.saved &= {entry for log in self.record.living() for entry in log.entries if entry.index >= firsts[log.group]}
        self.expired_ns = self.ended_ns

    def check_list(self) -> None:
        """`--list` offers no time that a restore refuses."""
        listed = self.site.run("backup", self.directory, "--list", "--json")
        for period in json.loads(listed.text.splitlines()[0])["restorable"]:
            for end in period.values():
                self.site.run("restore", self.directory, "--check", f"--to-time={end}")

    # --- restore -------------------------------------------------------------------------------

    def plan_and_check(self, goal: Goal) -> Plan:
        """Judges what `restore --check` promises. The caller compares a restored cluster with the plan."""
        options = goal.options()
        done = self.site.run("restore", self.directory, "--check", *options, check=None)
        reasons = {group for group in (OFFSETS, *self.record.logs) if self._may_be_short(group, goal)}
        if goal.moment and self.record.states:
            firsts = self.site.first_indexes()
            reasons |= {group for group in self.record.states if firsts[group] > 1 or self.record.clock_wrong_until_ns}
        if done.status != 0:
            # The cluster may have trimmed or deleted a log after the goal, and before a run had it.
            late = set(map(int, re.findall(r"^group (\d+)(?: is torn| may be torn|: .* deleted)", done.text, re.M)))
            assert not late or goal.moment or goal.index, f"the last run is not whole: {done.text}"
            assert done.status == 1 and (late or reasons & _named(done)), f"restore {options} has no reason to fail: {done.text}"
            self.site.tell(f"needs --partial: {' '.join(re.findall(r'^group [0-9]+: .*', done.text, re.M))}")
            options.append("--partial")
            done = self.site.run("restore", self.directory, "--check", *options, check=3)
        rows = {int(row[0]): (int(row[1]), int(row[2])) for row in re.findall(r"^(\d+) +(\d+) +(\d+) ", done.text, re.M)}
        logs = {}
        for log in self.record.logs.values():
            if log.group in rows:
                logs[log.group] = self._restored_log(log, goal, *rows[log.group], done, log.group in reasons)
            self._check_presence(log, goal, log.group in rows, done)
        has_wrong_times = goal.moment is not None and self.record.clock_wrong_until_ns != 0
        return Plan(options, done.status, Record(logs, clock_wrong_until_ns=self.record.clock_wrong_until_ns),
                    keeps_offsets=done.status == 0 and not goal.index and not has_wrong_times, named=_named(done))

    def _due(self, log: Log, goal: Goal) -> list[Entry]:
        if goal.index and goal.index[0] == log.group:
            return [entry for entry in log.entries if entry.index <= goal.index[1]]
        return [entry for entry in log.entries if entry.sent_ns < (goal.moment or self.began).time_ns]

    def _may_be_short(self, group: int, goal: Goal) -> bool:
        if self.damage and self.damage[0] == group and not (goal.moment and goal.moment.time_ns < self.damage[1]):
            return True
        if goal.moment and self.record.clock_wrong_until_ns:
            return True
        has_index = goal.index is not None and goal.index[0] == group
        if group == OFFSETS or not (goal.moment or has_index):
            return False
        log = self.record.logs[group]
        count = len(self._due(log, goal))
        # The goal lies in a gap if the entry before or after it is missing. A state needs the earlier ones too.
        return not self.saved.issuperset(log.entries[0 if group == MACHINE else max(count - 1, 0):count + 1])

    def _check_presence(self, log: Log, goal: Goal, is_there: bool, done: Outcome) -> None:
        goal_ns = (goal.moment or self.began).time_ns
        if log.deleted_ns is None:
            assert is_there, f"restore lacks group {log.group}: {done.text}"
        elif log.deleted_ns > goal_ns:
            assert is_there or self.saved.isdisjoint(log.entries), f"restore lacks group {log.group}: {done.text}"
        elif not goal.moment:
            assert not is_there, f"restore brings the deleted group {log.group} back: {done.text}"

    def _restored_log(self, log: Log, goal: Goal, first: int, last: int, done: Outcome, may_be_short: bool) -> Log:
        due, is_named = self._due(log, goal), log.group in _named(done)
        entries = [entry for entry in log.entries if entry.index <= last]
        where = f"restore {goal.options()}, group {log.group}"
        if len(entries) < len(due):
            assert is_named, f"{where}: it ends before {due[len(entries)]} silently: {done.text}"
            assert may_be_short, f"{where}: it ends before {due[len(entries)]} without a reason: {done.text}"
            assert done.status != 0, f"{where}: status 0 without {due[len(entries)]}: {done.text}"
        has_index = goal.index is not None and goal.index[0] == log.group
        if goal.moment or has_index:
            late = [entry for entry in entries[len(due):] if has_index or not entry.has_wrong_time]
            is_warned = is_named and not has_index and self.record.clock_wrong_until_ns
            assert not late or is_warned, f"{where}: it has {late[0]}, which came later: {done.text}"
        trimmed_below = (goal.moment or self.began).trimmed_below.get(log.group, 0)
        if is_named or has_index:  # it can begin after a gap
            trimmed_below = max(trimmed_below, first)
        return dataclasses.replace(log, entries=entries, deleted_ns=None,
                                   trimmed_below=trimmed_below if log.group == MACHINE else min(trimmed_below, last + 1))


def _named(done: Outcome) -> set[int]:
    return set(map(int, re.findall(r"^group (\d+): ", done.text, re.M)))
