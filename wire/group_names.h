// The names of groups, as the catalogue, clients and backups store them.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "wire/ids.h"

namespace sluice {

using GroupNames = std::map<GroupId, std::string>;

inline constexpr std::size_t kGroupNameBytesMax = 64;
/// Of the result of encode_names(). With the members it fits into a batch of 64 KiB.
inline constexpr std::size_t kGroupNamesBytesMax = 28u << 10;
inline constexpr const char* kGroupNameRule =
    "the name of a group has 1 to 64 letters, digits, '.', '_' or '-', and begins with a letter";

/// No name can be mistaken for a number, or for a list of numbers.
[[nodiscard]] bool is_group_name(std::string_view name);
[[nodiscard]] std::optional<GroupId> group_named(const GroupNames& names, std::string_view name);

/// Returns "3=orders,7=users,".
[[nodiscard]] std::string encode_names(const GroupNames& names);
/// Returns nothing if the text is malformed or too long, or if a name or a group stands twice.
[[nodiscard]] std::optional<GroupNames> decode_names(std::string_view text);

}  // namespace sluice
