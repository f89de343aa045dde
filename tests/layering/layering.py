#!/usr/bin/env python3
"""Keeps the arrows between the folders, by reading the #include lines of every source file.

ALLOWED and TOOLS below say what each folder may include. Nothing includes tools, bench, perf or
tests. engine/ARCHITECTURE.md and tools/README.md have pictures of it.

It also refuses clocks, randomness, threads, input and output, and logging in the pure folders wire,
segments and engine/raft: what they do must follow from what they are given, or the simulator could
not replay it.

Only the data paths in EVENTS derive from client::Events. All other code calls admin::Cluster.

Public headers reach no generated code, not even through other headers: who embeds the project needs
neither the FlatBuffers library nor the files that its compiler writes.

usage: layering.py ROOT         checks a source tree; exit status 1 and one line per violation
       layering.py --self-test  plants violations and sees that each is found
"""

import functools
import re
import sys
import tempfile
from pathlib import Path

SOURCE_SUFFIXES = {".h", ".cc", ".cpp", ".hpp", ".c"}

BELOW_STORAGE = ["engine/io/", "segments/", "wire/"]
BELOW_GROUP = ["engine/storage/", "engine/placement/", "engine/catalogue/", "engine/raft/", *BELOW_STORAGE]
BELOW_REQUESTS = ["engine/access/", "engine/codec/", "engine/tls/", "engine/group/", "engine/net/", *BELOW_GROUP]
BELOW_STATE = ["engine/replication/", "engine/serving/", *BELOW_REQUESTS]
BELOW_SHARD = ["engine/state/", "engine/upkeep/", *BELOW_STATE]
BELOW_NODE = ["engine/shard/", "engine/shard/inbound/", "engine/shard/cluster/", "engine/shard/common/", *BELOW_SHARD]
OPTIONS = ["engine/config.h", "engine/notice.h"]

# What a folder may include: whole folders ("wire/") or single headers. Its own is always allowed.
ALLOWED = {
    "wire": [],
    "segments": ["wire/"],
    "engine/raft": ["wire/ids.h", "wire/check.h", "wire/result.h", "wire/ring.h", "wire/prefetch.h"],
    "engine/catalogue": ["engine/raft/configuration.h", "engine/config.h", "wire/"],
    "engine/placement": ["engine/catalogue/", "engine/raft/", "segments/void_records.h", "wire/"],
    "engine/io": ["wire/check.h", "wire/result.h"],
    # config.h is a struct of values (see FILES below): storage takes its fsync policy from it, the
    # shard all of its options.
    "engine/storage": [*BELOW_STORAGE, "engine/config.h"],
    "engine/codec": ["wire/"],
    "engine/tls": ["engine/io/", "wire/"],
    "engine/access": ["engine/tls/", "engine/storage/small_file.h", "engine/io/", "engine/config.h", "wire/"],
    "engine/group": BELOW_GROUP,
    "engine/net": ["engine/storage/tail.h", "engine/tls/", "engine/io/", "wire/"],
    "engine/replication": BELOW_REQUESTS,
    "engine/serving": [*BELOW_REQUESTS, "engine/names/request.h", "engine/local/group_view.h"],
    "engine/state": [*BELOW_STATE, "engine/config.h"],
    "engine/upkeep": ["engine/replication/", *BELOW_REQUESTS, "engine/config.h", "engine/notice.h"],
    "engine/shard/common": [*BELOW_SHARD, "engine/client/client.h", *OPTIONS],
    "engine/shard/cluster": ["engine/shard/common/", "engine/bootstrap/call.h", *BELOW_SHARD, *OPTIONS],
    "engine/shard/inbound": ["engine/shard/cluster/", "engine/shard/common/", *BELOW_SHARD, *OPTIONS],
    "engine/shard": [*BELOW_NODE, "engine/names/", "engine/admin/", *OPTIONS],
    "engine/node": ["engine/bootstrap/", *BELOW_NODE, *OPTIONS],
    "engine/client": ["wire/", "engine/codec/", "engine/tls/", "engine/io/"],
    "engine/admin": ["engine/client/", "engine/io/", "wire/"],
    "engine/session": ["engine/admin/", "engine/client/", "engine/io/", "wire/"],
    "engine/names": ["engine/admin/", "engine/client/client.h", "engine/io/task.h", "wire/"],
    "engine/recovery": ["engine/admin/", "engine/client/client.h", "wire/"],
    "engine/bootstrap": ["engine/net/", "engine/tls/", "engine/io/", "wire/"],
    "engine/join": ["engine/client/client.h", "engine/access/exposure.h",
                    "engine/catalogue/", "engine/storage/", *BELOW_STORAGE, *OPTIONS],
    "engine/c": ["engine/session/", "engine/client/", "engine/replica/", "engine/engine.h", "engine/config.h",
                 "engine/join/", "engine/admin/", "engine/io/",
                 "wire/result.h"],
    # Both clients have the same outcomes and rules.
    "engine/local": ["engine/shard/common/", *BELOW_SHARD, "engine/client/outcome.h",
                     "engine/client/append_rules.h", "engine/client/send_pace.h"],
    # It implements Engine::replicate() and Engine::subscribe().
    "engine/replica": ["engine/state/", "engine/shard/common/mailbox.h", "engine/client/future.h", "engine/engine.h",
                       "engine/config.h", "engine/codec/", *BELOW_STORAGE],
    "engine/compaction": ["engine/replica/", "engine/state/", "engine/shard/common/mailbox.h", "engine/local/group_view.h",
                          "engine/engine.h", "engine/codec/", *BELOW_STORAGE],
    "engine/listener": ["engine/shard/common/", *BELOW_REQUESTS, "engine/client/client.h", "engine/config.h"],
    # The installed simulator runs whole nodes and clients over an Io of its own.
    "engine/simulator": ["engine/admin/", "engine/node/", "engine/replica/", "engine/client/client.h", *BELOW_NODE, *OPTIONS],
    "engine": ["engine/listener/", "engine/replica/", "engine/local/", "engine/node/", "engine/session/",
               "engine/client/client.h", *BELOW_NODE],
}

# Files that are held to less than their folder, because more may include them.
FILES = {"engine/names/request.h": ["wire/"],
         "engine/config.h": ["engine/notice.h", "wire/"], "engine/notice.h": ["wire/ids.h"],
         "engine/local/group_view.h": ["wire/ids.h", "wire/result.h", "wire/retention.h"],
         "engine/client/outcome.h": ["wire/group_config.h", "wire/ids.h", "wire/idempotent.h", "wire/result.h"]}

# What a program includes that embeds a node or uses the client library.
PUBLIC = ["engine/replica/replica.h", "engine/compaction/compaction.h", "engine/replica/subscription.h",
          "engine/engine.h", "engine/local/local_client.h", "engine/config.h", "engine/notice.h",
          "engine/client/client.h", "engine/client/cursor.h", "engine/client/producer.h"]
PUBLIC += ["engine/session/session.h", "engine/listener/listener_host.h", "engine/local/shard_io.h"]
GENERATED = re.compile(r"flatbuffers/.*|.*_generated\.h")

# Folders that may include anything, and that only the others of them may include.
OUTER = {"tools", "bench", "perf", "tests"}

# What a folder inside tools may include, by the beginning of the header's name. tools/commands and
# the two files with main() may include anything.
TOOLS = {
    "tools/system": [],  # All of tools may include it.
    "tools/cli": ["engine/tls/base64.h", "wire/byte_order_mark.h", "wire/check.h", "wire/log_linear.h", "wire/printable.h",
                  "wire/units.h"],
    "tools/certificates": ["tools/cli/", "engine/tls/", "wire/"],
    "tools/client": ["tools/cli/", "engine/client/", "engine/tls/context.h", "engine/io/", "engine/notice.h", "wire/",
                     "engine/placement/", "engine/catalogue/"],
    "tools/node": ["tools/cli/", "tools/client/setting_text.h", "engine/", "segments/", "wire/"],
    "tools/bench": ["tools/cli/", "tools/client/", "tools/node/", "engine/", "wire/"],
    "tools/doctor": ["tools/cli/", "tools/node/", "tools/tune/disk_facts.h", "engine/", "wire/"],
    "tools/consumers": ["tools/cli/", "tools/client/", "tools/listeners/kafka/", "engine/session/", "engine/admin/",
                        "engine/client/", "wire/"],
    "tools/monitor": ["tools/cli/", "tools/client/", "tools/consumers/", "engine/", "wire/"],
    "tools/objects": ["tools/cli/"],
    "tools/backup": ["tools/cli/", "tools/client/", "tools/objects/", "tools/bench/scratch_mark.h", "engine/", "segments/", "wire/"],
    "tools/archive": ["tools/cli/", "tools/objects/", "tools/backup/", "tools/monitor/process_metrics.h", "engine/", "wire/"],
    "tools/listeners": [],  # Each one includes itself, common/ and the installed headers, which must suffice.
    "tools/postgres": ["tools/cli/", "tools/client/", "engine/client/", "engine/io/", "wire/"],
    "tools/tune": ["tools/cli/", "tools/client/", "tools/node/", "tools/bench/", "engine/", "wire/"],
}

# The exceptions for listeners: a second reader of ca.crt would come to trust other certificates than a node does,
LISTENERS_TRUST = ("tools/listeners/common/certificates.cc", "engine/tls/trust.h")
# all ports report a failed reload of their certificates by one rule,
LISTENERS_RELOADS = ("tools/listeners/common/certificate_watch.h", "engine/tls/reloads.h")
# and the one event loop that is no Io must acknowledge as an Io does.
LISTENERS_ACKS = ("tools/listeners/redis/proxy/loop.h", "engine/io/quick_ack.h")
# The nodes read the admin marks too, so wire defines them.
LISTENERS_MARKS = ("tools/listeners/common/own_group.h", "wire/control.h")
# Every command line in a message is quoted by one rule.
LISTENERS_QUOTES = ("tools/listeners/redis/move/source_sentinels.cc", "wire/shell_word.h")
# All ports limit wrong passwords by one rule.
LISTENERS_GUESSES = ("tools/listeners/redis/proxy/session.h", "engine/access/guesses.h")
# `[::]` means the same at all ports.
LISTENERS_HOSTS = ("tools/listeners/redis/proxy/sockets.cc", "engine/io/any_host.h")

# Libraries, by the beginning of the header's name, and the folders below OUTER that may use them.
LIBRARIES = {
    "xxhash": {"wire"},
    "flatbuffers/": {"wire", "segments", "engine/catalogue", "engine/storage", "engine/net", "engine/replication",
                     "engine/serving", "engine/state", "engine/upkeep", "engine/shard", "engine/shard/inbound",
                     "engine/shard/cluster", "engine/client", "engine/bootstrap"},
    "lz4.h": {"engine/codec"},
    "zstd.h": {"engine/codec"},
    "openssl/": {"engine/tls"},
    "liburing": {"engine/io"},
    "fmt/": {"engine/bootstrap", "engine/client", "engine/join", "engine/node", "engine"},
    "spdlog/": {"engine"},
    "toml++/": {"engine"},
    "jemalloc/": {"engine"},
    "CLI/": set(),
    "nlohmann/": set(),
    "gtest/": set(),
    "gmock/": set(),
    "benchmark/": set(),
}

# The files whose classes may derive from client::Events: the library itself, the client of the control plane, and data paths.
EVENTS = {
    "engine/client/client.cc", "engine/admin/cluster.h", "engine/session/data_path.cc",
    "tools/bench/clients.h", "tools/bench/consumers.cc", "tools/bench/loop.h", "tools/commands/append.cc",
    "tools/commands/kafka/topic_append.cc", "tools/commands/pipe.cc", "tools/commands/read.cc", "tools/postgres/cluster_log.h",
}
DERIVES_FROM_EVENTS = re.compile(r"\b(?:class|struct)\b[^;{}()]*?(?<!:):(?!:)[^;{}()]*?(?<![\w:])((?:\w*::)*)Events\b[^;{}()]*\{")

PURE = {"wire", "segments", "engine/raft", "engine/catalogue", "engine/placement"}
# From here on a header of the C++ library is as good as the system call behind it.
PURE_HEADERS = re.compile(
    r"(chrono|ctime|time\.h|thread|stop_token|mutex|shared_mutex|atomic|stdatomic\.h|future"
    r"|condition_variable|semaphore|latch|barrier|pthread\.h|random|iostream|ostream|istream"
    r"|fstream|sstream|iomanip|filesystem|cstdio|stdio\.h|syslog\.h|unistd\.h|fcntl\.h|dirent\.h"
    r"|signal\.h|csignal|netdb\.h|poll\.h|sys/.*|netinet/.*|arpa/.*|linux/.*)"
)
PURE_SYMBOLS = re.compile(
    r"(?<![\w.>])(?:std\s*::\s*|::\s*)?"
    r"(time|clock|clock_gettime|gettimeofday|rand|srand|rand_r|drand48|getrandom|getenv|printf"
    r"|fprintf|puts|fputs|perror|fopen|system|sleep|usleep|nanosleep|syscall)\s*\("
    r"|\b(thread_local|random_device|mt19937(?:_64)?|__rdtsc|_mm_pause)\b"
)
# The one place that writes a line before it ends the process.
PURE_EXCEPTIONS = {"wire/check.h": {"cstdio", "fprintf"}}

INCLUDE = re.compile(r"^\s*#\s*include\s*([<\"])([^>\"]+)[>\"]")


def folder_of(path):
    """The layer that a file or an included header belongs to, or None if it is not of the project."""
    parts = path.split("/")
    if parts[0] in OUTER:
        return parts[0]
    for length in (3, 2, 1):
        folder = "/".join(parts[:length])
        if len(parts) > length and folder in ALLOWED:
            return folder
    return None


def without_comments_and_strings(text):
    """The code alone, with the line numbers kept. Include lines must be read before this."""
    pattern = re.compile(
        r"//[^\n]*|/\*.*?\*/|R\"(?P<mark>[^(\s]*)\(.*?\)(?P=mark)\""
        r"|\"(?:\\.|[^\"\\\n])*\"|(?<![\w])'(?:\\.|[^'\\\n])+'",
        re.DOTALL,
    )
    return pattern.sub(lambda found: "\n" * found.group().count("\n") or " ", text)


def library_of(header):
    for beginning in LIBRARIES:
        if header.startswith(beginning):
            return beginning
    return None


def include_problem(path, folder, header):
    """Why `path` may not include `header`, or None."""
    target = folder_of(header)
    if target in OUTER:
        return f"nothing depends on {target}"
    allowed = FILES.get(path)
    if allowed is None:
        if target == folder:
            return None
        allowed = ALLOWED[folder]
    if target is not None:
        if any(header == a or (a.endswith("/") and folder_of(header) == a[:-1]) for a in allowed):
            return None
        return f"{path if path in FILES else folder} may include only: {', '.join(allowed) or 'itself'}"
    library = library_of(header)
    if library is not None and folder not in LIBRARIES[library]:
        return f"{library.rstrip('/')} is not for {folder}"
    return None


@functools.cache
def installed_headers() -> frozenset[str]:
    text = (Path(__file__).resolve().parents[2] / "cmake/public.cmake").read_text("utf-8")
    return frozenset(text.partition("set(SLUICE_PUBLIC_HEADERS")[2].partition(")")[0].split())


def tools_problem(path, header):
    """As include_problem(), for a file of tools."""
    parts = path.split("/")
    if path.startswith(("tools/commands/", "tools/sluice.cc", "tools/first_table.cc")) or folder_of(header) is None:
        return None
    # engine/admin is not installed yet, but listeners may use it too.
    if header.startswith(("tools/system/", "engine/admin/")) and len(parts) > 2:
        return None
    if len(parts) == 2:
        return "a command belongs into tools/commands"
    if parts[1] == "listeners":
        folder = "/".join(parts[:3])
        is_allowed = (header.startswith((folder + "/", "tools/listeners/common/")) or header in installed_headers()
                      or (path, header) in (LISTENERS_TRUST, LISTENERS_RELOADS, LISTENERS_ACKS, LISTENERS_MARKS,
                                            LISTENERS_QUOTES, LISTENERS_GUESSES, LISTENERS_HOSTS))
        return None if is_allowed else f"{folder} may include only: itself, common, and the headers of cmake/public.cmake"
    folder = "/".join(parts[:2])
    allowed = TOOLS.get(folder, [])
    if header.startswith((folder + "/", *allowed)):
        return None
    return f"{folder} may include only: {', '.join(allowed) or 'itself'}"


def classes_with_events(code):
    """The lines of classes that derive from client::Events. Other namespaces have classes with that name too."""
    for found in DERIVES_FROM_EVENTS.finditer(code):
        if found.group(1).endswith("client::") or (not found.group(1) and "namespace sluice::client" in code):
            yield code.count("\n", 0, found.start()) + 1


def continues_before_awaits(code):
    """The lines with `continue` anywhere in a do loop whose condition has co_await. GCC skips that condition."""
    for found in re.finditer(r"\}\s*while\s*\([^;{]*\bco_await\b", code):
        start, depth = found.start(), 1
        while depth > 0:
            start -= 1
            depth += {"}": 1, "{": -1}.get(code[start], 0)
        if code[:start].rstrip().endswith("do"):
            for word in re.compile(r"\bcontinue\b").finditer(code, start, found.start()):
                yield code.count("\n", 0, word.start()) + 1


def violations_of(path, text):
    """One line for each violation in a file, `path` relative to the root."""
    folder = folder_of(path)
    if folder is None or folder in OUTER - {"tools"}:
        return
    exceptions = PURE_EXCEPTIONS.get(path, set())
    for number, line in enumerate(text.splitlines(), 1):
        found = INCLUDE.match(line)
        if not found:
            continue
        header = found.group(2)
        if path.startswith("engine/examples/") and found.group(1) == '"' and "/" not in header:
            continue  # Examples are built outside of the tree.
        if (found.group(1) == '"' and "/" not in header) or ".." in header.split("/"):
            yield f"{path}:{number}: \"{header}\": includes are named from the root of the project"
            continue
        if folder == "tools":
            problem = tools_problem(path, header)
        else:
            problem = include_problem(path, folder, header)
        if problem is None and folder in PURE and header not in exceptions:
            if PURE_HEADERS.fullmatch(header):
                problem = f"{folder} is pure: no clock, randomness, thread, IO or logging"
        if problem is not None:
            yield f"{path}:{number}: {header}: {problem}"
    coroutines = without_comments_and_strings(text) if "co_await" in text else ""
    for number in continues_before_awaits(coroutines):
        yield f"{path}:{number}: use no continue in a do loop whose condition awaits (engine/io/task.h)"
    for number in classes_with_events(without_comments_and_strings(text) if "Events" in text and path not in EVENTS else ""):
        yield f"{path}:{number}: only the data paths in EVENTS derive from client::Events: call admin::Cluster"
    if folder not in PURE:
        return
    for number, line in enumerate(without_comments_and_strings(text).splitlines(), 1):
        for found in PURE_SYMBOLS.finditer(line):
            symbol = found.group(1) or found.group(2)
            if symbol not in exceptions:
                yield f"{path}:{number}: {symbol}: {folder} is pure: it is handed what it needs"


def included_by(file):
    """The headers that a file includes, in its order; none if the project has no such file."""
    if not file.is_file():
        return []
    found = (INCLUDE.match(line) for line in file.read_text("utf-8").splitlines())
    return [match.group(2) for match in found if match]


def ways_to_generated(root):
    """For each public header, the first way over other headers that ends in generated code."""
    for public in PUBLIC:
        seen = {public}
        ways = [[public]]
        for way in ways:  # grows while it is read: the shortest way comes first
            if GENERATED.fullmatch(way[-1]):
                yield f"{' -> '.join(way)}: public headers reach no generated code"
                break
            headers = [header for header in included_by(root / way[-1]) if header not in seen]
            seen.update(headers)
            ways += [[*way, header] for header in headers]


def source_files(root):
    for top in sorted({folder.split("/")[0] for folder in [*ALLOWED, *TOOLS]}):
        for path in sorted((root / top).rglob("*")):
            if path.suffix in SOURCE_SUFFIXES:
                yield path


def check(root):
    """All violations in a tree, and the number of files read."""
    found = []
    count = 0
    for path in source_files(root):
        count += 1
        found += violations_of(path.relative_to(root).as_posix(), path.read_text("utf-8"))
    found += ways_to_generated(root)
    return found, count


# --- the test of the test ------------------------------------------------------------------------

# (file, its text, what must be named in the one violation; None: none)
PLANTED = [
    ("wire/a.cc", "#include <xxhash.h>\n#include <flatbuffers/flatbuffers.h>\n", None),
    ("engine/admin/a.cc", "T f() { if (co_await g(x)) { h({1}); } co_await g(y); }\n", None),
    ("engine/admin/d.cc", "T f() { do {\nif (a) { continue; } } while (co_await g()); }\n", "engine/admin/d.cc:2: use no continue"),
    ("tools/commands/pipe.cc", "class Pipe : public Command, private client::Events {};\n", None),
    ("tools/commands/c.cc", "\nclass C final : public Command,\n private client::Events {};\n", "c.cc:2: only the data paths"),
    ("engine/session/a.h", "namespace sluice::client {\nstruct A : Events {};\n}\n", "a.h:2: only the data paths"),
    ("tools/client/d.h", "class D : LocalClient::Events, Events {\n  client::Events* events_;\n};\n", None),
    ("wire/b.h", '#include "segments/record.h"\n', "wire/b.h:1: segments/record.h"),
    ("wire/check.h", "#include <cstdio>\nvoid f() { std::fprintf(stderr, \"x\"); }\n", None),
    ("wire/c.cc", "#include <cstdio>\n", "wire/c.cc:1: cstdio"),
    ("wire/d.cc", "#include <liburing.h>\n", "liburing is not for wire"),
    ("segments/a.cc", '#include "wire/batch.h"\n#include "segments/b.h"\n', None),
    ("segments/b.cc", '#include "engine/io/io.h"\n', "segments may include only"),
    ("segments/c.cc", "#include <xxhash.h>\n", "xxhash is not for segments"),
    ("segments/d.cc", "// time(nullptr)\nint f() { return x.time(); } // rand()\n", None),
    ("segments/e.cc", "\nlong f() { return time(nullptr); }\n", "segments/e.cc:2: time"),
    ("segments/f.cc", "auto f() { return std::getenv(\"A\"); }\n", "getenv"),
    ("segments/g.cc", '#include "wire/../engine/io/io.h"\n', "segments/g.cc:1"),
    ("engine/raft/a.cc", '#include "wire/ids.h"\n#include "engine/raft/b.h"\n', None),
    ("engine/raft/b.cc", '#include "wire/batch.h"\n', "wire/batch.h"),
    ("engine/raft/c.cc", "#include <chrono>\n", "chrono"),
    ("engine/raft/d.cc", "  #  include <thread>\n", "thread"),
    ("engine/raft/e.cc", "#include <random>\n", "random"),
    ("engine/raft/f.cc", "#include <sys/socket.h>\n", "sys/socket.h"),
    ("engine/raft/g.cc", "#include <spdlog/spdlog.h>\n", "spdlog is not for engine/raft"),
    ("engine/raft/h.cc", "#include <fmt/format.h>\n", "fmt is not for engine/raft"),
    ("engine/raft/i.cc", "/*\n*/ int f() { return ::rand (); }\n", "engine/raft/i.cc:2: rand"),
    ("engine/raft/j.cc", "thread_local int x;\n", "thread_local"),
    ("engine/raft/k.cc", '#include "helper.h"\n', "named from the root"),
    ("engine/io/a.cc", '#include <liburing.h>\n#include <thread>\n#include "wire/check.h"\n', None),
    ("engine/io/b.cc", '#include "wire/frame.h"\n', "wire/frame.h"),
    ("engine/io/c.cc", '#include "engine/shard/shard.h"\n', "engine/shard/shard.h"),
    ("engine/storage/a.cc", '#include "engine/config.h"\n#include "segments/record.h"\n', None),
    ("engine/storage/b.cc", '#include "engine/raft/raft.h"\n', "engine/raft/raft.h"),
    ("engine/storage/c.cc", '#include "engine/group/group.h"\n', "engine/group/group.h"),
    ("engine/group/a.cc", '#include "engine/storage/tail.h"\n#include "engine/raft/raft.h"\n', None),
    ("engine/group/b.cc", '#include "engine/net/connection.h"\n', "engine/net/connection.h"),
    ("engine/group/c.cc", '#include "engine/config.h"\n', "engine/config.h"),
    ("engine/net/a.cc", '#include "engine/storage/tail.h"\n#include "wire/frame.h"\n', None),
    ("engine/net/b.cc", '#include "engine/storage/group_commit.h"\n', "group_commit.h"),
    ("engine/net/c.cc", '#include "engine/group/group.h"\n', "engine/group/group.h"),
    ("engine/replication/a.cc", '#include "engine/net/frames.h"\n', None),
    ("engine/replication/b.cc", '#include "engine/serving/append.h"\n', "engine/serving/append.h"),
    ("engine/serving/a.cc", '#include "engine/group/groups.h"\n', None),
    ("engine/serving/b.cc", '#include "engine/replication/peer_link.h"\n', "peer_link.h"),
    ("engine/serving/c.cc", '#include "engine/shard/common/mailbox.h"\n', "engine/shard/common/mailbox.h"),
    ("engine/shard/a.cc", '#include "engine/config.h"\n#include "engine/raft/raft.h"\n', None),
    ("engine/shard/b.cc", '#include "engine/engine.h"\n', "engine/engine.h"),
    ("engine/shard/c.cc", '#include "engine/client/client.h"\n', "engine/client/client.h"),
    ("engine/shard/d.cc", '#include "engine/shard/inbound/gate.h"\n', None),
    ("engine/shard/e.cc", '#include "engine/node/reshard.h"\n', "engine/node/reshard.h"),
    ("engine/shard/inbound/a.cc", '#include "engine/shard/cluster/members.h"\n', None),
    ("engine/shard/inbound/b.cc", '#include "engine/shard/shard.h"\n', "engine/shard/shard.h"),
    ("engine/shard/cluster/a.cc", '#include "engine/shard/inbound/gate.h"\n', "inbound/gate.h"),
    ("engine/shard/common/a.cc", '#include "engine/shard/cluster/links.h"\n', "cluster/links.h"),
    ("engine/node/a.cc", '#include "engine/shard/shard.h"\n', None),
    ("engine/node/b.cc", '#include "engine/engine.h"\n', "engine/engine.h"),
    ("engine/client/a.cc", '#include "engine/io/io.h"\n#include "wire/batch.h"\n', None),
    ("engine/client/b.cc", '#include "engine/raft/raft.h"\n', "engine/raft/raft.h"),
    ("engine/client/c.cc", '#include "engine/config.h"\n', "engine/config.h"),
    ("engine/a.cc", '#include "engine/shard/shard.h"\n#include <fmt/format.h>\n', None),
    ("engine/config.h", '#include "engine/shard/shard.h"\n', "engine/shard/shard.h"),
    ("engine/b.cc", '#include "engine/client/router.h"\n', "engine/client/router.h"),
    ("engine/e.cc", '#include "engine/local/local_client.h"\n', None),
    ("engine/local/a.cc", '#include "engine/client/outcome.h"\n', None),
    ("engine/local/b.cc", '#include "engine/client/client.h"\n', "engine/client/client.h"),
    ("engine/local/c.cc", '#include "engine/engine.h"\n', "engine/engine.h"),
    ("engine/c.cc", '#include "tools/cli/text.h"\n', "nothing depends on tools"),
    ("engine/d.cc", "#include <gtest/gtest.h>\n", "gtest is not for engine"),
    ("engine/client/outcome.h", '#include "engine/io/io.h"\n', "engine/io/io.h"),
    ("engine/client/client.h", '#include "wire/messages_generated.h"\n', "messages_generated.h"),
    ("engine/client/client.h", "#include <flatbuffers/flatbuffers.h>\n", "flatbuffers.h"),
    ("engine/client/router.h", '#include "wire/messages_generated.h"\n', None),
    ("tools/a.cc", '#include "engine/engine.h"\n', "belongs into tools/commands"),
    ("tools/commands/a.cc", '#include "engine/engine.h"\n#include <CLI/CLI.hpp>\n', None),
    ("tools/commands/b.cc", '#include "tools/commands/commands.h"\n#include "tools/tune/search.h"\n', None),
    ("tools/cli/a.cc", '#include "tools/cli/b.h"\n#include "wire/check.h"\n', None),
    ("tools/cli/b.cc", '#include "tools/client/link.h"\n', "tools/cli/b.cc:1: tools/client/link.h"),
    ("tools/cli/c.cc", '#include "engine/config.h"\n', "engine/config.h"),
    ("tools/cli/d.cc", '#include "text.h"\n', "named from the root"),
    ("tools/client/a.cc", '#include "tools/cli/b.h"\n#include "engine/client/client.h"\n', None),
    ("tools/client/b.cc", '#include "tools/node/options.h"\n', "tools/node/options.h"),
    ("tools/client/c.cc", '#include "engine/engine.h"\n', "engine/engine.h"),
    ("tools/node/a.cc", '#include "engine/storage/identity.h"\n#include "segments/names.h"\n', None),
    ("tools/node/b.cc", '#include "tools/client/link.h"\n', "tools/client/link.h"),
    ("tools/bench/a.cc", '#include "tools/node/options.h"\n#include <fmt/format.h>\n', None),
    ("tools/bench/b.cc", '#include "tools/tune/search.h"\n', "tools/tune/search.h"),
    ("tools/tune/a.cc", '#include "tools/bench/run.h"\n#include "engine/io/io.h"\n', None),
    ("tools/tune/b.cc", '#include "tools/commands/commands.h"\n', "tools/commands/commands.h"),
    ("tools/listeners/kafka/net/a.cc", '#include "tools/listeners/kafka/call.h"\n#include "engine/io/io.h"\n', None),
    ("tools/listeners/kafka/net/b.cc", '#include "engine/io/blocking.h"\n', "engine/io/blocking.h"),
    ("tools/listeners/kafka/c.cc", '#include "wire/batch.h"\n', "cmake/public.cmake"),
    ("tools/listeners/kafka/d.cc", '#include "tools/client/link.h"\n', "tools/client/link.h"),
    ("tools/listeners/etcd/a.cc", '#include "tools/listeners/common/port.h"\n', None),
    ("tools/listeners/etcd/b.cc", '#include "tools/listeners/kafka/call.h"\n', "tools/listeners/kafka/call.h"),
    ("tools/listeners/common/a.cc", '#include "tools/listeners/redis/error.h"\n', "tools/listeners/redis/error.h"),
    ("tools/listeners/common/certificates.cc", '#include "engine/tls/trust.h"\n', None),
    ("tools/listeners/common/b.cc", '#include "engine/tls/trust.h"\n', "engine/tls/trust.h"),
    ("tools/new/a.cc", '#include "tools/cli/text.h"\n', "tools/new may include only: itself"),
]

# A public header, and headers between it and generated code: ({file: its text}, as above).
PLANTED_WAYS = [
    (
        {
            "engine/engine.h": '#include "wire/ids.h"\n#include "wire/a.h"\n',
            "wire/a.h": '#include "wire/b.h"\n',
            "wire/b.h": '#include "wire/a.h"\n#include "wire/format_generated.h"\n',
        },
        "engine/engine.h -> wire/a.h -> wire/b.h -> wire/format_generated.h",
    ),
    (
        {
            "engine/local/local_client.h": '#include "wire/a.h"\n',
            "wire/a.h": "",
            "wire/b.h": '#include "wire/format_generated.h"\n',
        },
        None,
    ),
]


def self_test():
    failures = []
    planted = [({path: text}, expected) for path, text, expected in PLANTED] + PLANTED_WAYS
    for files, expected in planted:
        with tempfile.TemporaryDirectory() as directory:
            for path, text in files.items():
                file = Path(directory) / path
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(text, "utf-8")
            found, _ = check(Path(directory))
        name = next(iter(files))
        if expected is None and found:
            failures.append(f"{name}: wrongly refused: {found}")
        if expected is not None and (len(found) != 1 or expected not in found[0]):
            failures.append(f"{name}: expected one violation naming {expected!r}, got {found}")
    for failure in failures:
        print(failure, file=sys.stderr)
    print(f"{len(planted)} planted cases, {len(failures)} judged wrongly")
    return 1 if failures else 0


def main(arguments):
    if arguments == ["--self-test"]:
        return self_test()
    if len(arguments) != 1 or arguments[0].startswith("-"):
        print(__doc__, file=sys.stderr)
        return 2
    root = Path(arguments[0])
    found, count = check(root)
    found += [f"{header}: no such public header" for header in PUBLIC if not (root / header).is_file()]
    found += [f"{path}: no such data path" for path in sorted(EVENTS) if not (root / path).is_file()]
    for line in found:
        print(line, file=sys.stderr)
    if count == 0:
        print(f"no source files below {root}", file=sys.stderr)
        return 1
    print(f"{count} files, {len(found)} violations")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
