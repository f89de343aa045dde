"""The planted bugs of the request for many logs (engine/serving/read.h)."""

from bugs.sim import engine_bug
from entry import Edit

READ = "engine/serving/read.cc"

BUGS = tuple(engine_bug(name, ("own",), what, (edit,), unit_test=test) for name, what, edit, test in (
    ("first-right-opens-all-logs", "A user who may read the first log of a frame gets the entries of all its logs.",
     Edit(READ, "begin_read(GroupId(read->group()))", "begin_read(GroupId(reads.Get(0)->group()))"),
     "RightsAreCheckedForEachLog"),
    ("many-reads-never-pause", "One frame queues 1,024 answers for a client that takes none of them.",
     Edit(READ, "from.queued_bytes() <= queued_bytes_max && take_read(from, request)", "take_read(from, request)"),
     "TheReadsPauseWhileTheClientDoesNotTakeItsAnswers"),
    ("closed-client-keeps-its-reads", "The reads of clients that have left fill a shard, and no other read can wait.",
     Edit(READ, "  from.has_waited |= request.wait_ms != 0;\n", ""),
     "AFullShardParksNoFurtherReadUntilAClientLeaves"),
))
