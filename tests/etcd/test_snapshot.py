"""etcd's snapshot files: a real etcd restores ours, and we import those of a real etcd."""

import hashlib
import json
import shutil
import subprocess
import tempfile
from pathlib import Path

from access_case import AccessCase
from etcd_api import EVERYTHING, Code, prefix
from harness.env import seconds, wait_until


class SnapshotCase(AccessCase):
    def save(self, endpoint):
        file = Path(tempfile.mkdtemp(dir=self.directory), "snapshot.db")
        self.etcdctl("snapshot", "save", file, endpoints=endpoint)
        return file

    def etcdutl(self, *arguments):
        """In etcd 3.4, etcdctl has its commands."""
        done = subprocess.run([shutil.which("etcdutl") or "etcdctl", "snapshot", *arguments], capture_output=True, text=True,
                              timeout=seconds(60))
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def etcd_from(self, file, revision):
        """The address of a real etcd. `status` also checks all pages of the file."""
        self.assertEqual(json.loads(self.etcdutl("status", file, "-w", "json"))["revision"], revision)
        self.etcdutl("restore", file, "--data-dir", f"{file}.etcd")
        return self.real_etcd("--data-dir", f"{file}.etcd", "--heartbeat-interval=10", "--election-timeout=100")

    def run_import(self, file, *more, check=0):
        done = self.sluice("etcd", "import", "--from-snapshot", file, "--to", f"http://{self.nodes[1].endpoint}", *more, check=check)
        return (done.stdout + done.stderr).decode()

    def fill(self, client):
        """Returns the revision of a compaction in the middle."""
        for lease in 1, 300, (1 << 63) - 1:
            client.LeaseGrant(ID=lease, TTL=900 + lease % 7)
        client.Put(key=b"\0", value=b"x" * 1_500_000)
        for step in range(30):
            client.Txn(success=[{"request_put": {"key": b"k%d" % i, "value": self.random.randbytes(i % 900),
                                                 "lease": self.random.choice([0, 0, 1, 300])}}
                                for i in self.random.sample(range(1500), 100)])
            revision = client.DeleteRange(**prefix(b"k%d" % self.random.randrange(10, 99))).header.revision
            if step == 15:
                client.Compact(revision=(compacted := revision), physical=True)
        return compacted

    def assert_same(self, copy, original):
        def leases(client):
            answers = [client.LeaseTimeToLive(ID=lease.ID, keys=True) for lease in client.LeaseLeases().leases]
            return {one.ID: (one.grantedTTL, sorted(one.keys)) for one in answers}

        self.assertTrue(copy.Range(**EVERYTHING).kvs == original.Range(**EVERYTHING).kvs, "the keys differ")
        self.assertEqual(leases(copy), leases(original))

    def stream(self, client):
        stub, request = client.stub("Snapshot", "unary_stream")
        return stub(request(), timeout=seconds(150))

    def threads(self):
        return subprocess.run(["ps", "-L", "-o", "comm=", str(self.nodes[1].process.pid)], capture_output=True,
                              text=True).stdout.count("etcd-snapshot")

    def large_store(self):
        """Its file is larger than all buffers between the node and a client."""
        self.etcd_cluster(1)
        client = self.connect(window_grows=False)
        for i in range(48):
            client.Put(key=b"%d" % i, value=bytes([i]) * (1 << 20))
        return client


class SnapshotTest(SnapshotCase):
    def test_etcd_restores_keys_history_and_leases_and_continues(self):
        endpoint, sluice = self.etcd_cluster(1).nodes[1].endpoint, self.connect()
        self.assertEqual(self.connect(self.etcd_from(self.save(endpoint), 0)).revision(), 1)
        compacted, revision = self.fill(sluice), sluice.revision()
        etcd = self.connect(self.etcd_from(self.save(endpoint), revision))
        self.assert_same(etcd, sluice)
        self.assertTrue(etcd.Range(**EVERYTHING, revision=compacted).kvs == sluice.Range(**EVERYTHING, revision=compacted).kvs)
        self.assert_fails(Code.OUT_OF_RANGE, "compacted", etcd.Range, key=b"k", revision=compacted - 1)

        def go_on(client):
            client.Txn(success=[{"request_put": {"key": b"k%d" % i}} for i in range(128)])
            client.LeaseRevoke(ID=300)
            last = client.Put(key=b"last").header.revision
            watch, events = client.watch(**EVERYTHING, start_revision=compacted + 1, prev_kv=True), []
            while not events or events[-1].kv.mod_revision < last:
                events += watch.events(1)
            client.Compact(revision=last, physical=True)  # etcd now merges the pages that we wrote.
            return events

        self.assertTrue(go_on(etcd) == go_on(sluice), "the events differ")
        self.assert_same(etcd, sluice)

    def test_from_etcd_to_sluice_and_back(self):
        etcd = self.connect(address := self.real_etcd("--bcrypt-cost=4"))
        self.fill(etcd)
        etcd.UserAdd(name="somebody", password="secret")
        endpoint, sluice = self.etcd_cluster(1).nodes[1].endpoint, self.connect()
        said = self.run_import(file := self.save(address))
        self.assertIn(f"the file has revision {etcd.revision()}.", said)
        self.assertIn("users and roles are not copied (the file has 1 user)", said)
        self.assert_same(sluice, etcd)
        revision = sluice.revision()
        self.assertGreaterEqual(revision, etcd.revision() + 10**9)
        self.assertGreater(sluice.watch(**EVERYTHING, start_revision=etcd.revision() + 5).next().compact_revision, 0)
        self.assertIn("never written", self.run_import(file, check=1))

        back = self.connect(address := self.etcd_from(self.save(endpoint), revision))
        self.assert_same(back, etcd)
        watch = back.watch(**EVERYTHING, start_revision=revision)
        self.assertEqual(back.Put(key=b"new").header.revision, revision + 1)
        self.assertEqual([event.kv.key for event in watch.events(1)], [b"new"])
        back.Compact(revision=revision + 1, physical=True)
        self.etcd_cluster(1, name="again")
        self.run_import(self.save(address))
        self.assert_same(self.connect(), back)

    def test_a_bad_file_leaves_the_store_untouched(self):
        etcd = self.connect(address := self.real_etcd("--max-request-bytes=4000000"))
        lease = etcd.LeaseGrant(ID=5, TTL=900).ID
        etcd.Put(key=b"key", value=b"precious", lease=lease)
        good = (file := self.save(address)).read_bytes()
        self.etcd_cluster(1)
        for data, text in ((b"", "is empty"), (b"text\n" * 5000, "is no snapshot of etcd"), (good[:3 * 4096], "is cut short"),
                           (good[:-1], "does not end with a checksum"), (good[:-32], "--skip-hash-check"),
                           (good.replace(b"precious", b"previous"), "SHA-256 is wrong")):
            file.write_bytes(data)
            self.assertRegex(self.run_import(file, check=1), f"snapshot.db .*{text}.*Nothing was imported")
        self.assertIn("no regular file", self.run_import(file.parent, check=1))
        self.assertIn("No such file", self.run_import(f"{file}.absent", check=1))
        file.write_bytes(good[:8192].ljust(len(good), b"\0"))
        self.assertIn("has a wrong header", self.run_import(file, "--skip-hash-check", check=1))
        self.assertEqual(self.connect().revision(), 1)

        etcd.Put(key=b"large", value=bytes(1_900_000))
        self.assertRegex(self.run_import(self.save(address), check=1), "key large has .* --max-request-bytes")
        file.write_bytes(good[:-32].replace(b"precious\x30\x05", b"precious\x30\x06"))  # another lease
        self.assertIn("lacks the lease of 1 key, such as key", self.run_import(file, "--skip-hash-check"))
        self.assertEqual([(pair.value, pair.lease) for pair in self.connect().Range(**EVERYTHING).kvs], [(b"precious", 0)])

    def test_it_waits_for_its_reader_while_writes_and_compactions_go_on(self):
        client = self.large_store()
        expected = hashlib.sha256(self.save(self.nodes[1].endpoint).read_bytes()[:-32]).digest()
        slow, dropped = (self.stream(self.connect(window_grows=False)) for _ in range(2))
        parts = [next(slow)]
        next(dropped)
        third = self.stream(client)
        client.Put(key=b"0")
        self.assertEqual(self.threads(), 2)
        dropped.cancel()
        self.assertEqual(next(third).header.revision, parts[0].header.revision + 1)
        client.Compact(revision=client.DeleteRange(**EVERYTHING).header.revision, physical=True)
        parts += slow
        self.assertEqual(parts.pop().blob, expected)
        self.assertEqual(hashlib.sha256(b"".join(part.blob for part in parts)).digest(), expected)
        self.assertEqual(parts[0].remaining_bytes, sum(len(part.blob) for part in parts[1:]))
        self.assertEqual(self.nodes[1].stop(), 0)  # with the third one unfinished

    def test_it_needs_admin(self):
        self.secure_etcd()
        writer = self.connect(**self.login(self.add_user("writer", "read,append,trim")))
        self.assert_fails(Code.PERMISSION_DENIED, "permission denied", lambda: next(self.stream(writer)))
        self.assertEqual(len(list(self.stream(self.connect(**self.login(self.operator))))[-1].blob), 32)

    def test_the_last_node_gives_what_it_has(self):
        self.etcd_cluster(3)
        revision = self.connect(self.nodes[3]).Put(key=b"k", value=b"v").header.revision
        self.nodes[1].kill()
        self.nodes[2].kill()
        file = Path(self.directory, "last.db")
        wait_until(lambda: self.etcdctl("snapshot", "save", file, check=None) and file.exists(), "the node gives a file", 60)
        self.assertEqual(self.connect(self.etcd_from(file, revision)).get(b"k"), b"v")


class SnapshotLongTest(SnapshotCase):
    def test_a_client_that_stops_reading_loses_its_snapshot(self):
        stream = self.stream(self.large_store())
        next(stream)
        self.assertEqual(self.threads(), 1)
        wait_until(lambda: self.threads() == 0, "the node gives up", 120, 1)
        self.assert_fails(Code.DEADLINE_EXCEEDED, "has not read", lambda: list(stream))
