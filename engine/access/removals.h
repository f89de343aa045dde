// The names of removed users. A later user of such a name does not get their certificates. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "wire/access_state.h"

namespace sluice::access {

/// If the list is full, it forgets the oldest removal of a name that is not in use.
void note_removal(State& state, std::string_view name, std::uint64_t time_s);
/// Call it for each new user: its name may be one of the forgotten ones.
void note_addition(State& state, std::string_view name);
/// Adds the removals of another cluster, except those of the `spared` names.
void take_removals(State& state, const State& from, std::span<const std::string_view> spared);

/// True if a certificate of this name and time of issue is that of a removed user.
[[nodiscard]] bool predates_removal(const State& state, std::string_view name,
                                    std::uint64_t issued_s);

}  // namespace sluice::access
