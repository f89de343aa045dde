"""The ports of a node, behind one interface. A test gets a node for each, and talks to it over plain sockets."""

import base64
import contextlib
import hashlib
import http.client
import itertools
import json
import os
import re
import socket
import ssl
import sys
from pathlib import Path

from harness.env import BINARY, free_port, seconds, wait_until
from harness.frames import example, receive_answer, receive_frame, u16
from harness.secure_case import SecureCase

sys.path += [str(Path(__file__).resolve().parents[1] / name) for name in ("kafka", "etcd", "redis")]
import raw_client as kafka  # noqa: E402
import raw_http2 as http2  # noqa: E402
import resp  # noqa: E402

GROUP = 1  # the default of etcd and Redis


def receive(connection, size):
    data = b""
    while len(data) < size:
        data += (more := connection.recv(size - len(data)))
        if not more:
            raise ConnectionError("the node closed the connection")
    return data


def data_of(line):
    """The bytes of an entry that `sluice read --format json` has printed."""
    entry = json.loads(line)
    return base64.b64decode(entry["data_base64"]) if "data_base64" in entry else entry["data"].encode()


class Port:
    """A connection is a socket. Its functions raise OSError if the node closes it."""

    command = "serve"
    limit_option = None  # that the node names when it is at its limit of connections
    group_option = None
    holder = "user-operator"  # of a certificate that the port accepts

    def __init__(self, test, cluster):
        self.test, self.cluster, self.node, self.number = test, cluster, cluster.nodes[1], free_port()
        self.address = f"127.0.0.1:{self.number}"
        self.node.command = self.command

    def configure(self, has_tls, limit):
        """Sets the options of the node."""
        raise NotImplementedError

    def greet(self, connection):
        """The first request, which needs a user. Returns whether it is served."""
        raise NotImplementedError

    def serves_again(self, connection):
        """A further request."""
        return self.greet(connection)

    def prepare_writes(self):
        pass

    def write(self, connection, value):
        """Returns whether it is acknowledged."""
        raise NotImplementedError

    def stored(self, connection):
        """Bytes that include each stored value."""
        raise NotImplementedError

    def dial(self):
        return self.test.enterContext(socket.create_connection(("127.0.0.1", self.number), seconds(30)))

    def attempt(self, tls=None):
        """A new connection that is served, or None."""
        connection = None
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            connection = self.dial()
            if tls:
                connection = self.test.enterContext(tls.wrap_socket(connection, server_hostname="127.0.0.1"))
            if self.greet(connection):
                return connection
        return connection and connection.close()

    def connect(self, tls=None):
        return wait_until(lambda: self.attempt(tls), f"{type(self).__name__} serves", 60, 0.05)

    def tool(self, *arguments, **options):
        return self.test.sluice(*arguments, "--cluster", self.node.address, "--cluster-id", self.cluster.name, **options)


class OwnPort(Port):
    limit_option = "--connections-max"

    def configure(self, has_tls, limit):
        self.number = self.node.port
        self.node.options.update({"connections-max": limit} if limit else {})

    def greet(self, connection):
        connection.sendall(example("hello-reader"))
        reply = receive_frame(connection)
        return bool(reply) and reply[5] == 2 and u16(reply, 0) == 0

    def serves_again(self, connection):
        connection.sendall(example("read"))
        return receive_answer(connection)[5:6] == b"\7"

    def prepare_writes(self):
        self.pipe = self.cluster.pipe()

    def write(self, connection, value):
        return self.pipe.append(value.decode(), timeout_ms=1000)["ok"]

    def stored(self, connection):
        return self.tool("read", "--level", "linearizable", check=0).stdout


class KafkaPort(Port):
    limit_option = "--kafka-connections-max"

    def configure(self, has_tls, limit):
        self.node.options.update({"kafka": self.address, "segment-bytes": 12 << 20})
        self.node.options.update({"kafka-connections-max": limit} if limit else {})

    def ask(self, connection, request):
        connection.sendall(kafka.frame_of(request))
        return request.RESPONSE_TYPE.decode(receive(connection, int.from_bytes(receive(connection, 4), "big"))[4:])

    def greet(self, connection):
        return bool(self.ask(connection, kafka.MetadataRequest[5]([], False)).brokers)

    def prepare_writes(self):
        self.tool("topic", "create", "t", check=0)

    def write(self, connection, value):
        return kafka.produced(self.ask(connection, kafka.produce_request("t", kafka.batch([value])))).error == 0

    def stored(self, connection):
        def ask(request):
            return self.ask(connection, request)

        def end():
            _, error, _, offset = ask(kafka.OffsetRequest[3](-1, 0, [("t", [(0, kafka.LATEST)])])).topics[0][1][0]
            return error == 0 and offset

        last, values, offset = wait_until(end, "the partition has a leader", 60), [], 0
        while offset < last and (records := kafka.records(kafka.fetched(ask(kafka.fetch_request("t", {0: offset})))[0])):
            values += [value for _, value in records]
            offset = records[-1][0] + 1
        return b"".join(values)


class EtcdPort(Port):
    command, limit_option, group_option = "etcd", "--client-connections-max", "--group"

    def configure(self, has_tls, limit):
        self.streams = {}
        self.node.options.update({"listen-client-urls": f"http{'s' * has_tls}://{self.address}", "segment-bytes": 12 << 20})
        self.node.options.update({"client-connections-max": limit} if limit else {})

    def call(self, connection, path, *fields):
        """`fields`: the first fields of the request, as short bytes. Returns the response, or None after an error."""
        if connection not in self.streams:
            self.streams[connection] = itertools.count(1, 2)
            window = (1 << 30).to_bytes(4, "big")
            connection.sendall(http2.PREFACE + http2.frame(http2.SETTINGS, payload=b"\0\4" + window) +
                               http2.frame(http2.WINDOW, payload=window))
        stream, response = next(self.streams[connection]), None
        message = b"".join(bytes([number << 3 | 2, len(field)]) + field for number, field in enumerate(fields, 1))
        connection.sendall(http2.headers(stream, path) +
                           http2.data(stream, len(message).to_bytes(5, "big") + message, http2.END_STREAM))
        while True:
            head = receive(connection, 9)
            kind, flags, payload = head[3], head[4], receive(connection, int.from_bytes(head[:3], "big"))
            if kind == http2.DATA:
                response = (response or b"") + payload
            if kind == http2.RESET or (kind == http2.HEADERS and flags & http2.END_STREAM):
                return response

    def greet(self, connection):
        return self.call(connection, http2.RANGE, b"key") is not None

    def write(self, connection, value):
        return self.call(connection, http2.PUT, value) is not None

    def stored(self, connection):
        return wait_until(lambda: self.call(connection, http2.RANGE, b"\0", b"\0"), "the keys are listed", 60)


class RedisPort(Port):
    command, limit_option, group_option = "redis", "maxclients", "--redis-group"

    def configure(self, has_tls, limit):
        self.node.options["redis-listen"] = self.address
        if has_tls:
            self.node.options.update({"redis-tls-dir": self.node.options["tls-dir"], "redis-tls-verify-clients": None})
        if limit:
            self.node.options["redis-config"] = Path(self.cluster.directory, "redis.conf")
            self.node.options["redis-config"].write_text(f"maxclients {limit}\n")

    def ask(self, connection, *words):
        """The first line of the reply."""
        connection.sendall(resp.encode(*words))
        line = b""
        while not line.endswith(b"\r\n"):
            line += receive(connection, 1)
        return line[:-2]

    def greet(self, connection):
        return self.ask(connection, "PING") == b"+PONG"

    def write(self, connection, value):
        return self.ask(connection, "APPEND", "all", value).startswith(b":")

    def stored(self, connection):
        return receive(connection, int(self.ask(connection, "GET", "all")[1:]) + 2)


class SentinelPort(RedisPort):
    def configure(self, has_tls, limit):
        super().configure(has_tls, limit)
        self.node.options.update({"redis-listen": "127.0.0.1:0", "redis-sentinel-listen": self.address})


class ForwardingPort(RedisPort):
    """The test takes the part of a node that forwards its clients to the primary."""

    holder = "node-2"

    def configure(self, has_tls, limit):
        super().configure(False, limit)
        self.node.options.update({"redis-listen": "127.0.0.1:0", "redis-forward-listen": self.address})
        self.login = ["--tls-dir", self.test.operator] if has_tls else []
        self.keys = {}  # by the node's process

    def key(self):
        """That of proxy/greeting.h, or None before the first takeover."""
        entries = self.tool("read", "--group", GROUP, "--format", "json", *self.login, check=None).stdout.splitlines()
        takeovers = [data[2:10] for data in map(data_of, entries) if data.startswith(b"\1\1")]
        salt = hashlib.sha256(bytes(8) + self.cluster.name.encode()).digest()
        return bytes(a ^ b for a, b in zip(takeovers[-1], salt)) if takeovers else None

    def greet(self, connection):
        if not (key := self.keys.get(self.node.process) or self.key()):
            return False
        connection.sendall(b"SLRF\2" + key + bytes(9))  # no hand-over, and two empty addresses
        if receive(connection, 1) != b"\6":
            return False
        self.keys[self.node.process] = key
        return self.serves_again(connection)

    def serves_again(self, connection):
        return super().greet(connection)


class MetricsPort(Port):
    def configure(self, has_tls, limit):
        self.node.options["metrics"] = self.address

    def greet(self, connection):
        connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: node\r\n\r\n")
        with http.client.HTTPResponse(connection) as answer:
            try:
                answer.begin()
                return b"sluice_" in answer.read() and answer.status == 200
            except http.client.IncompleteRead:
                return False

    def write(self, connection, value):
        return self.greet(connection)

    stored = None


LISTENERS = KafkaPort, EtcdPort, RedisPort
PROTOCOLS = OwnPort, *LISTENERS
ALL = *PROTOCOLS, MetricsPort


class PortCase(SecureCase):
    def for_each(self, kinds, row):
        """Runs row(kind) for each kind of port."""
        for kind in kinds:
            with self.subTest(kind.__name__):
                if kind is EtcdPort and not os.path.exists(f"{os.path.realpath(BINARY)}-etcd"):
                    self.skipTest("`sluice etcd` is not built")
                try:
                    row(kind)
                finally:
                    for cluster in self.clusters:
                        cluster.close()

    def port(self, kind, has_tls=False, limit=None, start=True, cluster=None):
        """A cluster of one node with such a port. With `has_tls` it is secure."""
        port = kind(self, cluster or self.cluster(1, start=False))
        if has_tls:
            self.sluice("tls", "node", 1, "--dir", self.tls, "--host", "127.0.0.1", check=0)
            port.node.options["tls-dir"] = self.tls / "node-1"
        port.configure(has_tls, limit)
        if start:
            port.node.start()
        return port

    def client_tls(self, tls_dir):
        context = ssl.create_default_context(cafile=self.tls / "public/ca.crt")
        context.load_cert_chain(f"{tls_dir}/tls.crt", f"{tls_dir}/tls.key")
        return context

    def authority(self, *arguments):
        """`openssl ca` as the cluster's authority."""
        office = Path(self.directory, "office")
        office.mkdir(exist_ok=True)
        (office / "index").touch()
        (office / "ca.cnf").write_text(
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={office}/index\nnew_certs_dir={office}\nrand_serial=yes\nunique_subject=no\n"
            "default_md=sha256\ndefault_crl_days=1\npolicy=any\ncopy_extensions=copy\n[any]\ncommonName=supplied\n")
        self.openssl("ca", "-batch", "-config", office / "ca.cnf", "-cert", self.tls / "authority.pem",
                     "-keyfile", self.tls / "authority.pem", *arguments)

    def sign_again(self, tls_dir, end):
        """Gives the holder a certificate with the same name and key, which is valid until `end`."""
        uri = re.search(r"URI:\S+", self.openssl("x509", "-in", f"{tls_dir}/tls.crt", "-noout", "-ext", "subjectAltName"))[0]
        self.openssl("req", "-new", "-key", f"{tls_dir}/tls.key", "-subj", "/CN=holder", "-addext", f"subjectAltName={uri}",
                     "-out", f"{tls_dir}/request")
        self.authority("-notext", "-in", f"{tls_dir}/request", "-startdate", "20200101000000Z", "-enddate", end,
                       "-out", f"{tls_dir}/tls.crt")

    def revocation(self, tls_dir):
        """A CRL with the holder's certificate."""
        self.authority("-revoke", f"{tls_dir}/tls.crt")
        self.authority("-gencrl", "-out", Path(self.directory, "crl"))
        return Path(self.directory, "crl").read_text()
