"""Bugs in Kafka's leader epochs."""

from detectors import NamedTest
from entry import described

STATE, CUTS = (f"tools/listeners/kafka/state/leader_epochs.{ending}" for ending in ("cc", "h"))
TWICE, LOWEST = NamedTest("EachRestoreOfOneBackupGetsAHigherEpoch"), NamedTest("AnEpochEndsAtTheLowestLaterCut")

BUGS = [
    described("two restores of a backup get the same epoch", TWICE, STATE, ", leader_epoch_at(entry.time_ns)}", "}"),
    described("a slow node begins an epoch in an adopted cluster", TWICE, STATE, "begin.cluster == cluster_", "false"),
    described("the epoch follows a clock that is behind", NamedTest("TheEpochRisesWithAnyClock"), STATE,
              "{begin.epoch, view_.last_cut_epoch, ", "{"),
    described("a consumer misses the second of two cuts", LOWEST, CUTS, "old.end >= cut.end", "old.end == cut.end"),
    described("a consumer of the present epoch sees its cut", TWICE, CUTS, "upper_bound", "lower_bound"),
    described("a snapshot loses an epoch without cuts", LOWEST, STATE, "ends{{view_.last_cut_epoch, {}}}", "ends"),
]
