"""The base of tests with PostgreSQL: a cluster with a group for the log and one for backups."""

from __future__ import annotations

import os
import shutil
import subprocess
import unittest
from collections.abc import Sequence
from typing import Any

from . import postgres
from .case import ProcessTest
from .cluster import Cluster
from .env import BINARY, die_with_parent, must, seconds, wait_until
from .postgres import Postgres, Writer

WRITERS = 4


@unittest.skipIf(postgres.missing(), postgres.missing() or "")
class PostgresCase(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.place = postgres.make_directory()
        self.addCleanup(shutil.rmtree, self.place, ignore_errors=True)
        # PostgreSQL's user may have no access to the folder of the build.
        self.binary = shutil.copy(BINARY, self.place)
        shutil.copy(BINARY + "-postgres", self.place)
        self.servers: list[Postgres] = []
        self.receivers: list[subprocess.Popen[bytes]] = []
        self.writers: list[Writer] = []
        self.addCleanup(self._end_all)
        self.log = self.start_log()
        self.log.wait_for_leader(0)

    def start_log(self) -> Cluster:
        return self.cluster(groups=2)

    def _end_all(self) -> None:
        for writer in self.writers:
            writer.stopping = True
            writer.leave()
        for receiver in self.receivers:
            if receiver.poll() is None:
                receiver.kill()
                receiver.wait()
        for server in self.servers:
            server.close()
            self.reports.append(f"=== {server.data}\n{server.log()}")
        path = os.path.join(self.place, "receive.log")
        if os.path.exists(path):
            with open(path, errors="replace") as log:
                self.reports.append(f"=== receivers\n{log.read()[-5000:]}")

    # --- building blocks -----------------------------------------------------------------------

    def where(self) -> list[str]:
        return ["--cluster", ",".join(self.log.addresses()), "--cluster-id", self.log.name]

    def command(self, name: str, *arguments: object, check: int = 0, as_postgres: bool = False, timeout_s: float = 60,
                env: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        line = [self.binary, "postgres", name, *self.where(), *map(str, arguments)]
        if as_postgres:
            line = postgres.as_user(*line)
        path = must(postgres.PROGRAMS) + os.pathsep + os.environ["PATH"]  # restore runs some of them
        done = subprocess.run(line, capture_output=True, text=True, timeout=seconds(timeout_s),
                              cwd=self.place, env={**os.environ, "PATH": path, **(env or {})})
        if check is not None:
            self.assertEqual(done.returncode, check, f"{name}: {done.stdout}{done.stderr}")
        return done

    def server(self, name: str, **settings: Any) -> Postgres:
        server = Postgres(self.place, name)
        self.servers.append(server)
        return server.init(**settings).start()

    def receive(self, server: Postgres, *options: str) -> subprocess.Popen[bytes]:
        with open(os.path.join(self.place, "receive.log"), "ab") as log:
            receiver = subprocess.Popen(
                [self.binary, "postgres", "receive", *self.where(), "--dbname", server.dbname, *options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.receivers.append(receiver)
        return receiver

    def wait_for_sync(self, server: Postgres) -> None:
        wait_until(lambda: server.value("select count(*) from pg_stat_replication where "
                                        "sync_state in ('sync', 'quorum')") == "1",
                   "the receiver is a synchronous standby", 30)

    def protect(self, server: Postgres) -> subprocess.Popen[bytes]:
        """A receiver, commits that wait for it, and a table."""
        receiver = self.receive(server)
        wait_until(lambda: server.value("select count(*) from pg_stat_replication") == "1",
                   "the receiver streams", 30)
        server.run("alter system set synchronous_standby_names = 'sluice'", "select pg_reload_conf()")
        self.wait_for_sync(server)
        server.run("create table rows (writer int, number int, padding text)")
        return receiver

    def wait_for_exit(self, receiver: subprocess.Popen[bytes], status: int) -> None:
        self.assertEqual(receiver.wait(seconds(30)), status)

    def check_says(self, server: Postgres, status: int, text: str) -> None:
        self.assertIn(text, self.command("check", "--dbname", server.dbname, check=status).stdout)

    def restore(self, name: str, *options: str, start: Sequence[str] = ()) -> Postgres:
        """A new server from the log."""
        server = Postgres(self.place, name)
        self.servers.append(server)
        self.command("restore", *options, server.data, as_postgres=True)
        return server.start(*start)

    def standby(self, server: Postgres, name: str = "standby") -> Postgres:
        """A hot standby that takes what it lacks from the log."""
        standby = Postgres(self.place, name)
        self.servers.append(standby)
        subprocess.run(postgres.as_user(postgres.program("pg_basebackup"), "-D", standby.data,
                                        "-d", server.dbname, "-R", "-X", "stream"), check=True)
        with open(os.path.join(standby.data, "postgresql.auto.conf"), "a") as conf:
            conf.write("restore_command = '" + " ".join([self.binary, "postgres", "wal-get",
                                                         *self.where()])
                       + " %f %p'\nsynchronous_standby_names = ''\n")
        standby.spawn()
        wait_until(lambda: standby.run("select 1", check=False).returncode == 0, "a hot standby", 60)
        return standby

    def assert_commit_waits(self, server: Postgres) -> subprocess.Popen[bytes]:
        """For a server that no receiver serves."""
        commit = server.begin("create table unconfirmed ()")
        self.addCleanup(commit.wait)
        self.addCleanup(commit.kill)
        wait_until(lambda: commit.poll() is not None or server.value(
            "select count(*) from pg_stat_activity where wait_event = 'SyncRep'") == "1", "the commit waits", 60)
        self.assertIsNone(commit.poll(), "the commit did not wait for Sluice")
        return commit

    def write(self, server: Postgres) -> None:
        self.writers = [Writer(number) for number in range(WRITERS)]
        for writer in self.writers:
            writer.server = server
            writer.start()

    def wait_for_commits(self, count: int = 20) -> None:
        goals = [len(writer.acknowledged) + count for writer in self.writers]
        wait_until(lambda: all(len(writer.acknowledged) >= goal
                               for writer, goal in zip(self.writers, goals)),
                   f"{count} more commits of each writer return", 60)

    def assert_nothing_missing(self, server: Postgres) -> None:
        for writer in self.writers:
            acknowledged = set(writer.acknowledged)
            there = {int(line) for line in server.run(
                f"select number from rows where writer = {writer.number}").stdout.split()}
            self.assertEqual(acknowledged - there, set(), f"lost in {server.data}")
