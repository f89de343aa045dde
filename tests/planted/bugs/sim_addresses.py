"""The planted bugs of nodes that start at other addresses."""

from bugs.sim_leaders import bug
from entry import Edit

ADMISSION = "engine/shard/cluster/admission.cc"
DIALER = "engine/replication/peer_dialer.cc"
ALL_MOVE = "AllNodesMoveAtOnceAndFindEachOtherThroughASeedThatDoesNotVote"

BUGS = (
    bug("seeds-pass-no-addresses-on", "Voters that have all moved never find each other.",
        Edit("engine/shard/inbound/hellos.cc", "told = options_.node->addresses.told();", "told;"), ALL_MOVE),
    bug("taken-address-is-never-free", "Nodes that have swapped their addresses cannot announce them.",
        Edit("engine/serving/members.cc", "is_move = change.kind == catalogue::Change::Kind::kMove;", "is_move = false;"),
        "NodesTakeEachOthersAddressesInAnyOrder"),
    bug("silent-address-is-dialled-for-ever", "A program at a node's old address keeps the others from its new one.",
        Edit(DIALER, "++turn_;  // whatever", "// whatever"), "AProgramThatHasGotTheOldAddressAndSaysNothingHidesNoNode"),
    bug("old-copy-is-used-at-any-address", "An old copy catches up and votes, while the newer directory may still exist.",
        Edit(ADMISSION, "  if (!node_.is_rolled_back()) {\n    testimony", "  {\n    testimony"), "AnOldCopyIsNotUsedAtAnUnlistedAddress"),
    bug("moved-node-does-not-wait-for-witnesses", "An old copy and a lagging node elect a leader before they find the witness.",
        Edit(ADMISSION, "kTimeoutsToFind = 8;", "kTimeoutsToFind = 1;"), "AnOldCopyThatHasMovedWaitsForALateWitness"),
    bug("moved-witness-is-not-awaited", "An old copy and a lagging node elect a leader before the witness calls.",
        Edit(ADMISSION, "waiting_ticks_ > 0 && !options_.config.seeds.empty()", "false"), "AnOldCopyWaitsForAWitnessThatHasMoved"),
    bug("clients-hear-no-new-address", "A client with open connections does not find a node that has moved.",
        Edit("engine/shard/cluster/duties.cc", "was_unlisted) && !stopping_)", "was_unlisted) && false)"), "AConnectedClientHearsOfAnUnlistedAddress"),
    bug("join-removes-a-learner-that-has-moved", "A reused address costs a learner its membership.",
        Edit("engine/serving/members.cc", "change.elsewhere.push_back(member.node);", "change.elsewhere.clear();"),
        "AJoinAtTheFormerAddressOfALearnerDoesNotRemoveIt"),
    bug("unlisted-address-wins-by-chance", "A restart can replace the listed address by another name for it.",
        Edit(DIALER, "(is_first_answer || !(*reply)->is_current())", "((is_first_answer && false) || !(*reply)->is_current())"),
        "TheListedAddressWinsIfBothLeadToTheNode"),
)
