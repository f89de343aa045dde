"""The JSON gateway. test_differential.py compares its answers with etcd's."""

import base64
import json
import re
import shutil
import socket
import subprocess
import sys
import unittest
from pathlib import Path

from access_case import AccessCase
from etcd_api import EVERYTHING, Code
from gateway_api import Gateway, decode, encode
from harness import page
from harness.env import die_with_parent, seconds, wait_until

PAGE = "docs/etcd/gateway.md"
PUT = b'{"key":"aw==","value":"dg=="}'


def request(path, body, *headers, version="1.1"):
    return "\r\n".join([f"POST /v3/{path} HTTP/{version}", f"Content-Length: {len(body)}", *headers, "", ""]).encode() + body


class GatewayTest(AccessCase):
    def start(self, **options):
        self.node = self.etcd_cluster(1, **options).nodes[1]
        return Gateway(self, self.node.endpoint)

    def send(self, data):
        """A new connection that has sent these bytes, as a file."""
        connection = self.enterContext(socket.create_connection(("127.0.0.1", self.node.etcd_port), seconds(30)))
        connection.sendall(data)
        return self.enterContext(connection.makefile("rwb"))

    def test_the_commands_of_the_page(self):
        self.start()
        lines = re.findall(r"^(curl .*?) +# (.*)$", page.read(PAGE), re.MULTILINE)
        self.assertGreaterEqual(len(lines), 5)
        for line, expected in lines:
            line = line.replace("127.0.0.1:2379", f"-s -m {seconds(30)} --noproxy '*' {self.node.endpoint}")
            with subprocess.Popen("exec " + line, shell=True, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent) as curl:
                self.assertTrue(any(expected in said for said in curl.stdout), line)
                curl.kill()

    def test_the_calls_of_operators(self):
        gateway = self.start()
        wait_until(lambda: gateway.MemberList().members[0].clientURLs == [f"http://{self.node.endpoint}"], "the node is listed")
        self.assertEqual(gateway.post("/v3beta/maintenance/status")[1]["version"], "3.6.0")
        for path in "maintenance/alarm", "maintenance/hashkv", "maintenance/defragment", "kv/lease/leases?x=1", "auth/status":
            self.assertEqual(gateway.post("/v3/" + path, "{}")[0], 200, path)
        self.assertEqual(gateway.post("/v3/maintenance/transfer-leadership", '{"targetID":1}')[0], 200)
        for path, advice in ("auth/user/add", "sluice user"), ("cluster/member/add", "sluice member"), ("lock/lock", "not serve"):
            status, body = gateway.post("/v3/" + path, "{}")
            self.assertEqual(status, 501)
            self.assertIn(advice, body["error"])
        gateway.Put(key=b"k", value=bytes(1_000_000))
        self.etcdctl("snapshot", "save", f"{self.directory}/file")
        blobs = [base64.b64decode(line["result"]["blob"]) for line in gateway.lines("/v3/maintenance/snapshot")]
        self.assertTrue(b"".join(blobs) == Path(self.directory, "file").read_bytes())

    def test_bad_requests_change_nothing_and_keep_their_connection(self):
        gateway = self.start()
        for body in (b"nonsense", b"[]", PUT[:-1], b'{"key":"not Base64!"}', b'{"key":"aw==","lease":"x\\""}', b'{"\xff":\xff}',
                     b'{"key":"aw==","lease":1e30}', b'{"key":5}', b'{"a":' * 50_000 + b"1" + b"}" * 50_000):
            status, answer = gateway.post("/v3/kv/put", body)
            self.assertEqual((status, answer["code"]), (400, 3), body[:50])
            self.assertIn("invalid JSON", answer["error"])
        for size in 1_600_000, 6_000_000:
            self.assert_fails(Code.INVALID_ARGUMENT, "request is too large", gateway.Put, key=b"k", value=bytes(size))
        self.assertEqual(gateway.post("/v3/kv/put", PUT, Origin="http://page.example")[0], 403)
        chunks = b"POST /v3/kv/put HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
        for data, status in ((request("kv/put", PUT, "Transfer-Encoding: chunked"), 400), (chunks + b"-1\r\n", 400),
                             (request("kv/put", PUT, "Content-Length: 0"), 400), (chunks + b"1\r\n" + PUT + b"\r\n", 400),
                             (request("kv/nothing", PUT), 404), (b"GET /v3/kv/range HTTP/1.1\r\n\r\n", 501)):
            self.assertEqual(int(self.send(data).read().split()[1]), status, data)
        self.assertEqual(gateway.Range(key=b"k").header.revision, 1)

    def test_pipelines_and_expect(self):
        self.start()
        answers = self.send(request("kv/put", PUT) * 299 + request("kv/put", PUT, "Connection: close")).read()
        self.assertEqual(list(map(int, re.findall(rb'"revision":"(\d+)"', answers))), list(range(2, 302)))
        connection = self.send(request("kv/put", PUT, "Expect: 100-continue", "Connection: close")[:-len(PUT)])
        self.assertEqual(connection.readline(), b"HTTP/1.1 100 Continue\r\n")
        connection.write(PUT)
        connection.flush()
        self.assertIn(b'"revision":"302"', connection.read())

    def test_large_answers_and_clients_that_do_not_read_them(self):
        gateway, client = self.start(client_memory_bytes="16MiB"), self.connect()
        for size in 0, 700, 9000:
            client.Txn(success=[{"request_put": {"key": b"%d/%d" % (size, i), "value": bytes([i]) * size}} for i in range(128)])
        nested = {"success": [{"request_txn": {"success": [{"request_range": EVERYTHING}] * 2}}]}
        self.assertTrue(gateway.Txn(**nested) == client.Txn(**nested))
        answer = self.send(request("kv/range", encode("Range", EVERYTHING).encode(), version="1.0")).read()
        self.assertTrue(decode("Range", json.loads(answer.split(b"\r\n\r\n")[1])) == client.Range(**EVERYTHING))

        # Clients such as etcd3gw take each chunk for a message.
        watch = self.send(request("watch", encode("Watch", {"create_request": {**EVERYTHING, "start_revision": 2}}).encode()))
        self.assertIn(b"Transfer-Encoding: chunked\r\n", list(iter(watch.readline, b"\r\n")))
        events = []
        while len(events) < 3 * 128:
            events += json.loads(watch.read(int(watch.readline(), 16) + 2))["result"].get("events", [])

        unread = self.send(request("kv/txn", encode("Txn", {"success": [{"request_range": EVERYTHING}] * 12}).encode()))
        wait_until(lambda: "--client-memory-bytes" in self.node.log(), "the node gives up the client")
        self.assertFalse(unread.read().endswith(b"0\r\n\r\n"))
        self.assertEqual(len(gateway.Range(**EVERYTHING).kvs), 3 * 128)

    def test_a_stopping_node_ends_its_streams_with_an_error(self):
        watch = self.start().lines("/v3/watch", '{"create_request":{"key":"aw=="}}')
        self.assertTrue(next(watch)["result"]["created"])
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(list(watch), [{"error": {"code": 14, "grpc_code": 14, "message": "etcdserver: server stopped",
                                                  "http_code": 503, "http_status": "Service Unavailable"}}])

    def test_curl_with_certificates_in_both_versions_of_http(self):
        self.secure_etcd()
        reader = self.add_user("reader", "read")
        value = base64.b64encode(self.random.randbytes(300_000)).decode()

        def curl(version, user, path, body, *more):
            said = subprocess.run(
                ["curl", "-sS", "--noproxy", "*", f"--http{version}", "--cacert", f"{user}/ca.crt", "--cert", f"{user}/tls.crt",
                 "--key", f"{user}/tls.key", "-w", r"\n%{http_version}\n%{http_code}", "-d", "@-", *more,
                 f"https://{self.nodes[1].endpoint}/v3/{path}"],
                input=body, text=True, stdout=subprocess.PIPE, check=True, timeout=seconds(30)).stdout.splitlines()
            self.assertEqual(said[-2], version)
            return int(said[-1]), [json.loads(line) for line in said[:-2] if line]

        for version in "2", "1.1":
            self.assertEqual(curl(version, self.operator, "kv/put", json.dumps({"key": "aw==", "value": value}))[0], 200)
            for spaces in 0, 3_000_000:  # The refusal comes before the end of the request.
                self.assertEqual(curl(version, reader, "kv/put", " " * spaces + PUT.decode())[0], 403)
            self.assertEqual(curl(version, self.operator, "kv/put", PUT.decode(), "-H", "Origin: null")[0], 403)
            self.assertEqual(curl(version, self.operator, "kv/put", "{")[0], 400)
            self.assertTrue(curl(version, reader, "kv/range", '{"key":"aw=="}')[1][0]["kvs"][0]["value"] == value)
            self.assertEqual(curl(version, reader, "maintenance/status", "")[0], 200)
            _, renewals = curl(version, self.operator, "lease/keepalive", '{"ID":1}{"ID":2}')
            self.assertEqual([line["result"]["ID"] for line in renewals], ["1", "2"])


PATRONI = """
import json, signal, sys
from patroni.dcs.etcd3 import Etcd3
signal.alarm(int(sys.argv[2]))  # Patroni would try forever.
store = Etcd3(json.loads(sys.argv[1]))
print(store.attempt_to_acquire_leader(), flush=True)
for _ in sys.stdin:
    print(store.refresh_lease(), store.get_cluster().leader.name, flush=True)  # True would mean a new lease.
"""


@unittest.skipUnless(shutil.which("patroni"), "patroni is not installed")
class PatroniLoginLongTest(AccessCase):
    def test_a_password_with_rights_on_its_keys_outlasts_each_node(self):
        self.secure_etcd(3, allow_discovery_without_login=None)
        self.admin("user", "add", "patroni", "--new-password-file", self.password_file("pw"), "--rights", "read,append",
                   "--on-keys", "/service/*")
        settings = {"hosts": [node.endpoint for node in self.nodes.values()], "protocol": "https", "username": "patroni",
                    "password": "pw", "cacert": str(self.tls / "public/ca.crt"), "scope": "orders", "name": "a", "ttl": 600,
                    "loop_wait": 0, "retry_timeout": int(seconds(30))}
        line = [sys.executable, "-c", PATRONI, json.dumps(settings), str(int(seconds(150)))]
        patroni = self.enterContext(subprocess.Popen(line, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                     preexec_fn=die_with_parent))
        self.addCleanup(patroni.kill)
        self.assertEqual(patroni.stdout.readline(), "True\n")
        for node in self.nodes.values():
            node.kill()
            print(file=patroni.stdin, flush=True)
            self.assertEqual(patroni.stdout.readline(), "False a\n")
            node.start()
            self.wait_until_serving(node, **self.login(self.operator))
