"""Takes the place of `docker` for the lines of docs/start/install.md, with the namespaces of bubblewrap.

usage: containers.py DIRECTORY PROGRAM ARGUMENTS OF DOCKER...

A container has the program and its libraries, and no other file of this machine. Its root is read-only, the program is
process 1, and io_uring is forbidden. All containers share the loopback network, where each has an address.
"""

import argparse
import errno
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

from env import wait_until  # type: ignore[import]  # This file runs as a script.
from no_uring import forbid  # type: ignore[import]


def build(state: Path, program: str, arguments: list[str]) -> None:
    text = Path(arguments[arguments.index("--file") + 1]).read_text(encoding="utf-8")
    says = dict(re.findall(r"^([A-Z]+) (.*)", text, re.MULTILINE))
    entry = json.loads(says["ENTRYPOINT"])
    libraries = re.findall(r"/\S+", subprocess.check_output(["ldd", program], text=True))
    files = {entry[0]: program} | {path: path for path in [*libraries, "/etc/ld.so.cache"]}
    files |= {f"/etc/{name}": str(state / name) for name in ("hosts", "nsswitch.conf")}
    image = state / arguments[arguments.index("--tag") + 1]
    image.write_text(json.dumps({"entry": entry, "user": says["USER"], "files": files}))


def run(state: Path, arguments: list[str]) -> None:
    parser = argparse.ArgumentParser()
    for flag in ("--detach", "--rm", "--interactive", "--read-only"):
        parser.add_argument(flag, action="store_true")
    for option in ("--name", "--network", "--cap-drop", "--user", "--volume", "image"):
        parser.add_argument(option)
    parser.add_argument("command", nargs=argparse.REMAINDER)
    given = parser.parse_args(arguments)
    image = json.loads((state / given.image).read_text())
    user, group = (given.user or image["user"]).split(":")
    line = ["bwrap", "--unshare-user", "--uid", user, "--gid", group, "--cap-drop", "ALL", "--unshare-pid",
            "--as-pid-1", "--clearenv", "--chdir", "/", "--proc", "/proc"]
    for inside, outside in image["files"].items():
        line += ["--ro-bind", outside, inside]
    if given.volume:
        name, place = given.volume.split(":")
        (state / name).mkdir(exist_ok=True)
        line += ["--bind", str(state / name), place]
    command = ["--remount-ro", "/", *image["entry"], *given.command]
    forbid(errno.EPERM)
    if not given.detach:
        os.execvp(line[0], line + command)
    # As with Docker, a name resolves only when its container has started.
    known = (state / "hosts").read_text().splitlines()
    with open(state / "hosts", "a") as hosts:
        print(f"127.0.0.{len(known) + 1} {given.name}", file=hosts)
    with open(state / f"{given.name}.log", "w") as log, open(state / f"{given.name}.status", "w") as status:
        subprocess.Popen([*line, "--json-status-fd", str(status.fileno()), *command], stdin=subprocess.DEVNULL,
                         stdout=log, stderr=log, pass_fds=[status.fileno()])


def stop(status: Path) -> None:
    os.kill(json.loads(status.read_text().splitlines()[0])["child-pid"], signal.SIGTERM)
    end = wait_until(lambda: re.search(r'"exit-code": (\d+)', status.read_text()), f"{status.stem} ends")
    assert end.group(1) == "0", end.group()


def main(directory: str, program: str, verb: str, *arguments: str) -> None:
    state = Path(directory)
    if verb == "build":
        build(state, program, list(arguments))
    elif verb == "network":
        (state / "hosts").touch()
        (state / "nsswitch.conf").write_text("hosts: files\n")  # no name server is asked
    elif verb == "run":
        run(state, list(arguments))
    else:
        assert verb == "stop", verb
        for name in arguments:
            stop(state / f"{name}.status")


if __name__ == "__main__":
    main(*sys.argv[1:])
