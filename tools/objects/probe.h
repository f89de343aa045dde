// Finds out if a store keeps the promises of S3 that writers depend on.
#pragma once

#include "tools/objects/s3_client.h"

namespace sluice::tools::objects {

/// Writes and deletes a small object. Returns the fastest checksum that the store verifies. Throws
/// StoreFailure, or another Failure that names what the store lacks.
[[nodiscard]] UploadCheck probe_store(S3Client& client);

}  // namespace sluice::tools::objects
