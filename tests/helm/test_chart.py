"""The chart as Helm renders it, without a cluster."""

import unittest

from chart import ALL_VALUES, RESTORING, helm, needs_helm, render

ZONES = ["a", "b", "c"]


def pod_templates(**values):
    return {name: each["spec"]["template"] for name, each in render("StatefulSet", **values).items()}


def seeds(**values):
    """The names of their pods. All StatefulSets must agree."""
    (option,) = {argument for template in pod_templates(**values).values()
                 for argument in template["spec"]["containers"][0]["args"] if argument.startswith("--seeds=")}
    return [address.split(".")[0] for address in option.removeprefix("--seeds=").split(",")]


def zone_of(template: dict) -> str:
    (term,) = template["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]
    (rule,) = term["matchExpressions"]
    assert (rule["key"], rule["operator"], len(rule["values"])) == ("topology.kubernetes.io/zone", "In", 1), rule
    return rule["values"][0]


@needs_helm
class ChartLongTest(unittest.TestCase):
    def test_lint_finds_nothing(self):
        for values in {}, ALL_VALUES, RESTORING, {"kafka": {"enabled": False}, "replicas": 1, "seeds": 1}:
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

    def test_a_pod_runs_only_in_its_zone_whatever_the_label(self):
        labels = ["a", "PHX-AD-1", "phx_ad.1", 0, "x" * 62 + "1", "x" * 62 + "2"]
        templates = pod_templates(zones=labels)
        self.assertLessEqual({"orders-a", "orders-phx-ad-1", "orders-0"}, templates.keys())
        self.assertCountEqual(map(zone_of, templates.values()), map(str, labels))
        for name, template in templates.items():
            self.assertRegex(name, "^[-a-z0-9]{1,51}[a-z0-9]$")
            (container,) = template["spec"]["containers"]
            self.assertIn(f"--zone={zone_of(template)}", container["args"])
            self.assertIn({"name": "ZONE", "value": name.removeprefix("orders-")}, container["env"])

    def test_a_restore_puts_each_seed_into_its_zone(self):
        values = {"zones": ZONES, "replicasPerZone": 2, "seeds": 5, "backup": {"claimName": "backups"}, "restore": {"from": "old"}}
        self.assertEqual((render("StatefulSet", **values), render("CronJob", **values)), ({}, {}))
        jobs = render("Job", **values)
        self.assertEqual(len(jobs), 5)
        for number, pod in enumerate(seeds(zones=ZONES, replicasPerZone=2, seeds=5), 1):
            template = jobs[f"{pod}-restore"]["spec"]["template"]
            self.assertEqual(zone_of(template), pod.split("-")[1])
            self.assertIn(f"--node-id={number}", template["spec"]["containers"][0]["args"])

    def test_backups_and_restores_reach_a_bucket_in_the_same_way(self):
        (cron,) = render("CronJob", **{**ALL_VALUES, "clusterId": "shop"}).values()
        for job in cron["spec"]["jobTemplate"], *render("Job", **RESTORING).values():
            pod = job["spec"]["template"]["spec"]
            (container,) = pod["containers"]
            self.assertEqual(container["args"][1:5], ["s3://logs/a b/shop", "--archive-key-file=/key/archive.key",
                                                      "--s3-endpoint=https://s3.example.org", "--s3-region=eu-1"])
            self.assertEqual((pod["serviceAccountName"], container["envFrom"]), ("archivist", [{"secretRef": {"name": "aws"}}]))
            self.assertIn({"name": "key", "mountPath": "/key", "readOnly": True}, container["volumeMounts"])
            self.assertCountEqual(*([each["name"] for each in part] for part in (pod["volumes"], container["volumeMounts"])))
        self.assertNotIn("archivist", str(render("StatefulSet", **ALL_VALUES)))

    def test_nodes_that_archive_take_the_place_of_the_cronjob(self):
        values = {**ALL_VALUES, "clusterId": "shop", "backup": {**ALL_VALUES["backup"], "archive": True}}
        self.assertEqual(render("CronJob", **values), {})
        for template in pod_templates(**values).values():
            pod = template["spec"]
            (container,) = pod["containers"]
            first = container["args"].index("--archive") + 1
            self.assertEqual(container["args"][first:first + 4], ["s3://logs/a b/shop", "--archive-key-file=/key/archive.key",
                                                                  "--s3-endpoint=https://s3.example.org", "--s3-region=eu-1"])
            self.assertEqual((pod["serviceAccountName"], container["envFrom"]), ("archivist", [{"secretRef": {"name": "aws"}}]))
            self.assertIn({"name": "key", "mountPath": "/key", "readOnly": True}, container["volumeMounts"])
            self.assertCountEqual([each["name"] for each in pod["volumes"]], ["key", "tls"])

    def test_long_releases_get_valid_and_distinct_names_for_their_backups(self) -> None:
        releases = "x" * 45, "x" * 46, "x" * 51 + "a", "x" * 51 + "b"
        names = [name for release in releases for name in render("CronJob", release, backup={"claimName": "backups"})]
        self.assertEqual(names[0], releases[0] + "-backup")
        self.assertEqual([len(name) for name in set(names)], [52] * 4)

    def test_at_most_one_statefulset_restarts_its_pods(self):
        def rolling(**values):
            return [name for name, each in render("StatefulSet", **values).items() if each["spec"]["updateStrategy"]["type"] != "OnDelete"]

        self.assertEqual(rolling(), ["orders"])
        self.assertEqual(rolling(zones=ZONES), [])
        self.assertEqual(rolling(zones=ZONES, updatedZone="b"), ["orders-b"])
        self.assertEqual(rolling(zones=[0, 1, 2], updatedZone=0), ["orders-0"])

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
                ("zones", {"zones": ["a", "b", "rack 3"]}),
                ("backup.claimName", {"restore": {"from": "old"}}),
                ("backup.bucket", {"backup": {"claimName": "backups", "bucket": "s3://logs"}}),
                ("backup.bucket", {"backup": {"archive": True}}),
                ("backup.keySecretName", {"backup": {"archive": True, "bucket": "s3://logs"}, "tls": {"secretName": "nodes"}}),
                ("clusterId", {"restore": {"from": "orders"}, "backup": {"claimName": "backups"}}),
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
