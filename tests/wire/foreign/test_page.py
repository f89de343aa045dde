"""The client's encodings agree with the examples of wire/README.md, and the page with the schema."""

import os
import re
import sys
import unittest

from foreign.encodings import (KINDS, BadBytes, checksum, cluster_id, decode_batches, decode_frame,
                               encode_batch, encode_frame)

HERE = os.path.dirname(__file__)
sys.path.insert(0, os.path.join(HERE, "..", "..", "process"))
from harness.frames import example  # noqa: E402

WIRE = os.path.join(HERE, "..", "..", "..", "wire")
TYPES = {"u8": "uint8", "u16": "uint16", "u32": "uint32", "u64": "uint64",
         "Role": "uint8", "ReadLevel": "uint8", "MemberChange": "uint8", "Sender": "uint8", "TenureChange": "uint8",
         "GroupSelection": "uint8"}


def text_of(name):
    with open(os.path.join(WIRE, name)) as file:
        return file.read()


class PageTest(unittest.TestCase):
    def test_checksums(self):
        self.assertEqual(checksum(b""), 0x2d06800538d394c2)
        self.assertEqual(checksum(b"abc"), 0x78af5f94892f3950)
        self.assertEqual(cluster_id("demo"), 0x07f72fb3af456330)

    def test_batches(self):
        batch = encode_batch(cluster_id("demo"), 3, [b"hello", b"sluice"], 7, 1)
        self.assertEqual(batch, example("batch-unsealed"))
        sealed, = decode_batches(example("batch-sealed"))
        self.assertEqual((sealed.term, sealed.first_index, sealed.entries),
                         (2, 5, [b"hello", b"sluice"]))
        atomic, = decode_batches(example("batch-atomic"))
        self.assertEqual((atomic.version, atomic.count, atomic.entries), (2, 3, []))

    def test_frames_are_read(self):
        kind, reply, _ = decode_frame(example("append-reply"))
        self.assertEqual(kind, KINDS["ClientAppendReply"])
        self.assertEqual(reply["results"], [{
            "request_id": 1, "first_index": 5, "term": 2, "expected_sequence": 0, "offset": 0,
            "count": 2, "leader_id": 0, "code": 0, "duplicate": 0}])
        _, hello, _ = decode_frame(example("hello"))
        self.assertEqual(hello, {"role": 2, "cluster_name": "demo", "cluster": cluster_id("demo"),
                                 "shard": 0, "version": 2})

    def test_what_is_written_is_read_back(self):
        for values in ({}, {"request_id": 1 << 63}, {"group": 3, "from_index": 5, "wait_ms": 7}):
            kind, read, batches = decode_frame(encode_frame(KINDS["ClientRead"], values, b"x" * 8))
            self.assertEqual((kind, batches), (KINDS["ClientRead"], b"x" * 8))
            self.assertEqual({name: value for name, value in read.items() if value}, values)

    def test_a_flipped_bit_is_found(self):
        batch = example("batch-sealed")
        for at in range(len(batch) - 5):  # the last five are padding
            flipped = batch[:at] + bytes([batch[at] ^ 1]) + batch[at + 1:]
            with self.assertRaises(BadBytes, msg=f"byte {at}"):
                list(decode_batches(flipped))

    def test_the_page_lists_the_fields_of_the_schema(self):
        schema = re.sub("//.*", "", text_of("messages.fbs"))
        rows = re.findall(r"^\| `(\w+)` \| (\w+ [^|]*) \|$", text_of("README.md"), re.MULTILINE)
        tables = dict(re.findall(r"table (\w+) \{(.*?)\}", schema, re.DOTALL))
        compared = [name for name, _ in rows if name in tables]
        self.assertEqual(len(compared), 19)
        for name, fields in rows:
            if name not in tables:
                continue
            with self.subTest(table=name):
                listed = [field.split(" ") for field in fields.split(", ")]
                declared = re.findall(r"(\w+):(\[?\w+\]?)", tables[name])
                self.assertEqual([(field, TYPES.get(kind, kind)) for field, kind in listed],
                                 [(field, TYPES.get(kind, kind)) for field, kind in declared])


if __name__ == "__main__":
    unittest.main()
