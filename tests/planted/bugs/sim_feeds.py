"""The planted bugs of subscriptions, of named standbys, and of rights under a prefix."""

from bugs.sim import engine_bug
from entry import Bug, Edit

SHARD = "engine/serving/subscriptions.cc"
TRIMS = "engine/serving/subscriptions_trims.cc"
FOLLOWER = "engine/session/follower.cc"
LOG = "engine/session/followed_log.h"
HISTORY = "AStandbyGetsEachRecordOnceThroughFaults"
OWNER = "OnlyAMajorityFreesALogAndItsOwnerComesAfterEarlierRecords"
TRIM = "ATrimStopsAtTheStandby"
RIGHTS = "AFeedShowsOnlyWhatItsUserMayRead"
REPLAY = "AReplayWaitsWithoutAskingAndOutlastsItsSubscription"


def bug(name: str, what: str, edit: Edit, test: str) -> Bug:
    return engine_bug(name, ("own",), what, (edit,), unit_test=test)


BUGS = (
    bug("only-leaders-tell-of-commits",
        "A standby that cannot reach the leader misses the last records.",
        Edit(SHARD, "{ add_due(over, id, leads); });", "{ if (leads) add_due(over, id, leads); });"),
        "AHiddenLeaderHidesNoCommit"),
    bug("subscription-lists-nothing",
        "A standby misses what was committed between two subscriptions.",
        Edit(SHARD, "if (over.review_end && over.logs", "if (!over.review_end && over.logs"),
        HISTORY),
    bug("feed-reads-through-the-leader",
        "Following wakes each resting log.",
        Edit(FOLLOWER, "if (node != 0) source = {", "if (false) source = {"),
        "FollowingAsksNoLeaderAndWritesNothing"),
    bug("one-replica-proves-a-log",
        "A node that was away revives a deleted log.",
        Edit(FOLLOWER, "!log.replicas.is_certain() && log.replicas.leader == 0", "false"),
        "ANodeThatIsBehindRevivesNoLog"),
    bug("one-replica-keeps-a-log-alive",
        "A standby never hears of a deletion that it has missed.",
        Edit(LOG, "return is_majority(showing);", "return showing != 0;"),
        "ADeletionThatNoReplicaReportsIsFound"),
    bug("absent-checkpoint-is-not-looked-up",
        "A standby keeps a log that was deleted while it was away.",
        Edit(FOLLOWER, "    suspects_.insert(name);\n  }", "  }"),
        "ADeletionThatNoReplicaReportsIsFound"),
    bug("renamed-log-stays-in-the-feed",
        "A standby keeps a log that has left its prefix.",
        Edit(SHARD, "!has_gone && !is_renamed", "!has_gone"),
        "ARenamedLogLeavesAndComes"),
    bug("one-node-frees-a-log",
        "A node that misses heartbeats makes standbys try to take logs from a healthy owner.",
        Edit(LOG, "(is_majority(lapsed) && (leader & ~lapsed) == 0)", "lapsed != 0"),
        OWNER),
    bug("end-of-a-lease-is-not-told",
        "No standby takes over from a dead owner.",
        Edit("engine/serving/owner_watch.cc", "if (!has_changes) return changed;", "if (has_changes) return changed;"),
        OWNER),
    bug("owner-comes-before-earlier-records",
        "A standby serves before it has the last records of its predecessor.",
        Edit(FOLLOWER, "if (log.reading.has_reached_tenure(replicas)) tell_owner", "tell_owner"),
        OWNER),
    bug("absent-standby-holds-nothing",
        "A standby loses its place during a restart.",
        Edit(TRIMS, "if (confirmed >= wanted) return", "if (!confirmed || confirmed >= wanted) return"),
        TRIM),
    bug("delivered-records-count-as-confirmed",
        "A trim deletes records that a standby has not stored.",
        Edit(FOLLOWER, "  reading.after = batch.entries.back()", "  set_confirmed(group, log, batch.offset.next);\n"
             "  reading.after = batch.entries.back()"),
        TRIM),
    bug("leader-asks-no-standby",
        "A log grows although its standby has confirmed everything.",
        Edit(TRIMS, "      position.wanted = wanted;\n", ""),
        TRIM),
    bug("standby-holds-other-prefixes",
        "The logs of another tenant grow.",
        Edit(TRIMS, "if (!name.starts_with(standby.prefix)) continue;", ""),
        TRIM),
    bug("standby-holds-without-a-limit",
        "A dead standby fills the disks.",
        Edit(TRIMS, "start_within(group, standby.keep_bytes)", "start_within(group, Retention::kAll)"),
        "AStandbyKeepsOnlyItsBytes"),
    bug("retention-passes-a-standby",
        "Retention deletes records that a standby has not stored.",
        Edit("engine/upkeep/expiry.cc", "waits_for_standby = for_standbys < first;", "waits_for_standby = false;"),
        "RetentionWaitsForTheStandby"),
    bug("feed-shows-each-log-of-its-prefix",
        "A user learns the names, sizes and owners of logs that it may not read.",
        Edit(SHARD, " && may_read(to, group->id);", ";"),
        RIGHTS),
    bug("feed-keeps-its-first-rights",
        "A feed misses the logs that its user may read now.",
        Edit(SHARD, " : by_prefix_) begin_review(*subscription);", " : by_prefix_) hurry(*subscription);"),
        RIGHTS),
    bug("replay-polls",
        "Each replay that waits asks a majority twice a second.",
        Edit("engine/session/replay.cc", "|| !waits_->is_usable();", "|| true;"),
        REPLAY),
    bug("new-subscription-forgets-the-waits",
        "A replay misses a record after its subscription has ended.",
        Edit("engine/session/commit_waits.cc", "if (place.has(group)) watch_", "if (place.shards == 0) watch_"),
        REPLAY),
    bug("tenant-repeats-another-creation",
        "A tenant gives its name to a group that somebody else has created.",
        Edit("engine/serving/name_requests.cc", "if (wanted.token != 0 &&", "if (wanted.token == 0 &&"),
        "ATenantsTokenStandsOnlyForACreationOfTheSameName"),
    bug("read-of-an-absent-log-is-put-off",
        "A tenant reads the next log of another one.",
        Edit("engine/serving/read.cc", "if (from.guest != nullptr && groups_.find(request.group) == nullptr)", "if (false)"),
        "ARightByNameDoesNotCoverALogThatComesWhileItsReadIsPutOff"),
)
