// The file `access` of a data directory. A cluster that has always been open has none.
//
//   0  "SLUA", the version, three zeros
//   8  XXH3-64 of the rest
//  16  an AccessCopy (wire/access.fbs)
//
// The version is 3 if needs_kafka_acls(), 2 if a user has name grants, and else 1. A backup has
// such a file too, and the restore of an older Sluice would silently drop what it does not know.
#pragma once

#include <cstddef>
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "wire/access_state.h"

namespace sluice::access {

inline constexpr const char* kFileName = "access";

[[nodiscard]] std::vector<std::byte> encode_file(const Copy& copy);
/// Errors  kBadMagic, kBadChecksum, kBadContent.
[[nodiscard]] Result<Copy> decode_file(std::span<const std::byte> bytes);

/// Both block. Without the file, the copy is that of an open cluster.
/// Errors  one line for people.
[[nodiscard]] std::expected<Copy, std::string> read_file(io::Io& io, const std::string& data_dir);
[[nodiscard]] std::string write_file(io::Io& io, const std::string& data_dir, const Copy& copy);

}  // namespace sluice::access
