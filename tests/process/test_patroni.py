"""Patroni with its servers above one cluster, which has their log and their lock. A failover loses no commit that returned."""

import base64
import json
import os
import signal
import subprocess
import time
import unittest
import urllib.request

from harness import patroni
from harness.env import free_port, seconds, wait_until
from harness.patroni import PatroniCluster
from harness.postgres_case import PostgresCase

# A long run: SLUICE_PATRONI_ROUNDS=10 python3 -m unittest test_patroni
ROUNDS = int(os.environ.get("SLUICE_PATRONI_ROUNDS", "1"))
STORE_GROUP = 2


@unittest.skipIf(patroni.missing(), patroni.missing())
class PatroniTest(PostgresCase):
    def start_log(self):
        log = self.cluster(groups=2, start=False, segment_bytes=12 << 20)
        for node in log.nodes.values():
            node.command, node.endpoint = "etcd", f"127.0.0.1:{free_port()}"
            node.options.update({"group": STORE_GROUP, "listen-client-urls": f"http://{node.endpoint}"})
        log.start()
        return log

    def stored(self, key):
        """One of Patroni's keys."""
        node = next(node for node in self.log.nodes.values() if node.running())
        request = b'{"key":"%s"}' % base64.b64encode(b"/service/orders/" + key)
        with urllib.request.urlopen(f"http://{node.endpoint}/v3/kv/range", request, seconds(30)) as answer:
            pair, = json.load(answer)["kvs"]
        return pair

    def lock(self):
        """The holder of Patroni's lock, its lease, and the revision at which it was taken."""
        pair = self.stored(b"leader")
        return base64.b64decode(pair["value"]).decode(), pair["lease"], pair["create_revision"]

    def test_the_leader_keeps_its_lock_while_nodes_of_sluice_are_lost(self):
        cluster = PatroniCluster(self.place, self.settings())
        self.servers.append(cluster)
        self.receive(cluster.start())
        leader = cluster.wait_for_leader()
        self.wait_for_sync(cluster)
        cluster.wait_for_standbys(2)
        cluster.run("create table rows (number int)")
        lock, started = self.lock(), cluster.value("select pg_postmaster_start_time()")
        self.assertEqual(lock[0], leader.name)
        # Each node once: so Patroni loses the one that it uses. The store's leader is the first.
        first = self.log.wait_for_leader(STORE_GROUP)
        *others, last = sorted(self.log.nodes.values(), key=lambda node: node.id != first)
        commits = 0
        for node in *others, last:
            node.kill()
            self.log.wait_for_leader(STORE_GROUP, [node.id])
            unrenewed_ends = time.monotonic() + patroni.TTL_S + 2
            while time.monotonic() < unrenewed_ends:
                cluster.run("insert into rows values (1)", "select pg_sleep(1)")
                commits += 1
                self.assertEqual(self.lock(), lock)
            if node is not last:
                node.start()
                wait_until(lambda: subprocess.run(["etcdctl", "--endpoints", node.endpoint, "get", "k"],
                                                  capture_output=True).returncode == 0, "the node serves", 60)
        self.assertEqual(cluster.value("select pg_postmaster_start_time()"), started, "the leader was demoted")
        leader.lose()  # Two nodes of Sluice are enough for a failover.
        wait_until(lambda: cluster.leader() not in (None, leader), "another member leads", 90, 0.2)
        self.assertEqual(self.lock()[0], cluster.leader().name)
        self.assertEqual(cluster.value("select count(*) from rows"), str(commits))

    def test_the_leader_is_lost_under_load(self):
        cluster = PatroniCluster(self.place, self.settings())
        self.servers.append(cluster)
        for member in cluster.start().members:
            member.receiver = self.receive(cluster)
        cluster.wait_for_leader()
        self.wait_for_sync(cluster)
        self.command("backup", "--dbname", cluster.dbname)
        cluster.run("create table rows (writer int, number int, padding text)")
        self.write(cluster)
        for number in range(ROUNDS):
            cluster.wait_for_standbys(2)
            self.wait_for_commits()
            lost = cluster.wait_for_leader()
            lost.lose()
            lost.receiver.kill()
            lost.receiver.wait()
            wait_until(lambda: cluster.leader() not in (None, lost), "another member leads", 90, 0.2)
            self.wait_for_commits()
            self.assert_nothing_missing(cluster)
            print(f"round {number}: {lost.name} was lost, {cluster.leader().name} leads, "
                  f"{sum(len(writer.acknowledged) for writer in self.writers)} commits", flush=True)
            lost.start()  # with an empty disk
            lost.receiver = self.receive(cluster)
        cluster.wait_for_standbys(2)
        self.check_says(cluster, 0, "protected")

    def test_a_former_leader_keeps_no_wal_for_the_receiver(self):
        cluster = PatroniCluster(self.place, self.settings())
        self.servers.append(cluster)
        self.receive(cluster.start())
        cluster.wait_for_leader()
        self.wait_for_sync(cluster)
        cluster.wait_for_standbys(2)
        former = cluster.wait_for_leader()
        cluster.switch_over()
        wait_until(lambda: cluster.leader() not in (None, former), "another member leads", 90, 0.2)
        self.wait_for_sync(cluster)
        cluster.run("create table x ()")
        now = cluster.value("select pg_current_wal_lsn()")
        wait_until(lambda: former.run(f"select coalesce(bool_and(restart_lsn >= '{now}'), true) from "
                                      "pg_replication_slots where slot_name = 'sluice'",
                                      check=False).stdout.strip() == "t",
                   "the former leader has no old slot", 60, 0.2)

    def test_a_standby_that_lags_takes_over_with_all_commits(self):
        cluster = PatroniCluster(self.place, self.settings(), names=("a", "b"))
        self.servers.append(cluster)
        receiver = self.receive(cluster.start())
        lost = cluster.wait_for_leader()
        standby, = set(cluster.members) - {lost}
        self.wait_for_sync(cluster)
        cluster.wait_for_standbys(1)
        wait_until(lambda: standby.run("select 1", check=False).returncode == 0, "a hot standby", 60, 0.2)
        # As if it was made from a backup that is older than this setting.
        standby.run("alter system reset synchronous_standby_names", "select pg_reload_conf()")
        sender = cluster.value(f"select pid from pg_stat_replication where application_name = '{standby.name}'")
        os.kill(int(sender), signal.SIGSTOP)
        cluster.run("create table rows as select repeat('x', 1000) from generate_series(1, 3000)")
        end = int(cluster.value("select pg_current_wal_lsn() - '0/0'"))
        wait_until(lambda: json.loads(base64.b64decode(self.stored(b"status")["value"]))["optime"] >= end,
                   "Patroni knows how far the leader is", 60, 0.2)
        self.assertGreater(end - int(standby.value("select pg_last_wal_replay_lsn() - '0/0'")), 3_000_000)
        receiver.kill()
        lost.lose()
        wait_until(lambda: cluster.leader() is standby, "the standby leads", 90, 0.2)
        self.assertEqual(cluster.value("select count(*) from rows"), "3000")
        commit = self.assert_commit_waits(cluster)
        self.receive(cluster)
        self.assertEqual(commit.wait(seconds(60)), 0)

    def test_commits_wait_whatever_patroni_configures_and_however_often_it_promotes(self):
        cluster = PatroniCluster(self.place, self.settings(), names=("a",))
        self.servers.append(cluster)
        receiver = self.receive(cluster.start())
        member = cluster.wait_for_leader()
        self.wait_for_sync(cluster)
        # This has the effect of the versions that remove the setting. The other one shows the reload.
        cluster.edit_config({"postgresql": {"parameters": {"synchronous_standby_names": "", "work_mem": "5MB"}}})
        wait_until(lambda: cluster.value("show work_mem") == "5MB", "Patroni has reloaded the server", 60, 0.2)
        cluster.run("create table rows as select 1 as number")
        receiver.kill()
        receiver.wait()
        self.assert_commit_waits(cluster)
        for timeline in 2, 3:  # Patroni starts a server that crashed as a standby.
            member.kill()
            member.start()
            cluster.wait_for_leader()
            self.assertEqual(int(cluster.value("select pg_walfile_name(pg_current_wal_lsn())")[:8], 16), timeline)
        self.receive(cluster)
        self.wait_for_sync(cluster)
        cluster.run("insert into rows values (2)")
        self.assertEqual(cluster.value("select number from rows order by 1"), "1\n2")
        self.assertEqual(self.command("check", "--other-backups", "--dbname", cluster.dbname).stderr, "")

    def settings(self):
        """Those of the page, with the names of here."""
        settings = patroni.settings_of_page()
        for there, here in (("--cluster 10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000 --cluster-id orders",
                             " ".join(self.where())),
                            ("10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379",
                             ",".join(node.endpoint for node in self.log.nodes.values())),
                            ("sluice postgres", self.binary + " postgres")):
            self.assertIn(there, settings)
            settings = settings.replace(there, here)
        return settings


if __name__ == "__main__":
    unittest.main()
