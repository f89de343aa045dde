"""Backups in a bucket whose store misbehaves: conditions, outages, lost answers, credentials and encryption."""

import json
import os
import random
import signal
import ssl
import subprocess
import threading
from pathlib import Path

from harness.copies import at
from harness.env import seconds, wait_until
from harness.s3 import BUCKET, KEY_ID, SECRET, Answer, BucketCase, FakeS3, error
from harness.secure_case import SecureCase

KEY, OTHER_KEY = "4f" * 32, "a7" * 32


class BucketBackupTest(BucketCase):
    def add(self, cluster, group=1, count=200):
        return self.lines(cluster, group, *(self.random.randbytes(300).hex() for _ in range(count)))

    def assert_restores(self, source, *options):
        new = self.restored(*options, name=f"restored-{len(self.clusters)}")
        for group in (0, 1):
            self.assert_same(self.entries(new, group), self.entries(source, group))

    def test_runs_expire_and_restore_while_requests_fail_and_answers_are_lost(self):
        chance = random.Random(self.random.random())

        def meddle(request):
            fault = chance.randrange(24)
            if fault < 3:
                return [error(503, "SlowDown"), error(409, "ConditionalRequestConflict"), Answer(0)][fault]
            if fault == 3 and request.key.endswith(".part") and request.method == "PUT":
                request.body = request.body[:-1] + bytes([request.body[-1] ^ 1])
            answer = self.s3.serve(request)
            return [Answer(0), error(500, "InternalError")][fault - 4] if fault in (4, 5) else answer
        self.s3.meddle, self.s3.page_size = meddle, 4
        source = self.cluster(1, groups=2)
        self.fill(source, 0)
        for options in ((), ("--compress=zstd",), ("--verify=all",), ("--keep-runs=1", "--delete-delay=0s")):
            last = [self.add(source, count=50) for _ in range(4)][-1]
            self.backup(source, "--part-bytes=16KiB", *options)
            self.trim(source, 1, last - 70)
        self.backup(source)
        self.sluice("backup", "verify", self.store, check=0)
        self.assert_restores(source)

    def test_a_store_that_ignores_conditions_or_checksums_is_refused_and_stays_empty(self):
        source = self.cluster(1)
        for header, words in {"if-match": "ignores conditional writes (If-Match)", "content-md5": "checksum is wrong",
                              "if-none-match": "ignores conditional writes (If-None-Match)"}.items():
            self.s3.ignored = {header}
            line = self.assert_one_clear_line(self.backup(source, status=1))
            self.assertRegex(line, r"the store of s3://logs/shop.* \(FakeS3")
            self.assertIn(words, line)
            self.assertEqual(self.s3.objects, {})
        self.s3.ignored = set()
        self.s3.meddle = lambda request: error(501, "NotImplemented") if "if-match" in request.headers else self.s3.serve(request)
        self.assertIn("refuses conditional writes", self.backup(source, status=1))

    def test_a_paused_run_erases_no_later_one(self):
        source = self.cluster(1, groups=2)
        self.add(source)
        self.backup(source)
        self.add(source)
        is_held, may_go = threading.Event(), threading.Event()
        self.addCleanup(may_go.set)

        def hold_first_manifest(request):
            if request.method == "PUT" and request.key.endswith("/manifest") and not is_held.is_set():
                is_held.set()
                may_go.wait()
            return self.s3.serve(request)
        self.s3.meddle = hold_first_manifest
        paused = self.spawn("backup", self.store, *at(source), stderr=subprocess.PIPE)
        self.assertTrue(is_held.wait(seconds(30)))
        self.add(source)
        self.backup(source)
        self.assertEqual(len(self.s3.names(".part")), 2, "the part of the paused run can never count")
        may_go.set()
        self.assertIn(b"another backup has written", paused.communicate(timeout=seconds(60))[1])
        self.assertEqual(paused.returncode, 1)
        self.assert_restores(source)

    def test_a_part_that_is_not_stored_is_in_no_manifest(self):
        source = self.cluster(1, groups=2)
        self.add(source)
        self.backup(source)
        for _ in range(8):
            self.add(source, count=1000)
        self.s3.meddle = lambda request: error(403, "AccessDenied") if "/00000003-" in request.key else self.s3.serve(request)
        self.assertIn("AccessDenied", self.backup(source, "--part-bytes=4096", status=1))
        self.s3.meddle = self.s3.serve
        self.sluice("backup", "verify", self.store, check=0)
        self.assertIn("added 8000 entries", self.backup(source).replace(",", ""))
        self.assert_restores(source)

    def test_a_restore_that_began_before_an_expiry_finds_its_parts(self):
        source = self.cluster(1, groups=2)
        for _ in range(3):
            last = self.add(source)
            self.backup(source)
            self.trim(source, 1, last + 1)
        before = dict(self.s3.objects)
        self.sluice("backup", "expire", self.store, "--keep-runs=1", check=0)
        self.backup(source)
        old_parts = {name for name in before if name.endswith(".part")}
        self.assertLessEqual(old_parts, set(self.s3.objects))
        self.backup(source, "--delete-delay=0s")
        self.assertFalse(old_parts & set(self.s3.objects))
        self.assert_restores(source)

    def test_a_failed_expiry_leaves_no_parts(self):
        source = self.cluster(1, groups=2)
        for _ in range(3):
            self.add(source)
            self.backup(source)
        before = self.s3.names()
        self.s3.meddle = lambda request: (
            error(403, "AccessDenied") if request.method == "GET" and "/00000004-" in request.key else self.s3.serve(request))
        self.refused("the expiry failed", "backup", "expire", self.store, "--keep-runs=1")
        self.assertIn("00000004-", str([request.key for request in self.s3.requests if request.method == "PUT"]))
        self.assertEqual(self.s3.names(), before)

    def test_an_uploaded_directory_is_downloaded_once_and_verify_all_reads_the_new_parts(self):
        source, bucket, self.store = self.cluster(1, groups=2), self.store, Path(self.directory, "local")
        self.add(source, count=3000)
        self.backup(source)
        self.s3.objects = {f"{self.prefix}/{file.name}": file.read_bytes() for file in self.store.iterdir()}
        self.store = bucket
        self.backup(source, "--keep-age=30d")
        self.s3.requests.clear()
        self.backup(source, "--keep-age=30d")
        self.assertEqual([request.key for request in self.s3.requests if request.method == "GET" and request.key.endswith(".part")], [])

        def spoil_parts(request):
            answer = self.s3.serve(request)
            if request.method == "PUT" and request.key.endswith(".part"):
                self.s3.objects[request.key] = bytes(len(request.body))
            return answer
        self.s3.meddle = spoil_parts
        self.assertIn("is damaged", self.backup(source, "--verify=all", status=1))

    def test_an_outage_is_no_damage_but_a_missing_part_is(self):
        source = self.cluster(1, groups=2)
        for _ in range(2):
            self.add(source)
            self.backup(source)
        part = self.s3.names(".part")[1]
        for answer in (error(503, "SlowDown"), error(403, "AccessDenied"), error(404, "NoSuchBucket"), Answer(404), Answer(0),
                       Answer(302, headers={"Location": f"{self.s3.url}/elsewhere"})):
            self.s3.meddle = lambda request: answer if request.key == part else self.s3.serve(request)
            done = self.sluice("restore", self.store, "--check", "--partial", "--s3-timeout=1s", check=1)
            self.assertNotIn("damage", self.assert_one_clear_line(done.stderr))
        self.assertNotIn("/elsewhere", [request.path for request in self.s3.requests])
        self.s3.meddle = self.s3.serve
        del self.s3.objects[part]
        self.refused("is missing", "restore", self.store, "--check", "--partial", status=3)
        self.assertIn("is missing or damaged", self.backup(source, status=1))

    def test_a_continuous_backup_outlasts_an_outage_and_stops_in_one(self):
        source = self.cluster(1, groups=2)
        self.s3.meddle = outage = lambda request: Answer(0)
        log = Path(self.directory, "follow.log")
        with open(log, "wb") as output:
            follower = self.spawn("backup", self.store, *at(source), "--follow", "--every=1s", "--s3-timeout=2s", stdout=output, stderr=output)
        wait_until(lambda: b"is not available" in log.read_bytes(), "it reports the outage")
        self.add(source)
        self.s3.meddle = self.s3.serve
        wait_until(lambda: b"added 200 entries" in log.read_bytes(), "it goes on")
        self.s3.meddle, count = outage, len(self.s3.requests)
        wait_until(lambda: len(self.s3.requests) > count, "it meets the next outage")
        follower.send_signal(signal.SIGTERM)
        follower.wait(seconds(20))
        self.s3.meddle = self.s3.serve
        self.assert_restores(source)

    def test_a_run_makes_as_many_requests_for_many_logs_as_for_few(self):
        counts = []
        for groups in (2, 1000):
            source = self.cluster(1, groups=groups, name=f"of-{groups}")
            self.store = f"s3://{BUCKET}/{groups}"
            self.backup(source)
            for group in (0, groups - 1):
                self.add(source, group)
            self.s3.requests.clear()
            self.backup(source)
            counts.append([request.method for request in self.s3.requests if "probe-" not in request.key].count("PUT"))
        self.assertEqual(counts, [3, 3])

    def test_ordinary_mistakes_get_one_line_and_change_nothing(self):
        source = self.cluster(1)
        self.s3.objects = {"photos/cat.jpg": b"cat"}
        for words, status, place, *options in [
                ("neither empty nor a backup", 1, f"s3://{BUCKET}"), ("neither empty nor a backup", 1, f"s3://{BUCKET}/photos/"),
                ("NoSuchBucket", 1, "s3://other/shop"), ("names no bucket", 2, "s3:///shop"), ("dots", 2, f"s3://{BUCKET}/../shop"),
                ("s3://BUCKET/PREFIX", 2, "gs://logs/shop"), ("needs https", 2, self.store, "--s3-endpoint=http://s3.invalid"),
                ("must be an address", 2, self.store, "--s3-endpoint=s3.invalid"), ("SignatureDoesNotMatch", 1, self.store, "--s3-region=other"),
                ("no effect", 2, Path(self.directory, "local"), "--s3-region=eu"), ("cannot read", 2, self.store, "--archive-key-file=/missing"),
                ("openssl rand", 2, self.store, "--archive-key-file", self.file("weak", "password\n")),
                ("not encrypted|neither empty", 1, f"s3://{BUCKET}/photos", "--archive-key-file", self.file("key", KEY))]:
            self.assertRegex(self.assert_one_clear_line(self.sluice("backup", place, *at(source), *options, check=status).stderr), words)
        self.refused("is no backup", "restore", self.store, "--check")
        self.assertEqual(self.s3.objects, {"photos/cat.jpg": b"cat"})


class BucketCredentialsTest(BucketCase):
    def setUp(self):
        super().setUp()
        self.source = self.cluster(1)
        del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
        # No test may reach a real service, whatever the program does.
        os.environ.update(AWS_EC2_METADATA_SERVICE_ENDPOINT=f"{self.s3.url}/keys/ec2/", AWS_ENDPOINT_URL_STS=f"{self.s3.url}/keys/sts")

    def asked_for_keys(self):
        return [request.path for request in self.s3.requests if request.path.startswith("/keys/")]

    def test_the_metadata_service_is_asked_only_with_its_option(self):
        self.assertIn("needs credentials", self.backup(self.source, status=2))
        self.assertEqual(self.s3.requests, [])
        self.backup(self.source, "--s3-instance-role")
        self.assertEqual(len(self.asked_for_keys()), 3)

    def test_a_file_works_as_people_save_it(self):
        text = f"[other]\naws_access_key_id=x\n\n[default]\n# mine\naws_access_key_id = {KEY_ID}\naws_secret_access_key={SECRET} \n"
        for content in (text, "\ufeff" + text.replace("\n", "\r\n"), text.encode("utf-16")):
            self.backup(self.source, "--s3-credentials-file", self.file("credentials", content))
        os.environ["AWS_PROFILE"] = "other"
        self.assertIn("below [other]", self.backup(self.source, "--s3-credentials-file", self.file("credentials", text), status=1))

    def test_a_source_that_fails_leads_to_no_other_one(self):
        os.environ.update(AWS_WEB_IDENTITY_TOKEN_FILE=str(self.file("token", "wrong")), AWS_ROLE_ARN="arn:aws:iam::1:role/backup",
                          AWS_CONTAINER_CREDENTIALS_FULL_URI=f"{self.s3.url}/keys/agent", AWS_CONTAINER_AUTHORIZATION_TOKEN="proof")
        self.assertRegex(self.backup(self.source, status=1), "no credentials from the web identity.*AccessDenied")
        self.assertEqual(self.asked_for_keys(), ["/keys/sts"])
        self.file("token", "proof\n")
        self.backup(self.source)
        self.assertEqual(self.asked_for_keys(), ["/keys/sts"] * 2)

    def test_temporary_keys_are_renewed_with_the_newest_token(self):
        token = self.file("token", "proof")
        os.environ.update(AWS_CONTAINER_CREDENTIALS_FULL_URI=f"{self.s3.url}/keys/agent", AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=str(token))
        self.s3.key_life_s = 4
        follower = self.spawn("backup", self.store, *at(self.source), "--follow", "--every=1s", "--json", stdout=subprocess.PIPE)
        while len(self.asked_for_keys()) < 3:
            self.assertTrue(json.loads(follower.stdout.readline())["ok"])
        self.file("token", "renewed")
        wait_until(lambda: any(request.headers.get("authorization") == "renewed" for request in self.s3.requests), "it reads the token again")

    def test_keys_that_the_store_calls_expired_are_fetched_again(self):
        def expire_first_keys(request):
            is_first = "Credential=temporary-1/" in request.headers.get("authorization", "")
            return error(400, "ExpiredToken") if is_first else self.s3.serve(request)
        self.s3.meddle = expire_first_keys
        self.backup(self.source, "--s3-instance-role")
        self.assertEqual(len(self.asked_for_keys()), 6)


class EncryptedBackupTest(BucketCase, SecureCase):
    def key(self, *keys):
        return f"--archive-key-file={self.file('archive.key', ''.join(key + chr(13) + chr(10) for key in keys))}"

    def test_a_secure_cluster_needs_a_key_and_comes_back_with_its_users_over_https(self):
        self.openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=store", "-addext", "subjectAltName=IP:127.0.0.1",
                     "-keyout", Path(self.directory, "store.key"), "-out", Path(self.directory, "store.crt"))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(Path(self.directory, "store.crt"), Path(self.directory, "store.key"))
        self.s3 = FakeS3(context)
        self.addCleanup(self.s3.close)
        os.environ["AWS_ENDPOINT_URL"] = self.s3.url
        self.secure_cluster()
        self.admin("user", "add", "carol-the-reader")
        self.run_as(self.operator, "append", stdin=b"the secret of the shop\n")
        self.assertIn("needs --archive-key-file", self.admin("backup", self.store, check=2))
        self.assertIn("--s3-ca-file", self.admin("backup", self.store, self.key(KEY), check=1))
        os.environ["AWS_CA_BUNDLE"] = str(Path(self.directory, "store.crt"))
        self.assertEqual(self.s3.objects, {})
        self.admin("backup", self.store, self.key(KEY))
        for content in self.s3.objects.values():
            self.assertNotRegex(content, b"secret of the shop|carol-the-reader|SLUK|cluster")
        new = self.cluster(1, start=False, name="restored")
        self.restore_node(new.nodes[1], self.key(KEY))
        new.nodes[1].options["tls-dir"] = self.tls / "node-1"
        new.start()
        self.assertIn("carol-the-reader", self.users())
        self.assertIn("the secret of the shop", self.admin("read"))
        self.admin("backup", f"s3://{BUCKET}/plain", "--archive-key-file=none")

    def test_keys_rotate_and_a_wrong_or_missing_one_is_named(self):
        source = self.cluster(1)
        self.lines(source, 0, "one")
        for self.store in (self.store, Path(self.directory, "local")):
            self.backup(source, self.key(KEY))
            self.assertIn("is encrypted: give --archive-key-file", self.backup(source, status=1))
            self.refused("is encrypted", "restore", self.store, "--check", "--partial")
            self.assertIn("no key in", self.backup(source, self.key(OTHER_KEY), status=1))
            self.backup(source, self.key(OTHER_KEY, KEY))
            self.refused("no key in", "restore", self.store, "--check", self.key(KEY))
            self.assertEqual(self.data(self.restored(self.key(OTHER_KEY)), 0), ["one"])

    def test_a_continuous_backup_follows_its_key_file(self):
        source = self.cluster(1)
        follower = self.spawn("backup", self.store, *at(source), "--follow", "--every=1s", "--json", self.key(KEY), stdout=subprocess.PIPE)
        self.assertTrue(json.loads(follower.stdout.readline())["ok"])
        self.file("new.key", f"{OTHER_KEY}\n{KEY}\n").rename(Path(self.directory, "archive.key"))
        alone = f"--archive-key-file={self.file('alone.key', OTHER_KEY)}"
        wait_until(lambda: self.sluice("backup", self.store, "--list", alone).returncode == 0, "the new key opens the backup", pause_s=0.2)

    def test_a_first_run_that_failed_with_a_key_is_not_continued_without_one(self):
        source = self.cluster(1)
        self.sluice("backup", self.store, "--cluster", source.addresses()[0], "--cluster-id=mistyped", self.key(KEY), "--timeout-ms=1000")
        self.assertEqual(self.s3.names(), [f"{self.prefix}/key", f"{self.prefix}/key.copy"])
        self.assertIn("is encrypted", self.backup(source, status=1))
        self.backup(source, self.key(KEY))

    def test_plain_and_exchanged_objects_are_refused(self):
        source = self.cluster(1)
        self.backup(source)
        plain, self.s3.objects = self.s3.objects, {}
        for line in ("one", "two"):
            self.lines(source, 0, line)
            self.backup(source, self.key(KEY))
        good = dict(self.s3.objects)
        first, second = self.s3.names(".part")
        manifest, key = f"{self.prefix}/manifest", f"{self.prefix}/key"
        for words, changes in [("not encrypted", None), ("cannot be decrypted", {manifest: plain[manifest]}),
                               ("cannot be decrypted", {first: good[second]}), ("cannot be decrypted", {second: good[second][:-1]})]:
            self.s3.objects = {**good, **changes} if changes else dict(plain)
            self.refused(words, "restore", self.store, "--check", self.key(KEY))
        self.s3.objects = dict(plain)
        self.assertIn("not encrypted", self.backup(source, self.key(KEY), status=1))
        self.assertEqual(self.s3.objects, plain)
        self.s3.objects = {**good, manifest: good[manifest + ".copy"], key: b"damaged"}
        self.backup(source, self.key(KEY))
        self.assertEqual(self.s3.objects[key], self.s3.objects[key + ".copy"])
