"""A PostgreSQL server, and clients that note each commit that returned."""

from __future__ import annotations

import glob
import os
import pwd
import shutil
import subprocess
import tempfile
import threading
import time
from typing import Any

from .env import BINARY, die_with_parent, must, seconds, wait_until

PROGRAMS = os.environ.get("SLUICE_POSTGRES_BIN") or next(
    iter(sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True)), None)
USER = "postgres"  # PostgreSQL refuses to run as root

SETTINGS = {
    "listen_addresses": "",
    "max_slot_wal_keep_size": "1GB",
    "fsync": "off",  # no machine fails here, only processes
    "log_checkpoints": "off",
}


def missing() -> str | None:
    """Why there is no server to test with, or None."""
    if PROGRAMS is None:
        return "PostgreSQL is not installed (tools/install-deps test)"
    if not os.path.exists(BINARY + "-postgres"):
        return "sluice-postgres was not built: libpq-dev is missing (tools/install-deps test)"
    if os.geteuid() == 0 and USER not in (user.pw_name for user in pwd.getpwall()):
        return f"there is no user {USER} to run PostgreSQL"
    return None


def as_user(*arguments: str) -> list[str]:
    return ["runuser", "-u", USER, "--", *arguments] if os.geteuid() == 0 else list(arguments)


def program(name: str) -> str:
    return os.path.join(must(PROGRAMS), name)


def make_directory() -> str:
    """Below /tmp: the path of a Unix socket has 107 characters at most, and USER must get there."""
    path = tempfile.mkdtemp(prefix="sluice-pg-", dir="/tmp")
    if os.geteuid() == 0:
        shutil.chown(path, USER)
    return path


def kill_tree(pid: int) -> None:
    """kill -9 of a process and its children."""
    children = subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, text=True)
    for each in [pid, *map(int, children.stdout.split())]:
        try:
            os.kill(each, 9)
        except ProcessLookupError:
            pass


def kill_server(data: str) -> None:
    """As a machine ends: all its processes at once."""
    try:
        with open(os.path.join(data, "postmaster.pid")) as file:
            postmaster = int(file.readline())
    except FileNotFoundError:
        return
    kill_tree(postmaster)


class Connection:
    """Where psql finds a server that takes commands."""
    dbname = ""

    def log(self) -> str:
        return ""

    def run(self, *commands: str, check: bool = True, timeout_s: float = 30) -> subprocess.CompletedProcess[str]:
        arguments = [program("psql"), "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-d", self.dbname]
        for command in commands:
            arguments += ["-c", command]
        done = subprocess.run(arguments, capture_output=True, text=True, timeout=seconds(timeout_s))
        assert not check or done.returncode == 0, f"{commands}: {done.stderr}\n{self.log()}"
        return done

    def begin(self, command: str) -> subprocess.Popen[bytes]:
        """Runs a command that may wait. Its exit status says whether it succeeded."""
        return subprocess.Popen([program("psql"), "-X", "-q", "-v", "ON_ERROR_STOP=1", "-d", self.dbname,
                                 "-c", command], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                preexec_fn=die_with_parent)

    def value(self, command: str) -> str:
        return self.run(command).stdout.strip()


class Postgres(Connection):
    """A server in `directory`/`name`, with a Unix socket in `directory`."""
    _ports = iter(range(6001, 7000))

    def __init__(self, directory: str, name: str) -> None:
        self.data = os.path.join(directory, name)
        self.log_path = self.data + ".log"
        self.sockets = directory
        self.port = next(self._ports)
        self.dbname = f"host={directory} port={self.port} user={USER} dbname=postgres"
        self.process: subprocess.Popen[bytes] | None = None

    def init(self, **settings: Any) -> Postgres:
        subprocess.run(as_user(program("initdb"), "-D", self.data, "-A", "trust", "-U", USER, "-N"),
                       check=True, capture_output=True)
        with open(os.path.join(self.data, "postgresql.conf"), "a") as conf:
            for name, value in {**SETTINGS, **settings}.items():
                conf.write(f"{name} = '{value}'\n")
        return self

    def spawn(self, *options: str) -> Postgres:
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                as_user(program("postgres"), "-D", self.data, "-k", self.sockets,
                        "-p", str(self.port), *options),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        return self

    def start(self, *options: str) -> Postgres:
        self.spawn(*options)
        wait_until(self.serves, f"{self.data} serves\n{self.log()}", 60)
        return self

    def serves(self) -> bool:
        """It takes commands that write: a recovery has ended."""
        if must(self.process).poll() is not None:
            raise AssertionError(f"{self.data} ended\n{self.log()}")
        done = self.run("select pg_is_in_recovery()", check=False)
        return done.stdout.strip() == "f"

    def log(self) -> str:
        if not os.path.exists(self.log_path):
            return ""
        with open(self.log_path, errors="replace") as log:
            return log.read()[-5000:]

    def tool(self, name: str, *arguments: str) -> str:
        """Runs one of PostgreSQL's programs on this server. Returns what it prints."""
        done = subprocess.run([program(name), "-h", self.sockets, "-p", str(self.port), "-U", USER, *arguments],
                              capture_output=True, text=True, timeout=seconds(120))
        assert done.returncode == 0, f"{name}: {done.stdout[-2000:]}{done.stderr[-2000:]}\n{self.log()}"
        return done.stdout

    def run_file(self, path: str) -> None:
        self.tool("psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", path, "postgres")

    def dump(self) -> list[str]:
        """All databases as commands, line by line."""
        lines = self.tool("pg_dumpall").splitlines()
        # Each dump has a random key of its own.
        return [line for line in lines if not line.startswith(("\\restrict", "\\unrestrict"))]

    def check_files(self) -> None:
        """Reads all tables and indexes."""
        self.tool("pg_amcheck", "--all", "--install-missing", "--heapallindexed")

    def kill(self) -> None:
        kill_server(self.data)
        must(self.process).wait()

    def stop(self) -> None:
        subprocess.run(as_user(program("pg_ctl"), "-D", self.data, "-m", "fast", "-w", "stop"),
                       check=True, capture_output=True, timeout=seconds(60))
        must(self.process).wait()

    def close(self) -> None:
        if self.process is not None and self.process.poll() is None:
            self.kill()


class Writer(threading.Thread):
    """Commits one row after the other, and notes each number whose COMMIT returned."""

    def __init__(self, number: int) -> None:
        super().__init__(daemon=True)
        self.number = number
        self.acknowledged: list[Any] = []
        self.next = 0
        self.server: Postgres | None = None
        self.stopping = False
        self._psql: subprocess.Popen[str] | None = None

    def run(self) -> None:
        while not self.stopping:
            server = self.server
            if server is None:
                time.sleep(0.02)
                continue
            self._psql = subprocess.Popen(
                [program("psql"), "-X", "-q", "-A", "-t", "-d", server.dbname],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
            self._commit_rows(self._psql)
            self._psql.kill()
            self._psql.communicate()

    def _commit_rows(self, psql: subprocess.Popen[str]) -> None:
        try:
            while not self.stopping and self.server is not None:
                self.next += 1
                must(psql.stdin).write(f"insert into rows values ({self.number}, {self.next}, "
                                       f"repeat('x', {self.next % 7 * 300})) returning number;\n")
                must(psql.stdin).flush()
                if must(psql.stdout).readline().strip() != str(self.next):
                    return
                self.acknowledged.append(self.next)
        except OSError:
            return

    def leave(self) -> None:
        """Commits that wait for the server now are not acknowledged."""
        self.server = None
        if self._psql is not None:
            self._psql.kill()
