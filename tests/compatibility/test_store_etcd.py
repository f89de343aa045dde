"""The clusters of `sluice etcd` that releases left.

That of 0.4.0 is secure. It has a compacted history, a snapshot, leases, a stored --max-txn-ops of 140, and the user shop with rights on keys.
"""

import re
import shutil
from contextlib import closing

import golden  # first: it finds the harness
from feature_store import PASSWORD, FeatureStoreCase

golden.use_clients_of("etcd")
if shutil.which("etcdctl"):  # The client takes its messages from that program.
    from etcd_api import EVERYTHING, Client, Code, Error, prefix

RESTORE_GAP = 10**9  # a restored store skips at least so many revisions


def row_of(pair):
    return [pair.key.decode("latin-1"), pair.value.decode("latin-1"), pair.create_revision, pair.mod_revision, pair.version, pair.lease]


def rows_in(client, **fields):
    return [row_of(pair) for pair in client.Range(**fields).kvs]


class EtcdFeaturesTest(FeatureStoreCase):
    KIND, FIRST_PORT, PROGRAMS = "etcd", 22620, ("etcdctl", "sluice-etcd")
    NOT_IN_BACKUP = "revision", "keys at", "compacted at", "events"
    options, restored_digits = {}, [16]

    def setUp(self):
        super().setUp()
        self.TRANSIENT += (Error,)

    def options_of(self, number):
        return {"listen-client-urls": f"https://{self.address(number)}", "snapshot-every": "64KiB", **self.options}

    def connect(self, number, is_operator=True):
        return closing(Client(self.address(number), self.tls / "public/ca.crt", self.tls / "user-operator" if is_operator else None))

    def assert_refused(self, code, call, **fields):
        with self.assertRaises(Error) as caught:
            call(**fields)
        self.assertEqual(caught.exception.code(), code)

    def answers_of(self, number):
        yield "users", self.listed("user")["users"]
        with self.connect(number) as client:
            yield "keys", rows_in(client, **EVERYTHING)
            yield "keys of this node", rows_in(client, **EVERYTHING, serializable=True)
            leases = sorted(lease.ID for lease in client.LeaseLeases().leases)
            yield "leases", leases
            for lease in leases:
                answer = client.LeaseTimeToLive(ID=lease, keys=True)
                yield f"lease {lease}", {"granted": answer.grantedTTL, "keys": sorted(key.decode() for key in answer.keys)}
            if not self.is_restored:
                yield from self.history_of(client)
        with self.connect(number, is_operator=False) as shop:
            shop.use_token(shop.Authenticate(name="shop", password=PASSWORD).token)
            yield "keys of shop", rows_in(shop, **prefix(b"/shop/"))
            self.assert_refused(Code.PERMISSION_DENIED, shop.Range, **EVERYTHING)
            yield "keys beyond its rights", 0

    def history_of(self, client):
        first = self.seen["compacted at"]
        yield "revision", client.revision()
        yield f"keys at {first}", rows_in(client, **EVERYTHING, revision=first)
        with closing(client.watch(**EVERYTHING, start_revision=first - 1)) as watch:
            yield "compacted at", watch.next().compact_revision
        with closing(client.watch(**EVERYTHING, start_revision=first + 1, prev_kv=True)) as watch:
            yield "events", [("delete" if event.type else "put", row_of(event.kv), row_of(event.prev_kv) if event.HasField("prev_kv") else None)
                             for event in watch.events(len(self.seen["events"]))]

    def check_writes(self):
        client = self.enterContext(self.connect(1))
        self.patiently(client.revision)
        step = client.Put(key=b"/leased/new", value=b"new", lease=102).header.revision - self.seen["revision"]
        self.assertTrue(step >= RESTORE_GAP if self.is_restored else step == 1, step)
        if self.is_restored:
            self.assertIn(len(str(client.revision())), self.restored_digits)
        client.LeaseRevoke(ID=101)
        self.assertEqual([row[0] for row in rows_in(client, **prefix(b"/leased/"))], ["/leased/c", "/leased/later", "/leased/new"])
        puts = [{"request_put": {"key": b"/wide/%d" % number}} for number in range(141)]
        client.Txn(success=puts[:140])
        self.assert_refused(Code.INVALID_ARGUMENT, client.Txn, success=puts)

    def log_of(self, node):
        """A snapshot follows a short revision at once. A slow node fetches that one, which repairs no restored file."""
        log = super().log_of(node)
        if "revision-digits" not in self.options:
            return log
        plan = self.sluice("restore", self.place / "backup", "--check", check=0).stdout.decode()
        end = int(re.search(r"(?m)^1 +\d+ +(\d+) ", plan)[1])
        return re.sub(r"group 1: fetched the snapshot at index (\d+)", lambda line: "" if int(line[1]) > end else line[0], log)

    def test_0_4_0_as_stored(self):
        self.check_as_stored()

    def test_0_4_0_without_index(self):
        self.check_without_index()

    def test_0_4_0_restored(self):
        self.check_restored()

    def test_0_4_0_restored_with_short_revisions(self):
        self.options, self.restored_digits = {"revision-digits": 14}, (13, 14)
        self.check_restored()


class EtcdRevisionsTest(FeatureStoreCase):
    """A restored cluster, which has short revisions in its log and in its snapshot."""

    ARCHIVE, KIND, FIRST_PORT, IS_SECURE, PROGRAMS = "0.5.0-etcd", "etcd", 22720, False, ("etcdctl", "sluice-etcd")
    NOT_IN_BACKUP = ("revision",)

    def setUp(self):
        super().setUp()
        self.TRANSIENT += (Error,)

    def options_of(self, number):
        return {"listen-client-urls": f"http://{self.address(number)}", "snapshot-every": "64KiB"}

    def connect(self, number):
        return closing(Client(self.address(number)))

    def answers_of(self, number):
        with self.connect(number) as client:
            yield "keys", rows_in(client, **EVERYTHING)
            yield "keys of this node", rows_in(client, **EVERYTHING, serializable=True)
            yield "revision", client.revision()

    def check_writes(self):
        client = self.enterContext(self.connect(1))
        self.patiently(client.revision)
        step = client.Put(key=b"/new", value=b"new").header.revision - self.seen["revision"]
        self.assertTrue(1 < step < 10**14 if self.is_restored else step == 1, step)
        client.LeaseRevoke(ID=101)
        self.assertEqual(rows_in(client, key=b"/leased"), [])

    def test_0_5_0_as_stored(self):
        self.check_as_stored()

    def test_0_5_0_without_index(self):
        self.check_without_index()

    def test_0_5_0_restored(self):
        self.check_restored()
