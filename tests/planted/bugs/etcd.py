"""Bugs in the store of the etcd listener."""

from detectors import NamedTest, Seeds
from entry import Bug, described

STORE, LEADERS = (Seeds(f"etcd_{name}_simulation", "--seeds {first}..{last}", 40) for name in ("store", "leader"))


def bug(what: str, file: str, old: str, new: str, detector: Seeds | NamedTest = STORE) -> Bug:
    return described(what, detector, f"tools/listeners/etcd/store/{file}", old, new)


BUGS = [
    bug("the count of a range is that of its page", "view.cc", "has_more || has_filter(request) ?", "has_filter(request) ?"),
    bug("a count at an old revision includes newer keys", "key_index.cc", " && node->newest <= revision", ""),
    bug("a write changes a leaf that an old view still has", "key_index.cc",
        "if (node->references.load(std::memory_order_acquire) == 1) return;",
        "if (node->is_leaf || node->references.load(std::memory_order_acquire) == 1) return;"),
    bug("an expiry ignores a later renewal", "applier.cc", " && lease->renewed_index == overdue.renewed_index()", ""),
    bug("a guard checks only the first key of a lease", "applier.cc", "first_key_from(id, range.key())", "first_key_from(id, {})"),
    bug("a lease keeps a key that was written again", "keyspace.cc", "if (record.previous != nullptr) leases_.detach",
        "if (record.previous != nullptr && record.is_deletion()) leases_.detach"),
    bug("a renewal changes a frozen snapshot", "leases.cc", "is_frozen_.set();", ""),
    bug("a snapshot forgets the quota", "snapshot.cc", "keyspace_ = read_keyspace(in);",
        "keyspace_ = read_keyspace(in);\n  facts_.quota_bytes = kQuotaBytesDefault;"),
    bug("a compaction hides the events of its own revision", "keyspace.cc", "std::max<Revision>(revision, 1)", "revision + 1"),
    bug("a restored size counts compacted records", "keyspace.cc",
        "compacted_bytes_ = writer_.obsolete_bytes(view_.compact_revision);", ""),
    bug("a store from a backup is not compacted", "keyspace.cc", "  compact(revision);\n", ""),
    bug("a deposed leader's expiry counts", "applier.cc", "command.term() != facts_.term", "false", LEADERS),
    bug("an expiry names no term", "machine.cc", "now_ns, term_)", "now_ns, 0)", LEADERS),
    bug("a timer ignores what TimeToLive has promised", "applier.cc", "if (left_s > 0)", "if (false)", LEADERS),
    bug("TimeToLive shortens a timer", "lease_timers.cc", "due_ns > old->second.due_ns", "true", LEADERS),
    bug("a replica ignores the store's limit of operations", "applier.cc", "status = check(request, facts_.limits);",
        "status = check(request);", LEADERS),
    bug("a snapshot forgets the limits", "snapshot.cc", "out.add(facts.limits)", "out.add(RequestLimits())", LEADERS),
    bug("the snapshot of an older log forgets the limits", "snapshot.cc", "has_limits = facts.limits != RequestLimits()",
        "has_limits = false", NamedTest("TheLimitsInAnOlderLogOutliveASnapshot")),
    bug("a periodic compaction takes the newest revision", "auto_compaction.cc", "samples_.front().revision", "revision", LEADERS),
    bug("a compaction keeps one revision too few", "auto_compaction.cc", "wanted_ = revision -", "wanted_ = revision + 1 -", LEADERS),
]
