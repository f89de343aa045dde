"""The rules for Kafka's clients: a topic has each acknowledged record once, and the consumer group skips none.

The client is kcat. Producers are idempotent and log in with a certificate. The consumer group logs in with SCRAM.
"""

import json
import subprocess
import time
from typing import Any, NamedTuple

from harness.env import die_with_parent, seconds, wait_until

from .backup_checker import Goal, Plan
from .checker import wait_until_healthy
from .deployment import Site

ORDERS, GROUP, USER = "orders", "billing", "clerk"
LEDGER, BALANCES = "ledger", "balances"  # ledger_checker.py has the rules for these topics
QUICK = {"topic.metadata.refresh.interval.ms": 500, "metadata.max.age.ms": 300_000, "reconnect.backoff.max.ms": 300}
CONSUMER = {"fetch.wait.max.ms": 100, "fetch.error.backoff.ms": 100, "check.crcs": "true"}
MEMBER = {**CONSUMER, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 200, "session.timeout.ms": 3000,
          "heartbeat.interval.ms": 500}


class Batch(NamedTuple):
    topic: str
    partition: int
    values: list[str]
    sent_ns: int
    acked_ns: int = 0


class Kafka:
    """The listeners of a site, and the record of their clients."""

    def __init__(self, site: Site, is_restored: bool = False) -> None:
        self.site = site
        self.topics: dict[str, list[list[Batch]]] = {}  # the acknowledged batches of each partition
        self.layouts: list[tuple[int, dict[str, int]]] = [(0, {})]  # from when on the topics had how many partitions
        self.committed_ns: list[int] = []  # at these times the group had no lag
        self.optional: set[str] = set()  # the group may have committed them before a restore
        self.deliveries, self.log = site.directory / "kafka-deliveries", site.directory / "kcat.log"
        self._in_flight: list[tuple[Batch, subprocess.Popen]] = []
        self._sent = 0
        site.ask("user", "add", USER, "--rights=read", "--on=all", "--new-password-file", site.directory / "password")
        site.ask("user", "grant", USER, "--rights=read", "--on-consumer-groups", GROUP)
        site.has_kafka = True
        for node in site.listeners():
            assert node.stop() == 0
            site.add_listener(node)
            node.start(60)
            # A restored topic can lack its groups if it was deleted later. check_restored() deletes it.
            wait_until_healthy(site, but_for=("partitions without a leader", "kafka: no node serves") if is_restored else ())
        wait_until(self._metadata, "the listeners serve", 60, 0.1)
        site.record.states.add(json.loads(site.ask("topic", "list", "--json").text)["state_group"])
        if not is_restored:
            self.create_topic(ORDERS, 2)
            self.start_member()

    # --- clients -------------------------------------------------------------------------------

    def settings(self, user: str) -> dict[str, Any]:
        tls, password = self.site.tls, (self.site.directory / "password").read_text().strip()
        login = ({"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": USER,
                  "sasl.password": password} if user == USER else
                 {"security.protocol": "SSL", "ssl.certificate.location": tls / f"user-{user}/tls.crt",
                  "ssl.key.location": tls / f"user-{user}/tls.key"})
        # The certificates of these nodes need not name a host.
        return {**QUICK, **login, "ssl.ca.location": tls / "public/ca.crt", "ssl.endpoint.identification.algorithm": "none",
                "bootstrap.servers": ",".join(node.options["kafka"] for node in self.site.listeners())}

    def kcat(self, *arguments: Any, user: str = "shop", **settings: Any) -> list[str]:
        settings |= self.settings(user)
        brokers = settings.pop("bootstrap.servers")
        return ["kcat", "-b", brokers, "-E", *(f"-X{name}={value}" for name, value in settings.items()), *map(str, arguments)]

    def _run(self, command: list[str]) -> subprocess.CompletedProcess:
        return subprocess.run(command, capture_output=True, text=True, timeout=seconds(90), preexec_fn=die_with_parent)

    def _metadata(self) -> dict[str, Any] | None:
        done = self._run(self.kcat("-L", "-J", user="keeper"))
        found = json.loads(done.stdout) if done.returncode == 0 else None
        return found if found and len(found["brokers"]) == len(self.site.listeners()) else None

    def layout(self) -> dict[str, int]:
        topics = wait_until(self._metadata, "the metadata names the listeners, and no others", 60, 0.1)["topics"]
        return {topic["topic"]: len(topic["partitions"]) for topic in topics if topic["topic"] not in (LEDGER, BALANCES)}

    def start_member(self) -> None:
        command = self.kcat("-u", "-f", r"\n%s\n", "-G", GROUP, ORDERS, user=USER, **MEMBER)
        self.member = self.site.spawn(command, self.deliveries, self.log)

    def send(self, topic: str, partition: int, count: int, codec: str = "none") -> None:
        """Each batch has a producer of its own: with several batches, librdkafka before 2.3 can end in an error."""
        self._sent += 1
        batch = Batch(topic, partition, [f"{self.site.name}-{self._sent}-{i}" for i in range(count)], time.time_ns())
        path = self.site.directory / f"records-{self._sent}"
        path.write_text("".join(value + "\n" for value in batch.values))
        command = self.kcat("-P", "-t", topic, "-p", partition, "-z", codec, "-l", path, **{"enable.idempotence": "true"})
        self._in_flight.append((batch, self.site.spawn(command, self.log, self.log)))

    def settle(self) -> None:
        for batch, producer in self._in_flight:
            assert producer.wait(seconds(90)) == 0, f"{batch} has failed: {self.log.read_text()[-2000:]}"
            self.topics[batch.topic][batch.partition].append(batch._replace(acked_ns=time.time_ns()))
        self._in_flight = []

    def read(self, topic: str, partitions: int, fields: str = "%s") -> list[list[str]]:
        done = self._run(self.kcat("-C", "-t", topic, "-e", "-q", "-f", rf"%p {fields}\n", user="keeper", **CONSUMER))
        assert done.returncode == 0, done.stderr
        logs: list[list[str]] = [[] for _ in range(partitions)]
        for partition, value in map(str.split, done.stdout.splitlines()):
            logs[int(partition)].append(value)
        return logs

    def delivered(self) -> set[str]:
        return set(self.deliveries.read_text().split())

    # --- topics --------------------------------------------------------------------------------

    def partitions(self) -> list[tuple[str, int]]:
        return [(topic, partition) for topic, logs in sorted(self.topics.items()) for partition in range(len(logs))]

    def create_topic(self, name: str, partitions: int) -> None:
        self.site.ask("topic", "create", name, "--partitions", partitions)
        self.topics[name] = [[] for _ in range(partitions)]
        self._note_layout()

    def grow_topic(self, name: str) -> None:
        self.topics[name].append([])
        self.site.ask("topic", "grow", name, "--partitions", len(self.topics[name]))
        self._note_layout()

    def delete_topic(self, name: str) -> None:
        self.site.ask("topic", "delete", name)
        del self.topics[name]
        self._note_layout()

    def _note_layout(self) -> None:
        layout = {name: len(logs) for name, logs in self.topics.items()}
        self.layouts.append((time.time_ns(), layout))
        wait_until(lambda: self.layout() == layout, f"the topics are {layout}", 60, 0.1)

    # --- rules ---------------------------------------------------------------------------------

    def check_topics(self) -> None:
        assert self.layout() == self.layouts[-1][1], f"the topics are {self.layout()}, not {self.layouts[-1][1]}"
        for topic, logs in self.topics.items():
            for partition, (batches, found) in enumerate(zip(logs, self.read(topic, len(logs)))):
                _check_log(f"{topic}/{partition} of {self.site.name}", found, due=batches, possible=batches)

    def check_group(self) -> None:
        """The member gets each record, and then `sluice consumer` shows no lag."""
        values = {value for batches in self.topics[ORDERS] for batch in batches for value in batch.values}

        def is_done() -> bool:
            assert self.member.poll() is None, f"the member has ended: {self.log.read_text()[-2000:]}"
            if values - self.optional - self.delivered():
                return False
            done = self.site.ask("consumer", "describe", GROUP, "--json", check=None)
            return done.status == 0 and json.loads(done.text)["lag_entries"] == 0 and (
                sum(log["offset"] is not None for log in json.loads(done.text)["logs"]) >= sum(map(bool, self.topics[ORDERS])))
        try:
            wait_until(lambda: not values or is_done(), f"{GROUP} has committed all records", 60, 0.1)
        except AssertionError as error:
            raise AssertionError(f"{error}; it lacks {sorted(values - self.optional - self.delivered())[:3]}: "
                                 f"{self.site.ask('consumer', 'describe', GROUP, check=None).text}"
                                 f"{self.log.read_text()[-2000:]}") from None
        assert self.delivered() <= values, f"{GROUP} got {sorted(self.delivered() - values)[:3]}, which nobody sent"
        self.committed_ns.append(time.time_ns())

    def check_at_end(self) -> None:
        self.check_topics()
        self.check_group()

    def check_restored(self, new: Site, goal: Goal, plan: Plan) -> None:
        """A complete restore has the topics, records and offsets of its time. After any restore, no new record is skipped."""
        kafka = new.add_part(Kafka(new, is_restored=True))
        is_exact = plan.status == 0 and not (goal.moment and self.site.record.clock_wrong_until_ns)
        goal_ns = goal.moment.time_ns if goal.moment else time.time_ns()
        layout, wanted = kafka.layout(), [layout for since_ns, layout in self.layouts if since_ns < goal_ns][-1]
        # A backup can lack a topic that was deleted before its next run.
        assert not is_exact or layout == wanted or wanted.keys() - self.topics.keys(), f"{layout} is not {wanted}"
        for topic in layout.keys() - self.topics.keys():
            new.ask("topic", "delete", topic)
        for topic in layout.keys() & self.topics.keys():
            kafka.topics[topic] = []
            for partition, (batches, found) in enumerate(zip(self.topics[topic], kafka.read(topic, layout[topic]))):
                due = [batch for batch in batches if batch.acked_ns < goal_ns]
                _check_log(f"{topic}/{partition} of {new.name}", found, due if is_exact else [], due if is_exact else batches)
                kafka.topics[topic].append([batch for batch in batches if batch.values[0] in found])
        if ORDERS not in layout:
            kafka.create_topic(ORDERS, 2)
        kafka._note_layout()
        kafka.optional = self.delivered()
        for partition in range(len(kafka.topics[ORDERS])):
            kafka.send(ORDERS, partition, 100)  # the logs pass the old offsets before the member comes
        kafka.settle()
        kafka.start_member()
        kafka.check_group()
        committed_ns = max((at_ns for at_ns in self.committed_ns if at_ns < goal_ns), default=0)
        again = [batch for batches in self.topics[ORDERS] for batch in batches
                 if batch.acked_ns < committed_ns and batch.values[0] in kafka.delivered()]
        assert not (is_exact and again), f"the restore has lost the offset of {GROUP} after {again[-1]}"


def _check_log(where: str, found: list[str], due: list[Batch], possible: list[Batch]) -> None:
    """Each batch is whole, there once, and after those that were acknowledged before it was sent."""
    by_first, rest, sent_ns = {batch.values[0]: batch for batch in possible}, found, 0
    while rest:
        batch = by_first.pop(rest[0], None)
        assert batch, f"{where} has {rest[0]} twice, or nobody sent it by then"
        assert rest[:len(batch.values)] == batch.values, f"{where} has {rest[:len(batch.values)]}, not {batch}"
        assert batch.acked_ns > sent_ns, f"{where} has {batch} after a later one"
        rest, sent_ns = rest[len(batch.values):], max(sent_ns, batch.sent_ns)
    lost = [batch for batch in due if batch.values[0] in by_first]
    assert not lost, f"{where} has lost {lost[0]}"
