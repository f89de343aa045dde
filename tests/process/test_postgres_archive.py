"""`expire --archived`: what another tool's archive does not give back stays in the log."""

import os
import unittest

from harness.env import wait_until
from harness.postgres import Postgres
from harness.postgres_case import PostgresCase

FAILED = 1


class WalArchiveTest(PostgresCase):
    def setUp(self):
        super().setUp()
        self.archive = os.path.join(self.place, "archive")
        self.outage = os.path.join(self.place, "outage")
        os.mkdir(self.archive, 0o777)
        os.chmod(self.archive, 0o777)
        self.get = f"cp {self.archive}/%f \"%p\""

    def archiving_server(self):
        return self.server("primary", archive_mode="on", wal_keep_size="0",
                           archive_command=f"test ! -e {self.outage} && cp %p {self.archive}/%f")

    def write_segments(self, server, count):
        """Returns the names of the segments."""
        names = []
        for number in range(count):
            server.run(f"insert into rows values (8, {number}, '')")
            names.append(server.value("select pg_walfile_name(pg_current_wal_lsn())"))
            server.run("select pg_switch_wal()")
        return names

    def wait_for_archive(self, names):
        wait_until(lambda: set(names) <= set(os.listdir(self.archive)), f"{names} are archived", 60)

    def expire(self, *options, get=None, check=0):
        return self.command("expire", "--archived", "--archive-get", get or self.get, *options, check=check)

    def is_in_log(self, name):
        done = self.command("wal-get", name, os.path.join(self.place, "got"), check=None)
        return done.returncode == 0

    def test_commits_of_an_outage_of_the_archive_survive_a_failover(self):
        server = self.archiving_server()
        receiver = self.protect(server)
        standby = self.standby(server)
        archived = self.write_segments(server, 2)
        self.wait_for_archive(archived)
        open(self.outage, "w").close()
        lost = self.write_segments(server, 4)
        server.run("insert into rows values (9, 1, '')")  # the log has all before it
        server.kill()
        receiver.terminate()
        receiver.wait()
        self.command("claim", "--pgdata", standby.data)
        standby.run("select pg_promote()")
        wait_until(standby.serves, "the standby serves", 60)
        os.remove(self.outage)
        self.receive(standby, "--other-backups")
        standby.run("alter system set synchronous_standby_names = 'sluice'", "select pg_reload_conf()")
        self.wait_for_sync(standby)
        # The new server archives what it writes, and reports that as the last archived segment.
        self.wait_for_archive(self.write_segments(standby, 2))
        self.assertIn(f"kept from {lost[0]} on", self.expire("--dbname", standby.dbname).stdout)
        self.assertEqual([name for name in lost if not self.is_in_log(name)], [])
        # Somebody puts them there.
        for name in lost:
            self.command("wal-get", name, os.path.join(self.archive, name))
        self.assertNotIn("kept from", self.expire().stdout)
        # Nothing is nowhere: a recovery gets each segment from one of the two.
        for name in archived + lost:
            self.command("wal-get", "--else", self.get.replace("%f", name).replace("%p", self.place + "/x"),
                         name, self.place + "/x")

    def test_another_tools_backup_and_other_odd_archives(self):
        server = self.archiving_server()
        self.protect(server)
        self.command("expire", "--archived", "--dbname", server.dbname, check=FAILED)
        names = self.write_segments(server, 3)
        self.wait_for_archive(names)
        # The last archived file is no segment now.
        server.tool("psql", "-X", "-c", "select pg_backup_start('x', true)",
                    "-c", "select lsn from pg_backup_stop(false)", "postgres")
        wait_until(lambda: server.value("select last_archived_wal like '%.backup' from pg_stat_archiver")
                   == "t", "the archive has a .backup file", 30)
        # The log itself is no archive, and an archive that fails has nothing.
        itself = " ".join([self.binary, "postgres", "wal-get", *self.where(), "%f", '"%p"'])
        self.assertIn("does not have it", self.expire(get=itself).stdout)
        self.expire(get="exit 200", check=FAILED)
        with open(os.path.join(self.archive, names[1]), "r+b") as file:
            file.seek(5000)
            file.write(b"rot")
        self.assertIn(f"kept from {names[1]} on: the archive has other bytes", self.expire().stdout)
        self.assertTrue(self.is_in_log(names[1]))
        os.remove(os.path.join(self.archive, names[1]))
        for foreign in ("000000010000000900000000", "00000002" + names[2][8:]):
            self.assertIn("not in the history", self.expire("--needed-from", foreign, check=FAILED).stderr)
        self.assertTrue(self.is_in_log(names[1]))
        self.assertNotIn("kept from", self.expire("--needed-from", names[2]).stdout)
        self.expire("--needed-from", "yesterday", check=2)

    def test_a_backup_whose_log_was_deleted_is_no_protection(self):
        server = self.archiving_server()
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        self.wait_for_archive(self.write_segments(server, 1))
        server.run("insert into rows values (9, 1, '')")
        self.expire()
        wait_until(lambda: all(one["first_index"] > 1 for one in self.log.group_status(0).values()),
                   "all nodes have trimmed the log")
        self.check_says(server, FAILED, "behind the last backup")
        self.command("check", "--other-backups", "--dbname", server.dbname)
        copy = Postgres(self.place, "copy")
        self.servers.append(copy)
        late = self.command("restore", "--target-time", "2099-01-01 00:00:00+00", "--archive-get", self.get, copy.data,
                            as_postgres=True, check=FAILED)
        self.assertIn("nothing in the log is behind the target", late.stderr)
        self.assertIn("--archive-get", self.command("restore", copy.data, as_postgres=True, check=FAILED).stderr)
        self.command("restore", "--archive-get", self.get, copy.data, as_postgres=True)
        self.assertEqual(copy.start().value("select count(*) from rows"), "2")


if __name__ == "__main__":
    unittest.main()
