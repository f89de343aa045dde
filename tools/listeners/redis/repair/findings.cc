#include "tools/listeners/redis/repair/findings.h"

#include <pthread.h>

#include "tools/listeners/redis/child/rdb_digest.h"

namespace sluice::redis {

Roster Findings::roster() const {
  const std::lock_guard lock(mutex_);
  return roster_;
}

void Findings::change(const std::function<void(Roster&)>& how) {
  // With little data, rounds follow each other so closely that one stall can cost several.
  constexpr std::uint64_t kQuietRounds = 3;
  constexpr std::chrono::minutes kQuietTime(1);
  const auto now = std::chrono::steady_clock::now();
  std::unique_lock lock(mutex_);
  const std::uint64_t equal = roster_.equal_rounds(), missed = roster_.missed_rounds();
  how(roster_);
  if (roster_.equal_rounds() > equal) ++alarms_.comparisons;
  if (missed == 0) first_missed_at_ = now;
  const bool is_left_out = roster_.missed_rounds() > missed && missed + 1 >= kQuietRounds &&
                           now - first_missed_at_ > kQuietTime;
  lock.unlock();
  if (is_left_out) {
    alarms_.raise(Alarm::kNotCompared,
                  "this node misses each comparison: it writes snapshots all the time, or too many "
                  "writes come while the primary forks. Raise --redis-snapshot-every");
  }
  on_change_();
}

void Findings::reset() {
  change([this](Roster& roster) { roster = Roster(own_); });
}

void Findings::digest(std::uint64_t round, Dump dump) {
  change([round](Roster& roster) { roster.on_fork(round); });
  start_digester(std::move(dump), [round](Roster& roster, auto digest, bool may_pass) {
    // The roster would ask for another round, which would meet the same key.
    if (may_pass) roster.on_own_digest(round, digest);
  });
}

void Findings::check(const Replay::Round& round, Dump dump) {
  change([&](Roster& roster) { roster.on_check(round); });
  start_digester(std::move(dump), [number = round.number](Roster& roster, auto digest, bool) {
    roster.on_checked(number, digest);
  });
}

void Findings::finish() {
  if (digester_.joinable()) digester_.join();
}

void Findings::start_digester(Dump dump, Verdict verdict) {
  is_digesting_ = true;
  digester_ = std::jthread([this, tell = std::move(verdict), begun = std::move(dump)]() mutable {
    ::pthread_setname_np(::pthread_self(), "redis-digest");
    std::optional<std::uint64_t> value;
    bool is_unknown = false;
    try {
      Dump rdb = std::move(begun);
      RdbInput input([&rdb] { return rdb.next(); });
      value = digest_rdb(input).value;
      alarms_.clear(Alarm::kNotCompared);
      failures_ = 0;
    } catch (const Error& error) {
      constexpr int kQuietFailures = 3;  // the end of Redis fails a round too
      is_unknown = dynamic_cast<const UnknownRdb*>(&error) != nullptr;
      if (is_unknown || ++failures_ >= kQuietFailures) {
        alarms_.raise(Alarm::kNotCompared,
                      std::string("this node cannot compare its data: ") + error.what());
      }
    }
    change([&](Roster& roster) { tell(roster, value, !is_unknown); });
    is_digesting_ = false;
  });
}

}  // namespace sluice::redis
