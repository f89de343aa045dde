"""What an operator does with a store: watch it, back it up, restore it, and replace its nodes."""

import json
import os
import re
import subprocess
import unittest

import test_full_disk as full_disk
from etcd_api import EVERYTHING, Code, Error
from etcd_case import GROUP, EtcdCase
from harness import page
from harness.env import seconds, wait_until
from harness.metrics import get, scrape, with_metrics

COMPACTED = "required revision has been compacted"


class OperationCase(EtcdCase):
    def write_some(self, client, name):
        """Keys with several versions, a lease and a deletion."""
        lease = client.LeaseGrant(TTL=600).ID
        for number in range(12):
            client.Put(key=b"%s/%d" % (name, number % 5), value=b"%d" % number * 1000, lease=lease * (number % 2))
        client.DeleteRange(key=name + b"/0")

    @staticmethod
    def content(client):
        leases = [client.LeaseTimeToLive(ID=lease.ID, keys=True) for lease in client.LeaseLeases().leases]
        return list(client.Range(**EVERYTHING).kvs), {one.ID: (one.grantedTTL, sorted(one.keys)) for one in leases}


class OperationTest(OperationCase):
    def test_health_version_and_metrics(self):
        addresses = with_metrics(self.etcd_cluster(start=False))
        self.start_cluster()
        node = self.nodes[1]
        client = self.connect(node)
        self.write_some(client, b"k")
        client.Compact(revision=5)
        client.watch(key=b"k")
        self.assertRegex(json.loads(get(node.endpoint, "/version")[1])["etcdserver"], r"^3\.6\.")
        _, body = wait_until(lambda: (answer := get(node.endpoint, "/health"))[0] == 200 and answer, "the node is healthy")
        self.assertEqual(json.loads(body)["health"], "true")
        wanted = {"ready": 1, "has_leader": 1, "revision": 14, "compact_revision": 5, "keys": 4, "leases": 1, "watches": 1,
                  "full": 0, "quota_bytes": 2 << 30, "size_bytes": client.Status().dbSize, 'requests_total{method="Put"}': 12}
        wait_until(lambda: {f"etcd_{name}": value for name, value in wanted.items()}.items() <= scrape(addresses[1]).items(),
                   f"the metrics have {wanted}", pause_s=0.2)
        text = page.read("docs/reference/metrics.md")
        names = {line.split()[2].removeprefix("sluice_etcd_") for line in get(addresses[1], "/metrics")[1].splitlines()
                 if line.startswith("# TYPE sluice_etcd_")}
        self.assertEqual([name for name in names if f"`{name}`" not in text], [], "the page lacks these metrics")
        self.assertLessEqual(set(re.findall(r"sluice_etcd_(\w+)", (page.ROOT / "tools/monitor/alerts.yml").read_text())), names)
        wait_until(lambda: self.sluice("health", "--cluster", node.address).returncode == 0, "all is healthy", 60, 0.2)

        for number in 2, 3:
            self.nodes[number].kill()
        wait_until(lambda: scrape(addresses[1])["etcd_has_leader"] == 0, "the node misses its leader", pause_s=0.2)
        status, body = get(node.endpoint, "/health")
        self.assertEqual((status, json.loads(body)["health"], get(node.endpoint, "/livez")[0]), (503, "false", 200))
        self.assertEqual(get(node.endpoint, "/health?serializable=true")[0], 200)

    def test_a_restored_store_starts_far_above_all_revisions_that_clients_have_seen(self):
        self.etcd_cluster(1)
        client, backup = self.connect(), os.path.join(self.directory, "backup")
        self.write_some(client, b"in the snapshot")
        self.trim_log()
        self.write_some(client, b"in the log")
        content = self.content(client)
        self.tool("backup", backup)
        seen = client.Put(key=b"lost").header.revision

        for name in "restored", "restored-again":
            self.restore(backup, name)
            client = self.connect()
            self.assertEqual(self.content(client), content)
            revision = client.revision()
            self.assertGreater(revision, seen + 1000)
            self.assert_fails(Code.OUT_OF_RANGE, COMPACTED, client.Range, key=b"lost", revision=seen)
            self.assertGreater(client.watch(key=b"lost", start_revision=seen + 1).next().compact_revision, seen)
            wait_until(lambda: [member.clientURLs for member in client.MemberList().members] ==
                       [[f"http://{self.nodes[1].endpoint}"]], "the only member has its new URL")
            self.nodes[1].kill()
            self.restart(self.nodes[1])
            seen = self.connect().Put(key=b"lost").header.revision
            self.assertEqual(seen, revision + 1, "a restart is no restore")

    def test_a_new_node_gets_the_store_with_its_history_from_a_snapshot(self):
        self.etcd_cluster()
        client = self.connect()
        self.write_some(client, b"k")
        content, history = self.content(client), client.watch(**EVERYTHING, start_revision=2, prev_kv=True).events(13)
        self.trim_log()
        new = self.replace(self.nodes[3])
        self.nodes[1].kill()
        self.wait_until_serving(new)
        client = self.connect(new)
        self.assertEqual(self.content(client), content)
        self.assertEqual(client.watch(**EVERYTHING, start_revision=2, prev_kv=True).events(13), history)
        self.assertEqual(client.HashKV().hash, self.connect(self.nodes[2]).HashKV().hash)
        wait_until(lambda: [(member.ID, member.isLearner, *member.clientURLs) for member in client.MemberList().members] ==
                   [(node.id, False, f"http://{node.endpoint}") for node in self.nodes.values()], "the members are current")

    def test_the_default_retention_of_a_node_deletes_nothing_of_the_store(self):
        self.etcd_cluster(1, retain_bytes="1KiB", retain_age="1s")
        client, pipe = self.connect(), self.etcd.pipe()
        self.write_some(client, b"k")
        content = self.content(client)

        def other_group_is_trimmed():
            self.append_ok(pipe, "x" * 500_000)
            return self.etcd.group_status(0)[1]["first_index"] > 1

        wait_until(other_group_is_trimmed, "the retention trims group 0", 60, 0.2)
        self.assertEqual(self.etcd.group_status(GROUP)[1]["first_index"], 1)
        self.nodes[1].kill()
        self.restart(self.nodes[1])
        self.assertEqual(self.content(self.connect()), content)


class FullDiskTest(OperationCase):
    def test_a_full_disk_refuses_writes_serves_reads_and_loses_nothing(self):
        disk = os.path.join(self.directory, "disk")
        os.mkdir(disk)
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            raise unittest.SkipTest(f"no mount namespace may be made here: {error}") from None
        self.assertEqual(full_disk.mount_tmpfs(disk, None, 256 << 20), "")
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk])
        node = self.etcd_cluster(1, start=False).nodes[1]
        node.directory = node.options["data-dir"] = os.path.join(disk, "data")
        self.start_cluster()
        client, acknowledged = self.connect(), []

        def put(size_bytes):
            key = b"%04d" % len(acknowledged)
            try:
                client.Put(key=key, value=bytes(size_bytes))
            except Error as error:
                self.assertIn(error.code(), (Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED), error.details())
                return False
            acknowledged.append(key)
            return True

        def assert_complete():
            self.assertEqual([pair.key for pair in client.Range(**EVERYTHING, keys_only=True).kvs][:len(acknowledged)],
                             acknowledged)

        self.assertTrue(put(10))
        lease = client.LeaseGrant(TTL=3600).ID
        client.Put(key=b"deleted", value=b"v")
        client.Put(key=b"leased", value=b"v", lease=lease)
        revision = client.Put(key=b"object", value=b"v").header.revision
        node.wait_for_reserve()
        neighbour = full_disk.Neighbour(os.path.join(disk, "other"))
        neighbour.start()
        self.addCleanup(neighbour.end)
        self.assertTrue(neighbour.waits.wait(seconds(60)))
        wait_until(lambda: not put(1 << 20), "a write is refused", 90, 0)
        assert_complete()
        self.assertIn("full", self.tool("health", check=None))
        deletion = client.DeleteRange(key=b"deleted")
        self.assertEqual(deletion.deleted, 1)
        # So kube-apiserver deletes, and prepares a compaction.
        self.assertTrue(client.Txn(compare=[{"key": b"object", "target": "MOD", "mod_revision": revision}],
                                   success=[{"request_delete_range": {"key": b"object"}}],
                                   failure=[{"request_range": {"key": b"object"}}]).succeeded)
        self.assertTrue(client.Txn(compare=[{"key": b"compact_rev_key", "target": "VERSION", "version": 0}],
                                   success=[{"request_put": {"key": b"compact_rev_key", "value": b"12"}}],
                                   failure=[{"request_range": {"key": b"compact_rev_key"}}]).succeeded)
        client.LeaseRevoke(ID=lease)
        client.Compact(revision=deletion.header.revision)
        self.assertEqual(client.Range(key=b"leased").count, 0)

        neighbour.end()
        os.remove(neighbour.path)
        wait_until(lambda: put(1 << 20), "writes resume", 60, 0.2)
        node.kill()
        self.restart(node)
        client = self.connect()
        assert_complete()
