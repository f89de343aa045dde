#!/usr/bin/env python3
"""A replicated SQLite database. It reads one SQL statement from each line, and answers with a line of JSON.

usage: replicated_sqlite.py NODE DIRECTORY ADDRESS...

A line that begins with SELECT is a linearizable read. Any other line goes through the log. See docs/library/sqlite.md.
"""

import json
import shutil
import sqlite3
import sys
from collections.abc import Sequence
from contextlib import closing
from dataclasses import astuple
from pathlib import Path
from typing import BinaryIO

import sluice

# Statements that would end the batch's transaction, or reach anything but this database.
REFUSED_ACTIONS = {sqlite3.SQLITE_TRANSACTION, sqlite3.SQLITE_SAVEPOINT, sqlite3.SQLITE_PRAGMA,
                   sqlite3.SQLITE_ATTACH, sqlite3.SQLITE_DETACH}
# Their results can differ between replicas.
LOCAL_FUNCTIONS = """random randomblob date time datetime julianday unixepoch strftime timediff current_date current_time
    current_timestamp changes total_changes last_insert_rowid sqlite_version sqlite_source_id
    sqlite_compileoption_get sqlite_compileoption_used sqlite_offset""".split()
LOCAL_TABLES = {"sluice_position", "sluice_log_id", "dbstat", "sqlite_dbpage", "sqlite_stmt"}
# Every replica gets these errors alike. Any other one, such as a full disk, must stop this replica.
STATEMENT_ERRORS = {sqlite3.SQLITE_ERROR, sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_MISMATCH, sqlite3.SQLITE_AUTH,
                    sqlite3.SQLITE_TOOBIG}


def connect(path: Path | str) -> sqlite3.Connection:
    # A cached statement would pass the authorizer unchecked.
    db = sqlite3.connect(path, isolation_level=None, check_same_thread=False, cached_statements=0)
    db.text_factory = lambda text: text.decode(errors="replace")
    return db


def store_position(db: sqlite3.Connection, position: sluice.Position) -> None:
    """The position is text, because an integer of SQLite cannot hold every checksum."""
    db.execute("CREATE TABLE IF NOT EXISTS sluice_position (id INTEGER PRIMARY KEY, position TEXT)")
    db.execute("REPLACE INTO sluice_position VALUES (0, ?)", [json.dumps(astuple(position))])


def authorize(action: int, first: str | None, second: str | None, database: str | None, _: str | None) -> int:
    is_temporary = action == sqlite3.SQLITE_INSERT and database == "temp"
    is_local = any(name and name.lower() in LOCAL_TABLES for name in (first, second))
    return sqlite3.SQLITE_DENY if action in REFUSED_ACTIONS or is_temporary or is_local else sqlite3.SQLITE_OK


def run(db: sqlite3.Connection, statement: str) -> str:
    db.set_authorizer(authorize)
    try:
        return json.dumps({"rows": db.execute(statement).fetchall()}, default=bytes.hex)
    except (sqlite3.Error, ValueError) as error:
        if getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR) & 0xFF not in STATEMENT_ERRORS:
            raise
        return json.dumps({"error": str(error)})
    finally:
        db.set_authorizer(None)


class Database(sluice.StateMachine):
    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.path = directory / "state.db"
        self.writer = connect(self.path)
        # A power failure may lose the last transactions, but it damages nothing. The log replays them.
        self.writer.executescript("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL")
        for name in LOCAL_FUNCTIONS:  # unlike the authorizer, this also covers the default of a column
            for count in -1, 0, 1, 2:
                self.writer.create_function(name, count, self.refuse_function)
        self.called_local_function = False
        self.reader = connect(self.path)
        self.reader.execute("PRAGMA query_only = ON")

    def refuse_function(self, *_: object) -> None:
        self.called_local_function = True
        raise ValueError

    def query(self, statement: str) -> str:
        return run(self.reader, statement)

    def open(self) -> sluice.Position:
        if not self.writer.execute("SELECT 1 FROM sqlite_master WHERE name = 'sluice_position'").fetchall():
            self.clear()
        [(text,)] = self.writer.execute("SELECT position FROM sluice_position")
        return sluice.Position(*json.loads(text))

    def save_log_id(self, log_id: str) -> None:
        """With the id, a start on another cluster's log stops the replica, and does not clear the database."""
        with self.writer:
            self.writer.execute("BEGIN IMMEDIATE")
            self.writer.execute("CREATE TABLE IF NOT EXISTS sluice_log_id (id INTEGER PRIMARY KEY, log_id TEXT)")
            self.writer.execute("REPLACE INTO sluice_log_id VALUES (0, ?)", [log_id])

    def load_log_id(self) -> str | None:
        if not self.writer.execute("SELECT 1 FROM sqlite_master WHERE name = 'sluice_log_id'").fetchall():
            return None
        [(log_id,)] = self.writer.execute("SELECT log_id FROM sluice_log_id")
        return str(log_id)

    def apply(self, entry: sluice.Entry) -> str:
        """The statements of an atomic append take effect together, or not at all."""
        if entry.records == 0:
            return self.execute(entry.data)
        try:
            statements = entry.split()
        except ValueError as error:
            return json.dumps({"error": str(error)})
        self.writer.execute("SAVEPOINT entry")
        for statement in statements:
            if has_failed := "error" in json.loads(reply := self.execute(statement)):
                break
        if self.writer.in_transaction:  # see apply_batch()
            if has_failed:
                self.writer.execute("ROLLBACK TO entry")
            self.writer.execute("RELEASE entry")
        return reply

    def execute(self, statement: bytes) -> str:
        self.called_local_function = False
        reply = run(self.writer, statement.decode(errors="replace"))
        if self.called_local_function:
            return json.dumps({"error": "a function's result can differ between replicas: send its value instead"})
        return reply

    def apply_batch(self, entries: Sequence[sluice.Entry], after: sluice.Position) -> list[str]:
        """One transaction has the changes and the position, so each entry takes effect once, also after a kill."""
        rolled_back: dict[int, str] = {}
        while True:
            with self.writer:
                self.writer.execute("BEGIN IMMEDIATE")
                replies = []
                for entry in entries:
                    replies.append(rolled_back.get(entry.index) or self.apply(entry))
                    # INSERT OR ROLLBACK has undone the earlier entries too. Repeat the batch without it.
                    if not self.writer.in_transaction:
                        rolled_back[entry.index] = replies[-1]
                        break
                else:
                    store_position(self.writer, after)
                    return replies

    def freeze(self) -> sluice.Frozen:
        """A read transaction keeps the state of this moment, so writes continue during the copy."""
        view, copy = connect(self.path), self.path.with_name("outgoing.db")
        view.executescript("BEGIN; SELECT count(*) FROM sqlite_master")

        def write(file: BinaryIO) -> None:
            copy.unlink(missing_ok=True)  # a kill may have left one
            try:
                with closing(view), closing(connect(copy)) as target:
                    target.executescript("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF")
                    view.backup(target)
                with copy.open("rb") as source:
                    shutil.copyfileobj(source, file)
            finally:
                copy.unlink(missing_ok=True)

        return write

    def restore(self, snapshot: BinaryIO, position: sluice.Position) -> None:
        copy = self.path.with_name("incoming.db")
        for suffix in "-wal", "-shm":  # a kill may have left them
            Path(f"{copy}{suffix}").unlink(missing_ok=True)
        try:
            with copy.open("wb") as target:
                shutil.copyfileobj(snapshot, target)
            self.replace_by(copy, position)
        finally:
            copy.unlink(missing_ok=True)

    def clear(self) -> None:
        self.replace_by(":memory:", sluice.Position())

    def replace_by(self, path: Path | str, position: sluice.Position) -> None:
        """A backup is one transaction: a kill leaves the old state or the new one, each with its position."""
        with closing(connect(path)) as source:
            source.executescript("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF")
            store_position(source, position)
            source.backup(self.writer)
        self.writer.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    me, home, peers = int(sys.argv[1]), Path(sys.argv[2]), dict(enumerate(sys.argv[3:], start=1))
    home.mkdir(parents=True, exist_ok=True)
    with sluice.Node(home / "log", cluster_name="sqlite", listen=peers[me], node_id=me, peers=peers, shards=1) as node:
        replica = node.replicate(0, Database(home / "sqlite"), snapshot_every=256 << 20)
        for line in sys.stdin:
            try:
                if line.lstrip().upper().startswith("SELECT"):
                    print(replica.read(lambda database: database.query(line)), flush=True)
                else:
                    print(replica.propose(line).data.decode(), flush=True)
            except sluice.Error as error:
                print(json.dumps({"error": str(error), "unknown": error.unknown}), flush=True)
                if problem := replica.status().problem:
                    sys.exit(f"the replica has stopped: {problem}")
