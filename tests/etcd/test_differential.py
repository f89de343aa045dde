"""The same calls go to Debian's etcd and to Sluice. Answers, errors and watch events must be equal.

tools/listeners/etcd/README.md lists the intended differences. They are in comparable(), has_two_errors(),
Pair.control(), Pair.is_comparable() and RandomCalls.operations().
"""

import collections
import http.client

from google.protobuf.json_format import MessageToDict

from access_case import AccessCase
from etcd_api import EVERYTHING, Error, prefix
from etcd_case import GROUP
from gateway_api import Gateway
from harness.env import free_port, seconds, wait_until
from random_calls import LONG_TTL_S, RandomCalls

PUT, DELETE = 0, 1
WATCHES_MAX = 8


def without_ids(value):
    if isinstance(value, dict):
        return {name: without_ids(inner) for name, inner in value.items() if name not in ("cluster_id", "member_id", "raft_term")}
    return list(map(without_ids, value)) if isinstance(value, list) else value


def comparable(answer):
    """A dictionary, without what names the server or depends on the time."""
    if answer.DESCRIPTOR.name == "LeaseTimeToLiveResponse":
        answer.keys.sort()
        answer.TTL = LONG_TTL_S if LONG_TTL_S - 900 < answer.TTL <= LONG_TTL_S else answer.TTL
    elif answer.DESCRIPTOR.name == "LeaseLeasesResponse":
        answer.leases.sort(key=lambda lease: lease.ID)
    return without_ids(MessageToDict(answer, preserving_proto_field_name=True))


def has_two_errors(txn, of_etcd, of_sluice, calls):
    """etcd 3.4 checks all puts before the ranges. Sluice names the first error, as etcd 3.6 does."""
    def revisions(fields):
        for operation in fields.get("success", []) + fields.get("failure", []):
            yield operation.get("request_range", {}).get("revision", 0)
            yield from revisions(operation.get("request_txn", {}))

    return (of_etcd.get("text", "").endswith("not found") and "required revision" in of_sluice.get("text", "") and
            any(one > 0 and not calls.compacted <= one <= calls.revision for one in revisions(txn)))


def covers(watch, event):
    key, first, end = event.kv.key, watch["key"] or b"\0", watch.get("range_end", b"")
    in_range = key >= first and (end == b"\0" or key < end) if end else key == first
    return in_range and ("NOPUT", "NODELETE")[event.type] not in watch.get("filters", ())


def has_lagging_watch(address):
    """etcd serves a watch from an earlier revision in a loop of 100 ms. No event shows it if none of them matches."""
    connection = http.client.HTTPConnection(address, timeout=seconds(20))
    try:
        connection.request("GET", "/metrics")
        return b"\netcd_debugging_mvcc_slow_watcher_total 0\n" not in connection.getresponse().read()
    finally:
        connection.close()


class Server:
    """The connection to one server, with one stream for all watches."""

    def __init__(self, client):
        self.client = client
        self.watches, self.renewals = client.stream("Watch"), client.stream("LeaseKeepAlive")
        self.events = collections.defaultdict(list)  # by watch

    def call(self, name, fields):
        try:
            return comparable(self.renewals.ask(**fields) if name == "LeaseKeepAlive" else getattr(self.client, name)(**fields))
        except Error as error:
            return {"error": error.code().name, "text": error.details(), "status": getattr(error, "http_status", None)}

    def read(self):
        """Reads one answer of the watches. Returns it unless it has events."""
        answer = self.watches.next()
        self.events[answer.watch_id] += answer.events
        return None if answer.events else answer

    def next_notice(self):
        while (answer := self.read()) is None:
            pass
        return answer

    def take_events(self, watch_id, count):
        while len(self.events[watch_id]) < count:
            notice = self.read()
            assert notice is None, notice
        return self.events.pop(watch_id)


class Pair:
    """Asks both servers, and compares."""

    def __init__(self, case, etcd_address, sluice, etcd=None):
        self.etcd_address, etcd = etcd_address, etcd or case.connect(etcd_address)
        self.case, self.etcd, self.sluice = case, Server(etcd), Server(sluice)
        self.servers = self.etcd, self.sluice
        self.calls = RandomCalls(case.random)
        self.all_events, self.log = etcd.watch(**EVERYTHING), []
        self.watches = {}  # id: its request, with the next revision to compare as `start_revision`
        self.recent = collections.deque(maxlen=5)
        self.seen = collections.Counter()

    def same(self, of_etcd, of_sluice):
        self.case.assertEqual(of_etcd, of_sluice, "etcd (-) and Sluice (+) differ. The last calls:\n" +
                              "\n".join(map(str, self.recent)))

    def call(self, name, fields):
        self.recent.append((name, fields))
        if name == "Compact":  # etcd would cancel a watch that lags.
            self.compare_events()
            wait_until(lambda: not has_lagging_watch(self.etcd_address), "etcd's watches have caught up")
        answers = [server.call(name, fields) for server in self.servers]
        if name == "Txn" and has_two_errors(fields, *answers, self.calls):
            return
        if answers[0].get("status") == 412:  # FailedPrecondition in the gateway of etcd 3.4
            answers[0]["status"] = 400
        self.same(*answers)
        self.seen[answers[0].get("text", name)] += 1
        if "error" not in answers[0]:
            self.calls.revision = max(self.calls.revision, int(answers[0]["header"]["revision"]))
            if name == "Compact":
                self.calls.compacted = fields["revision"]

    def control(self, **request):
        self.recent.append(("Watch", request))
        for server in self.servers:
            server.watches.send(**request)
        notices = [server.next_notice() for server in self.servers]
        start = request.get("create_request", {}).get("start_revision", 0)
        if start > 0 and not notices[0].canceled:  # Sluice names no revision whose events are still to come.
            notices[0].header.revision = max(1, min(notices[0].header.revision, start - 1))
        self.same(*map(comparable, notices))
        return notices[0]

    def create_watch(self, watch):
        start = watch.get("start_revision", 0)
        if not self.is_comparable(start):
            return
        notice = self.control(create_request=watch)
        if notice.canceled:
            self.seen[notice.cancel_reason] += 1
        elif 0 < start < self.calls.compacted:
            self.watches[notice.watch_id] = None
            self.same_compaction()
            self.cancel_watch(notice.watch_id)
        else:
            self.watches[notice.watch_id] = {**watch, "start_revision": start or self.calls.revision + 1}

    def is_comparable(self, start_revision):
        """At the revision of a compaction, etcd 3.4 loses deletions and previous values."""
        return start_revision == 0 or 0 < start_revision != self.calls.compacted

    def same_compaction(self):
        notices = [server.next_notice() for server in self.servers]
        self.same(*((one.watch_id, one.canceled, one.compact_revision) for one in notices))
        self.seen["compacted watch"] += 1

    def cancel_watch(self, watch_id):
        if self.watches[watch_id]:
            self.compare_events()
        self.control(cancel_request={"watch_id": watch_id})
        del self.watches[watch_id]
        self.same(*(server.events.pop(watch_id, []) for server in self.servers))

    def compare_events(self):
        """etcd's events of all keys say how many events each watch must get."""
        while (self.log[-1].kv.mod_revision if self.log else 1) < self.calls.revision:
            self.log += self.all_events.next().events
        for watch_id, watch in self.watches.items():
            start = watch["start_revision"]
            count = sum(event.kv.mod_revision >= start and covers(watch, event) for event in self.log)
            if count:
                self.recent.append((f"events of watch {watch_id}", watch))
                self.same(*(list(map(comparable, server.take_events(watch_id, count))) for server in self.servers))
            self.seen["events"] += count
            watch["start_revision"] = max(start, self.calls.revision + 1)

    def run(self, steps):
        random = self.case.random
        for _ in range(steps):
            if random.random() > 0.04:
                self.call(*self.calls.next())
            elif len(self.watches) < WATCHES_MAX:
                self.create_watch(self.calls.watch())
            else:
                self.cancel_watch(random.choice(sorted(self.watches)))
        for watch_id in sorted(self.watches):
            self.cancel_watch(watch_id)

    def use(self, client):
        """Continues with another connection to Sluice. Both streams begin again, and so do their ids."""
        self.servers = self.etcd, self.sluice = Server(self.etcd.client), Server(client)


class DifferentialCase(AccessCase):
    maxDiff = None

    def pair(self, size):
        self.etcd_cluster(size)
        return Pair(self, self.real_etcd(), self.connect())


class DifferentialTest(DifferentialCase):
    def test_random_calls_before_and_after_a_restart(self):
        pair = self.pair(1)
        pair.run(1200)
        self.nodes[1].kill()
        self.restart(self.nodes[1])
        pair.use(self.connect())
        pair.run(400)
        self.assertGreater(pair.seen["events"], 100, pair.seen)

    def test_requests_at_the_limits(self):
        pair = self.pair(1)
        puts = [{"request_put": {"key": b"%d" % number}} for number in range(129)]
        for count in 128, 129:
            pair.call("Txn", {"success": puts[:count]})
            pair.call("Txn", {"compare": [{"key": b"k"}] * count})
        for count in 63, 64, 65:
            pair.call("Txn", {"success": [{"request_txn": {"success": puts[64:64 + count]}}, *puts[:63]]})
        for size in 1_500_000, 1_600_000:
            pair.call("Put", {"key": b"large", "value": bytes(size)})
        pair.call("Range", {"key": b"large"})
        for revision in 0, 0, -1, 1 << 62:
            pair.call("Compact", {"revision": revision})
        pair.call("Range", {"key": b"1", "revision": -5})
        pair.call("LeaseRevoke", {"ID": 0})
        pair.call("LeaseTimeToLive", {"ID": 0})
        self.assertGreater(pair.seen["etcdserver: too many operations in txn request"], 1)
        self.assertEqual(pair.seen["etcdserver: request is too large"], 1)


class GatewayDifferentialTest(DifferentialCase):
    def gateways(self):
        return Gateway(self, self.real_etcd()), Gateway(self, self.etcd_cluster(1).nodes[1].endpoint)

    def test_random_calls(self):
        etcd, sluice = self.gateways()
        pair = Pair(self, etcd.address, sluice)
        pair.etcd.client = etcd  # Its streams stay with gRPC: see GatewayStream.
        pair.run(1000)
        self.assertGreater(pair.seen["events"], 20, pair.seen)

    def test_the_spellings_of_requests_and_the_lines_of_streams(self):
        def answers(gateway):
            for path, body in (
                    ("/v3/lease/grant", '{"ID":9223372036854775807,"TTL":"900"}'),
                    ("/v3beta/kv/put", ' {"key":"\\/w==","value":null,"lease":"9223372036854775807","other":{"a":[1]}}\n'),
                    ("/v3/kv/put", '{"key":"YQ==","value":""} and more'), ("/v3/kv/put", ""),
                    ("/v3/kv/range", '{"key":"AA==","rangeEnd":"AA==","sort_order":2,"sortTarget":"MOD"}'),
                    ("/v3/kv/txn", '{"compare":[{"key":"Yg==","target":"CREATE","createRevision":0}],"failure":[]}'),
                    ("/v3/kv/lease/leases", ""), ("/v3/kv/lease/revoke", '{"ID":3}')):
                status, answer = gateway.post(path, body)
                yield answer if status == 200 else (status, answer["code"], answer["message"])
            yield from gateway.lines("/v3/lease/keepalive", '{"ID":"9223372036854775807"}\n{"ID":3}')
            watch = gateway.lines("/v3/watch", '{"create_request":{"key":"YQ==","prev_kv":true,"filters":[]}}')
            yield next(watch)
            gateway.DeleteRange(key=b"a")
            yield next(watch)

        self.assertEqual(*(without_ids(list(answers(gateway))) for gateway in self.gateways()))


class PasswordsDifferentialTest(DifferentialCase):
    def setUp(self):
        """Both servers get `root` with all rights, and `app` with rights on some keys."""
        super().setUp()
        self.addresses = self.real_etcd("--bcrypt-cost=4"), f"127.0.0.1:{free_port()}"
        etcd = self.connect(self.addresses[0])
        for name in "root", "app":
            etcd.UserAdd(name=name, password="pässword")
            etcd.RoleAdd(name=name)
            etcd.UserGrantRole(user=name, role=name)
        for kind, keys in ("READWRITE", prefix(b"a")), ("READ", prefix(b"b")), ("WRITE", {"key": b"c"}):
            etcd.RoleGrantPermission(name="app", perm={"permType": kind, **keys})
        etcd.AuthEnable()

        self.secure_etcd()
        password = "--new-password-file", self.password_file("pässword")
        self.admin("user", "add", "root", *password, "--rights", "read,append,trim", "--on", GROUP)
        self.admin("user", "add", "app", *password, "--rights", "read", "--on-keys", "a*,b*")
        self.admin("user", "grant", "app", "--rights", "append", "--on-keys", "a*,c")

    def give_certificate(self, node):
        super().give_certificate(node)
        node.options["listen-client-urls"] += f",http://{self.addresses[1]}"
        node.options["allow-passwords-without-tls"] = None

    def compare(self, connect):
        def log_in(client, user):
            client.use_token(client.Authenticate(name=user, password="pässword").token)

        def clients(user=None):
            both = list(map(connect, self.addresses))
            for client in both if user else ():
                log_in(client, user)
            return both

        observer = self.connect(self.addresses[0])
        log_in(observer, "root")
        etcd, sluice = clients("root")
        pair = Pair(self, self.addresses[0], sluice, observer)
        pair.etcd.client = etcd
        pair.run(300)

        pair.etcd.client, pair.sluice.client = clients("app")
        pair.seen.clear()
        calls = pair.calls
        calls.has_empty_ranges = False  # etcd refuses some of them, by the shape of its tree of rights.
        for _ in range(150):
            # In a transaction, etcd 3.4 checks no rights for nested ones, nor for the lease and prev_kv of a put.
            txn = calls.txn(depth=2)
            for operation in txn["success"] + txn["failure"]:
                operation.get("request_put", {}).update(lease=0, prev_kv=False)
            for name, fields in (("Put", calls.put()), ("Range", calls.range()), ("DeleteRange", calls.delete()), ("Txn", txn)):
                pair.call(name, fields)
        for outcome in "Put", "Range", "DeleteRange", "etcdserver: permission denied":
            self.assertGreater(pair.seen[outcome], 3, pair.seen)

        pair.etcd.client, pair.sluice.client = clients()
        for name, password in ("app", "wrong"), ("nobody", "pässword"), ("", ""):
            pair.call("Authenticate", {"name": name, "password": password})
        for name in "Put", "Range":
            pair.call(name, {"key": b"a"})
        for server in pair.servers:
            server.client.use_token("unknown.1")
        pair.call("Range", {"key": b"a"})
        self.assertEqual((pair.seen["etcdserver: user name is empty"], pair.seen["etcdserver: invalid auth token"]), (2, 1))

    def test_grpc(self):
        self.compare(self.connect)

    def test_the_gateway(self):
        self.compare(lambda address: Gateway(self, address))


class DifferentialLongTest(DifferentialCase):
    def test_random_calls_at_each_of_three_nodes_that_restart_from_snapshots(self):
        self.node_options["snapshot_every"] = "64KiB"
        pair = self.pair(3)
        for node in [*self.nodes.values()] * 2:
            node.kill()
            self.restart(node)
            pair.use(self.connect(node))
            pair.run(1500)
        errors = [text for text in pair.seen if ": " in text]
        self.assertGreaterEqual(len(errors), 10, pair.seen)
        self.assertGreater(pair.seen["compacted watch"], 0, pair.seen)
