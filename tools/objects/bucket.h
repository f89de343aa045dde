// Objects below a prefix of an S3 bucket.
#pragma once

#include <memory>

#include "tools/objects/s3_client.h"
#include "tools/objects/store.h"

namespace sluice::tools::objects {

/// It sends no request yet. Throws UsageError.
[[nodiscard]] std::unique_ptr<Store> open_bucket(BucketOptions options);

}  // namespace sluice::tools::objects
