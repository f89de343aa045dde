"""The rules for a history of Redis' clients. README.md explains them.

Each key is a sequence that only grows, and each write adds a token that no other write has. So the final
sequences show the one order that the writes can have had, and no search is needed.
"""

import bisect
import collections
import itertools
from typing import NamedTuple


class Write(NamedTuple):
    """It was sent, with whatever outcome. It adds its token to all of its keys, or to none."""
    token: str
    keys: tuple
    connection: str


class Sight(NamedTuple):
    """A reply, which says that `token` is at `position` (from 1) of the key. 0: the key is empty. None: somewhere."""
    began: float
    ended: float
    key: str
    position: int | None
    token: str | None
    acknowledges: bool = False  # It is the reply to the write of the token. Else it names the end of the sequence.


class History:
    def __init__(self):
        self.writes = []  # those of one connection are in its order
        self.sights = []
        self.final = {}  # {key: [token]}


class Checker:
    RULES = ("nothing_lost", "nothing_seen_is_undone", "nothing_invented", "nothing_doubled", "no_stale_read",
             "writes_in_real_order", "no_read_of_the_future", "all_or_nothing", "connection_order")

    def __init__(self, history):
        self.history = history
        self.positions = {key: {token: at for at, token in enumerate(tokens, 1)} for key, tokens in history.final.items()}
        self.placed = collections.defaultdict(list)
        for sight in sorted(history.sights, key=lambda sight: sight.ended):
            if sight.position is not None:
                self.placed[sight.key].append(sight)

    def mistakes(self):
        """{rule: [what breaks it]}, for the rules that are broken."""
        return {rule: found for rule in self.RULES if (found := list(getattr(self, rule)()))}

    def _is_kept(self, sight):
        at = self.positions[sight.key].get(sight.token)
        return sight.position == 0 or (at is not None and sight.position in (None, at))

    def _with_known_ends(self):
        """Each sight with a position, and the highest position that any client had seen before it began."""
        for sights in self.placed.values():
            times = [sight.ended for sight in sights]
            highest = [0, *itertools.accumulate((sight.position for sight in sights), max)]
            for sight in sights:
                yield sight, highest[bisect.bisect_left(times, sight.began)]

    def nothing_lost(self):
        return (sight for sight in self.history.sights if sight.acknowledges and not self._is_kept(sight))

    def nothing_seen_is_undone(self):
        return (sight for sight in self.history.sights if not sight.acknowledges and not self._is_kept(sight))

    def nothing_invented(self):
        sent = {write.token for write in self.history.writes}
        return ((key, token) for key, tokens in self.history.final.items() for token in tokens if token not in sent)

    def nothing_doubled(self):
        return ((key, token) for key, tokens in self.history.final.items()
                for token, count in collections.Counter(tokens).items() if count > 1)

    def no_stale_read(self):
        return ((sight, known) for sight, known in self._with_known_ends() if not sight.acknowledges and sight.position < known)

    def writes_in_real_order(self):
        return ((sight, known) for sight, known in self._with_known_ends() if sight.acknowledges and sight.position <= known)

    def no_read_of_the_future(self):
        began = {sight.token: sight.began for sight in self.history.sights if sight.acknowledges}
        return (sight for sight in self.history.sights if sight.ended < began.get(sight.token, 0))

    def all_or_nothing(self):
        return (write for write in self.history.writes if len({write.token in self.positions[key] for key in write.keys}) > 1)

    def connection_order(self):
        """What remains of a connection's writes is their beginning, in their order."""
        broken, last = set(), {}
        for write in self.history.writes:
            key = write.keys[0]
            at = self.positions[key].get(write.token)
            if at is None:
                broken.add(write.connection)
            elif write.connection in broken or at < last.get((write.connection, key), 0):
                yield write
            else:
                last[write.connection, key] = at
