"""Bugs in Kafka's consumer groups: expired members, deleted topics, visible offsets, limits, and the change of a protocol."""

from detectors import NamedTest, Seeds
from entry import described

KAFKA = "tools/listeners/kafka"
STEPS, OFFSETS, REQUESTS = f"{KAFKA}/groups/reconciliation.cc", f"{KAFKA}/groups/offsets.cc", f"{KAFKA}/groups/consumer_requests.cc"
ANSWERED = f"{KAFKA}/state/answered_offsets.cc"
CONVERSION, LIMITS, STORED = (f"{KAFKA}/state/{name}.cc" for name in ("group_conversion", "group_limits", "members"))
SWITCH, CLASSIC, MEMBERS, COORDINATOR = (f"{KAFKA}/groups/{name}.cc" for name in (
    "protocol_switch", "classic_members", "membership", "coordinator"))
SWITCHES = Seeds("kafka_switch_simulation", "{first} {last}", 1000)
CONSUMERS = Seeds("kafka_consumer_simulation", "{first} {last}", 1000)
VISIBLE = NamedTest("TheOffsetsOfACommitAreVisibleBeforeItsMarkers")

BUGS = [
    described("an expired member counts as one from before a restore", NamedTest("AMemberWhoseSessionHasEndedCommitsAsSoonAsItIsBack"),
              REQUESTS, "old_members_.on_removed(group->first, id);", "(void)id;"),
    described("a fetch without an id never ends the guard for restores", CONSUMERS, OFFSETS,
              "old_members_.on_fetch(asked.group_id, connection);", "(void)connection;"),
    described("the partitions of a deleted topic count as released", CONSUMERS, STEPS, "return reports_others;",
              "return reports_others && false;"),
    described("a position in a deleted topic is committed for its successor",
              NamedTest("ATopicThatIsCreatedAgainIsAssignedAfterTheReleaseOfTheOldOne"), OFFSETS,
              "member != nullptr && owns_deleted(state_, *member)", "false"),
    described("an answered commit is not visible", VISIBLE, OFFSETS, "decided ? &*decided :", "false ? &*decided :"),
    described("the offsets of an abort are visible", VISIBLE, ANSWERED,
              "Decision::kCommit) continue;\n      const", "Decision::kCommit && transaction.decision != Decision::kAbort) continue;\n      const"),
    described("a conversion frees the partitions that a cooperative member still has", SWITCHES, CONVERSION,
              "member++->revoking = take(", "member++->revoking = (true) ? std::vector<OwnedPartition>() : take("),
    described("a conversion brings back the members that have left", SWITCHES, CONVERSION,
              "return !std::ranges::binary_search(change.staying, member.id);", "return member.id.empty();"),
    described("a group becomes classic while its members have different generations", SWITCHES, STORED,
              "entry.second.classic && entry.second.epoch == epoch", "entry.second.classic && epoch != 0"),
    described("a group that has become classic has no leader", SWITCHES, MEMBERS, "!members_.empty() && leader_.empty()", "false"),
    described("a conversion with an unknown outcome counts as failed", NamedTest("AConversionWithAnUnknownOutcomeIsRepeated"), SWITCH,
              "if (error == ErrorCode::kCoordinatorNotAvailable) {", "if (false) {"),
    described("a deposed coordinator leaves the requests of a conversion open", SWITCHES, COORDINATOR,
              "request(ErrorCode::kNotCoordinator);", "(void)request;"),
    described("an expired classic member joins with its old partitions", NamedTest("AClassicMemberThatOnlySendsHeartbeatsIsRemoved"),
              CLASSIC, "if (claims_too_much(state_, request, member))", "if (claims_too_much(state_, request, member) && false)"),
    described("a classic member never asks for the partitions that have become free", SWITCHES, CLASSIC,
              "member.assigned.size() < member.target.size() &&", "false &&"),
    described("a replay of old entries has the new limit", NamedTest("TheOldLimitsHoldUntilFormat3IsInTheLog"), LIMITS,
              "view_.format >= 3 ? kSharedGroupBytesMax", "true ? kSharedGroupBytesMax"),
    described("the groups of one topic stop all others", NamedTest("TheGroupsOfOneTopicStopNoOthers"), LIMITS,
              "state.group_accounts().fill_of(account) <", "state.group_accounts().fill_of(state.group_accounts().largest()) <"),
    described("a conversion makes a member that no snapshot can hold", NamedTest("AHugeSubscriptionLeavesTheSnapshotReadable"), CONVERSION,
              "== kConvertedTopicsMax) break;", "== 10 * kConvertedTopicsMax) break;"),
    described("a classic join ends the guard of a member of KIP-848", NamedTest("AfterARestoreAClassicJoinEndsNoGuardOfTheNewProtocol"),
              REQUESTS, "/*keeps_id=*/true", "/*keeps_id=*/false"),
    described("many small accounts fill the memory without a warning", NamedTest("ManySmallAccountsGetAWarningBeforeTheLimit"), LIMITS,
              "< 3 * accounts.free_bytes()", "< 300 * accounts.free_bytes()"),
]
