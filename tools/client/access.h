// What `status` and `health` say of logins and certificates.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/json_fwd.h"
#include "tools/client/members.h"

namespace sluice::tools {

/// True if a node refused the login, or the user has no right at all.
[[nodiscard]] bool is_forbidden(const std::vector<client::NodeStatus>& nodes);

/// One line for each.
struct AccessFindings {
  std::vector<std::string> problems;  // somebody has to act
  std::vector<std::string> notes;     // it may be a choice
};
/// Also looks at the certificate of the command itself.
[[nodiscard]] AccessFindings judge_access(const std::vector<client::NodeStatus>& nodes,
                                          const LoginOptions& login);

[[nodiscard]] Json access_json(const AccessStatus& status);
/// "2027-01-31 12:00 UTC"
[[nodiscard]] std::string date_text(std::uint64_t since_1970_s);

}  // namespace sluice::tools
