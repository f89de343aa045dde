"""Connections of `sluice postgres`: to servers that are gone, frozen, or not supported."""

import os
import re
import shutil
import signal
import socket
import subprocess
import time
import unittest

from harness import postgres
from harness.env import free_port, seconds, wait_until
from harness.odd_server import OddServer
from harness.postgres_case import PostgresCase

FAILED = 1


class ConnectionTest(PostgresCase):
    def tcp_server(self):
        server = postgres.Postgres(self.place, "server")
        self.servers.append(server)
        server.port = free_port()  # no other test has it
        server.dbname = f"host={self.place} port={server.port} user={postgres.USER} dbname=postgres"
        server.tcp = f"host=127.0.0.1 port={server.port} user={postgres.USER} dbname=postgres"
        return server.init(listen_addresses="127.0.0.1").start()

    def test_a_frozen_receiver_is_replaced_soon(self):
        server = self.server("server")
        frozen = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        waiting = self.receive(server)
        wait_until(lambda: "another receiver is connected" in self.said(), "the second one waits", 30)
        frozen.send_signal(signal.SIGSTOP)
        begin = time.monotonic()
        server.run("insert into rows values (0, 1, '')", timeout_s=40)
        self.assertLess(time.monotonic() - begin, seconds(25))  # of wal_sender_timeout, a minute
        frozen.send_signal(signal.SIGCONT)
        self.assertIsNone(waiting.poll())
        time.sleep(1)
        self.assertIsNone(frozen.poll())
        server.run("insert into rows values (0, 2, '')")

    def said(self):
        with open(os.path.join(self.place, "receive.log")) as log:
            return log.read()

    def test_the_users_connect_timeout_holds(self):
        server = self.tcp_server()
        gone = socket.create_server(("127.0.0.1", 0), backlog=0)
        port = gone.getsockname()[1]
        full = []  # connections that nobody accepts: further ones get no answer, as of a machine that is gone
        for _ in range(4):
            full.append(socket.socket())
            full[-1].setblocking(False)
            full[-1].connect_ex(("127.0.0.1", port))
        dbname = f"host=127.0.0.1,127.0.0.1 port={port},{server.port} user={postgres.USER} dbname=postgres"
        for more, env in ((" connect_timeout=2", {}), ("", {"PGCONNECT_TIMEOUT": "2"})):
            begin = time.monotonic()
            self.command("check", "--dbname", dbname + more, check=FAILED, env=env)
            self.assertLess(time.monotonic() - begin, 8)
        for each in [gone, *full]:
            each.close()

    @unittest.skipIf(shutil.which("ss") is None, "ss is not installed (iproute2)")
    def test_a_server_that_vanished_is_noticed(self):
        server = self.tcp_server()
        self.receive(server)
        wait_until(lambda: server.value("select count(*) from pg_stat_replication") == "1", "it streams", 30)
        backup = subprocess.Popen([self.binary, "postgres", "backup", *self.where(), "--dbname", server.tcp])
        try:
            def timers():
                return subprocess.run(["ss", "-Htnop", "dst", f"127.0.0.1:{server.port}"], capture_output=True,
                                      text=True).stdout
            # The kernel asks an idle server after 10 s, not after two hours.
            wait_until(lambda: "timer:(keepalive,9" in timers() or "timer:(keepalive,10" in timers(),
                       "a connection with a short keepalive", 30, 0.01)
        finally:
            backup.wait()

    @unittest.skipIf(shutil.which("ss") is None, "ss is not installed (iproute2)")
    def test_a_service_file_keeps_its_options_and_gets_keepalives(self):
        server = self.tcp_server()
        services = os.path.join(self.place, "services")
        with open(services, "w") as file:
            file.write("\n".join(["[orders]", *server.tcp.split(), "options=-c log_replication_commands=on\n"]))
        os.environ["PGSERVICEFILE"] = services
        self.addCleanup(os.environ.pop, "PGSERVICEFILE")
        service = postgres.Connection()
        service.dbname = "service=orders"
        self.receive(service)
        wait_until(lambda: "START_REPLICATION" in server.log(), "the server logs the commands")
        sockets = ["ss", "-Htno", "dst", f"127.0.0.1:{server.port}"]
        wait_until(lambda: re.search(r"keepalive,[\d.]+(sec|ms)", subprocess.check_output(sockets, text=True)),
                   "a keepalive within seconds")

    def test_a_password_for_the_database_replication(self):
        server = self.tcp_server()
        server.run("set password_encryption = 'scram-sha-256'",
                   "create role repl replication login password 'pw'")
        with open(os.path.join(server.data, "pg_hba.conf"), "w") as hba:
            hba.write("local all all trust\nlocal replication all trust\n"
                      "host replication repl 127.0.0.1/32 scram-sha-256\n")
        server.run("select pg_reload_conf()", "create role x")
        passwords = os.path.join(self.place, "pgpass")
        with open(passwords, "w") as file:
            file.write(f"127.0.0.1:{server.port}:replication:repl:pw\n")
        os.chmod(passwords, 0o600)
        os.environ["PGPASSFILE"] = passwords
        self.addCleanup(os.environ.pop, "PGPASSFILE")
        server.dbname, local = f"host=127.0.0.1 port={server.port} user=repl dbname=postgres", server.dbname
        self.receive(server)
        server.dbname = local
        wait_until(lambda: server.value("select usename from pg_stat_replication") == "repl", "it streams", 30)

    def test_servers_that_are_not_supported_are_named(self):
        for version, values, name, text in (
                ("14.5", {}, "receive", "the server is PostgreSQL 14.5"),
                ("9.6.24", {}, "backup", "the server is PostgreSQL 9.6.24"),
                ("13.2", {}, "check", "the server is PostgreSQL 13.2"),
                ("17.1", {"in_hot_standby": "off", "wal_block_size": "32768"}, "receive",
                 "WAL pages of 32768 bytes")):
            with self.subTest(version=version):
                server = OddServer(version, **values)
                self.addCleanup(server.close)
                done = self.command(name, "--dbname", server.dbname, check=FAILED)
                self.assertIn(text, done.stderr)


if __name__ == "__main__":
    unittest.main()
