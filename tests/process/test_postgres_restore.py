"""Where a restore stops, and what a restored server keeps of the old one's settings."""

import datetime
import json
import os
import shutil
import time
import unittest
from pathlib import Path

from harness import postgres
from harness.env import wait_until
from harness.postgres_case import PostgresCase

FAILED = 1


class TargetTest(PostgresCase):
    def test_a_time_without_an_offset_is_of_this_machine(self):
        server = self.server("server", timezone="Asia/Tokyo")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        groups = json.loads(self.sluice("group", "list", *self.where(), "--json", check=0).stdout)
        self.assertEqual([group.get("owner") for group in groups], [{"kind": "postgres"}] * 2)
        server.run("insert into rows values (0, 1, '')")
        time.sleep(1.2)
        zone = datetime.timezone(datetime.timedelta(hours=-3))
        between = datetime.datetime.now(zone).strftime("%Y-%m-%d %H:%M:%S")
        time.sleep(1.2)
        server.run("insert into rows values (0, 2, '')")
        data = os.path.join(self.place, "copy")
        self.command("restore", "--target-time", between, data, as_postgres=True, env={"TZ": "UTC+3"})
        copy = postgres.Postgres(self.place, "copy")
        self.servers.append(copy)
        self.assertEqual(copy.start().value("select number from rows"), "1")

    def test_a_target_behind_the_last_commit_is_refused(self):
        server = self.server("server")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        before = server.value("select now()")
        server.run("insert into rows values (0, 1, '')")
        server.run("checkpoint", "select pg_switch_wal()", "checkpoint")  # no commit is in the last segment
        later = server.value("select now() + interval '1 s'")
        end = server.value("select pg_current_wal_lsn()")
        data = os.path.join(self.place, "copy")
        for target in ("--target-time", later), ("--target-lsn", "7FFFFFFF/0"):
            done = self.command("restore", "--take-over", *target, data, as_postgres=True, check=FAILED)
            self.assertIn("leave the target out", done.stderr)
            self.assertFalse(os.path.exists(data))
        server.run("insert into rows values (0, 2, '')")  # nothing was taken over
        self.assertIsNone(receiver.poll())
        self.assertEqual(self.restore("lsn", "--target-lsn", end).value("select number from rows"), "1")
        self.assertEqual(self.restore("time", "--target-time", before).value("select count(*) from rows"), "0")

    def test_a_target_just_before_the_end_of_a_backup(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname, "--label", "older")
        # The next backup has commits from behind the target, and most likely ends in the target's second.
        time.sleep(1 - time.time() % 1)
        target = server.run("insert into rows values (0, 1, '')", "select now()",
                            "insert into rows values (0, 2, '')").stdout.strip()
        self.command("backup", "--dbname", server.dbname, "--label", "newer")
        server.run("insert into rows values (0, 3, '')")
        self.assertEqual(self.restore("copy", "--target-time", target).value("select number from rows"), "1")

    def test_a_standby_of_a_restored_server_has_no_target(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        target = server.value("select now()")
        server.run("insert into rows values (0, 1, '')")
        new = self.restore("new", "--take-over", "--target-time", target)
        new.run("checkpoint")  # or the standby's backup waits for a slow one
        standby = self.standby(new)
        self.assertEqual(standby.value("show recovery_target_time"), "")
        new.run("set synchronous_commit = local", "insert into rows values (0, 2, '')")
        wait_until(lambda: standby.value("select number from rows") == "2", "the standby follows")


class OldSettingsTest(PostgresCase):
    def test_only_a_replacement_runs_the_subscriptions(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        launchers = "select count(*) from pg_stat_activity where backend_type = 'logical replication launcher'"
        copy = self.restore("copy")
        self.assertEqual(copy.run("show max_logical_replication_workers", launchers).stdout.split(), ["0", "0"])
        new = self.restore("new", "--take-over")
        wait_until(lambda: new.value(launchers) == "1", "the replacement can start workers")

    def test_a_server_answers_only_with_all_commits_also_after_a_raised_limit(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.run("alter system set max_connections = 200", "select pg_switch_wal()")
        server.stop()
        server.start().run("insert into rows values (0, 1, '')", "select pg_switch_wal()", "insert into rows values (0, 2, '')")
        last = server.value("select pg_walfile_name(pg_current_wal_lsn())")
        server.kill()
        new = postgres.Postgres(self.place, "new")
        self.servers.append(new)
        self.command("restore", "--take-over", new.data, as_postgres=True)
        conf, asked, go_on = Path(new.data, "postgresql.auto.conf"), Path(self.place, "asked"), Path(self.place, "go_on")
        hold = f"while [ %f = {last} ] && [ ! -e {go_on} ]; do touch {asked}; sleep 0.1; done; "
        conf.write_text(conf.read_text().replace("restore_command = '", "restore_command = '" + hold))
        new.spawn()
        wait_until(asked.exists, "the server asks for the last segment", 60)
        self.assertIn("not accepting connections", new.run("select count(*) from rows", check=False).stderr)
        go_on.touch()
        wait_until(new.serves, "the server serves", 60)
        self.assertEqual(new.value("select count(*) from rows"), "2")
        self.assertNotIn("hot_standby", conf.read_text())

    def test_an_old_recovery_and_a_comment_do_not_come_back(self):
        server = self.server("server")
        with open(os.path.join(server.data, "postgresql.conf"), "a") as conf:
            conf.write("synchronous_standby_names = ''\t\t# standby servers\n"
                       "Recovery_Target = 'immediate'  # of an old restore\n"
                       "recovery_min_apply_delay = '1h'\n"
                       f"archive_cleanup_command = 'touch {self.place}/cleaned'\n"
                       f"recovery_end_command = 'touch {self.place}/ended'\n")
        server.run("select pg_reload_conf()", "create table rows (writer int, number int, padding text)")
        self.receive(server)
        self.command("backup", "--dbname", server.dbname)
        server.run("insert into rows values (0, 1, '')")
        last = server.value("select pg_current_wal_lsn()")
        server.run("insert into rows values (0, 2, '')")
        end = server.value("select pg_current_wal_lsn()")
        wait_until(lambda: server.value(f"select bool_or(flush_lsn >= '{end}') from pg_stat_replication") == "t",
                   "the log has both commits, which did not wait for it")
        self.assertEqual(self.restore("copy", "--target-lsn", last).value("select count(*) from rows"), "1")
        new = self.restore("new", "--take-over")
        self.assertEqual(new.value("select count(*) from rows"), "2")
        self.assertEqual(new.value("show synchronous_standby_names"), "sluice")
        self.assertEqual([name for name in ("cleaned", "ended") if os.path.exists(f"{self.place}/{name}")], [])

    def test_configuration_from_outside_of_the_data_directory(self):
        server = self.server("server")
        etc = os.path.join(self.place, "etc")
        os.mkdir(etc)
        shutil.move(os.path.join(server.data, "pg_ident.conf"), etc)
        for name, text in (("pg_hba.conf", "local @users/names all trust\nlocal replication all trust\n"),
                           ("users/names", "postgres\n"),
                           ("more.conf", "work_mem = '7MB'\n")):
            os.makedirs(os.path.dirname(os.path.join(etc, name)), exist_ok=True)
            with open(os.path.join(etc, name), "w") as file:
                file.write(text)
        with open(os.path.join(server.data, "postgresql.conf"), "a") as conf:
            conf.write(f"HBA_file = '{etc}/pg_hba.conf'\nident_file = '{etc}/pg_ident.conf'\n"
                       f"external_pid_file = '{etc}/pid'\ninclude '{etc}/more.conf'\n")
        if os.geteuid() == 0:
            for path, _, files in os.walk(etc):
                for name in [path, *(os.path.join(path, file) for file in files)]:
                    shutil.chown(name, postgres.USER)
        server.stop()
        server.start()
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.kill()
        shutil.rmtree(etc)  # with its machine
        new = self.restore("new", "--take-over")
        self.assertEqual(new.value("show work_mem"), "7MB")
        self.assertEqual(new.value("show hba_file"), os.path.join(new.data, "pg_hba.conf"))

    def stopped_server(self, settings):
        """Returns it with an empty folder outside of its data directory."""
        server = postgres.Postgres(self.place, "server")
        self.servers.append(server)
        etc = Path(self.place, "etc")
        etc.mkdir()
        return server.init(**settings), Path(server.data), etc

    def test_places_in_included_files_and_from_alter_system(self):
        server, data, etc = self.stopped_server({"include_dir": "conf.d"})
        (data / "conf.d").mkdir()
        (data / "conf.d/places.conf").write_text(f"data_directory = '{data}'\nwork_mem = 7MB\n")
        (data / "pg_hba.conf").rename(etc / "pg_hba.conf")
        (data / "postgresql.auto.conf").write_text(f"hba_file = '{etc}/pg_hba.conf'\n")
        self.protect(server.start())
        server.run("alter system set synchronous_standby_names = 'other'")
        self.command("backup", "--dbname", server.dbname)
        shutil.rmtree(etc)
        new = postgres.Postgres(self.place, "new")
        self.servers.append(new)
        self.command("restore", "--take-over", new.data, as_postgres=True)
        self.assertEqual(new.start().value("show data_directory"), new.data)
        self.assertEqual(new.value("select sourcefile from pg_settings where name = 'work_mem'"),
                         new.data + "/conf.d/places.conf")
        self.assertEqual(new.value("show synchronous_standby_names"), "sluice")

    def test_rules_of_access_under_another_name_without_a_superuser(self):
        server, data, _ = self.stopped_server({"hba_file": f"{self.place}/server/strict.conf"})
        (data / "strict.conf").write_text("local postgres all trust\nlocal replication all trust\n")
        self.protect(server.start())
        server.run("create role keeper login replication in role pg_read_all_settings")
        self.command("backup", "--dbname", server.dbname + " user=keeper")
        copy = self.restore("copy")
        self.assertEqual(copy.value("show hba_file"), copy.data + "/strict.conf")

    def test_links_folders_and_a_setting_that_waits_for_a_restart(self):
        server, data, etc = self.stopped_server({"include_dir": f"{self.place}/etc/empty", "work_mem": "5MB",
                                                 "Work_Mem": "7MB", "max_connections": "150"})
        (etc / "empty").mkdir()
        rules = b"local all all trust  # caf\xe9\nlocal replication all trust\n"
        if int((data / "PG_VERSION").read_text()) >= 16:
            (etc / "rules").mkdir()
            (etc / "rules/all.conf").write_bytes(rules)
            for name in "rules", "empty":
                (data / name).symlink_to(etc / name)
            rules = b"include_dir rules\ninclude_dir empty\ninclude_if_exists none.conf\n"
        (etc / "pg_hba.conf").write_bytes(rules)
        (data / "pg_hba.conf").unlink()
        (data / "pg_hba.conf").symlink_to(etc / "pg_hba.conf")
        self.protect(server.start())
        conf = data / "postgresql.conf"
        conf.write_text(conf.read_text().replace("'150'", "'50'"))
        self.assertNotIn("not in the backup", self.command("backup", "--dbname", server.dbname).stderr)
        server.kill()
        shutil.rmtree(etc)
        new = self.restore("new", "--take-over")
        self.assertEqual(new.run("show work_mem", "show max_connections").stdout.split(), ["7MB", "150"])


if __name__ == "__main__":
    unittest.main()
