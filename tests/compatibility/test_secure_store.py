"""Snapshots, offsets, users and a backup that a release stored, with today's library and commands."""

import json
import unittest
from contextlib import ExitStack
from pathlib import Path

import golden  # first: it finds the harness
import secure_store as store
import sluice
from harness.case import ProcessTest
from harness.env import free_port


class SecureStoreTest(ProcessTest):
    def unpack(self, release):
        golden.unpack(f"{release}-secure", self.directory)
        self.place = Path(self.directory)
        self.story = json.loads((self.place / "store.json").read_text())
        self.running = self.enterContext(ExitStack())

    def assert_map(self, replica, **added):
        values, restored_index = replica.read(lambda machine: (dict(machine.values), machine.restored_index))
        self.assertEqual(values, self.story["map"] | added)
        self.assertEqual(restored_index, self.story["snapshot_index"])

    def jobs(self, session, group):
        found, index = {}, 0
        while batch := session.read(group, index):
            found |= {str(entry.index): entry.data.decode() for entry in batch}
            index = batch.offset.next
        return found

    def assert_jobs_and_offsets(self, session):
        for group, jobs in self.story["jobs"].items():
            self.assertEqual(self.jobs(session, int(group)), jobs)
        for name, offsets in self.story["offsets"].items():
            self.assertEqual(session.offsets(name), {int(group): index for group, index in offsets.items()})
            for group, index in offsets.items():
                with session.consumer(int(group), name) as consumer:
                    first_left = min(int(job) for job in self.story["jobs"][group] if int(job) >= index)
                    self.assertEqual(consumer.next(store.TIMEOUT_S).entries[0].index, first_left)

    def assert_users(self):
        listed = self.sluice("user", "list", "--json", *store.as_operator(self.place), check=0)
        users = json.loads(listed.stdout)["users"]
        self.assertEqual([{key: user[key] for key in old} for user, old in zip(users, self.story["users"], strict=True)],
                         self.story["users"])

        def by_password(password):
            return sluice.Session(store.PEERS.values(), timeout=store.TIMEOUT_S, tls_dir=self.place / "tls/public",
                                  user="anna", password=password)

        with (store.session_of(self.place, "shop") as shop, store.session_of(self.place, "gone") as gone,
              by_password((self.place / "tls/password").read_text().strip()) as anna, by_password("wrong") as guess):
            index = shop.append(1, "new")
            self.assertEqual(anna.read(1, index).entries[0].data, b"new")
            for refused in (lambda: shop.read(store.MAP), lambda: anna.append(1, "never"), lambda: gone.read(1),
                            lambda: guess.read(1)):
                with self.assertRaises(sluice.Error) as caught:
                    refused()
                self.assertEqual(caught.exception.code, "forbidden")

    def restore(self):
        """The backup as a new cluster of one node: its replica, and a session."""
        data, address = self.place / "restored", f"127.0.0.1:{free_port()}"
        self.sluice("restore", self.place / "backup", "--cluster-id", "restored", "--node-id", 1, "--data-dir", data,
                    "--shards", 1, "--segment-bytes", "8MiB", check=0)
        node = self.running.enter_context(sluice.Node(data, cluster_name="restored", listen=address, node_id=1,
                                                      peers={1: address}, shards=1, segment_bytes=8 << 20, pin=0,
                                                      tls_dir=self.place / "tls/node-1"))
        session = sluice.Session(address, offsets_group=store.OFFSETS, timeout=store.TIMEOUT_S, tls_dir=self.place / "tls/user-operator")
        return store.replicate(node), self.running.enter_context(session)

    def test_0_2_0_opens_and_goes_on(self):
        self.check_as_stored("0.2.0")

    def test_0_4_0_opens_and_goes_on(self):
        self.check_as_stored("0.4.0")

    def test_0_5_0_opens_and_goes_on(self):
        self.check_as_stored("0.5.0")

    def check_as_stored(self, release):
        self.unpack(release)
        replicas = store.start(self.running, self.place)
        for replica in replicas:
            self.assert_map(replica)
        with store.session_of(self.place, "operator") as session:
            self.assert_jobs_and_offsets(session)
        self.assert_users()
        replicas[1].propose("new=today")
        self.running.close()
        for number in store.PEERS:
            self.sluice("inspect", self.place / f"n{number}", check=0)
        for replica in store.start(self.running, self.place):
            self.assert_map(replica, new="today")

    def test_the_backup_of_0_2_0_is_restored(self):
        self.check_restored("0.2.0")

    def test_the_backup_of_0_4_0_is_restored(self):
        self.check_restored("0.4.0")

    def test_the_backup_of_0_5_0_is_restored(self):
        self.check_restored("0.5.0")

    def check_restored(self, release):
        self.unpack(release)
        self.sluice("restore", self.place / "backup", "--check", check=0)
        replica, session = self.restore()
        self.assert_map(replica)
        self.assert_jobs_and_offsets(session)

    def test_the_backup_of_0_2_0_takes_another_run(self):
        self.check_another_run("0.2.0")

    def test_the_backup_of_0_4_0_takes_another_run(self):
        self.check_another_run("0.4.0")

    def test_the_backup_of_0_5_0_takes_another_run(self):
        self.check_another_run("0.5.0")

    def check_another_run(self, release):
        self.unpack(release)
        store.start(self.running, self.place)[0].propose("new=today")
        self.sluice("backup", self.place / "backup", *store.as_operator(self.place), check=0, timeout_s=90)
        self.running.close()
        replica, session = self.restore()
        self.assert_map(replica, new="today")
        self.assert_jobs_and_offsets(session)


if __name__ == "__main__":
    unittest.main()
