"""Checks what clients saw: calls, watches and locks.

The calls are linearizable if some order of them obeys both the model of a store and the real time. The checker need
not search for that order. Each answer has a revision, and a watch from the first revision gives the *log* of all
changes. So it verifies the order that the store claims, in O(n log n).
"""

import bisect
import collections
import dataclasses
import itertools
import math

Change = collections.namedtuple("Change", "revision key value")  # The value of a deletion is None.
Progress = collections.namedtuple("Progress", "revision")  # The watch has all changes up to here.
Hold = collections.namedtuple("Hold", "client begin end")  # The client could rely on having the lock.


class Violation(AssertionError):
    pass


def require(condition, text):
    if not condition:
        raise Violation(text)


@dataclasses.dataclass
class Call:
    """A transaction: if `expects` holds, it does `writes`. It then reads `reads`."""
    begin: float
    expects: dict = dataclasses.field(default_factory=dict)  # key: its mod_revision, or 0 for none
    writes: dict = dataclasses.field(default_factory=dict)  # key: value or None. One value is unique in the history.
    reads: tuple = ()  # keys
    # The answer. A call without one may take effect at any time after its beginning, or never.
    end: float = math.inf
    revision: int | None = None
    succeeded: bool = True
    found: dict = dataclasses.field(default_factory=dict)  # key: (value, mod_revision)


class Model:
    """The store at each revision."""

    def __init__(self, log):
        self.by_revision, self.by_key = collections.defaultdict(dict), collections.defaultdict(list)
        self.revision = 1
        for change in log:
            require(change.revision in (max(self.revision, 2), self.revision + 1),
                    f"the log continues with {change} after revision {self.revision}")
            require(change.key not in self.by_revision[change.revision], f"the log repeats {change}")
            self.revision = change.revision
            self.by_revision[change.revision][change.key] = change.value
            self.by_key[change.key].append(change)

    def state(self, keys, revision):
        """{key: (value, mod_revision)} of those keys that exist."""
        found = {}
        for key in keys:
            count = bisect.bisect_right(self.by_key[key], revision, key=lambda change: change.revision)
            if count and (last := self.by_key[key][count - 1]).value is not None:
                found[key] = last.value, last.revision
        return found

    def holds(self, expects, revision):
        state = self.state(expects, revision)
        return all(state.get(key, (None, 0))[1] == expected for key, expected in expects.items())

    def effect(self, writes, revision):
        """A deletion of a missing key changes nothing."""
        return {key: value for key, value in writes.items() if value is not None or self.state([key], revision)}


def check_calls(calls, log, foreign_prefix=b"lock/"):
    """Keys with `foreign_prefix` are written by others than `calls`. Returns the model."""
    model = Model(log)
    authors = _find_authors(calls, model, foreign_prefix)
    placed = [(call, revision, True) for revision, call in authors.items()]
    for call in calls:
        if call.revision is None:
            continue
        require(call.revision <= model.revision, f"the log ends at {model.revision}, before {call}")
        if call.succeeded and call.writes:
            require(authors.get(call.revision) is call, f"an acknowledged write is not at its revision: {call}")
        else:
            require(model.holds(call.expects, call.revision) == call.succeeded, f"a comparison is wrong: {call}")
            placed.append((call, call.revision, False))
        state = model.state(call.reads, call.revision)
        require(call.found == state, f"a read is wrong: {call}. The store had {state}")
    _check_real_time(placed)
    return model


def _find_authors(calls, model, foreign_prefix):
    """{revision: the call that made it}"""
    by_value = {value: call for call in calls for value in call.writes.values() if value is not None}
    authors, applied = {}, set()
    for revision, changes in model.by_revision.items():
        if all(key.startswith(foreign_prefix) for key in changes):
            continue
        call = next((by_value[value] for value in changes.values() if value in by_value), None)
        require(call, f"no client wrote revision {revision}: {changes}")
        require(id(call) not in applied, f"a call was applied twice: {call}")
        require(call.succeeded, f"a call that failed was applied: {call}")
        require(model.holds(call.expects, revision - 1), f"a comparison is wrong at revision {revision}: {call}")
        require(model.effect(call.writes, revision - 1) == changes, f"revision {revision} has only {changes} of {call}")
        applied.add(id(call))
        authors[revision] = call
    return authors


def _check_real_time(placed):
    """A call comes after each call that had ended when it began. A read comes after the write of its revision."""
    ended = sorted(placed, key=lambda one: one[0].end)
    ends = [call.end for call, _, _ in ended]
    newest = list(itertools.accumulate(ended, lambda a, b: max(a, b, key=lambda one: one[1])))
    for call, revision, is_write in placed:
        if count := bisect.bisect_left(ends, call.begin):
            earlier, seen, _ = newest[count - 1]
            require(revision >= seen + is_write, f"stale: {call} is at revision {revision}, but began after {earlier}")


def check_watch(received, log):
    """`received` is what a watch of all keys got from the first revision on, over all its connections."""
    count = 0
    for one in received:
        due = log[count] if count < len(log) else None
        if isinstance(one, Progress):
            require(not due or due.revision > one.revision, f"a watch got {one} before {due}")
        else:
            require(one == due, f"a watch got {one} in place of {due}")
            count += 1
    require(count == len(log), f"a watch lacks the last {len(log) - count} changes")


def check_lock(holds):
    holds = sorted((hold for hold in holds if hold.begin < hold.end), key=lambda hold: hold.begin)
    for first, second in itertools.pairwise(holds):
        require(first.end <= second.begin, f"two clients held the lock: {first}, {second}")
