"""Kubernetes' own programs on loopback, and clients of the apiserver. `tools/install-deps kubernetes` installs them."""

import contextlib
import http.client
import itertools
import json
import os
import ssl
import subprocess
import threading
import time
from pathlib import Path

from harness.env import die_with_parent, free_port, seconds, wait_until

PROGRAMS = Path(os.environ.get("SLUICE_KUBERNETES", "/nonexistent"))
IS_INSTALLED = (PROGRAMS / "kube-apiserver").exists()
TOKEN = "test-token"
BROKEN = OSError, http.client.HTTPException


class ControlPlane:
    def __init__(self, case):
        self.case = case
        self.directory = Path(case.directory, "kubernetes")
        self.directory.mkdir()
        self.key, self.tokens = self.directory / "accounts.key", self.directory / "tokens.csv"
        subprocess.run(["openssl", "genrsa", "-out", self.key, "2048"], check=True, capture_output=True)
        self.tokens.write_text(f"{TOKEN},admin,1,system:masters\n")
        self.processes, self.numbers = [], itertools.count()

    def spawn(self, program, **options):
        log_path = self.directory / f"{program}-{next(self.numbers)}.log"
        with log_path.open("wb") as log:
            process = subprocess.Popen(
                [PROGRAMS / program, "--bind-address=127.0.0.1",
                 *(f"--{name.replace('_', '-')}={value}" for name, value in options.items())],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.processes.append(process)

        def end():
            process.kill()
            process.wait()
            self.case.reports.append(f"=== {program}\n{log_path.read_text(errors='replace')[-4000:]}")

        self.case.addCleanup(end)

    def kill(self):
        while self.processes:
            process = self.processes.pop()
            process.kill()
            process.wait()

    def assert_running(self):
        assert all(process.poll() is None for process in self.processes), "a program of Kubernetes has ended"

    def apiserver(self, urls, **options):
        """Does not wait for it."""
        api = Api(self, free_port())
        self.spawn("kube-apiserver", etcd_servers=",".join(urls), secure_port=api.port, advertise_address="127.0.0.1",
                   endpoint_reconciler_type="none", cert_dir=api.authority.parent, token_auth_file=self.tokens,
                   authorization_mode="RBAC", service_cluster_ip_range="10.0.0.0/24",
                   service_account_issuer="https://localhost", service_account_key_file=self.key,
                   service_account_signing_key_file=self.key, disable_admission_plugins="TaintNodesByCondition", **options)
        return api

    def controllers(self, api, names="deployment,replicaset,serviceaccount,garbagecollector"):
        """No kubelet runs, so the controller that would evict the pods of silent nodes is left out."""
        self.spawn("kube-controller-manager", kubeconfig=api.config(), secure_port=0, leader_elect="false", controllers=names)

    def scheduler(self, api):
        self.spawn("kube-scheduler", kubeconfig=api.config(), secure_port=0, leader_elect="false")


class Api:
    def __init__(self, plane, port):
        self.plane, self.port = plane, port
        self.authority = plane.directory / f"certificates-{port}/apiserver.crt"
        self.tls = None

    def config(self):
        path = self.plane.directory / f"config-{self.port}"
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{self.port}",
                                                      "certificate-authority": str(self.authority)}}],
            "users": [{"name": "admin", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}))
        return path

    def wait_until_ready(self):
        def ready():
            self.plane.assert_running()
            with contextlib.suppress(*BROKEN):
                self.tls = ssl.create_default_context(cafile=self.authority)
                return self.ask("GET", "/readyz")[0] == self.ask("GET", "/api/v1/namespaces/default")[0] == 200
            return False

        wait_until(ready, "the apiserver is ready", 150, 0.5)
        return self

    @contextlib.contextmanager
    def request(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.port, context=self.tls,
                                                            timeout=seconds(90))) as connection:
            connection.request(method, path, body and json.dumps(body), {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind})
            yield connection.getresponse()

    def ask(self, method, path, body=None):
        """Returns the status, and the answer."""
        with self.request(method, path, body) as answer:
            data = answer.read()
            return answer.status, json.loads(data) if data.startswith(b"{") else data

    def must(self, method, path, body=None):
        status, answer = self.ask(method, path, body)
        assert status < 300, f"{method} {path}: {status} {answer}"
        return answer

    def pages(self, path, limit):
        pages = [self.must("GET", f"{path}?limit={limit}")]
        while token := pages[-1]["metadata"].get("continue"):
            pages.append(self.must("GET", f"{path}?limit={limit}&continue={token}"))
        return pages

    def names(self, path, limit=25):
        return [item["metadata"]["name"] for page in self.pages(path, limit) for item in page["items"]]

    def kubectl(self, *arguments):
        done = subprocess.run([PROGRAMS / "kubectl", "--kubeconfig", self.config(), "--cache-dir", self.plane.directory / "cache",
                               *arguments], capture_output=True, text=True, timeout=seconds(90))
        assert done.returncode == 0, f"kubectl {arguments}: {done.stderr}"
        return done.stdout


class Worker(threading.Thread):
    """Repeats step() until finish()."""

    def __init__(self, api, path):
        super().__init__(daemon=True)
        self.api, self.path = api, path
        self.stopping, self.failure = threading.Event(), None

    def run(self):
        try:
            while not self.stopping.wait(0.1):
                self.step()
        except Exception as failure:
            self.failure = failure

    def finish(self):
        self.stopping.set()
        self.join()
        if self.failure:
            raise self.failure


class Creator(Worker):
    """Creates objects, and lists them in pages from time to time."""

    def __init__(self, api, path, make):
        super().__init__(api, path)
        self.make, self.numbers, self.acknowledged = make, itertools.count(), set()

    def step(self):
        name = f"object-{next(self.numbers):05}"
        status, answer = self.api.ask("POST", self.path, self.make(name))
        if status == 201:
            self.acknowledged.add(name)
        else:
            assert status >= 500 or status == 429, f"{self.path}: {status} {answer}"
        if name.endswith("9"):
            self.check_list()

    def check_list(self):
        names, query = [], ""
        while True:
            status, page = self.api.ask("GET", f"{self.path}?limit=20{query}")
            if status != 200:
                assert status >= 500 or status in (410, 429), f"{self.path}: {status} {page}"
                return
            names += [item["metadata"]["name"] for item in page["items"]]
            if not page["metadata"].get("continue"):
                break
            query = f"&continue={page['metadata']['continue']}"
        assert names == sorted(set(names)), f"a list of {self.path} is out of order"
        assert self.acknowledged <= set(names), f"a list of {self.path} lacks {self.acknowledged - set(names)}"


class Informer(Worker):
    """Lists, and watches from there. It lists again only if the apiserver says that its revision is gone."""

    def __init__(self, api, path):
        super().__init__(api, path)
        self.names, self.revision, self.events = set(), None, 0

    def step(self):
        if self.revision is None:
            status, answer = self.api.ask("GET", self.path)
            if status != 200:
                return
            self.names = {item["metadata"]["name"] for item in answer["items"]}
            self.revision = int(answer["metadata"]["resourceVersion"])
        with self.api.request("GET", f"{self.path}?watch=1&timeoutSeconds=3&resourceVersion={self.revision}") as answer:
            if answer.status == 410:
                self.revision = None
            for line in answer if answer.status == 200 else ():
                self.take(**json.loads(line))

    def take(self, type, object):
        if type == "ERROR":
            self.revision = None if object["code"] == 410 else self.revision
            time.sleep(0.2)
            return
        name, revision = object["metadata"]["name"], int(object["metadata"]["resourceVersion"])
        assert revision > self.revision, f"{type} {name} has the revision {revision}, after {self.revision}"
        assert (name in self.names) != (type == "ADDED"), f"{type} {name} does not fit the earlier events"
        self.names = self.names - {name} if type == "DELETED" else self.names | {name}
        self.revision, self.events = revision, self.events + 1
