#include "engine/catalogue/names.h"

#include <algorithm>
#include <utility>

namespace sluice::catalogue {

std::optional<GroupId> owner_of_name(const Catalogue& now, const Change& change) {
  const std::optional<GroupId> owner = group_named(now.names, change.name);
  return owner && std::ranges::count(change.deleted, *owner) == 0 ? owner : std::nullopt;
}

std::expected<Catalogue, std::string> with_name(Catalogue now, GroupId group,
                                                const Change& change) {
  const auto text = [](GroupId id) { return "group " + std::to_string(id.value()); };
  if (!now.directory.catalogue_takes_names())
    return std::unexpected("the names are moving to their directory: try again");
  for (const GroupId deleted : change.deleted) now.names.erase(deleted);
  now.names.erase(group);
  if (change.name.empty()) return now;
  if (!is_group_name(change.name)) return std::unexpected(kGroupNameRule);
  if (!is_short_name(change.name))
    return std::unexpected("a name with '/' or more than 64 bytes needs 'sluice upgrade' first");
  if (group == GroupId(0)) return std::unexpected("group 0 cannot have a name");
  if (group.value() >= std::max(now.groups, change.groups_now))
    return std::unexpected("there is no " + text(group));
  if (const auto owner = group_named(now.names, change.name))
    return std::unexpected(text(*owner) + " has the name " + change.name);
  if (!change.takes_large_batches)
    return std::unexpected("names need --batch-bytes-max of at least 64KiB on all nodes");
  now.names[group] = change.name;
  now.is_large = true;
  if (encode_names(now.names).size() <= kGroupNamesBytesMax) return now;
  return std::unexpected(
      "the cluster has " + std::to_string(now.names.size() - 1) +
      " names, which fill their 28 KiB: run 'sluice upgrade', which ends this limit");
}

void distrust_directory(Catalogue& catalogue) {
  if (catalogue.directory.state == DirectoryState::kWhole)
    catalogue.directory.state = DirectoryState::kLost;
}

std::expected<Changed, std::string> assign_directory(Catalogue now, const Change& change) {
  if (change.group.value() >= std::max(now.groups, change.groups_now))
    return std::unexpected("there is no group " + std::to_string(change.group.value()));
  if (now.directory.catalogue_takes_names() && now.directory.group == GroupId(0)) {
    now.directory = {change.group,
                     change.group == GroupId(0) ? DirectoryState::kHeld : DirectoryState::kNone};
  }
  return Changed{std::move(now), kNoNode};
}

std::expected<Changed, std::string> finish_directory(Catalogue now, GroupId group) {
  if (now.directory.catalogue_takes_names() || group == GroupId(0) || now.directory.group != group)
    return std::unexpected("another node has begun a directory");
  now.directory.state = DirectoryState::kWhole;
  now.names.clear();
  return Changed{std::move(now), kNoNode};
}

}  // namespace sluice::catalogue
