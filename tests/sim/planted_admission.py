"""The planted bugs of admission (engine/shard/ADMISSION.md). planted_bugs.py has the rules for an entry."""

from __future__ import annotations

from planted_bugs import Edit, PlantedBug

NODE = "engine/shard/common/node_admission.cc"
SHARD = "engine/shard/shard.cc"
START = "engine/shard/shard_open.cc"
HELLOS = "engine/shard/cluster/admission.cc"


def bug(name: str, what: str, *edits: Edit, seeds: str = "--incidents") -> PlantedBug:
    return PlantedBug(name, ("S57",), what, edits, (seeds,))


ADMISSION = (
    bug("witness-is-not-believed",
        "An old copy ignores the incarnation that a peer has witnessed, and votes.",
        Edit(NODE, "witnessed.count <= run->last_count", "witnessed.count != 0"),
        seeds="--admission"),
    bug("incarnation-is-announced-before-it-is-durable",
        "After a crash, a healthy node takes itself for an old copy.",
        Edit(NODE, "  return announced_;", "  return newest_;"),
        seeds="--admission"),
    bug("old-copy-votes-before-it-has-caught-up",
        "The groups of an old copy go on as before.",
        Edit(SHARD, "    group->raft.doubt(abstain);\n", "    (void)abstain;\n"),
        seeds="--admission"),
    bug("strict-start-trusts-the-log",
        "With --strict-start, an old copy without a witness votes at once.",
        Edit(START, "is_strict(options_) && !upkeep_.rejoins()", "is_strict(options_) && upkeep_.rejoins()"),
        seeds="--admission"),
    bug("configured-identity-founds",
        "Nodes with empty disks found a second cluster, although they are told the identity of the first.",
        Edit("engine/node/node_start.cc", '!has_file("identity.a")', 'has_file("identity.a")'),
        Edit(HELLOS, "if (wanted == 0 || members_.takes_part()", "if (wanted == 0 || !members_.began_here()"),
        seeds="--admission"),
    bug("witness-forgets-at-a-restart",
        "A restart takes the evidence of a rollback.",
        Edit(NODE, "  shards_ = shards;\n", "  shards_ = shards;\n  record_.witnessed.clear();\n")),
    bug("old-copy-replaces-the-evidence",
        "An old copy announces new incarnations before it has caught up.",
        Edit(NODE, "record_.rolled_back || (newest_.count == 0 && !new_nonce)", "newest_.count == 0 && !new_nonce"),
        Edit(HELLOS, "      node_.is_rolled_back()) {", "      stopping_) {")),
    bug("replaced-entries-count-as-lost",
        "A node whose entries a later leader has replaced takes itself for an old copy.",
        Edit(HELLOS, "!lacks_acknowledged(group->raft.term(),", "!lacks_acknowledged(Term(acknowledged->term()),")),
    bug("older-cluster-gives-way",
        "A new cluster stops the one that has the data.",
        Edit(HELLOS, ".other_founded_ms = hello.founded_ms(),", ".other_founded_ms = 1,")),
    bug("restored-directory-joins",
        "A directory that was made to found a cluster, as a restored one is, takes the number of a lost founder.",
        Edit("engine/node/node_start.cc", "return identity == members.founding;", "return true;")),
    bug("start-waits-for-no-witness",
        "An old copy takes part beside a lagging node, a moment before the witness answers.",
        Edit(HELLOS, "set_waits_for_witnesses(waiting_ticks_ > 0)", "set_waits_for_witnesses(false)")),
    bug("evidence-is-replaced-before-it-is-judged",
        "An old copy does not judge the hello of a witness that dials it.",
        Edit(HELLOS, "  judge(peer, hello.witnessed());", "  (void)peer;")),
    bug("leader-is-not-believed",
        "An old copy ignores that it has acknowledged entries which it lacks.",
        Edit(HELLOS, "reply.acknowledged() == nullptr || !is_log_whole_",
             "reply.acknowledged() == nullptr || is_log_whole_")),
    bug("client-takes-a-second-identity",
        "A client takes the nodes of two clusters for one.",
        Edit("engine/client/router.cc", "if (identity != 0) identity_ = identity;", "if (identity == 0) identity_ = identity;")),
    bug("bar-ends-with-the-process",
        "A second cluster that had to stop goes on after a restart.",
        Edit(HELLOS, "(void)storage::kFoundedTwice.set(io_,", "(void)storage::kFoundedTwice.is_set(io_,")),
    bug("copy-of-the-only-member-goes-on",
        "A copy that knows no other member runs for ever, although it cannot catch up.",
        Edit(SHARD, "if (members_.links().all().empty()) fail(", "if (members_.links().all().empty() && failed_) fail(")),
    bug("start-that-joins-is-strict",
        "A new node waits for the terms of the lost one that it is to replace.",
        Edit(START, "return !options.config.catalogue.empty() &&", "return options.config.catalogue.empty() &&")),
    bug("old-copy-campaigns-among-old-voters",
        "A copy from the time when it was the only voter elects itself, and replaces acknowledged entries.",
        Edit("engine/raft/election.cc", "  if (unproven_ && storage_blocked_) return;\n", "")),
    bug("old-catalogue-decides-the-abstention",
        "A copy keeps abstaining after it hears that it is one of two voters: they elect nobody.",
        Edit(SHARD, "copy_abstains_ && !doubt_.copy_abstains()", "copy_abstains_ && failed_")),
    bug("old-copy-votes-for-a-removed-node",
        "A copy and a removed node count as all voters, and replace acknowledged entries.",
        Edit(SHARD, "if (admission_.is_behind()) doubt_.drop", "if (failed_) doubt_.drop")),
    bug("only-the-clock-tells-of-a-loss",
        "A copy whose clock went back with it does not report that it has taken part.",
        Edit(NODE, "has_later_run || last_count()", "has_later_run && last_count()")),
)
