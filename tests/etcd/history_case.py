"""Clients that write, read, watch and lock at all nodes, and record what they see for checker.py."""

import contextlib
import itertools
import random
import threading
import time

from checker import Call, Change, Hold, Progress, check_calls, check_lock, check_watch
from etcd_api import EVERYTHING, HAS_LEADER, Code, Error, prefix
from etcd_case import EtcdCase
from harness.env import wait_until

KEYS = tuple(b"key/%d" % number for number in range(5))
LOCK, LOCK_TTL_S = b"lock/", 2
CALL_TIMEOUT_S = 2
# What a client may get while a node is down or has no majority.
OUTAGES = Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELLED


def changes_of(answer):
    return [Change(event.kv.mod_revision, event.kv.key, None if event.type else event.kv.value) for event in answer.events]


class Actor(threading.Thread):
    """Repeats step() at one node."""

    def __init__(self, client, seed):
        super().__init__(daemon=True)
        self.client, self.random = client, random.Random(seed)
        self.stopping, self.failure = threading.Event(), None

    def run(self):
        try:
            while not self.stopping.is_set():
                try:
                    self.step()
                except Error as error:
                    if error.code() not in OUTAGES:
                        raise
                    time.sleep(0.05)
        except Exception as failure:
            self.failure = failure

    def finish(self):
        self.stopping.set()
        self.join()
        if self.failure:
            raise self.failure


class Caller(Actor):
    """A caller that only reads keeps asking a node that has no majority, where a writer waits."""
    values = itertools.count()

    def __init__(self, client, seed, writes):
        super().__init__(client, seed)
        self.kinds = [self.get, self.list] + [self.put, self.put, self.swap, self.move] * writes
        self.calls, self.acknowledged, self.known = [], 0, {}

    def step(self):
        call = Call(time.monotonic())
        self.calls.append(call)
        answer, pairs = self.random.choice(self.kinds)(call, self.random.choice(KEYS), b"%d" % next(self.values))
        call.end, call.revision = time.monotonic(), answer.header.revision
        call.found = {pair.key: (pair.value, pair.mod_revision) for pair in pairs}
        self.known.update({key: call.found.get(key, (None, 0))[1] for key in call.reads})
        self.acknowledged += 1
        time.sleep(self.random.random() * 0.02)

    def get(self, call, key, _value):
        call.reads = key,
        answer = self.client.Range(key=key)
        return answer, answer.kvs

    def list(self, call, _key, _value):
        call.reads = KEYS
        answer = self.client.Range(**prefix(b"key/"))
        return answer, answer.kvs

    def put(self, call, key, value):
        call.writes = {key: value}
        return self.client.Put(key=key, value=value), []

    def swap(self, call, key, value):
        """The transaction of Kubernetes."""
        call.writes = {key: value}
        return self.if_unchanged(call, key, [{"request_put": {"key": key, "value": value}}])

    def move(self, call, key, value):
        other = self.random.choice([one for one in KEYS if one != key])
        call.writes = {key: None, other: value}
        return self.if_unchanged(call, key, [{"request_delete_range": {"key": key}},
                                             {"request_put": {"key": other, "value": value}}])

    def if_unchanged(self, call, key, operations):
        call.expects, call.reads = {key: self.known.get(key, 0)}, KEYS
        read = {"request_range": prefix(b"key/")}
        answer = self.client.Txn(compare=[{"key": key, "target": "MOD", "mod_revision": call.expects[key]}],
                                 success=[*operations, read], failure=[read])
        call.succeeded = answer.succeeded
        return answer, answer.responses[-1].response_range.kvs


class Watcher(Actor):
    """Continues after its last change when its stream ends, as etcd's clients do."""

    def __init__(self, client, seed):
        super().__init__(client, seed)
        self.received, self.revision = [], 1

    def step(self):
        with contextlib.closing(self.client.stream("Watch", HAS_LEADER)) as stream:
            stream.send(create_request={**EVERYTHING, "start_revision": self.revision + 1})
            while not self.stopping.is_set():
                if self.random.random() < 0.1:
                    stream.send(progress_request={})
                if answer := stream.poll(0.1):
                    self.take(answer)

    def take(self, answer):
        assert not answer.canceled, answer
        if answer.events:
            self.received += changes_of(answer)
            self.revision = answer.events[-1].kv.mod_revision
        elif not answer.created:
            self.received.append(Progress(answer.header.revision))


class Locker(Actor):
    """Takes the lock with a lease and renews it for a while. Then it releases the lock, or lets the lease expire."""

    def __init__(self, client, seed):
        super().__init__(client, seed)
        self.holds = []

    def step(self):
        if self.client.Range(key=LOCK).count:
            time.sleep(0.03)
            return
        safe_until = time.monotonic() + LOCK_TTL_S
        lease = self.client.LeaseGrant(TTL=LOCK_TTL_S).ID
        if not self.acquire(lease):
            return
        begin = time.monotonic()
        self.holds.append(Hold(self.name, begin, safe_until))
        with contextlib.closing(self.client.stream("LeaseKeepAlive")) as stream:
            for _ in range(self.random.choice([0, 1, 1, 10])):
                time.sleep(0.3)
                sent = time.monotonic()
                stream.send(ID=lease)
                answer = stream.poll(CALL_TIMEOUT_S)
                if not answer or answer.TTL <= 0:
                    return
                self.holds[-1] = Hold(self.name, begin, sent + answer.TTL)
        if self.random.random() < 0.7:
            self.holds[-1] = Hold(self.name, begin, min(self.holds[-1].end, time.monotonic()))
            with self.unless_expired():
                self.client.LeaseRevoke(ID=lease)

    def acquire(self, lease):
        with self.unless_expired():
            return self.client.Txn(compare=[{"key": LOCK, "target": "CREATE", "create_revision": 0}],
                                   success=[{"request_put": {"key": LOCK, "lease": lease}}]).succeeded
        return False

    @staticmethod
    @contextlib.contextmanager
    def unless_expired():
        try:
            yield
        except Error as error:
            if error.code() != Code.NOT_FOUND:
                raise


class HistoryCase(EtcdCase):
    def start_clients(self):
        self.callers, self.watchers, self.lockers = [], [], []
        for node in self.nodes.values():
            client, seed = self.connect(node, timeout_s=CALL_TIMEOUT_S), self.random.random
            node.callers = [Caller(client, seed(), writes) for writes in (True, True, False)]
            self.callers += node.callers
            self.watchers.append(Watcher(client, seed()))
            self.lockers.append(Locker(client, seed()))
        for actor in self.callers + self.watchers + self.lockers:
            self.addCleanup(actor.finish)
            actor.start()

    def wait_for_calls(self, count=10, but_not=()):
        """Until each caller has so many further answers, except those at some nodes."""
        goals = {caller: caller.acknowledged + count for node in self.nodes.values() if node not in but_not
                 for caller in node.callers}
        wait_until(lambda: all(caller.acknowledged >= goal or caller.failure for caller, goal in goals.items()),
                   "all callers get answers", 60, 0.05)

    def wait_for_holds(self, count):
        def holds():
            return sum(len(locker.holds) for locker in self.lockers)

        goal = holds() + count
        wait_until(lambda: holds() >= goal, f"the lock is taken {count} times", 90, 0.05)

    def check_history(self):
        self.wait_for_calls()
        for actor in self.callers + self.lockers:
            actor.finish()
        client = self.connect()
        for lease in client.LeaseLeases().leases:
            with Locker.unless_expired():
                client.LeaseRevoke(ID=lease.ID)
        # A call that timed out can still take effect. So the history ends with a write, and not with the log.
        last = Call(time.monotonic(), writes={KEYS[0]: b"last"})
        end = last.revision = client.Put(key=KEYS[0], value=b"last").header.revision
        log, stream = [], client.watch(**EVERYTHING, start_revision=1)
        while not log or log[-1].revision < end:
            log += changes_of(stream.next())
        log = [change for change in log if change.revision <= end]

        model = check_calls([last, *(call for caller in self.callers for call in caller.calls)], log, LOCK)
        for watcher in self.watchers:
            wait_until(lambda: watcher.revision >= end or watcher.failure, f"a watch reaches revision {end}", 60)
            watcher.finish()
            check_watch([one for one in watcher.received if one.revision <= end], log)
        check_lock([hold for locker in self.lockers for hold in locker.holds])
        for node in self.nodes.values():
            pairs = self.connect(node).Range(**prefix(b"key/"), revision=end).kvs
            self.assertEqual({pair.key: (pair.value, pair.mod_revision) for pair in pairs}, model.state(KEYS, end))
        self.assertEqual(len({self.connect(node).HashKV(revision=end).hash for node in self.nodes.values()}), 1)
