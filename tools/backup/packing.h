// Records of the kind kPacked, which hold another record as one zstd frame.
#pragma once

#include <optional>
#include <span>

#include "tools/backup/format.h"

namespace sluice::tools::backup {

/// Returns an encoded record of the kind kPacked, unless it would be no smaller. Throws Failure.
[[nodiscard]] std::optional<Bytes> pack_record(std::span<const std::byte> encoded);
/// Verifies the record inside, and returns it. It lives in `buffer`. Throws Failure without zstd.
[[nodiscard]] Result<Record> unpack_record(const Record& packed, Bytes& buffer);

}  // namespace sluice::tools::backup
