"""Runs the pods of an apiserver as processes. It has no thread: each sync() does one round."""

import base64
import contextlib
import http.client
import itertools
import os
import re
import shlex
import shutil
import signal
import subprocess
import time
from pathlib import Path

from harness.env import BINARY, die_with_parent, seconds, wait_until
from harness.namespace import enter_own_network

CORE = "/api/v1/namespaces/default"
DOMAIN = "default.svc.cluster.local"


def ip(*lines, prefix=()):
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


def enter_private_network(case):
    """Moves this thread, and so the processes that it starts, into a network with only loopback and the pods' bridge."""
    enter_own_network(case)
    ip("link add pods address 02:00:00:00:00:01 type bridge", "address add 10.244.0.1/24 dev pods",
       "address add fd00:244::1/64 dev pods nodad", "link set pods up")


def image_with(*programs):
    """Returns the options of bubblewrap for a root with these (name, path) in /usr/bin, and their libraries."""
    files = {f"/usr/bin/{name}": path for name, path in programs}
    for _, path in programs:
        for name, each in re.findall(r"(?:(\S+) => )?(/\S+)", subprocess.check_output(["ldd", path], text=True)):
            files[f"/usr/lib/{name}" if name else each] = each  # the image has no cache of the loader
    return [word for inside, outside in files.items()
            for word in ("--perms", "0755", "--dir", os.path.dirname(inside), "--ro-bind", outside, inside)]


def child_of(pid):
    return int(Path(f"/proc/{pid}/task/{pid}/children").read_text())


def selects(service, pod):
    return service["spec"].get("selector", {"": ""}).items() <= pod.labels.items()


class Pod:
    def __init__(self, kubelet, manifest):
        self.kubelet, self.spec = kubelet, manifest["spec"]
        self.name, self.uid, self.labels = (manifest["metadata"][key] for key in ("name", "uid", "labels"))
        (self.container,) = self.spec["containers"]
        self.number = next(kubelet.numbers)
        self.ip = f"fd00:244::{self.number}" if kubelet.has_only_ipv6 else f"10.244.0.{self.number}"
        self.directory = kubelet.directory / f"{self.name}.{self.number}"
        self.directory.mkdir()
        self.log_path = self.directory / "log"
        self.started, self.ready, self.stopping = False, None, False
        self.sandbox = self.process = None
        self.secrets = {}  # {directory: its volume}

    def start(self, claims):
        self.sandbox = subprocess.Popen(["unshare", "--net", "sleep", "infinity"], preexec_fn=die_with_parent)
        network = f"/proc/{self.sandbox.pid}/ns/net"
        wait_until(lambda: os.readlink(network) != os.readlink("/proc/thread-self/ns/net"), "the pod has a network")
        enter = ["nsenter", f"--net={network}"]
        ip(f"link add pod{self.number} type veth peer name eth0 netns {self.sandbox.pid}", f"link set pod{self.number} master pods up")
        address = f"{self.ip}/64 nodad" if self.kubelet.has_only_ipv6 else f"{self.ip}/24"
        ip("link set lo up", f"address add {address} dev eth0", "link set eth0 up", prefix=enter)
        variables, user = self.variables(), self.spec["securityContext"]
        # Process 1 is bubblewrap's. With another user id, it would get no signal at the death of its parent.
        prefix = [
            *enter, "bwrap", "--die-with-parent", "--unshare-pid", "--unshare-uts", "--hostname", self.name[:63], "--chdir", "/",
            "--proc", "/proc", "--dev", "/dev", *self.kubelet.image, "--ro-bind", self.kubelet.etc, "/etc", *self.mounts(claims),
            "--remount-ro", "/", "--clearenv", *(word for pair in {"PATH": "/usr/bin", **variables}.items() for word in ("--setenv", *pair)),
            "setpriv", f"--reuid={user['runAsUser']}", f"--regid={user['runAsGroup']}", f"--groups={user['fsGroup']}", "--no-new-privs"]
        script = self.kubelet.directory / "exec" / self.name
        script.write_text(f'#!/bin/sh\nexec {shlex.join(map(str, prefix))} "$@"\n')
        script.chmod(0o755)
        arguments = [re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], each) for each in self.container["args"]]
        with self.log_path.open("wb") as log:
            self.process = subprocess.Popen([*prefix, "sluice", *arguments], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=die_with_parent)

    def variables(self):
        fields = {"metadata.name": self.name} | {f"metadata.labels['{key}']": value for key, value in self.labels.items()}
        return {each["name"]: each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]] for each in self.container.get("env", [])}

    def mounts(self, claims):
        volumes = {volume["name"]: volume for volume in self.spec["volumes"]}
        for mount in self.container["volumeMounts"]:
            assert "subPath" not in mount, mount
            volume = volumes[mount["name"]]
            if "secret" in volume:
                source = self.directory / mount["name"]
                source.mkdir()
                self.secrets[source] = volume["secret"]
                self.update_secrets()
            else:
                source = self.kubelet.directory / claims[volume["persistentVolumeClaim"]["claimName"]]
                (source / "lost+found").mkdir(mode=0o700, parents=True, exist_ok=True)
                os.chown(source, 0, self.spec["securityContext"]["fsGroup"])
                source.chmod(0o2775)
            yield from ("--ro-bind" if mount.get("readOnly") else "--bind", source, mount["mountPath"])

    def update_secrets(self):
        """As with the kubelet, each file is a link into `..data`, which is a link that changes atomically."""
        for directory, volume in self.secrets.items():
            secret = self.kubelet.api.must("GET", f"{CORE}/secrets/{volume['secretName']}")
            version = directory / f"..{secret['metadata']['resourceVersion']}"
            if version.exists():
                continue
            version.mkdir()
            for name, data in secret["data"].items():
                (version / name).write_bytes(base64.b64decode(data))
                os.chown(version / name, 0, self.spec["securityContext"]["fsGroup"])
                (version / name).chmod(volume["defaultMode"])
                with contextlib.suppress(FileExistsError):
                    (directory / name).symlink_to(f"..data/{name}")
            (directory / "..new").symlink_to(version.name)
            (directory / "..new").rename(directory / "..data")

    def probe(self, kind):
        """Returns the HTTP status, or None without an answer."""
        probe = self.container[f"{kind}Probe"]
        (port,) = (each["containerPort"] for each in self.container["ports"] if each["name"] == probe["httpGet"]["port"])
        connection = http.client.HTTPConnection(self.ip, port, timeout=seconds(probe["timeoutSeconds"]))
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status
        return None

    def check(self):
        """Returns true if the pod is ready. A restart, which the kubelet would hide, fails the test."""
        assert self.process.poll() is None, f"{self.name} ended with status {self.process.returncode}"
        self.update_secrets()
        self.started = self.started or self.probe("startup") == 200
        if not self.started:
            return False
        assert self.probe("liveness") == 200, f"{self.name} fails its liveness probe"
        return self.probe("readiness") == 200

    def terminate(self):
        """Returns true when the node has ended."""
        if not self.stopping:
            self.stopping = True
            os.kill(child_of(child_of(self.process.pid)), signal.SIGTERM)
        assert self.process.poll() in (None, 0), f"{self.name} stopped with status {self.process.returncode}"
        return self.process.returncode == 0

    def destroy(self):
        for process in filter(None, (self.process, self.sandbox)):
            process.kill()
            process.wait()

    def log(self):
        return self.log_path.read_text(errors="replace") if self.process else ""


class Kubelet:
    def __init__(self, case, api):
        self.api, self.directory = api, Path(case.directory, "kubelet")
        self.etc = self.directory / "etc"
        self.etc.mkdir(parents=True)
        (self.directory / "exec").mkdir()
        (self.etc / "nsswitch.conf").write_text("hosts: files\n")  # no name server is asked
        self.image = image_with(("sluice", os.path.realpath(BINARY)), *((name, shutil.which(name)) for name in ("setpriv", "kcat")))
        self.pods, self.all_pods, self.numbers = {}, [], itertools.count(2)
        self.jobs: dict[str, Pod] = {}  # the pods that run to their end
        self.has_only_ipv6 = False
        case.addCleanup(self.close, case.reports)

    def close(self, reports):
        for pod in self.all_pods:
            pod.destroy()
            reports.append(f"=== {pod.name} at {pod.ip}\n{pod.log()[-4000:]}")

    def sync(self):
        for manifest in self.api.must("GET", f"{CORE}/pods")["items"]:
            name, is_deleted = manifest["metadata"]["name"], "deletionTimestamp" in manifest["metadata"]
            if is_deleted:
                self.stop(name)
            elif name in self.jobs:
                self.finish(self.jobs[name])
            elif name in self.pods:
                self.report(self.pods[name], self.pods[name].check())
            else:
                self.start(manifest)
        self.publish_names()

    def start(self, manifest):
        claims = {each["metadata"]["name"]: each["metadata"]["uid"]
                  for each in self.api.must("GET", f"{CORE}/persistentvolumeclaims")["items"] if "deletionTimestamp" not in each["metadata"]}
        if not all(each["persistentVolumeClaim"]["claimName"] in claims for each in manifest["spec"]["volumes"] if "secret" not in each):
            return
        pod = Pod(self, manifest)
        self.api.must("POST", f"{CORE}/pods/{pod.name}/binding", {"metadata": {"name": pod.name}, "target": {"name": "machine"}})
        (self.jobs if pod.spec["restartPolicy"] == "Never" else self.pods)[pod.name] = pod
        self.all_pods.append(pod)
        pod.start(claims)

    def finish(self, pod: Pod) -> None:
        if not pod.stopping and pod.process.poll() is not None:
            assert pod.process.returncode == 0, f"{pod.name} ended with status {pod.process.returncode}"
            pod.stopping = True
            self.api.must("PATCH", f"{CORE}/pods/{pod.name}/status", {"status": {"phase": "Succeeded"}})

    def stop(self, name):
        if name in self.pods and self.pods[name].terminate():
            self.pods.pop(name).destroy()
            self.api.must("DELETE", f"{CORE}/pods/{name}?gracePeriodSeconds=0")

    def report(self, pod, ready):
        if ready != pod.ready:
            pod.ready = ready
            condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
            self.api.must("PATCH", f"{CORE}/pods/{pod.name}/status", {"status": {"phase": "Running", "conditions": [condition]}})

    def publish_names(self):
        """A Service with an address resolves to its first pod. An annotation for ExternalDNS gives it a further name."""
        lines = []
        for service in self.api.must("GET", f"{CORE}/services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            pods = [pod for pod in self.pods.values() if selects(service, pod) and (pod.ready or spec.get("publishNotReadyAddresses"))]
            if spec["clusterIP"] == "None":
                lines += [f"{pod.ip} {pod.spec['hostname']}.{name}.{DOMAIN}\n" for pod in pods if pod.spec["subdomain"] == name]
            elif pods:
                outside = service["metadata"].get("annotations", {}).get("external-dns.alpha.kubernetes.io/hostname", "")
                lines.append(f"{pods[0].ip} {name}.{DOMAIN} {outside}\n")
        (self.etc / "hosts.new").write_text("".join(lines))
        (self.etc / "hosts.new").rename(self.etc / "hosts")
