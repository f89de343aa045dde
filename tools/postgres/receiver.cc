#include "tools/postgres/receiver.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/postgres/lineage.h"
#include "tools/postgres/wal_reader.h"

namespace sluice::postgres {

using tools::Failure;

namespace {
/// Of the log's end: a server must have the same.
constexpr std::uint64_t kComparedBytes = 64u << 10;
}  // namespace

Receiver::Receiver(Server& server, Log& log, std::string who, Events events)
    : server_(server), log_(log), who_(std::move(who)), events_(std::move(events)) {}

void Receiver::run() {
  while (true) {
    try {
      std::string why;
      for (const Start start : {Start::kCompared, Start::kTrusted, Start::kBehindGap}) {
        try {
          begin(start, why);
        } catch (const WalGone& gone) {
          why = gone.what();
        }
      }
      throw ServerAway(why);
    } catch (const Again&) {  // NOLINT(bugprone-empty-catch)
    }
  }
}

void Receiver::begin(Start start, const std::string& why) {
  // First the log: with another receiver at work it grows, and the server would seem to be behind
  // it.
  const std::optional<LogRecord> last = log_.last();
  const ServerState state = server_.connect(role_);
  for (const std::string& advice : state.advice) {
    if (said_.insert(advice).second) events_.say(advice);
  }
  WalPosition from = admit(state, last);
  give_way(state, last);
  if (start == Start::kBehindGap) {
    from = {state.timeline, segment_begin(state.flushed, state.segment_bytes)};
    events_.say(
        fmt::format("{}. The log goes on at {}, with a gap before it: take a new backup, "
                    "commits are not protected without one",
                    why, to_string(from)));
  }
  try {
    receive(state, from, start);
  } catch (const Fenced&) {
    if (!other_since_) other_since_ = admitted_at_;
    // If another server has the log, admit() says so and throws.
    const std::optional<LogRecord> newest = log_.last();
    const ServerState now = server_.connect(role_);
    (void)admit(now, newest);
    refuse_if_replaced(now);
    // Another receiver of this server; or a claim that is not in the log yet, or that this server
    // may follow.
    throw Interrupted("the log is being taken over");
  }
}

/// Two receivers of one server would take the log from each other for ever. So the one that lost it
/// waits for as long as the other one works: the log grows, or has what the server had at the last
/// look.
void Receiver::give_way(const ServerState& state, const std::optional<LogRecord>& last) {
  if (!other_since_ || !last || last->claim() != nullptr) return;
  if (!other_found_) {
    const std::optional<LogRecord> mark = WalReader(log_).newest_mark();
    other_found_ =
        mark && mark->index() > *other_since_ && mark->mark()->who()->string_view() != who_;
    if (!other_found_) return;
    other_due_ = Lsn();
  }
  const bool works = last->index() != other_last_ || last->end().lsn >= other_due_;
  other_last_ = last->index();
  other_due_ = state.flushed;
  if (works)
    throw ServerTaken(
        "another receiver has the log; if it uses another --slot, the server keeps WAL for this "
        "one's");
  forget_other();
}

void Receiver::forget_other() {
  other_since_.reset();
  other_found_ = false;
}

// --- where to go on ------------------------------------------------------------------------------

WalPosition Receiver::admit(const ServerState& state, const std::optional<LogRecord>& last) {
  admitted_at_ = last ? last->index() : Index{};
  if (!last) return {state.timeline, segment_begin(state.flushed, state.segment_bytes)};
  const WalPosition end = last->end();
  if (last->system() != state.system)
    throw Failure(
        fmt::format("the group holds the log of another database: of system identifier {}, and "
                    "this server has {}. Choose another --group",
                    last->system(), state.system));
  const stored::Claim* const claim = last->claim();
  if (state.timeline == end.timeline && claim == nullptr) {
    if (state.flushed >= end.lsn) return end;
    throw Failure(fmt::format(
        "the server ends at {}, and commits up to {} were acknowledged: it has lost them. Restore "
        "it from the log",
        to_string(state.flushed), to_string(end)));
  }
  if (state.timeline <= end.timeline ||
      (claim != nullptr && state.timeline <= Timeline(claim->standby_timeline())))
    throw Fenced(fmt::format(
        "this server is on timeline {}, and the log was taken over at {}{}: stop it, its commits "
        "would be lost",
        state.timeline.value(), to_string(end),
        claim != nullptr ? fmt::format(" by {}", claim->who()->string_view()) : ""));

  const std::optional<History> history =
      History::parse(state.timeline, server_.history_text(state.timeline));
  const std::optional<WalPosition> branch =
      history ? history->next_after(end.timeline) : std::nullopt;
  if (!branch)
    throw Failure(fmt::format(
        "the server is on timeline {}, which does not come from timeline {} that the log is on: "
        "another server took over meanwhile",
        state.timeline.value(), end.timeline.value()));
  if (branch->lsn > end.lsn) return end;  // the rest of the old timeline comes first
  const bool may_lose = claim != nullptr && claim->may_lose();
  if (branch->lsn == end.lsn || may_lose) return *branch;
  WalReader reader(log_);
  if (lacks_record(reader, {end.timeline, branch->lsn}, end, state.segment_bytes))
    throw Failure(fmt::format(
        "the server left timeline {} at {}, and commits up to {} were acknowledged: it lacks them. "
        "Restore it from the log, or take them over before a promotion (wal-get)",
        end.timeline.value(), to_string(branch->lsn), to_string(end.lsn)));
  return *branch;
}

// --- receiving -----------------------------------------------------------------------------------

void Receiver::receive(const ServerState& state, const WalPosition& from, Start start) {
  records_.emplace(state.system);
  segment_bytes_ = state.segment_bytes;
  history_ = server_.history_text(from.timeline);
  server_end_ = state.flushed;
  server_timeline_ = state.timeline;
  confirmed_ = from.lsn;
  answer_due_ = true;  // commits may wait for what the log has already
  sent_.clear();
  inflight_bytes_ = 0;
  at_ = from;
  known_.clear();
  if (start == Start::kCompared) expect_known(from);
  // First the server: it takes one receiver. Who gets it may take the log.
  server_.start({from.timeline, from.lsn - known_.size()});
  refuse_if_replaced(state);
  const std::vector<std::byte> first = compare_known(from);
  log_.own();
  const std::optional<LogRecord> last = log_.last();
  // What came since may be of a server that this one knows nothing of.
  if ((last ? last->index() : Index{}) != admitted_at_) {
    if (!other_since_ && last) other_since_ = last->index();
    throw Again();
  }
  since_ = whole_since(from, start == Start::kBehindGap);
  if (role_ == Server::Role::kStandby && is_unbridged()) {
    events_.say(
        fmt::format("commits wait until there is a backup that begins behind {}: sluice "
                    "postgres backup",
                    to_string(since_)));
    role_ = Server::Role::kObserver;
    throw Again();
  }
  mark();
  // The server may say only now that it has removed its WAL. The next attempt must find this record
  // in the log, or it takes the record for another receiver's.
  log_.settle();
  forget_other();
  take_wal(first);
  events_.say(fmt::format("receiving from {}", to_string(from)));
  while (true) {
    while (inflight_bytes_ < kInflightBytesMax) {
      const std::optional<ServerMessage> message = server_.next();
      if (!message) break;
      take_message(*message);
    }
    if (inflight_bytes_ >= kInflightBytesMax) server_.keep_connection();
    log_.turn();
    if (role_ == Server::Role::kObserver && !is_unbridged()) {
      role_ = Server::Role::kStandby;
      throw Again();
    }
    confirm();
    if (events_.on_progress) events_.on_progress(confirmed_, server_end_);
  }
}

/// A server that was promoted with more than the log has brings the rest of the old timeline first.
/// Until then only the mark names it.
void Receiver::refuse_if_replaced(const ServerState& state) {
  WalReader reader(log_);
  if (!reader.last() || reader.last()->claim() != nullptr) return;
  const std::optional<LogRecord> mark = reader.newest_mark();
  if (mark && Timeline(mark->mark()->server_timeline()) > state.timeline)
    throw Fenced(fmt::format(
        "this server is on timeline {}, and one on timeline {} has the log: stop this one, its "
        "commits would be lost",
        state.timeline.value(), mark->mark()->server_timeline()));
}

/// Two servers may have begun the same timeline, each on its own. Then their histories differ, or
/// what they wrote since.
void Receiver::expect_known(const WalPosition& end) {
  WalReader reader(log_);
  const std::optional<LogRecord> mark = reader.mark_of(end.timeline);
  if (!mark) return;  // nothing of this timeline is there
  if (mark->mark()->history()->string_view() != history_)
    throw Failure(
        fmt::format("another server used timeline {} as well, and the log is that one's: restore "
                    "this server from "
                    "the log",
                    end.timeline.value()));
  const Lsn begin = std::max({mark->begin().lsn, segment_begin(end.lsn.prev(), segment_bytes_),
                              Lsn(end.lsn.value() - std::min(end.lsn.value(), kComparedBytes))});
  known_.resize(end.lsn - begin);
  known_.resize(reader.read({end.timeline, begin}, known_));
  if (begin + known_.size() != end.lsn) known_.clear();  // a server with another end is at work
}

/// Waits until the server has sent what the log has already. Returns what came behind it.
std::vector<std::byte> Receiver::compare_known(const WalPosition& end) {
  std::vector<std::byte> rest;
  for (std::size_t seen = 0; seen < known_.size();) {
    const std::optional<ServerMessage> message = server_.next();
    if (!message) {
      log_.turn();
      continue;
    }
    if (message->kind == ServerMessage::Kind::kAlive) continue;
    const std::size_t count = std::min(known_.size() - seen, message->data.size());
    if (count == 0 ||
        !std::ranges::equal(message->data.first(count), std::span(known_).subspan(seen, count)))
      throw Failure(fmt::format(
          "the server's log differs from what the group has before {}: another server used that "
          "timeline as well. Restore this one from the log",
          to_string(end)));
    seen += count;
    rest.assign(message->data.begin() + static_cast<std::ptrdiff_t>(count), message->data.end());
  }
  return rest;
}

WalPosition Receiver::whole_since(const WalPosition& from, bool gap) {
  WalReader reader(log_);
  return gap || !reader.last() ? from : reader.whole_since();
}

/// The server did not keep a part of its log, and there is no backup yet from behind it: nothing
/// would bring a commit back.
bool Receiver::is_unbridged() {
  if (!events_.is_restorable || events_.is_restorable(since_)) return false;
  const WalReader reader(log_);
  return reader.first() && reader.first()->begin() < since_;
}

void Receiver::mark() {
  log_.append(records_->mark(at_, {.history = history_,
                                   .segment_bytes = segment_bytes_,
                                   .since = since_,
                                   .who = who_,
                                   .server_timeline = server_timeline_}));
}

void Receiver::take_message(const ServerMessage& message) {
  switch (message.kind) {
    case ServerMessage::Kind::kWal:
      if (message.at.lsn != at_.lsn)
        throw Failure(fmt::format("the server sent WAL from {} on, where {} was due",
                                  to_string(message.at.lsn), to_string(at_.lsn)));
      return take_wal(message.data);
    case ServerMessage::Kind::kAlive:
      server_end_ = std::max(server_end_, message.at.lsn);
      answer_due_ = true;
      return;
    case ServerMessage::Kind::kEndOfTimeline:
      if (message.at.lsn != at_.lsn)
        throw Failure(fmt::format("timeline {} begins at {}, and the one before was sent to {}",
                                  message.at.timeline.value(), to_string(message.at.lsn),
                                  to_string(at_.lsn)));
      at_ = message.at;
      server_timeline_ = std::max(server_timeline_, at_.timeline);
      history_ = server_.history_text(at_.timeline);
      server_.start(at_);
      mark();
      events_.say(fmt::format("receiving from {}", to_string(at_)));
  }
}

/// A record ends where a mark is due.
void Receiver::take_wal(std::span<const std::byte> data) {
  while (!data.empty()) {
    const std::uint32_t interval = mark_interval(segment_bytes_);
    const std::uint64_t room = interval - at_.lsn.value() % interval;
    const auto part = data.first(std::min<std::uint64_t>(data.size(), room));
    log_.append(records_->wal(at_, part));
    at_.lsn = at_.lsn + part.size();
    sent_.push_back({log_.appended(), at_.lsn, part.size()});
    inflight_bytes_ += part.size();
    if (at_.lsn.value() % interval == 0) mark();
    data = data.subspan(part.size());
  }
  server_end_ = std::max(server_end_, at_.lsn);
}

void Receiver::confirm() {
  const Lsn before = confirmed_;
  for (; !sent_.empty() && sent_.front().record <= log_.committed(); sent_.pop_front()) {
    confirmed_ = sent_.front().end;
    inflight_bytes_ -= sent_.front().size_bytes;
  }
  if (confirmed_ == before && !answer_due_) return;
  answer_due_ = false;
  server_.confirm(confirmed_);
}

}  // namespace sluice::postgres
