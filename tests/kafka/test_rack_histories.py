"""Both history checkers judge consumers with `client.rack`. Each node has a zone of its own."""

import itertools
import pathlib

import test_histories
import test_transaction_histories
from client_process import PROGRAMS
from test_racks import give_zones


class WithRacks:
    def kafka_cluster(self, *arguments, **options):
        cluster = super().kafka_cluster(*arguments, **options)
        give_zones(self.nodes)
        self.zones = itertools.cycle([node.options["zone"] for node in self.nodes.values()])
        return cluster

    def rack_settings(self):
        return {"client.rack": next(self.zones), "debug": "topic"}

    def wait_for_redirect(self, clients):
        self.load_until(lambda: any(b"preferred replica updated" in pathlib.Path(client.log_path).read_bytes() for client in clients),
                        "a consumer goes to a follower")

    def current_python(self):
        return self.installed("confluent/bin/python")


class RackFaultsCase(WithRacks, test_histories.FaultsCase):
    def start_consumer(self, program, settings, group):
        return super().start_consumer(program, {**settings, **self.rack_settings()}, group)


class RackLoopsCase(WithRacks, test_transaction_histories.LoopsCase):
    def start_worker(self, program, role, *arguments):
        if role == "watch":  # The processors get the zone of the last watcher.
            self.settings["consumer"].update(self.rack_settings())
        super().start_worker(program, role, *arguments)

    def start_with_a_watcher_in_each_zone(self):
        self.start()
        for name in "watcher-b", "watcher-c":
            self.start_worker(self.librdkafka, "watch", name)
        self.wait_for_redirect([worker for worker in self.workers.values() if worker.role == "watch"])


class RackLoopsTest(RackLoopsCase):
    def test_one_fault_of_a_node(self):
        self.start_with_a_watcher_in_each_zone()
        self.suffer([self.random.choice([self.kill, self.pause, self.partition])])
        self.finish()


class RackLoopsLongTest(RackLoopsCase):
    def test_faults_of_nodes(self):
        self.librdkafka = [self.current_python(), PROGRAMS / "transactions.py"]
        self.start_with_a_watcher_in_each_zone()
        self.suffer([self.kill, self.pause, self.partition, self.kill_all, *[self.move_leader] * 2] * test_histories.ROUNDS)
        self.finish()


class RackHistoryLongTest(RackFaultsCase):
    def test_faults_of_nodes(self):
        self.program = [self.current_python(), PROGRAMS / "confluent.py"]
        self.formats = dict(zip(("kept", "trimmed", "expiring"), self.random.sample(["old", "new", "new"], 3)))
        self.start(producers=2, groups=["eager", "eager", "cooperative"])
        self.wait_for_redirect(self.members)
        self.suffer([self.kill, self.pause, self.partition, self.kill_all] * test_histories.ROUNDS)
        self.finish()
