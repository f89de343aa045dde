#include "engine/join/directory.h"

#include <algorithm>
#include <filesystem>

#include "engine/catalogue/catalogue.h"
#include "engine/io/make_io.h"
#include "engine/storage/founder_mark.h"
#include "engine/storage/identity.h"
#include "engine/storage/members_file.h"

namespace sluice::joining {

std::expected<DirectoryState, std::string> look_into_directory(const std::string& data_dir) {
  std::error_code unknown;
  if (!std::filesystem::exists(data_dir + "/identity.a", unknown)) return DirectoryState{};
  int error = 0;
  auto io = io::make_io({.submission_entries = 8, .completion_entries = 16}, error);
  if (!io) return std::unexpected(io::explain_io_error(error));
  const auto opened = storage::open_directory_read_only(**io, data_dir);
  if (!opened) return std::unexpected(opened.error());
  if (opened->lock != io::Handle::kNone) (*io)->close(opened->lock);
  DirectoryState state{.node = opened->identity.node, .shards = opened->identity.shards};
  const auto members = storage::read_members(**io, data_dir);
  if (!members) return std::unexpected(members.error());
  state.is_founder = !*members && storage::kUnfounded.is_set(**io, data_dir);
  if (!*members) return state;
  state.has_members = true;
  const auto catalogue = catalogue::decode((*members)->catalogue);
  state.groups = std::max((*members)->groups, catalogue ? catalogue->groups : 0);
  if (!catalogue) return state;
  for (const catalogue::Member& member : catalogue->members) {
    if (member.state != catalogue::State::kRemoved)
      state.members.push_back({member.node, member.address});
  }
  return state;
}

}  // namespace sluice::joining
