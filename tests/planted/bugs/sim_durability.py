"""The planted bugs of fsync policies that change, and of groups that demand the disk."""

from bugs.sim import engine_bug
from entry import Bug, Edit

TUNING = "engine/shard/cluster/tuning.cc"
DURABILITY = "engine/raft/durability.cc"
FOLLOWER = "engine/raft/follower.cc"
MEMBERSHIP = "engine/raft/membership.cc"
RAFT = "engine/raft/raft.cc"
CLUSTER_DEMAND = "engine/group/cluster_demand.cc"
MARK = "AGroupWithAlwaysBesideABusyOneWithNeverLosesNothing"
OLDER_LEADER = "ALeaderWithAnOlderCatalogueEndsNoConfirmedDemand"
LOST_POWER = "options_.lost_power && !configuration().configuration.demand.any()"


def bug(name: str, what: str, edit: Edit, test: str = "") -> Bug:
    return engine_bug(name, ("own",), what, (edit,), () if test else ("--settings",), unit_test=test)


BUGS = (
    bug("weak-policy-before-the-run-mark",
        "A power failure takes acknowledged entries, and the next start does not know it.",
        Edit(TUNING, " && (!is_weak || mark_.is_weak() == true)", ""),
        "AWeakPolicyWaitsForTheRunMark"),
    bug("run-mark-cleared-before-the-sync",
        "After a change to always, a power failure takes older entries, and the next start does not know it.",
        Edit(TUNING, "if (is_weak || commit_.has_only_durable_writes()) mark_", "mark_"),
        "AlwaysWaitsForASyncOfTheChunksOfAWeakPolicy"),
    bug("memory-counts-despite-a-demand",
        "A group that demands always loses acknowledged entries.",
        Edit(DURABILITY, "durable_index_ < disk_needed_until_)", "durable_index_ < disk_needed_until_ && disk_needed_until_ != kForever)"),
        MARK),
    bug("end-of-a-demand-counts-from-memory",
        "A power failure brings the demand back, so a log that has lost entries counts as whole.",
        Edit(DURABILITY, "disk_needed_until_ = log_.last_index();", "disk_needed_until_ = Index{};"),
        "TheEndOfADemandIsDurableBeforeEntriesCountFromMemory"),
    bug("truncation-of-a-demand-counts-from-memory",
        "A power failure brings a truncated demand back, so a log that has lost entries counts as whole.",
        Edit(FOLLOWER, "disk_needed_until_ = from;", "disk_needed_until_ = Index{};"),
        "TheTruncationOfADemandIsDurableBeforeEntriesCountFromMemory"),
    bug("log-start-counts-from-memory",
        "A power failure brings the old log back, and a demand that the start has skipped makes it count as whole.",
        Edit(FOLLOWER, "  disk_needed_until_ = prev_index;\n", ""),
        "TheStartOfALogIsDurableBeforeItCounts"),
    bug("lost-power-is-ignored-without-a-demand",
        "Nodes that have lost entries elect a leader without the node that has them.",
        Edit(RAFT, LOST_POWER, "options_.lost_power && configuration().configuration.joint()"),
        MARK),
    bug("unproven-despite-a-demand",
        "After a power failure, a group that demands always needs all voters for an election.",
        Edit(RAFT, LOST_POWER, "options_.lost_power"),
        MARK),
    bug("member-change-drops-the-demand",
        "A group acknowledges from memory after a change of its members.",
        Edit(MEMBERSHIP, "  next.demand = now.demand;\n", ""),
        "ADemandMovesWithItsGroup"),
    bug("end-of-a-joint-change-drops-the-demand",
        "A group acknowledges from memory after a change of its voters.",
        Edit(MEMBERSHIP, "      configuration_due_->demand = now.demand;\n", ""),
        "ADemandMovesWithItsGroup"),
    bug("policy-has-no-revision",
        "A demand is confirmed with an old revision, so a leader with an older catalogue ends it.",
        Edit("engine/catalogue/configure.cc", "next.fsync_revision = now.revision + 1;", "next.fsync_revision = now.fsync_revision;"),
        OLDER_LEADER),
    bug("older-leader-ends-the-demand",
        "A leader that has not heard of fsync=always acknowledges from memory after its confirmation.",
        Edit(CLUSTER_DEMAND, "now.revision <= revision && !group.deleted", "!group.deleted"),
        OLDER_LEADER),
    bug("group-0-has-no-demand",
        "Under the cluster's weak policy, the catalogue's group gets no demand, and needs all voters after a power failure.",
        Edit(CLUSTER_DEMAND, "wanted = covers(group);", "wanted = covers(group) && (scope == Scope::kAll || group.id != GroupId(0));"),
        "TheCatalogueIsDurableOnceTheClusterHasAPolicy"),
    bug("trial-weakens-every-group",
        "An application that starts while a benchmark tries a weak policy is acknowledged from memory.",
        Edit(CLUSTER_DEMAND, "owner != GroupOwner::Kind::kBenchmark)", "owner == GroupOwner::Kind::kWriter)"),
        "ATrialWeakensOnlyTheGroupsOfABenchmark"),
    bug("durable-write-covers-earlier-chunks",
        "After a change to always, chunks of the weak policy count as durable without a sync.",
        Edit("engine/storage/group_commit.cc", "if (sync_.all_synced()) log_.on_durable", "if (write.durable || sync_.all_synced()) log_.on_durable")),
    bug("demand-begins-no-sync",
        "Under the policy never, a group that demands always commits only when a segment is full.",
        Edit("engine/group/groups.cc", "  if (!unsynced_.empty()) commit_.sync_written();\n", ""),
        "ADemandProtectsTheEntriesBeforeIt"),
)
