// Tells an offsets group from other logs.
#pragma once

#include "engine/session/checkpoints.h"
#include "wire/batch.h"

namespace sluice::tools::backup {

/// True if a session has written this batch of data. Sessions neither compress their records nor
/// make atomic batches of them.
[[nodiscard]] inline bool has_offsets(BatchView batch) {
  return !batch.is_compressed() && !batch.is_atomic() &&
         session::Record::decode(*batch.begin()).has_value();
}

}  // namespace sluice::tools::backup
