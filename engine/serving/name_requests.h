// Reads the requests about names that the keeper answers (engine/names), with the user's rights.
#pragma once

#include <expected>

#include "engine/names/request.h"
#include "engine/serving/client_session.h"
#include "wire/messages_generated.h"

namespace sluice::serving {

[[nodiscard]] bool is_about_names(const wire::ClientMembers& request);
[[nodiscard]] bool only_reads_names(const wire::ClientMembers& request);

/// Precondition: is_about_names(). The error is the answer.
[[nodiscard]] std::expected<names::Request, names::Answer> name_request_of(
    const ClientSession& from, const wire::ClientMembers& request);

}  // namespace sluice::serving
