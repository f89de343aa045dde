"""The requests about ACLs, credentials and quotas, for a RawClient."""

import hashlib
import os

from flexible import flexible

ANY, MATCH, LITERAL, PREFIXED, DENY, ALLOW = 1, 2, 3, 4, 2, 3
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
OPERATIONS = (ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS,
              IDEMPOTENT_WRITE) = range(2, 13)
SHA_256, SHA_512 = 1, 2
EVERYTHING = (ANY, None, ANY, None, None, ANY, ANY)

BINDING, ENTITY = ("b", "text", "b", "text", "text", "b", "b"), [("text", "text")]
DescribeAcls = flexible(29, 3, BINDING, ("i", "h", "text", [("b", "text", "b", [("text", "text", "b", "b")])]))
CreateAcls = flexible(30, 3, ([BINDING],), ("i", [("h", "text")]))
DeleteAcls = flexible(31, 3, ([BINDING],), ("i", [("h", "text", [("h", "text", *BINDING)])]))
DescribeQuotas = flexible(48, 1, ([("text", "b", "text")], "?"), ("i", "h", "text", [(ENTITY, [("text", "d")])]))
AlterQuotas = flexible(49, 1, ([(ENTITY, [("text", "d", "?")])], "?"), ("i", [("h", "text", ENTITY)]))
DescribeCredentials = flexible(50, 0, ([("text",)],), ("i", "h", "text", [("text", "h", "text", [("b", "i")])]))
AlterCredentials = flexible(51, 0, ([("text", "b")], [("text", "b", "i", "bytes", "bytes")]), ("i", [("text", "h", "text")]))


def acl(user, operation, resource, name="kafka-cluster", pattern=LITERAL):
    return resource, name, pattern, f"User:{user}", "*", operation, ALLOW


def acls(client, wanted=EVERYTHING):
    _, error, message, resources = client.ask(DescribeAcls(*wanted))
    assert error == 0, message
    return sorted((*pattern, *entry) for *pattern, entries in resources for entry in entries)


def create(client, *bindings):
    results = client.ask(CreateAcls(bindings))[1]
    assert results == [(0, None)] * len(bindings), results


def delete(client, wanted=EVERYTHING):
    (error, message, deleted), = client.ask(DeleteAcls([wanted]))[1]
    assert error == 0, message
    return sorted(row[2:] for row in deleted)


def credential(user, mechanism, password, iterations=4096):
    salt = os.urandom(26)
    name = "sha256" if mechanism == SHA_256 else "sha512"
    return user, mechanism, iterations, salt, hashlib.pbkdf2_hmac(name, password.encode(), salt, iterations)


def alter_credentials(client, *upsertions, deletions=()):
    """The error of each user."""
    return [error for _, error, _ in client.ask(AlterCredentials(deletions, upsertions))[1]]


def set_quotas(client, user, validate_only=False, **values):
    """The error. None is the default user, and removes a quota."""
    changes = [(key, value or 0, value is None) for key, value in values.items()]
    return client.ask(AlterQuotas([([("user", user)], changes)], validate_only))[1][0][0]


def quotas(client, *components, strict=False):
    _, error, message, entries = client.ask(DescribeQuotas(components, strict))
    assert error == 0, message
    return {entity[0][1]: dict(values) for entity, values in entries}
