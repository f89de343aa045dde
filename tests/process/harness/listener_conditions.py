"""The rows of listeners in the table of conditions. The title of each has the name of its condition."""

import json
import re
from typing import Any

from .cluster import Cluster
from .conditions import FOLDER, ROWS, RULES, ConditionCase
from .env import wait_until
from .metrics import get, with_metrics


def names_in(listeners: list[dict[str, Any]]) -> set[str]:
    return {condition["name"] for listener in listeners for condition in listener["conditions"]}


class ListenerConditionCase(ConditionCase):
    def watch(self, cluster: Cluster) -> None:
        """Before the cluster starts."""
        self.own, self.ports = cluster, with_metrics(cluster)
        self.well, self.log_sizes = {}, {}
        for node in cluster.nodes.values():
            node.options["log-format"] = "json"

    def note_well(self) -> None:
        """`health` waits for listeners that start, so the scrapes before it may still have conditions."""
        def is_well() -> bool:
            super(ListenerConditionCase, self).note_well()
            text = "".join(self.well.values())  # A listener's own metrics can be half a second old.
            lacks_primary = "\nsluice_redis_primary 0" in text and "\nsluice_redis_primary 1" not in text
            return not lacks_primary and not re.search(r"\nsluice_(listener_condition|redis_up 0|etcd_full 1)", text)
        wait_until(is_well, "no listener has a condition", 60)

    def assert_row(self, title: str, health_says: str) -> None:
        """It also checks the JSON of `health`, `status`, the status page and the labels of the metric."""
        super().assert_row(title, health_says)
        name, serves = title.split("`")[1], ROWS[title].health != 1
        port = next(self.ports[number] for number, node in self.nodes.items() if node.running())

        def in_health() -> bool:
            health = json.loads(self.ask("health", "--json").stdout)
            return health["serves"] == serves and name in names_in(health.get("listeners", []))

        def in_status() -> bool:
            done = self.ask("status", "--json")
            return health_says in done.stderr.decode() and any(
                name in names_in(node.get("listeners", [])) for node in json.loads(done.stdout))

        def on_page() -> bool:
            status, body = get(port, "/status.json")
            return status == 200 and (page := json.loads(body))["health"] == ("degraded" if serves else "unavailable") and any(
                name in names_in(node.get("listeners", [])) for node in page["nodes"])

        def in_metrics() -> bool:
            return any(f'condition="{name}"' in text for text in self.scrapes().values())

        for holds in in_health, in_status, on_page, in_metrics:
            wait_until(holds, f"{name} is {holds.__name__}", 60, 0.2)

    def assert_monitors_name_real_metrics(self, listener: str) -> None:
        """Call it after note_well()."""
        text = RULES.read_text() + (FOLDER / "dashboard.json").read_text()
        for name in set(re.findall(rf"sluice_(?:listener|{listener})_\w+", text)):
            family = f"# TYPE {name.removesuffix('_bucket')} "
            wait_until(lambda: family in get(self.ports[1], "/metrics")[1], f"a node has {name}", pause_s=0.2)
