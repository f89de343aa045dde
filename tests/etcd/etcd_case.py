"""The base of the tests with real nodes and etcd's clients."""

import os
import shutil
import subprocess
import tempfile

from etcd_api import HAS_LEADER, Client, Code, Error
from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until

GROUP = 1  # of the store


def operators_environment():
    """By default etcdctl has 2 s to connect and log in, and 5 s for a command, which would make each test a timed one."""
    return {**os.environ, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}",
            "ETCDCTL_DIAL_TIMEOUT": f"{seconds(20)}s", "ETCDCTL_COMMAND_TIMEOUT": f"{seconds(30)}s"}


def answers(client, **fields):
    """Returns whether a linearizable read succeeds."""
    try:
        return client.Range(key=b"\0", timeout_s=2, **fields) is not None
    except Error:
        return False


def answers_at(address, **tls):
    """The same with a new client: after a refused connection, gRPC can need 10 s to connect again."""
    client = Client(address, **tls)
    try:
        return answers(client)
    finally:
        client.close()


def watch_with_leader(client, **fields):
    """A watch with the header `hasleader`. A node refuses it during a slow election."""
    def attempt():
        try:
            return client.watch(HAS_LEADER, **fields)
        except Error as error:
            assert (error.code(), error.details()) == (Code.UNAVAILABLE, "etcdserver: no leader"), error
            return None

    return wait_until(attempt, "the node has a leader")


def client_options(port, scheme="http"):
    return {"listen-client-urls": f"{scheme}://127.0.0.1:{port}", "advertise-client-urls": f"{scheme}://127.0.0.1:{port}"}


class EtcdCase(ProcessTest):
    def etcd_cluster(self, size=3, start=True, scheme="http", **options):
        """Nodes of `sluice etcd`. Each has `etcd_port` and `endpoint`. The helpers below use the last cluster: `self.etcd`,
        with `self.nodes`."""
        cluster = self.cluster(size, start=False, **{"segment_bytes": 12 << 20, **options})
        for node in cluster.nodes.values():
            node.command = "etcd"
            self._set_port(node, free_port())
            node.options.update(client_options(node.etcd_port, scheme))
        self.etcd, self.nodes = cluster, cluster.nodes
        if start:
            self.start_cluster()
        return cluster

    @staticmethod
    def _set_port(node, port):
        node.etcd_port, node.endpoint = port, f"127.0.0.1:{port}"

    def start_cluster(self):
        self.etcd.start()
        for node in self.nodes.values():
            self.wait_until_serving(node)

    def join(self, port=None):
        """A new node of the cluster. `port` is for etcd's clients."""
        port = port or free_port()
        node = self.etcd.join(command="etcd", **client_options(port))
        self._set_port(node, port)
        return node

    def replace(self, old):
        """The node loses its disk. Returns the new node, which has its port for etcd's clients."""
        self.etcd.forget(old.id)
        new = self.join(old.etcd_port)
        self.tool("member", "replace", old.id, "--by", new.id)
        self.etcd._control = None  # The next one knows the new node.
        self.wait_until_serving(new)
        return new

    def restore(self, backup, name, port=None, **options):
        """Ends the cluster, and restores one of a single node. `port` is for etcd's clients."""
        self.etcd.close()
        node = self.etcd_cluster(1, start=False, name=name, **options).nodes[1]
        if port:
            self._set_port(node, port)
            node.options.update(client_options(port))
        own = [f"--{key}={node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", backup, *own, check=0)
        self.start_cluster()

    def wait_until_serving(self, node, **tls):
        wait_until(lambda: answers_at(node.endpoint, **tls), f"node {node.id} answers a read", 60, 0.05)

    def restart(self, node):
        """Starts a node that has ended."""
        node.start()
        self.wait_until_serving(node)

    def running(self):
        return [node for node in self.nodes.values() if node.running()]

    def connect(self, node=None, **options):
        """`node` is a node or an address. The default is the first node that runs."""
        node = node or self.running()[0]
        client = Client(node if isinstance(node, str) else node.endpoint, **options)
        self.addCleanup(client.close)
        return client

    def leader(self, but_not=()):
        """The node that leads the store's group."""
        return self.nodes[self.etcd.wait_for_leader(GROUP, [node.id for node in but_not])]

    def tool(self, *arguments, check=0, timeout_s=90):
        """What a command of `sluice` prints for this cluster: its output, then its errors."""
        done = self.sluice(*arguments, "--cluster", ",".join(node.address for node in self.running()),
                           "--cluster-id", self.etcd.name, check=check, timeout_s=timeout_s)
        return (done.stdout + done.stderr).decode()

    def trim_log(self):
        """Trims the store's log up to its present end. A refused trim makes the replicas take a snapshot."""
        end = max(status["commit_index"] for status in self.etcd.group_status(GROUP).values())

        def is_trimmed():
            self.tool("trim", "--force", "--group", GROUP, "--first", end, check=None)
            return all(status["first_index"] >= end for status in self.etcd.group_status(GROUP).values())

        wait_until(is_trimmed, f"the store's log begins at {end}", 60, 0.2)

    def spawn_etcdctl(self, *arguments, endpoints=None):
        endpoints = endpoints or ",".join(node.endpoint for node in self.running())
        process = self.enterContext(subprocess.Popen(
            ["etcdctl", "--endpoints", endpoints, *map(str, arguments)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True, env=operators_environment(), preexec_fn=die_with_parent))
        self.addCleanup(process.kill)
        return process

    def etcdctl(self, *arguments, stdin="", check=0, endpoints=None, timeout_s=60):
        """Its output, then its errors."""
        process = self.spawn_etcdctl(*arguments, endpoints=endpoints)
        said = "".join(process.communicate(stdin, seconds(timeout_s)))
        if check is not None:
            self.assertEqual(process.returncode, check, f"etcdctl {arguments}: {said}")
        return said

    def assert_fails(self, code, text, call, **fields):
        """The call fails with gRPC's `code`, and its message includes `text`."""
        with self.assertRaises(Error) as caught:
            call(**fields)
        self.assertIn(text, caught.exception.details())
        self.assertEqual(caught.exception.code(), code, caught.exception.details())

    def real_etcd(self, *options, more_urls=""):
        """Starts one node of Debian's etcd, and returns its address."""
        address, peer = f"127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
        directory = tempfile.mkdtemp(prefix="sluice-etcd-", dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else None)
        self.addCleanup(shutil.rmtree, directory)
        with open(os.path.join(directory, "log"), "wb") as log:
            process = subprocess.Popen(
                ["etcd", "--data-dir", f"{directory}/data", "--listen-client-urls", f"http://{address}{more_urls}",
                 "--advertise-client-urls", f"http://{address}", "--listen-peer-urls", peer,
                 "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}", *options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        wait_until(lambda: answers_at(address), "etcd answers a read", 60, 0.05)
        return address
