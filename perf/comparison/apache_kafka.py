"""Three servers of Apache Kafka from the installation that the user names, for the set `headline`."""

import base64
import contextlib
import os
import shutil
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from . import kafka, process, threads
from .rows import COMPILER_SHARE, HEADLINE_FIXED, HEADLINE_PEAK, KAFKA, KAFKA_FLUSH, Headline

START, STORAGE = "bin/kafka-server-start.sh", "bin/kafka-storage.sh"
TOPIC_SETTINGS: dict[str, dict[str, int]] = {KAFKA: {}, KAFKA_FLUSH: {"flush.messages": 1}}
# A pass of the warm-up runs each of the four measured loads. The JVMs are warm when their compilers are almost idle during a pass.
WARM_UP_LOAD_SECONDS, WARM_UP_PASSES_MAX, WARM_COMPILER_SHARE = 15, 4, 0.1
# On a few busy cores, one compiler thread gets little time, and the warm-up takes longer. Threads that end would hide their time.
COMPILER_OPTIONS = "-XX:CICompilerCount=6 -XX:-UseDynamicNumberOfCompilerThreads"


def version_in(home: str) -> str | None:
    """Reads the version from the name of the server's jar, such as kafka_2.13-4.3.1.jar."""
    versions = [jar.stem.partition("-")[2] for jar in Path(home).glob("libs/kafka_*-*.jar")]
    return min(versions, key=len) if versions else None  # the jars of sources and tests have a suffix


def problem_with(home: str) -> str | None:
    """Returns why Kafka cannot start from this directory."""
    lacking = [script for script in (START, STORAGE) if not os.access(Path(home, script), os.X_OK)]
    lacking += [] if version_in(home) else ["libs/kafka_*.jar"]
    if lacking:
        return f"{home} is no installation of Apache Kafka: it lacks {', '.join(lacking)}. Name the unpacked binary download"
    java = os.path.join(os.environ["JAVA_HOME"], "bin/java") if os.environ.get("JAVA_HOME") else "java"
    return None if shutil.which(java) else f"cannot run {java}: install Java 17 or later, or set JAVA_HOME"


def properties(node: int, brokers: list[str], controllers: list[str], data_dir: Path) -> str:
    """Returns the configuration of the server with this index. Each listener names its address, because the default is all interfaces."""
    settings = {
        "process.roles": "broker,controller",
        "node.id": node + 1,
        "controller.quorum.voters": ",".join(f"{i + 1}@{address}" for i, address in enumerate(controllers)),
        "controller.listener.names": "CONTROLLER",
        "listeners": f"PLAINTEXT://{brokers[node]},CONTROLLER://{controllers[node]}",
        "log.dirs": data_dir,
        "auto.create.topics.enable": "false",
        # The kernel sizes the buffers, as it does for Sluice. The defaults are smaller than a batch.
        "socket.send.buffer.bytes": -1,
        "socket.receive.buffer.bytes": -1,
        "replica.socket.receive.buffer.bytes": -1,
        # As in the OpenMessaging Benchmark. With one, a follower flushes its partitions one after the other.
        "num.replica.fetchers": 8,
        # With the defaults, Kafka deletes old segments after minutes, and a run fills the disk.
        "log.segment.bytes": kafka.HEADLINE_PARTITION_BYTES,
        "log.retention.check.interval.ms": 1000,
        "log.segment.delete.delay.ms": 1000}
    return "".join(f"{name}={value}\n" for name, value in settings.items())


def environment(log_dir: Path) -> dict[str, str]:
    """Kafka's scripts would write logs into the installation, and open ports for JMX or a debugger on all interfaces."""
    inherited = {name: value for name, value in os.environ.items() if name not in ("JMX_PORT", "KAFKA_DEBUG")}
    return {"KAFKA_HEAP_OPTS": "-Xms2G -Xmx2G", "KAFKA_OPTS": COMPILER_OPTIONS, **inherited, "LOG_DIR": str(log_dir),
            "KAFKA_JMX_OPTS": "-Dkafka.jmx=off"}  # any text replaces the scripts' options


def compiler_share(servers: list[threads.Times]) -> float:
    """Returns the share of the JIT compilers in the processor time. Linux cuts the names of their threads."""
    compiling_ns = sum(ns for server in servers for name, ns in server.threads.items() if "CompilerThre" in name)
    return compiling_ns / max(1, sum(server.total_ns for server in servers))


@contextlib.contextmanager
def three_servers(home: str, directory: Path) -> Iterator[kafka.Brokers]:
    ports = process.free_ports(6)
    brokers, controllers = ([f"127.0.0.1:{port}" for port in part] for part in (ports[:3], ports[3:]))
    cluster_id = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
    children: list[subprocess.Popen[bytes]] = []
    try:
        for node in range(3):
            config, env = directory / f"server-{node}.properties", environment(directory / f"logs-{node}")
            config.write_text(properties(node, brokers, controllers, directory / f"data-{node}"), encoding="utf-8")
            process.run([os.path.join(home, STORAGE), "format", f"--cluster-id={cluster_id}", f"--config={config}"], 120, env)
            children.append(process.start([os.path.join(home, START), str(config)], directory / f"output-{node}", env))
        for node, child in enumerate(children):
            try:
                process.wait_for_port(ports[node], child, 120)
            except process.Failed as error:
                raise process.Failed(f"{error}: {process.last_line(directory / f'output-{node}')}") from error
        yield kafka.Brokers(brokers, [child.pid for child in children])  # the scripts end with `exec java`
    finally:
        process.stop(children)


class Cluster:
    """Starts and warms up at its first run, and serves further runs with a topic each until stop()."""

    def __init__(self, home: str, driver: str, place: str, say: Callable[[str], None]) -> None:
        self.home, self.driver, self.place, self.say = home, driver, place, say
        self.stack = contextlib.ExitStack()
        self.brokers: kafka.Brokers | None = None
        self.directory = Path()
        self.topics = 0

    def run(self, system: str, load: Headline, seconds: float) -> dict[str, Any]:
        """Raises Failed."""
        try:
            if not self.brokers:
                self.start()
            return {**self.run_topic(load, TOPIC_SETTINGS[system], seconds), "version": version_in(self.home)}
        except process.Failed:
            self.stop()  # the topic of a failed run would disturb the next one
            raise

    def start(self) -> None:
        kafka.require(self.driver)
        self.directory = Path(self.stack.enter_context(tempfile.TemporaryDirectory(dir=self.place)))
        self.brokers = self.stack.enter_context(three_servers(self.home, self.directory))
        for number in range(1, WARM_UP_PASSES_MAX + 1):
            watch = threads.Watch(self.brokers.pids)
            rates = [self.run_topic(load, settings, WARM_UP_LOAD_SECONDS, warmup=0)["entries_per_s"]
                     for load in (HEADLINE_PEAK, HEADLINE_FIXED) for settings in TOPIC_SETTINGS.values()]
            share = compiler_share(watch.stop())
            self.say(f"  Kafka warms up, pass {number} of at most {WARM_UP_PASSES_MAX}: {rates[0]:,.0f} entries/s, {share:.0%} in its compilers")
            if share <= WARM_COMPILER_SHARE:
                break

    def run_topic(self, load: Headline, settings: dict[str, int], seconds: float, warmup: float = kafka.HEADLINE_WARMUP_SECONDS) -> dict[str, Any]:
        assert self.brokers
        self.topics += 1
        topic = f"perf{self.topics}"
        watch = threads.Watch(self.brokers.pids)
        result = kafka.drive_headline(self.driver, self.brokers, load, seconds, warmup, topic, settings)
        result[COMPILER_SHARE] = compiler_share(watch.stop())
        # The next run must not pay for the deletion of this topic, or for its dirty pages.
        until = time.monotonic() + 60
        while any(self.directory.glob(f"data-*/{topic}-*")):
            if time.monotonic() > until:
                raise process.Failed(f"Kafka has not deleted the files of the topic {topic} within 60 s")
            time.sleep(0.2)
        os.sync()
        return result

    def stop(self) -> None:
        self.brokers = None
        self.stack.close()
