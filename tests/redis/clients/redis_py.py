"""The same as sentinel.js, with redis-py 6: sentinel.py PROTOCOL PASSWORD PORT..."""

import contextlib
import os
import sys

import redis
from redis.sentinel import Sentinel

protocol, password, *ports = sys.argv[1:]
options = {"protocol": 3} if protocol == "3" else {}
timeouts = {"socket_timeout": int(os.environ["TIMEOUT_MS"]) / 1000} if "TIMEOUT_MS" in os.environ else {}
# It cannot read the RESP3 of any Sentinel, so the protocol is only that of Redis' port.
client = Sentinel([("127.0.0.1", int(port)) for port in ports], **timeouts).master_for("mymaster", password=password, **options)
for key in map(str.strip, sys.stdin):
    if timeouts:
        with contextlib.suppress(redis.TimeoutError):  # One command fails at a silent node.
            client.ping()
    client.set(key, 1)
    print(client.exists(*(key[:-1] + digit for digit in "0123")), flush=True)
