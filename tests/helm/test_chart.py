"""The chart as Helm renders it, without a cluster."""

import unittest

from chart import ALL_VALUES, helm, needs_helm, render

ZONES = ["a", "b", "c"]


def pod_templates(**values):
    return {name: each["spec"]["template"] for name, each in render("StatefulSet", **values).items()}


def seeds(**values):
    """The names of their pods. All StatefulSets must agree."""
    (option,) = {argument for template in pod_templates(**values).values()
                 for argument in template["spec"]["containers"][0]["args"] if argument.startswith("--seeds=")}
    return [address.split(".")[0] for address in option.removeprefix("--seeds=").split(",")]


@needs_helm
class ChartLongTest(unittest.TestCase):
    def test_lint_finds_nothing(self):
        for values in {}, ALL_VALUES, {"kafka": {"enabled": False}, "replicas": 1, "seeds": 1}:
            done = helm("lint", "--strict", values=values)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_seeds_come_from_the_zones_in_turn(self):
        self.assertEqual(seeds(replicas=5), ["orders-0", "orders-1", "orders-2"])
        self.assertEqual(seeds(zones=ZONES, replicasPerZone=3), ["orders-a-0", "orders-b-0", "orders-c-0"])
        self.assertEqual(seeds(zones=ZONES, replicasPerZone=2, seeds=5)[3:], ["orders-a-1", "orders-b-1"])

    def test_scaling_changes_no_pod(self):
        self.assertEqual(pod_templates(replicas=9), pod_templates())
        larger = pod_templates(zones=[*ZONES, "d"], replicasPerZone=4)
        del larger["orders-d"]
        self.assertEqual(larger, pod_templates(zones=ZONES))

    def test_a_pod_runs_only_in_the_zone_that_it_names(self):
        for zone, template in zip(ZONES, pod_templates(zones=ZONES).values(), strict=True):
            (term,) = template["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]
            self.assertEqual(term["matchExpressions"], [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": [zone]}])
            self.assertIn({"name": "ZONE", "value": zone}, template["spec"]["containers"][0]["env"])

    def test_at_most_one_statefulset_restarts_its_pods(self):
        def rolling(**values):
            return [name for name, each in render("StatefulSet", **values).items() if each["spec"]["updateStrategy"]["type"] != "OnDelete"]

        self.assertEqual(rolling(), ["orders"])
        self.assertEqual(rolling(zones=ZONES), [])
        self.assertEqual(rolling(zones=ZONES, updatedZone="b"), ["orders-b"])

    def test_a_cluster_is_open_only_on_request(self):
        def arguments(**values):
            return pod_templates(**values)["orders"]["spec"]["containers"][0]["args"]

        self.assertRegex(helm("template", "orders", values={"open": None}).stderr, "tls.secretName.*open=true")
        self.assertIn("--open", arguments(open=True))
        self.assertNotIn("--open", arguments(open=False, tls={"secretName": "certificate"}))

    def test_nothing_runs_init(self):
        for values in {}, ALL_VALUES:
            self.assertNotRegex(str(render(None, **values)), r"helm\.sh/hook|\binit|lifecycle|'exec'|'command'")

    def test_wrong_values_are_refused_by_name(self):
        for name, values in (
                ("replicas", {"replicas": 2}),
                ("replicasPerZone", {"zones": ["a", "b"], "kafka": {"enabled": False}}),
                ("replica", {"replica": 5}),
                ("seeds", {"seeds": 2}),
                ("zones", {"zones": ["a", "a", "b"]}),
                ("zones", {"zones": ["a", "b", "Rack_3"]}),
                ("updatedZone", {"zones": ZONES, "updatedZone": "d"}),
                ("shrinkTo", {"replicas": 6, "shrinkTo": 3}),
                ("replaceAfter", {"replaceAfter": "soon"}),
                ("64", {"zones": ZONES, "replicasPerZone": 22}),
                ("kafka.replicas", {"kafka": {"replicas": 5}}),
                ("kafka.advertise", {"kafka": {"advertise": "kafka.example.org:9092"}}),
                ("kafka.advertise", {"zones": ZONES, "kafka": {"advertise": "kafka-$(POD_INDEX):9092"}})):
            with self.subTest(values):
                done = helm("template", "orders", values=values)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(name, done.stderr)
