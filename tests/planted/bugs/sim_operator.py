"""The planted bugs that an operator meets who sees only readiness."""

from bugs.sim import engine_bug
from entry import Bug, Edit


def bug(name: str, what: str, edit: Edit) -> Bug:
    return engine_bug(name, ("own",), what, (edit,), arguments=("--operator",))


BUGS = (
    bug("restart-moves-votes", "An ordinary restart moves votes and replicas, although no new node waits.",
        Edit("engine/placement/membership.cc", "is_awaited ? std::min(", "is_awaited || true ? std::min(")),
    bug("reused-address-makes-serving-nodes-unready", "After a replacement, a short loss of the majority takes all nodes out of service.",
        Edit("tools/monitor/readiness.h", "!caught_up_ && node.of(Figure::kPeersRefused)", "node.of(Figure::kPeersRefused)")),
    bug("stop-does-not-wait-for-a-spare", "A restart after the last step of a surge takes the quorum.",
        Edit("engine/shard/cluster/departure.cc", "if (board.are_all_relieved()) board.allow_stop();", "board.allow_stop();")),
    bug("new-node-is-ready-when-it-has-caught-up", "The operator takes the next node while the groups still count on the last one.",
        Edit("tools/monitor/readiness.h", "if (vitals_of(node).is_new)", "if (vitals_of(node).is_new && !caught_up_)")),
)
