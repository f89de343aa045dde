"""The start and the stop of a node: its group, its options, and its clients meanwhile."""

import struct
from itertools import islice

import raw_http2 as raw
from etcd_api import Code, Error, message, prefix
from etcd_case import GROUP, EtcdCase, watch_with_leader
from harness.env import seconds, wait_until
from harness.metrics import get


class ServerTest(EtcdCase):
    def test_a_group_with_other_data_is_never_taken(self):
        cluster = self.etcd_cluster(1, start=False, groups=2)
        node = self.nodes[1]
        with_etcd = dict(node.options)
        node.command, node.options = "serve", {name: value for name, value in with_etcd.items() if "client-urls" not in name}
        cluster.start()
        append = ["append", "--cluster", node.address, "--cluster-id", cluster.name, "--group", GROUP]
        self.sluice(*append, stdin=b"mine\n", check=0)
        node.stop()

        node.command, node.options = "etcd", with_etcd
        node.spawn()
        self.assertEqual(node.process.wait(seconds(60)), 1)
        self.assertIn("group 1 has other data: name an unused group in --group", node.log())

        del node.options["groups"]
        node.options["group"] = 3
        self.restart(node)
        self.connect().Put(key=b"k")
        self.assertEqual(self.tool("read", "--group", GROUP), "mine\n")

    def test_wrong_options_are_explained(self):
        node = ["etcd", "--cluster-id", "a", "--node-id", 1, "--data-dir", "/nonexistent", "--listen", "127.0.0.1:1",
                "--peer", "1=127.0.0.1:1"]
        for options, text in (
                (["--listen-client-urls", "127.0.0.1:2379"], "is not http://HOST:PORT"),
                (["--listen-client-urls", "http://127.0.0.1:99999"], "is not http://HOST:PORT"),
                (["--listen-client-urls", "http://0.0.0.0:2379"], "--advertise-client-urls"),
                (["--listen-client-urls", "https://127.0.0.1:2379"], "needs --tls-dir"),
                (["--client-cert-auth"], "needs https"),
                (["--watch-progress-notify-interval", "often"], "such as 5s"),
                (["--group", 0], "--group")):
            self.assertIn(text, self.sluice(*node, *options, check=2).stderr.decode())

    def test_puts_that_wait_for_company_are_applied_in_order_and_answered(self):
        self.etcd_cluster()
        leader = self.leader()
        for node in leader, next(node for node in self.nodes.values() if node is not leader):
            connection = raw.RawConnection(node.etcd_port)
            self.addCleanup(connection.close)
            keys = {stream: b"%d/%04d" % (node.id, stream) for stream in range(1, 800, 2)}
            calls = (raw.headers(stream, raw.PUT) + raw.data(stream, raw.prefixed(message("PutRequest")(key=key)), raw.END_STREAM)
                     for stream, key in keys.items())
            for burst in [b"".join(islice(calls, count)) for count in (70, 1, 129, 3, 196, 1)]:
                connection.send(burst)
            answered = (stream for kind, _, stream, _ in connection.frames() if kind == raw.DATA)
            self.assertEqual(sorted(islice(answered, len(keys))), list(keys))
            stored = self.connect().Range(**prefix(b"%d/" % node.id)).kvs
            self.assertEqual([pair.mod_revision - stored[0].mod_revision for pair in stored], list(range(len(keys))))

    def test_a_node_that_stops_answers_the_calls_that_were_on_their_way(self):
        self.etcd_cluster(1)
        node = self.nodes[1]
        connection = raw.RawConnection(node.etcd_port)
        self.addCleanup(connection.close)
        request = raw.prefixed(message("PutRequest")(key=b"late", value=b"but taken"))
        connection.send(raw.headers(1, raw.PUT) + raw.frame(raw.PING, payload=bytes(8)))
        connection.next(raw.PING)
        node.process.terminate()
        self.assertEqual(connection.next(raw.GOAWAY), struct.pack(">II", 2**31 - 1, 0))
        connection.send(raw.data(1, request, raw.END_STREAM))
        self.assertEqual(message("PutResponse").FromString(connection.next(raw.DATA)[5:]).header.revision, 2)
        self.assertEqual(node.process.wait(seconds(30)), 0)
        self.restart(node)
        self.assertEqual(self.connect().get(b"late"), b"but taken")

    def test_a_node_without_a_leader_ends_only_the_watches_that_need_one(self):
        self.etcd_cluster()
        survivor = self.leader()
        client, others = self.connect(survivor), [node for node in self.nodes.values() if node is not survivor]
        patient, strict = client.watch(key=b"k"), watch_with_leader(client, key=b"k")
        for node in others:
            node.pause()
        self.assert_fails(Code.UNAVAILABLE, "etcdserver: no leader", strict.next)
        self.assertIsNone(client.get(b"k", serializable=True))
        self.assertEqual([get(survivor.endpoint, path)[0] for path in ("/readyz", "/livez")], [503, 200])
        for node in others:
            node.resume()
        self.wait_until_serving(others[0])
        self.connect(others[0]).Put(key=b"k", value=b"v")
        self.assertEqual(patient.events(1)[0].kv.value, b"v")

    def test_a_node_that_starts_without_a_majority_is_not_ready_and_serves_no_reads(self):
        self.etcd_cluster()
        first, second, _ = self.nodes.values()
        wait_until(lambda: get(first.endpoint, "/readyz")[0] == 200, "the node is ready")
        for node in self.nodes.values():
            node.kill()
        first.start()
        wait_until(lambda: get(first.endpoint, "/livez")[0] == 200, "the port is open")
        self.assertEqual(get(first.endpoint, "/readyz"), (503, '{"health":"false","reason":"STARTING"}'))
        self.assertRaises(Error, self.connect(first).get, b"k", serializable=True, timeout_s=1)
        second.start()
        wait_until(lambda: get(first.endpoint, "/readyz")[0] == 200, "the node is ready", 60, 0.05)
