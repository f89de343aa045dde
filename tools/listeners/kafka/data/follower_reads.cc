#include "tools/listeners/kafka/data/follower_reads.h"

#include <algorithm>
#include <utility>

namespace sluice::kafka {

// --- checks --------------------------------------------------------------------------------------

void FollowerReads::check(GroupId log, bool wants_stable, Done done) {
  Copy& copy = copies_[log];
  if (wants_stable) host_.slot(log).follows_stable = true;
  copy.unused_checks = 0;
  copy.next.push_back(std::move(done));
  if (!copy.is_checking) begin_check(log, copy);
}

void FollowerReads::begin_check(GroupId log, Copy& copy) {
  copy.is_checking = true;
  copy.ticks = 0;
  copy.waiting = std::exchange(copy.next, {});
  // The copy stays until its check has ended.
  host_.catch_up(log, [this, log, &copy](bool has_caught_up) {
    if (!has_caught_up) return end_check(log, copy, /*has_passed=*/false);
    copy.awaits_state = true;
    want_state(log);
  });
}

/// A late success proves only that the copy was in sync long ago.
void FollowerReads::end_check(GroupId log, Copy& copy, bool has_passed) {
  using enum FollowerSlot::Status;
  announce(log, copy, has_passed && copy.ticks < kLateTicks ? kInSync : kBehind);
  copy.is_checking = false;
  if (!copy.next.empty()) begin_check(log, copy);
}

/// Consumers that wait for records look again. That also tells whether there are any.
void FollowerReads::announce(GroupId log, Copy& copy, FollowerSlot::Status status) {
  if (host_.slot(log).status.exchange(status) != status || status == FollowerSlot::Status::kInSync)
    host_.wake_readers(log);
  for (Done& done : std::exchange(copy.waiting, {})) done();
}

void FollowerReads::tick() {
  for (auto place = copies_.begin(); place != copies_.end();) {
    auto& [log, copy] = *place++;
    if (++copy.ticks < (copy.is_checking ? kLateTicks : kCheckTicks)) continue;
    if (copy.is_checking) {
      for (Done& done : std::exchange(copy.next, {})) copy.waiting.push_back(std::move(done));
      announce(log, copy, FollowerSlot::Status::kBehind);
      continue;
    }
    FollowerSlot& slot = host_.slot(log);
    copy.unused_checks = slot.is_used.exchange(false) ? 0 : copy.unused_checks + 1;
    if (copy.unused_checks <= kUnusedChecksMax) {
      begin_check(log, copy);
      continue;
    }
    slot.follows_stable = false;
    slot.stable_offset = 0;  // nobody would notice if the node lost its replica
    slot.status = FollowerSlot::Status::kUnchecked;
    copies_.erase(GroupId(log));
  }
}

// --- the stable offset ---------------------------------------------------------------------------

void FollowerReads::follow_end(GroupId log) {
  const auto found = copies_.find(log);
  if (found == copies_.end()) return;
  Copy& copy = found->second;
  FollowerSlot& slot = host_.slot(log);
  const std::int64_t end = host_.high_watermark(log);
  // The node has lost its replica. After a recovery, the next one has other records.
  if (end < copy.read_end) slot.stable_offset = copy.known_end = copy.read_end = 0;
  if (slot.follows_stable && end > copy.known_end) want_state(log);
}

void FollowerReads::want_state(GroupId log) {
  unread_.insert(log);
  if (!reads_) read_state();
}

/// One read serves all partitions that have asked since the last one began.
void FollowerReads::read_state() {
  std::erase_if(unread_, [this](GroupId log) { return !copies_.contains(log); });
  reads_ = !unread_.empty();
  if (!reads_) return;
  std::vector<Reading> readings;
  for (const GroupId log : unread_) {
    Copy& copy = copies_.at(log);
    copy.read_end = std::max(copy.read_end, host_.high_watermark(log));
    readings.push_back({log, std::exchange(copy.awaits_state, false)});
  }
  host_.read_state(std::exchange(unread_, {}), [this, readings](const std::set<GroupId>& read) {
    for (const Reading& reading : readings) take_reading(reading, read.contains(reading.log));
    read_state();
  });
}

void FollowerReads::take_reading(const Reading& reading, bool is_read) {
  const auto found = copies_.find(reading.log);
  if (found == copies_.end()) return;
  Copy& copy = found->second;
  if (is_read) {
    copy.known_end = std::min(copy.read_end, host_.high_watermark(reading.log));
    raise_stable(reading.log, copy);
  }
  if (reading.ends_check) end_check(reading.log, copy, is_read);
}

void FollowerReads::on_known(GroupId log) {
  if (const auto found = copies_.find(log); found != copies_.end())
    raise_stable(log, found->second);
}

void FollowerReads::raise_stable(GroupId log, const Copy& copy) {
  FollowerSlot& slot = host_.slot(log);
  if (slot.stable_offset >= copy.known_end) return;
  host_.await_state(log);  // first, or the end of a transaction could pass unnoticed
  const std::int64_t stable = std::min(copy.known_end, host_.stable_limit(log));
  // A new transaction can name an old `from`, although it has no batch below the stable offset.
  if (stable <= slot.stable_offset) return;
  slot.stable_offset = stable;
  host_.wake_readers(log);
}

}  // namespace sluice::kafka
