"""Makes the secure store of a release: python3 make_secure_store.py FOLDER stores/RELEASE-secure.tar.xz

FOLDER is what build_release made of this release. secure_store.py describes the archive.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tarfile
import tempfile
from contextlib import ExitStack
from pathlib import Path

RELEASE = Path(sys.argv[1]).resolve()
os.environ["SLUICE_LIBRARY"] = str(RELEASE / "libsluice.so.0")
sys.path.insert(0, str(RELEASE / "python"))

import secure_store as store  # noqa: E402
import sluice  # noqa: E402
from harness.env import DATA_ROOT  # noqa: E402

CENTURY_DAYS = 36_500


def run(*command: object) -> bytes:
    return subprocess.run([*map(str, command)], stdout=subprocess.PIPE, check=True, timeout=300).stdout


def make_certificates(tls: Path) -> None:
    """`sluice tls` gives at most ten years, and an archive is for ever. So each certificate is signed again
    with another end date. Its key, names and extensions stay."""
    run(RELEASE / "sluice", "tls", "init", "--dir", tls, "--host", "127.0.0.1")
    for user in "shop", "gone":
        run(RELEASE / "sluice", "tls", "user", user, "--dir", tls)
    authority, trusted = tls / "authority.pem", tls / "public/ca.crt"
    longer = run("openssl", "x509", "-in", authority, "-key", authority, "-days", CENTURY_DAYS)
    for path in tls.glob("*/ca.crt"):
        path.write_bytes(longer)
    for path in tls.glob("*/tls.crt"):
        copy = ("openssl", "x509", "-copy_extensions", "copyall", "-in", path)
        path.write_bytes(run(*copy, "-x509toreq", "-key", path.with_suffix(".key")))
        path.write_bytes(run(*copy, "-req", "-CA", trusted, "-CAkey", authority, "-days", CENTURY_DAYS))
    authority.unlink()
    (tls / "password").write_text("the password of anna\n")


def add_users(directory: Path) -> object:
    def user(*arguments: object) -> bytes:
        return run(RELEASE / "sluice", "user", *arguments, *store.as_operator(directory))

    user("add", "shop", "--rights", "read,append", "--on", "1-2")
    user("limit", "shop", "--bytes-per-s", "10MiB", "--requests-per-s", 1000, "--connections", 20)
    user("add", "anna", "--new-password-file", directory / "tls/password")
    user("grant", "anna", "--rights", "read", "--on", "all")
    user("add", "gone", "--rights", "admin", "--on", "all")
    user("remove", "gone")
    return json.loads(user("list", "--json"))["users"]


def append_jobs(session: sluice.Session, jobs: dict[int, dict[int, str]]) -> None:
    for group, log in jobs.items():
        for number in range(len(log), len(log) + 50):
            text = f"job {number} of group {group}"
            log[session.append(group, text)] = text


def consume(session: sluice.Session) -> dict[str, dict[int, int]]:
    """The offsets of "early" are only in a checkpoint. Those of "workers" are in records after it."""
    with session.consumer(store.JOBS[0], "early", count_max=7) as consumer:
        consumer.commit(consumer.next())
    with session.consumer(store.JOBS[1], "busy", count_max=5) as consumer:
        batch, end = consumer.next(), session.end(store.OFFSETS)
        while session.read(store.OFFSETS, 0, 1).entries[0].index < end:
            for commit in [consumer.submit_commit(batch) for _ in range(200)]:
                commit.result()
    with session.shared_consumer(store.JOBS, "workers", count_max=11) as worker:
        untouched = set(store.JOBS)
        while untouched:
            if (batch := worker.next()).offset.group in untouched:
                worker.commit(batch)
                untouched.remove(batch.offset.group)
    return {name: session.offsets(name) for name in ("early", "busy", "workers")}


def fill(directory: Path, replicas: list[sluice.Replica[store.Map]], session: sluice.Session) -> dict[str, object]:
    def set_keys(keys: range) -> None:
        for reply in [replicas[0].submit(f"key {key % 150}=value {key}") for key in keys]:
            reply.result()

    def back_up() -> None:
        run(RELEASE / "sluice", "backup", directory / "backup", *store.as_operator(directory))

    users = add_users(directory)
    jobs: dict[int, dict[int, str]] = {group: {} for group in store.JOBS}
    set_keys(range(100))
    replicas[0].snapshot()
    append_jobs(session, jobs)
    back_up()
    set_keys(range(100, 200))
    snapshot_index = replicas[0].snapshot()
    set_keys(range(200, 220))
    append_jobs(session, jobs)
    offsets = consume(session)
    back_up()
    assert all(replica.status().first_index > 1 for replica in replicas), "the log of the map is not trimmed"
    return {"map": replicas[0].read(lambda machine: dict(machine.values)), "snapshot_index": snapshot_index,
            "jobs": jobs, "offsets": offsets, "users": users}


def main(archive_path: str) -> None:
    with tempfile.TemporaryDirectory(dir=DATA_ROOT) as name:
        directory = Path(name)
        make_certificates(directory / "tls")
        with ExitStack() as running:
            replicas = store.start(running, directory)
            description = fill(directory, replicas, running.enter_context(store.session_of(directory, "operator")))
        (directory / "store.json").write_text(json.dumps(description, indent=1))
        with tarfile.open(archive_path, "w:xz", preset=9) as archive:
            for path in sorted(directory.iterdir()):
                archive.add(path, path.name)


if __name__ == "__main__":
    main(sys.argv[2])
