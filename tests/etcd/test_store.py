"""The quota, leases that expire, and the parts of Watch that the differential test cannot compare."""

import time
from unittest.mock import ANY

from etcd_api import EVERYTHING, Code, Error, prefix
from etcd_case import EtcdCase
from harness.env import wait_until
from harness.metrics import get

NO_SPACE = "etcdserver: mvcc: database space exceeded"


class StoreTest(EtcdCase):
    def fill(self, client):
        """Until not even an empty value fits."""
        count = 0
        for size_bytes in 100_000, 5000, 200, 0:
            try:
                while count < 500:
                    client.Put(key=b"fill/%03d" % count, value=bytes(size_bytes))
                    count += 1
            except Error as error:
                self.assertEqual((error.code(), error.details()), (Code.RESOURCE_EXHAUSTED, NO_SPACE))
        self.assertLess(count, 500)

    def test_a_full_store_takes_what_frees_it_and_all_nodes_have_one_quota(self):
        self.etcd_cluster(quota_backend_bytes="1MiB")
        client = self.connect()
        brief, lasting = (client.LeaseGrant(TTL=600).ID for _ in range(2))
        client.Put(key=b"leased", lease=brief)
        self.fill(client)
        self.assertIn("alarm:NOSPACE", self.etcdctl("alarm", "list"))
        wait_until(lambda: [get(self.nodes[1].endpoint, path) for path in ("/health", "/health?exclude=NOSPACE", "/readyz")] ==
                   [(503, '{"health":"false","reason":"ALARM NOSPACE"}'), (200, ANY), (200, ANY)], "only the alarm counts")

        # The quota is replicated: a node without the option refuses the same writes.
        other = self.nodes[self.leader().id % 3 + 1]
        other.kill()
        del other.options["quota-backend-bytes"]
        self.restart(other)
        client = self.connect(other)
        put = {"request_put": {"key": b"more", "value": bytes(1000)}}
        self.assert_fails(Code.RESOURCE_EXHAUSTED, NO_SPACE, client.Txn, success=[put])
        self.assertEqual(client.stream("LeaseKeepAlive").ask(ID=lasting).TTL, 600)
        client.LeaseRevoke(ID=brief)
        self.assertTrue(client.Txn(compare=[{"key": b"compact_rev_key", "target": "VERSION", "version": 0}],
                                   success=[{"request_put": {"key": b"compact_rev_key", "value": b"12345"}}]).succeeded)
        deleted = client.Txn(success=[{"request_delete_range": prefix(b"fill/")}])
        self.assert_fails(Code.RESOURCE_EXHAUSTED, NO_SPACE, client.Txn, success=[put])

        client.Compact(revision=client.Put(key=b"compact_rev_key").header.revision)
        self.assertTrue(client.Txn(success=[put]).succeeded)
        self.assertGreater(deleted.responses[0].response_delete_range.deleted, 9)
        self.assertEqual(self.etcdctl("alarm", "list"), "")
        self.assertLess(client.Status().dbSize, 10_000)
        clients = [self.connect(node) for node in self.nodes.values()]
        self.assertEqual(len({one.HashKV(revision=one.revision()).hash for one in clients}), 1)

    def test_a_disarmed_alarm_returns_with_the_next_write_that_does_not_fit(self):
        self.etcd_cluster(1, quota_backend_bytes="1MiB")
        client, endpoint = self.connect(), self.nodes[1].endpoint
        self.fill(client)
        self.etcdctl("alarm", "disarm")
        self.assertEqual((self.etcdctl("alarm", "list"), get(endpoint, "/health")[0]), ("", 200))
        self.assert_fails(Code.RESOURCE_EXHAUSTED, NO_SPACE, client.Put, key=b"more", value=bytes(1000))
        self.assertIn("alarm:NOSPACE", self.etcdctl("alarm", "list"))
        self.assertEqual(get(endpoint, "/health")[0], 503)

    def test_a_lease_expires_after_its_last_renewal_also_with_a_new_leader(self):
        self.etcd_cluster()
        leader = self.leader()
        client = self.connect(self.nodes[leader.id % 3 + 1])
        watch = client.watch(**prefix(b"held/"), filters=["NOPUT"], prev_kv=True)
        lease = client.LeaseGrant(TTL=600).ID
        client.Put(key=b"held/long", lease=lease)

        def grant_with_keys():
            """A slow machine can take longer than the lease lasts."""
            began, brief = time.monotonic(), client.LeaseGrant(TTL=2).ID
            puts = [{"request_put": {"key": key, "value": b"v", "lease": brief}} for key in (b"held/b", b"held/a")]
            try:
                return client.Txn(success=puts) and began
            except Error as error:
                return self.assertEqual(error.code(), Code.NOT_FOUND)

        began = wait_until(grant_with_keys, "the keys have a lease")
        leader.kill()
        events = watch.events(2)
        self.assertGreater(time.monotonic() - began, 2)
        self.assertEqual([(event.kv.key, event.prev_kv.value) for event in events], [(b"held/a", b"v"), (b"held/b", b"v")])
        self.assertEqual(events[0].kv.mod_revision, events[1].kv.mod_revision)
        self.assertEqual([one.ID for one in client.LeaseLeases().leases], [lease])

    def test_an_idle_store_expires_leases_and_notifies_watches_of_progress(self):
        self.etcd_cluster(1, watch_progress_notify_interval="1s")
        client = self.connect()
        watch = client.watch(key=b"quiet", progress_notify=True, watch_id=7)
        lease = client.LeaseGrant(TTL=1)
        revision = client.Put(key=b"other").header.revision
        while (answer := watch.next()).header.revision < revision:
            pass
        self.assertEqual((answer.watch_id, answer.header.revision, list(answer.events)), (7, revision, []))
        wait_until(lambda: not client.LeaseLeases().leases, f"{lease} expires", pause_s=0.1)

    def test_progress_waits_for_the_history_and_large_revisions_come_in_fragments(self):
        self.etcd_cluster(1)
        client = self.connect()
        for number in range(5):
            client.Put(key=b"large/%d" % number, value=bytes(1 << 20))
        last = client.DeleteRange(**prefix(b"large/")).header.revision

        stream = client.stream("Watch")
        stream.send(create_request={**EVERYTHING, "start_revision": 2, "prev_kv": True, "fragment": True})
        stream.send(progress_request={})
        answers = []
        while (answer := stream.next()).watch_id != -1:
            answers.append(answer)
        self.assertEqual(answer.header.revision, last)
        self.assertEqual([event.kv.mod_revision for answer in answers for event in answer.events], [*range(2, 7), *[last] * 5])
        deletions = [answer for answer in answers if answer.events and answer.events[-1].type]
        self.assertEqual([answer.fragment for answer in deletions], [True] * 4 + [False])

    def test_a_watch_at_the_revision_of_a_compaction_gets_deletions_and_previous_values(self):
        self.etcd_cluster(1)
        client = self.connect()
        client.Put(key=b"k", value=b"last")
        revision = client.DeleteRange(key=b"k").header.revision
        client.Compact(revision=revision)
        for _ in range(2):
            event, = self.connect().watch(key=b"k", start_revision=revision, prev_kv=True).events(1)
            self.assertEqual((event.type, event.kv.mod_revision, event.prev_kv.value), (1, revision, b"last"))
            self.trim_log()
            self.nodes[1].kill()
            self.restart(self.nodes[1])
