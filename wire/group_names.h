// The names of groups, as logs, the catalogue, clients and backups store them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "wire/ids.h"

namespace sluice {

using GroupNames = std::map<GroupId, std::string>;

inline constexpr std::size_t kGroupNameBytesMax = 255;
inline constexpr const char* kGroupNameRule =
    "the name of a group has 1 to 255 letters, digits, '.', '_', '-' or '/'. It begins with a "
    "letter, or with a digit if it has a '/', and does not end with '/'";
/// Of the result of encode_names() in a catalogue. With the members it fits into a batch of 64 KiB.
inline constexpr std::size_t kGroupNamesBytesMax = 28u << 10;

/// No name can be mistaken for a number, or for a list of numbers.
[[nodiscard]] bool is_group_name(std::string_view name);
/// True for the names that release 0.5.0 can read: at most 64 bytes, without '/'.
[[nodiscard]] bool is_short_name(std::string_view name);
/// True for "" and for "acme/". Without its '/', a prefix would include "acme2".
[[nodiscard]] bool is_name_prefix(std::string_view prefix);
[[nodiscard]] std::optional<GroupId> group_named(const GroupNames& names, std::string_view name);

/// Returns "3=orders,7=users,".
[[nodiscard]] std::string encode_names(const GroupNames& names);
/// Returns nothing if the text is malformed, or if a name or a group stands twice.
[[nodiscard]] std::optional<GroupNames> decode_names(std::string_view text);

/// The name that a log has itself (engine/names/README.md).
struct Naming {
  std::string name{};         // empty: none
  std::uint32_t version = 0;  // a log takes only a higher one
  bool operator==(const Naming&) const = default;
};

/// Where the names of a cluster are. Catalogues store these numbers.
enum class DirectoryState : std::uint8_t {
  kNone = 0,      // in the catalogue
  kWhole = 1,     // in the directory
  kLost = 2,      // in the logs and the catalogue: the directory may lack some
  kRestored = 3,  // in the logs. The catalogue has those whose logs the restore left out
  kMoving = 4,    // in the catalogue, which changes none while the first directory is built
  kHeld = 5,      // in the catalogue, and they stay there until a client creates a name
};

struct DirectoryPlace {
  GroupId group{};  // 0: none. Unless it is whole, it is yet to be built or to be replaced
  DirectoryState state = DirectoryState::kNone;

  [[nodiscard]] bool catalogue_takes_names() const {
    return state == DirectoryState::kNone || state == DirectoryState::kHeld;
  }
  [[nodiscard]] bool catalogue_has_names() const {
    return catalogue_takes_names() || state == DirectoryState::kMoving;
  }
  bool operator==(const DirectoryPlace&) const = default;
};

}  // namespace sluice
