#include "tools/listeners/redis/machine.h"

#include <fmt/format.h>

#include <chrono>

#include "tools/listeners/redis/child/load_check.h"
#include "tools/listeners/redis/error.h"
#include "tools/listeners/redis/log/hold.h"

namespace sluice::redis {
namespace {

constexpr std::size_t kFeedBytes = 64u << 10, kComparedBytesMax = 32u << 20;
constexpr std::size_t kSkippedWritesMax = 1000;

Notice notice_of_line(const std::string& line) {
  const bool is_routine = is_routine_line(line);
  return {is_routine ? Notice::Level::kDebug : Notice::Level::kInfo, "redis_log", "Redis: " + line};
}

Notice notice_of_partial(Index takeover, std::uint64_t size_bytes) {
  return {Notice::Level::kWarning, "redis_partial_write",
          fmt::format("the log has only {} bytes of the last write before entry {}, so that write "
                      "is skipped",
                      size_bytes, takeover.value())};
}

/// Releases a mutex that the thread holds.
class Unlocked {
 public:
  explicit Unlocked(std::mutex& mutex) : mutex_(mutex) { mutex_.unlock(); }
  ~Unlocked() { mutex_.lock(); }
  Unlocked(const Unlocked&) = delete;
  Unlocked& operator=(const Unlocked&) = delete;

 private:
  std::mutex& mutex_;
};

}  // namespace

// --- Redis -------------------------------------------------------------------------------------

Machine::Machine(MachineOptions options, Events& events, Alarms& alarms)
    : options_(std::move(options)),
      events_(events),
      alarms_(alarms),
      comparison_(kComparedBytesMax),
      findings_(options_.node, alarms, [&events] { events.on_finding(); }) {
  if (options_.skips_errors) skipper_.emplace(options_.failing_blocks);
  begin_replay();
}

// A Promotion can keep the RedisProcess, but its events must not reach this machine any more.
Machine::~Machine() {
  if (server_) server_->stop();
}

void Machine::abandon() {
  const std::lock_guard lock(server_mutex_);
  has_ended_ = true;
  if (server_) server_->kill();
}

bool Machine::has_refused_write() const {
  const std::lock_guard lock(server_mutex_);
  return server_ && server_->has_refused_write() && !options_.server.settings.skips_errors;
}

void Machine::end(const std::string& why, bool is_failure) {
  if (!has_ended_.exchange(true)) events_.on_end(why, is_failure);
}

void Machine::with_redis(const std::function<void()>& use) {
  try {
    if (!has_ended_) use();
  } catch (const Error& error) {
    end(server_ ? server_->explain(error.what()) : error.what(), /*is_failure=*/true);
  }
}

void Machine::start_redis() {
  std::unique_lock lock(server_mutex_);
  std::shared_ptr<RedisProcess> old = std::exchange(server_, nullptr);
  lock.unlock();
  if (old) std::exchange(old, nullptr)->stop();

  RedisProcessOptions options = options_.server;
  if (skipper_) {
    options.settings.skips_errors = true;
    skipper_.emplace(options_.failing_blocks);
    skipped_writes_.clear();
    skipped_count_ = 0;
    unnamed_blocks_.clear();
  }
  auto started = std::make_shared<RedisProcess>(
      options, RedisProcess::Events{
                   [this](const std::string& line) { events_.on_notice(notice_of_line(line)); },
                   [this](const std::string& why) { end(why, /*is_failure=*/true); }});
  lock.lock();
  server_ = std::move(started);
  if (has_ended_) server_->kill();
  lock.unlock();

  server_->prepare();
  events_.on_server(server_->kind());
  Notice notice(Notice::Level::kInfo, "redis_started",
                fmt::format("{} runs as process {}", server_->kind(), server_->process_id()));
  notice.numbers = {{"pid", static_cast<std::uint64_t>(server_->process_id())}};
  events_.on_notice(notice);
}

RedisProcess& Machine::fresh_redis() {
  unsent_.clear();
  if (!server_->is_fresh()) start_redis();
  return *server_;
}

RedisProcess& Machine::fed_redis() {
  if (server_->is_fresh()) server_->load_nothing();
  if (!unsent_.empty()) was_fed_ = true;
  skipper_ ? feed_skipping() : server_->feed(unsent_);
  unsent_.clear();
  return *server_;
}

void Machine::feed_skipping() {
  for (SkippedWrite& write : skipper_->feed(unsent_, *server_, unnamed_blocks_)) {
    events_.on_notice({Notice::Level::kWarning, "redis_write_skipped",
                       fmt::format("skips a write at offset {}: {}", write.offset, write.text)});
    if (++skipped_count_ <= kSkippedWritesMax) skipped_writes_.push_back(std::move(write));
  }
}

bool Machine::catch_up() {
  if (was_promoted_) return false;
  flush_rounds();
  replay_.reset();
  with_redis([this] {
    if (!server_->is_fresh() || !unsent_.empty()) {
      RedisProcess& redis = fed_redis();
      redis.catch_up(redis.fed_offset());
    }
    if (std::exchange(skipper_, std::nullopt) && !options_.server.settings.skips_errors)
      server_->stop_ignoring_errors();
    if (has_caught_up_) return;
    // In this order: whoever sees has_caught_up() also sees the verdict of the replay.
    findings_.change([this](Roster& roster) { roster.on_caught_up(ledger_.fed_offset()); });
    has_caught_up_ = true;
    events_.on_finding();
  });
  return !has_ended_;
}

StateMachine::Position Machine::open() {
  with_redis([this] { start_redis(); });
  return {};
}

// --- entries -----------------------------------------------------------------------------------

void Machine::apply(std::span<const Entry> batch, Replies& replies) {
  using Outcome = Ledger::Outcome;
  for (const Entry& entry : batch) {
    const std::uint64_t partial_bytes = ledger_.partial_bytes();
    std::unique_lock lock(ledger_mutex_);
    const Outcome outcome = ledger_.apply(entry, *this);
    lock.unlock();
    if (outcome == Outcome::kRefused) {
      take_note(entry);
      continue;
    }
    replies.set(entry, kAccepted);
    if (std::exchange(may_be_asked_to_skip_, false)) findings_.change(&Roster::on_piece);
    if (outcome == Outcome::kTakenOverAhead) is_ahead_ = true;
    if (outcome == Outcome::kTakenOver && partial_bytes > 0)
      events_.on_notice(notice_of_partial(entry.index, partial_bytes));
    if (outcome != Outcome::kAccepted) follow_takeover();
  }
  if (!unsent_.empty()) with_redis([this] { fed_redis(); });
  offset_ = ledger_.offset();
  ledger_changed_.notify_all();
}

void Machine::take_note(const Entry& entry) {
  const std::optional<Note> note = decode_note(entry.text());
  if (!note) return;
  if (replay_ && note->takeover == ledger_.takeover().id) replay_->on_note(*note, *this);
  if (has_caught_up_ && !was_promoted_) comparison_.on_note(*note, entry.index, ledger_, *this);
  may_be_asked_to_skip_ |= note->kind == Note::Kind::kRecover;
  findings_.change([&](Roster& roster) { roster.on_note(*note, entry.index); });
}

void Machine::on_stream(std::string_view bytes) {
  if (has_ended_) return;
  // A fork can wait for the thread of a snapshot, which reads the Ledger's offsets.
  const Unlocked unlocked(ledger_mutex_);
  replay_ ? replay_->on_stream(bytes, *this) : comparison_.on_stream(bytes, *this);
}

void Machine::flush_rounds() { replay_ ? replay_->flush(*this) : comparison_.give_up(*this); }

void Machine::begin_replay() {
  // After skipped writes, the data is known to be another one.
  if (options_.checks_replay && !options_.skips_errors)
    replay_.emplace(ledger_.fed_offset(), kComparedBytesMax);
}

void Machine::feed(std::string_view bytes) {
  // In parts, because `unsent_` keeps its capacity.
  for (std::size_t at = 0; at < bytes.size() && !has_ended_; at += kFeedBytes) {
    unsent_ += bytes.substr(at, kFeedBytes);
    if (unsent_.size() >= kFeedBytes) with_redis([this] { fed_redis(); });
  }
}

void Machine::fork(std::uint64_t round, std::uint64_t offset) {
  // Redis runs one fork at a time. The log waits for the other one only before the first round.
  if ((takes_snapshot() || findings_.is_digesting()) && roster().is_compared()) return;
  if (std::optional<Dump> dump = dump_at(offset)) findings_.digest(round, std::move(*dump));
}

void Machine::check(const Replay::Round& round) {
  if (std::optional<Dump> dump = dump_at(round.offset)) findings_.check(round, std::move(*dump));
}

std::optional<Dump> Machine::dump_at(std::uint64_t offset) {
  std::optional<Dump> result;
  // Such a snapshot waits for later entries, and so for this thread.
  if (takes_snapshot() && ledger_.offset() < ledger_.fed_offset()) return result;
  with_redis([&] {
    findings_.finish();
    fed_redis().catch_up(offset);
    try {
      Dump dump = server_->begin_dump();
      if (dump.offset() == offset) result = std::move(dump);
    } catch (const Error& error) {  // a fork that fails leaves Redis usable
      if (has_ended_) return;
      alarms_.raise(Alarm::kNotCompared,
                    std::string("this node cannot compare its data: ") + error.what());
    }
  });
  return result;
}

void Machine::on_import(std::span<const Ledger::Chunk> file) {
  if (was_promoted_) return;
  if (replay_) begin_replay();
  if (file.empty()) return with_redis([this] { fresh_redis(); });
  with_redis([&] {
    was_fed_ = true;
    fresh_redis().load(ledger_.offset(), /*size_bytes=*/ledger_.offset(),
                       [next = file.begin()]() mutable { return std::string_view(**next++); });
  });
}

void Machine::follow_takeover() {
  const Takeover& takeover = ledger_.takeover();
  findings_.change([&](Roster& roster) { roster.on_takeover(takeover, ledger_.era()); });
  events_.on_takeover(ledger_.era(), takeover);
  replay_ ? replay_->drop_open_rounds() : comparison_.give_up(*this);
  if (was_promoted_) {
    if (is_hold(takeover)) return end("an import has begun", /*is_failure=*/false);
    return end(takeover.id == 0 ? "a file was imported"
                                : fmt::format("node {} is the primary now", takeover.node),
               /*is_failure=*/false);
  }
  with_redis([&] {
    RedisProcess& redis = fed_redis();
    if (takeover.id != options_.takeover_id || is_ahead_) return;
    flush_rounds();
    replay_.reset();
    fed_redis();
    was_promoted_ = true;
    {
      const std::lock_guard lock(ledger_mutex_);
      ledger_.skip_own_stream();
    }
    events_.on_promotion(
        {takeover.id, takeover.term, ledger_.offset(), redis.promote(ledger_.offset()), server_});
  });
}

void Machine::on_role(Role role, Term term) {
  events_.on_leading(role == Role::kLeader ? term : Term{});
}

void Machine::on_replica_stopped(std::string_view problem) {
  end(std::string(problem), /*is_failure=*/true);
}

// --- snapshots ---------------------------------------------------------------------------------

std::unique_ptr<Snapshot> Machine::freeze() {
  // A follower forks here, and so exactly at the position. The primary is ahead of it anyway, and
  // its replies would wait for this thread.
  std::optional<Dump> dump;
  bool forks_later = false;
  std::string problem = "Redis is being replaced";
  with_redis([&] {
    forks_later = was_promoted_;
    if (was_promoted_) return;
    if (ledger_.partial_bytes() > 0) {
      problem = "the log ends inside a command";
      return;
    }
    flush_rounds();
    // A start from this snapshot would not meet the logged digest again.
    if (roster().is_checking()) findings_.finish();
    if (const Roster found = roster(); found.differs() || found.replay_differs()) {
      problem = "this node's data differs from the primary's";
      return;
    }
    fed_redis().catch_up(ledger_.fed_offset());
    // A start from this snapshot would not know what it lacks.
    if (has_skipped()) {
      problem = "this node has skipped writes, and is not the primary yet";
      return;
    }
    forks_later = findings_.is_digesting();
    try {
      if (!forks_later) dump = server_->begin_dump();
    } catch (const Error& error) {
      problem = error.what();  // a fork that fails leaves Redis usable
    }
  });
  const auto redis = forks_later && !has_ended_ ? server_ : nullptr;
  ++snapshots_;
  const std::shared_ptr<void> counted(nullptr, [this](void*) { --snapshots_; });
  return Snapshot::of([this, frozen = ledger_, begun = std::move(dump), redis, problem,
                       counted](SnapshotWriter& writer) mutable {
    if (!begun && !redis) throw SnapshotError(problem);
    write_snapshot(frozen, begun ? std::move(*begun) : redis->begin_dump(), writer);
  });
}

void Machine::write_snapshot(const Ledger& frozen, Dump dump, SnapshotWriter& writer) {
  Ledger::Rdb rdb{.offset = dump.offset()};
  std::unique_lock lock(ledger_mutex_);
  while (ledger_.cover(frozen, rdb) == Ledger::Cover::kNotYet && !has_ended_) {
    ledger_changed_.wait_for(lock, std::chrono::milliseconds(50));
  }
  if (ledger_.cover(frozen, rdb) != Ledger::Cover::kCommitted) {
    throw SnapshotError("the primary has changed before its RDB was committed");
  }
  lock.unlock();
  frozen.write(writer, rdb);
  const auto write = [&](std::string_view bytes) { writer.write(std::as_bytes(std::span(bytes))); };
  if (!options_.checks_snapshots || rdb.offset == 0) return dump.copy_to(write);
  check_load(frozen.era(), [&] {
    const std::string_view part = dump.next();
    write(part);
    return part;
  });
}

/// After an exception the snapshot does not exist. So the earlier one stays, and its log too.
void Machine::check_load(Index era, const std::function<std::string_view()>& next) {
  constexpr const char* kEffect = "Its log is not trimmed, and grows until a later snapshot loads";
  try {
    LoadCheck(options_.server, has_ended_).run(next);
  } catch (const RefusedRdb& error) {
    alarms_.clear(Alarm::kSnapshotUnchecked);
    alarms_.raise(
        Alarm::kSnapshotRefused,
        fmt::format("Redis cannot load this node's new snapshot: {}. {}", error.what(), kEffect));
    throw;
  } catch (const Error& error) {  // also if Redis does not send all of its RDB
    if (has_ended_) throw;
    {
      // A promotion closes the link of a dump. That is no fault, and the next snapshot is checked.
      const std::lock_guard lock(ledger_mutex_);
      if (ledger_.era() != era) throw;
    }
    alarms_.raise(
        Alarm::kSnapshotUnchecked,
        fmt::format("this node cannot check its new snapshot: {}. {}", error.what(), kEffect));
    throw;
  }
  alarms_.clear(Alarm::kSnapshotRefused);
  alarms_.clear(Alarm::kSnapshotUnchecked);
}

void Machine::forget_findings() {
  comparison_ = Comparison(kComparedBytesMax);
  has_caught_up_ = false;
  begin_replay();
  findings_.reset();
}

void Machine::restore(SnapshotReader& reader) {
  if (was_promoted_) end("this node has missed a part of the log", /*is_failure=*/false);
  Ledger restored = Ledger::read(reader);
  {
    const std::lock_guard lock(ledger_mutex_);
    ledger_ = std::move(restored);
  }
  forget_findings();
  offset_ = ledger_.offset();
  // Clients can be forwarded while Redis loads.
  events_.on_takeover(ledger_.era(), ledger_.takeover());
  // The snapshot has this machine's takeover only if it was proposed, and never applied here.
  if (is_primary()) end("this node has missed its own takeover", /*is_failure=*/false);
  with_redis([&] {
    std::string block(4 * kFeedBytes, '\0');
    try {
      was_fed_ = true;
      fresh_redis().load(ledger_.fed_offset(), reader.remaining_bytes(), [&] {
        return std::string_view(block.data(),
                                reader.read(std::as_writable_bytes(std::span(block))));
      });
    } catch (const SnapshotError&) {
      server_->kill();  // restore() or clear() follows
      throw;
    }
  });
  findings_.change(
      [this](Roster& roster) { roster.on_takeover(ledger_.takeover(), ledger_.era()); });
  if (!has_ended_) follow_takeover();
}

void Machine::clear() {
  if (was_promoted_) end("this node has missed a part of the log", /*is_failure=*/false);
  {
    const std::lock_guard lock(ledger_mutex_);
    ledger_ = {};
  }
  forget_findings();
  with_redis([this] { fresh_redis(); });
}

}  // namespace sluice::redis
