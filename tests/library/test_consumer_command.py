"""`sluice consumer`, `sluice read --consumer`, the default offsets group, and the metrics of consumers."""

import json
import os
import shutil
import subprocess
import unittest

import sluice
from harness.browser import CHROMIUM, Browser
from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, wait_until
from harness.metrics import get, scrape, with_metrics


class ConsumerCommandTest(ProcessTest):
    def begin(self, **options):
        self.own = self.cluster(1, start=False, groups=3, fsync="never", **options)
        self.port, self.address = with_metrics(self.own)[1], self.own.addresses()[0]
        self.at = ["--cluster", self.address, "--cluster-id", self.own.name]
        self.own.start()

    def run_ok(self, *arguments, stdin=""):
        return self.sluice(*arguments, *self.at, stdin=stdin.encode(), check=0).stdout.decode()

    def refused(self, words, *arguments, status=1):
        self.assertIn(words, self.assert_one_clear_line(self.sluice(*arguments, *self.at, check=status).stderr))

    def put(self, group, *lines):
        self.run_ok("append", "--group", group, stdin="".join(line + "\n" for line in lines))

    def read(self, *options):
        return self.run_ok("read", "--group", 1, "--consumer", "mail", *options).split()

    def json_of(self, *arguments):
        return json.loads(self.run_ok("consumer", *arguments, "--json"))

    def session(self, **options):
        return self.enterContext(sluice.Session(self.address, timeout=60, **options))

    def test_a_session_neither_trims_nor_appends_to_the_default_group_that_it_uses(self):
        self.begin()
        session = self.session()
        index = session.append(1, "job")
        with session.consumer(1, "mail") as consumer:
            consumer.commit(consumer.next(60))
        for change, argument in (session.append, "x"), (session.append_many, ["x"]), (session.trim, session.end(3)):
            self.assertRaisesRegex(sluice.Error, "is the offsets group", change, 3, argument)
        self.assertEqual(self.session().offsets("mail"), {1: index + 1})

    def test_a_follower_fails_if_its_last_offset_is_not_stored(self):
        self.begin()
        self.put(1, "x" * 500_000)  # more than a pipe holds, so the commit waits for this test
        command = [BINARY, "read", "--group=1", "--consumer=mail", "--follow", "--count=1", "--timeout-ms=2000", *self.at]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0,
                              preexec_fn=die_with_parent) as follower:
            self.assertEqual(follower.stdout.read(1), b"x")
            self.own.nodes[1].kill()
            output, errors = follower.communicate(timeout=60)
        self.assertEqual((len(output), follower.returncode), (500_000, 1))
        self.assertIn(b"may print", errors)

    def test_read_resumes_and_seek_moves_it(self):
        self.begin()
        self.put(1, *"abcde")
        self.assertEqual(self.json_of("list"), {"consumers": []})
        self.assertEqual(self.read("--count", 2), ["a", "b"])
        mail = self.json_of("describe", "mail")
        self.assertEqual((mail["offsets_group"], mail["state"], mail["lag_entries"]), (3, "idle", 3))
        self.assertTrue(0 < mail["lag_seconds"] < 600, mail)
        self.assertRegex(self.run_ok("consumer", "list"), r"\nmail +session +idle +0 +1 +3 ")
        self.assertEqual((self.read(), self.read()), (["c", "d", "e"], []))
        self.assertRegex(self.run_ok("consumer", "describe", "mail"), r"\n1 +ok +(\d+) +\1 +0 +0.0 +-")
        offset = mail["logs"][0]["offset"]
        for place, expected in (("--to", "first"), "abcde"), (("--to", offset), "cde"), (("--since", "1h"), "abcde"):
            self.run_ok("consumer", "seek", "mail", *place)
            self.assertEqual(self.read(), list(expected))
        self.put(1, "skipped")
        self.run_ok("consumer", "seek", "mail", "--to", "end")
        follower = subprocess.Popen([BINARY, "read", "--group=1", "--consumer=mail", "--follow", *self.at],
                                    stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        with follower:
            self.put(1, "f")
            line = follower.stdout.readline()
            follower.terminate()
        self.assertEqual((line, follower.returncode, self.read()), (b"f\n", 0, []))

        self.put(1, "trimmed")
        self.session().trim(1, self.session().append(1, "g"))
        self.assertEqual(self.json_of("describe", "mail")["state"], "trimmed")
        self.refused("--to first", "read", "--group", 1, "--consumer", "mail")
        self.run_ok("consumer", "seek", "mail", "--to", "first")
        self.assertEqual(self.read(), ["g"])
        self.refused("takes an offset from", "consumer", "seek", "mail", "--to", 999)
        self.refused("has no consumer", "consumer", "describe", "other")
        self.put(2, "data")
        self.refused("holds other data", "consumer", "list", "--offsets-group", 2)
        for words, *arguments in (("no action", "show"), ("which consumer", "forget"), ("--to or --since", "seek", "mail"),
                                  ("--to:", "seek", "mail", "--to", "0"), ("no age", "forget", "--idle", "soon"),
                                  ("takes no name", "forget", "mail", "--idle", "1d"), ("does not go", "list", "--force")):
            self.refused(words, "consumer", *arguments, status=2)
        self.refused("does not go", "read", "--consumer", "mail", "--from", 1, status=2)

    def test_running_consumers_are_changed_only_by_force(self):
        self.begin()
        session, own = self.session(offsets_group=2), ("--offsets-group", 2)
        session.append(1, "job")
        worker = session.shared_consumer([0, 1], "work")
        worker.commit(worker.next(60))
        with session.consumer(1, "gone") as gone:
            gone.logs()
        work = self.json_of("describe", "work", *own)
        self.assertIn(f":{os.getpid()}/", work["members"][0])
        self.assertEqual([log["owner"] for log in work["logs"]], work["members"] * 2)
        self.refused("--force", "consumer", "seek", "work", "--to", "first", *own)
        self.refused("--force", "consumer", "forget", "work", *own)
        self.run_ok("consumer", "seek", "work", "--to", "first", "--force", *own)
        self.assertEqual([entry.data for entry in worker.next(60)], [b"job"])
        self.assertEqual(self.json_of("forget", "--idle", "1h", *own), {"forgotten": []})
        wait_until(lambda: self.json_of("forget", "--idle", "1s", *own) == {"forgotten": ["gone"]}, "the name is idle",
                   pause_s=0.3)
        self.assertEqual(session.names(), ["work"])
        self.run_ok("consumer", "forget", "work", "--force", *own)
        self.assertRaises(sluice.Fenced, worker.next, 60)

    def test_a_restore_keeps_the_default_offsets_group_and_a_deleted_one_is_replaced_on_request(self):
        self.begin()
        self.put(1, "kept")
        last = self.session().end(1) - 1
        self.put(1, "lost")
        self.assertEqual(self.read(), ["kept", "lost"])
        backup, node = os.path.join(self.directory, "backup"), self.own.nodes[1]
        self.run_ok("backup", backup)
        node.stop()
        shutil.rmtree(node.directory)
        self.sluice("restore", backup, "--to-index", f"1={last}", "--cluster-id", "second", "--data-dir", node.directory,
                    "--shards", 1, "--segment-bytes", "8MiB", check=0)
        node.options["cluster-id"] = self.at[-1] = "second"
        node.start()
        self.put(1, *"abcd")
        self.refused("has lost entry", "read", "--group", 1, "--consumer", "mail")
        self.assertEqual(self.json_of("describe", "mail")["state"], "lost")
        self.run_ok("consumer", "seek", "mail", "--to", "rewind")
        self.assertEqual(self.read(), list("abcd"))

        self.assertEqual(self.json_of("init"), {"offsets_group": 3})
        self.run_ok("group", "delete", 3, "--force")
        self.refused("consumer init", "consumer", "list", "--timeout-ms", 1000)
        self.assertEqual(self.json_of("init"), {"offsets_group": 4})
        self.assertEqual(self.read("--count", 1), ["kept"])

    def test_in_a_secure_cluster_an_admin_creates_it_and_users_need_a_grant(self):
        tls = os.path.join(self.directory, "tls")
        self.sluice("tls", "init", "--dir", tls, check=0)
        self.sluice("tls", "user", "shop", "--dir", tls, check=0)
        self.node_options = {"tls_dir": f"{tls}/node-1"}
        self.begin()
        admin, shop = ("--tls-dir", f"{tls}/user-operator"), ("--tls-dir", f"{tls}/user-shop")
        self.run_ok("user", "add", "shop", "--rights", "read,append", "--on", 1, *admin)
        self.run_ok("append", "--group", 1, *shop, stdin="a\nb\n")
        self.refused("consumer init", "read", "--group", 1, "--consumer", "mail", *shop)
        self.assertEqual(self.json_of("init", *admin), {"offsets_group": 3})
        self.refused("read,append,trim --on 3", "read", "--group", 1, "--consumer", "mail", *shop)
        self.run_ok("user", "grant", "shop", "--rights", "read,append,trim", "--on", 3, *admin)
        self.assertEqual(self.read("--count", 1, *shop), ["a"])
        wait_until(lambda: self.lags() == {"mail": 1}, "the node reads the offsets")

    def lags(self):
        return {name.split('consumer="')[1].split('",kind')[0]: value for name, value in scrape(self.port).items()
                if name.startswith("consumer_lag_entries")}

    def test_the_metrics_have_the_consumers_that_lag_most(self):
        self.begin(offsets_group=2)
        session = self.session(offsets_group=2)
        self.put(1, *"abc")
        for consumer in [session.consumer(0, f"quiet {i}") for i in range(25)]:
            consumer.logs()
        session.close()
        with self.session(compression="lz4") as other:
            other.consumer(1, 'a "b"\\\n').logs()
        wait_until(lambda: scrape(self.port)["consumers"] == 26, "the node has read both groups")
        lags = self.lags()
        self.assertEqual((len(lags), lags[r'a \"b\"\\\\x0a'], sum(lags.values())), (20, 3, 3))
        if shutil.which("promtool"):
            subprocess.run(["promtool", "check", "metrics"], input=get(self.port, "/metrics")[1], text=True, check=True)
        self.assertEqual(self.own.nodes[1].stop(), 0)

    @unittest.skipUnless(CHROMIUM, "needs Chromium")
    def test_the_status_page_shows_them(self):
        browser = Browser(f"{self.directory}/profile")
        self.addCleanup(browser.close)
        self.begin()
        self.put(1, *"abc")
        self.run_ok("read", "--group", 1, "--consumer", "<b>mail", "--count", 1)
        browser.call("Page.navigate", url=f"http://{self.port}/")
        wait_until(lambda: browser.texts("#consumers td")[:4] == ["<b>mail", "idle", "0", "2"], "the page has it", 60, 0.2)
        self.assertEqual(browser.events("Runtime.exceptionThrown"), [])
