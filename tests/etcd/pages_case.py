"""The base of the tests that type the pages on Kubernetes and on access."""

import re
import shlex
import subprocess
from pathlib import Path

from etcd_case import EtcdCase, operators_environment
from foreign_pki import Pki
from harness import page
from harness.env import die_with_parent, free_port, seconds
from harness.node import DEFAULT_OPTIONS, STEADY, Node


class PagesCase(EtcdCase):
    """Each machine of the pages is an address of loopback here."""

    def setUp(self):
        super().setUp()
        self.home, self.node_port = Path(self.directory, "pages"), free_port()
        self.pki = Pki(self.home / "pki")
        self.places = {"10.0.0.": "127.0.0.", ":7000": f":{self.node_port}", ":2379": f":{free_port()}", "tls/": f"{self.home}/tls/",
                       "/srv/sluice": f"{self.home}/data-1", "/backup/": f"{self.home}/", "/etc/kubernetes": str(self.home)}

    def commands(self, name, title):
        return page.commands(page.replaced(page.sections(f"docs/etcd/{name}")[title], self.places))

    def type(self, *lines):
        done = subprocess.run(["bash", "-euc", "\n".join(lines)], capture_output=True, text=True, timeout=seconds(90), cwd=self.home,
                              env=operators_environment(), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, f"{lines}: {done.stderr}")
        return done.stdout + done.stderr

    @staticmethod
    def on_machine(number, line):
        return re.sub(r"(node-id |/node-|/data-|listen 127.0.0.|//127.0.0.)1", rf"\g<1>{number}", line)

    def start_nodes(self, line, *init):
        """Of two equal options, the last one counts."""
        self.start_line, self.etcd = line, self.cluster(size=0, start=False)
        self.nodes = self.etcd.nodes
        for number in 1, 2, 3:
            _, command, *words = shlex.split(self.on_machine(number, line))
            options = {name.removeprefix("--"): value for name, value in zip(words[::2], words[1::2], strict=True)}
            steady = {name.replace("_", "-"): value for name, value in STEADY.items()}
            node = self.nodes[number] = Node(number, self.node_port, options["data-dir"], options["data-dir"] + ".log",
                                             {**DEFAULT_OPTIONS, **steady, "shards": 1, "segment-bytes": "12MiB", **options})
            node.command, node.endpoint = command, options["listen-client-urls"].removeprefix("https://")
        for node in self.nodes.values():
            node.spawn()
        self.type(*init)
        for node in self.nodes.values():
            node.wait_for_log("serves etcd's clients;")

    def follow(self, name, title):
        """Types a section that starts the nodes. Returns what its later lines print."""
        lines = self.commands(name, title)
        start = next(at for at, line in enumerate(lines) if line.startswith("sluice etcd "))
        self.type(*lines[:start])
        self.start_nodes(*lines[start:start + 2])
        return self.type(*lines[start + 2:])

    def back_up_and_restore(self, in_between):
        backup, restore = self.commands("kubernetes.md", "After a restore")
        self.type(backup)
        in_between()
        for node in self.nodes.values():
            node.kill()
        self.type(*(self.on_machine(number, restore) + " --shards 1 --segment-bytes 12MiB" for number in self.nodes))
        self.start_nodes(self.start_line + restore[restore.index(" --"):])
