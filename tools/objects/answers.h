// The errors of Amazon's protocols, for people.
#pragma once

#include <string>

#include "tools/objects/http.h"

namespace sluice::tools::objects {

/// Such as "NoSuchKey". Empty: the answer names none.
[[nodiscard]] std::string error_code_of(const HttpAnswer& answer);

/// Returns a part of one line: "HTTP 403, AccessDenied: Access Denied".
[[nodiscard]] std::string problem_of(const HttpAnswer& answer);

/// Returns a server's text as a short part of one line.
[[nodiscard]] std::string harmless(std::string text);

}  // namespace sluice::tools::objects
