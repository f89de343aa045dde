"""The base of tests with certificates and users."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

from .case import ProcessTest
from .cluster import Cluster
from .env import seconds, wait_until


class SecureCase(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.tls = Path(self.directory, "tls")
        self.sluice("tls", "init", "--dir", self.tls, check=0)
        self.operator = str(self.tls / "user-operator")

    def secure_cluster(self, size: int = 1, **options: Any) -> Cluster:
        cluster = self.cluster(size, start=False, **options)
        for node in cluster.nodes.values():
            node.options["tls-dir"] = self.tls / f"node-{node.id}"
        cluster.start()
        cluster._control = cluster.pipe("--tls-dir", self.operator)
        cluster.wait_for_leader()
        return cluster

    def run_as(self, tls_dir: str | Path | None, *arguments: Any, check: int | None = 0,
               stdin: bytes = b"") -> str:
        """A command to the newest cluster: its output, then its errors."""
        cluster = self.clusters[-1]
        login = ["--tls-dir", tls_dir] if tls_dir else []
        patience = [] if "--timeout-ms" in arguments else ["--timeout-ms", int(seconds(20_000))]
        done = self.sluice(*arguments, *login, *patience, "--cluster", ",".join(cluster.addresses()),
                           "--cluster-id", cluster.name, check=check, stdin=stdin)
        return (done.stdout + done.stderr).decode()

    def admin(self, *arguments: Any, check: int | None = 0) -> str:
        return self.run_as(self.operator, *arguments, check=check)

    def users(self) -> list[str]:
        return [user["name"] for user in json.loads(self.admin("user", "list", "--json"))["users"]]

    def certificate(self, name: str) -> str:
        self.sluice("tls", "user", name, "--dir", self.tls, check=0)
        return str(self.tls / f"user-{name}")

    def password_file(self, password: str) -> str:
        path = Path(self.directory, f"password-{len(os.listdir(self.directory))}")
        path.write_text(password + "\n")
        return str(path)

    def openssl(self, *arguments: Any, check: bool = True) -> str:
        done = subprocess.run(["openssl", *map(str, arguments)], input="", capture_output=True, text=True,
                              timeout=seconds(30), check=False)
        self.assertEqual(done.returncode == 0, check, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def audit(self, **wanted: Any) -> list[dict[str, Any]]:
        """The lines of all nodes that have these values."""
        lines: list[Any] = []
        for node in self.clusters[-1].nodes.values():
            lines += map(json.loads, Path(node.directory, "audit.log").read_text().split("\n")[:-1])
        return [line for line in lines if wanted.items() <= line.items()]

    def wait_for_audit(self, **wanted: Any) -> dict[str, Any]:
        return wait_until(lambda: self.audit(**wanted), f"an audit log has {wanted}")[0]
