"""PostgreSQL on Sluice: no commit that returned is lost with its server (docs/postgres/start.md)."""

import difflib
import os
import shutil
import signal
import time
import unittest

from harness import postgres
from harness.env import seconds, wait_until
from harness.postgres_case import PostgresCase

FENCED = 3
NO_ANSWER = 200
# A long run: SLUICE_POSTGRES_ROUNDS=50 python3 -m unittest test_postgres.LossTest
ROUNDS = int(os.environ.get("SLUICE_POSTGRES_ROUNDS", "4"))


class LossTest(PostgresCase):
    def test_servers_die_and_no_commit_is_missing(self):
        server = self.server("first")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        self.write(server)
        for number in range(ROUNDS):
            self.wait_for_commits()
            trouble, receiver = self.disturb(server, receiver, number)
            self.wait_for_commits()
            if number % 3 == 2:
                self.command("backup", "--dbname", server.dbname)
            server.kill()
            for writer in self.writers:
                writer.leave()
            shutil.rmtree(server.data)
            server = self.restore(f"round{number}", "--take-over")
            self.assert_nothing_missing(server)
            # It still has the old server's address: one that is told to go on elsewhere.
            receiver.terminate()
            receiver.wait()
            receiver = self.receive(server)
            for writer in self.writers:
                writer.server = server
            print(f"round {number}: {trouble}, "
                  f"{sum(len(writer.acknowledged) for writer in self.writers)} commits", flush=True)
        self.wait_for_commits()
        for writer in self.writers:
            writer.stopping = True
        self.assert_nothing_missing(server)
        server.check_files()

    def disturb(self, server, receiver, number):
        """Kills what stands between the server and the log, or makes the log odd. Returns what it was,
        and the receiver that runs now."""
        trouble = ("kill of the leader", "switch of the log's file", "pause of the receiver",
                   "kill of receiver and leader", "nothing")[number % 5]
        if "leader" in trouble:
            node = self.log.nodes[self.log.wait_for_leader(0)]
            node.kill()
            if "receiver" in trouble:
                receiver.kill()
                receiver.wait()
                receiver = self.receive(server)
            node.start()
        elif "switch" in trouble:
            server.run("select pg_switch_wal()")
        elif "pause" in trouble:
            receiver.send_signal(signal.SIGSTOP)
            time.sleep(0.5)
            receiver.send_signal(signal.SIGCONT)
        return trouble, receiver


class TakeOverTest(PostgresCase):
    def test_after_a_claim_the_old_server_acknowledges_nothing(self):
        server = self.server("old")
        marker = os.path.join(self.place, "fenced")
        receiver = self.receive(server, "--when-fenced", f"touch {marker}")
        receiver_again = None
        server.run("alter system set synchronous_standby_names = 'sluice'", "select pg_reload_conf()")
        self.wait_for_sync(server)
        server.run("create table rows (writer int, number int, padding text)")
        self.command("backup", "--dbname", server.dbname)
        self.write(server)
        self.wait_for_commits()
        new = self.restore("new", "--take-over")
        acknowledged = [len(writer.acknowledged) for writer in self.writers]
        self.assertEqual(receiver.wait(seconds(20)), FENCED)
        self.assertTrue(os.path.exists(marker))
        self.assert_nothing_missing(new)
        receiver_again = self.receive(server)
        self.assertEqual(receiver_again.wait(seconds(20)), FENCED)
        self.assertEqual(acknowledged, [len(writer.acknowledged) for writer in self.writers])
        self.assertEqual(server.value("select 1"), "1")  # it still answers reads

    def test_a_standby_takes_what_it_lacks_and_is_promoted(self):
        server = self.server("primary")
        receiver = self.protect(server)
        standby = self.standby(server)
        # It loses its server, and then lacks what is committed from here on.
        standby.run("alter system set primary_conninfo = ''", "select pg_reload_conf()")
        self.write(server)
        self.wait_for_commits(50)
        server.kill()
        self.command("claim", "--pgdata", standby.data)
        standby.run("select pg_promote()")
        wait_until(standby.serves, "the standby serves", 60)
        self.assert_nothing_missing(standby)
        receiver.terminate()
        receiver.wait()
        self.receive(standby)
        standby.run("alter system set synchronous_standby_names = 'sluice'", "select pg_reload_conf()")
        self.wait_for_sync(standby)

    def test_a_server_that_lacks_commits_is_refused(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        behind = self.value_of_end(server)
        server.run("insert into rows select 0, n, 'late' from generate_series(1, 100) n")
        server.kill()
        copy = self.restore("copy", "--target-lsn", behind)  # a copy takes nothing over
        self.assertEqual(copy.value("select count(*) from rows"), "0")
        copy.run("alter system set synchronous_standby_names = 'sluice'")
        refused = self.receive(copy)
        self.assertEqual(refused.wait(seconds(20)), 1)

    @staticmethod
    def value_of_end(server):
        return server.value("select pg_current_wal_lsn()")


class CopyTest(PostgresCase):
    def test_a_copy_of_an_earlier_time_leaves_the_server_alone(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.run("insert into rows values (0, 1, '')")
        time.sleep(1.1)
        between = server.value("select now()")
        time.sleep(0.2)
        server.run("insert into rows values (0, 2, '')")
        copy = self.restore("copy", "--target-time", between)
        self.assertEqual(copy.value("select number from rows"), "1")
        copy.run("insert into rows values (0, 3, '')")  # waits for nobody
        server.run("insert into rows values (0, 4, '')")
        newest = self.restore("newest")
        self.assertEqual(newest.value("select number from rows order by 1"), "1\n2\n4")

    def test_tablespaces_and_a_directory_for_the_backup(self):
        server = self.server("server")
        self.protect(server)
        space = os.path.join(self.place, "space")
        os.mkdir(space)
        if os.geteuid() == 0:
            shutil.chown(space, postgres.USER)
        server.run(f"create tablespace far location '{space}'",
                   "create table far_rows (n int) tablespace far", "insert into far_rows values (1)")
        self.command("backup", "--dbname", server.dbname, "--directory", self.place, "--label", "nightly",
                     as_postgres=True)
        server.run("insert into far_rows values (2)")
        copy = self.restore("copy")
        self.assertEqual(copy.value("select n from far_rows order by 1"), "1\n2")
        self.assertEqual(server.value("select n from far_rows order by 1"), "1\n2")


class ContentTest(PostgresCase):
    def test_a_restored_server_has_equal_content(self):
        server = self.server("server", max_prepared_transactions=5)
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.run_file(os.path.join(os.path.dirname(__file__), "data/many_kinds.sql"))
        expected = server.dump()
        server.kill()
        copy = self.restore("copy")
        self.assertEqual(list(difflib.unified_diff(expected, copy.dump(), n=0)), [])
        copy.run("commit prepared 'decided later'")
        self.assertEqual(copy.value("select min(n) from emptied"), "-1")
        copy.check_files()


class CheckTest(PostgresCase):
    def test_protected_means_receiver_settings_and_backup(self):
        server = self.server("server")
        self.check_says(server, 1, "no receiver")
        self.protect(server)
        self.check_says(server, 1, "there is no backup")
        self.command("backup", "--dbname", server.dbname)
        self.check_says(server, 0, "protected")
        server.run("alter role postgres set synchronous_commit = local")
        self.check_says(server, 1, "role postgres has synchronous_commit = local")
        server.run("alter role postgres reset synchronous_commit")
        server.run("set synchronous_commit = remote_apply", "insert into rows values (0, 1, '')")

    def test_a_gap_asks_for_a_new_backup(self):
        server = self.server("server", min_wal_size="32MB", max_wal_size="32MB")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        receiver.kill()
        receiver.wait()
        server.run("alter system set max_slot_wal_keep_size = '1MB'", "select pg_reload_conf()")
        waiting = server.begin("insert into rows values (7, 1, 'waits')")
        for _ in range(5):  # more than the slot may keep
            server.run("set synchronous_commit = local", "select pg_switch_wal()", "checkpoint",
                       "insert into rows select 0, n, repeat('x', 500) from generate_series(1, 9000) n")
        server.run("checkpoint", "alter system set max_slot_wal_keep_size = '1GB'",
                   "select pg_reload_conf()")
        self.receive(server)
        wait_until(lambda: server.value("select state from pg_stat_replication") == "streaming",
                   "the receiver streams", 30)
        self.check_says(server, 1, "there is no backup")
        wait_until(lambda: server.value("select application_name from pg_stat_replication where state = "
                                        "'streaming'") == "sluice_without_backup", "the receiver sees the gap")
        self.check_says(server, 1, "the receiver waits for a new backup")
        self.command("restore", os.path.join(self.place, "copy"), as_postgres=True, check=1)
        self.assertIsNone(waiting.poll())  # nothing would bring this commit back
        self.command("backup", "--dbname", server.dbname)
        self.assertEqual(waiting.wait(seconds(20)), 0)
        self.wait_for_sync(server)
        self.check_says(server, 0, "protected")
        self.assertEqual(self.restore("after").value("select count(*) from rows"), "45001")

    def test_expired_backups_and_their_log_go(self):
        server = self.server("server")
        self.protect(server)
        for number in range(3):
            server.run(f"insert into rows values (0, {number}, '')", "select pg_switch_wal()")
            self.command("backup", "--dbname", server.dbname, "--label", f"b{number}")
        first = self.log.group_status(0)[1]["first_index"]
        gone = self.command("expire", "--keep", 1).stdout
        self.assertIn("b0", gone)
        self.assertIn("b1", gone)
        self.assertNotIn("b2", gone)
        wait_until(lambda: min(one["first_index"] for one in self.log.group_status(0).values()) > first,
                   "all nodes give up the log that only old backups need")
        self.command("restore", "--label", "b1", os.path.join(self.place, "x"), as_postgres=True,
                     check=1)
        self.assertEqual(self.restore("copy").value("select count(*) from rows"), "3")
        self.check_says(server, 0, "protected")


class WalGetTest(PostgresCase):
    def test_only_a_missing_file_is_the_end_of_the_log(self):
        server = self.server("server")
        self.protect(server)
        there = server.value("select pg_walfile_name(pg_current_wal_lsn())")
        target = os.path.join(self.place, "file")

        def wal_get(name, check, *options):
            return self.command("wal-get", *options, name, target, check=check)

        wal_get(there, 0)
        self.assertEqual(os.path.getsize(target), 16 << 20)
        wal_get("0000000100000FFF00000000", 1)
        wal_get("00000002.history", 1)
        wal_get("0000000100000FFF00000000", 7, "--else", "exit 7")
        self.command("wal-get", "--no-such-option", there, target, check=NO_ANSWER)
        self.command("wal-get", there, check=NO_ANSWER)
        # A standby waits for its server: it gets whole segments only.
        signal_file = os.path.join(self.place, "standby.signal")
        open(signal_file, "w").close()
        wal_get(there, 1)
        for node in self.log.nodes.values():
            node.kill()
        wal_get(there, 1, "--timeout-ms", 500)
        os.remove(signal_file)
        wal_get(there, NO_ANSWER, "--timeout-ms", 500)


if __name__ == "__main__":
    unittest.main()
