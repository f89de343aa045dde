"""The same as sentinel.js, with redis-py 6: sentinel.py PROTOCOL PASSWORD PORT..."""

import sys

from redis.sentinel import Sentinel

protocol, password, *ports = sys.argv[1:]
options = {"protocol": 3} if protocol == "3" else {}
# It cannot read the RESP3 of any Sentinel, so the protocol is only that of Redis' port.
client = Sentinel([("127.0.0.1", int(port)) for port in ports]).master_for("mymaster", password=password, **options)
for key in map(str.strip, sys.stdin):
    client.set(key, 1)
    print(client.exists(*(key[:-1] + digit for digit in "0123")), flush=True)
