"""What Kafka's clients did and saw, and the rules that it must obey. No IO: test_checker.py feeds it by hand.

Times come from one clock. A request has a time before it was sent, and an answer a time after it arrived. So a late
note can hide a mistake, but cannot invent one.
"""

import bisect
import collections
import dataclasses
import math

# `place` is (topic, partition). An ack has the offset -1, and may have the partition -1, if the client does not tell.
Send = collections.namedtuple("Send", "time producer idempotent topic value")
Ack = collections.namedtuple("Ack", "time place offset value")
Read = collections.namedtuple("Read", "time group consumer place offset value")  # place None: a new assignment
Trim = collections.namedtuple("Trim", "time place before")
Bound = collections.namedtuple("Bound", "asked time place offset")
# One writer commits rising numbers, one after the other. `acked` is a time, or infinite if the outcome is unknown.
Commit = collections.namedtuple("Commit", "node offset acked")
Committed = collections.namedtuple("Committed", "asked offset")

# For reading the clocks.
CLOCK_SLACK_S = 0.1


@dataclasses.dataclass
class History:
    sends: list = dataclasses.field(default_factory=list)
    acks: list = dataclasses.field(default_factory=list)
    reads: list = dataclasses.field(default_factory=list)
    trims: list = dataclasses.field(default_factory=list)
    starts: list = dataclasses.field(default_factory=list)  # Bound. The last ones are asked after `logs` were read.
    ends: list = dataclasses.field(default_factory=list)  # Bound
    commits: list = dataclasses.field(default_factory=list)
    committed: list = dataclasses.field(default_factory=list)
    retention_s: dict = dataclasses.field(default_factory=dict)  # by topic
    logs: dict = dataclasses.field(default_factory=dict)  # {place: {offset: value}} when all producers have ended
    logs_read: float = math.inf
    gapless: set = dataclasses.field(default_factory=set)  # the topics of the new format
    # {topic: a time between its deletion and its second creation}. `logs` has the second topic.
    deleted: dict = dataclasses.field(default_factory=dict)
    # Producers that have given records up. They send the others again in a new epoch, which no broker can recognize.
    gave_up: set = dataclasses.field(default_factory=set)
    epochs: dict = dataclasses.field(default_factory=dict)  # {(place, offset): (producer id, epoch)} of `logs`
    # The groups whose members end only by closing, and never lose their sessions.
    orderly: set = dataclasses.field(default_factory=set)
    final_offsets: dict = dataclasses.field(default_factory=dict)  # {group: {place: offset}} when its members have read all


class Checker:
    """Each rule yields a sentence for each mistake."""

    RULES = ("one_record_at_an_offset", "nothing_invented", "nothing_lost", "nothing_doubled", "producer_order",
             "consumer_order", "consumer_skips_nothing", "group_skips_nothing", "start_deletes_nothing_living",
             "end_covers_acks", "no_commit_overwritten", "no_gaps", "one_owner", "group_commits_all")

    def __init__(self, history):
        self.history = history
        self.sent = {send.value: send for send in history.sends}
        self.reads_and_assignments = [read for read in history.reads if not self.is_from_deleted_topic(read)]
        self.reads = [read for read in self.reads_and_assignments if read.place]
        self.binding_acks = [ack for ack in history.acks if not self.may_be_in_deleted_topic(ack)]
        self.acks = [ack for ack in self.binding_acks if ack.offset >= 0]
        # Deleted records are known from the acks and the reads.
        self.sightings = [(place, offset, value) for place, log in history.logs.items() for offset, value in log.items()]
        self.sightings += [(seen.place, seen.offset, seen.value) for seen in self.acks + self.reads]
        self.known = collections.defaultdict(dict)
        for place, offset, value in self.sightings:
            self.known[place].setdefault(offset, value)
        self.offsets = collections.defaultdict(list, {place: sorted(log) for place, log in self.known.items()})

    def mistakes(self):
        """{rule: sentences} of the rules that are broken."""
        return {rule: found for rule in self.RULES if (found := list(getattr(self, rule)()))}

    def may_be_in_deleted_topic(self, ack):
        return ack.value in self.sent and self.sent[ack.value].time < self.history.deleted.get(ack.place[0], -math.inf)

    def is_from_deleted_topic(self, read):
        return read.place and self.may_be_in_deleted_topic(read) and \
            self.history.logs.get(read.place, {}).get(read.offset) != read.value

    def lives(self, place, offset, time):
        """True if neither a trim nor the retention allowed the deletion of a record at this time."""
        if any(trim.place == place and offset < trim.before and trim.time <= time for trim in self.history.trims):
            return False
        send = self.sent.get(self.known[place][offset])
        return not (send and self.expired(send, time))

    def expired(self, send, time):
        return send.topic in self.history.retention_s and \
            send.time + self.history.retention_s[send.topic] <= time + CLOCK_SLACK_S

    def between(self, place, after, before):
        offsets = self.offsets[place]
        return offsets[bisect.bisect_right(offsets, after):bisect.bisect_left(offsets, before)]

    def steps(self):
        """Pairs of reads that follow each other in a partition, at one consumer with one assignment."""
        last = collections.defaultdict(dict)
        for read in self.reads_and_assignments:
            if read.place is None:
                last[read.consumer].clear()
                continue
            if read.place in last[read.consumer]:
                yield last[read.consumer][read.place], read
            last[read.consumer][read.place] = read

    def one_record_at_an_offset(self):
        for place, offset, value in self.sightings:
            if value != self.known[place][offset]:
                yield f"{place} has {self.known[place][offset]} and {value} at {offset}"

    def nothing_invented(self):
        for place, offset, value in self.sightings:
            if value not in self.sent or self.sent[value].topic != place[0]:
                yield f"nobody sent {value} to {place}, but it is at {offset}"

    def nothing_lost(self):
        """An acknowledged record, and one that a consumer got, stays as long as it lives."""
        history = self.history
        for place, offsets in self.offsets.items():
            for offset in offsets:
                if offset not in history.logs.get(place, {}) and self.lives(place, offset, history.logs_read):
                    yield f"{self.known[place][offset]} was at {offset} of {place}, and is lost"
        seen = {value for _, _, value in self.sightings}
        trimmed = {trim.place[0] for trim in history.trims}
        for ack in self.binding_acks:
            if ack.value not in seen and ack.place[0] not in trimmed and not self.expired(self.sent[ack.value], history.logs_read):
                yield f"{ack.value} was acknowledged, and is lost"

    def idempotent(self, place):
        for offset in self.offsets[place]:
            send = self.sent.get(self.known[place][offset])
            if send and send.idempotent:
                yield offset, send, self.history.epochs.get((place, offset)) if send.producer in self.history.gave_up else None

    def nothing_doubled(self):
        first = {}
        for place in self.offsets:
            for offset, send, epoch in self.idempotent(place):
                if first.setdefault((send.value, epoch), (place, offset)) != (place, offset):
                    yield f"{send.value} is at {first[send.value, epoch]} and at {(place, offset)}"

    def producer_order(self):
        number = {send.value: position for position, send in enumerate(self.history.sends)}
        for place in self.offsets:
            last = {}
            for offset, send, epoch in self.idempotent(place):
                if number[send.value] < number[last.get((send.producer, epoch), send.value)]:
                    yield f"{send.value} at {offset} of {place} follows {last[send.producer, epoch]}"
                last[send.producer, epoch] = send.value

    def consumer_order(self):
        for before, read in self.steps():
            if read.offset <= before.offset:
                yield f"{read.consumer} got {read.offset} of {read.place} after {before.offset}"

    def consumer_skips_nothing(self):
        for before, read in self.steps():
            if any(self.lives(read.place, offset, read.time) for offset in self.between(read.place, before.offset, read.offset)):
                yield f"{read.consumer} jumped from {before.offset} to {read.offset} in {read.place}"

    def group_skips_nothing(self):
        """A member gets each record, unless it was deleted when the group first got a later one."""
        for group in {read.group for read in self.history.reads}:
            first_read = {}
            for read in self.reads:
                if read.group == group:
                    first_read.setdefault((read.place, read.offset), read.time)
            for place, offsets in self.offsets.items():
                passed = self.history.logs_read
                for offset in reversed(offsets):
                    if (place, offset) in first_read:
                        passed = min(passed, first_read[place, offset])
                    elif self.lives(place, offset, passed):
                        yield f"no member of {group} got {offset} of {place}"

    def start_deletes_nothing_living(self):
        for start in self.history.starts:
            for offset in self.between(start.place, -1, start.offset):
                if self.lives(start.place, offset, start.time):
                    yield f"{start} is after the living record {offset}, {self.sent.get(self.known[start.place][offset])}"

    def end_covers_acks(self):
        """A consumer that starts at a stale end gets old records, and one that is reset to it gets them twice."""
        times, highest = collections.defaultdict(list), collections.defaultdict(lambda: [-1])
        for ack in sorted(self.acks):
            times[ack.place].append(ack.time)
            highest[ack.place].append(max(highest[ack.place][-1], ack.offset))
        for end in self.history.ends:
            acked = highest[end.place][bisect.bisect_left(times[end.place], end.asked)]
            if end.offset <= acked:
                yield f"{end.place} ended at {end.offset} after the ack of {acked}"

    def no_commit_overwritten(self):
        """No answer is older than an acknowledged commit. There is one exception: a node may take two commits that wait
        on different connections in any order."""
        commits = {commit.offset: commit for commit in self.history.commits}
        for answer in self.history.committed:
            source = commits.get(answer.offset)
            if source is None and answer.offset != -1:
                yield f"nobody committed {answer.offset}"
                continue
            for later in self.history.commits:
                overtaken = source and source.acked == math.inf and source.node == later.node
                if later.offset > answer.offset and later.acked < answer.asked and not overtaken:
                    yield f"the committed offset was {answer.offset} after node {later.node} acknowledged {later.offset}"
                    break

    def no_gaps(self):
        """In the new format, a log has a record at each offset from its start on."""
        for place, log in self.history.logs.items():
            if place[0] in self.history.gapless and log:
                start = max((start.offset for start in self.history.starts if start.place == place), default=0)
                if missing := [offset for offset in range(min(start, *log), max(log)) if offset not in log]:
                    yield f"{place} has no records at {missing[:5]}"

    def one_owner(self):
        """A member commits before it gives a partition up. So only a second owner gets a record again."""
        first = {}
        for read in self.reads:
            if read.group in self.history.orderly:
                if (owner := first.setdefault((read.group, read.place, read.offset), read.consumer)) != read.consumer:
                    yield f"{owner} and {read.consumer} got {read.offset} of {read.place}"

    def group_commits_all(self):
        """Also a member whose session had ended can commit."""
        for group, offsets in self.history.final_offsets.items():
            for place, log in self.history.logs.items():
                if log and offsets.get(place, -1) <= max(log):
                    yield f"{group} has committed {offsets.get(place)} of {place}, whose last record is at {max(log)}"
