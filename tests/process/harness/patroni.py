"""A PostgreSQL cluster that Patroni runs."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import urllib.error
import urllib.request
from collections.abc import Sequence
from typing import Any

from . import page, postgres
from .env import BINARY, Json, die_with_parent, free_port, must, seconds, wait_until

PAGE = "docs/postgres/start.md"
PROGRAM = os.environ.get("SLUICE_PATRONI", "patroni")
TTL_S = 20  # with the retry_timeout that fits; Patroni divides that among the hosts


def missing() -> str | None:
    """Why there is no Patroni to test with, or None."""
    if postgres.missing():
        return postgres.missing()
    if shutil.which(PROGRAM) is None:
        return "patroni is not installed (Debian: apt-get install patroni python3-etcd)"
    if not os.path.exists(BINARY + "-etcd"):
        return "sluice-etcd is not built"
    return None


def settings_of_page() -> str:
    """The settings that docs/postgres/start.md tells users of Patroni to add."""
    return must(re.search(r"```yaml\n(.*?)```", page.read(PAGE), re.DOTALL))[1]


class Member(postgres.Connection):
    """One Patroni with its server."""

    def __init__(self, cluster: PatroniCluster, name: str) -> None:
        self.cluster = cluster
        self.directory = os.path.join(cluster.directory, name)
        self.data = os.path.join(self.directory, "data")
        self.log_path = self.directory + ".log"
        self.name = name
        self.port = free_port()
        self.api_port = free_port()
        self.dbname = cluster.at([self])
        self.process: subprocess.Popen[bytes] | None = None
        self.receiver = None  # of the same machine

    def configure(self, settings: Any) -> None:
        """Two files, which Patroni merges: what every cluster has, and the settings for Sluice."""
        os.makedirs(self.directory)
        with open(os.path.join(self.directory, "1.yml"), "w") as file:
            json.dump(self._settings(), file)  # JSON is YAML
        with open(os.path.join(self.directory, "2.yml"), "w") as file:
            file.write(settings.replace("/srv/pg", self.data))
        if os.geteuid() == 0:
            shutil.chown(self.directory, postgres.USER)

    def _settings(self) -> Json:
        here = f"127.0.0.1:{self.port}"
        return {
            "scope": "orders",
            "name": self.name,
            "restapi": {"listen": f"127.0.0.1:{self.api_port}",
                        "connect_address": f"127.0.0.1:{self.api_port}"},
            "bootstrap": {
                "dcs": {"ttl": TTL_S, "loop_wait": 1, "retry_timeout": 9,
                        "postgresql": {"use_pg_rewind": True, "use_slots": True}},
                "initdb": [{"encoding": "UTF8"}, "data-checksums", "no-sync", {"auth": "trust"}],
                "pg_hba": ["host all all 127.0.0.1/32 trust",
                           "host replication all 127.0.0.1/32 trust"],
            },
            "postgresql": {
                "listen": here,
                "connect_address": here,
                "data_dir": self.data,
                "bin_dir": postgres.PROGRAMS,
                "pgpass": os.path.join(self.directory, "pgpass"),
                "authentication": {"superuser": {"username": postgres.USER, "password": "s"},
                                   "replication": {"username": "replicator", "password": "r"}},
                "basebackup": [{"checkpoint": "fast"}, "no-sync"],
                "parameters": {"unix_socket_directories": self.directory, "fsync": "off"},
            },
        }

    def start(self) -> None:
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                postgres.as_user(PROGRAM, self.directory), cwd=self.directory,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)

    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def kill(self) -> None:
        """As a machine ends: Patroni and the server at once."""
        if self.running():
            postgres.kill_tree(must(self.process).pid)
            must(self.process).wait(seconds(20))
        postgres.kill_server(self.data)

    def lose(self) -> None:
        """The machine and its disk are gone."""
        self.kill()
        shutil.rmtree(self.data, ignore_errors=True)

    def log(self) -> str:
        if not os.path.exists(self.log_path):
            return ""
        with open(self.log_path, errors="replace") as log:
            return log.read()[-6000:]


class PatroniCluster(postgres.Connection):
    """`dbname` leads to the member that takes writes."""

    def __init__(self, directory: str, settings: Any, names: Sequence[str] = ("a", "b", "c")) -> None:
        self.directory = self.data = directory
        self.members = [Member(self, name) for name in names]
        for member in self.members:
            member.configure(settings)
        self.dbname = self.at(self.members) + " target_session_attrs=read-write"

    @staticmethod
    def at(members: Sequence[Member]) -> str:
        return (f"host={','.join('127.0.0.1' for _ in members)} "
                f"port={','.join(str(member.port) for member in members)} "
                f"user={postgres.USER} dbname=postgres connect_timeout=2")

    def start(self) -> PatroniCluster:
        for member in self.members:
            member.start()
        return self

    def leader(self) -> Member | None:
        """The member that takes writes now, None without one."""
        port = self.run("show port", check=False).stdout.strip()
        return next((member for member in self.members if str(member.port) == port), None)

    def wait_for_leader(self, timeout_s: float = 90) -> Member:
        return wait_until(self.leader, "a member takes writes", timeout_s, 0.2)

    def switch_over(self) -> None:
        """The leader becomes a standby, and keeps its disk."""
        leader = self.wait_for_leader()
        request = urllib.request.Request(f"http://127.0.0.1:{leader.api_port}/switchover",
                                         json.dumps({"leader": leader.name}).encode(),
                                         {"Content-Type": "application/json"})

        def accepted() -> bool:
            try:
                with urllib.request.urlopen(request, timeout=seconds(60)) as answer:
                    return answer.read() is not None
            except urllib.error.HTTPError as error:
                if error.code != 412:
                    raise
                return False  # Patroni has not seen yet that a standby is ready
        wait_until(accepted, "Patroni lets another member lead", 90, 1)

    def edit_config(self, change: Json) -> None:
        """As `patronictl edit-config` does."""
        request = urllib.request.Request(f"http://127.0.0.1:{self.wait_for_leader().api_port}/config",
                                         json.dumps(change).encode(), method="PATCH")
        urllib.request.urlopen(request, timeout=seconds(60)).close()

    def wait_for_standbys(self, count: int) -> None:
        names = ", ".join(f"'{member.name}'" for member in self.members)  # pg_basebackup streams, too
        wait_until(lambda: self.value("select count(*) from pg_stat_replication where state = "
                                      f"'streaming' and application_name in ({names})") == str(count),
                   f"{count} standbys stream", 90, 0.2)

    def log(self) -> str:
        return "\n".join(f"--- {member.name}\n{member.log()}" for member in self.members)

    def close(self) -> None:
        for member in self.members:
            member.kill()
