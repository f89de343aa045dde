"""sluice etcd import, from Debian's etcd."""

import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

from access_case import AccessCase
from etcd_api import EVERYTHING, Code, grpc, message
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until

IMPORTING = "serves nothing until"
CHECKS = "checking that nobody writes"


class ImportCase(AccessCase):
    def source(self):
        self.source_address = self.real_etcd()
        return self.connect(self.source_address)

    def arguments(self, *more, quiet_ms=0, timeout_ms=int(seconds(30_000))):
        return ["etcd", "import", "--from", f"http://{self.source_address}", "--to", f"http://{self.nodes[1].endpoint}",
                "--quiet-ms", quiet_ms, "--timeout-ms", timeout_ms, *more]

    def run_import(self, *more, check=0, **options):
        done = self.sluice(*self.arguments(*more, **options), check=check, timeout_s=90)
        return (done.stdout + done.stderr).decode()

    def copy_and_wait(self, quiet_ms=3_600_000, **options):
        """An import that has copied all keys, and now watches the source."""
        process = self.enterContext(subprocess.Popen([BINARY, *map(str, self.arguments(quiet_ms=quiet_ms, **options))],
                                                     text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                                     preexec_fn=die_with_parent))
        self.addCleanup(process.kill)
        self.assertIn(CHECKS, process.stdout.readline())
        return process

    def assert_same(self, client, source):
        copy, original = client.Range(**EVERYTHING), source.Range(**EVERYTHING)
        self.assertEqual(copy.header.revision, original.header.revision)
        self.assertTrue(copy.kvs == original.kvs, "the keys differ")


class ImportTest(ImportCase):
    def test_keys_keep_their_revisions_versions_and_leases(self):
        source = self.source()
        lease, unused = source.LeaseGrant(TTL=900).ID, source.LeaseGrant(TTL=800).ID
        for first in range(0, 500, 100):
            source.Txn(success=[{"request_put": {"key": b"k%d" % i, "value": b"v" * i}} for i in range(first, first + 100)])
        source.Put(key=b"k7", value=b"again", lease=lease)
        source.Put(key=b"\0", value=b"x" * 1_500_000)
        source.Put(key=b"\xff\xff")
        revision = source.DeleteRange(key=b"k8").header.revision
        self.etcd_cluster(3)

        self.assertIn(f"imported 501 keys and 2 leases at revision {revision}", self.run_import())
        for node in self.nodes.values():
            self.assert_same(self.connect(node), source)
        client = self.connect()
        self.assertEqual({each.ID for each in client.LeaseLeases().leases}, {lease, unused})
        answer = client.LeaseTimeToLive(ID=lease, keys=True)
        self.assertEqual((answer.grantedTTL, list(answer.keys)), (900, [b"k7"]))
        self.assert_fails(Code.OUT_OF_RANGE, "compacted", client.Range, key=b"k8", revision=revision - 1)
        self.assertEqual(client.watch(key=b"k8", start_revision=revision).next().compact_revision, revision + 1)
        watch = client.watch(key=b"k7", start_revision=revision + 1, prev_kv=True)
        client.LeaseRevoke(ID=lease)
        [event] = watch.events(1)
        self.assertEqual((event.kv.mod_revision, event.prev_kv.version), (revision + 1, 2))
        for more in [], ["--abort"]:
            self.assertIn("never written", self.run_import(*more, check=1))
        self.assertEqual(client.Range(**EVERYTHING, count_only=True).count, 500)

    def test_a_writer_or_a_kill_leaves_a_store_that_serves_nothing_until_the_next_import(self):
        source = self.source()
        source.Put(key=b"a")
        node = self.etcd_cluster(1).nodes[1]
        for write in lambda: source.Put(key=b"a"), lambda: source.LeaseGrant(TTL=900):
            process = self.copy_and_wait()
            write()
            self.assertIn("is still being written", process.communicate(timeout=seconds(60))[0])
            self.assertEqual(process.returncode, 1)
        self.copy_and_wait().kill()
        node.kill()
        node.start()
        client = self.connect()
        wait_until(lambda: any(IMPORTING in error for error in client.Status().errors), "the node knows of the import")
        self.assert_fails(Code.UNAVAILABLE, IMPORTING, client.Range, key=b"a", serializable=True)
        self.assert_fails(Code.UNAVAILABLE, IMPORTING, client.Put, key=b"b")

        self.assertIn("empty", self.run_import("--abort"))
        self.assertEqual((client.revision(), client.get(b"a")), (1, None))
        self.run_import()
        self.assert_same(client, source)

    def test_a_lease_that_ends_meanwhile_is_no_writer_and_a_node_may_restart(self):
        source = self.source()
        lease = source.LeaseGrant(TTL=900).ID
        for key in b"a", b"b":
            source.Put(key=key, lease=lease)
        source.Put(key=b"c")
        node = self.etcd_cluster(1).nodes[1]
        process = self.copy_and_wait(quiet_ms=int(seconds(4000)))
        process.send_signal(signal.SIGSTOP)  # so that it cannot finish first
        source.LeaseRevoke(ID=lease)
        node.kill()
        process.send_signal(signal.SIGCONT)
        node.start()
        self.assertIn("imported 1 key and 0 leases at revision 5", process.communicate(timeout=seconds(60))[0])
        self.assert_same(self.connect(), source)

    def test_a_key_whose_lease_the_source_has_lost_is_named(self):
        """No real etcd can be brought into this state, so the source is a mock."""
        answers = {"KV/Range": message("RangeResponse")(header={"revision": 5}, count=1, kvs=[
                       {"key": b"orphan", "create_revision": 2, "mod_revision": 2, "version": 1, "lease": 77}]),
                   "Lease/LeaseLeases": message("LeaseLeasesResponse")()}

        class Source(grpc.GenericRpcHandler):
            def service(self, call):
                answer = answers[call.method.removeprefix("/etcdserverpb.")]
                return grpc.unary_unary_rpc_method_handler(lambda request, context: answer.SerializeToString())

        server = grpc.server(self.enterContext(ThreadPoolExecutor(1)), [Source()])
        self.source_address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.addCleanup(lambda: server.stop(0).wait())
        self.etcd_cluster(1)
        self.assertIn("the key orphan has the lease 77", self.run_import(check=1))

    def test_tls_and_logins_on_both_sides(self):
        self.secure_etcd()
        authority, own = self.tls / "public/ca.crt", self.tls / "node-1"
        secure, unused = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
        self.source_address = self.real_etcd("--cert-file", own / "tls.crt", "--key-file", own / "tls.key", "--trusted-ca-file",
                                             authority, "--client-cert-auth", more_urls=f",https://{secure}")
        self.connect(self.source_address).Put(key=b"a", value=b"1")
        for command in ["user", "add", "root:secret"], ["auth", "enable"]:
            self.etcdctl(*command, endpoints=self.source_address)

        def run(check, user=self.operator, source=f"https://{secure}", password="secret", trust=authority):
            done = self.sluice(
                "etcd", "import", "--quiet-ms", 0, "--to", f"https://{self.nodes[1].endpoint}", "--cacert", authority,
                "--cert", f"{user}/tls.crt", "--key", f"{user}/tls.key", "--from", source,
                *(["--from-cacert", trust] if trust else []), "--from-cert", f"{self.operator}/tls.crt",
                "--from-key", f"{self.operator}/tls.key", "--from-user", "root",
                "--from-password-file", self.password_file(password), check=check, timeout_s=90)
            return (done.stdout + done.stderr).decode()

        self.assertIn("certificate is refused", run(1, trust=None))
        marked = self.tls / "marked.crt"
        marked.write_text(authority.read_text() + self.openssl("x509", "-in", authority, "-trustout"))
        self.assertIn("TRUSTED CERTIFICATE", run(2, trust=marked))
        self.assertIn("hostname mismatch", run(1, source=f"https://{secure.replace('127.0.0.1', 'localhost')}"))
        self.assertIn("Connection refused", run(1, source=f"https://{unused}"))
        self.assertIn("has no TLS", run(2, source=f"http://{secure}"))
        self.assertIn("authentication failed", run(1, password="wrong"))
        self.assertIn("permission denied", run(1, user=self.add_user("writer", "read,append")))
        self.assertIn("imported 1 key", run(0, password="\ufeffsecret\r"))  # as Windows saves it
        self.assertEqual(self.connect(**self.login(self.operator)).get(b"a"), b"1")

    def test_a_small_quota_and_a_wrong_target_are_named(self):
        self.source().Put(key=b"a", value=b"x" * 1_200_000)
        self.etcd_cluster(1, quota_backend_bytes=1 << 20)
        self.assertIn("--quota-backend-bytes", self.run_import(check=1))
        done = self.sluice("etcd", "import", "--abort", "--to", f"http://{self.source_address}", check=1)
        self.assertIn("is no node of", self.assert_one_clear_line(done.stderr))


class ImportLongTest(ImportCase):
    def test_many_small_keys_and_then_more_large_ones_than_a_page_can_have(self):
        source = self.source()
        for first in range(0, 50_000, 125):
            source.Txn(success=[{"request_put": {"key": b"a%d" % i, "value": b"%d" % i}} for i in range(first, first + 125)])
        for i in range(100):
            source.Put(key=b"b%d" % i, value=bytes([i]) * 1_500_000)
        self.etcd_cluster(1)
        self.assertIn("imported 50", self.run_import())
        self.assert_same(self.connect(), source)

    def test_a_last_step_without_an_answer_is_reported_as_unknown(self):
        self.source().Put(key=b"a")
        node = self.etcd_cluster(1).nodes[1]
        process = self.copy_and_wait(quiet_ms=int(seconds(4000)), timeout_ms=int(seconds(3000)))
        node.pause()
        self.addCleanup(node.resume)
        self.assertIn("The import may be complete", process.communicate(timeout=seconds(60))[0])
        self.assertEqual(process.returncode, 1)
