#include "tools/listeners/redis/repair/findings.h"

#include <pthread.h>

#include "tools/listeners/redis/child/rdb_digest.h"

namespace sluice::redis {

Roster Findings::roster() const {
  const std::lock_guard lock(mutex_);
  return roster_;
}

void Findings::change(const std::function<void(Roster&)>& how) {
  std::unique_lock lock(mutex_);
  const std::uint64_t before = roster_.equal_rounds();
  how(roster_);
  if (roster_.equal_rounds() > before) ++conditions_.comparisons;
  lock.unlock();
  on_change_();
}

void Findings::reset() {
  change([this](Roster& roster) { roster = Roster(own_); });
}

void Findings::digest(std::uint64_t round, Dump dump) {
  change([round](Roster& roster) { roster.on_fork(round); });
  is_digesting_ = true;
  digester_ = std::jthread([this, round, begun = std::move(dump)]() mutable {
    ::pthread_setname_np(::pthread_self(), "redis-digest");
    std::optional<std::uint64_t> value;
    try {
      Dump rdb = std::move(begun);
      RdbInput input([&rdb] { return rdb.next(); });
      value = digest_rdb(input).value;
      conditions_.clear(Condition::kNotCompared);
      failures_ = 0;
    } catch (const Error& error) {
      constexpr int kQuietFailures = 3;  // the end of Redis fails a round too
      if (dynamic_cast<const UnknownRdb*>(&error) != nullptr || ++failures_ >= kQuietFailures) {
        conditions_.raise(Condition::kNotCompared,
                          std::string("this node cannot compare its data: ") + error.what());
      }
    }
    change([&](Roster& roster) { roster.on_own_digest(round, value); });
    is_digesting_ = false;
  });
}

}  // namespace sluice::redis
