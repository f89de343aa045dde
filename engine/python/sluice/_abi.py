"""sluice.h for ctypes. tests/library compares each struct with the header."""

from __future__ import annotations

import ctypes
import os
import sysconfig
from ctypes import CFUNCTYPE, POINTER, Structure, c_char, c_char_p, c_int, c_int32, c_size_t, c_void_p
from ctypes import c_uint16 as u16
from ctypes import c_uint32 as u32
from ctypes import c_uint64 as u64
from pathlib import Path
from typing import Any

FOREVER = 2**32 - 1
SHARED, START_AT_END, SKIP_TRIMMED, REWIND, SKIP_DELETED = 1, 2, 4, 8, 16
LOG_CREATED, LOG_RECORDS, LOG_DELETED, LOG_OWNER_CHANGED, LOG_FREE, LOG_LOST = range(1, 7)
FULL_REFUSE, FULL_REFUSE_APPENDS = 0, 1
SET_WRITER_ONLY, SET_CONSUMER_BYTES_MAX = 1, 2


class Versioned(Structure):
    def __init__(self, **fields: Any) -> None:
        super().__init__(size=ctypes.sizeof(self), **fields)


class Entry(Structure):
    _fields_ = [("index", u64), ("term", u64), ("time_ns", u64), ("data", c_void_p), ("size", c_size_t),
                ("records", u32), ("codec", u32), ("producer", u64), ("sequence", u64), ("epoch", u32),
                ("reserved", u32 * 3)]


class Offset(Structure):
    _fields_ = [("next", u64), ("token", u64), ("group", u32)]


class Group(Structure):
    _fields_ = [("group", u32), ("leader", u32), ("first", u64), ("end", u64), ("size_bytes", u64)]


class Member(Structure):
    _fields_ = [("node", u32), ("state", u32), ("address", c_char_p)]


class Checkpoint(Structure):
    _fields_ = [("index", u64), ("term", u64), ("sequence", u64)]


class Record(Structure):
    _fields_ = [("data", c_void_p), ("size", c_size_t)]


class GroupOptions(Versioned):
    _fields_ = [("size", c_size_t), ("writer_only", u64), ("consumer_bytes_max", u64)]


class Tenure(Versioned):
    _fields_ = [("size", c_size_t), ("owner", c_char_p), ("token", u64), ("lease_ms", u32), ("lease_left_ms", u32)]


class LogEvent(Structure):
    _fields_ = [("kind", u32), ("group", u32), ("name", c_char_p), ("entries", POINTER(Entry)), ("entry_count", c_size_t),
                ("next", u64), ("owner", c_char_p), ("token", u64), ("message", c_char_p), ("code", c_int32),
                ("reserved", u32)]


class Standby(Structure):
    _fields_ = [("prefix", c_char_p), ("name", c_char_p), ("keep_bytes", u64)]


class Event(Structure):
    _fields_ = [("size", c_size_t), ("tag", u64), ("code", c_int32), ("unknown", u16), ("temporary", u16),
                ("message", c_char_p), ("index", u64), ("entries", POINTER(Entry)), ("entry_count", c_size_t),
                ("offset", Offset), ("skipped", u64), ("offsets", POINTER(Offset)), ("offset_count", c_size_t),
                ("reply", c_void_p), ("reply_size", c_size_t),
                ("term", u64), ("indexes", POINTER(u64)), ("index_count", c_size_t), ("groups", POINTER(Group)),
                ("group_count", c_size_t), ("members", POINTER(Member)), ("member_count", c_size_t),
                ("rewound", u32), ("deleted", u32), ("checkpoint", Checkpoint),
                ("group_options", POINTER(GroupOptions)), ("tenure", POINTER(Tenure)),
                ("log_events", POINTER(LogEvent)), ("log_event_count", c_size_t),
                ("standbys", POINTER(Standby)), ("standby_count", c_size_t)]


class Result(Structure):
    _fields_ = [("tag", u64), ("index", u64), ("event", POINTER(Event))]


class SessionOptions(Versioned):
    _fields_ = [("size", c_size_t), ("nodes", c_char_p), ("cluster_name", c_char_p), ("tls_dir", c_char_p),
                ("user", c_char_p), ("password", c_char_p), ("has_offsets_group", u32), ("offsets_group", u32),
                ("timeout_ms", u32), ("batch_bytes_max", u32), ("inflight_bytes_max", u64), ("compression", u64),
                ("password_file", c_char_p), ("when_full", u32), ("linger_us", u32), ("one_caller", u64)]


class AppendOptions(Versioned):
    _fields_ = [("size", c_size_t), ("if_last", u64), ("last_index", u64), ("last_term", u64), ("records", u32),
                ("codec", u32)]


class AcquireOptions(Versioned):
    _fields_ = [("size", c_size_t), ("owner", c_char_p), ("lease_ms", u32), ("wait_ms", u32), ("force", u64)]


class LogCheckpoint(Structure):
    _fields_ = [("name", c_char_p), ("checkpoint", Checkpoint)]


class FeedOptions(Versioned):
    _fields_ = [("size", c_size_t), ("prefix", c_char_p), ("checkpoints", POINTER(LogCheckpoint)),
                ("checkpoint_count", c_size_t), ("name", c_char_p), ("keep_bytes", u64), ("read_ahead_bytes", u64)]


class ConsumerOptions(Versioned):
    _fields_ = [("size", c_size_t), ("name", c_char_p), ("groups", POINTER(u32)), ("group_count", c_size_t),
                ("flags", u32), ("count_max", u32), ("lease_ms", u32), ("work_ms_max", u32), ("from_", u64),
                ("read_ahead_bytes", u64), ("forget_after_ms", u64)]


OnNotice = CFUNCTYPE(None, c_void_p, c_int, c_char_p)
StartStopped = CFUNCTYPE(c_int, c_void_p)
Look = CFUNCTYPE(None, c_void_p, c_void_p)


class NodeOptions(Versioned):
    _fields_ = [("size", c_size_t), ("cluster_name", c_char_p), ("data_dir", c_char_p), ("listen", c_char_p),
                ("peers", c_char_p), ("node_id", u32), ("groups", u32), ("settings", POINTER(c_char_p)),
                ("on_notice", OnNotice), ("user", c_void_p), ("join", c_char_p), ("address", c_char_p),
                ("start_stopped", StartStopped)]


class Position(Structure):
    _fields_ = [("index", u64), ("term", u64), ("checksum", u64)]


MACHINE_FUNCTIONS: dict[str, Any] = {
    "apply": CFUNCTYPE(c_int, c_void_p, POINTER(Entry), c_size_t, POINTER(Position), c_void_p),
    "freeze": CFUNCTYPE(c_int, c_void_p, POINTER(c_void_p)),
    "write": CFUNCTYPE(c_int, c_void_p, c_void_p, c_void_p),
    "restore": CFUNCTYPE(c_int, c_void_p, POINTER(Position), c_void_p),
    "release": CFUNCTYPE(None, c_void_p, c_void_p),
    "open": CFUNCTYPE(c_int, c_void_p, POINTER(Position)),
    "clear": CFUNCTYPE(c_int, c_void_p),
    "on_role": CFUNCTYPE(c_int, c_void_p, c_int, u64),
    "save_log_id": CFUNCTYPE(c_int, c_void_p, c_char_p),
    "load_log_id": CFUNCTYPE(c_int, c_void_p, c_void_p, c_size_t),
    "on_active_version": CFUNCTYPE(c_int, c_void_p, u32),
    "on_replica_stopped": CFUNCTYPE(None, c_void_p, c_char_p),
}


class Machine(Versioned):
    _fields_ = [("size", c_size_t), ("user", c_void_p), *MACHINE_FUNCTIONS.items()]


class ReplicaOptions(Versioned):
    _fields_ = [("size", c_size_t), ("group", u32), ("timeout_ms", u32), ("snapshot_every", u64),
                ("inflight_max", u64), ("keep_bytes", u64), ("lag_bytes_max", u64), ("version", u32),
                ("clear_foreign_state", u32)]


class ReplicaState(Versioned):
    _fields_ = [("size", c_size_t), ("phase", u32), ("leader", u32), ("applied_index", u64), ("commit_index", u64),
                ("first_index", u64), ("snapshot_index", u64), ("problem", c_char * 512), ("active_version", u64),
                ("differs_index", u64)]


OUT = POINTER(c_void_p)
REQUEST = (c_int, c_void_p, u64)
# The result, and then the arguments.
FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "version": (c_char_p,),
    "code_name": (c_char_p, c_int),
    "last_error": (c_char_p,),
    "queue_new": (c_int, c_size_t, OUT),
    "queue_descriptor": (c_int, c_void_p),
    "poll": (c_size_t, c_void_p, POINTER(POINTER(Event)), c_size_t, u32),
    "poll_results": (c_size_t, c_void_p, POINTER(Result), c_size_t, u32),
    "event_free": (None, POINTER(Event)),
    "queue_relay_receipts": (c_int, c_void_p),
    "event_receipt": (c_int, POINTER(Event), OUT),
    "receipt_sign": (None, c_void_p),
    "receipt_free": (None, c_void_p),
    "session_open": (c_int, POINTER(SessionOptions), c_void_p, OUT),
    "session_close": (c_int, c_void_p, POINTER(POINTER(Event))),
    "session_free": (None, c_void_p),
    "append": (*REQUEST, u32, c_char_p, c_size_t),
    "read": (*REQUEST, u32, u64, u32),
    "end": (*REQUEST, u32),
    "trim": (*REQUEST, u32, u64),
    "offsets": (*REQUEST, c_char_p),
    "names": REQUEST,
    "forget": (*REQUEST, c_char_p),
    "append_with": (*REQUEST, u32, c_char_p, c_size_t, POINTER(AppendOptions)),
    "append_many": (*REQUEST, u32, c_char_p, c_char_p, c_size_t),
    "flush": REQUEST,
    "room": REQUEST,
    "entry_bytes_max": REQUEST,
    "last": (*REQUEST, u32),
    "groups_create": (*REQUEST, u32),
    "groups_create_placed": (*REQUEST, u32, u32),
    "group_delete": (*REQUEST, u32),
    "groups": REQUEST,
    "members": REQUEST,
    "member_promote": (*REQUEST, u32),
    "member_remove": (*REQUEST, u32),
    "member_shrink": (*REQUEST, u32, u32),
    "member_replace": (*REQUEST, u32, u32),
    "member_move": (*REQUEST, u32, c_char_p),
    "leader_transfer": (*REQUEST, u32, u32),
    "group_find": (*REQUEST, c_char_p),
    "group_open": (*REQUEST, c_char_p, u32),
    "group_delete_named": (*REQUEST, c_char_p),
    "logs": (*REQUEST, c_char_p, c_char_p, u32),
    "group_options_get": (*REQUEST, u32),
    "group_options_set": (*REQUEST, u32, POINTER(GroupOptions), u32),
    "writer_open": (*REQUEST, u32, OUT),
    "writer_append": (*REQUEST, c_char_p, c_size_t),
    "writer_append_atomic": (*REQUEST, c_char_p, c_size_t, u32),
    "writer_check_owner": REQUEST,
    "acquire": (*REQUEST, u32, POINTER(AcquireOptions), OUT),
    "tenure_get": (*REQUEST, u32),
    "writer_token": (c_int, c_void_p, POINTER(u64)),
    "writer_reopen": (*REQUEST, OUT),
    "writer_release": REQUEST,
    "writer_trim": (*REQUEST, POINTER(Checkpoint)),
    "writer_options_set": (*REQUEST, POINTER(GroupOptions), u32),
    "writer_group_delete": REQUEST,
    "writer_free": (None, c_void_p),
    "replay": (*REQUEST, u32, POINTER(Checkpoint), u32),
    "feed_open": (*REQUEST, POINTER(FeedOptions), OUT),
    "feed_next": (*REQUEST, u32),
    "feed_confirm": (c_int, c_void_p, u32, u64),
    "feed_seek": (c_int, c_void_p, c_char_p, POINTER(Checkpoint)),
    "feed_free": (None, c_void_p),
    "standbys": REQUEST,
    "standby_forget": (*REQUEST, c_char_p, c_char_p),
    "consumer_open": (c_int, c_void_p, POINTER(ConsumerOptions), OUT),
    "consumer_next": (*REQUEST, u32),
    "consumer_commit": (*REQUEST, POINTER(Offset)),
    "consumer_logs": REQUEST,
    "consumer_seek": (*REQUEST, u32, u64),
    "consumer_free": (None, c_void_p),
    "node_start": (c_int, POINTER(NodeOptions), OUT),
    "node_port": (u16, c_void_p),
    "node_id": (u32, c_void_p),
    "node_session": (c_int, c_void_p, POINTER(SessionOptions), c_void_p, OUT),
    "node_stop": (None, c_void_p),
    "node_wait": (c_int, c_void_p),
    "node_free": (None, c_void_p),
    "reply": (c_int, c_void_p, c_size_t, c_char_p, c_size_t),
    "snapshot_write": (c_int, c_void_p, c_char_p, c_size_t),
    "snapshot_digest": (c_int, c_void_p, c_char_p, c_size_t),
    "machine_error": (None, c_char_p),
    "snapshot_read": (c_int, c_void_p, c_void_p, c_size_t, POINTER(c_size_t)),
    "replica_start": (c_int, c_void_p, POINTER(ReplicaOptions), POINTER(Machine), c_void_p, OUT),
    "replica_propose": (*REQUEST, c_char_p, c_size_t),
    "replica_read": (*REQUEST, c_int, Look, c_void_p),
    "replica_snapshot": REQUEST,
    "replica_status": (c_int, c_void_p, POINTER(ReplicaState)),
    "replica_free": (None, c_void_p),
}


def library_path() -> str:
    """pip puts the library into the package, and `cmake --install` into the same prefix. Else the loader searches."""
    name, package = "libsluice.so.0", Path(__file__).resolve().parent
    folders = [package]
    if package.parent.name in ("dist-packages", "site-packages") and len(package.parents) > 3:
        prefix = package.parents[3]  # of lib/python3.11/site-packages/sluice
        folders += [prefix / "lib" / (sysconfig.get_config_var("MULTIARCH") or ""), prefix / "lib64", prefix / "lib"]
    return next((str(folder / name) for folder in folders if (folder / name).exists()), name)


def load(kind: type[ctypes.CDLL]) -> ctypes.CDLL:
    try:
        library = kind(os.environ.get("SLUICE_LIBRARY") or library_path())
    except OSError as error:
        raise ImportError(f"{error}: install the package with pip, or set SLUICE_LIBRARY") from None
    for name, (result, *arguments) in FUNCTIONS.items():
        function = getattr(library, "sluice_" + name)
        function.restype, function.argtypes = result, arguments
    return library


lib = load(ctypes.CDLL)
# These calls keep the interpreter's lock, so use them only where C does not wait. A busy thread that gives the lock
# away for each entry pays for two thread switches.
quick = load(ctypes.PyDLL)
