"""Makes the stores of a release's features: python3 make_feature_stores.py FOLDER stores/RELEASE [native|kafka|etcd]...

FOLDER is what build_release made of this release. Each story runs the release's programs with the helpers of the test that
reads its archive. The stories check the release's answers against what they wrote.
"""

import json
import os
import shutil
import subprocess
import sys
import tarfile
import time
from contextlib import closing
from pathlib import Path

os.environ["SLUICE_BIN"] = os.path.abspath(f"{sys.argv[1]}/sluice")  # the harness reads it

from make_secure_store import make_certificates, sluice  # noqa: E402

import test_store_etcd  # noqa: E402
import test_store_kafka  # noqa: E402
import test_store_native  # noqa: E402
from feature_store import PASSWORD, wait_until  # noqa: E402
from kafka_store_client import require  # noqa: E402

import acl_requests as acls  # noqa: E402
from heartbeats import OffsetCommit, commit_error, join_request  # noqa: E402
from kafka.coordinator.protocol import ConsumerProtocolMemberAssignment, ConsumerProtocolMemberMetadata  # noqa: E402
from kafka.protocol.group import JoinGroupRequest, SyncGroupRequest  # noqa: E402
from raw_transactions import InitProducerId, TxnOffsetCommit5  # noqa: E402


class Story:
    """A subclass has tell(), which leaves the cluster running, and check(seen)."""

    ARCHIVE = None

    def change(self, *words):
        return self.patiently(lambda: self.admin(*words))

    def back_up(self, *options, to="backup"):
        self.change("backup", self.place / to, *["--with-users"] * self.IS_SECURE, *options)

    def peers(self):
        return {"peer": [f"{number}={self.address(number, 0)}" for number in self.NODES]}

    def leave_origin(self):
        """Only a restore stores leader epochs and short revisions."""
        self.store.close()
        for number in self.NODES:
            self.restore("origin-backup", f"golden-{self.KIND}", number, self.place, shards=1 + (number == 2))
        self.start(self.place, f"golden-{self.KIND}", self.peers())
        self.patiently(lambda: self.lead_at(1))

    def await_snapshot(self, group):
        """A trim asks for one. Afterwards no node can start without it."""
        end = self.pipe.ask({"op": "end", "group": group})["last_index"]
        self.change("trim", "--group", group, "--first", end)
        wait_until(lambda: all(list(self.place.glob(f"n{number}/snapshots/{group:08x}-*.snapshot")) for number in self.NODES)
                   and all(groups[group]["first_index"] >= end for groups in self.store.statuses().values()), "there are snapshots", 90)

    def kill_last(self):
        self.patiently(lambda: self.lead_at(1))
        self.store.wait_until_equal([group["group"] for group in self.listed("group") if not group.get("deleted") and not group.get("nodes")])
        self.store.nodes[self.NODES[-1]].kill_and_settle()

    def make(self, path):
        if self.IS_SECURE:
            make_certificates(self.tls)
        (self.place / "origin").mkdir(parents=True)
        self.tell()
        self.back_up("--compress", "zstd")
        for node in reversed(self.store.nodes.values()):
            assert not node.running() or node.stop() == 0
        kept = Path(self.directory, "kept")
        shutil.copytree(self.place, kept, symlinks=True, ignore=shutil.ignore_patterns("origin*", "slow", "*.log"))
        for link in kept.glob("n*/directory-*"):  # As on another machine, it leads nowhere until a start names the disk.
            link.unlink()
            link.symlink_to("elsewhere")
        self.start(self.place, f"golden-{self.KIND}")
        self.prepare()
        seen = json.loads(json.dumps(self.patiently(lambda: dict(self.answers_of(1)))))
        self.check(seen)
        (kept / "expected.json").write_text(json.dumps({"seen": seen}, indent=0))
        with tarfile.open(path, "w:xz", preset=9) as archive:
            archive.add(kept, self.KIND)
            if self.IS_SECURE:
                archive.add(self.tls, "tls")


class Native(Story, test_store_native.NativeFeaturesTest):
    def states(self):
        return {row["node_id"]: row["state"] for row in self.patiently(lambda: self.listed("member"))["members"]}

    def write(self, name, count, size=0):
        lines = [f"{name} {len(self.wrote.setdefault(name, [])) + i}".ljust(size, ".") for i in range(count)]
        self.sluice("append", "--group", name, "--cluster", self.address(1, 0), *self.login, stdin="\n".join(lines).encode(), check=0)
        self.wrote[name] += lines

    def add_node(self, number):
        node = self.store.nodes[number] = self.node(number)
        node.options["shards"] = 1 + (number == 2)
        node.spawn()

    def change_members(self):
        (self.place / "n2-disk").mkdir()
        self.open(self.place, "golden-native", ())
        for number in 1, 2, 3:
            self.add_node(number)
        self.change("init")
        self.change("health")
        self.add_node(4)
        wait_until(lambda: self.states().get(4) == "voter" and "learner" in self.states().values(), "a third zone gets a vote", 90, 0.2)
        self.add_node(5)
        wait_until(lambda: 5 in self.states(), "node 5 joins", 90, 0.2)
        self.change("health")
        self.change("config", "set", "replace-after=3s")
        shutil.rmtree(self.store.forget(3).directory, ignore_errors=True)
        wait_until(lambda: (self.states().get(3, "removed"), self.states()[5]) == ("removed", "voter"), "node 3 is replaced", 90, 0.2)
        self.change("config", "set", "replace-after=366d", "fsync=interval=10ms", "commit-wait=1ms", "commit-bytes=64KiB", "busy-poll-us=0",
                    "writes-inflight-max=2", "inflight-bytes-max=4MiB", "catch-up-bytes-per-s-min=64MiB", "scrub-period=30d")
        self.change("config", "unset", "writes-inflight-max")
        self.change("member", "set", next(number for number, state in self.states().items() if state == "learner"), "--maintenance")
        self.pipe = self.store._control = self.store.pipe(*self.login)

    def use_writers(self, session):
        with session.consumer("feed", "mail") as consumer:
            batch = consumer.next()
            consumer.commit(batch.after(batch.entries[0]))
        for name, turns in ("placed-wal", 2), ("orders-wal", 3):
            for turn in range(turns):
                with session.writer(name) as writer:
                    last = [writer.append(text) for text in ("first", f"writer {turn}")][-1]
        self.back_up()
        session.trim("orders-wal", last.first)  # Its fence and its options now lie in the log's start.
        self.wrote |= {"placed-wal": ["first", "writer 0", "first", "writer 1"], "orders-wal": ["writer 2"]}

    def kill_during_a_hold(self):
        """Node 5 ends while it keeps trimmed entries for a slow backup."""
        self.write("held", 16, 50_000)
        self.back_up()
        self.change("leader", "transfer", "--group", "held", "--to", 5)
        self.store.wait_until_equal([group := self.as_json("group", "describe", "held")["group"]])
        with subprocess.Popen([os.environ["SLUICE_BIN"], "backup", self.place / "slow", "--only", "held", "--bytes-per-s", "64KiB",
                               "--cluster", self.address(5, 0)]) as slow:
            time.sleep(2)
            self.change("trim", "--group", group, "--first", self.ask(op="end", group=group)["last_index"])
            time.sleep(1)
            assert slow.poll() is None
            self.store.nodes[5].kill_and_settle()
            slow.kill()
        del self.wrote["held"][:-1]

    def tell(self):
        self.wrote = {}
        self.change_members()
        self.change("consumer", "init")
        for name, *options in (["orders-wal", "--writer-only", "on"], ["payments", "--fsync", "always"], ["relaxed", "--fsync", "always"],
                               ["first-name"], ["reused"], ["placed-wal", "--replicas", 3], ["feed", "--wait-for-consumers", "100MiB"], ["held"]):
            self.change("group", "create", "--name", name, *options)
        self.change("group", "move", "placed-wal", "--to", "2,4,5")
        for name in "payments", "relaxed", "first-name", "reused":
            self.write(name, 5)
        self.write("feed", 6, 40_000)
        with sluice.Session(self.store.addresses(), timeout=60) as session:
            self.use_writers(session)
        for words in (["set", "relaxed", "--fsync", "default"], ["set", "first-name", "--name", "second-name"], ["delete", "reused"],
                      ["create", "--name", "reused"]):
            self.change("group", *words)
        self.wrote |= {"second-name": self.wrote.pop("first-name"), "reused": []}
        self.write("reused", 2)
        time.sleep(3)  # The nodes read the consumer's offset.
        self.change("group", "set", "feed", "--retain-bytes", "64KiB")
        del self.wrote["feed"][0]
        wait_until(lambda: self.change("read", "--group", "feed").split("\n")[:-1] == self.wrote["feed"], "retention stops at the consumer", 90, 0.2)
        self.kill_during_a_hold()
        self.write("payments", 2)
        self.back_up()
        (self.place / "unstarted").mkdir()
        self.restore("backup", "restored", 1, self.place / "unstarted")

    def check(self, seen):
        for name, lines in self.wrote.items():
            self.assertEqual([entry["data"] for entry in seen[f"entries of {name}"]], lines, name)
        self.assertEqual({name: writer["epoch"] for name, writer in seen["writers"].items()}, {"orders-wal": 3, "placed-wal": 2})
        self.assertEqual(len(seen["settings"][0]), 9)


class Kafka(Story, test_store_kafka.KafkaAccessTest):
    def transact(self, name, commits, text, place=("ledger", 0)):
        producer = self.producers[name] = self.producers.get(name) or self.begin(name)
        self.assertEqual(self.send(place, producer.produce(place, text))[0], 0)
        self.coordinate(TxnOffsetCommit5(name, f"of-{name}", *producer.life, -1, "", None, [("orders", [(0, 1, self.epoch(), text)])]))
        if commits is not None:
            self.producers[name] = self.finish(producer, commits)

    def commit(self, group, topic, text, mechanism=None):
        request = OffsetCommit(group, -1, "", None, [(topic, [(0, 1, self.epoch(), text)])])
        self.at(None, lambda client: require(commit_error(client.ask(request))), mechanism)

    def add_users(self, client):
        for row in ("billing", acls.SHA_256, 4096), ("billing", acls.SHA_512, 8192), ("only-512", acls.SHA_512, 4096), ("gone", acls.SHA_256, 4096):
            self.assertEqual(acls.alter_credentials(client, acls.credential(*row[:2], PASSWORD, row[2])), [0])
        acls.create(client, acls.acl("billing", acls.WRITE, acls.TOPIC, "led", acls.PREFIXED), acls.acl("billing", acls.READ, acls.TOPIC, "orders"),
                    acls.acl("billing", acls.READ, acls.GROUP, "billing-", acls.PREFIXED), acls.acl("billing", acls.READ, acls.TOPIC, "table"),
                    acls.acl("billing", acls.WRITE, acls.TRANSACTIONAL_ID, "billing-", acls.PREFIXED), acls.acl("*", acls.DESCRIBE, acls.TOPIC, "durable"),
                    acls.acl("not-yet", acls.READ, acls.TOPIC, "*"), acls.acl("only-512", acls.DESCRIBE, acls.CLUSTER))
        self.assertEqual([acls.set_quotas(client, None, consumer_byte_rate=5e7),
                          acls.set_quotas(client, "billing", producer_byte_rate=1e7, request_percentage=150, controller_mutation_rate=12.5)], [0, 0])

    def switch_group(self, client):
        """A member of KIP-848 converts a classic group, whose member has not joined again yet."""
        subscription, share = ConsumerProtocolMemberMetadata(0, ["orders"], b""), ConsumerProtocolMemberAssignment(0, [("orders", [0, 1])], b"")
        joined = client.ask(JoinGroupRequest[2]("switched", 1_800_000, 1_800_000, "", "consumer", [("range", subscription.encode())]))
        require(joined.error_code)
        require(client.ask(SyncGroupRequest[1]("switched", joined.generation_id, joined.member_id, [(joined.member_id, share.encode())])).error_code)
        require(client.ask(join_request("switched", "modern", ["orders"])).error)

    def create(self, topic, *settings, partitions=1):
        self.change("topic", "create", topic, "--partitions", partitions, *(word for one in settings for word in ("--set", one)))
        self.assertEqual(self.produce(topic, test_store_kafka.keyed_batch("key 1", topic)), (0, 0))

    def tell(self):
        self.start(self.place / "origin", "origin", {**self.peers(), "shards": 1})
        self.create("orders", partitions=2)
        self.create("ledger", partitions=2)
        self.transact("writer", True, "at the origin")
        self.commit("audit", "orders", "at the origin")
        self.back_up(to="origin-backup")
        self.produce("orders", test_store_kafka.keyed_batch("key 1", "lost"))
        self.leave_origin()
        self.producers.clear()
        wait_until(lambda: self.epoch() > 1, "the restore has begun an epoch", 60)
        self.produce("orders", test_store_kafka.keyed_batch("key 1", "after the restore"))
        self.at(None, self.add_users)
        self.create("durable", "flush.messages=1")
        self.create("table", "cleanup.policy=compact", f"segment.bytes={1 << 20}", f"min.compaction.lag.ms={200 * 365 * 86_400_000}")
        self.create("pending")
        self.at(None, lambda client: require(client.ask(InitProducerId("billing-0", 1000))[1]), test_store_kafka.BILLING)
        self.at(None, self.switch_group)
        for when in "early", "late":
            self.transact("writer", False, f"aborted {when}")
            self.transact("writer", True, f"committed {when}")
            self.transact(f"open-{when}", None, "open", ("pending", 0))
            if when == "early":
                self.commit("audit", "ledger", "in the snapshot")
                self.back_up()
                self.await_snapshot(self.listed("topic")["state_group"])
                self.at(None, lambda client: acls.delete(client, acls.acl("billing", acls.READ, acls.TOPIC, "table")))
                self.at(None, lambda client: acls.alter_credentials(client, deletions=[("gone", acls.SHA_256)]))
                self.commit("billing-1", "orders", "by a user", test_store_kafka.BILLING)
                self.kill_last()

    def check(self, seen):
        values = {topic: [row[2] for row in seen[f"read_committed of {topic} 0"]] for topic in ("orders", "ledger", "pending")}
        self.assertEqual(values, {"orders": ["orders", "after the restore"], "pending": ["pending"],
                                  "ledger": ["ledger", "at the origin", "committed early", "committed late"]})
        self.assertEqual((seen["end of epoch 1"], len(seen["ACLs"]), len(seen["quotas"]), len(seen["members of switched"])), (1, 7, 2, 2))
        self.assertEqual([row[3] > 1 for row in seen["committed by audit"]], [True, False], "the offsets have both epochs")
        self.assertEqual([row[0] for row in seen["credentials"]], ["billing", "only-512"])


class Etcd(Story, test_store_etcd.EtcdRevisionsTest):
    def put(self, key, value, lease=0):
        with closing(test_store_etcd.Client(self.address(1))) as client:
            self.patiently(lambda: client.Put(key=key.encode(), value=value.encode(), lease=lease))
        self.wrote[key] = value

    def tell(self):
        self.wrote = {}
        self.start(self.place / "origin", "origin", {**self.peers(), "shards": 1, "groups": 2})
        self.put("/first", "at the origin")
        with self.connect(1) as client:
            client.LeaseGrant(ID=101, TTL=3_000_000_000)
        self.put("/leased", "at the origin", 101)
        self.back_up(to="origin-backup")
        self.leave_origin()
        self.put("/first", "in the snapshot")
        self.back_up()
        self.await_snapshot(1)
        self.kill_last()
        self.put("/later", "after the snapshot")

    def check(self, seen):
        self.assertEqual({row[0]: row[1] for row in seen["keys"]}, self.wrote)
        self.assertIn(len(str(seen["revision"])), (13, 14))


if __name__ == "__main__":
    for story in Native(), Kafka(), Etcd():
        if story.KIND in (sys.argv[3:] or [story.KIND]):
            story.setUp()
            try:
                story.make(f"{sys.argv[2]}-{story.KIND}.tar.xz")
            finally:
                story.doCleanups()
