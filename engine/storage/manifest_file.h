// The two copies of a shard's manifest (segments/manifest.h). They stand beside the shard's
// directory, which may be a mount of its own, so that they are there when it is not:
//
//   DIR/shard-0/                                     segments
//   DIR/shard-0.manifest.a, DIR/shard-0.manifest.b
//
// A running shard writes them as a step of its segment files (segment_preparer.h).
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "engine/io/io.h"
#include "segments/manifest.h"
#include "segments/segment_log.h"

namespace sluice::storage {

/// `copy`: one of segments::kManifestNames.
[[nodiscard]] std::string manifest_path(const std::string& shard_directory, std::string_view copy);

/// Makes both copies, or replaces them. Their names are durable after the directory's sync. Blocks;
/// for start-up. Returns 0 or -errno.
[[nodiscard]] std::int32_t make_manifest(io::Io& io, const std::string& shard_directory,
                                         const segments::Options& options,
                                         const segments::Manifest& manifest);

/// The newer copy. Nothing: it is that of a store of an older Sluice, which never wrote one.
/// Blocks; for start-up. Errors  one line for people: both copies are missing or damaged.
[[nodiscard]] std::expected<std::optional<segments::Manifest>, std::string> read_manifest(
    io::Io& io, const std::string& shard_directory, const segments::Options& options);

/// True if two readings find both copies missing or with wrong bytes. Blocks; for start-up.
/// Errors  one line for people: a copy that may be intact cannot be read.
[[nodiscard]] std::expected<bool, std::string> manifest_is_lost(io::Io& io,
                                                                const std::string& shard_directory,
                                                                const segments::Options& options);

/// While one copy is written, the other one may be all that a crash leaves. So before that: syncs
/// both, as a killed process may have left one in memory alone, and makes a copy anew that is
/// missing or damaged. Blocks; for start-up. Returns 0 or -errno.
[[nodiscard]] std::int32_t repair_manifest(io::Io& io, const std::string& shard_directory,
                                           const segments::Options& options);

/// How a node comes back whose log is lost. The end of a line that says what is missing.
/// `salvage`: `sluice salvage` can help the only voter.
[[nodiscard]] std::string way_out_of_loss(bool salvage);

}  // namespace sluice::storage
