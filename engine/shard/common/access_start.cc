#include "engine/shard/common/access_start.h"

#include <utility>

#include "engine/access/access_file.h"
#include "engine/access/changes.h"
#include "engine/access/node_access.h"
#include "engine/access/register.h"
#include "engine/storage/identity.h"
#include "engine/storage/restore_mark.h"
#include "wire/access_export.h"

namespace sluice::shard {
namespace {

/// A directory of Sluice 0.1 has no list of members either, but it belongs to an open cluster.
/// A restored one has logs, and belongs to no cluster yet.
bool has_never_run(io::Io& io, const Config& config, ShardId first_stream) {
  const auto restored = storage::read_restore_mark(io, config.data_dir);
  if (restored && restored->digest != 0) return true;
  int error = 0;
  const auto names =
      io.list_directory(storage::shard_directory(config.data_dir, first_stream).c_str(), error);
  return !names || names->empty();
}

/// No other node will bring a missing state: this one goes on with the users that it has.
access::State left_alone(const access::Register& users) {
  access::State state = users.held().current;
  if (state.mark.is_open()) {
    state = access::first_state(users.mark());
    if (!state.users.empty()) state.users.front().grants.clear();  // of anonymous
  }
  state.mark = users.mark();
  return state;
}

}  // namespace

std::expected<AccessStart, std::string> start_access(io::Io& io, const Config& config,
                                                     catalogue::Catalogue& members, bool founds,
                                                     const access::Exposure& exposure,
                                                     ShardId first_stream) {
  auto stored = access::read_file(io, config.data_dir);
  if (!stored) return std::unexpected(stored.error());
  auto node = access::NodeAccess::open(config, exposure);
  if (!node) return std::unexpected(node.error());
  const bool begins_secure =
      founds && (*node)->origin() != 0 && has_never_run(io, config, first_stream);
  if (begins_secure) {
    members.access = {.revision = 1, .origin = (*node)->origin(), .mode = AccessMode::kSecure};
  }
  if (AccessMark& mark = stored->current.mark; access::is_restored(mark)) {
    // Users from a backup belong to the cluster that their node founds, with any authority.
    if (begins_secure) mark.origin = (*node)->origin();
    if (!founds && mark > members.access) {
      return std::unexpected(config.data_dir +
                             " was restored with users that this cluster does not have: empty it");
    }
  }
  access::Register users(config.node_id, *stored);
  users.on_committed(members.access);
  if (auto why = (*node)->problem_with(users.mark()); !why.empty()) return std::unexpected(why);
  if (founds || config.recover_alone) members.access = users.mark();
  if (begins_secure ||
      (config.recover_alone && (users.is_behind() || users.held() != access::Copy{}))) {
    *stored = {.current = left_alone(users)};
    if (auto why = access::write_file(io, config.data_dir, *stored); !why.empty()) {
      return std::unexpected(why);
    }
  }
  // AccessKeeper publishes the users.
  (*node)->publish({.mark = users.mark()}, /*is_sure=*/users.mark().is_open());
  return AccessStart{std::move(*node), std::make_shared<const access::Copy>(std::move(*stored))};
}

}  // namespace sluice::shard
