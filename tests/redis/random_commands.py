"""Random writes of every type. A server answers those that it lacks with an error."""

import re

# A word in capitals stays. <name> is drawn from VALUES, and [a|b] is a choice, which may be empty.
# The commands with known bugs in docs/redis/reference.md are left out.
TEMPLATES = """
SET <str> <value> [|NX|XX|GET] [|KEEPTTL|PX <ms>|EX 1000]
SET <str> <value> IFEQ <value>
SETNX <str> <value>
PSETEX <str> <ms> <value>
GETSET <str> <value>
GETEX <str> [PERSIST|PX <ms>]
GETDEL <str>
[MSET|MSETNX] <str> <value> <str> <value>
MSETEX 1 <str> <value> PX <ms>
[DELEX <str> IFNE|DELIFEQ <str>] <value>
APPEND <str> <value>
SETRANGE <str> [0|7|90000] <value>
[INCRBY|DECRBY] <str> <int>
INCRBYFLOAT <str> <float>
INCREX <str> BYINT <int> PX <ms>
SETBIT <str> <count> 1
BITFIELD <str> OVERFLOW SAT INCRBY i9 <count> <int>
BITOP [AND|OR|XOR] <str> <str> <str>
PFADD <hll> <values>
PFMERGE <hll> <hll>
PFCOUNT <hll>
[LPUSH|RPUSH|RPUSHX] <list> <values>
[LPOP|RPOP] <list> [|<count>]
LINSERT <list> [BEFORE|AFTER] <value> <value>
[LSET|LREM] <list> <index> <value>
LTRIM <list> 1 -2
LMOVE <list> <list> LEFT [LEFT|RIGHT]
[BLMPOP 0.001|LMPOP] 2 <list> <list> LEFT COUNT <count>
BRPOP <list> 0.001
SORT [<list>|<set>] ALPHA [|DESC] STORE <list>
SADD <set> [<values>|<ints>]
SREM <set> <values>
SPOP <set> [|<count>]
SMOVE <set> <set> <value>
[SUNIONSTORE|SINTERSTORE|SDIFFSTORE] <set> <set> <set>
HSET <hash> <pairs>
HSETNX <hash> lasting <value>
HDEL <hash> <field>
HINCRBY <hash> <field> <int>
HINCRBYFLOAT <hash> <field> <float>
HPEXPIRE <hash> <ms> FIELDS 2 <field> <field>
[HPERSIST <hash>|HGETDEL <hash>|HGETEX <hash> PX <ms>] FIELDS 1 <field>
HSETEX <hash> PX <ms> FIELDS 1 <field> <value>
ZADD <zset> [|NX|GT|CH] <scored>
ZINCRBY <zset> <float> <value>
ZREM <zset> <values>
[ZPOPMIN|ZPOPMAX] <zset> <count>
BZPOPMIN <zset> 0.001
ZMPOP 1 <zset> MAX
ZREMRANGEBYRANK <zset> 0 <index>
ZREMRANGEBYSCORE <zset> <float> <float>
[ZUNIONSTORE|ZINTERSTORE] <zset> 2 <zset> <zset> AGGREGATE [SUM|MAX]
ZDIFFSTORE <zset> 2 <zset> <zset>
ZRANGESTORE <zset> <zset> 0 <index>
GEOADD <geo> <count> <count> <value>
GEOSEARCHSTORE <geo> <geo> FROMLONLAT 5 5 BYRADIUS 900 km
XADD <stream> [|MAXLEN ~ 20|MAXLEN 50|IDMP producer <field>] * <field> <value> [|<field> <value>]
XADD <stream> <id> <field> <value>
XGROUP CREATE <stream> <group> [0|$] MKSTREAM
XGROUP [CREATECONSUMER|DELCONSUMER] <stream> <group> <field>
XREADGROUP GROUP <group> <field> COUNT <count> [|NOACK] STREAMS <stream> [>|>|0]
XACK <stream> <group> <id>
XAUTOCLAIM <stream> <group> <field> 0 0 COUNT <count>
XNACK <stream> <group> FAIL IDS 1 <id>
ARSET <array> [<count>|100000] <values>
[ARINSERT <array> <values>|ARDEL <array> <count>]
VADD <vectors> VALUES 2 <count> <count> <field>
[DEL|UNLINK|PERSIST] <key>
PEXPIRE <key> <ms> [|NX|GT]
COPY [<set> <set>|<zset> <zset>|<stream> <stream>] [|DB <database>] REPLACE
[RENAME|RENAMENX] <list> <list>
MOVE <key> <database>
SELECT <database>
FUNCTION LOAD REPLACE <library>
EVAL <script> 2 <set> <list>
""".strip().splitlines()
# Further ones for keys and fields whose time has passed when a node replays them.
TIMED_TEMPLATES = """
HSETEX <hash> [KEEPTTL|FXX KEEPTTL|FNX] FIELDS 1 <field> <value>
HGETEX <hash> PERSIST FIELDS 2 <field> <field>
HPEXPIRE <hash> <ms> [NX|XX|GT|LT] FIELDS 1 <field>
HSETNX <hash> <field> <value>
[COPY <hash> <hash> REPLACE|RENAME <hash> <hash>]
SORT <list> BY nosort GET hash0->f0 GET str0 STORE <list>
XADD <stream> IDMPAUTO producer * <field> 1
XREADGROUP GROUP <group> <field> CLAIM [0|30] STREAMS <stream> >
XAUTOCLAIM <stream> <group> <field> 30 0
""".strip().splitlines()
TYPES = "str", "hll", "list", "set", "hash", "zset", "geo", "stream", "array", "vectors"
SCRIPT = "return redis.call('RPUSH', KEYS[2], redis.call('SRANDMEMBER', KEYS[1]) or redis.call('TIME')[2])"


def field_by_field(words):
    """Avoids Valkey's bug with a command for several fields, of which one has just expired."""
    return [[*words[:4], 1, field] for field in words[5:]] if words[0] == "HPEXPIRE" else [words]


class RandomCommands:
    def __init__(self, random):
        self.random, self.count = random, 0

    def value(self):
        """Of each encoding in a listpack and in an RDB."""
        pick = self.random.choice
        return pick([self.integer(), pick("abcdef"), pick("abc") * pick([63, 64, 4096, 16378]), self.random.randbytes(pick([0, 5, 200]))])

    def integer(self):
        return self.random.choice([-1, 1]) * (1 << self.random.choice([0, 6, 7, 12, 15, 23, 31, 40]))

    def draw(self, name):
        """The words for <name>."""
        pick, below = self.random.choice, self.random.randrange
        if name in TYPES or name == "key":
            return [f"{pick(TYPES) if name == 'key' else name}{below(4)}"]
        many = range(pick([1, 2, 3, 3, 3, 3, 3, 3, 600]))  # The last one needs a hash table.
        few = len(many) < 10
        return {
            "value": lambda: [self.value()], "values": lambda: [self.value() if few else f"v{number}" for number in many],
            "int": lambda: [self.integer()], "ints": lambda: [self.integer() + number for number in many],
            "float": lambda: [pick([0, 0.1, -2.5, 3, 1e17, 1e-9])], "count": lambda: [1 + below(9)], "index": lambda: [below(5) - 1],
            "ms": lambda: [pick([1, 30, 3_600_000, 3_600_000 + below(1000)])], "field": lambda: [f"f{below(4)}"],
            "pairs": lambda: [word for number in many for word in (f"f{number}", self.value() if few else number)],
            "scored": lambda: [word for number in many for word in (pick([0.1, number, "inf"]), self.value() if few else number)],
            "id": lambda: [f"{max(1, self.count // 100)}-{below(3)}"], "group": lambda: [f"g{below(2)}"], "database": lambda: [pick([0, 0, 3])],
            "library": lambda: [f"#!lua name=library\nredis.register_function('f', function() return {below(99)} end)"],
            "script": lambda: [SCRIPT]}[name]()

    def command(self, template):
        self.count += 1
        line = re.sub(r"\[(.*?)]", lambda choices: self.random.choice(choices[1].split("|")), template)
        return [word for part in line.split() for word in (self.draw(part[1:-1]) if re.fullmatch(r"<\w+>", part) else [part])]

    def batch(self):
        """Each template once, in any order. Some are inside a transaction."""
        commands = [self.command(template) for template in self.random.sample(TEMPLATES, len(TEMPLATES))]
        commands = [one for words in commands for one in field_by_field(words)]
        return [["MULTI"], *commands[:3], ["EXEC"], *commands[3:]]

    def timed_batch(self, known):
        """One transaction, in which each key and field has a short time to live. `known` has the server's commands."""
        keys, fields = [f"{name}{number}" for name in TYPES for number in range(4)], ["FIELDS", 4, "f0", "f1", "f2", "f3"]
        hashes, templates = [key for key in keys if key.startswith("hash")], TEMPLATES + TIMED_TEMPLATES * 3
        commands = [*(["PEXPIRE", key, 30] for key in keys), *(["HPEXPIRE", key, 30, *fields] for key in hashes),
                    *map(self.command, self.random.sample(templates, len(templates))),
                    *(["PERSIST", key] for key in keys), *(["HPERSIST", key, *fields] for key in hashes)]
        return [["MULTI"], *(words for words in commands if words[0].lower() in known - {"select"}), ["EXEC"]]
