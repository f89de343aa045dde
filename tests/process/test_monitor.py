"""`sluice serve --metrics` and `sluice status --watch`."""

import json
import os
import re
import resource
import shutil
import socket
import subprocess
import unittest
import urllib.parse
from pathlib import Path
from typing import Any

from harness import page
from harness.browser import CHROMIUM, Browser
from harness.copies import ROOT, CopiesCase, at
from harness.env import free_port, wait_until
from harness.metrics import get, scrape, with_metrics
from harness.node import STEADY

FOLDER = ROOT / "tools/monitor"
PAGE = page.read("docs/operating/monitor.md")
METRICS = page.read("docs/reference/metrics.md")


class MonitorTest(CopiesCase):
    def begin(self, size: int = 3, start: bool = True, **options: Any) -> None:
        self.own = self.cluster(size, start=False, **options)
        self.ports = with_metrics(self.own)
        if start:
            self.own.start()
            self.wait_until_all_serve()

    def wait_for_answer(self, node: int, status: int, why: str) -> None:
        wait_until(lambda: get(self.ports[node], "/readyz") == (status, why + "\n"), f"node {node} {why}", 60)
        self.assertEqual(get(self.ports[node], "/livez")[0], 200)

    def wait_until_all_serve(self) -> None:
        for node in self.ports:
            self.wait_for_answer(node, 200, "serves")

    def promtool(self, *arguments: Any, stdin: str = "") -> None:
        done = subprocess.run(["promtool", *arguments], input=stdin, text=True, capture_output=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_metrics_and_watch_tell_what_happened(self) -> None:
        self.begin(no_spread_leaders=None, **STEADY)
        self.own.wait_until_equal()
        away, port = self.own.follower(), self.ports[self.own.wait_for_leader()]
        wait_until(lambda: scrape(port)[f'peer_lag_entries{{peer="{away}"}}'] == 0, "no lag")
        self.own.nodes[away].kill()
        for _ in range(10):
            self.append_ok(self.own.control, "x" * 900)  # a batch of 1,000 bytes
        self.assertEqual(self.own.control.append("x", producer=1000, sequence=99)["code"], "sequence_gap")
        wait_until(lambda: scrape(port)['refusals_total{code="sequence_gap"}'] == 1, "the refusal counts")
        wait_until(lambda: 0.5 < scrape(port)[f'peer_lag_seconds{{peer="{away}"}}'] < 60, "the lag ages")
        wanted = {f'peer_lag_entries{{peer="{away}"}}': 10, f'peer_lag_bytes{{peer="{away}"}}': 10_000,
                  f'peer_missing{{peer="{away}"}}': 1, 'stage_duration_seconds_count{stage="commit"}': 10,
                  "appended_entries_total": 11, "leader_changes_total": 1, "groups_led": 1, "client_connections": 1}
        found = scrape(port)
        self.assertEqual({name: found[name] for name in wanted}, wanted)

        watch = self.spawn("status", *at(self.own), "--watch", stdout=subprocess.PIPE, text=True)
        self.assertRegex("".join(watch.stdout.readline() for _ in range(6)),
                         rf"(?s)demo is degraded: 1 of 1 group.*\n{away} .* unreachable +10 \(9.8 KiB")
        watch.terminate()
        self.assertEqual(watch.wait(), 0)
        self.own.nodes[away].start()
        self.load(self.own, "load", rate=100)
        watch = self.spawn("status", *at(self.own), "--watch", "--json", "--interval-ms=200", stdout=subprocess.PIPE)

        def is_busy_and_well() -> bool:
            view = json.loads(watch.stdout.readline())
            return view["health"] == "healthy" and view["commit_p99_ms"] and all(
                10 < (node["entries_per_s"] or 0) < 120 for node in view["nodes"])
        wait_until(is_busy_and_well, "the watch sees the load")

    def test_nodes_start_in_order_each_when_the_one_before_is_ready(self) -> None:
        self.begin(2, start=False, election_timeout_ms=200)
        for why in ("waits for the nodes of a new cluster", "waits for a majority"):
            self.own.nodes[1].start()
            self.wait_for_answer(1, 200, why)
            self.own.nodes[2].start()
            self.wait_until_all_serve()
            self.own.nodes[2].kill()
            wait_until(lambda: scrape(self.ports[1])["groups_leaderless"], "the leader is gone")
            self.wait_for_answer(1, 200, "serves")
            self.own.nodes[1].kill()

    def test_a_node_that_is_behind_or_refused_is_not_ready(self) -> None:
        self.begin(start=False, batch_bytes_max=4096)
        links = self.slow_links(self.own, 10 << 20)
        node = self.own.start().nodes[self.own.follower()]
        self.wait_until_all_serve()
        node.kill()
        last = self.lines(self.own, 0, *["x" * 1000] * 1000)
        links[node.id].bytes_per_s = 30_000
        node.start()
        wait_until(lambda: scrape(self.ports[node.id])["appended_entries_total"] > 10, "it copies")
        self.wait_for_answer(node.id, 503, "catches up")
        links[node.id].bytes_per_s = 10 << 20
        self.wait_for_answer(node.id, 200, "serves")
        self.assertGreaterEqual(self.own.group_status()[node.id]["commit_index"], last)
        node.kill()
        shutil.rmtree(node.directory)
        node.start()
        self.wait_for_answer(node.id, 503, "is refused by other nodes: see its log")

    def test_series_and_connections_are_bounded(self) -> None:
        self.begin(1, groups=10_000, shards=2, election_timeout_ms=1000, tick_ms=100, heartbeat_ms=200)
        port, node = self.ports[1], self.own.nodes[1]
        self.assertEqual(scrape(port)["groups_led"], 10_000)
        self.assertLess(len(scrape(port)), 280)
        descriptors = f"/proc/{node.process.pid}/fd"
        before = len(os.listdir(descriptors))
        for words in [b"", b"GET /met", b"\xff\0\r\n\r\n", b"GET /" + b"x" * 40_000] * 40:
            self.enterContext(socket.create_connection(port.split(":"))).sendall(words)
        self.assertEqual(get(port, "/livez", "HEAD"), (200, ""))
        self.assertLess(len(os.listdir(descriptors)), before + 40)
        self.assertEqual(get(port, "/other")[0], 404)
        self.assertIn(get(port, "/metrics", "POST")[0], (405, 501))
        other = self.cluster(1, start=False).nodes[1].arguments()[1:]
        self.refused("another --metrics address", *other, "--metrics", port)
        self.refused("HOST:PORT", *other, "--metrics", "9700", status=2)
        self.assertEqual(node.stop(), 0)

    def test_the_page_leaves_the_last_descriptors_to_the_node(self) -> None:
        self.begin(1)
        port, node = self.ports[1], self.own.nodes[1]
        limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
        used = len(os.listdir(f"/proc/{node.process.pid}/fd"))
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (used + 2, limits[1]))
        wait_until(lambda: "too few free descriptors" in get(port, "/status.json")[1], "the page says why it is empty")
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)
        wait_until(lambda: '"healthy"' in get(port, "/status.json")[1], "the page is back")

    @unittest.skipUnless(shutil.which("prometheus"), "needs Prometheus")
    def test_prometheus_takes_the_metrics_the_rules_and_the_dashboard(self) -> None:
        self.begin()
        text = get(self.ports[1], "/metrics")[1]
        self.promtool("check", "metrics", stdin=text)
        for name in re.findall(r"# TYPE (?:sluice_)?(\w+)", text):
            self.assertIn(f"`{name}`", METRICS)
        for name in re.findall(r"sluice_(?!archive|copy|backup|kafka|etcd|redis|listener)\w+", (FOLDER / "alerts.yml").read_text()):
            # Only a node with a certificate has values of it (test_conditions.py). Likewise with consumers,
            # with automatic membership, and with a low failure tolerance (test_placement.py).
            may_be_empty = "certificate" in name or "consumer_" in name or name in (
                "sluice_membership_paused", "sluice_tolerance_low", "sluice_sole_voter")
            self.assertRegex(text, rf"\n# TYPE {name} " if may_be_empty else rf"\n{name}\b")
        self.promtool("test", "rules", ROOT / "tests/process/data/alerts_test.yml")

        config = Path(shutil.copy(FOLDER / "alerts.yml", self.directory)).with_name("prometheus.yml")
        example = PAGE.split("```yaml")[1].split("```")[0].replace("15s", "500ms")
        config.write_text(re.sub(r"10\.0\.0\.(\d):9700", lambda found: self.ports[int(found[1])], example))
        self.promtool("check", "config", config)
        server = f"127.0.0.1:{free_port()}"
        self.spawn(f"--config.file={config}", f"--storage.tsdb.path={self.directory}/tsdb", "--log.level=error",
                   f"--web.listen-address={server}", program="prometheus")

        def has_values(query: str) -> bool:
            for node in self.ports:  # a commit, and two refusals
                self.own.control.append("entry", node=node)
            status, body = get(server, "/api/v1/query?query=" + urllib.parse.quote(query))
            return status == 200 and any(one["value"][1] != "NaN" for one in json.loads(body)["data"]["result"])
        for panel in json.loads((FOLDER / "dashboard.json").read_text())["panels"]:
            for target in panel["targets"]:
                query = target["expr"].replace("$job", "orders").replace("$__rate_interval", "1m")
                if re.search("sluice_(listener|kafka|etcd|redis)_", query):  # test_health.py of each checks the names
                    self.assertEqual(get(server, "/api/v1/query?query=" + urllib.parse.quote(query))[0], 200, query)
                else:
                    wait_until(lambda: has_values(query), query, 60, pause_s=0.2)

    @unittest.skipUnless(CHROMIUM, "needs Chromium")
    def test_the_page_follows_the_cluster(self) -> None:
        name = '<b>"&amp;'
        browser = Browser(f"{self.directory}/profile")
        self.addCleanup(browser.close)
        self.begin(name=name)
        self.load(self.own, "load", producer=1, rate=50)
        home = f"http://{self.ports[1]}/"
        browser.call("Page.navigate", url=home)

        def wait_for_states(*states: str) -> None:
            wait_until(lambda: browser.texts(".state") == list(states), f"the page says {states}", 60, 0.2)
        wait_for_states("healthy", "ok", "ok", "ok")
        self.assertEqual(browser.texts("h1"), [name])
        self.own.nodes[3].kill()
        wait_for_states("degraded", "ok", "ok", "unreachable")
        wait_until(lambda: len(browser.texts("#plots svg:has(.line[d*=L])")) == 6, "each plot has a line", 60, 0.2)
        wait_until(lambda: re.match(r"[1-9]", browser.texts("#tiles strong")[4]), "the lag shows", 60, 0.2)
        self.assertNotRegex(browser.value("document.querySelector('main').innerHTML"), "NaN|undefined|null")
        browser.resize(380, 800)
        self.assertLessEqual(browser.value("document.documentElement.scrollWidth"), 380)
        self.assertEqual(self.own.nodes[1].stop(), 0)
        wait_until(lambda: browser.texts("#health") == ["unknown"], "the page says that it is stale", 60, 0.2)
        self.assertEqual(browser.events("Runtime.exceptionThrown"), [])
        asked = {event["request"]["url"] for event in browser.events("Network.requestWillBeSent")}
        self.assertEqual(asked - {"data:,"}, {home, home + "status.json", home + "kafka.json"})
