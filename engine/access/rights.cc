#include "engine/access/rights.h"

#include <algorithm>
#include <array>
#include <bit>
#include <iterator>
#include <map>

namespace sluice::access {
namespace {

bool gives(const Grant& grant, std::uint32_t wanted) {
  return (grant.rights & (wanted | Grant::kAdmin)) != 0;
}

/// For each right: how many ranges give it, and how many take it.
struct Cover {
  static constexpr std::size_t kRights = std::popcount(Grant::kAnyRight);
  using Counts = std::array<int, kRights>;
  Counts given{}, taken{};
};

}  // namespace

bool Rights::on(GroupId group, std::uint32_t wanted) const {
  const auto at = std::ranges::lower_bound(grants, group.value(), {}, &Grant::last);
  return at != grants.end() && at->first <= group.value() && gives(*at, wanted);
}

bool Rights::on_some(std::uint32_t wanted) const {
  return std::ranges::any_of(grants, [&](const Grant& grant) { return gives(grant, wanted); });
}

bool Rights::on_all(std::uint32_t wanted) const {
  std::uint64_t next = 0;
  for (const Grant& grant : grants) {
    if (grant.first != next || !gives(grant, wanted)) return false;
    next = std::uint64_t{grant.last} + 1;
  }
  return next > Grant::kLastGroup;
}

std::optional<Rights> rights_of(const State& state, const Proof& proof) {
  // A node gets every log anyway. No user's name has a '/'.
  if (proof.is_node) return Rights{"node/" + proof.name, {{Grant::kAdmin}}};
  if (state.mark.is_open()) {
    return Rights{proof.name.empty() ? std::string(kAnonymous) : proof.name, {{Grant::kAdmin}}};
  }
  const User* const user = proof.name == kAnonymous ? nullptr : state.find(proof.name);
  if (state.mark.mode == AccessMode::kSecure) {
    if (user == nullptr) return std::nullopt;
    return Rights{user->name, user->grants};
  }
  // A login takes no right away: the client could leave it out.
  Rights rights{std::string(kAnonymous)};
  if (const User* const anonymous = state.find(kAnonymous)) {
    rights.grants = combine(anonymous->grants, std::array{Grant{Grant::kAdmin}});
  }
  if (user == nullptr) return rights;
  std::ranges::copy(user->grants, std::back_inserter(rights.grants));
  return Rights{user->name, combine(rights.grants)};
}

std::vector<Grant> combine(std::span<const Grant> given, std::span<const Grant> taken) {
  std::map<std::uint64_t, Cover> steps;  // by the group at which the cover changes
  const auto note = [&](const Grant& grant, Cover::Counts Cover::* counts) {
    for (std::size_t bit = 0; bit < Cover::kRights; ++bit) {
      if ((grant.rights >> bit & 1) == 0) continue;
      ++(steps[grant.first].*counts)[bit];
      --(steps[std::uint64_t{grant.last} + 1].*counts)[bit];
    }
  };
  for (const Grant& grant : given) note(grant, &Cover::given);
  for (const Grant& grant : taken) note(grant, &Cover::taken);
  std::vector<Grant> result;
  Cover cover;
  std::uint32_t before = 0;
  for (const auto& [group, step] : steps) {
    std::uint32_t rights = 0;
    for (std::size_t bit = 0; bit < Cover::kRights; ++bit) {
      cover.given[bit] += step.given[bit];
      cover.taken[bit] += step.taken[bit];
      if (cover.given[bit] > 0 && cover.taken[bit] == 0) rights |= 1u << bit;
    }
    if (rights == before) continue;
    if (before != 0) result.back().last = static_cast<std::uint32_t>(group - 1);
    if (rights != 0) result.push_back({rights, static_cast<std::uint32_t>(group)});
    before = rights;
  }
  return result;
}

}  // namespace sluice::access
