"""A member of a group under KIP-848 that sends single requests."""

import struct
from types import SimpleNamespace

from flexible import flexible, read, write

PARTITIONS = [("uuid", ["i"])]
FindCoordinator = flexible(10, 4, ("b", ["text"]), ("i", [("text", "i", "text", "i", "h", "text")]))
ListGroups = flexible(16, 5, (["text"], ["text"]), ("i", "h", [("text", "text", "text", "text")]))
OffsetCommit = flexible(8, 9, ("text", "i", "text", "text", [("text", [("i", "q", "i", "text")])]), ("i", [("text", [("i", "h")])]))
OffsetFetch = flexible(9, 9, ([("text", "text", "i", [("text", ["i"])])], "?"),
                       ("i", [("text", [("text", [("i", "q", "i", "text", "h")])], "h")]))


def join_request(group, member, topics, pattern=None):
    """Its answer has `error`, `epoch`, and `partitions`: a list of numbers for each topic."""
    def decode(stream):
        read((), stream)
        _, error, _, _, epoch, _ = (read(field, stream) for field in ("i", "h", "text", "text", "i", "i"))
        assigned = read((PARTITIONS,), stream)[0] if struct.unpack("b", stream.read(1)) == (1,) else []
        read((), stream)
        return SimpleNamespace(error=error, epoch=epoch, partitions=[numbers for _, numbers in assigned])

    body = write(("text", "text", "i", "text", "text", "i", ["text"], "text", "text", PARTITIONS),
                 (group, member, 0, None, None, 60_000, topics, pattern, None, []))
    return SimpleNamespace(API_KEY=68, API_VERSION=1, RESPONSE_TYPE=SimpleNamespace(decode=decode), expect_response=lambda: True,
                           encode=lambda: b"\0" + body)


def commit_request(group, member, epoch, topic, offset):
    return OffsetCommit(group, epoch, member, None, [(topic, [(0, offset, -1, "")])])


def commit_error(answer):
    return answer[1][0][1][0][1]
