"""The procedures of docs/operating/deploy.md and of the other PAGES, run from their text."""

import ast
import json
import shutil
import unittest
from pathlib import Path

from harness import page
from harness.damage import find, flip
from harness.env import wait_until
from harness.node import STEADY
from harness.page_case import PAGES, SECTIONS, PageCase


def sections_taken_by(test: Path) -> set[str]:
    """The titles that a file passes to PageCase.section() or page.section(). A mere mention does not count."""
    return {node.args[0].value for node in ast.walk(ast.parse(test.read_bytes()))
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == "section"
            and node.args and isinstance(node.args[0], ast.Constant)}


class OperatingPageTest(PageCase):
    def test_each_section_with_commands_has_a_test(self) -> None:
        self.assertEqual(len(SECTIONS), sum(len(page.sections(path)) for path in PAGES), "two sections have one title")
        taken = {title for path in page.ROOT.glob("tests/process/test_*.py") for title in sections_taken_by(path)}
        self.assertEqual([title for title, text in SECTIONS.items() if page.commands(text) and title not in taken], [])

    def test_the_first_day(self) -> None:
        with self.section("Check a machine"):
            self.assertRegex(self.type(self.take("doctor"), statuses=(0, 3)), "ok +port .* is free")
        Path(self.directory, "events.txt").write_text("".join(f"{i}\n" for i in range(100_000)))
        with self.section("Start a cluster"):
            self.take("tls init")
            self.found(self.take("serve"))
            self.take("init")
            self.take("export")
            self.variables = self.take("N=")
            self.assertIn("leader", self.step("status"))
            self.step("append")
            reader = self.shell(self.take("read"))
            self.assertIn("9", (json.loads(line).get("data") for line in reader.stdout))
            reader.kill()
            self.orders.wait_until_equal([3])
            self.step("trim")
            wait_until(lambda: self.orders.group_status(3)[1]["first_index"] > 1, "node 1 has trimmed")
            self.assertEqual(self.orders.nodes[1].stop(), 0)
            self.step("inspect")
        with self.section("Watch a cluster"):
            health = self.take("health") + " --disk-percent-max 101 --timeout-ms 1000"  # this machine's disk may be full
        wait_until(lambda: self.shell(health).wait() == 3, "health misses a node")
        self.serve(self.first_start)
        wait_until(lambda: self.shell(health).wait() == 0, "the cluster is healthy")
        with self.section("Compression"):
            self.assertIn("100000 entries", self.step("append").replace(",", ""))
        self.orders.close()
        self.type(health, statuses=(1,))

    def test_nodes_come_move_and_go(self) -> None:
        self.found(self.first_start + "".join(f" --{name.replace('_', '-')} {value}" for name, value in STEADY.items()))
        with self.section("Stop a node for maintenance"):
            self.step("leader transfer")
            self.assertNotIn("leader", [group["role"] for group in self.orders.statuses()[2].values()])
            self.take("systemctl stop sluice")  # tests/package/bare_machine has a systemd
            self.assertEqual(self.orders.nodes[2].stop(), 0)
            self.assert_serves()
            self.orders.nodes[2].start()
        with self.section("Add or remove nodes"):
            self.step("tls node")
            new = self.serve(self.take("serve --join"))
            self.assertIn(new.address, self.step("member list"))
            self.step("member promote")
            self.step("member remove")
            self.orders.forget(2)
        with self.section("Move a node"):
            self.assertEqual(self.orders.nodes[3].stop(), 0)
            shutil.copytree(self.orders.nodes[3].directory, f"{self.directory}/machine9")
            shutil.rmtree(self.orders.nodes[3].directory)
            self.serve("sluice serve --cluster-id orders --data-dir /srv/sluice --tls-dir tls/node-3 --listen 10.0.0.9:7000")
            self.step("member move")
        self.orders.wait_until_equal()
        self.orders.forget(1)  # the new node and the moved one are the majority
        self.assert_serves()
        self.check(self.orders)

    def test_files_a_disk_and_the_majority_are_lost(self) -> None:
        self.found()
        node = self.orders.nodes[3]
        node.kill()
        shard = next(path for path in Path(node.directory).glob("shard*") if path.is_dir())
        away = shard.rename(f"{self.directory}/away")
        self.assertIn(shard.name, self.sluice(*node.arguments()[1:], check=1).stderr.decode())
        with self.section("Files are missing or damaged"):
            self.assertIn(shard.name, self.type(self.take("inspect"), machine=3, statuses=(1,)))
        away.rename(shard)
        node.start()

        shutil.rmtree(self.orders.forget(3).directory)
        with self.section("Replace a dead node"):
            self.serve(self.take("serve --join"))
            self.step("member replace")
        self.assert_serves()
        self.check(self.orders)

        for lost in (2, 4):
            self.orders.forget(lost)
        with self.section("The majority is lost"):
            self.assertEqual(self.orders.nodes[1].stop(), 0)
            self.step("recover")
        with self.section("The only voter is damaged"):
            self.assertIn("can start again", self.step("salvage"))
            self.orders.nodes[1].start()
        self.assert_serves()
        self.check(self.orders)

    def test_a_damaged_entry_is_repaired(self) -> None:
        with self.section("Scrubbing"):
            self.found(self.take("serve").replace("...", self.first_start.removeprefix("sluice serve")))
            self.assertRegex(self.step("status"), r"REPAIRED\n1 ")
        self.append_ok(self.orders.pipe(), "it will rot", group=3, timeout_ms=30_000)
        self.orders.wait_until_equal([3])
        node = self.orders.nodes[3]
        self.assertEqual(node.stop(), 0)
        flip(*find(node, b"it will rot"))
        said = self.type("sluice inspect /srv/sluice", machine=3, statuses=(1,))
        self.assertIn("DAMAGE: group 3, entries", said)
        node.start()
        wait_until(lambda: "are repaired" in node.log(), "node 3 has the entry again")
        self.check(self.orders, groups=(0, 3))

    def test_groups_and_their_limits(self) -> None:
        with self.section("Delete old entries"):
            self.found(self.take("serve").replace("...", self.first_start.removeprefix("sluice serve")))
            self.append_ok(self.orders.pipe(), "too young to go", group=3, timeout_ms=30_000)
            self.step("group set")
            self.assertRegex(self.step("group list"), r"(?m)^3 .*30d")
            self.step("trim")
        with self.section("Add and delete groups"):
            self.step("group create")
            self.assertRegex(self.step("group list"), r"(?m)^19 ")
            self.step("group delete")
        self.append_ok(self.orders.pipe(), "in a new group", group=19, timeout_ms=30_000)
        self.assertFalse(self.orders.pipe().append("in a deleted group", group=5)["ok"])
        self.check(self.orders, groups=(0, 3, 19))

    def test_measurements(self) -> None:
        """They are shorter than on the page, and a busy machine may miss the targets."""
        with self.section("Find the settings for a machine"):
            for _ in range(2):
                self.type("rm -f sluice.toml sluice.svg")  # a user chooses one of the lines
                said = self.type(self.take("tune") + " --seconds 1", statuses=(0, 1))
                self.assertTrue(Path(self.directory, "sluice.toml").exists(), said)
        with self.section("Measure"):
            line = self.take("bench").replace("--seconds 10", "--seconds 0.3 --warmup-seconds 0.1")
            self.assertIn("leader disk", self.type(line))
        with self.section("Written bytes"):
            line = self.take("bench").replace("seconds 10", "seconds 0.1").replace("--seconds 60", "--seconds 0.5")
            self.assertIn("leader disk", self.type(line.replace("20000", "2000")))
        with self.section("Measure a queue"):
            for words in "end to end p50 ms", "backlog":
                line = self.take("bench").replace("--seconds 10", "--seconds 0.5 --warmup-seconds 0.1")
                self.assertIn(words, self.type(line.replace("100000", "5000").replace("1GiB", "256KiB")))


if __name__ == "__main__":
    unittest.main()
