// Small files beside the segments: identity.a, identity.b, members. Blocking; for rare moments.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"

namespace sluice::storage {

/// Writes `bytes` under a temporary name, syncs them and renames the file to `path`, so that a
/// crash leaves the old content or the new one. The name is durable after sync_directory().
/// Returns 0 or -errno.
[[nodiscard]] std::int32_t replace_file(io::Io& io, const std::string& path,
                                        std::span<const std::byte> bytes);

/// Writes `bytes` over the beginning of the file, and syncs it. That needs no new block on most
/// filesystems, but a crash can tear the file. Returns 0 or -errno.
[[nodiscard]] std::int32_t overwrite_file(io::Io& io, const std::string& path,
                                          std::span<const std::byte> bytes);

/// Reads the beginning of the file, until `buffer` is full or the file ends. Returns the number of
/// bytes, or -errno.
[[nodiscard]] std::int32_t read_into(io::Io& io, const std::string& path,
                                     std::span<std::byte> buffer);

/// Returns up to 64 KiB of the file. Empty: it is missing or unreadable.
[[nodiscard]] std::vector<std::byte> read_small_file(io::Io& io, const std::string& path);

/// A name beside `path` that nobody used before.
[[nodiscard]] std::string temporary_name(io::Io& io, const std::string& path);

/// Removes what killed processes left of their replace_file(). Returns 0 or -errno.
[[nodiscard]] std::int32_t remove_temporaries(io::Io& io, const std::string& directory);

}  // namespace sluice::storage
