"""A client of etcd's API.

Its messages are etcd's own: their description is read from the program etcdctl. So a wrong name or field number in
Sluice's .proto files fails a test.
"""

import functools
import os
import queue
import re
import shutil
import threading
import zlib
from pathlib import Path

# No child of a test uses gRPC, and gRPC's handlers for fork() wait for all running calls.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
# Between calls, only this timer advances a connection that is being made. Its default is 5 s.
os.environ["GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS"] = "50"
os.environ.setdefault("GRPC_VERBOSITY", "NONE")

import grpc  # noqa: E402
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory  # noqa: E402

from harness.env import seconds  # noqa: E402

Error, Code = grpc.RpcError, grpc.StatusCode
FILES = "kv.proto", "auth.proto", "rpc.proto"
GO_GZIP_HEADER = b"\x1f\x8b\x08\0\0\0\0\0\x02\xff"
HAS_LEADER = (("hasleader", "true"),)


def _load_descriptions():
    """Go's generated code holds each .proto file as a compressed FileDescriptorProto."""
    program, found = Path(shutil.which("etcdctl", path=os.defpath) or shutil.which("etcdctl")).read_bytes(), {}
    for start in re.finditer(re.escape(GO_GZIP_HEADER), program):
        data = zlib.decompressobj(31).decompress(program[start.start():start.start() + (1 << 16)])
        file = descriptor_pb2.FileDescriptorProto.FromString(data)
        found[file.name] = file
    pool = descriptor_pool.DescriptorPool()
    for count, name in enumerate(FILES):
        found[name].dependency[:] = FILES[:count]  # The others only declare options.
        pool.Add(found[name])
    return pool


POOL = _load_descriptions()
METHODS = {method.name: method for service in POOL.FindFileByName("rpc.proto").services_by_name.values()
           for method in service.methods}
# All at once, because protobuf's factory is not safe for threads.
_CLASSES = message_factory.MessageFactory(POOL).GetMessages(FILES)


def message(name):
    """The class of a message, such as PutRequest."""
    return _CLASSES[f"etcdserverpb.{name}"]


def prefix(key):
    """The fields for all keys that begin with `key`."""
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}


EVERYTHING = {"key": b"\0", "range_end": b"\0"}


@functools.cache
def _keep_grpc_running():
    """After its last channel, gRPC ends its threads in the background, and a fork() meanwhile aborts the process. This channel
    stays, and never connects. It is not made at the import, because a process with threads cannot enter a user namespace."""
    return grpc.insecure_channel("127.0.0.1:0", [("grpc.enable_http_proxy", 0)])


class Client:
    """One connection. Each call without a stream is a method: client.Put(key=b"k", value=b"v"). Nested messages are
    dictionaries. A failed call raises Error, which has code() and details()."""

    def __init__(self, address, authority=None, tls_dir=None, timeout_s=30.0, window_grows=True):
        """`authority` is a file, and switches TLS on. `tls_dir` has the client's certificate. If its window grows, gRPC can
        buffer any amount that nobody has read."""
        _keep_grpc_running()
        self.timeout_s, self.token = timeout_s, None
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_retries", 0),
                   ("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 200),
                   ("grpc.max_receive_message_length", -1), ("grpc.http2.bdp_probe", int(window_grows))]
        if authority:
            own = [Path(tls_dir, name).read_bytes() for name in ("tls.key", "tls.crt")] if tls_dir else []
            self.channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(Path(authority).read_bytes(), *own),
                                               options)
        else:
            self.channel = grpc.insecure_channel(address, options)

    def close(self):
        self.channel.close()

    def use_token(self, token):
        """Later calls and streams without their own metadata send the token."""
        self.token = (("token", token),)

    def stub(self, name, kind="unary_unary"):
        """Returns gRPC's callable for a method, and the class of its requests."""
        method = METHODS[name]
        request, response = message(method.input_type.name), message(method.output_type.name)
        return getattr(self.channel, kind)(f"/{method.containing_service.full_name}/{name}",
                                           request.SerializeToString, response.FromString), request

    def __getattr__(self, name):
        if name not in METHODS:
            raise AttributeError(name)
        stub, request = self.stub(name)

        def call(timeout_s=None, metadata=None, **fields):
            return stub(request(**fields), timeout=seconds(timeout_s or self.timeout_s), metadata=metadata or self.token)

        setattr(self, name, call)
        return call

    def get(self, key, **fields):
        """The value, or None."""
        return next((pair.value for pair in self.Range(key=key, **fields).kvs), None)

    def revision(self):
        return self.Range(key=b"\0").header.revision

    def stream(self, name, metadata=None):
        """`name` is Watch or LeaseKeepAlive."""
        return Stream(*self.stub(name, "stream_stream"), metadata or self.token)

    def watch(self, metadata=None, **fields):
        """A new stream with one watch, which the server has confirmed."""
        stream = self.stream("Watch", metadata)
        answer = stream.ask(create_request=fields)
        assert answer.created and not answer.canceled, answer
        return stream


class Stream:
    """A thread reads all answers at once, and keeps them."""

    def __init__(self, stub, request, metadata):
        self.request = request
        self.requests, self.answers = queue.SimpleQueue(), queue.SimpleQueue()
        self.call = stub(iter(self.requests.get, None), metadata=metadata)
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        try:
            for answer in self.call:
                self.answers.put(answer)
            self.answers.put(EOFError("the server has ended the stream"))
        except Error as error:
            self.answers.put(error)
        self.requests.put(None)

    def close(self):
        self.call.cancel()

    def send(self, **fields):
        self.requests.put(self.request(**fields))

    def poll(self, timeout_s):
        """The next answer, or None after the time-out. Raises Error or EOFError if the stream has ended."""
        try:
            answer = self.answers.get(timeout=timeout_s)
        except queue.Empty:
            return None
        if isinstance(answer, Exception):
            raise answer
        return answer

    def next(self, timeout_s=30.0):
        answer = self.poll(seconds(timeout_s))
        assert answer is not None, f"no answer on the stream within {seconds(timeout_s)} s"
        return answer

    def ask(self, **fields):
        self.send(**fields)
        return self.next()

    def events(self, count):
        """At least so many further events."""
        events = []
        while len(events) < count:
            answer = self.next()
            assert not answer.canceled, answer
            events += answer.events
        return events
