// Reads and changes the name that a group has itself.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "engine/admin/cluster.h"
#include "engine/names/host.h"
#include "wire/group_config.h"
#include "wire/group_names.h"

namespace sluice::names {

/// Of a spare's empty name. Its first name has the next one, also if this mark has not arrived.
inline constexpr std::uint32_t kSpareVersion = 1;

/// Returns what the group has committed, or nothing if it is deleted.
Task<Outcome<std::optional<GroupConfig>>> read_config(admin::Cluster& cluster, const Host& host,
                                                      GroupId group);

enum class Bind : std::uint8_t {
  kName,     // any
  kSpare,    // the group also gets the owner kSpare
  kVersion,  // only if the group has this name already
};

/// Offers the group a name, which it takes if its own version is lower. Returns the name that it
/// has committed afterwards, or nothing if it is deleted. Unless `how` is kVersion, another name
/// proves that the group will never take this one with this version.
Task<Outcome<std::optional<std::string>>> bind(admin::Cluster& cluster, const Host& host,
                                               GroupId group, Naming naming,
                                               Bind how = Bind::kName);

}  // namespace sluice::names
