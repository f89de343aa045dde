#include "engine/names/spares.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <span>

#include "engine/admin/groups.h"
#include "engine/names/binding.h"
#include "wire/checksum.h"

namespace sluice::names {

Task<Outcome<void>> Spares::await_for(std::string name) {
  while (!has_one() && !log_.directory().find(name)) {
    waiting_.insert(name);
    refill();
    co_await block_end_.wait();
    waiting_.erase(name);
    if (refusal_) co_return std::unexpected(*refusal_);
  }
  co_return Outcome<void>();
}

GroupId Spares::take() {
  const GroupId group(log_.spares().ranges.front().first);
  pop();
  return group;
}

void Spares::pop() {
  auto& ranges = log_.change_spares().ranges;
  if (++ranges.front().first == ranges.front().end) ranges.erase(ranges.begin());
}

bool Spares::has_one() {
  const auto& ranges = log_.spares().ranges;
  while (!ranges.empty() && host_.is_deleted(GroupId(ranges.front().first))) pop();
  return !ranges.empty();
}

/// A cluster with a few names has no spares. The count is rounded, so that the next keeper asks for
/// the same block.
std::uint32_t Spares::count_ahead() const {
  constexpr std::size_t kNamesMin = 8;
  const std::size_t names = log_.directory().entries().size();
  if (names < kNamesMin || cluster_.now_ms() < next_ahead_ms_) return 0;
  return static_cast<std::uint32_t>(std::min<std::size_t>(std::bit_floor(names / 2), kBlockMax));
}

std::uint32_t Spares::count_wanted() {
  const std::size_t needed = has_one() ? 0 : waiting_.size();
  std::uint32_t left = 0;
  for (const SparePool::Range& range : log_.spares().ranges) left += range.end - range.first;
  const std::size_t ahead = 2 * left < count_ahead() ? count_ahead() : 0;
  return static_cast<std::uint32_t>(std::min<std::size_t>(std::max(needed, ahead), block_max_));
}

void Spares::refill() {
  if (!adds_blocks_ && count_wanted() > 0) blocks_ = add_blocks();
}

Task<> Spares::add_blocks() {
  constexpr std::uint64_t kRefusedPauseMs = 10'000;
  adds_blocks_ = true;
  for (std::uint32_t count = count_wanted(); count > 0; count = count_wanted()) {
    const Outcome<void> added = co_await add_block(count);
    if (!added && added.error().code == Errc::kInvalidRequest && count > 1) {
      block_max_ = std::max(count / 8, 1u);
      continue;
    }
    if (added) block_max_ = std::min(2 * block_max_, kBlockMax);
    if (!added) next_ahead_ms_ = cluster_.now_ms() + kRefusedPauseMs;
    refusal_ = added ? std::nullopt : std::optional(added.error());
    block_end_.wake_all();
  }
  adds_blocks_ = false;
}

Task<Outcome<void>> Spares::add_block(std::uint32_t count) {
  constexpr std::size_t kMarkedAtOnce = 256;
  // The next keeper finds the groups of a block that this one could not record.
  const std::array<std::uint32_t, 3> place{log_.group().value(), log_.spares().end, count};
  const admin::NewGroups wanted{.count = count,
                                .token = checksum(std::as_bytes(std::span(place))) | 1};
  const auto added = co_await admin::add_groups(cluster_, wanted);
  if (!added) co_return std::unexpected(added.error());
  const std::uint32_t first = added->first_created->value();
  if (count_ahead() == 0 && count <= waiting_.size()) {
    // They are used at once, and a node that has not heard of them would refuse their clients.
    co_await admin::await_groups(cluster_, *added, GroupId(first));
  } else {
    // A spare without its mark works too, but lists show it, and it takes appends.
    const auto mark = [&](std::size_t i) {
      return bind(cluster_, host_, GroupId(first + static_cast<std::uint32_t>(i)),
                  {.version = kSpareVersion}, Bind::kSpare);
    };
    (void)co_await io::when_each(count, kMarkedAtOnce, mark);
  }
  SparePool& pool = log_.change_spares();
  if (!pool.ranges.empty() && pool.end == first) {
    pool.ranges.back().end = first + count;
  } else {
    pool.ranges.push_back({first, first + count});
  }
  pool.end = first + count;
  co_return Outcome<void>();
}

}  // namespace sluice::names
