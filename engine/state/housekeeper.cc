#include "engine/state/housekeeper.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

namespace sluice::state {
namespace {

using State = GroupSnapshots::Stored::State;

/// Under load the next pass overwrites an old base sooner, and no zeros are needed.
constexpr std::uint64_t kWipeDelayNsMax = 600'000 * kNsPerMs;
constexpr std::uint64_t kNoWipe = ~std::uint64_t{0};
/// The other groups wait meanwhile.
constexpr std::uint64_t kWipedBytesPerRound = 16u << 20;

/// A pass frees little if the base grows much. So a full disk needs no room for that case.
std::uint64_t room_for_base(const GroupSnapshots& snapshots) {
  constexpr std::uint64_t kGrowthBytesMax = 64u << 20;
  const std::uint64_t base = snapshots.group.state->compaction.base.size_bytes;
  if (base + snapshots.growth.bytes() == 0 || !snapshots.part.empty()) return 0;
  const std::uint64_t grown = std::min(
      {std::bit_ceil(snapshots.growth.bytes()), snapshots.base_growth_max, kGrowthBytesMax});
  return room_after_base(base, grown);
}

/// The state may grow by a quarter until its next snapshot, or by as much as the log does.
std::uint64_t room_wanted(const GroupSnapshots& snapshots) {
  if (snapshots.group.deleted) return 0;
  if (group::is_compacted(snapshots.group)) return room_for_base(snapshots);
  const segments::Snapshot* const own = snapshots.held();
  if (own == nullptr || !snapshots.part.empty()) return 0;
  const std::uint64_t bytes = segments::snapshot_file_bytes(own->size_bytes);
  const std::uint64_t grown =
      std::min(std::bit_ceil(snapshots.growth.bytes()), snapshots.interval_bytes());
  return piece_count(bytes + std::max(bytes / 4, grown)) * kPieceBytes;
}

/// A large reservation must not fill the disk, least of all for growth that has not happened yet.
std::uint64_t room_to_reserve(const GroupSnapshots& snapshots) {
  constexpr std::uint64_t kSmallBytes = 512u << 10;
  const GroupSnapshots::Room& room = snapshots.room;
  const std::uint64_t wanted = room_wanted(snapshots), has = snapshots.spare_bytes.value_or(0);
  if (wanted <= kSmallBytes || room.extra_bytes_max == kAnyBytes) return wanted;
  const std::uint64_t needed = std::max(snapshots.sizes().next_file_bytes(), has);
  return std::min(wanted <= needed + room.extra_bytes_max ? wanted : needed,
                  std::max(has, room.spare_bytes_max));
}

/// An older snapshot becomes the spare file soon.
bool lacks_spare(const GroupSnapshots& snapshots) {
  return snapshots.stored.size() <= 1 &&
         snapshots.spare_bytes.value_or(0) < room_wanted(snapshots) &&
         snapshots.spare_bytes.value_or(0) < room_to_reserve(snapshots);
}

bool lacks_trailer(const GroupSnapshots::Stored& file) {
  return !file.trailer && (file.state == State::kWhole || file.state == State::kConfirmed);
}

bool lacks_trailers(const GroupSnapshots& snapshots) {
  return group::is_compacted(snapshots.group) && !snapshots.group.deleted &&
         std::ranges::any_of(snapshots.stored,
                             [](const auto& file) { return lacks_trailer(file.second); });
}

bool has_useless_part(const GroupSnapshots& snapshots) {
  if (snapshots.part.empty()) return false;
  if (group::is_void_base(snapshots.group, snapshots.part_index)) return true;
  if (group::is_compacted(snapshots.group) && !snapshots.needs.fetches) return true;
  const segments::Snapshot* const own = snapshots.held();
  return snapshots.needs.follows || (own != nullptr && index_of(*own) >= snapshots.part_index);
}

/// Adds the files that have lost their use to the temporary ones.
void find_leftovers(GroupSnapshots& snapshots) {
  const group::Group& group = snapshots.group;
  const bool is_ordinary = snapshots.stored.empty() && snapshots.part.empty() &&
                           !group::has_state(group) && group.index.last_index() != Index{};
  const bool deleted = group.deleted || is_ordinary;
  const segments::Snapshot* const own = snapshots.held();
  if (!deleted && own == nullptr) return;
  if (!snapshots.part.empty() && deleted) {
    snapshots.temporaries.push_back(std::exchange(snapshots.part, {}));
  }
  if (std::exchange(snapshots.has_rejected, false)) {
    snapshots.temporaries.push_back(snapshots.paths.rejected());
  }
  if (deleted && std::exchange(snapshots.spare_bytes, std::nullopt)) {
    snapshots.temporaries.push_back(snapshots.paths.spare());
  }
}

}  // namespace

Task recycle_part(io::Io& io, GroupSnapshots& snapshots) {
  const std::string part = std::exchange(snapshots.part, {}), spare = snapshots.paths.spare();
  int error = co_await rename_file(io, part, spare);
  if (error != 0) snapshots.temporaries.push_back(part);
  snapshots.wipe_at_ns = 0;
  snapshots.spare_bytes = io.file_size(spare.c_str(), error).value_or(0);
  co_return 0;
}

void Housekeeper::list() {
  const std::string directory = SnapshotPaths{context_.config.data_dir, {}}.directory();
  int error = 0;
  const auto names = context_.io.list_directory(directory.c_str(), error);
  if (!names && error != ENOENT) {
    context_.events.on_log_damaged("listing " + directory + " failed: " + std::strerror(error));
  }
  if (!names) return;
  std::vector<std::string> orphans;
  const std::size_t stem_size = segments::snapshot_name({}, {}).size();
  for (const std::string& name : *names) {
    const auto stem = segments::parse_snapshot_name(name.substr(0, stem_size));
    group::Group* const group = stem ? context_.groups.find(stem->group) : nullptr;
    const std::string path = directory + "/" + name;
    if (stem && group == nullptr && context_.groups.has_left(stem->group)) orphans.push_back(path);
    if (group == nullptr) continue;
    GroupSnapshots& snapshots = all_.try_emplace(group->id, context_, *group).first->second;
    if (name.size() == stem_size) {
      snapshots.stored[stem->index] = {};
    } else if (path == snapshots.paths.spare()) {
      snapshots.spare_bytes = context_.io.file_size(path.c_str(), error).value_or(0);
    } else if (path == snapshots.paths.rejected()) {
      snapshots.has_rejected = true;
    } else if (name.ends_with(".part") && snapshots.part.empty()) {
      snapshots.part = path;
      snapshots.part_index = stem->index;
    } else if (name.ends_with(".part") || name.ends_with(".tmp")) {
      snapshots.temporaries.push_back(path);
    }
  }
  task_ = remove_orphans(std::move(orphans));
}

/// These are files of groups that an earlier process has forgotten.
Task Housekeeper::remove_orphans(std::vector<std::string> paths) {
  for (const std::string& path : paths) co_await remove_file(context_.io, path);
  co_return 0;
}

void Housekeeper::tick() {
  if (!task_.done()) return;
  bool any = false;
  for (auto& [id, snapshots] : all_) {
    if (!snapshots.busy) find_leftovers(snapshots);
    any |= has_work(snapshots);
  }
  if (any) task_ = tidy_all();
}

bool Housekeeper::has_work(const GroupSnapshots& snapshots) const {
  if (snapshots.busy || context_.stopping) return false;
  return context_.io.now_ns() >= snapshots.tidy_after_ns &&
         (!snapshots.is_known() || !snapshots.temporaries.empty() || snapshots.obsolete() ||
          lacks_spare(snapshots) || has_useless_part(snapshots) || lacks_trailers(snapshots) ||
          needs_wipe(snapshots));
}

Task Housekeeper::tidy_all() {
  std::uint64_t wiped_bytes = 0;
  for (auto& each : all_) {
    GroupSnapshots& snapshots = each.second;
    if (!has_work(snapshots)) continue;
    snapshots.busy = true;
    if (has_useless_part(snapshots)) co_await recycle_part(context_.io, snapshots);
    int error = co_await read_headers(snapshots);
    if (error == 0) error = co_await remove_leftovers(snapshots);
    if (error == 0 && lacks_trailers(snapshots)) error = co_await read_trailers(snapshots);
    if (error == 0) error = co_await retire(snapshots);
    if (error == 0 && needs_wipe(snapshots) && wiped_bytes < kWipedBytesPerRound) {
      wiped_bytes += *snapshots.spare_bytes;
      error = co_await wipe_spare(snapshots);
    }
    if (error == 0 && lacks_spare(snapshots)) error = co_await reserve(snapshots);
    snapshots.busy = false;
    if (error != 0) snapshots.tidy_after_ns = context_.io.now_ns() + 2 * context_.election_ns();
    if (!std::exchange(snapshots.tidy_failed, error != 0) && error != 0) {
      context_.tell(Notice::Level::kWarning, "snapshot_failed", each.first,
                    "preparing " + snapshots.paths.directory() +
                        " for the next snapshot failed: " + std::strerror(error));
    }
  }
  co_return 0;
}

Task Housekeeper::read_headers(GroupSnapshots& snapshots) {
  if (snapshots.is_known()) co_return 0;
  // A killed process may have given a file its name, and not have synced the directories.
  const std::string directory = snapshots.paths.directory();
  int error = co_await sync_names(context_.io, directory);
  if (error == 0) error = co_await sync_names(context_.io, snapshots.paths.data_dir);
  if (error != 0) co_return error;
  for (auto& each : snapshots.stored) {
    if (each.second.state != State::kUnread) continue;
    const std::string path = snapshots.paths.whole(each.first);
    segments::Snapshot found;
    error = co_await read_header(context_.io, path, found);
    if (is_damage(error)) error = co_await read_header(context_.io, path, found);
    if (error != 0 && !is_damage(error)) co_return error;
    if (error == EIO && !snapshots.has_other_source()) co_return error;
    if (error == 0 && found.group == snapshots.group.id && index_of(found) == each.first) {
      snapshots.add(found);
      each.second.scrub_at_ns = 0;
    } else {
      snapshots.reject(each.first, "it is damaged");
    }
  }
  co_return 0;
}

Task Housekeeper::read_trailers(GroupSnapshots& snapshots) {
  for (auto& each : snapshots.stored) {
    GroupSnapshots::Stored& file = each.second;
    if (!lacks_trailer(file)) continue;
    SnapshotInput input(context_.io, snapshots.paths, file.snapshot);
    segments::BaseTrailer trailer;
    int error = kDamaged;
    if (file.snapshot.size_bytes >= sizeof trailer) {
      error = co_await input.copy(file.snapshot.size_bytes - sizeof trailer,
                                  std::as_writable_bytes(std::span(&trailer, 1)));
    }
    if (error == 0 && trailer.magic != segments::BaseTrailer::kMagic) error = kDamaged;
    if (error == 0) file.trailer = trailer;
    if (is_damage(error)) snapshots.on_damage(each.first);
    if (lacks_trailer(file)) co_return error;
  }
  snapshots.choose_base();
  co_return 0;
}

Task Housekeeper::remove_leftovers(GroupSnapshots& snapshots) {
  while (!snapshots.temporaries.empty()) {
    const int error = co_await remove_file(context_.io, snapshots.temporaries.back());
    if (error != 0) co_return error;
    snapshots.temporaries.pop_back();
  }
  co_return 0;
}

/// Recycles a file if it can, because the log would take free blocks at once on a full disk.
Task Housekeeper::retire(GroupSnapshots& snapshots) {
  for (auto index = snapshots.obsolete(); index; index = snapshots.obsolete()) {
    const bool rejected = snapshots.stored[*index].state == State::kRejected;
    snapshots.stored.erase(*index);
    snapshots.choose_base();
    const std::string path = snapshots.paths.whole(*index);
    const std::string to = rejected ? snapshots.paths.rejected() : snapshots.paths.spare();
    const std::string directory = snapshots.paths.directory();
    int error = 0;
    const std::uint64_t size = context_.io.file_size(path.c_str(), error).value_or(0);
    const bool fits = size <= 2 * room_wanted(snapshots);
    const bool is_larger = !snapshots.spare_bytes || *snapshots.spare_bytes < size;
    const bool recycles = !rejected && is_larger && (fits || context_.commit.full());
    snapshots.writing_bytes = recycles ? size : 0;
    if (rejected || recycles) {
      error = co_await rename_file(context_.io, path, to);
    } else {
      error = co_await remove_file(context_.io, path);
    }
    snapshots.writing_bytes = 0;
    if (error == ENOENT) continue;
    if (error != 0) co_return error;
    snapshots.has_rejected |= rejected;
    if (recycles) snapshots.spare_bytes = size;
    if (recycles)
      snapshots.wipe_at_ns =
          context_.io.now_ns() + std::min(kWipeDelayNsMax, context_.config.erase_period_ns / 2);
    // The old name must not return after a power failure, with other bytes behind it.
    error = co_await sync_names(context_.io, directory);
    if (error != 0) co_return error;
  }
  co_return 0;
}

bool Housekeeper::needs_wipe(const GroupSnapshots& snapshots) const {
  return context_.io.now_ns() >= snapshots.wipe_at_ns && snapshots.spare_bytes &&
         context_.config.erase_period_ns != 0 && group::is_compacted(snapshots.group);
}

Task Housekeeper::wipe_spare(GroupSnapshots& snapshots) {
  const std::string path = snapshots.paths.spare();
  File file(context_.io);
  int error = co_await file.open(path, File::Mode::kCreate);
  const std::uint64_t size =
      error == 0 ? context_.io.file_size(path.c_str(), error).value_or(0) : 0;
  if (error != 0) co_return error;
  // Filling the page cache would take most of this thread's time.
  std::uint64_t direct_end = size - size % kPieceBytes;
  File direct(context_.io);
  error = co_await direct.open(path, File::Mode::kWriteDirect);
  if (error == 0) error = co_await wipe(direct, 0, direct_end, context_.stopping);
  if (error == EINVAL) {
    direct_end = 0;
    error = 0;
  }
  if (error == 0) error = co_await wipe(file, direct_end, size, context_.stopping);
  if (error == 0) error = co_await file.sync();
  if (error == 0) snapshots.wipe_at_ns = kNoWipe;
  co_return error;
}

Task Housekeeper::reserve(GroupSnapshots& snapshots) {
  const std::uint64_t wanted = room_to_reserve(snapshots);
  const std::string path = snapshots.paths.spare();
  File file(context_.io);
  int error = 0;
  if (!context_.io.make_directory(snapshots.paths.directory().c_str(), error)) co_return error;
  error = co_await file.open(path, File::Mode::kCreate);
  if (error != 0) co_return error;
  const auto size_before = context_.io.file_size(path.c_str(), error);
  if (size_before == 0U) snapshots.wipe_at_ns = kNoWipe;
  snapshots.spare_bytes = snapshots.spare_bytes.value_or(0);
  error = co_await file.allocate(wanted);
  if (error == 0) snapshots.spare_bytes = std::max(wanted, size_before.value_or(0));
  // After a failure, tmpfs frees all blocks that were never written, also those of earlier calls.
  // The log would take them, and then not even an empty state would have room for its snapshot.
  if (error == ENOSPC)
    co_await file.allocate(std::max<std::uint64_t>(*snapshots.spare_bytes, kPieceBytes));
  if (error != EOPNOTSUPP) co_return error;
  const std::vector<std::byte> zeros(kPieceBytes);
  while (*snapshots.spare_bytes < wanted && !context_.stopping) {
    error = co_await file.write(zeros, *snapshots.spare_bytes);
    if (error != 0) co_return error;
    *snapshots.spare_bytes += zeros.size();
  }
  co_return 0;
}

}  // namespace sluice::state
