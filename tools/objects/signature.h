// Amazon's Signature Version 4 for S3. libcurl has one too, but version 8.14 signs an encoded + in
// a query as a space, and the tokens of Amazon's listings have that character.
#pragma once

#include <chrono>
#include <string>

#include "tools/objects/http.h"

namespace sluice::tools::objects {

struct Signer {
  std::string region, key_id, secret;
};

/// Adds the headers that sign `request`, but not its body. The URL must have a path, and be
/// canonical: url_encoded() has made its parts, and the query has sorted pairs of NAME=VALUE.
void sign(HttpRequest& request, const Signer& signer, std::chrono::sys_seconds now);

}  // namespace sluice::tools::objects
