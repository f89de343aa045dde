"""The base of the tests of the stores that have a release's features: 0.4.0-listeners, and 0.5.0-native, -kafka and -etcd.

An archive has tls/ with the certificates, and a folder for each kind of cluster, with:

  n1, n2, ...    the data directories. n2 had two threads, and the last node was killed before the last writes
  backup/        several runs, the last one compressed. That of a secure cluster has the users
  expected.json  under "seen", the release's answers by subject
"""

import json
import re
import shutil
from pathlib import Path

import golden  # first: it finds the harness
from harness.case import ProcessTest
from harness.env import BINARY, seconds, wait_until

PASSWORD = "no secret"
TIMEOUT_MS = int(seconds(30_000))


class NotYet(Exception):
    """A node cannot answer now. A wrong answer is an AssertionError, and gets no second try."""


def known_part(value, old):
    """Returns `value` in JSON's types, without the fields that came after `old`."""
    if isinstance(value, dict) and isinstance(old, dict):
        return {name: known_part(value[name], old[name]) for name in old if name in value}
    if isinstance(value, (list, tuple)) and isinstance(old, list):
        return [*map(known_part, value, old), *value[len(old):]]
    return value


class FeatureStoreCase(ProcessTest):
    """Node N has the ports FIRST_PORT + N, + 10 + N for its clients, and + 20 + N for Redis' forwarding.

    A subclass has options_of(number), answers_of(number), which yields each subject with its answer, and check_writes()."""

    ARCHIVE, COMMAND = "0.4.0-listeners", None  # The default command is KIND.
    NODES, IS_SECURE, PROGRAMS, RESTORE_OPTIONS = (1, 2, 3), True, (), ()
    TRANSIENT = NotYet, OSError
    NOT_IN_BACKUP = ()  # the beginnings of subjects

    def setUp(self):
        super().setUp()
        for program in self.PROGRAMS:
            if not shutil.which(program) and not Path(BINARY).with_name(program).exists():
                self.skipTest(f"needs {program}")
        self.claim_ports(*self.NODES)
        self.place, self.tls = Path(self.directory, self.KIND), Path(self.directory, "tls")
        self.is_restored = False
        if self.ARCHIVE:
            golden.unpack(self.ARCHIVE, self.directory, "tls", self.KIND)
            self.expected = json.loads((self.place / "expected.json").read_text())
            self.seen = self.expected["seen"]

    def claim_ports(self, *numbers):
        for tens in (0, 10, 20) if self.KIND == "redis" else (0, 10):
            for number in numbers:
                self.enterContext(golden.claim_port(self.port(number, tens)))

    def port(self, number, tens=10):
        return self.FIRST_PORT + tens + number

    def address(self, number, tens=10):
        return f"127.0.0.1:{self.port(number, tens)}"

    def patiently(self, action):
        """Returns the result of the first call without a transient error."""
        errors = []

        def attempt():
            try:
                return [action()]
            except self.TRANSIENT as error:
                errors.append(error)
        return wait_until(attempt, lambda: f"the nodes answer: {errors[-1]!r}", 90, 0.1)[0]

    def admin(self, *words):
        done = self.sluice(*words, "--cluster", ",".join(self.store.addresses()), *self.login, timeout_s=90)
        if done.returncode != 0:
            raise NotYet(words, done.stdout, done.stderr)
        return done.stdout.decode()

    def listed(self, command):
        return json.loads(self.admin(command, "list", "--json"))

    def node(self, number, founding=None):
        node = self.store.node(number, founding)
        node.command = self.COMMAND or self.KIND
        node.options.update({"no-spread-leaders": None, "election-timeout-ms": min(int(seconds(1500)), 10_000), **self.options_of(number)})
        if self.IS_SECURE:
            node.options["tls-dir"] = self.tls / f"node-{number}"
        return node

    def open(self, folder, name, numbers, founding=None):
        self.store = golden.GoldenCluster(str(folder), (), BINARY, None, name, self.FIRST_PORT)
        self.store.nodes = {number: self.node(number, founding) for number in numbers}
        self.clusters.append(self.store)
        self.login = ["--cluster-id", name, "--timeout-ms", str(TIMEOUT_MS), *["--tls-dir", str(self.tls / "user-operator")] * self.IS_SECURE]

    def start(self, folder, name, founding=None):
        self.open(folder, name, self.NODES, founding)
        self.store.start()
        self.patiently(lambda: self.admin("health"))
        self.pipe = self.store._control = self.store.pipe(*self.login)

    def prepare(self):
        """Brings a started cluster to the state that the expected answers describe."""

    def lead_at(self, number):
        """The node leads each group in which it votes, so the answers come from its own files."""
        status = self.pipe.status(number, TIMEOUT_MS)
        if not status.get("reachable"):
            raise NotYet(status)
        is_voter = (number, "voter") in ((one["node_id"], one["state"]) for one in self.listed("member")["members"])
        for group in status["groups"]:
            if group["role"] not in ("leader", "deleted") and not group.get("elsewhere") and (is_voter or group.get("placed")):
                self.admin("leader", "transfer", "--group", group["group"], "--to", number)

    def check_answers(self):
        self.prepare()
        for number in self.NODES:
            self.patiently(lambda: self.lead_at(number))
            answers = self.patiently(lambda: dict(self.answers_of(number)))
            for subject, old in self.seen.items():
                if not (self.is_restored and subject.startswith(self.NOT_IN_BACKUP)):
                    self.assertEqual(known_part(answers.get(subject), old), old, f"node {number}: {subject}")

    def log_of(self, node):
        return Path(node.log_path).read_text()

    def stop(self):
        for node in self.store.nodes.values():
            self.assertEqual(node.stop(), 0, node.log())
        logs = "".join(map(self.log_of, self.store.nodes.values()))
        moves = re.findall(r"group (\d+): moves from nodes ([\d, ]+) to nodes ([\d, ]+), because", logs)
        for node in self.store.nodes.values():
            # A repair from the other nodes would hide that this one cannot read its own files.
            self.assertNotRegex(self.log_of(node), "damaged|other committed entries|old copy")
            gained = {group for group, old, new in moves if str(node.id) in set(new.split(", ")) - set(old.split(", "))}
            for line in re.findall(".*fetched .*", self.log_of(node)):
                self.assertTrue(any(f"group {group}: " in line for group in gained), f"node {node.id}: {line}")
            self.assertEqual(list(Path(node.directory).glob("snapshots/*.rejected")), [])

    def check_as_stored(self):
        for number in self.NODES:
            if not (self.place / f"n{number}-disk").exists():  # Only a start tells a node where its second disk is now.
                self.sluice("inspect", self.place / f"n{number}", check=0)
        self.start(self.place, f"golden-{self.KIND}")
        self.check_answers()
        self.check_writes()
        self.admin("backup", self.place / "backup", "--verify", "all")
        self.stop()

    def check_without_index(self):
        indexes = list(self.place.glob("n*/shard-*/index"))
        self.assertEqual(len(indexes), len(self.NODES) + 1)
        for index in indexes:
            shutil.rmtree(index)
        self.check_as_stored()

    def restore(self, backup, name, number, folder, shards=1):
        self.sluice("restore", self.place / backup, "--cluster-id", name, "--node-id", number, "--data-dir", folder / f"n{number}",
                    "--shards", shards, "--segment-bytes", "5MiB", *self.RESTORE_OPTIONS, check=0)

    def check_restored(self):
        folder = self.place / "restored"
        folder.mkdir()
        self.sluice("backup", "verify", self.place / "backup", check=0)
        for number in self.NODES:
            self.restore("backup", "restored", number, folder)
        self.check_founded_in(folder)

    def check_founded_in(self, folder):
        self.is_restored = True
        self.start(folder, "restored", {"peer": [f"{number}={self.address(number, 0)}" for number in self.NODES]})
        self.check_answers()
        self.check_writes()
        self.stop()
