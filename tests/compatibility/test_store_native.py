"""The cluster with automatic membership that release 0.5.0 left. make_feature_stores.py has its story.

Node 4 took the vote of a node that is now a learner in maintenance, and node 5 replaced node 3. Node 2 has a second disk.
unstarted/n1 is a directory that `restore` wrote, and that no node has opened.
"""

import json
import re

from feature_store import TIMEOUT_MS, FeatureStoreCase, NotYet, wait_until

WRITER = int.from_bytes(b"WRITER")  # the reserved producer of a log's fenced writer
ZONES = {1: "a", 2: "a", 3: "b", 4: "c", 5: "b"}


def pick(row, *keys):
    return {key: row.get(key) for key in keys}


class NativeFeaturesTest(FeatureStoreCase):
    ARCHIVE, KIND, COMMAND, FIRST_PORT, NODES, IS_SECURE = "0.5.0-native", "native", "serve", 22740, (1, 2, 4, 5), False
    NOT_IN_BACKUP = "members", "places", "identity", "writers"

    def setUp(self):
        super().setUp()
        self.claim_ports(3)

    def options_of(self, number):
        if self.is_restored:
            return {}
        return {"seeds": ",".join(self.address(seed, 0) for seed in (1, 2, 3)), "zone": ZONES[number],
                "extra-data-dir": [self.place / "n2-disk"] * (number == 2)}

    def as_json(self, *words):
        return json.loads(self.admin(*words, "--json"))

    def ask(self, **request):
        return self.pipe.ask({**request, "timeout_ms": TIMEOUT_MS})

    def answers_of(self, number):
        settings, groups = self.listed("config"), [group for group in self.listed("group")
                                                   if not group.get("deleted") and group.get("owner", {}).get("kind") not in ("directory", "spare")]
        own = next(node["settings"] for node in settings["nodes"] if node["node_id"] == number)
        yield "settings", [sorted(settings["cluster"].items()), pick(own, *settings["cluster"])]
        yield "groups", [pick(group, "group", "name", "fsync", "fsync_source") for group in groups]
        for name in "orders-wal", "feed":
            yield f"options of {name}", pick(self.as_json("group", "describe", name), "writer_only", "consumer_bytes_max", "retain_bytes")
        writers = {}
        for group in (group for group in groups if group.get("name")):
            at = ("--node", number) if number in (group.get("nodes") or self.NODES) else ()
            lines = self.admin("read", "--group", group["group"], "--format", "json", "--times", "--level", "linearizable", *at)
            yield f"entries of {group['name']}", [json.loads(line) for line in lines.splitlines()]
            if not (end := self.ask(op="end", group=group["group"], producer=WRITER, with_epochs=True))["ok"]:
                raise NotYet(end)
            if end.get("epoch"):
                writers[group["name"]] = pick(end, "epoch", "fence", "next_sequence")
        yield "writers", writers
        yield "consumer", [pick(log, "group", "offset") for log in self.as_json("consumer", "describe", "mail")["logs"]]
        yield "members", [pick(row, "node_id", "state", "zone") | {"maintenance": row.get("maintenance") or None}
                          for row in self.listed("member")["members"]]
        yield "places", [pick(group, "group", "nodes", "pinned") for group in groups]
        yield "identity", self.admin("status", "--identity")

    def prepare(self):
        """The restore of 0.5.0 has left the settings and the demands to the operator."""
        if self.store.directory == str(self.place / "unstarted"):
            backup = self.place / "backup"
            always = json.loads((backup / "manifest").read_text().splitlines()[0])["fsync_always"]
            settings = re.search("keeps the settings (.*)", self.sluice("restore", backup, "--check", check=0).stderr.decode())[1]
            self.patiently(lambda: self.admin("group", "set", ",".join(map(str, always)), "--fsync", "always"))
            self.patiently(lambda: self.admin("config", "set", *settings.split()))

    def check_writes(self):
        numbers = {group["name"]: group["group"] for group in self.seen["groups"]}
        for name, writer in self.seen["writers"].items():
            codes = [self.ask(op="append", group=numbers[name], data="new", producer=WRITER, epoch=epoch,
                              sequence=writer["next_sequence"]).get("code") for epoch in (writer["epoch"] - 1, writer["epoch"])]
            self.assertEqual(codes, ["fenced", "fenced" if self.is_restored else None], name)
        self.assertEqual([self.ask(op="append", group=numbers[name], data="stray").get("code") for name in ("orders-wal", "placed-wal")],
                         ["forbidden", "forbidden"])
        self.admin("group", "create", "--name", "second-name")
        self.assertEqual(sum(bool(group.get("name")) for group in self.listed("group")), len(numbers) - 1, "the name exists")
        self.admin("config", "set", "commit-wait=2ms")
        self.assertEqual(sorted(self.listed("config")["cluster"]), [name for name, _ in self.seen["settings"][0]])
        if not self.is_restored:
            empty = self.store.nodes[6] = self.node(3)
            empty.spawn()
            wait_until(lambda: 6 in (row["node_id"] for row in self.patiently(lambda: self.listed("member"))["members"]),
                       "an empty node joins by the seeds", 90, 0.2)
            self.store.forget(6)

    def test_0_5_0_as_stored(self):
        self.check_as_stored()

    def test_0_5_0_without_index(self):
        self.check_without_index()

    def test_0_5_0_restored(self):
        self.check_restored()

    def test_0_5_0_unstarted(self):
        self.NODES = (1,)
        self.check_founded_in(self.place / "unstarted")
