"""The length of the revisions after a restore or the import of a file. Lua's cjson writes numbers with 14 digits."""

import json
import tempfile
from pathlib import Path

from etcd_case import EtcdCase


class RevisionsTest(EtcdCase):
    def setUp(self):
        super().setUp()
        self.seen, self.count = 0, 0

    def new_name(self):
        self.count += 1
        return f"store-{self.count}"

    def new_store(self, **options):
        """The cluster has its features before the listener starts, so the store's first command marks the short revisions."""
        node = self.etcd_cluster(1, start=False, **options).nodes[1]
        own = node.options
        node.command, node.options = "serve", {name: value for name, value in own.items() if not name.endswith("-client-urls")}
        self.etcd.found()
        self.assertEqual(node.stop(), 0)
        node.command, node.options = "etcd", own
        self.start_cluster()
        return node

    def write(self, digits=None):
        """The next revision passes all that a client has seen, in any store of this test."""
        client = self.connect()
        first = client.Put(key=b"k").header.revision
        self.assertGreater(first, self.seen)
        if digits:
            self.assertIn(len(str(first)), digits)
        for _ in range(20):
            self.seen = client.Put(key=b"k").header.revision

    def back_up(self):
        backup = Path(tempfile.mkdtemp(dir=self.directory), "backup")
        self.tool("backup", backup)
        return backup

    def save(self, endpoint=None):
        file = Path(tempfile.mkdtemp(dir=self.directory), "snapshot.db")
        self.etcdctl("snapshot", "save", file, endpoints=endpoint)
        return file

    def run_import(self, file, *more, check=0):
        """Into a new store."""
        for cluster in self.clusters:
            cluster.close()
        node = self.new_store(name=self.new_name())
        done = self.sluice("etcd", "import", "--from-snapshot", file, "--to", f"http://{node.endpoint}", *more, check=check)
        return done.stderr.decode()

    def test_restores_in_any_order_pass_each_other_below_15_digits(self):
        self.new_store()
        self.write()
        first = self.back_up()
        self.assertGreater(json.loads((first / "manifest").read_text().split("\n")[0])["format"], 4, "0.4.0 must refuse it")
        self.restore(first, self.new_name())
        self.write(digits=(13, 14))
        second = self.back_up()
        for backup in first, second, second, first:
            self.restore(backup, self.new_name())
            self.write(digits=(13, 14))

    def test_a_store_that_has_had_16_digits_keeps_them(self):
        self.new_store()
        self.write()
        self.restore(self.back_up(), self.new_name(), revision_digits=16)
        self.write(digits=[16])
        self.assertNotIn("miss events", self.nodes[1].log())
        self.restore(self.back_up(), self.new_name())
        self.write(digits=[16])
        self.nodes[1].wait_for_log("Without such clients, pass --revision-digits 16")
        backup, file = self.back_up(), self.save()
        self.restore(backup, self.new_name(), revision_digits=14)
        self.write(digits=[16])
        self.nodes[1].wait_for_log("--revision-digits 14 has no effect")
        self.assertIn("too high for --revision-digits 14", self.run_import(file, "--revision-digits", 14, check=1))
        self.assertEqual(self.connect().revision(), 1)
        self.assertIn("more than 14 digits", self.run_import(file))

    def test_imports_of_files_pass_each_other_below_15_digits(self):
        self.connect(address := self.real_etcd()).Put(key=b"k")
        of_etcd = self.save(address)
        self.assertNotIn("digits", self.run_import(of_etcd))
        self.write(digits=(13, 14))
        own = self.save()
        for arguments in [own], [own], [of_etcd, "--revision-digits", 14]:
            self.run_import(*arguments)
            self.write(digits=(13, 14))
        self.assertNotIn("digits", self.run_import(own, "--revision-digits", 16))
        self.write(digits=[16])
        said = self.sluice("etcd", "import", "--from", f"http://{address}", "--to", f"http://{self.nodes[1].endpoint}",
                           "--revision-digits", 14, check=2).stderr
        self.assertIn(b"needs --from-snapshot", said)
