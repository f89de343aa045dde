"""The commands of docs/etcd/start.md."""

import os
import re
import shlex
import signal
import subprocess

from etcd_case import EtcdCase, operators_environment
from harness import page
from harness.env import BINARY, die_with_parent, free_port, seconds
from harness.node import DEFAULT_OPTIONS, Node
from harness.page import replaced

SECTIONS = page.sections("docs/etcd/start.md")


class PageTest(EtcdCase):
    def type(self, text):
        """Returns what the lines print."""
        done = subprocess.run(["bash", "-euc", text], capture_output=True, text=True, timeout=seconds(90), cwd=self.directory,
                              env=operators_environment(), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, f"{text}: {done.stderr}")
        return done.stdout

    def test_start(self):
        """tools/quickstart builds, and then runs three-nodes. The test begins there, with ports of its own."""
        lines = page.commands(SECTIONS["Start"])
        self.assertEqual(lines[0], "tools/quickstart --etcd")
        clients, nodes = ([str(free_port()) for _ in range(3)] for _ in range(2))
        script = self.enterContext(subprocess.Popen(
            [page.ROOT / "tools/listeners/etcd/three-nodes", BINARY, "--etcd-ports", ",".join(clients), "--ports", ",".join(nodes),
             "--shards", "1", "--segment-bytes", "12MiB"],
            env={**os.environ, "TMPDIR": self.directory}, stdout=subprocess.PIPE, text=True, start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))  # A shell's background job ignores it.
        self.addCleanup(script.terminate)
        printed = []
        for line in script.stdout:
            if line.startswith("Ctrl-C"):
                break
            printed += [line] * line.startswith("  ")

        text = replaced("\n".join(lines[1:]), {":2379": f":{clients[0]}", ":7001": f":{nodes[0]}"})
        self.assertRegex(self.type(text), r"(?s)^OK\nOK\nhello again\nhello\nI have the lock\n(.*started){3}")
        self.assertIn("OK\n", self.type("".join(printed)))
        script.send_signal(signal.SIGINT)
        self.assertEqual(script.wait(seconds(60)), 0)
        self.assertEqual(os.listdir(self.directory), [])

    def test_kubernetes_and_the_move_from_etcd(self):
        """Each machine is an address of loopback here. A client with the apiservers' files stands in for them."""
        node_port, client_port = free_port(), free_port()

        def here(text, source=""):
            return replaced(text, {"10.0.0.9:2379": source, "10.0.0.": "127.0.0.", ":7000": f":{node_port}", ":2379": f":{client_port}",
                                   "/srv/sluice": f"{self.directory}/data-1", "tls/": f"{self.directory}/tls/"})

        *certificates, start, init, add_user = page.commands(here(SECTIONS["Kubernetes"]))
        self.type("\n".join(certificates))
        cluster = self.cluster(size=0, start=False)
        for number in 1, 2, 3:
            _, command, *words = shlex.split(re.sub(r"(node-|data-|listen 127.0.0.|//127.0.0.)1", rf"\g<1>{number}", start))
            options = {name.removeprefix("--"): value for name, value in zip(words[::2], words[1::2], strict=True)}
            node = cluster.nodes[number] = Node(number, node_port, options["data-dir"], options["data-dir"] + ".log",
                                                {**DEFAULT_OPTIONS, "segment-bytes": "12MiB", **options})
            node.command, node.endpoint = command, options["listen-client-urls"].removeprefix("https://")
            node.spawn()
        self.type(init)
        user, operator = (f"{self.directory}/tls/user-{name}" for name in ("apiserver", "operator"))
        for node in cluster.nodes.values():
            self.wait_until_serving(node, authority=f"{user}/ca.crt", tls_dir=operator)
        self.type(add_user)

        source = self.real_etcd()
        revision = self.connect(source).Put(key=b"k", value=b"moved").header.revision
        move, = page.commands(here(SECTIONS["Move from etcd"], source))
        self.type(f"{move} --quiet-ms 0")
        client = self.connect(cluster.nodes[3], authority=f"{user}/ca.crt", tls_dir=user)
        self.assertEqual((client.get(b"k"), client.Put(key=b"k").header.revision), (b"moved", revision + 1))
        client.Compact(revision=revision + 1)
