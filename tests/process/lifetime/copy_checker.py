"""The rules for `sluice copy`: each entry arrives once and in order, or the command names a real gap."""

import collections
import re
import subprocess
from dataclasses import dataclass
from typing import Any

from harness.copies import to
from harness.env import BINARY

from .checker import read_log
from .deployment import Outcome, Site, new_cluster, supports
from .record import MACHINE, Entry, Log


@dataclass
class Place:
    position: int = 0  # of the next entry in the record
    target_index: int = 1  # the next one to compare
    named_below: int = 0  # the command has said that it leaves out the entries before this index of the source


class Standby:
    """The cluster that gets the copy of a site."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.cluster, tls = new_cluster(site.case, f"standby-of-{site.name}", 1)
        site.callback(self.cluster.close)
        self.operator = tls / "user-operator"
        self.cluster.start()
        self.cluster._control = self.cluster.pipe("--tls-dir", str(self.operator))
        self.cluster.wait_for_leader()
        self.places: dict[int, Place] = collections.defaultdict(Place)
        self.follower: subprocess.Popen | None = None
        self.follower_log = site.directory / "copy.log"

    def command(self, *options: Any) -> list[Any]:
        without = ["--without=users"] if supports("copy", "--without") else []  # the keeper is no admin
        return ["copy", *options, *without, *self.site.login("keeper"), *to(self.cluster), "--to-tls-dir", self.operator]

    def follow(self) -> None:
        if self.follower is None:
            self.follower = self.site.spawn([BINARY, *self.command("--all", "--follow")], self.follower_log,
                                            self.follower_log)

    def copy_and_check(self) -> None:
        """Kills a follower, runs `copy --all`, and follows its advice for each gap."""
        if self.follower is not None:
            assert self.follower.poll() is None, f"copy --follow has ended: {self.follower_log.read_text()}"
            self.follower.kill()
            self.follower.wait()
            self.follower = None
            self._note_beginnings(self.follower_log.read_text())
        gaps = self._judge(self.site.run(*self.command("--all"), check=None), self.site.record.living())
        while gaps:  # retention can pass the advised index, but no entries are added
            group, first = gaps.popitem()
            self.places[group].named_below = first
            done = self.site.run(*self.command("--group", group, "--from", first), check=None)
            gaps |= self._judge(done, [log for log in self.site.record.living() if log.group == group])

    def check_at_end(self) -> None:
        if self.follower is not None:
            self.copy_and_check()

    def _note_beginnings(self, text: str) -> None:
        for group, first in re.findall(r"group (\d+): the copy begins at index (\d+)", text):
            assert int(group) not in (MACHINE, *self.site.record.states), f"copy passes a snapshot: {text}"
            place = self.places[int(group)]
            place.named_below = max(place.named_below, int(first))

    def _judge(self, done: Outcome, logs: list[Log]) -> dict[int, int]:
        """Returns the groups with a gap, and the advised index for each."""
        self._note_beginnings(done.text)
        gaps = {int(group): int(first) for group, first in re.findall(r"--group (\d+) --from (\d+)", done.text)}
        assert done.status == (1 if gaps else 0), f"copy has status {done.status} with gaps {gaps}: {done.text}"
        firsts = self.site.first_indexes()
        needed = {log.group for log in logs} | {group for group in self.site.record.states if firsts[group] > 1}
        assert gaps.keys() <= needed, f"copy stops for a group that it does not need: {done.text}"
        assert gaps.keys().isdisjoint({MACHINE, *self.site.record.states}) or "state machine is not copied" in done.text, (
            f"copy does not say that it lacks a state: {done.text}")
        for log in logs:
            missing = self._compare(log)
            if log.group not in gaps:
                assert not missing, f"the copy lacks {missing[0]}, and does not name its group: {done.text}"
                continue
            assert gaps[log.group] <= firsts[log.group], f"copy advises to skip entries that exist: {done.text}"
            assert missing and missing[0].index < gaps[log.group], (
                f"copy reports a gap in group {log.group}, but it missed no entry: {done.text}")
        return gaps

    def _compare(self, log: Log) -> list[Entry]:
        """Checks the new entries of the copy. Returns those that it still lacks."""
        place = self.places[log.group]
        found = read_log(self.cluster, log.group, place.target_index)
        place.target_index = found.last_index + 1
        for _, data in found.entries:
            for entry in log.entries[place.position:]:
                place.position += 1
                if entry.data == data:
                    break
                assert entry.index < place.named_below, f"the copy has {data[:24]!r} in the place of {entry}"
            else:
                raise AssertionError(f"the copy has {data[:24]!r} twice, or nobody appended it")
        return [entry for entry in log.entries[place.position:] if entry.index >= place.named_below]
