// The answers of the client library, as JSON for scripts and as text for people.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "engine/admin/errors.h"
#include "engine/client/statuses.h"
#include "tools/cli/json_fwd.h"
#include "wire/result.h"

namespace sluice::tools {

using admin::explain;
using client::is_leader;

/// Why a log cannot be trimmed to `first`, and the way out.
[[nodiscard]] std::string explain_trim(Errc code, Index first);
/// The same with what the nodes say of the group: names the index that fits, or the node in the
/// way.
[[nodiscard]] std::string explain_trim(Errc code, Index first, GroupId group,
                                       const std::vector<client::NodeStatus>& nodes);

/// Why nothing is read from `from` on, if the log ends at `last` before it, and the way out.
/// `position` and `consent`: how the caller names the position, and that it may lie there.
[[nodiscard]] std::string explain_beyond_end(Index from, Index last, std::string_view position,
                                             std::string_view consent);

/// "follower", "pre_candidate", "candidate", "leader".
[[nodiscard]] std::string_view role_name(std::uint8_t role);

/// {"ok":true,"index":..,"term":..} or {"ok":false,"error":"refused"|"not_leader"|"unknown",...}.
[[nodiscard]] Json append_json(const client::AppendOutcome& outcome);

/// {"index":..,"term":..,"data":".."}, "data_base64" for what is not UTF-8, "internal":true for
/// what no client appended.
[[nodiscard]] Json log_end_json(const client::LogEndOutcome& outcome);
[[nodiscard]] Json entry_json(const client::Entry& entry);

/// {"ok":true,"commit_index":..,"entries":[..]} or {"ok":false,"error":"trimmed",...}.
[[nodiscard]] Json read_json(const client::ReadOutcome& outcome);

/// The object of a node in `sluice status --json`.
[[nodiscard]] Json status_json(const client::NodeStatus& status);

/// {"ok":false,"error":"refused","code":"invalid_request","message":..}.
[[nodiscard]] Json invalid_json(std::string_view message);

}  // namespace sluice::tools
