"""The commands of docs/operating/kubernetes.md, with Helm, Kubernetes' controllers, and the pods as processes."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import yaml

from chart import ALL_VALUES, CHART, HELM, PAGE, RESTORING, needs_helm
from harness import page
from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, free_port, wait_until
from kubelet import CORE, DOMAIN, Kubelet, enter_private_network

sys.path.append(str(page.ROOT / "tests/etcd"))
from control_plane import PROGRAMS, ControlPlane

# The options of harness/node.py keep the nodes small.
SMALL = {"replaceAfter": "15s", "extraArgs": ["--shards=1", "--no-pin", "--busy-poll-us=0", "--segment-bytes=12MiB", "--tail-bytes=64MiB",
                                              "--election-timeout-ms=1000", "--kafka-partitions=6"]}
FIRST = ["orders-a-0", "orders-b-0", "orders-c-0"]
SECOND = ["orders-a-1", "orders-b-1", "orders-c-1"]


def script_of(title):
    return page.script(page.section(title, PAGE))


@needs_helm
class PodsCase(ProcessTest):
    def setUp(self):
        super().setUp()
        if missing := [name for name in ("etcd", "bwrap", "ip", "kcat") if not shutil.which(name)]:
            self.skipTest(f"needs {missing}: tools/install-deps test long")
        self.addCleanup(os.umask, os.umask(0o022))  # The pods run as another user.
        enter_private_network(self)
        self.api = self.start_control_plane()
        self.kubeconfig = self.api.config()
        self.kubelet = Kubelet(self, self.api)
        self.pods, self.values, self.records = self.kubelet.pods, dict(SMALL), []
        self.admin = script_of("Form the cluster").splitlines()[0]
        self.bootstrap, self.kcat_options = f"orders.{DOMAIN}:9092", ""
        Path(self.directory, "tools").symlink_to(page.ROOT / "tools")

    def start_control_plane(self):
        url, peer_url = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        etcd = subprocess.Popen(["etcd", f"--data-dir={self.directory}/etcd", f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
                                 f"--listen-peer-urls={peer_url}"], stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.addCleanup(etcd.wait)
        self.addCleanup(etcd.kill)
        plane = ControlPlane(self)
        api = plane.apiserver([url]).wait_until_ready()
        api.must("PATCH", CORE, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        plane.controllers(api, "statefulset,serviceaccount,garbagecollector,disruption,pvc-protection,job")
        return api

    def until(self, condition, what):
        return wait_until(lambda: self.kubelet.sync() or condition(), what, 120, 0.3)

    def shell(self, script, check=True):
        """Returns the output, or None after a failure. The pods are served meanwhile."""
        place = Path(self.directory)
        (place / "values.yaml").write_text(yaml.safe_dump(self.values))
        prelude = f"""
            sluice() {{ {shlex.quote(os.path.realpath(BINARY))} "$@"; }}
            helm() {{ if [ "$1" = install ]; then set -- "$@" --values values.yaml; fi; {shlex.quote(str(HELM))} "$@"; }}
            kubectl() {{
              if [ "$1 $2" = "exec --namespace" ]; then set -- exec "${{@:4}}"; fi
              if [ "$1" = exec ]; then "kubelet/exec/$2" "${{@:4}}"; else {shlex.quote(str(PROGRAMS / "kubectl"))} "$@"; fi
            }}
            {self.admin}
        """
        with open(place / "out", "w") as out, open(place / "err", "w") as err:
            process = subprocess.Popen(["bash", "-eo", "pipefail", "-c", prelude + script], cwd=place, stdin=subprocess.DEVNULL, stdout=out,
                                       stderr=err, env={"PATH": os.environ["PATH"], "HOME": place, "KUBECONFIG": self.kubeconfig},
                                       start_new_session=True, preexec_fn=die_with_parent)

        def told():
            return f"{script}\n{(place / 'out').read_text()[-3000:]}{(place / 'err').read_text()[-3000:]}"

        try:
            self.until(lambda: process.poll() is not None, lambda: f"this ends: {told()}")
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
        self.assertTrue(process.returncode == 0 or not check, told())
        return None if process.returncode else (place / "out").read_text()

    def follow(self, title):
        return self.shell(script_of(title))

    def wait_for_pods(self, names, state="ready"):
        self.until(lambda: sorted(self.pods) == sorted(names) and all(getattr(pod, state) for pod in self.pods.values()),
                   lambda: f"{names} are {state}: { {name: pod.ready for name, pod in self.pods.items()} }")

    def members(self):
        """Returns {node: its row} of those that are not removed."""
        return {each["node_id"]: each for each in json.loads(self.shell("admin member list --json"))["members"] if each["state"] != "removed"}

    def wait_for_members(self, nodes):
        self.until(lambda: sorted(self.members()) == nodes, f"the members are {nodes}")
        self.shell("until admin health; do sleep 1; done")

    def uids(self):
        return {name: pod.uid for name, pod in self.pods.items()}

    def kcat(self, options):
        return f"kubectl exec {min(self.pods)} -- kcat -b {self.bootstrap} {self.kcat_options} {options}"

    def log_in_to_kafka(self) -> None:
        operator = shutil.copytree(f"{self.directory}/tls/user-operator", self.kubelet.etc / "operator")
        for path in operator, *operator.iterdir():
            path.chmod(0o755)
        self.kcat_options = ("-X security.protocol=SSL -X ssl.endpoint.identification.algorithm=https -X ssl.ca.location=/etc/operator/ca.crt "
                             "-X ssl.certificate.location=/etc/operator/tls.crt -X ssl.key.location=/etc/operator/tls.key")

    def brokers(self):
        return sorted(each["name"] for each in json.loads(self.shell(self.kcat("-L -J -m 30")))["brokers"])

    def check_records(self):
        """Adds records to all partitions, and reads all that were ever added."""
        new = range(len(self.records), len(self.records) + 100)
        self.shell(f"seq {new[0]} {new[-1]} | sed 's/.*/&:&/' | " + self.kcat("-P -t events -K: -X enable.idempotence=true"))
        self.records += new
        self.assertEqual(sorted(map(int, self.shell(self.kcat("-C -t events -e -q")).split())), self.records)

    def evict(self, name):
        return self.api.ask("POST", f"{CORE}/pods/{name}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})[0]


class PodsLongTest(PodsCase):
    def test_zones_from_the_installation_to_an_upgrade(self):
        self.shell(script_of("Install").replace("tls.secretName=orders-tls", "open=true"))
        self.wait_for_pods(FIRST, "started")
        end = time.monotonic() + 12  # A node that lacks a majority is ready after ten election time-outs.
        self.until(lambda: time.monotonic() > end, "the pods have waited")
        self.assertEqual([pod.probe("readiness") for pod in self.pods.values()], [503] * 3)
        self.follow("Form the cluster")
        self.wait_for_pods(FIRST)
        self.check_records()
        self.assertEqual(self.brokers(), [f"{name}.orders-nodes.{DOMAIN}:9092" for name in FIRST])
        self.shell(f"kubectl exec orders-a-0 -- sluice status --cluster orders.{DOMAIN}:7000")

        before = self.uids()
        self.follow("Scale out")
        self.wait_for_pods(FIRST + SECOND)
        self.wait_for_members([1, 2, 3, 4, 5, 6])
        self.assertLessEqual(before.items(), self.uids().items())
        self.assertEqual(sorted((each["address"].split(".")[0], each["zone"]) for each in self.members().values()),
                         sorted((name, name.split("-")[1]) for name in FIRST + SECOND))
        self.until(lambda: {node["id"] for topic in json.loads(self.shell(self.kcat("-L -J -t events")))["topics"]
                            for each in topic["partitions"] for node in each["replicas"]} >= {4, 5, 6}, "the new nodes have partitions")
        self.check_records()

        # The vote goes to the other pod of the zone, so a voter leaves in the next step.
        self.follow("Replace a lost volume")
        self.wait_for_pods(FIRST + SECOND)
        self.wait_for_members([1, 3, 4, 5, 6, 7])
        self.check_records()

        self.follow("Scale in")
        self.wait_for_pods(FIRST)
        self.wait_for_members([1, 3, 7])
        self.assertEqual([each["state"] for each in self.members().values()], ["voter"] * 3)
        self.assertEqual(self.api.names(f"{CORE}/persistentvolumeclaims"), [f"data-{name}" for name in FIRST])
        self.check_records()

        sync = self.kubelet.sync

        def sync_and_count():
            sync()
            self.assertGreaterEqual(sum(bool(pod.ready) and not pod.stopping for pod in self.pods.values()), 2)

        self.kubelet.sync = sync_and_count
        self.follow("Upgrade")
        self.assertEqual([pod.container["image"].split(":")[1] for pod in self.pods.values()], ["v2"] * 3)
        self.check_records()

    def test_tls_with_outside_addresses_and_a_renewal(self):
        self.values |= yaml.safe_load(re.search(r"```yaml\n(.*?)```", page.section("Reach Kafka from outside", PAGE), re.DOTALL)[1])
        self.shell(script_of("Install").replace("--host '", "--host '*.kafka.example.org,"))
        self.wait_for_pods(FIRST, "started")
        self.follow("Form the cluster")
        self.wait_for_pods(FIRST)
        self.assertIsNone(self.shell(self.kcat("-L -m 2"), check=False))
        self.log_in_to_kafka()
        self.check_records()
        self.assertEqual(self.brokers(), [f"{name}.kafka.example.org:9092" for name in FIRST])

        def is_served():
            """Each node presents the certificate that is in `tls` now, and that has the pod's own name."""
            newest = Path(self.directory, "tls/node-1/tls.crt").read_text().split("-----")[2]
            return all(newest in (self.shell(
                f"openssl s_client -connect {pod.ip}:9092 -CAfile tls/public/ca.crt -verify_return_error "
                f"-verify_hostname {name}.orders-nodes.{DOMAIN}", check=False) or "") for name, pod in list(self.pods.items()))

        before = self.uids()
        self.follow("Renew the certificate")
        self.until(is_served, "the nodes use the new certificate")
        self.assertEqual(self.uids(), before)
        self.follow("Scale out")
        self.wait_for_pods(FIRST + SECOND)
        self.wait_for_members([1, 2, 3, 4, 5, 6])
        self.check_records()
        self.follow("Scale in")
        self.wait_for_pods(FIRST)
        self.wait_for_members([1, 2, 3])
        self.check_records()

    def test_a_secure_cluster_on_ipv6_is_backed_up_and_restored(self):
        self.kubelet.has_only_ipv6 = True
        self.values["restore"] = {"extraArgs": ["--shards=1", "--segment-bytes=12MiB"]}
        self.api.must("POST", f"{CORE}/persistentvolumeclaims", {
            "metadata": {"name": "backups"}, "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})
        self.shell(script_of("Install").replace("{a,b,c}", "{A,B,C}"))
        self.wait_for_pods(FIRST, "started")
        self.follow("Form the cluster")
        self.wait_for_pods(FIRST)
        self.log_in_to_kafka()
        self.check_records()
        self.follow("Back up")
        self.assertIn("uninstall", self.shell("! helm upgrade orders tools/helm/sluice --reuse-values --set restore.from=old 2>&1"))
        self.shell("echo -1 | " + self.kcat("-P -t events"))

        old = set(self.uids().values())
        self.follow("Restore")
        self.until(lambda: not old & set(self.uids().values()), "the old pods are gone")
        self.wait_for_pods(FIRST)
        self.admin = self.admin.replace("--cluster-id orders", "--cluster-id orders-2")
        self.wait_for_members([1, 2, 3])
        self.assertEqual([each["zone"] for each in self.members().values()], ["A", "B", "C"])
        self.check_records()
        self.assertEqual(self.api.names(f"{CORE}/persistentvolumeclaims"),
                         ["backups", *(f"{kind}-{name}" for kind in ("data", "restored") for name in FIRST)])
        self.shell(script_of("Back up").replace("first-backup", "second-backup"))

    def test_evictions_that_lose_each_volume_keep_the_quorum(self):
        self.values["replaceAfter"] = "15m"
        self.shell(script_of("Install").replace("tls.secretName=orders-tls", "open=true"))
        self.wait_for_pods(FIRST, "started")
        self.follow("Form the cluster")
        self.wait_for_pods(FIRST)
        self.check_records()
        old = self.uids()
        hold = f"kubectl patch pvc data-{FIRST[0]} --type merge --patch "
        self.shell(hold + shlex.quote('{"metadata": {"finalizers": ["example.com/slow"]}}') + f"; kubectl delete pvc data-{FIRST[0]} --wait=false")
        self.until(lambda: self.evict(FIRST[0]) == 201, "the budget allows the first eviction")
        self.until(lambda: self.shell("kubectl get pdb orders -o jsonpath={.status.expectedPods}") == "2", "a zone has no pod")
        self.assertEqual(self.evict(FIRST[1]), 429)
        self.shell(hold + shlex.quote('{"metadata": {"finalizers": null}}'))
        for name in FIRST[1:]:
            self.shell(f"kubectl delete pvc data-{name} --wait=false")
            self.until(lambda: self.evict(name) == 201, f"the budget allows the eviction of {name}")
        self.until(lambda: not old.items() & self.uids().items(), "the old pods are gone")
        self.wait_for_pods(FIRST)
        self.check_records()
        self.assertEqual([node for node, each in self.members().items() if each["state"] == "voter"], [4, 5, 6])

    def test_without_zones_and_kafka_pods_are_evicted_and_installed_again(self):
        names, self.admin = ["orders-0", "orders-1", "orders-2"], self.admin.replace("orders-a-0", "orders-0")
        self.values |= {"open": True, "kafka": {"enabled": False}, "extraArgs": [each for each in SMALL["extraArgs"] if "kafka" not in each]}
        install = f"helm install orders {shlex.quote(str(CHART))}"
        notes = self.shell(install)
        self.wait_for_pods(names, "started")
        (init,) = re.findall(r"kubectl exec .* init .*", notes)
        self.shell(init)
        self.wait_for_pods(names)
        self.shell("echo kept | admin append")

        self.until(lambda: self.evict("orders-1") == 201, "the budget allows an eviction")
        self.assertEqual(self.evict("orders-2"), 429)
        evicted = self.pods["orders-1"]
        self.until(lambda: self.pods.get("orders-1", evicted) is not evicted, "the pod is back")
        self.wait_for_pods(names)

        self.shell("helm uninstall orders")
        self.wait_for_pods([])
        self.shell(install)
        self.wait_for_pods(names)
        self.wait_for_members([1, 2, 3])
        self.assertEqual(self.shell("admin read").split(), ["kept"])

    def test_an_upgrade_deletes_pods_only_on_request(self):
        self.kubelet.sync = lambda: None  # No pod has to run.
        self.values["open"] = True
        chart = shlex.quote(str(CHART))
        self.shell(f"helm install orders {chart} --set 'zones={{a,b,c,d}},replicasPerZone=2'; helm install other {chart}")

        def refusal(options):
            return self.shell(f"! helm upgrade orders {chart} {options} 2>&1")

        for options in "--set image.tag=v2", "--set shrinkTo=3", "--reuse-values --set 'zones={a,b,c,e},shrinkTo=8'":
            self.assertIn("create others on empty volumes", refusal(options))
        self.assertRegex(refusal("--reuse-values --set 'zones={a,b,c}'"), "pods orders-d-0, orders-d-1: .* shrinkTo=6")
        self.assertIn("shrinkTo=4", refusal("--reuse-values --set replicasPerZone=1"))
        self.shell(f"helm upgrade orders {chart} --reuse-values --set replicasPerZone=1,shrinkTo=4")
        for options in "'zones={a,b,c}'", "replicasPerZone=2":
            self.assertIn("shrinkTo is 4", refusal(f"--reuse-values --set {options}"))
        self.shell(f"helm upgrade orders {chart} --reuse-values --set replicasPerZone=2,shrinkTo=0")

    def test_the_page_stops_after_a_command_that_fails(self):
        """An operator's shell has no `set -e`. A removal that is not confirmed ends with status 3."""
        for title, failing, ending in (("Scale in", "member remove 4", "false"), ("Upgrade", "rollout", "false"),
                                       ("Scale in", "member remove 5", "return 3"), ("Restore", "get values", "false"),
                                       ("Restore", "wait job", "false")):
            answer = f'if [[ "$*" == "{failing}"* ]]; then {ending}; fi'
            fakes = "".join(f'{name}() {{ echo {name} "$@" >&3; {answer}; }}\n' for name in ("admin", "helm", "kubectl"))
            self.assertIn(failing, self.shell(f"set +e\nexec 3>&1 >/dev/null\n{fakes}{script_of(title)}true").splitlines()[-1])

    def test_the_apiserver_accepts_all_options(self):
        self.values = ALL_VALUES
        self.kubelet.sync = lambda: None  # These pods lack their Secret, and have another DNS domain.
        self.api.must("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", {"metadata": {"name": "high"}, "value": 1})
        self.shell(f"helm template orders {shlex.quote(str(CHART))} --values values.yaml | kubectl create --validate=strict --filename -")
        self.until(lambda: len(self.api.names(f"{CORE}/pods")) == 6, "the controller has created the pods")
        self.values = RESTORING
        self.shell(f"helm template other {shlex.quote(str(CHART))} --values values.yaml | kubectl create --validate=strict --filename -")
