// The rules by which users, rights and the mode change. Pure.
//
// Invariants of a state that is not open:
// 1. A user is admin of all groups.
// 2. The user "anonymous" exists, has no password, and is admin of no group and no name.
// An open state has no users: a stranger could have planted them.
#pragma once

#include <array>
#include <expected>
#include <string>
#include <string_view>

#include "engine/access/rights.h"
#include "wire/access_state.h"

namespace sluice::access {

/// By the position of the bit in Grant::rights.
inline constexpr std::array<std::string_view, 6> kRightNames = {"read",   "append", "trim",
                                                                "status", "admin",  "create"};
/// By the number of a NameKind, less 1.
inline constexpr std::array<std::string_view, 5> kNameKindNames = {
    "topic", "consumer_group", "transactional_id", "key", "log"};

/// The state with which a mode begins: no users if it is open, else kFirstAdmin and kAnonymous.
[[nodiscard]] State first_state(const AccessMark& mark);

/// True if the mark alone says what the state is: its first_state().
[[nodiscard]] constexpr bool implies_state(const AccessMark& mark) {
  return mark.is_open() || mark.term == 0;
}

/// Returns the next state, with the mark of `now` but for its mode. It equals `now` if there is
/// nothing to change. `by` asks for the change, and has the right to. `now_s` is the time since
/// 1970, which ends the certificates of removed users.
/// Errors  one line for people.
[[nodiscard]] std::expected<State, std::string> apply(const State& now, const Change& change,
                                                      const Proof& by, std::uint64_t now_s = 0);

/// For the audit log, without secrets: "grant anna read,append on 3-5".
[[nodiscard]] std::string describe(const Change& change);
/// "read,append on 3-5"; "admin on all".
[[nodiscard]] std::string describe(const Grant& grant);
/// "read,append on topic billing-*".
[[nodiscard]] std::string describe(const NameGrant& grant);
/// "topic". A kind of a later version gets its number: "kind_5".
[[nodiscard]] std::string name_of(NameKind kind);

}  // namespace sluice::access
