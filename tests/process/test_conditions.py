"""Causes each condition of the table in docs/operating/monitor.md, and checks its row."""

import contextlib
import http.client
import json
import os
import re
import resource
import shutil
import socket
import time
import unittest
from pathlib import Path

import test_full_disk as full_disk
from harness import page
from harness.conditions import ROWS, RULES, ConditionCase
from harness.copies import wire
from harness.damage import SMALL, find, flip, summary_of, used_segments, zero_chunk_header
from harness.env import free_port, seconds, wait_until
from harness.faults import with_faults
from harness.frames import receive_frame
from harness.metrics import get, scrape
from harness.node import STEADY
from harness.s3 import BUCKET, error, start_fake_s3
from harness.secure_case import SecureCase
from harness.volumes import lose, roll_back, take_copy, wait_until_copy_is_old


class ConditionTableTest(unittest.TestCase):
    def test_each_row_has_a_test_and_each_alert_is_on_the_page(self) -> None:
        tests = Path(__file__).resolve().parents[1]
        text = "".join(path.read_text() for path in (Path(__file__), tests / "process/test_placement.py", *tests.glob("*/test_health.py")))
        tested = set(re.findall(r'assert_row\(\s*"([^"]+)"', text))
        self.assertEqual(set(ROWS), tested)
        alerts, events = page.read("docs/operating/monitor.md"), page.read("docs/reference/events.md")
        for alert in re.findall(r"- alert: Sluice(\w+)", RULES.read_text()):
            self.assertIn(f"`{alert}`", alerts)
        for row in ROWS.values():
            self.assertIn(f"| `{row.event}` |" if row.event else "", events)


class NodeConditionTest(ConditionCase):
    def lag_on_page(self, viewer: int, of: int) -> object:
        status, body = get(self.ports[viewer], "/status.json")
        return json.loads(body)["nodes"][of - 1]["lag_entries"] if status == 200 else "no page"

    def has_logged_link(self, viewer: int, to: int) -> bool:
        """A node looks at its links four times a second, and reports the loss only of one that it has seen."""
        lines = re.findall(rf'.*"event":"peer_.*node {to} \(.*', Path(self.nodes[viewer].log_path).read_text())
        return bool(lines and re.search("is connected|made a new one", lines[-1]))

    def test_one_node_after_the_other_goes_down(self) -> None:
        self.begin(no_spread_leaders=None)
        wait_until(lambda: self.has_logged_link(1, to=3), "node 1 has logged its link to node 3")
        self.nodes[3].kill()
        self.assert_row("A node is down", f"node 3 ({self.nodes[3].address}) is not reachable")
        self.append_ok(self.own.control, "without node 3", timeout_ms=30_000)
        wait_until(lambda: self.lag_on_page(1, of=3) not in (0, None, "no page"), "the page shows the lag")
        self.nodes[2].kill()
        self.assert_row("A majority is down", "that is no majority")
        wait_until(lambda: self.lag_on_page(1, of=3) is None, "the page does not know the lag")
        self.assertEqual([name for name in scrape(self.ports[1]) if name.startswith("peer_lag")], [])
        self.nodes[1].kill()
        self.assert_row("All nodes are down", "0 of 3 voting nodes")

    def test_a_node_cannot_start_and_is_refused_without_its_directory(self) -> None:
        self.begin()
        node = self.nodes[3]
        self.assertEqual(node.stop(), 0)
        flip(Path(node.directory, "members"), 20)
        node.spawn()
        self.assertEqual(node.process.wait(seconds(20)), 1)
        self.assert_row("A node cannot start, or stops on an error", "is not reachable")
        shutil.rmtree(node.directory)
        node.start()
        self.assert_row("The other nodes refuse a node", "takes no part in the cluster")

    def test_too_many_nodes_are_absent_to_replace_them(self) -> None:
        self.begin(5, auto_membership=5)
        for number in sorted(set(self.nodes) - {self.own.wait_for_leader()})[:2]:
            self.nodes[number].kill()
        self.assert_row("Automatic membership is paused", "automatic membership is paused")

    def test_a_new_cluster_lacks_a_node(self) -> None:
        self.prepare()
        for number in 1, 2:
            self.nodes[number].start()
        self.assert_row("A new cluster waits for a node", "takes no part in the cluster")

    def test_two_followers_do_not_reach_each_other(self) -> None:
        links = self.slow_links(self.prepare(no_spread_leaders=None), 10 << 20)
        self.own.found()
        self.note_well()
        one, other = set(self.nodes) - {self.own.wait_for_leader()}
        self.nodes[one].kill()
        links[one].refuses, links[other].refuses = {other}, {one}
        self.nodes[one].start()
        self.assert_row("Two nodes cannot reach each other", f"has no connection to node {other}")
        self.assertIn(f"has no connection to node {other}", self.ask("status").stderr.decode())

    def test_a_thread_hangs(self) -> None:
        faults = with_faults(self.prepare().nodes[3])
        self.own.found()
        self.note_well()
        (faults / "thread_hangs").touch()
        self.assert_row("A thread of a node hangs", "is not reachable")
        self.assertEqual(get(self.ports[3], "/livez")[0], 503)

    def test_a_follower_lags(self) -> None:
        links = self.slow_links(self.prepare(no_spread_leaders=None, batch_bytes_max=4096, **STEADY), 10 << 20)
        self.own.found()
        self.note_well()
        node = self.nodes[self.own.follower()]
        node.kill()
        self.ask("append", "--timeout-ms", 60_000, stdin=(b"x" * 1000 + b"\n") * 12_000, check=0, timeout_s=90)
        links[node.id].bytes_per_s = 10_000
        node.start()
        leader = self.ports[self.own.wait_for_leader()]
        wait_until(lambda: scrape(leader)[f'peer_lag_seconds{{peer="{node.id}"}}'] > 60, "the lag is old", 100, 1)
        self.assert_row("A node lags by more than `--lag-max`, or a voter by ten seconds", "entries behind its leaders")
        self.assertIn(b"is more than 10 s behind its leaders", self.ask("health", "--lag-max", 1_000_000, check=3).stdout)

    def test_a_clock_is_wrong(self) -> None:
        faults = with_faults(self.prepare().nodes[3])
        self.own.found()
        self.note_well()
        self.nodes[3].kill()
        (faults / "clock_is_ahead").touch()
        self.nodes[3].start()
        self.assert_row("The clock of a node is wrong", "the clock of node 3")

    def test_clients_take_all_connection_slots(self) -> None:
        self.begin(1, connections_max=16)
        for _ in range(17):
            client = self.enterContext(socket.create_connection(("127.0.0.1", self.nodes[1].port), seconds(20)))
            client.sendall(wire.encode_frame(wire.KINDS["Hello"], {"role": 2}))
            receive_frame(client)
        self.assert_row("A thread has no slot for another client", "accepts no further clients")

    def test_a_node_has_no_descriptors(self) -> None:
        """Prometheus keeps its connection, and so does this test."""
        self.begin()
        kept = self.enterContext(contextlib.closing(http.client.HTTPConnection(self.ports[3], timeout=seconds(20))))

        def scrapes() -> dict[int, str]:
            kept.request("GET", "/metrics")
            return {3: kept.getresponse().read().decode()}
        self.scrapes = scrapes
        scrapes()
        resource.prlimit(self.nodes[3].process.pid, resource.RLIMIT_NOFILE, (3, 3))
        for _ in range(2):  # an accept that is under way has the old limit
            self.enterContext(socket.create_connection(("127.0.0.1", self.nodes[3].port), seconds(20)))
        self.assert_row("A node has run out of file descriptors", "node 3")

    def test_a_node_has_no_room_for_the_groups(self) -> None:
        self.begin(1)
        port = f"127.0.0.1:{free_port()}"
        small = self.own.join(metrics=port, **{"log-format": "text"})
        self.ports[small.id], small.options["log-format"] = port, "json"
        self.assertEqual(small.stop(), 0)
        self.ask("group", "create", "--count", 40, check=0)
        small.options["groups-max"] = 16
        small.spawn()
        self.assert_row("A node has no room for the groups", "a larger --groups-max")

    def test_a_node_that_waits_to_join_lives(self) -> None:
        node = self.prepare(1).nodes[1]
        del node.options["peer"], node.options["node-id"]
        node.options["join"] = f"127.0.0.1:{free_port()}"
        node.spawn()
        wait_until(lambda: get(self.ports[1], "/readyz") == (503, "joins its cluster\n"), "the node says what it does")
        self.assertEqual(get(self.ports[1], "/livez")[0], 200)
        self.assertEqual(scrape(self.ports[1])["ready"], 0)
        self.assertEqual(node.stop(), 1, "it has not joined, and no thread dies of the signal")


class DiskConditionTest(ConditionCase):
    def begin_with_faults(self, size: int) -> Path:
        faults = with_faults(self.prepare(size).nodes[size])
        self.own.found()
        self.note_well()
        return faults

    def test_a_disk_hangs(self) -> None:
        (self.begin_with_faults(3) / "disk_hangs").touch()
        self.append_ok(self.own.control, "on two disks", timeout_ms=30_000)
        self.assert_row("A disk hangs", "completes no operation")

    def test_the_only_disk_hangs(self) -> None:
        fault = self.begin_with_faults(1) / "disk_hangs"
        fault.touch()
        self.assertFalse(self.own.control.append("waits", timeout_ms=200)["ok"])
        self.assert_row("The disks of a majority hang", "no majority has a disk that writes")
        fault.unlink()
        self.note_well()

    def test_one_stall_leaves_a_quiet_cluster_healthy(self) -> None:
        fault = self.begin_with_faults(3) / "disk_hangs"
        self.own.wait_until_equal()
        fault.touch()
        self.append_ok(self.own.control, "on two disks", timeout_ms=30_000)
        wait_until(lambda: max(self.own.control.status(i)["space"]["write_ms"] for i in self.nodes) > 2000, "a write hangs")
        fault.unlink()
        wait_until(lambda: self.health()[0] == 0, lambda: f"healthy: {self.health()}", pause_s=0.2)

    def test_a_few_slow_writes_leave_a_quiet_cluster_healthy(self) -> None:
        fault = self.begin_with_faults(3) / "disk_is_slow"
        fault.touch()
        for _ in range(8):
            self.append_ok(self.own.control, "slowly", timeout_ms=30_000)
            self.own.wait_until_equal()
        self.assertGreater(self.own.control.status(3)["space"]["write_ms"], 50)
        fault.unlink()
        self.note_well()

    def test_a_disk_is_slow(self) -> None:
        (self.begin_with_faults(3) / "disk_is_slow").touch()
        self.load(self.own, "load", producer=1, rate=20)
        self.assert_row("A disk is much slower than the others", "is slow")

    def test_a_cluster_is_founded_on_slow_disks(self) -> None:
        for node in self.prepare().nodes.values():
            (with_faults(node) / "flushes_are_slow").touch()
        self.own.start()
        self.append_ok(self.own.control, "slowly", timeout_ms=120_000)

    def test_all_disks_are_slow(self) -> None:
        faults = [with_faults(node) / "flushes_are_slow" for node in self.prepare().nodes.values()]
        self.own.found()
        self.note_well()
        for fault in faults:
            fault.touch()
        self.load(self.own, "load", producer=1, rate=20, timeout_ms=60_000)
        self.assert_row("All disks are slow", f"the disk of node 3 ({self.nodes[3].address}) is slow")
        self.append_ok(self.own.control, "slowly", timeout_ms=60_000)

    def test_disks_fill(self) -> None:
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        self.health_options = ()
        disks = {}
        for number, node in self.prepare(**SMALL).nodes.items():
            disks[number] = disk = node.directory + ".disk"
            os.mkdir(disk)
            if complaint := full_disk.mount_tmpfs(disk, "", 64 << 20):
                self.skipTest(complaint)
            self.addCleanup(full_disk._run, "umount", "-l", disk)
            node.directory = node.options["data-dir"] = disk + "/data"
        self.own.found()
        self.note_well()

        def fill(number: int, leave_bytes: int) -> None:
            with open(f"{disks[number]}/filler", "ab", buffering=0) as file, contextlib.suppress(OSError):
                while shutil.disk_usage(disks[number]).free > leave_bytes:
                    file.write(bytes(64 << 10))
        fill(3, 2 << 20)
        self.assert_row("A disk is 95 % full", "% full")
        fill(3, 0)
        load = self.load(self.own, "load", **{**full_disk.LOAD, "rate": 100, "timeout_ms": 2000})
        self.assert_row("A disk is full", f"the disk of node 3 ({self.nodes[3].address}) is full")
        self.log_sizes[3] = Path(self.nodes[3].log_path).stat().st_size
        fill(2, 0)
        self.assert_row("The disks of a majority are full", "no majority has room")
        load.finish()


class ArchiveConditionTest(ConditionCase):
    def test_the_store_of_the_archive_is_down(self) -> None:
        s3 = start_fake_s3(self)
        self.begin(archive=f"s3://{BUCKET}/orders")
        self.ask("config", "set", "archive-every=1s", check=0)
        wait_until(lambda: all("sluice_archive_age_seconds" in text for text in self.scrapes().values()), "the nodes know a run", 60)
        self.note_well()
        s3.meddle = lambda _: error(503, "ServiceUnavailable")
        load = self.load(self.own, "load", entry_bytes=20_000, rate=100)
        self.assert_row("The archive does not advance", "the disk lasts about")
        for name in re.findall(r"sluice_(archive_\w+)", page.read("tools/monitor/alerts.yml")):
            self.assertIn(name, scrape(self.ports[1]))
        load.finish()
        s3.meddle = s3.serve
        self.note_well()


class DamageConditionTest(ConditionCase):
    def begin_filled(self, size: int, **options: object) -> None:
        """Three segments on each node."""
        self.begin(size, **SMALL, **options)
        for number in range(50):
            self.append_ok(self.own.control, f"entry-{number:03d}-".ljust(50_000, "."), timeout_ms=30_000)
        self.own.wait_until_equal()

    def stop_all(self) -> None:
        for node in self.nodes.values():
            self.assertEqual(node.stop(), 0)

    def test_an_entry_is_damaged_on_more_and_more_nodes(self) -> None:
        self.begin_filled(3, scrub_period="1s")
        self.stop_all()
        for node in self.nodes.values():
            flip(*find(node, b"entry-005-"))
        for number in 1, 2:
            self.nodes[number].start()
        self.assert_row("Damaged entries wait for a node that is down", "it fetches them")
        self.nodes[3].start()
        self.assert_row("No node has an intact copy of an entry", "no other node has")

    def damage_a_segment_and_its_summary(self) -> None:
        self.stop_all()
        node = self.nodes[1]
        segment, at = find(node, b"entry-025-")
        flip(segment, 4096 + 40)
        flip(segment, at)
        flip(summary_of(segment), summary_of(segment).stat().st_size - 20)
        self.assertLess(segment, used_segments(node.directory)[-1])

    def test_health_advises_no_trim_of_entries_that_another_node_may_have(self) -> None:
        self.begin_filled(3, scrub_period="1s")
        self.damage_a_segment_and_its_summary()
        flip(*find(self.nodes[2], b"entry-025-"))
        for number in 1, 2:
            self.nodes[number].start()
        wait_until(lambda: self.has_event("entries_damaged"), "node 1 finds the damage")
        wait_until(lambda: "has damaged entries" in self.health()[1], "health names the entries")
        self.assertNotIn("trim", self.health()[1])
        self.assertEqual(scrape(self.ports[1])["unrepairable_batches"], 0)
        self.nodes[3].start()
        wait_until(lambda: self.has_event("entries_repaired"), "node 1 fetches them from node 3")

    def test_a_segment_and_its_summary_are_damaged(self) -> None:
        self.begin_filled(1)
        self.damage_a_segment_and_its_summary()
        self.own.start()
        self.assert_row("No node has an intact copy of an entry", "no other node has")
        damaged, = json.loads(self.ask("status", "--json").stdout)[0]["damage"]["entries"]
        wait_until(lambda: self.ask("read", "--timeout-ms", 1000, check=1).stdout.count(b"\n") == damaged["first_index"] - 2,
                   "a read gets the entries before these, except the leader's first")
        self.ask("trim", "--group=0", "--first", damaged["last_index"] + 1, check=0)
        self.note_well()
        self.ask("read", check=0)

    def test_the_index_cannot_be_written(self) -> None:
        self.begin(1, scrub_period="1s")
        index = Path(self.nodes[1].directory, "shard-0/index")
        self.nodes[1].pause()  # it would make the folder again
        index.rename(index.with_name("away"))
        index.write_text("no folder")
        self.nodes[1].resume()
        self.append_ok(self.own.control, "without a summary", timeout_ms=30_000)
        self.assert_row("Summaries cannot be written", "cannot write into")
        index.unlink()
        self.note_well()

    def test_a_node_has_cut_its_log(self) -> None:
        self.begin_filled(3)
        node = self.nodes[1]
        for number in 1, 3:
            self.nodes[number].kill()
        zero_chunk_header(*find(node, b"entry-045-"))
        shutil.rmtree(Path(node.directory, "shard-0/index"))
        node.start()
        self.assert_row("A node has truncated its log, and another one is down", "does not vote")

    def test_nodes_lose_power(self) -> None:
        """A damaged file `run` counts as a power failure (test_power.py)."""
        self.begin(fsync="never")
        for node in self.nodes.values():
            node.kill()
            Path(node.directory, "shard-0/run").write_bytes(bytes(64))
        for number in 1, 2:
            self.nodes[number].start()
        self.assert_row("Nodes lost power, and another one is down", "lost power")
        self.nodes[3].start()
        self.assert_row("A majority lost power, and serves again", "healthy")

    def test_a_node_has_other_committed_entries(self) -> None:
        """The cluster lives twice from one state. Node 3 comes from the first life into the second."""
        self.begin(no_spread_leaders=None, scrub_period="1s")
        self.own.wait_until_equal()
        for node in self.nodes.values():
            node.pause()
        for node in self.nodes.values():
            node.kill()
            shutil.copytree(node.directory, node.directory + ".before")

        def live_with(partner: int) -> tuple[int, int]:
            pair = self.nodes[1], self.nodes[partner]
            for node in pair:
                shutil.rmtree(node.directory)
                shutil.copytree(node.directory + ".before", node.directory)
                node.start()
            answer = self.append_ok(self.own.pipe(), f"with node {partner}", timeout_ms=30_000)
            return answer["term"], answer["index"]

        def ends_alike() -> bool:
            first = live_with(3)
            for number in 1, 3:
                self.nodes[number].kill()
            if live_with(2) == first:
                return True
            for number in 1, 2:
                self.nodes[number].kill()
            return False
        wait_until(ends_alike, "both logs end at the same index and term", 90)
        Path(self.nodes[3].directory, "admission").unlink()  # as a witness, it would keep the others from voting
        self.nodes[3].start()
        self.assert_row("Nodes have different committed entries", "has other committed entries")


class AdmissionConditionTest(ConditionCase):
    def test_an_old_copy_takes_part_before_its_witness_returns(self) -> None:
        self.begin()
        one, two, three = self.nodes.values()
        take_copy(three)
        three.start()
        wait_until_copy_is_old(three, [one])
        roll_back(three)
        # Now node 2 knows each term of node 1. Else it would use one again, and node 1 could contradict its entries.
        self.append_ok(self.own.control, "by 1 and 2", timeout_ms=30_000)
        for node in one, two:
            node.stop()
        Path(two.directory, "admission").write_bytes(b"no evidence")
        two.start()
        three.start()
        self.append_ok(self.own.control, "without the witness", timeout_ms=30_000)
        two.stop()
        one.start()
        self.assert_row("A node runs on a stale directory, and another one is down", "runs on an old copy")
        two.start()
        self.assert_row("A node with a stale directory has taken part", "acknowledged entries may be lost")

    def test_a_node_of_an_earlier_cluster_is_left_over(self) -> None:
        self.begin(1)
        del self.own.options["log-format"]  # join() reads the text
        founder, leftover = self.nodes[1], self.own.join()
        self.ask("member", "promote", leftover.id, timeout_s=90, check=0)
        self.own.forget(leftover.id)
        lose(founder)
        founder.start()
        self.note_well()
        founder.stop()
        founder.start()
        self.note_well()
        leftover.start()
        self.addCleanup(leftover.kill)
        self.assert_row("A node of a second cluster dials this one", "another cluster with this name")

    def test_a_strict_start_lacks_a_node(self) -> None:
        self.begin(strict_start=None)
        self.nodes[2].kill()
        self.nodes[3].kill()
        self.nodes[3].start()
        self.assert_row("A strict start waits for a node that is down", "has --strict-start")


class CertificateConditionTest(ConditionCase, SecureCase):
    def begin_secure(self, size: int, **options: object) -> None:
        self.login = ("--tls-dir", self.operator)
        for node in self.prepare(size, **options).nodes.values():
            node.options["tls-dir"] = self.tls / f"node-{node.id}"
        self.own.found()
        self.own._control = self.own.pipe(*self.login)
        self.note_well()

    def sign(self, number: int, begin_s: int, end_s: int) -> None:
        """Gives a node a certificate for its key that is valid between these times."""
        place, office = self.tls / f"node-{number}", Path(self.directory, "office")
        office.mkdir(exist_ok=True)
        (office / "index").write_text("")
        (office / "ca.cnf").write_text(
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={office}/index\nnew_certs_dir={office}\nrand_serial=yes\n"
            "unique_subject=no\ndefault_md=sha256\npolicy=any\ncopy_extensions=copy\n[any]\ncommonName=supplied\n")
        uri = re.search(r"URI:\S+", self.openssl("x509", "-in", place / "tls.crt", "-noout", "-ext", "subjectAltName"))[0]
        self.openssl("req", "-new", "-key", place / "tls.key", "-subj", f"/CN={number}", "-addext",
                     f"subjectAltName={uri}", "-out", office / "request")
        begin, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(moment)) for moment in (begin_s, end_s))
        self.openssl("ca", "-batch", "-notext", "-config", office / "ca.cnf", "-cert", self.tls / "authority.pem",
                     "-keyfile", self.tls / "authority.pem", "-in", office / "request", "-startdate", begin,
                     "-enddate", end, "-out", office / "tls.crt")
        (office / "tls.crt").rename(place / "tls.crt")

    def end_of(self, number: int) -> float:
        return scrape(self.ports[number])["certificate_expiry_time_seconds"]

    def renew(self, number: int, days: int) -> None:
        before = self.end_of(number)
        self.sluice("tls", "node", number, "--days", days, "--dir", self.tls, check=0)
        wait_until(lambda: self.end_of(number) != before, f"node {number} has its new certificate")

    def shorten(self, *numbers: int) -> None:
        """A node loads no certificate that has expired. So a busy machine needs one that lasts longer."""
        for lifetime_s in 3 * len(numbers), 20, 50:
            # As in `tls init`, the ends differ by a second.
            first_s = int(time.time()) + lifetime_s
            ends_s = {number: first_s + number % 2 for number in numbers}
            for number, end_s in ends_s.items():
                self.sign(number, end_s - 3600, end_s)

            def are_loaded() -> bool:
                return all(self.end_of(number) == end_s for number, end_s in ends_s.items())
            wait_until(lambda: are_loaded() or time.time() > first_s + 1, "the nodes load them, or it is too late", 60)
            if are_loaded():
                return
        self.fail("the nodes do not load their certificates")

    def wait_for_readiness(self, number: int, status: int, why: str) -> None:
        wait_until(lambda: get(self.ports[number], "/readyz") == (status, why + "\n"), f"node {number} {why}")

    def test_a_certificate_ends_soon_or_does_not_load(self) -> None:
        self.begin_secure(1)
        self.renew(1, days=7)
        self.sluice("tls", "user", "operator", "--days", 7, "--dir", self.tls, check=0)
        self.assertEqual(self.health(), (0, "healthy: 1 node\n"))
        now_s = int(time.time())
        self.sign(1, now_s - 6 * 86_400, now_s + 86_400)
        self.assert_row("A certificate expires soon", "expires on")
        self.assertEqual(self.end_of(1), now_s + 86_400)
        doctor = json.loads(self.sluice("doctor", "--json", "--tls-dir", self.tls / "node-1").stdout)
        self.assertEqual(doctor["checks"]["certificates"]["level"], "warning")
        self.log_sizes[1] = Path(self.nodes[1].log_path).stat().st_size
        (self.tls / "node-1/tls.crt").write_text("half a file")
        self.assert_row("New certificate files are unusable", "stay in use")

    def test_the_audit_log_cannot_be_written(self) -> None:
        self.begin_secure(1)
        path = Path(self.nodes[1].directory, "audit.log")
        Path(self.directory, "link").symlink_to("missing/audit.log")
        Path(self.directory, "link").rename(path)
        self.admin("user", "add", "shop")
        self.assert_row("The audit log cannot be written", "cannot write the audit log")

    def test_a_node_with_an_expired_certificate_gives_its_groups_away(self) -> None:
        self.begin_secure(3, groups=3)
        for group in range(3):
            wait_until(lambda: self.ask("leader", "transfer", "--group", group, "--to", 1).returncode == 0, "node 1 leads")
        self.shorten(1)
        self.assert_row("The certificate of a node has expired", "its certificate has expired")
        self.assertIn(b"its certificate has expired", self.ask("status", check=0).stderr)
        self.wait_for_readiness(1, 503, "has an expired certificate")
        self.assertEqual((scrape(self.ports[1])["groups_led"], get(self.ports[1], "/livez")[0]), (0, 200))
        for group in range(3):
            self.ask("append", "--group", group, "--timeout-ms", 20_000, stdin=b"of a new client", check=0)
        for number in 2, 3:  # Each looks at all certificates once a second. A new end shows that it has done so since.
            self.renew(number, days=30)
        self.assertIn(b"certificate has expired", self.ask("leader", "transfer", "--group", 0, "--to", 1, check=1).stderr)
        for old, new in (2, 3), (3, 2):
            moved = wait_until(lambda: (done := self.ask("leader", "transfer", "--from", old)).returncode == 0 and done,
                               f"node {new} takes the groups")
            self.assertNotIn(b"node 1 took", moved.stdout)
        self.renew(1, days=365)
        self.wait_for_readiness(1, 200, "serves")

    def test_a_node_with_an_expired_certificate_gives_its_idle_logs_away(self) -> None:
        self.begin_secure(3, groups=4200, shards=1, election_timeout_ms=2000, tick_ms=100, heartbeat_ms=400)
        time.sleep(22)  # Nothing shows that a log with a leader is idle. That takes up to 20 s.
        self.assertGreater(scrape(self.ports[1])["groups_led"], 100)
        self.shorten(1)
        wait_until(lambda: scrape(self.ports[1])["groups_led"] == 0, "node 1 leads nothing", 120)
        for group in range(4197, 4200):
            self.ask("append", "--group", group, "--timeout-ms", 20_000, stdin=b"of a new client", check=0)

    def test_nodes_whose_certificates_expire_together_keep_their_groups(self) -> None:
        self.begin_secure(3, groups=3, no_spread_leaders=None, election_timeout_ms=2000)
        for group in range(3):
            self.append_ok(self.own.control, f"before in {group}", group, timeout_ms=30_000)
        self.shorten(1, 2, 3)
        self.own.wait_until_equal(range(3))
        before = {group: self.own.group_status(group)[1]["term"] for group in range(3)}
        self.assert_row("The certificates of all nodes have expired", "certificate has expired")
        for number in self.nodes:
            self.wait_for_readiness(number, 200, "serves its open connections with an expired certificate")
        for group, term in before.items():
            self.assertEqual(self.append_ok(self.own.control, f"after in {group}", group, timeout_ms=30_000)["term"], term)
        # The links between the nodes still have the old certificate of node 2.
        self.renew(2, days=365)
        wait_until(lambda: scrape(self.ports[2])["groups_led"] == 3, "node 2 leads all groups")
        for number in 1, 3:
            self.wait_for_readiness(number, 503, "has an expired certificate")
        self.ask("append", "--group", 2, "--timeout-ms", 20_000, stdin=b"of a new client", check=0)
        self.nodes[2].kill()
        for number in 1, 3:
            self.wait_for_readiness(number, 200, "serves its open connections with an expired certificate")


if __name__ == "__main__":
    unittest.main()
