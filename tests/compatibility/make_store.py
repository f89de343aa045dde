"""Makes the store of a release: python3 make_store.py SLUICE stores/RELEASE.tar.xz

SLUICE is the program that this release built.
"""

import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import threading

os.environ["SLUICE_BIN"] = os.path.abspath(sys.argv[1])  # the harness reads it

import golden  # noqa: E402
from harness.env import BINARY, DATA_ROOT, wait_until  # noqa: E402

NUMBERS = (1, 2, 3)


def run(*arguments, stdin=b""):
    done = subprocess.run([BINARY, *map(str, arguments)], input=stdin, capture_output=True, timeout=300)
    assert done.returncode == 0, (arguments, done.stderr.decode())
    return done.stdout


def lines(text, first, count):
    return "".join(f"{text} {number:06d}\n" for number in range(first, first + count)).encode()


class Story:
    """What the old cluster is told, and the answers that every later release owes."""

    def __init__(self, directory):
        self.groups = 8
        self.load_group = 3
        founding = golden.founders(NUMBERS, self.groups)
        self.cluster = golden.GoldenCluster(directory, NUMBERS, BINARY, founding)
        self.on = ["--cluster", ",".join(self.cluster.addresses()), "--cluster-id", golden.CLUSTER_ID]
        self.description = {"nodes": list(NUMBERS), "groups": self.groups, "names_founders": False,
                            "deleted": [], "retained": [], "answers": {}, "printed": {}}

    def ask(self, *requests):
        pipe = self.cluster.pipe()
        answers = [pipe.ask({**request, "timeout_ms": 60_000}) for request in requests]
        pipe.close()
        for request, answer in zip(requests, answers):
            assert answer["ok"], (request, answer)
        return answers

    def append(self, group, stdin):
        run("append", *self.on, "--group", group, "-", stdin=stdin)

    def begin(self):
        """Groups 0 to 2: plain lines, producers, a log that was trimmed."""
        self.append(0, lines("plain", 1, 300))
        self.last = self.ask(*[{"op": "append", "group": 1, "data": f"producer {producer} sequence {sequence}",
                                "producer": producer, "sequence": sequence}
                               for sequence in range(1, 21) for producer in (11, 12)])[-2:]
        self.ask({"op": "append", "group": 1, "data_base64": "AP/+gIE="}, {"op": "append", "group": 1, "data": ""})
        self.append(2, lines("trimmed " + "abcdefghij" * 10, 1, 9000))
        run("trim", *self.on, "--group", 2, "--first", 8000)
        self.append(2, lines("behind the trim", 1, 10))
        self.write_with_epochs()

    def write_with_epochs(self):
        """Groups 4 to 6: writers that replace each other, a retention of its own, a deleted one."""
        def entry(producer, epoch, sequence, **more):
            return {"op": "append", "group": 4, "producer": producer, "epoch": epoch, "sequence": sequence,
                    "data": f"epoch {epoch} sequence {sequence}", **more}
        self.ask({"op": "epoch", "group": 4, "producer": 21, "epoch": 1, "first": 0}, entry(21, 1, 0),
                 entry(21, 1, 1, records=5, codec="none"),
                 {"op": "epoch", "group": 4, "producer": 21, "epoch": 7, "first": 100, "fence": True},
                 entry(21, 7, 100), entry(21, 7, 101, if_last="mine"))
        run("group", "set", 5, *self.on, "--retain-bytes", "512KiB")
        self.append(5, lines("retained " + "abcdefghij" * 10, 1, 9000))
        self.append(6, lines("deleted", 1, 10))
        run("group", "delete", 6, *self.on)
        self.description.update(deleted=[6], retained=[5])

    def answers(self):
        """Of producers: what they sent last is known, the next sequence follows, others do not."""
        def producer(number, sequence, **due):
            return [{"op": "append", "group": 1, "data": "next", "producer": number, "sequence": sequence}, due]
        old = {"op": "append", "group": 4, "data": "next", "producer": 21}
        return [producer(11, 20, ok=True, duplicate=True, index=self.last[0]["index"]),
                producer(12, 30, ok=False, code="sequence_gap", expected_sequence=21),
                producer(12, 21, ok=True),
                [{**old, "epoch": 1, "sequence": 6}, {"ok": False, "code": "fenced"}],
                [{**old, "epoch": 7, "sequence": 102}, {"ok": True}]]

    def keep(self, state, printed):
        """Notes what the groups print now. The nodes end after this."""
        for group in printed:
            for form in golden.FORMATS:
                path = golden.expected_path(self.cluster.directory, state, group, form)
                os.makedirs(os.path.dirname(path), exist_ok=True)
                with open(path, "wb") as file:
                    file.write(run("read", *self.on[:2], "--group", group, "--format", form))
        self.description["printed"][state] = list(printed)
        self.description["answers"][state] = self.answers()

    def copy(self, state):
        for number, node in self.cluster.nodes.items():
            shutil.copytree(node.directory, os.path.join(self.cluster.directory, state, f"n{number}"))

    def kill_under_load(self):
        """All nodes at once, while entries are on their way."""
        pipe, sent, acknowledged = self.cluster.pipe(), 0, []
        enough = threading.Event()

        def on_answer(answer):
            if answer.get("ok"):
                acknowledged.append(answer["index"])
                if len(acknowledged) == 500:
                    enough.set()

        while not enough.is_set() or sent % 1000 != 0:
            sent += 1
            pipe.submit({"op": "append", "group": self.load_group, "producer": 61, "sequence": sent,
                         "data": f"under load {sent:06d}"}, on_answer)
        for node in self.cluster.nodes.values():
            node.process.kill()
        for node in self.cluster.nodes.values():
            node.process.wait()
        self.description["load"] = {"group": self.load_group, "sent": sent, "acknowledged": len(acknowledged)}

    def tell(self):
        living = [group for group in range(self.groups) if group not in (6, self.load_group)]
        self.cluster.start()
        wait_until(lambda: all(self.cluster.leader(group) for group in range(self.groups)), "groups lead", 60)
        self.begin()
        self.cluster.wait_until_equal(living)
        self.keep("clean", living)
        for node in self.cluster.nodes.values():
            assert node.stop() == 0, node.log()
        self.copy("clean")
        self.cluster.start()
        self.append(0, lines("before the kill", 1, 300))
        self.cluster.wait_until_equal(living)
        self.keep("killed", living)
        self.kill_under_load()
        self.copy("killed")


def main(archive_path):
    with tempfile.TemporaryDirectory(dir=DATA_ROOT) as directory:
        story = Story(directory)
        try:
            story.tell()
        finally:
            story.cluster.close()
        with open(os.path.join(directory, "store.json"), "w") as file:
            json.dump(story.description, file, indent=1)
        with tarfile.open(archive_path, "w:xz", preset=9) as archive:
            for name in ("store.json", "expected", "clean", "killed"):
                archive.add(os.path.join(directory, name), name)


if __name__ == "__main__":
    main(sys.argv[2])
