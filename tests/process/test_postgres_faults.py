"""Mistakes and odd moments around PostgreSQL on Sluice: each one lost commits, or hurt a server that
was well, when it was tried first."""

import os
import signal
import subprocess
import time
from pathlib import Path

from harness.broken_stream import BrokenStream
from harness.env import seconds, wait_until
from harness.postgres import Postgres
from harness.postgres_case import PostgresCase

FAILED = 1
FENCED = 3
NO_ANSWER = 200
NOT_WAITING = "set synchronous_commit = local"


class PromotionTest(PostgresCase):
    def test_a_standby_ahead_of_the_log_keeps_what_it_has(self):
        server = self.server("primary")
        receiver = self.protect(server)
        standby = self.standby(server)
        self.write(server)
        self.wait_for_commits()
        receiver.send_signal(signal.SIGSTOP)
        server.run(NOT_WAITING,
                   "insert into rows select 99, n, repeat('x', 500) from generate_series(1, 2000) n")
        wait_until(lambda: standby.value("select count(*) from rows where writer = 99") == "2000",
                   "the standby has it", 30)
        server.kill()
        receiver.kill()
        self.command("claim", "--pgdata", standby.data)
        standby.run("select pg_promote(false)")
        wait_until(standby.serves, "the standby serves", 60)
        self.assert_nothing_missing(standby)
        self.assertEqual(standby.value("select count(*) from rows where writer = 99"), "2000")

    def test_a_claim_waits_for_answers_from_before(self):
        server = self.server("primary")
        self.protect(server)
        standby = self.standby(server)
        answered, go_on = os.path.join(self.place, "answered"), os.path.join(self.place, "go_on")
        held = (f"{standby.value('show restore_command')}; status=$?; touch {answered}; "
                f"while [ -e {answered} ] && [ ! -e {go_on} ]; do sleep 0.1; done; exit $status")
        standby.run("alter system set wal_retrieve_retry_interval = '100ms'",
                    f"alter system set restore_command = '{held}'",
                    "alter system set primary_conninfo = ''", "select pg_reload_conf()")
        wait_until(lambda: os.path.exists(answered), "the standby asks")
        claim = subprocess.Popen([self.binary, "postgres", "claim", *self.where(),
                                  "--pgdata", standby.data])
        with self.assertRaises(subprocess.TimeoutExpired):
            claim.wait(seconds(3))
        open(go_on, "w").close()
        self.assertEqual(claim.wait(seconds(20)), 0)

    def test_a_claim_waits_for_a_standby_that_replays(self):
        server = self.server("primary")
        self.protect(server)
        standby = self.standby(server)
        standby.run("alter system set recovery_min_apply_delay = '10s'", "select pg_reload_conf()")
        server.run("insert into rows values (0, 1, '')")
        sent = server.value("select pg_current_wal_lsn()")
        wait_until(lambda: standby.value(f"select pg_last_wal_receive_lsn() >= '{sent}'") == "t",
                   "the standby has the first row")
        # Now it asks for more, gets nothing, and is busy with what it has when it is promoted.
        standby.run("alter system set primary_conninfo = ''")
        standby.stop()
        standby.spawn()
        wait_until(lambda: standby.run("select 1", check=False).returncode == 0, "a hot standby", 60)
        server.run("insert into rows values (0, 2, '')")
        server.kill()
        self.command("claim", "--pgdata", standby.data)
        standby.run("select pg_promote()")
        wait_until(standby.serves, "the standby serves", 60)
        self.assertEqual(standby.value("select number from rows order by 1"), "1\n2")

    def test_a_claim_for_a_standby_that_never_asks_fails(self):
        server = self.server("primary")
        self.protect(server)
        standby = self.standby(server)
        standby.run("alter system set restore_command = ''", "select pg_reload_conf()")
        done = self.command("claim", "--pgdata", standby.data, "--wait-s", 2, check=FAILED)
        self.assertIn("restore_command", done.stderr)

    def test_a_claim_protects_the_first_commit_of_the_promoted_server(self):
        server = self.server("primary")
        receiver = self.protect(server)
        standby = self.standby(server)
        standby.run("alter system set synchronous_standby_names = 'ANY 1 (sluice, other)'")
        done = self.command("claim", "--pgdata", standby.data, check=FAILED)
        self.assertIn("'ANY 1 (sluice, other)'", done.stderr)
        server.run("insert into rows values (0, 1, '')")  # The log was not claimed.
        receiver.kill()
        server.kill()
        for there, then in ("2 (sluice, other)", "2 (sluice, other)"), ("", "sluice"):
            standby.run(f"alter system set synchronous_standby_names = '{there}'")
            self.command("claim", "--pgdata", standby.data)
            wait_until(lambda: standby.value("show synchronous_standby_names") == then, f"it is '{then}'")
        standby.run("select pg_promote(false)")
        wait_until(standby.serves, "the standby serves", 60)
        commit = self.assert_commit_waits(standby)
        self.receive(standby)
        self.assertEqual(commit.wait(seconds(60)), 0)

    def test_a_claim_keeps_the_standbys_of_the_configuration_and_takes_another_receiver(self):
        server = self.server("primary", synchronous_commit="local", synchronous_standby_names="2 (mine, other)")
        self.protect(server)
        standby = self.standby(server)
        standby.run("alter system reset synchronous_standby_names")
        self.assertIn("--receiver-name", self.command("claim", "--pgdata", standby.data, check=FAILED).stderr)
        shared = Path(self.place, "shared.toml")
        shared.write_text("protect = false\n")  # It must not stop a failover.
        self.command("claim", "--pgdata", standby.data, "--receiver-name", "mine", "--config", shared)
        with open(os.path.join(standby.data, "postgresql.auto.conf")) as conf:
            self.assertIn("synchronous_standby_names = '2 (mine, other)'", conf.read())

    def test_a_standby_made_of_a_promoted_one_waits_again(self):
        with open(os.path.join(self.place, "sluice.claim"), "w") as claim:
            claim.write("1\n")
        open(os.path.join(self.place, "standby.signal"), "w").close()
        for node in self.log.nodes.values():
            node.kill()
        target = os.path.join(self.place, "file")
        for name, status in (("000000010000000000000005", NO_ANSWER), ("00000002.history", NO_ANSWER),
                             ("000000020000000000000005", 1), ("00000003.history", 1)):
            self.command("wal-get", "--timeout-ms", 300, name, target, check=status)


class UnseenPromotionTest(PostgresCase):
    """A server is promoted, and stops before a receiver reaches it. So the log lacks its timeline."""

    def protected_server(self):
        server = self.server("primary", restore_command=" ".join(
            [self.binary, "postgres", "wal-get", *self.where(), "%f %p"]))
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.run("insert into rows values (0, 1, '')")
        return server, receiver

    def start_as_standby(self, server):
        open(os.path.join(server.data, "standby.signal"), "w").close()
        server.spawn()
        wait_until(lambda: server.run("select 1", check=False).returncode == 0, "a hot standby", 60)

    def promote(self, standby, claim=True):
        if claim:
            self.command("claim", "--pgdata", standby.data, "--protect", "--wait-s", 40)
        standby.run("select pg_promote(false)")
        wait_until(standby.serves, "the standby serves", 60)

    def assert_goes_on(self, server, numbers):
        """It commits, and the log leads a restore through all its timelines."""
        self.receive(server)
        self.wait_for_sync(server)
        server.run("insert into rows values (0, 9, '')")
        self.assertEqual(self.restore("copy").value("select number from rows order by 1").split(), [*numbers, "9"])

    def test_the_server_is_promoted_again(self):
        server, receiver = self.protected_server()
        receiver.kill()
        for end in server.stop, server.kill, server.stop:
            end()
            self.start_as_standby(server)
            self.promote(server)
        self.assert_goes_on(server, ["1"])

    def test_a_standby_that_followed_it_is_promoted(self):
        server, receiver = self.protected_server()
        standby = self.standby(server)
        receiver.kill()
        server.stop()
        self.start_as_standby(server)
        self.promote(server)
        server.run(NOT_WAITING, "insert into rows values (0, 2, '')")
        wait_until(lambda: standby.value("select count(*) from rows") == "2", "the standby follows", 60)
        self.command("claim", "--pgdata", standby.data, "--protect")
        self.wait_for_exit(self.receive(server), FENCED)
        server.kill()
        self.promote(standby, claim=False)
        self.assert_goes_on(standby, ["1", "2"])

    def test_a_restore_to_an_earlier_point_is_promoted_again(self):
        server, receiver = self.protected_server()
        before = server.value("select pg_current_wal_lsn()")
        server.run("insert into rows values (0, 2, '')")
        receiver.kill()
        server.kill()
        new = self.restore("new", "--take-over", "--target-lsn", before)
        new.stop()
        self.start_as_standby(new)
        self.promote(new)
        self.assert_goes_on(new, ["1"])

    def test_one_that_lacks_commits_is_refused_and_the_primary_goes_on(self):
        server, receiver = self.protected_server()
        standby = self.standby(server)
        self.promote(standby, claim=False)
        server.run("insert into rows values (0, 2, '')")
        standby.stop()
        self.start_as_standby(standby)
        done = self.command("claim", "--pgdata", standby.data, "--wait-s", 5, check=FAILED)
        self.assertIn("it lacks them", done.stderr)
        server.run("insert into rows values (0, 3, '')")
        self.assertIsNone(receiver.poll())

    def test_it_is_refused_after_another_server_got_the_same_timeline(self):
        server, receiver = self.protected_server()
        first, second = self.standby(server, "first"), self.standby(server, "second")
        receiver.kill()
        server.kill()
        self.promote(first)
        first.stop()
        self.start_as_standby(first)
        self.promote(second)
        self.receive(second)
        self.wait_for_sync(second)
        second.run("insert into rows values (0, 2, '')", "select pg_switch_wal()", "insert into rows values (0, 3, '')")
        wait_until(lambda: "two servers were promoted" in first.log(), "wal-get refuses to mix them", 60)
        # Streaming from the second server, or its archive, overwrites the first record of the timeline.
        first.stop()
        for segment in Path(second.data, "pg_wal").glob("00000002" + "?" * 16):
            if (own := Path(first.data, "pg_wal", segment.name)).exists():
                own.write_bytes(segment.read_bytes())
        done = self.command("claim", "--pgdata", first.data, "--wait-s", 5, check=FAILED)
        self.assertIn("two servers were promoted to timeline 2", done.stderr)
        second.run("insert into rows values (0, 4, '')")


class BranchTest(PostgresCase):
    def test_backups_of_a_branch_that_was_given_up_do_not_count(self):
        server = self.server("server")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname, "--label", "good")
        server.run("insert into rows values (0, 1, '')")
        before = server.value("select pg_current_wal_lsn()")
        server.run("drop table rows")
        self.command("backup", "--dbname", server.dbname, "--label", "abandoned")
        server.kill()
        receiver.terminate()
        receiver.wait()
        new = self.restore("new", "--take-over", "--target-lsn", before)
        self.receive(new)
        self.wait_for_sync(new)
        new.run("insert into rows values (0, 2, '')")
        self.check_says(new, 0, "good")
        self.command("expire", "--keep", 1)
        new.kill()
        last = self.restore("last", "--take-over")
        self.assertEqual(last.value("select number from rows order by 1"), "1\n2")

    def test_a_restore_to_a_time_before_the_last_failover(self):
        server = self.server("server")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.run("insert into rows values (0, 1, '')")
        before = server.value("select pg_current_wal_lsn()")
        server.run("insert into rows values (0, 2, '')")
        server.kill()
        receiver.terminate()
        receiver.wait()
        new = self.restore("new", "--take-over")
        receiver = self.receive(new)
        self.wait_for_sync(new)
        new.run("insert into rows values (0, 3, '')")
        new.kill()
        receiver.terminate()
        receiver.wait()
        back = self.restore("back", "--take-over", "--target-lsn", before)
        self.receive(back)
        self.wait_for_sync(back)
        back.run("insert into rows values (0, 4, '')")
        back.kill()
        last = self.restore("last", "--take-over")
        self.assertEqual(last.value("select number from rows order by 1"), "1\n4")

    def test_a_stale_copy_does_not_take_the_log(self):
        server = self.server("server")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        copy = self.restore("copy")
        for number in range(3):
            server.run(f"insert into rows values (0, {number}, '')", "select pg_switch_wal()")
        self.command("backup", "--dbname", server.dbname)
        self.command("expire", "--keep", 1)
        self.wait_for_exit(self.receive(copy), FAILED)
        server.run("insert into rows values (0, 9, '')")
        self.assertIsNone(receiver.poll())

    def test_a_backup_of_the_fenced_server_is_refused(self):
        server = self.server("server")
        self.receive(server)
        wait_until(lambda: server.value("select count(*) from pg_stat_replication") == "1", "it streams")
        self.command("backup", "--dbname", server.dbname)
        new = self.restore("new", "--take-over")
        # The backup is older than this setting, and the new server has it all the same.
        self.assertEqual(new.value("show synchronous_standby_names"), "sluice")
        self.command("backup", "--dbname", server.dbname, check=FAILED)


class MistakeTest(PostgresCase):
    def start_log(self):
        return self.cluster(groups=3)

    def test_the_entries_of_others_in_a_log_are_skipped(self):
        """The leader refuses them now, so this makes a log as older versions left it."""
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        for number in range(5):
            server.run(f"insert into rows values (0, {number}, '')")
        records = self.sluice("read", *self.where(), "--group", 0, "--format", "json", check=0).stdout.splitlines(keepends=True)
        hello = b'{"data": "hello"}\n'
        self.sluice("append", *self.where(), "--group", 2, "--format", "json", stdin=hello * 3, check=0)
        self.assertIn("holds something else", self.command("restore", "--group", 2, self.place + "/none", check=FAILED).stderr)
        self.sluice("append", *self.where(), "--group", 2, "--format", "json", stdin=hello.join(records) + hello * 700, check=0)
        self.assertEqual(self.restore("new", "--take-over", "--group", "2").value("select count(*) from rows"), "5")

    def test_groups_that_are_mixed_up(self):
        server = self.server("server")
        receiver = self.protect(server)
        name = server.value("select pg_walfile_name(pg_current_wal_lsn())")
        target = os.path.join(self.place, "file")
        self.command("wal-get", "--group", 1, name, target, check=NO_ANSWER)  # empty
        self.command("backup", "--dbname", server.dbname)
        self.command("wal-get", "--group", 1, name, target, check=NO_ANSWER)  # backups
        self.command("backup", "--dbname", server.dbname, "--backup-group", 0, check=2)
        self.command("backup", "--dbname", server.dbname, "--backup-group", 0, "--group", 1, check=FAILED)
        self.command("claim", "--group", 1, "--pgdata", self.place, check=FAILED)
        server.run("insert into rows values (0, 1, '')")
        self.assertIsNone(receiver.poll())
        self.check_says(server, 0, "protected")

    def test_a_restore_without_a_directory_takes_nothing_over(self):
        server = self.server("server")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        open(os.path.join(self.place, "a_file"), "w").close()
        for place in ("a_file/new", "server"):
            self.command("restore", "--take-over", os.path.join(self.place, place), as_postgres=True,
                         check=FAILED)
        server.run("insert into rows values (0, 1, '')")
        self.assertIsNone(receiver.poll())

    def test_of_two_receivers_one_works_and_the_other_replaces_it(self):
        server = self.server("server")
        marker = os.path.join(self.place, "fenced")
        receivers = {"sluice": self.protect(server)}
        self.write(server)
        receivers["other"] = self.receive(server, "--slot", "other", "--when-fenced", f"touch {marker}")

        def said(text):
            with open(os.path.join(self.place, "receive.log")) as log:
                return text in log.read()
        wait_until(lambda: said("another receiver has the log"), "one of them waits")
        self.wait_for_commits(200)
        for _ in range(2):
            def works():
                active = server.value("select slot_name from pg_replication_slots where active")
                return active in receivers and active
            working = wait_until(works, "only one streams")
            receivers[working].kill()
            receivers[working].wait()
            self.wait_for_commits()
            receivers[working] = self.receive(server, "--slot", working)
        self.assertEqual([receiver.poll() for receiver in receivers.values()], [None, None])
        self.assertFalse(os.path.exists(marker))

    def test_an_error_in_the_stream_does_not_end_the_receiver(self):
        """The server reports the errno of an older call if it removed WAL that it was sending
        (CheckXLogRemoved): the code says nothing, and the next attempt tells the reason."""
        server = self.server("server")
        between = BrokenStream(server, "XX000", "requested WAL segment has already been removed")
        self.addCleanup(between.close)
        server.run("alter system set synchronous_standby_names = 'sluice'", "select pg_reload_conf()")
        receiver = self.receive(between)
        self.assertTrue(between.broken.wait(seconds(30)))
        self.wait_for_sync(server)
        server.run("create table x ()")
        self.assertIsNone(receiver.poll())

    def test_a_slot_that_the_server_refuses_is_made_anew(self):
        """PostgreSQL 18 gives up a slot that nobody used for idle_replication_slot_timeout."""
        server = self.server("server", log_replication_commands="on")
        server.run("select pg_create_physical_replication_slot('sluice', true)",
                   "alter system set synchronous_standby_names = 'sluice'", "select pg_reload_conf()")
        between = BrokenStream(server, "55000", 'can no longer access replication slot "sluice"',
                               command=b"START_REPLICATION")
        self.addCleanup(between.close)
        receiver = self.receive(between)
        self.wait_for_sync(server)
        self.assertTrue(between.broken.is_set())
        self.assertEqual(server.log().count("received replication command: DROP_REPLICATION_SLOT"), 1)
        server.run("create table x ()")
        self.assertIsNone(receiver.poll())

    def test_an_error_that_comes_back_is_reported_again(self):
        server = self.server("server")
        self.protect(server)
        for times in (1, 2):
            server.run("select pg_terminate_backend(pid) from pg_stat_replication")
            self.wait_for_reports("due to administrator command", times)
            self.wait_for_sync(server)

    def wait_for_reports(self, text, times):
        def has_them():
            with open(os.path.join(self.place, "receive.log")) as log:
                return log.read().count(text) == times
        wait_until(has_them, f"the receiver reports {times} times: {text}")

    def test_a_logical_slot_of_that_name_is_left_alone(self):
        server = self.server("server", wal_level="logical")
        server.run("select pg_create_logical_replication_slot('cdc', 'pgoutput')")
        self.wait_for_exit(self.receive(server, "--slot", "cdc"), FAILED)
        self.assertEqual(server.value("select slot_type from pg_replication_slots"), "logical")

    def test_expire_while_a_copy_recovers_stops_the_copy(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        copy = Postgres(self.place, "copy")
        self.servers.append(copy)
        self.command("restore", copy.data, as_postgres=True)
        for number in range(4):
            server.run(f"insert into rows values (0, {number}, '')", "select pg_switch_wal()")
        self.command("backup", "--dbname", server.dbname)
        self.command("expire", "--keep", 1)
        copy.spawn()
        self.assertNotEqual(copy.process.wait(seconds(60)), 0)

    def test_an_archive_that_is_ahead_of_the_log(self):
        archive = os.path.join(self.place, "archive")
        os.mkdir(archive)
        os.chmod(archive, 0o777)
        server = self.server("server", archive_mode="on", archive_command=f"cp %p {archive}/%f")
        receiver = self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        receiver.terminate()
        receiver.wait()
        for number in range(3):
            server.run(NOT_WAITING, f"insert into rows values (1, {number}, '')",
                       "select pg_switch_wal()")
        wait_until(lambda: server.value("select last_archived_wal >= '000000010000000000000004' from "
                                        "pg_stat_archiver") == "t", "the archive has more")
        self.command("expire", "--archived", "--dbname", server.dbname, "--archive-get",
                     f"cp {archive}/%f %p")
        self.receive(server)
        self.wait_for_sync(server)
        server.run("insert into rows values (2, 1, '')")
        name = server.value("select pg_walfile_name(pg_current_wal_lsn())")
        for segment in range(4, int(name[-2:], 16)):  # no hole between archive and log
            self.command("wal-get", f"0000000100000000000000{segment:02X}", os.path.join(self.place, "f"))

    def test_one_of_several_standbys_is_no_protection(self):
        server = self.server("server")
        self.protect(server)
        self.command("backup", "--dbname", server.dbname)
        server.run("alter system set synchronous_standby_names = 'ANY 1 (sluice, other)'",
                   "select pg_reload_conf()")
        wait_until(lambda: server.value("select sync_state from pg_stat_replication") == "quorum",
                   "a quorum")
        self.check_says(server, 1, "lets a commit return")
        server.run("alter system set synchronous_standby_names = 'ANY 1 (sluice)'",
                   "select pg_reload_conf()")
        time.sleep(0.5)
        self.check_says(server, 0, "protected")

    def test_a_copy_of_a_standby_stands_alone(self):
        server = self.server("primary")
        self.protect(server)
        standby = self.standby(server)
        server.run("checkpoint")
        self.command("backup", "--dbname", standby.dbname)
        copy = self.restore("copy")
        self.assertEqual(copy.value("show primary_conninfo"), "")
