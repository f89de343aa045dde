// Error codes in words.
#pragma once

#include <cstddef>
#include <expected>
#include <string>

#include "engine/client/error.h"

namespace sluice::admin {

using client::Error;
using client::Outcome;

/// Returns one sentence without a full stop: what happened, and the way out.
[[nodiscard]] std::string explain(Errc code);

/// The same for kTooLarge, with both sizes.
[[nodiscard]] std::string explain_too_large(std::size_t entry_bytes, std::size_t entry_bytes_max);

/// Follows explain(kForbidden) after a change of a group: an owner's refusal has the same code.
inline constexpr const char* kOrOwned =
    ". Or the group has an owner, such as a writer, that does not allow it: see 'sluice group "
    "describe'";

/// The failure of a request that has no effect.
[[nodiscard]] std::unexpected<Error> refusal(Errc code, std::string message);

/// Returns "group 3".
[[nodiscard]] std::string name_of(GroupId group);

}  // namespace sluice::admin
