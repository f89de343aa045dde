"""What an append costs a client that uses a session: session_run.cc under callgrind, with a real node."""

import os
import re
import socket
import subprocess
import tempfile
from pathlib import Path

GROUPS = 16
# The language, the call, the entries of a window, the groups, and the windows that count. Writers come last, as they fence a log.
SHAPES = [(language, call, *size) for call in ("session", "writer") for language in ("cpp", "c")
          for size in ((1, 1, 256), (1024, 1, 32), *[(1024, GROUPS, 32)] * (call == "session"))]
ALLOCATORS = "malloc", "calloc", "realloc", "memalign", "aligned_alloc", "posix_memalign"
# Without the tunables the C library copies with one instruction that counts once a byte.
PLAIN_COPIES = {"GLIBC_TUNABLES": "glibc.cpu.x86_rep_movsb_threshold=1073741824:glibc.cpu.x86_rep_stosb_threshold=1073741824"}
EPOLL = {"SLUICE_IO": "epoll"}  # valgrind 3.19 runs no other thread while one waits in io_uring


def counts_of(profile: str) -> dict[str, int]:
    """Precondition: the profile has the full name of each function."""
    events, totals = (re.findall(rf"^{name}: (.*)", profile, re.MULTILINE)[0].split() for name in ("events", "totals"))
    total = dict(zip(events, map(int, totals)))
    calls = re.findall(rf"^cfn=(?:{'|'.join(ALLOCATORS)})(?:@.*)?\ncalls=(\d+)", profile, re.MULTILINE)
    return {"instructions": total["Ir"], "allocations": sum(map(int, calls)), "system_calls": total.get("sysCount", 0)}


def measure(program: str, sluice: str) -> dict[str, dict[str, float]]:
    """{shape: {figure: value}}"""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    figures = {}
    with tempfile.TemporaryDirectory() as directory, subprocess.Popen(
            [sluice, "serve", "--node-id=1", "--cluster-id=guards", f"--data-dir={directory}/node", f"--listen={address}",
             f"--peer=1={address}", f"--groups={GROUPS}", "--shards=1", "--no-pin", "--busy-poll-us=0", "--fsync=never",
             "--segment-bytes=8MiB"], stderr=subprocess.DEVNULL) as node:
        try:
            for language, call, window, groups, windows in SHAPES:
                out = Path(directory, "out")
                subprocess.run(["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", "--collect-systime=yes",
                                "--compress-strings=no", f"--callgrind-out-file={out}",
                                program, address, language, call, str(window), str(groups), str(windows)],
                               check=True, timeout=120, env={**os.environ, **PLAIN_COPIES, **EPOLL})
                name = f"{language}-{call}-{window}x100" + f"-in-{groups}" * (groups > 1)
                figures[name] = {f"{figure}_per_entry": float(f"{count / window / windows:.4g}")
                                 for figure, count in counts_of(out.read_text()).items()}
        finally:
            node.kill()
    return figures
