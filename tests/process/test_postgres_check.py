"""`check` says "protected" only if no commit returns without Sluice. The server itself is the judge."""

import os
import shutil
import subprocess
import time
import unittest

from harness import postgres
from harness.env import die_with_parent, seconds, wait_until
from harness.postgres_case import PostgresCase

FAILED = 1

# Values of synchronous_standby_names, while a standby named "other" is connected.
NAMES = ("", "sluice", '"Sluice"', "SLUICE", "sluice, other", "other, sluice", "*", "sluice, *",
         "FIRST 1 (sluice, other)", "first 2 (other, sluice)", "1 (sluice, other)", "2 (sluice, other)",
         "ANY 1 (sluice, other)", "ANY 2 (sluice, other)", "any 1 (*)", "other")
# All that PostgreSQL accepts for synchronous_commit, and what a commit does then.
COMMIT = {"on": True, "off": False, "local": False, "remote_write": True, "remote_apply": True, "true": True,
          "false": False, "yes": True, "no": False, "1": True, "0": False, "OFF": False, "Local": False}


class WaysAroundTest(PostgresCase):
    def set_names(self, server, names):
        server.run(f"alter system set synchronous_standby_names = '{names}'", "select pg_reload_conf()")
        wait_until(lambda: server.value("show synchronous_standby_names") == names, "the reload")

    def returns(self, server, *settings):
        """A commit returns while no receiver is connected."""
        waiting = server.begin("; ".join([*settings, "insert into rows values (0, 1, '')"]))
        in_vain = 0  # looks at which it waited, and the other standby had it already
        while waiting.poll() is None and in_vain < 2:
            in_vain += server.value(
                "select count(*) from pg_stat_activity where wait_event = 'SyncRep' and coalesce((select "
                "bool_and(flush_lsn >= pg_current_wal_insert_lsn()) from pg_stat_replication), true)") == "1"
        if waiting.poll() is not None:
            return True
        server.run("select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'")
        waiting.wait(seconds(20))
        return False

    def other_standby(self, server):
        folder = os.path.join(self.place, "other_wal")
        os.mkdir(folder)
        standby = subprocess.Popen(
            [postgres.program("pg_receivewal"), "-D", folder, "--synchronous", "-d",
             server.dbname + " application_name=other"], stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.receivers.append(standby)
        wait_until(lambda: server.value("select count(*) from pg_stat_replication where flush_lsn is not null "
                                        "and application_name = 'other'") == "1", "another standby", 30)

    def test_each_form_of_synchronous_standby_names(self):
        server = self.server("server")
        server.run("create table rows (writer int, number int, padding text)")
        self.other_standby(server)
        returned = {}
        for names in NAMES:
            self.set_names(server, names)
            returned[names] = self.returns(server)
        self.set_names(server, "")
        self.receive(server)
        wait_until(lambda: server.value("select count(*) from pg_stat_replication where state = 'streaming'")
                   == "2", "the receiver streams", 30)
        self.command("backup", "--dbname", server.dbname)
        for names in NAMES:
            with self.subTest(names=names):
                self.set_names(server, names)
                # If the server needs both, it may need a moment to see them.
                time.sleep(0.2)
                self.check_says(server, int(returned[names]), "lets a commit" if returned[names] else "protected")

    def test_each_spelling_and_place_of_synchronous_commit(self):
        server = self.server("server")
        server.run("create table rows (writer int, number int, padding text)", "create role app login superuser",
                   "create database shop")
        self.set_names(server, "sluice")
        returned = {value: self.returns(server, f"set synchronous_commit = '{value}'") for value in COMMIT}
        self.assertEqual({value: not kept for value, kept in COMMIT.items()}, returned)
        self.receive(server)
        self.wait_for_sync(server)
        self.command("backup", "--dbname", server.dbname)
        for value, is_safe in COMMIT.items():
            with self.subTest(value=value):
                server.run(f"alter role app set synchronous_commit = '{value}'")
                self.check_says(server, int(not is_safe),
                                "protected" if is_safe else "role app has synchronous_commit = ")
        server.run("alter role app reset all")
        for place in ("database shop", "role app in database shop", "role all"):
            with self.subTest(place=place):
                server.run(f"alter {place} set synchronous_commit = no")
                self.check_says(server, 1, "synchronous_commit = off")
                server.run(f"alter {place} reset synchronous_commit")
        self.check_says(server, 0, "protected")

    def test_a_setting_that_patroni_can_remove_is_no_protection(self):
        server = self.server("server")
        self.receive(server)
        conf = os.path.join(server.data, "postgresql.conf")
        with open(conf, "a") as file:
            file.write("synchronous_standby_names = 'sluice'\n")
        server.run("select pg_reload_conf()")
        self.wait_for_sync(server)
        server.run("create table x ()")
        self.command("backup", "--dbname", server.dbname)
        self.check_says(server, 0, "protected")
        # Patroni arranges the files in this way.
        shutil.copyfile(conf, os.path.join(server.data, "postgresql.base.conf"))
        with open(conf, "w") as file:
            file.write("include 'postgresql.base.conf'\nsynchronous_standby_names = 'sluice'\n")
        server.run("select pg_reload_conf()")
        wait_until(lambda: server.value("select count(*) from pg_settings where sourcefile like '%base.conf'") != "0", "the reload")
        self.check_says(server, 1, "comes from Patroni's configuration")
        self.set_names(server, "sluice")
        wait_until(lambda: "auto" in server.value("select sourcefile from pg_settings where name = 'synchronous_standby_names'"), "the reload")
        self.check_says(server, 0, "protected")

    def test_the_servers_own_settings_with_and_without_a_reload(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.run("alter system set synchronous_commit = 'FALSE'")
        self.check_says(server, 1, "after the next reload the server has synchronous_commit = off")
        server.run("select pg_reload_conf()")
        wait_until(lambda: server.value("show synchronous_commit") == "off", "the reload")
        self.check_says(server, 1, "the server has synchronous_commit = off")
        # The role that looks has a setting of its own, which hides the server's.
        server.run("alter role postgres set synchronous_commit = on")
        self.check_says(server, 1, "the server has synchronous_commit = off")
        server.run("alter system reset synchronous_commit", "select pg_reload_conf()")
        server.run("alter system set synchronous_standby_names = ''")
        self.check_says(server, 1, "after the next reload synchronous_standby_names = ''")
        server.run("alter system set synchronous_standby_names = 'sluice'")
        self.check_says(server, 0, "protected")

    def test_a_receiver_of_another_log_protects_nothing(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        other = self.server("other")
        self.check_says(server, 0, "protected")
        receiver = self.receivers[-1]
        receiver.terminate()
        receiver.wait()
        # A program that calls itself sluice, on its slot, has taken the place.
        folder = os.path.join(self.place, "wal")
        os.mkdir(folder)
        impostor = subprocess.Popen(
            [postgres.program("pg_receivewal"), "-D", folder, "--synchronous", "--slot", "sluice", "-d",
             server.dbname + " application_name=sluice"], stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.receivers.append(impostor)
        self.wait_for_sync(server)
        server.run("insert into rows values (0, 1, '')")
        self.check_says(server, 1, "another group or cluster")
        self.check_says(other, 1, "the log of another database")

    def test_a_role_that_is_no_superuser(self):
        server = self.server("server")
        self.protect(server)
        server.run("create role keeper login replication in role pg_read_all_settings")
        dbname = server.dbname + " user=keeper"
        self.command("backup", "--dbname", dbname)
        self.assertIn("grant pg_monitor", self.command("check", "--dbname", dbname, check=FAILED).stdout)
        server.run("grant pg_monitor to keeper")
        self.assertIn("are not checked", self.command("check", "--dbname", dbname).stderr)
        server.run("grant execute on function pg_show_all_file_settings() to keeper")
        self.assertNotIn("are not checked", self.command("check", "--dbname", dbname).stderr)

    def test_a_subscription_has_a_setting_of_its_own(self):
        server = self.server("server")
        self.protect(server)
        server.run(f"create subscription feed connection 'host={self.place}/nobody' publication rows "
                   "with (connect = false)", "alter subscription feed enable")
        check = ("check", "--other-backups", "--dbname", server.dbname)
        self.assertIn("subscription feed has synchronous_commit = off", self.command(*check, check=FAILED).stdout)
        server.run("alter subscription feed set (synchronous_commit = on)")
        self.command(*check)


if __name__ == "__main__":
    unittest.main()
