"""The commands, probes, metrics and options that etcd's operators know."""

import contextlib
import struct
from pathlib import Path

import raw_http2 as raw
from etcd_api import Code, Error, prefix
from etcd_case import GROUP, EtcdCase
from harness import page
from harness.env import wait_until
from harness.metrics import get, scrape
from harness.node import STEADY
from test_limits import MIB, LimitCase

REFERENCE = "docs/reference/metrics.md"


def succeeds(call, **fields):
    with contextlib.suppress(Error):
        return call(**fields)


def puts(count, start=b"k", size=0):
    return [{"request_put": {"key": start + b"%d" % number, "value": bytes(size)}} for number in range(count)]


class MemoryCase(LimitCase):
    def fill_and_compact(self):
        """Returns the memory that the node should stay below, after it has dropped 100 MB."""
        self.start_node(tail_bytes="8MiB")  # a larger cache would still grow meanwhile
        if "jemalloc" not in Path(f"/proc/{self.node.process.pid}/maps").read_text():
            self.skipTest("it needs jemalloc")
        for number in range(400):
            self.client.Txn(success=puts(125, b"k%d-" % number, 2000))
        full = self.node.rss_bytes()
        self.client.DeleteRange(**prefix(b"k"))
        self.client.Compact(revision=self.client.Put(key=b"a").header.revision)
        return full - 70 * MIB


class MemoryLongTest(MemoryCase):
    def test_a_compaction_gives_memory_back(self):
        bound = self.fill_and_compact()
        wait_until(lambda: self.node.rss_bytes() < bound, "the memory is back", 40, 0.2)


class RunbookTest(MemoryCase):
    def test_defrag_gives_memory_back_at_once(self):
        bound = self.fill_and_compact()
        self.assertIn("Finished defragmenting", self.etcdctl("defrag"))
        self.assertLess(self.node.rss_bytes(), bound)

    def test_an_empty_store_has_a_size(self):
        """etcdctl 3.6 divides by it."""
        self.start_node()
        self.assertGreater(self.client.Status().dbSize, 0)

    def test_the_close_of_a_go_client_is_no_breach(self):
        self.start_node()
        for last in raw.frame(raw.GOAWAY, payload=struct.pack(">II", 1, 0) + b"shutdown"), raw.frame(raw.PING, payload=b"short"):
            connection = self.raw()
            connection.send(raw.headers(1, "/livez/serializable_read", raw.END_HEADERS | raw.END_STREAM, "GET"))
            self.assertEqual(connection.next(raw.DATA), b"ok\n")
            connection.send(last)
            list(connection.frames())
        self.node.wait_for_log("FRAME_SIZE_ERROR")
        self.assertEqual(self.node.log().count("broke the rules"), 1)

    def test_move_leader_and_probes(self):
        self.etcd_cluster(**STEADY)
        old = self.leader()
        new, third = (node for node in self.running() if node is not old)
        changes = scrape(third.endpoint)["etcd_server_leader_changes_seen_total"]
        self.assert_fails(Code.FAILED_PRECONDITION, "etcdserver: not leader", self.connect(new).MoveLeader, targetID=new.id)
        for target in 0, 9, (1 << 32) + new.id:
            self.assert_fails(Code.FAILED_PRECONDITION, "bad leader transferee", self.connect(old).MoveLeader, targetID=target)
        self.assertIn(f"to {new.id}", self.etcdctl("move-leader", new.id))
        self.assertEqual((self.connect(old).Status().leader, self.leader()), (new.id, new))
        self.assertEqual([scrape(node.endpoint)["etcd_server_is_leader"] for node in (old, third)], [0, 0])
        wait_until(lambda: scrape(third.endpoint)["etcd_server_leader_changes_seen_total"] > changes, "the change is counted")

        local = ["/livez/serializable_read", "/readyz/serializable_read", "/readyz/data_corruption", "/readyz/non_learner",
                 "/readyz?exclude=linearizable_read"]
        self.assertEqual({get(third.endpoint, path) for path in (*local, "/readyz/linearizable_read")}, {(200, "ok\n")})
        self.assertEqual(get(third.endpoint, "/readyz?verbose"), (200, "[+]serializable_read ok\n[+]linearizable_read ok\nok\n"))
        self.assertEqual({get(third.endpoint, path)[0] for path in ("/readyz/other", "/livez/linearizable_read")}, {404})
        old.kill()
        new.kill()
        wait_until(lambda: not succeeds(self.connect(third).Status, metadata=(("hasleader", "true"),)), "it misses the leader", 60, 0.2)
        self.assertEqual(scrape(third.endpoint)["etcd_server_has_leader"], 0)
        self.assertEqual({get(third.endpoint, path) for path in local}, {(200, "ok\n")})
        self.assertEqual(get(third.endpoint, "/readyz/linearizable_read"), (503, "[-]linearizable_read failed: etcdserver: no leader\n\n"))

    def test_metrics_have_the_names_and_values_of_etcd(self):
        self.start_node()
        etcd = self.real_etcd("--metrics", "extensive")
        for address in etcd, self.node.endpoint:
            client = self.connect(address)
            client.watch(key=b"k")
            for _ in range(5):
                client.Put(key=b"k", value=bytes(10_000))
            self.assert_fails(Code.NOT_FOUND, "lease not found", client.Put, key=b"k", lease=7)
        put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'
        watch = 'grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"'
        wanted = {f"grpc_server_started_total{{{put}}}": 6, f"grpc_server_started_total{{{watch}}}": 1,
                  f'grpc_server_handled_total{{grpc_code="OK",{put}}}': 5, f'grpc_server_handled_total{{grpc_code="NotFound",{put}}}': 1,
                  f"grpc_server_handling_seconds_count{{{put}}}": 6, "etcd_server_has_leader": 1, "etcd_server_is_leader": 1,
                  "etcd_server_leader_changes_seen_total": 1, "etcd_server_proposals_pending": 0, "etcd_server_proposals_failed_total": 0,
                  "etcd_server_quota_backend_bytes": 2 << 30, "etcd_debugging_mvcc_keys_total": 1, "etcd_debugging_mvcc_events_total": 5,
                  "etcd_debugging_mvcc_current_revision": 6, "etcd_debugging_mvcc_watcher_total": 1}
        for address in etcd, self.node.endpoint, self.metrics:
            wait_until(lambda: scrape(address).get("etcd_network_client_grpc_sent_bytes_total", 0) > 50_000, "the events are sent")
            values = scrape(address)
            self.assertEqual({name: values.get(name) for name in wanted}, wanted)
            self.assertAlmostEqual(values["etcd_network_client_grpc_received_bytes_total"], 50_500, delta=500)
            self.assertGreaterEqual(values["etcd_disk_wal_fsync_duration_seconds_count"], 5)

        def families(address):
            return {line.split()[2] for line in get(address, "/metrics")[1].splitlines() if line.startswith("# TYPE")}

        self.assertEqual(families(self.node.endpoint) - families(etcd), set(), "etcd has no such metrics")
        self.assertEqual([name for name in families(self.node.endpoint) if f"`{name}`" not in page.read(REFERENCE)], [])
        client.close()
        wait_until(lambda: scrape(self.node.endpoint)[f'grpc_server_handled_total{{grpc_code="Canceled",{watch}}}'] == 1, "the stream ends")

    def test_group_delete_needs_force_for_the_store(self):
        self.start_node(groups=3)
        delete = "group", "delete", "--cluster", self.node.address, "--cluster-id", self.etcd.name, "--timeout-ms", 30_000
        self.assert_serves()
        self.sluice(*delete, 2, check=0)
        self.assertIn(b"all keys and leases of 'sluice etcd'", self.sluice(*delete, GROUP, "--yes", check=1).stderr)
        self.assert_serves()
        self.sluice(*delete, GROUP, "--force", check=0)
        self.node.wait_for_log("until it is restarted")


class StoreOptionTest(EtcdCase):
    def test_all_replicas_have_the_limits_of_a_leader(self):
        self.etcd_cluster(start=False, segment_bytes=20 * MIB, batch_bytes_max="4MiB")
        self.nodes[1].options.update({"max-request-bytes": 3 * MIB, "max-txn-ops": 10_000})
        self.start_cluster()
        client = self.connect(self.nodes[2])
        wait_until(lambda: succeeds(self.connect(self.leader()).MoveLeader, targetID=1) and succeeds(client.Txn, success=puts(129)),
                   "node 1 has led long enough to give node 2 its limits", 40, 0.1)
        self.trim_log()
        self.nodes[3].kill()
        self.restart(self.nodes[3])
        for node in self.running():
            client = self.connect(node)
            client.Put(key=b"large", value=bytes(3 * MIB - 100))
            client.Txn(success=puts(10_000))
            self.assertEqual(len(client.Txn(success=[{"request_range": {"key": b"k1"}}] * 10_000).responses), 10_000)
            self.assert_fails(Code.INVALID_ARGUMENT, "request is too large", client.Put, key=b"large", value=bytes(3 * MIB))
            self.assert_fails(Code.INVALID_ARGUMENT, "too many operations", client.Txn, success=puts(10_001))
        self.assertEqual(len({self.connect(node).HashKV().hash for node in self.running()}), 1)

    def test_the_largest_request_and_periodic_compaction(self):
        self.etcd_cluster(1, segment_bytes=68 * MIB, max_request_bytes="15MiB", auto_compaction_retention="0m0.5s")
        client, value = self.connect(), bytes(15 * MIB - 8)
        stream = client.watch(key=b"k")
        first = wait_until(lambda: succeeds(client.Put, key=b"k", value=value), "the store has the limit", 30, 0.2).header.revision
        self.assertEqual((len(client.get(b"k")), len(stream.events(1)[0].kv.value)), (len(value), len(value)))
        client.Put(key=b"k", value=b"new")
        wait_until(lambda: client.HashKV().compact_revision > first, "the leader compacts", 30, 0.1)
        self.assert_fails(Code.OUT_OF_RANGE, "compacted", client.Range, key=b"k", revision=first)

    def test_bad_values_are_refused(self):
        node = self.etcd_cluster(1, start=False).nodes[1]
        for line, text in (("--auto-compaction-retention=1h30", "not a time"), ("--auto-compaction-retention=-1h", "not a time"),
                           ("--auto-compaction-retention=infh", "not a time"), ("--auto-compaction-mode=daily", "periodic"),
                           ("--auto-compaction-mode=revision --auto-compaction-retention=1h", "not a number of revisions"),
                           ("--max-request-bytes=16MiB", "max-request-bytes"), ("--max-txn-ops=0", "max-txn-ops"),
                           ("--max-request-bytes=2MiB --batch-bytes-max=2MiB", "--batch-bytes-max of 3MiB"),
                           ("--max-request-bytes=3MiB --client-memory-bytes=8MiB", "four times")):
            said = self.sluice("etcd", "--node-id=1", "--cluster-id=test", f"--data-dir={node.directory}", f"--listen={node.address}",
                               f"--peer=1={node.address}", f"--listen-client-urls=http://{node.endpoint}", *line.split(), check=2)
            self.assertIn(text, said.stderr.decode())
