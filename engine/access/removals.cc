#include "engine/access/removals.h"

#include <algorithm>
#include <functional>
#include <set>
#include <span>
#include <tuple>
#include <vector>

#include "wire/checksum.h"

namespace sluice::access {
namespace {

std::uint32_t hash_of_name(std::string_view name) {
  return static_cast<std::uint32_t>(checksum(std::as_bytes(std::span(name))));
}

/// 0: none is noted.
std::uint32_t removal_time_s(const State& state, std::string_view name) {
  const std::uint32_t hash = hash_of_name(name);
  const auto at = std::ranges::lower_bound(state.removals, hash, {}, &Removal::name_hash);
  return at != state.removals.end() && at->name_hash == hash ? at->time_s : 0;
}

void forget_oldest_removals(State& state) {
  std::vector<Removal>& removals = state.removals;
  if (removals.size() <= kRemovalsMax) return;
  std::set<std::uint32_t> in_use;
  for (const User& user : state.users) in_use.insert(hash_of_name(user.name));
  std::ranges::sort(removals, std::greater(), [&](const Removal& each) {
    return std::tuple(in_use.contains(each.name_hash), each.time_s, each.name_hash);
  });
  for (; removals.size() > kRemovalsMax; removals.pop_back())
    state.forgotten_removal_s = std::max(state.forgotten_removal_s, removals.back().time_s);
  std::ranges::sort(removals, {}, &Removal::name_hash);
}

void note_hash(State& state, std::uint32_t hash, std::uint32_t time_s) {
  auto at = std::ranges::lower_bound(state.removals, hash, {}, &Removal::name_hash);
  if (at == state.removals.end() || at->name_hash != hash) at = state.removals.insert(at, {hash});
  at->time_s = std::max(at->time_s, time_s);
}

}  // namespace

void note_removal(State& state, std::string_view name, std::uint64_t time_s) {
  note_hash(state, hash_of_name(name), static_cast<std::uint32_t>(time_s));
  forget_oldest_removals(state);
}

void take_removals(State& state, const State& from, std::span<const std::string_view> spared) {
  std::set<std::uint32_t> hashes;
  for (const std::string_view name : spared) hashes.insert(hash_of_name(name));
  for (const Removal& each : from.removals) {
    if (!hashes.contains(each.name_hash)) note_hash(state, each.name_hash, each.time_s);
  }
  state.forgotten_removal_s = std::max(state.forgotten_removal_s, from.forgotten_removal_s);
  forget_oldest_removals(state);
}

void note_addition(State& state, std::string_view name) {
  if (state.forgotten_removal_s != 0 && removal_time_s(state, name) == 0)
    note_removal(state, name, state.forgotten_removal_s);
}

bool predates_removal(const State& state, std::string_view name, std::uint64_t issued_s) {
  const std::uint32_t removed_s = removal_time_s(state, name);
  return removed_s != 0 && issued_s <= removed_s;
}

}  // namespace sluice::access
