"""The planted bugs of raising a directory to the floor."""

from bugs.sim_placement import bug
from entry import Edit

CONSENT = "engine/bootstrap/consent.cc"
IDENTITY = "engine/storage/identity.cc"

BUGS = (
    bug("directory-is-raised-without-consent", "A rolling restart that skips a release cannot go back.",
        Edit(CONSENT, "(options_.silent_are_lost && none_is_against())", "none_is_against()"),
        "SilenceIsNoConsent"),
    bug("silent-voter-outweighs-an-old-one", "The only two nodes that run refuse each other.",
        Edit(CONSENT, "count_of(Stance::kAgainst) == 0", "true"),
        "TheOperatorCannotGiveUpVotersThatAnswer"),
    bug("half-of-the-voters-raise", "The cluster splits into two halves that refuse each other.",
        Edit(CONSENT, "kConsents) > options_.voters.size()", "kConsents) >= options_.voters.size()"),
        "HalfOfTheVotersAreNoMajority"),
    bug("older-version-consents", "One node activates formats that the operator has not asked for.",
        Edit(CONSENT, "has_all(reply.features(), kRaisingProgram)", "has_all(reply.features(), kFloor)"),
        "AnOlderVersionDoesNotConsent"),
    bug("any-node-consents-for-a-voter", "A node at a reused address counts towards the majority.",
        Edit(CONSENT, "reply.node_id() != voter.value() || ", ""),
        "OnlyTheVoterItselfConsents"),
    bug("consent-lasts", "Nodes that were upgraded one by one, and went back, add up to a majority.",
        Edit(CONSENT, "votes_[voter.node] = {is_self", "if (!votes_.contains(voter.node)) votes_[voter.node] = {is_self"),
        "AVoterThatWentBackCountsNoMore"),
    bug("any-raised-member-speaks-for-all", "One raised node draws the others out of a working cluster.",
        Edit(CONSENT, "is_trusted && hello.has_majority()", "is_trusted"),
        "OtherMembersThatDialOnlyHearTheVersion"),
    bug("raising-precedes-the-manifests", "After a crash, a directory of 0.1.0 is refused as damaged.",
        Edit(IDENTITY, "  if (copies.old_layout) why =",
             "  (void)write_copies(io, data_dir, paths, raised_to_floor(*found));\n  if (copies.old_layout) why ="),
        "S34_SurvivesACrashAtEachStep"),
    bug("full-disk-stays-below-the-floor", "A node runs without features that its code takes for granted.",
        Edit(IDENTITY, " && has_all(older->features.active, kFloor)", ""),
        "S36_SurvivesACrashAtEachStepOnAFullDisk"),
    bug("only-good-identity-is-overwritten", "A power failure on a full disk leaves no readable identity.",
        Edit(IDENTITY, "found.second ? paths.first : paths.second", "paths.first"),
        "S39_OnAFullDiskADamagedCopyIsOverwrittenFirst"),
)
