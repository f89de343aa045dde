// Streams that the identity does not name. A change of the number of shards leaves them: the old
// ones if it has succeeded, and the new ones if it has not. Blocks; for start-up.
#pragma once

#include <cstdint>
#include <string>

#include "engine/io/io.h"
#include "engine/storage/identity.h"

namespace sluice::storage {

/// A number above those of all streams that have a name in the directory.
[[nodiscard]] std::uint32_t next_stream(io::Io& io, const std::string& data_dir,
                                        const DirectoryIdentity& identity);

/// Removes them, but no file of somebody else. If a stream of the identity is missing, nothing is
/// removed: the identity may be an old copy. Precondition: both copies have it, durably.
/// Returns 0, or -errno if one of their manifests may be left.
[[nodiscard]] std::int32_t remove_other_streams(io::Io& io, const std::string& data_dir,
                                                const DirectoryIdentity& identity);

}  // namespace sluice::storage
