"""engine/examples/tenants.py loses no write and serves no stale read, while it is killed and paused, and tenants come and go."""

import itertools
import queue
import signal
import subprocess
import sys
import threading

import sluice
from harness import page
from harness.case import ProcessTest
from harness.env import die_with_parent, seconds, wait_until

State = frozenset[tuple[str, str]]
KEYS = "ab"


class Server:
    def __init__(self, addresses: list[str], name: str) -> None:
        self.name = name
        self.process = subprocess.Popen([sys.executable, page.ROOT / "engine/examples/tenants.py", ",".join(addresses), name],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        self._answers: queue.Queue[str] = queue.Queue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def send(self, tenant: str, request: str) -> None:
        print(tenant, request, file=self.process.stdin, flush=True)

    def answer(self) -> str | None:
        """Returns None for a failure."""
        line = self._answers.get(timeout=seconds(120))
        assert line, f"{self.name} has ended"
        text = line.rstrip("\n").partition(" ")[2]
        return None if text.startswith("failed:") else text

    def close(self) -> None:
        self.process.kill()
        self._reader.join()
        with self.process:
            pass

    def _read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            self._answers.put(line)
        self._answers.put("")


class Model:
    """The states that each tenant can have. A request that fails drops its writer, so the next success fences it."""

    def __init__(self) -> None:
        self.states: dict[str, set[State]] = {}

    def take(self, tenant: str, request: str, answer: str | None) -> None:
        before = self.states.get(tenant, {State()})
        key, is_write, value = request.partition("=")
        if is_write:
            after = {State((dict(state) | {key: value}).items()) for state in before}
        elif key:
            after = {state for state in before if answer in (None, f"{key}={dict(state).get(key, '')}")}
            assert after, f"{tenant} answers {answer}, but has {before}"
        else:
            after = {State()}
        self.states[tenant] = after if answer else before | after
        if answer and not request:
            del self.states[tenant]


class TenantsTest(ProcessTest):
    ROUNDS = 4

    def setUp(self) -> None:
        super().setUp()
        self.addresses = self.cluster().addresses()
        self.session = self.enterContext(sluice.Session(self.addresses, timeout=seconds(60)))
        self.numbers, self.model = itertools.count(1), Model()
        self.servers = [self.start(), self.start()]

    def start(self) -> Server:
        server = Server(self.addresses, f"db-{next(self.numbers)}")
        self.addCleanup(server.close)
        return server

    def new_write(self) -> str:
        return f"{self.random.choice(KEYS)}={next(self.numbers)}"

    def insist(self, tenant: str, request: str, servers: list[Server]) -> None:
        def succeeds(server: Server) -> bool:
            server.send(tenant, request)
            answer = server.answer()
            self.model.take(tenant, request, answer)
            return answer is not None

        wait_until(lambda: any(map(succeeds, self.random.sample(servers, len(servers)))), f"{tenant} takes {request!r}", 60)

    def come_and_go(self) -> None:
        """The names repeat, so a new tenant can have that of a deleted one."""
        for _ in range(30):
            request = self.random.choices([self.new_write(), self.random.choice(KEYS), ""], [6, 3, 1])[0]
            self.insist(f"t{self.random.randrange(12)}", request, self.servers)

    def owners(self) -> list[str]:
        tenures = [self.session.tenure(self.session.find_group(f"tenants/{tenant}")) for tenant in self.model.states]
        return [tenure.owner if tenure else "" for tenure in tenures]

    def choose_victim(self) -> tuple[Server, Server]:
        """Returns the one with more tenants first."""
        owners = self.owners()
        other, victim = sorted(self.servers, key=lambda server: owners.count(server.name))
        return victim, other

    def wait_for_takeover(self, standby: Server) -> None:
        wait_until(lambda: set(self.owners()) == {standby.name}, "the standby takes over without a request", 60)

    def kill(self) -> None:
        victim, standby = self.choose_victim()
        writes = [(tenant, self.new_write()) for tenant in self.model.states]
        for write in writes:
            victim.send(*write)
        answers = [victim.answer() for _ in range(self.random.randrange(len(writes)))]
        victim.close()
        for (tenant, request), answer in itertools.zip_longest(writes, answers):
            self.model.take(tenant, request, answer)
        self.wait_for_takeover(standby)
        self.servers = [standby, self.start()]

    def pause(self) -> None:
        victim, standby = self.choose_victim()
        victim.process.send_signal(signal.SIGSTOP)
        self.wait_for_takeover(standby)
        for tenant, key in itertools.product(list(self.model.states), KEYS):
            self.insist(tenant, f"{key}={next(self.numbers)}", [standby])
        late = [(tenant, self.random.choice([*KEYS, self.new_write(), ""])) for tenant in self.model.states]
        for request in late:
            victim.send(*request)
        victim.process.send_signal(signal.SIGCONT)
        for tenant, request in late:
            self.model.take(tenant, request, victim.answer())

    def read_all(self) -> None:
        for tenant, key in itertools.product(list(self.model.states), KEYS):
            self.insist(tenant, key, self.servers)

    def test_kills_and_pauses(self) -> None:
        for fault in [self.kill, self.pause] * (self.ROUNDS // 2):
            self.come_and_go()
            fault()
            self.read_all()
        logs = dict(self.session.logs("tenants/"))
        self.assertEqual(set(logs), {f"tenants/{tenant}" for tenant in self.model.states})
        for tenant, states in self.model.states.items():
            records = (record for entry in self.session.replay(logs[f"tenants/{tenant}"]) for record in entry.split())
            self.assertEqual({State(dict(record.decode().split("=") for record in records).items())}, states)


class TenantsLongTest(TenantsTest):
    ROUNDS = 40

    def test_kills_and_pauses(self) -> None:
        super().test_kills_and_pauses()
