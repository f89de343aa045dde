"""Bugs in the rules of tools/listeners/redis/log."""

from detectors import Seeds
from entry import described as bug

LEDGER, CUTTER, ROUNDS = "tools/listeners/redis/log/ledger.cc", "tools/listeners/redis/log/cutter.h", "tools/listeners/redis/log/rounds.h"
GATE, MATCHER, TAIL, RESERVE = (f"tools/listeners/redis/log/{name}.h" for name in ("gate", "reply_matcher", "stream_tail", "reserve"))
COMPARISON, ROSTER = "tools/listeners/redis/log/comparison.h", "tools/listeners/redis/log/roster.h"
STATE = Seeds("redis_state_simulation", "--seeds {first}..{last}", 10, clean_count=10, crash_counts=False)
PRIMARY = Seeds("redis_primary_simulation", "{first} {last}", 2000, clean_count=2000, crash_counts=False)

BUGS = [
    bug("a takeover counts in a later term", STATE, LEDGER, "takeover.term != entry.term.value() || ", ""),
    bug("a takeover keeps unfinished pieces", STATE, LEDGER, "owns_stream_ = false;\n  discard_unfinished();", "owns_stream_ = false;"),
    bug("Redis gets the writes of its RDB again", STATE, LEDGER, "if (skip_until_ > piece.offset)", "if (false)"),
    bug("a snapshot does not wait for its writes", STATE, LEDGER, "reach.offset < rdb.offset", "false"),
    bug("a snapshot forgets unfinished pieces", STATE, LEDGER,
        "ledger.held_.push_back(std::make_shared<const std::string>(read_exactly(reader, size)));", "read_exactly(reader, size);"),
    bug("the offsets of another takeover cover a snapshot", STATE, LEDGER,
        "lasts ? Reach{era_, offset_, offset_index_} : previous_", "Reach{frozen.era_, offset_, offset_index_}"),
    bug("a follower does not wait for the primary's offset", STATE, COMPARISON, "if (round_ == 0) return redis.feed", "if (!target_) return redis.feed"),
    bug("a follower forks at the end of a piece", STATE, COMPARISON, "bytes.substr(0, *target_ - given_)", "bytes"),
    bug("a Redis with a later RDB forks", STATE, COMPARISON, "given_ = ledger.fed_offset();", "given_ = ledger.offset();"),
    bug("a round that is given up loses its bytes", STATE, COMPARISON, "redis.feed(std::exchange(held_, {}));", "held_.clear();"),
    bug("a follower holds back any number of bytes", STATE, COMPARISON, "held_.size() > held_bytes_max_", "false"),
    bug("the digest of another round counts", STATE, ROSTER, "if (round != round_.number) return;", ""),
    bug("an equal round ends a difference", STATE, ROSTER, "differs_ |= !is_equal;", "differs_ = !is_equal;"),
    bug("a rebuilt node forgets that it differs", STATE, ROSTER, "node == own_) differs_ = true;", "false) differs_ = true;"),
    bug("any takeover ends a difference", STATE, ROSTER, "if (primary_ == own_) differs_ = false;", "differs_ = false;"),
    bug("a missed round is not repeated", STATE, ROSTER, "wants_round_ = true;  // Without", "// Without"),
    bug("a new primary hears no report", STATE, ROSTER, "report->second.index < era_", "false"),
    bug("a node that differs is promoted beside a better one", STATE, ROSTER, "(is_overdue || !may_return(nodes))", "true"),
    bug("a node that is down can apply the log", STATE, ROSTER, " && (voter == own_ || has(nodes.ready, voter))", ""),
    bug("a node that differs can apply the log while it is down", STATE, ROSTER, " && has(nodes.connected, voter)", ""),
    bug("only the last primary may have better data", STATE, ROSTER, "return node != own_ && state_of", "return node == primary_ && node != own_ && state_of"),
    bug("a node goes on skipping beside a new primary", STATE, ROSTER, "return !may_skip_ && primary_ != own_;", "return false;"),
    bug("a request to skip outlives a write", STATE, ROSTER, "void on_piece() { may_skip_ = false; }", "void on_piece() {}"),
    bug("writes are skipped while the primary may return", STATE, ROSTER, "!has_other(nodes.ready) && !may_return(nodes);", "!has_other(nodes.ready);"),
    bug("any ready node repairs a follower", STATE, ROSTER, "primary_ != own_ && has(nodes.ready, primary_) ? primary_", "!nodes.ready.empty() ? nodes.ready[0]"),
    bug("the stream may have a hole", PRIMARY, LEDGER, "piece.offset != offset_ + unfinished_bytes_", "false"),
    bug("a replaced primary still writes", PRIMARY, LEDGER, "piece.id != takeover_.id || ", ""),
    bug("a follower gets half a command", PRIMARY, LEDGER,
        "if (!news.empty()) held_.push_back(std::make_shared<const std::string>(news));", "sink.on_stream(news);"),
    bug("a snapshot does not say which log it needs", PRIMARY, LEDGER, "rdb.needs_index = reach.index;", ""),
    bug("each piece is a last one", PRIMARY, CUTTER, "Taken taken{encode(piece),", "Taken taken{encode(Piece{piece.id, taken_, true, piece.bytes}),"),
    bug("a piece inside a transaction is a last one", PRIMARY, CUTTER, "< piece.bytes.size();", "< piece.bytes.size() || tail.command_bytes() == 0;"),
    bug("a follower holds all writes up to the next offset", PRIMARY, CUTTER, "!tail.is_malformed() && ", "false && "),
    bug("a piece of a transaction ends inside a deletion", PRIMARY, CUTTER, ": tail.command_bytes();", ": 0;"),
    bug("one deletion takes a whole piece into the reserve", PRIMARY, RESERVE,
        "if (!is_deletion(command.name(), command.argument())) return false;", "return is_deletion(command.name(), command.argument());"),
    bug("a part of any command uses the reserve", PRIMARY, RESERVE, "if (!command.take(rest)) return false;", "if (!command.take(rest)) break;"),
    bug("a reply does not wait for its writes", PRIMARY, ROUNDS, " || *round.offset > committed_", ""),
    bug("a read needs no majority", PRIMARY, ROUNDS, " || round.number > confirmed_", ""),
    bug("an earlier confirmation serves as a lease", PRIMARY, ROUNDS, "round.number > confirmed_", "round.number > confirmed_ + 3"),
    bug("a silent stream is complete", PRIMARY, GATE, "    open.release_exempt();", "    open.release_exempt();\n    rounds.set_offset(cutter.received());"),
    bug("a silent stream ends with a whole command", PRIMARY, GATE,
        "    open.release_exempt();", "    open.release_exempt();\n    cutter.cut(cutter.received());"),
    bug("AUTH waits in a round that has closed", PRIMARY, GATE, "round.replies.release_exempt();", ""),
    bug("any short reply is taken for that of AUTH", PRIMARY, MATCHER, "(exempt_bits_ & 1) != 0", "(exempt_bits_ & 1) != 0 || end - reply_begin_ == 5"),
    bug("an exempt reply takes earlier ones along", PRIMARY, MATCHER, " || exempt_.front().begin > released_", ""),
    bug("a script cannot return BUSY", PRIMARY, MATCHER, "answered_ > last_script_ && ", ""),
    bug("BUSYKEY is BUSY", PRIMARY, MATCHER, '"-BUSY "', '"-BUSY"'),
    bug("each command has one reply", PRIMARY, MATCHER, "if (kind == Kind::kUncounted) is_lost_ = true;", ""),
    bug("a last piece ends with a whole command", PRIMARY, LEDGER, "partial_bytes_ = tail_.partial_bytes();", ""),
    bug("a takeover forgets a partial command", PRIMARY, LEDGER, "= cancel_partial(sink);", "= 0;"),
    bug("a snapshot forgets that its pieces end inside a command", PRIMARY, LEDGER, "ledger.tail_.add(*chunk);", ";"),
    bug("a part of a transaction is whole", PRIMARY, TAIL, "is_in_transaction_ = true;", ";"),
]
