"""The base of tests that follow docs/operating/deploy.md and the manuals of bench and tune. Each machine of a page is a port and
a directory here."""

import collections
import contextlib
import os
import re
import shlex
import subprocess
from collections.abc import Iterator
from unittest import mock

from . import page
from .case import ProcessTest
from .env import BINARY, die_with_parent, free_port, must, seconds
from .node import DEFAULT_OPTIONS, Node

PAGES = ("docs/operating/deploy.md", "docs/operating/scale.md", "docs/operating/troubleshoot.md",
         "docs/operating/disaster-recovery.md", "docs/performance/bench.md", "docs/performance/tune.md")
SECTIONS = {title: text for path in PAGES for title, text in page.sections(path).items()}


class PageCase(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.ports: dict[int, int] = collections.defaultdict(free_port)  # by machine: 3 is 10.0.0.3
        self.orders = self.cluster(size=0, start=False, name="orders")
        self.tls_init, self.first_start, self.init, self.login, self.variables = page.commands(SECTIONS["Start a cluster"])[:5]
        self.left: list[str] = []

    @contextlib.contextmanager
    def section(self, title: str) -> Iterator[None]:
        """Inside, the test must take each command of the section, in the order of the page."""
        self.left = page.commands(SECTIONS[title])
        yield
        self.assertEqual(self.left, [], f"commands of '{title}' that did not run")

    def take(self, beginning: str) -> str:
        line = " ".join(self.left.pop(0).partition("  #")[0].split())
        self.assertTrue(line.removeprefix("sluice ").startswith(beginning), f"the page goes on with: {line}")
        return line

    def on_machine(self, machine: int, line: str) -> str:
        line = re.sub(r"10\.0\.0\.(\d+):7000", lambda found: f"127.0.0.1:{self.ports[int(found[1])]}", line)
        line = line.replace("tls/node-", shlex.quote(f"{self.directory}/tls/node-"))
        return line.replace("/srv/sluice", shlex.quote(f"{self.directory}/machine{machine}"))

    def shell(self, line: str, machine: int = 1) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(
            ["bash", "-euc", self.on_machine(machine, f"{self.variables}\nexec {line}")], cwd=self.directory, text=True,
            env={**os.environ, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=die_with_parent))
        self.addCleanup(process.kill)
        return process

    def type(self, line: str, machine: int = 1, statuses: tuple[int, ...] = (0,)) -> str:
        """Returns what the line prints."""
        process = self.shell(line, machine)
        said = "".join(process.communicate(timeout=seconds(120)))
        self.assertIn(process.returncode, statuses, f"{line}: {said}")
        return said

    def step(self, beginning: str, machine: int = 1) -> str:
        return self.type(self.take(beginning), machine)

    def spawn(self, line: str) -> Node:
        """Starts a node on the machine of its --listen. It also gets the small sizes of the harness."""
        machine = int(must(re.search(r"--listen 10\.0\.0\.(\d+)", line))[1])
        words = shlex.split(self.on_machine(machine, line))[2:]
        options = collections.defaultdict(list)
        for name, value in zip(words[::2], words[1::2], strict=True):
            options[name.removeprefix("--")].append(value)
        directory = options["data-dir"][0]
        node = Node(0, self.ports[machine], directory, directory + ".log", DEFAULT_OPTIONS | options)
        self.orders.nodes[-machine] = node  # until it knows its number
        node.spawn()
        return node

    def serve(self, line: str) -> Node:
        return self.add(self.spawn(line))

    def add(self, node: Node) -> Node:
        node.wait_until_ready()
        self.orders.nodes = {number: other for number, other in self.orders.nodes.items() if other is not node}
        node.id = int(re.findall(r"^node (\d+) of cluster", node.log(), re.MULTILINE)[-1])
        self.orders.nodes[node.id] = node
        self.orders._control = None  # the next one has the new address
        return node

    def make_certificates(self) -> None:
        """All later commands and pipes log in as the page says."""
        self.type(self.tls_init)
        name, place = self.login.removeprefix("export ").split("=")
        self.enterContext(mock.patch.dict(os.environ, {name: f"{self.directory}/{place}"}))

    def start_of(self, machine: int, line: str = "") -> str:
        return re.sub(r"(--listen 10\.0\.0\.|tls/node-)1", rf"\g<1>{machine}", line or self.first_start)

    def found(self, line: str = "") -> None:
        """Starts the cluster of the page, with one entry in group 0."""
        self.make_certificates()
        nodes = [self.spawn(self.start_of(machine, line)) for machine in (1, 2, 3)]
        self.type(self.init)
        for node in nodes:
            self.add(node)
        self.orders.wait_until_equal(range(16))
        self.assert_serves()

    def assert_serves(self) -> None:
        pipe = self.orders.pipe()
        self.append_ok(pipe, f"entry {len(self.orders.pipes)}", timeout_ms=30_000)
