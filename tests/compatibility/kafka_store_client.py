"""The requests to the secure Kafka cluster of a store. Answers have the form of its expected.json."""

import ssl
import struct
from types import SimpleNamespace

from kafka.protocol.admin import SaslAuthenticateRequest, SaslHandShakeRequest
from kafka.protocol.fetch import FetchRequest
from kafka.record.default_records import DefaultRecordBatch
from kafka.scram import ScramClient

import golden
from feature_store import PASSWORD, NotYet

golden.use_clients_of("kafka")

from flexible import flexible, read, write  # noqa: E402
from heartbeats import PARTITIONS, FindCoordinator  # noqa: E402
from raw_client import GZIP, RawClient  # noqa: E402

ASSIGNMENT = ([("uuid", "text", ["i"])],)
MEMBER = ("text", "text", "text", "i", "text", "text", ["text"], "text", ASSIGNMENT, ASSIGNMENT)
DescribeGroups = flexible(69, 0, (["text"], "?"), ("i", [("h", "text", "text", "text", "i", "i", "text", [MEMBER], "i")]))


def require(error):
    if error:
        raise NotYet(f"Kafka's error {error}")


def rows(values):
    """In expected.json, each element of an array of the protocol is a list."""
    return [[value] for value in values]


class Client(RawClient):
    def __init__(self, port, tls, mechanism=None):
        """With a mechanism of SCRAM it is the user billing, else the operator."""
        super().__init__(port)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(tls / "public/ca.crt")
        if not mechanism:
            context.load_cert_chain(tls / "user-operator/tls.crt", tls / "user-operator/tls.key")
        self.input.close()
        self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.input = self.socket.makefile("rb")
        if mechanism:
            require(self.ask(SaslHandShakeRequest[1](mechanism)).error_code)
            scram = ScramClient("billing", PASSWORD, mechanism)
            scram.process_server_first_message(self.authenticate(scram.first_message()))
            scram.process_server_final_message(self.authenticate(scram.final_message()))

    def authenticate(self, text):
        answer = self.ask(SaslAuthenticateRequest[0](text.encode()))
        require(answer.error_code)
        return answer.sasl_auth_bytes.decode()

    def leaders(self):
        """Returns {(topic, partition): node}."""
        found = {(topic, row[1]): row[2] for _, topic, _, partitions in self.metadata().topics for row in partitions}
        if min(found.values(), default=-1) < 0:
            raise NotYet(f"a partition has no leader: {found}")
        return found

    def coordinator(self):
        _, node, _, _, error, _ = self.ask(FindCoordinator(0, ["any"]))[1][0]
        require(error)
        return node

    def offset_at(self, place, time_ms):
        error, _, offset = self.find(place[0], time_ms, place[1])
        require(error)
        return offset

    def batches(self, place, offset, isolation):
        """Yields the batches of records that a consumer with this isolation level sees, each with its number of records."""
        while True:
            request = FetchRequest[10](-1, 0, 0, 1 << 20, isolation, 0, -1, [(place[0], [(place[1], -1, offset, -1, 1 << 20)])], [])
            answer = self.ask(request)
            require(answer.error_code)
            _, error, end, stable, _, aborted, data = answer.topics[0][1][0]
            require(error)
            if offset >= (stable if isolation else end):
                return
            if not data:
                raise NotYet(f"nothing at offset {offset} of {place}")
            aborted = set(aborted or ())
            while data:
                base, size, last, producer, count = struct.unpack_from(">qi11xi16xq6xi", data)
                batch, data, offset = DefaultRecordBatch(data[:12 + size]), data[12 + size:], base + last + 1
                assert batch.validate_crc(), f"a wrong checksum at offset {base} of {place}"
                ranges = {one for one in aborted if one[0] == producer and one[1] < offset}
                if batch.is_control_batch:
                    aborted -= ranges
                elif not (ranges and batch.is_transactional):
                    yield batch, count

    def consume(self, place, start, isolation):
        """Returns [offset, key, value] for each record, or [offset, codec, count] for a batch whose codec Python lacks."""
        found = []
        for batch, count in self.batches(place, start, isolation):
            if batch.compression_type > GZIP:
                found.append([batch.base_offset, batch.compression_type, count])
            else:
                found += ([record.offset, *(None if part is None else part.decode() for part in (record.key, record.value))]
                          for record in batch if record.offset >= start)
        return found

    def describe(self, group):
        error, _, _, state, epoch, _, _, members, _ = self.ask(DescribeGroups([group], False))[1][0]
        require(error)
        return {"state": state, "epoch": epoch, "members": sorted(
            [name, instance or "", rack or "", *more, rows(topics), pattern or "",
             [[uuid.hex(), topic, rows(partitions)] for uuid, topic, partitions in assigned]]
            for name, instance, rack, *more, topics, pattern, (assigned,), _ in members)}

    def heartbeat(self, group, member, epoch, owned):
        """Returns the epoch and the partitions of the member afterwards."""
        def decode(stream):
            _, _, error, _, _, new_epoch, _, present = (read(field, stream) for field in ((), "i", "h", "text", "text", "i", "i", "b"))
            assigned = [[uuid.hex(), rows(numbers)] for uuid, numbers in read((PARTITIONS,), stream)[0]] if present == 1 else owned
            read((), stream)
            require(error)
            return [new_epoch, assigned]

        partitions = [(bytes.fromhex(uuid), [number for number, in numbers]) for uuid, numbers in owned]
        body = write(("text", "text", "i", "text", "text", "i", ["text"], "text", "text", PARTITIONS),
                     (group, member, epoch, None, None, -1, None, None, None, partitions))
        return self.ask(SimpleNamespace(API_KEY=68, API_VERSION=1, RESPONSE_TYPE=SimpleNamespace(decode=decode),
                                        expect_response=lambda: True, encode=lambda: b"\0" + body))
