"""The table of groups on the status page."""

import json
import unittest

from harness.browser import CHROMIUM, Browser
from harness.copies import CopiesCase, at
from harness.env import wait_until
from harness.metrics import get, with_metrics


class GroupTableTest(CopiesCase):
    def begin(self, size, groups):
        self.own = self.cluster(size, start=False, groups=groups, shards=1)
        self.port = with_metrics(self.own)[1]
        self.own.start()

    def fetched(self, path):
        status, body = get(self.port, path)
        return json.loads(body) if status == 200 else {}

    def test_a_short_table_comes_with_the_overview(self):
        self.begin(3, groups=3)
        last = self.lines(self.own, 1, "a", "b")
        for change in ("set", 1, "--name", "orders"), ("delete", 2):
            wait_until(lambda: self.sluice("group", *change, *at(self.own)).returncode == 0, f"{change} is made", 60)

        def rows():
            return [(group, name, leader in (1, 2, 3), nodes, group == 0 or commit >= last, lag)
                    for group, name, leader, nodes, _, commit, _, lag, _ in self.fetched("/status.json").get("group_rows", [])
                    if group != 3]  # the directory of names
        wait_until(lambda: rows() == [(0, "", True, [1, 2, 3], True, 0), (1, "orders", True, [1, 2, 3], True, 0)], "the table is right", 60)
        self.own.nodes[3].kill()
        wait_until(lambda: [row[3] for row in rows()] == [[1, 2]] * 2, "the table lacks node 3", 60)

    def test_a_long_table_is_only_made_on_demand(self):
        self.begin(1, groups=300)
        overview = wait_until(lambda: (one := self.fetched("/status.json")).get("groups") == 300 and one, "the overview has the groups", 60)
        self.assertNotIn("group_rows", overview)
        wait_until(lambda: [row[0] for row in self.fetched("/groups.json")] == list(range(300)), "the table has all groups", 60)

    @unittest.skipUnless(CHROMIUM, "needs Chromium")
    def test_the_page_shows_one_page_of_65536_groups_and_their_names_as_text(self):
        browser = Browser(f"{self.directory}/profile")
        self.addCleanup(browser.close)
        self.begin(1, groups=300)
        browser.call("Page.navigate", url=f"http://{self.port}/")

        def wait_for(words, first):
            wait_until(lambda: (browser.texts("#groups nav span"), browser.texts("#groups td")[:2]) == ([words], first), words, 60, 0.2)

        def choose(element, value):
            browser.value(f"""(one => {{ one.value = {json.dumps(value)}; one.dispatchEvent(new Event("input", {{bubbles: true}})); }})
                              (document.querySelector("#groups {element}"))""")

        wait_for("1 to 25 of 300", ["0", ""])
        browser.value("document.querySelector('#groups button:last-child').click()")
        wait_for("26 to 50 of 300", ["25", ""])
        # The page gets rows that no small node can afford, with names that no node accepts.
        browser.value("""(real => { window.fetch = (path, options) => path !== "groups.json" ? real(path, options) : Promise.resolve(
                           Response.json(Array.from({length: 65536}, (_, i) => [i, `<b>${i}</b>`, 1, [1], 1, 9, i, 0, `<b>owner</b>`]))); })(fetch.bind(window))""")
        wait_for("26 to 50 of 65,536", ["25", "<b>25</b>"])
        choose("select", "Largest first")
        wait_for("1 to 25 of 65,536", ["65535", "<b>65535</b>"])
        self.assertEqual((len(browser.texts("#groups tr")), browser.texts("#groups b")), (26, []))
        choose("input", ">4711<")
        wait_for("1 to 1 of 1", ["4711", "<b>4711</b>"])
        self.assertEqual(browser.events("Runtime.exceptionThrown"), [])
