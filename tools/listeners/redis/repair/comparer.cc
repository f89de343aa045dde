#include "tools/listeners/redis/repair/comparer.h"

#include <pthread.h>

#include <algorithm>

#include "tools/listeners/redis/child/rdb_digest.h"

namespace sluice::redis {

Comparer::Comparer(Context context)
    : context_(std::move(context)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

bool Comparer::sleep(Duration time, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  wakes_.wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

void Comparer::run(const std::stop_token& stop) {
  // A slow script or a lost majority fails a round too, and has its own signs.
  constexpr int kQuietFailures = 10;
  constexpr std::chrono::milliseconds kLookInterval(100), kRetryInterval(1000);
  constexpr std::chrono::minutes kUnknownTypePause(5), kQuietDelay(10);
  ::pthread_setname_np(::pthread_self(), "redis-compare");
  const Machine& machine = context_.machine;
  int failures = 0;
  std::optional<std::chrono::steady_clock::time_point> delayed_since;
  auto hurry_from = std::chrono::steady_clock::now(), due_from = hurry_from + context_.pause_min;
  while (sleep(std::min(kLookInterval, context_.pause_min), stop)) {
    const auto now = std::chrono::steady_clock::now();
    const Roster roster = machine.roster();
    const bool is_urgent = now >= hurry_from && roster.hurried_at() > compared_round_;
    const bool is_due =
        now >= due_from && (machine.offset() > compared_offset_ ||
                            (machine.offset() > 0 && roster.asked_at() > compared_round_));
    // A full disk refuses the first note.
    if (!(is_urgent || (is_due && context_.has_followers())) || context_.replica.status().is_full) {
      delayed_since.reset();
      continue;
    }
    // Redis runs one fork at a time, and the followers would wait for that of the snapshot.
    if (machine.takes_snapshot() && !is_urgent) {
      if (!delayed_since) delayed_since = now;
      if (now - *delayed_since < kQuietDelay) continue;
      context_.alarms.raise(Alarm::kNotCompared,
                            "the primary writes snapshots all the time, and so does not compare "
                            "its data. Raise --redis-snapshot-every");
      continue;
    }
    delayed_since.reset();
    Duration pause = kLookInterval;
    try {
      pause = run_round(stop);
      failures = 0;
      context_.alarms.clear(Alarm::kNotCompared);
    } catch (const Error& error) {
      const bool is_unknown = dynamic_cast<const UnknownRdb*>(&error) != nullptr;
      if ((is_unknown || ++failures >= kQuietFailures) && !stop.stop_requested()) {
        context_.alarms.raise(Alarm::kNotCompared,
                              std::string("the primary cannot compare its data: ") + error.what());
      }
      if (is_unknown) pause = kUnknownTypePause;
      hurry_from = std::chrono::steady_clock::now() + kRetryInterval;
    }
    due_from = std::chrono::steady_clock::now() + pause + context_.pause_min;
  }
}

Comparer::Duration Comparer::run_round(const std::stop_token& stop) {
  const std::uint64_t round = append({.kind = Note::Kind::kPrepare}, stop).value();
  std::optional<Dump> dump;
  try {
    dump = context_.server->begin_dump();
  } catch (const Error&) {
    append({.kind = Note::Kind::kFork, .round = round}, stop);
    throw;
  }
  const std::uint64_t offset = dump->offset();
  append({.kind = Note::Kind::kFork, .round = round, .offset = offset}, stop);
  RdbInput input([&dump] { return dump->next(); });
  const auto note_done = [&] {
    compared_offset_ = offset;
    compared_round_ = Index(round);
  };
  RdbDigest digest;
  try {
    digest = digest_rdb(input);
  } catch (const UnknownRdb&) {
    note_done();  // only a write can change the result
    throw;
  }
  dump.reset();
  append({.kind = Note::Kind::kDigest, .round = round, .offset = offset, .value = digest.value},
         stop);
  note_done();
  ++context_.alarms.comparisons;
  // It follows from the size, and not from the time, so that a stall delays no later round.
  return std::chrono::microseconds(input.string_bytes() / 2 + 100 * digest.items);
}

Index Comparer::append(Note note, const std::stop_token& stop) {
  note.takeover = context_.takeover_id;
  Future<Result<Reply>> future = context_.replica.propose(encode(note));
  while (!future.ready()) {
    if (!sleep(std::chrono::milliseconds(1), stop)) throw Error("the primary has ended");
  }
  const Result<Reply> reply = future.get();
  if (!reply)
    throw Error("a note was not committed (" + std::string(code_name(reply.error())) + ")");
  return reply->index;
}

}  // namespace sluice::redis
