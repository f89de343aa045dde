"""An unmodified Kubernetes on Sluice. Events matter most: they bypass the apiserver's cache."""

import time
import unittest

from access_case import AccessCase
from control_plane import IS_INSTALLED, PROGRAMS, ControlPlane, Creator, Informer
from etcd_api import prefix
from foreign_pki import APISERVER
from harness.env import wait_until
from harness.node import STEADY
from pages_case import PagesCase

CORE = "/api/v1/namespaces/default"
EVENTS, MAPS, PODS = f"{CORE}/events", f"{CORE}/configmaps", f"{CORE}/pods"
WIDGETS = "/apis/example.org/v1/namespaces/default/widgets"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"

WIDGET_DEFINITION = {
    "metadata": {"name": "widgets.example.org"},
    "spec": {"group": "example.org", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
             "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]}}
NODE = {"metadata": {"name": "worker"}, "status": {"capacity": {"cpu": "8", "memory": "8Gi", "pods": "200"}}}
DEPLOYMENT = {
    "metadata": {"name": "web"},
    "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "web"}},
             "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}}}


def event(name, namespace="default"):
    return {"metadata": {"name": name}, "involvedObject": {"kind": "Pod", "namespace": namespace, "name": "any"}}


def config_map(name, size_bytes=100):
    return {"metadata": {"name": name}, "data": {"text": "x" * size_bytes}}


def widget(name):
    return {"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": name}}


@unittest.skipUnless(IS_INSTALLED, "needs `tools/install-deps kubernetes`, and for that micromamba")
class KubernetesCase(AccessCase):
    def setUp(self):
        super().setUp()
        self.plane = ControlPlane(self)
        self.creators, self.informers = [], []

    def urls(self, scheme="http"):
        return [f"{scheme}://{node.endpoint}" for node in self.nodes.values()]

    def start_work(self, path, make, writer, reader):
        self.creators.append(Creator(writer, path, make))
        self.informers.append(Informer(reader, path))
        for worker in self.informers[-1], self.creators[-1]:
            self.addCleanup(worker.finish)
            worker.start()

    def wait_for_work(self, count=10):
        goals = {creator: len(creator.acknowledged) + count for creator in self.creators}
        wait_until(lambda: all(len(creator.acknowledged) >= goal or creator.failure for creator, goal in goals.items()),
                   "objects are created", 120, 0.1)

    def check_work(self):
        for creator, informer in zip(self.creators, self.informers):
            creator.finish()
            self.assertLessEqual(creator.acknowledged, set(informer.api.names(creator.path)))
            wait_until(lambda: informer.names == set(creator.api.names(creator.path)) or informer.failure,
                       f"the watch of {creator.path} has all objects", 60, 0.5)
            informer.stopping.set()
        for informer in self.informers:
            informer.finish()
            self.assertGreater(informer.events, 0)
        self.plane.assert_running()


class KubernetesTest(KubernetesCase):
    def test_one_apiserver_with_a_client_certificate_outlasts_the_leader(self):
        self.secure_etcd(3, **STEADY)  # A time without a leader ends the apiserver's watches, and it then refuses some lists.
        user = self.add_user("apiserver", "read,append,trim")
        api = self.plane.apiserver(self.urls("https"), etcd_cafile=f"{user}/ca.crt", etcd_certfile=f"{user}/tls.crt",
                                   etcd_keyfile=f"{user}/tls.key").wait_until_ready()
        # In the namespace `default`, the apiserver can write events of its own.
        api.must("POST", "/api/v1/namespaces", {"metadata": {"name": "counted"}})
        counted = "/api/v1/namespaces/counted/events"
        for number in range(7):
            api.must("POST", counted, event(f"early-{number}", "counted"))
        pages = api.pages(counted, 3)
        self.assertEqual([(len(page["items"]), page["metadata"].get("remainingItemCount")) for page in pages],
                         [(3, 4), (3, 1), (1, None)])
        self.assertEqual(len(api.kubectl("get", "events", "--namespace=counted", "--chunk-size=2", "--output=name").split()), 7)

        self.start_work(EVENTS, event, api, api)
        self.start_work(MAPS, config_map, api, api)
        self.wait_for_work()
        self.leader().kill()
        self.wait_for_work()
        self.check_work()

        # The cache learns of an update only with its previous value, and of a foreign revision only by progress.
        api.must("PATCH", f"{MAPS}/object-00000", {"data": {"text": "new"}})
        api.must("POST", EVENTS, event("last"))
        self.assertEqual(api.must("GET", MAPS)["items"][0]["data"], {"text": "new"})
        self.assertRegex(api.must("GET", "/metrics").decode(),
                         r'consistent_read_total\{fallback="false",[^}]*resource="configmaps",success="true"\} [1-9]')


class KubernetesLongTest(KubernetesCase):
    def scale(self, api, count):
        wait_until(lambda: api.ask("PATCH", f"{DEPLOYMENTS}/web", {"spec": {"replicas": count}})[0] == 200, "it scales", 90, 0.5)

    def wait_for_pods(self, api, count):
        def placed():
            status, answer = api.ask("GET", PODS)
            return status == 200 and [pod["spec"].get("nodeName") for pod in answer["items"]
                                      if "deletionTimestamp" not in pod["metadata"]] == ["worker"] * count

        wait_until(placed, f"{count} pods are placed", 150, 0.5)

    def test_a_control_plane_works_while_leaders_are_killed_and_a_node_is_replaced(self):
        self.etcd_cluster(snapshot_every="512KiB")
        first, second = (self.plane.apiserver(self.urls(), etcd_compaction_interval="10s") for _ in range(2))
        self.plane.controllers(first.wait_until_ready())
        self.plane.scheduler(second.wait_until_ready())
        first.must("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", WIDGET_DEFINITION)
        first.must("POST", "/api/v1/nodes", NODE)
        second.must("POST", DEPLOYMENTS, DEPLOYMENT)
        wait_until(lambda: first.ask("GET", WIDGETS)[0] == second.ask("GET", WIDGETS)[0] == 200, "both know widgets", 90, 0.5)
        self.start_work(EVENTS, event, first, second)
        self.start_work(MAPS, config_map, second, first)
        self.start_work(WIDGETS, widget, first, second)
        self.wait_for_pods(second, 1)

        for count in 5, 10, 15:
            self.scale(first, count)
            leader = self.leader()
            leader.kill()
            self.wait_for_work()
            self.restart(leader)
            self.wait_for_pods(second, count)

        self.scale(second, 20)
        self.replace(self.leader())
        self.wait_for_pods(first, 20)
        next(iter(self.nodes.values())).kill()  # The new node is now a part of the majority.
        self.wait_for_work()
        self.check_work()
        self.assertEqual(len(second.kubectl("get", "pods", "--chunk-size=7", "--output=name").split()), 20)
        client = self.connect()
        wait_until(lambda: client.get(b"compact_rev_key") not in (None, b"0"), "an apiserver has compacted", 60, 0.5)

    def test_a_cluster_moves_in_from_etcd_and_its_apiserver_follows_a_restore(self):
        source = f"http://{self.real_etcd()}"
        api = self.plane.apiserver([source]).wait_until_ready()
        moved = api.must("POST", MAPS, config_map("moved"))
        self.plane.kill()
        self.etcd_cluster(1)
        self.sluice("etcd", "import", "--from", source, "--to", *self.urls(), "--quiet-ms", 0, check=0, timeout_s=120)
        api = self.plane.apiserver(self.urls()).wait_until_ready()
        self.assertEqual(api.must("GET", f"{MAPS}/moved"), moved)
        api.must("PUT", f"{MAPS}/moved", {**moved, "data": {"text": "updated with its old resourceVersion"}})

        backup = f"{self.directory}/backup"
        self.tool("backup", backup)
        api.must("POST", MAPS, config_map("lost"))

        def cached():
            return [item["metadata"]["name"] for item in api.ask("GET", f"{MAPS}?resourceVersion=0")[1].get("items", ())]

        wait_until(lambda: cached() == ["lost", "moved"], "the cache has both objects", 60, 0.2)
        self.restore(backup, "restored", self.nodes[1].etcd_port)
        wait_until(lambda: cached() == ["moved"], "the cache forgets what the backup lacks", 120, 0.5)
        api.must("POST", MAPS, config_map("new"))
        wait_until(lambda: cached() == ["moved", "new"], "the cache follows the restored store", 60, 0.2)

    def test_an_apiserver_recovers_from_a_full_store_and_its_events_expire(self):
        self.etcd_cluster(1, quota_backend_bytes="8MiB")
        api = self.plane.apiserver(self.urls(), etcd_compaction_interval="2s", event_ttl="2s",
                                   lease_reuse_duration_seconds=1).wait_until_ready()
        client, created = self.connect(), []
        api.must("POST", EVENTS, event("brief"))
        for size_bytes in 500_000, 20_000, 1000, 1:  # until not even the apiserver's own small writes fit
            while (answer := api.ask("POST", MAPS, config_map(f"map-{len(created):03}", size_bytes)))[0] == 201:
                created.append(f"map-{len(created):03}")
                self.assertLess(len(created), 500)
            self.assertIn("etcdserver: mvcc: database space exceeded", answer[1]["message"])
        self.assertEqual(api.names(MAPS), created)
        wait_until(lambda: client.Range(**prefix(b"/registry/events/default/brief")).count == 0, "the event expires", 60, 0.2)

        for name in created[:8]:
            api.must("DELETE", f"{MAPS}/{name}")
        wait_until(lambda: api.ask("POST", MAPS, config_map("new", 500_000))[0] == 201, "a compaction makes room", 90, 0.5)
        self.assertEqual(api.names(MAPS), [*created[8:], "new"])
        self.assertEqual(self.etcdctl("alarm", "list"), "")

        # Old versions alone fill it too. Then nobody needs to do anything.
        versions = ({"data": {"text": str(time.time_ns()) + "x" * 900_000}} for _ in range(200))
        self.assertTrue(any(api.ask("PATCH", f"{MAPS}/new", version)[0] == 500 for version in versions))
        wait_until(lambda: api.ask("PATCH", f"{MAPS}/new", next(versions))[0] == 200, "a compaction makes room", 90, 0.5)


class KubernetesPagesLongTest(KubernetesCase, PagesCase):
    def follow_a_restore(self, authority, own):
        api = self.plane.apiserver(self.urls("https"), etcd_cafile=authority, etcd_certfile=f"{own}.crt",
                                   etcd_keyfile=f"{own}.key").wait_until_ready()

        def wait_for_cache(*names):
            wait_until(lambda: names == tuple(item["metadata"]["name"] for item in
                                              api.ask("GET", f"{MAPS}?resourceVersion=0")[1].get("items", ())),
                       f"the cache has {names}", 120, 0.5)

        def write_more():
            api.must("POST", MAPS, config_map("lost"))
            wait_for_cache("kept", "lost")

        api.must("POST", MAPS, config_map("kept"))
        self.back_up_and_restore(write_more)
        wait_for_cache("kept")
        api.must("POST", MAPS, config_map("new"))
        wait_for_cache("kept", "new")

    def test_an_apiserver_with_the_certificates_of_kubeadm_follows_a_restore(self):
        self.pki.by_kubeadm(PROGRAMS / "kubeadm")
        self.follow("kubernetes.md", "Keep kubeadm's certificates")
        self.follow_a_restore(self.pki.authority, self.pki.directory / APISERVER)

    def test_an_apiserver_with_the_certificates_of_sluice_follows_a_restore(self):
        self.follow("start.md", "Kubernetes")
        self.follow_a_restore(self.home / "tls/user-apiserver/ca.crt", self.home / "tls/user-apiserver/tls")
