#include "engine/shard/common/node_admission.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::shard {

void NodeAdmission::open(Record record, DirectoryId directory, std::uint32_t shards) {
  const std::lock_guard lock(mutex_);
  record_ = std::move(record);
  // Not the id itself: whoever knows that could pose as this node.
  const std::array id{directory.high, directory.low};
  directory_ = checksum(std::as_bytes(std::span(id)));
  shards_ = shards;
  identity_ = record_.identity;
  shards_behind_ = record_.rolled_back ? shards : 0;
  rollbacks_ = record_.rolled_back ? 1 : 0;
}

NodeAdmission::Record NodeAdmission::record() const {
  const std::lock_guard lock(mutex_);
  return record_;
}

void NodeAdmission::learn_identity(std::uint64_t identity) {
  const std::lock_guard lock(mutex_);
  if (record_.identity != 0 || identity == 0) return;
  identity_ = record_.identity = identity;
  due_ = Due::kNow;
}

std::uint64_t NodeAdmission::founded_ms() const {
  const std::lock_guard lock(mutex_);
  return record_.founded_ms;
}

void NodeAdmission::learn_founded(std::uint64_t founded_ms) {
  const std::lock_guard lock(mutex_);
  if (record_.founded_ms != 0 || founded_ms == 0) return;
  record_.founded_ms = founded_ms;
  due_ = Due::kNow;
}

void NodeAdmission::request_write() {
  const std::lock_guard lock(mutex_);
  due_ = Due::kNow;
}

void NodeAdmission::witness(NodeId peer, const Incarnation& announced) {
  const std::lock_guard lock(mutex_);
  const Incarnation before = std::exchange(record_.witnessed[peer], announced);
  if (before != announced) {
    due_ = std::max(due_.load(), before.nonce != announced.nonce ? Due::kNow : Due::kLater);
  }
}

NodeAdmission::Incarnation NodeAdmission::witnessed(NodeId peer) const {
  const std::lock_guard lock(mutex_);
  const auto found = record_.witnessed.find(peer);
  return found != record_.witnessed.end() ? found->second : Incarnation{};
}

void NodeAdmission::keep_witnessed(std::span<const NodeId> peers) {
  const std::lock_guard lock(mutex_);
  std::erase_if(record_.witnessed,
                [&](const auto& one) { return std::ranges::count(peers, one.first) == 0; });
}

void NodeAdmission::advance(std::uint64_t wall_ms, std::optional<std::uint64_t> new_nonce) {
  const std::lock_guard lock(mutex_);
  if (record_.rolled_back || (newest_.count == 0 && !new_nonce)) return;
  const std::uint64_t count = std::max({last_count() + 1, record_.count_min, wall_ms});
  if (new_nonce) record_.runs.push_back({.nonce = *new_nonce});
  record_.runs.back().last_count = count;
  if (record_.runs.size() > Record::kRunsMax) {
    record_.count_min = record_.runs.front().last_count + 1;
    record_.runs.erase(record_.runs.begin());
  }
  newest_ = {count, record_.runs.back().nonce, directory_};
  due_ = Due::kNow;
}

NodeAdmission::Incarnation NodeAdmission::announced() const {
  const std::lock_guard lock(mutex_);
  SLUICE_CHECK(!record_.rolled_back || announced_.count == 0);  // invariant 2
  return announced_;
}

bool NodeAdmission::judge(const Incarnation& witnessed) {
  const std::lock_guard lock(mutex_);
  if (witnessed.directory != directory_ || witnessed.count < record_.count_min) return false;
  const auto run = std::ranges::find(record_.runs, witnessed.nonce, &Record::Run::nonce);
  if (run != record_.runs.end() && witnessed.count <= run->last_count) return false;
  witnessed_count_max_ = std::max(witnessed_count_max_, witnessed.count);
  // Only a node that is connected to a majority advances, and each start begins a run. The counts
  // follow the clock, which may have gone back with the disk, so they are only the last resort.
  const bool has_later_run =
      run != record_.runs.end() ? std::next(run) != record_.runs.end() : newest_.count != 0;
  return roll_back(/*took_part=*/has_later_run || last_count() > witnessed.count);
}

bool NodeAdmission::note_missing_entries() {
  const std::lock_guard lock(mutex_);
  return roll_back(/*took_part=*/false);  // that leader still has them
}

bool NodeAdmission::is_rolled_back() const {
  const std::lock_guard lock(mutex_);
  return record_.rolled_back;
}

bool NodeAdmission::roll_back(bool took_part) {
  if (took_part && !std::exchange(record_.may_have_lost, true)) due_ = Due::kNow;
  if (std::exchange(record_.rolled_back, true)) return false;
  newest_ = in_write_ = announced_ = {};
  shards_behind_ = shards_;
  ++rollbacks_;
  due_ = Due::kNow;
  return true;
}

/// All members have answered by now, so no witness has a higher count.
void NodeAdmission::note_caught_up(std::uint64_t wall_ms) {
  const std::lock_guard lock(mutex_);
  SLUICE_CHECK(record_.rolled_back);
  SLUICE_CHECK(shards_behind_ > 0);
  if (--shards_behind_ > 0) return;
  forget_history(record_, std::max(witnessed_count_max_ + 1, wall_ms));
  due_ = Due::kNow;
}

void NodeAdmission::forget_history(Record& record, std::uint64_t count_min) {
  for (const Record::Run& run : record.runs) count_min = std::max(count_min, run.last_count + 1);
  record.count_min = std::max(record.count_min, count_min);
  record.runs.clear();
  record.rolled_back = false;
}

NodeAdmission::Record NodeAdmission::begin_write() {
  const std::lock_guard lock(mutex_);
  due_ = Due::kNo;
  in_write_ = newest_;
  return record_;
}

void NodeAdmission::end_write(bool is_durable) {
  const std::lock_guard lock(mutex_);
  if (is_durable) {
    announced_ = in_write_;
  } else {
    due_ = Due::kNow;
  }
}

}  // namespace sluice::shard
