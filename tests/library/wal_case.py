"""The base of the tests of writers, replays and names: a node in this process."""

import sluice
from harness.case import ProcessTest
from harness.env import free_port
from test_hooks import NODE

LARGE = b"x" * (2 << 20)  # above batch_bytes_max


def records(session, group, after=sluice.Checkpoint()):
    return [record.decode() for entry in session.replay(group, after) for record in entry.split()]


class WalCase(ProcessTest):
    def setUp(self):
        super().setUp()
        self.address = f"127.0.0.1:{free_port()}"
        self.node = self.start()
        self.session = self.open()

    def start(self):
        return self.enterContext(sluice.Node(self.directory + "/node", listen=self.address, peers={1: self.address},
                                             **NODE | {"groups": 4}))

    def open(self, timeout=60, **options):
        return self.enterContext(sluice.Session(self.address, timeout=timeout, **options))

    def assert_fails(self, code, function, *arguments, **options):
        with self.assertRaises(sluice.Error) as raised:
            function(*arguments, **options)
        self.assertEqual(raised.exception.code, code, raised.exception)
        return raised.exception
