"""The two stores of keys, etcd's API and Redis: the options of their nodes, and a client for each."""

import json
import shutil
import subprocess
import sys
from base64 import b64decode
from typing import Any

from harness.copies import ROOT
from harness.env import BINARY, free_port, seconds
from harness.node import Node

from .deployment import Site

sys.path.append(str(ROOT / "tests/redis"))
from resp import Connection, Refusal  # noqa: E402

SNAPSHOT_EVERY = "8KiB"


class Unavailable(Exception):
    """The node gave no answer. A write may still take effect."""


def is_installed(store: str) -> bool:
    """The program is built with the store, and its client or server is there."""
    peer = shutil.which("etcdctl" if store == "etcd" else "redis-server")
    return peer is not None and subprocess.run([BINARY, store, "--help"], capture_output=True).returncode == 0


class Etcd:
    """The client is etcdctl, with certificates. Writers and readers are different users."""

    def __init__(self, site: Site) -> None:
        self.tls = site.tls
        self.revisions: set[int] = set()  # all that an answer had

    def options(self, group: int) -> dict[str, Any]:
        return {"group": group, "listen-client-urls": f"https://127.0.0.1:{free_port()}", "snapshot-every": SNAPSHOT_EVERY}

    def _call(self, node: Node, user: str, *words: str) -> dict[str, Any]:
        own = self.tls / f"user-{user}"
        done = subprocess.run(["etcdctl", f"--endpoints={node.options['listen-client-urls']}", f"--cacert={own}/ca.crt",
                               f"--cert={own}/tls.crt", f"--key={own}/tls.key", "--write-out=json", *words],
                              capture_output=True, text=True, timeout=seconds(60))
        if done.returncode != 0:
            raise Unavailable(done.stderr)
        answer = json.loads(done.stdout)
        self.revisions.add(answer["header"]["revision"])
        return answer

    def put(self, node: Node, key: str, value: str) -> None:
        self._call(node, "shop", "put", key, value)

    def read(self, node: Node) -> dict[str, str]:
        pairs = self._call(node, "keeper", "get", "", "--prefix").get("kvs", [])
        return {b64decode(pair["key"]).decode(): b64decode(pair["value"]).decode() for pair in pairs}

    def check_follows(self, old: "Etcd", may_be_new: bool) -> None:
        first, seen = min(self.revisions), max(old.revisions)
        assert first > seen or (may_be_new and first == 1), f"the restored store has revision {first}, and clients saw {seen}"


class Redis:
    def __init__(self, site: Site) -> None:
        """Its port is on loopback, so it needs no password."""

    def options(self, group: int) -> dict[str, Any]:
        return {"redis-group": group, "redis-listen": f"127.0.0.1:{free_port()}", "redis-snapshot-every": SNAPSHOT_EVERY,
                "redis-keep-bytes": "2KiB"}

    def _call(self, node: Node, *words: Any) -> Any:
        try:
            with Connection(int(node.options["redis-listen"].split(":")[1])) as connection:
                return connection.ask(*words)
        except OSError as error:
            raise Unavailable(str(error)) from None
        except Refusal as error:
            assert str(error).startswith("MASTERDOWN"), error
            raise Unavailable(str(error)) from None

    def put(self, node: Node, key: str, value: str) -> None:
        assert self._call(node, "HSET", "keys", key, value) == 1, f"{key} was there before its write"

    def read(self, node: Node) -> dict[str, str]:
        words = self._call(node, "HGETALL", "keys")
        return dict(zip(words[::2], words[1::2]))

    def check_follows(self, old: "Redis", may_be_new: bool) -> None:
        """Its clients see no positions."""


CLIENTS = {"etcd": Etcd, "redis": Redis}
