// Run: what must happen when the faults are over.
#include "engine/state/snapshot_files.h"
#include "tests/replica/compaction/run.h"

namespace sluice::sim::compacted {
namespace {

bool has_secret(Disk& disk, const std::string& path) {
  if (const auto names = disk.list(path)) {
    return std::ranges::any_of(
        *names, [&](const auto& name) { return has_secret(disk, path + "/" + name); });
  }
  const auto bytes = disk.peek(path, 0, disk.size(path).value_or(0));
  return std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size())
      .contains(kSecret);
}

std::string path_of(const BaseView& base) {
  return kSnapshotFolder + "/" + segments::snapshot_name(kLog, base.index);
}

}  // namespace

bool Run::await(const std::string& what, const std::function<bool()>& condition, Time step) {
  const Time deadline = world_.now() + 30 * kSecond;
  world_.trace("run", "awaits " + what);
  while (world_.violation().empty() && !condition()) {
    if (world_.now() > deadline) world_.report("without faults, the run waits in vain for " + what);
    for (const Time next = world_.now() + step; world_.now() < next && world_.violation().empty();)
      world_.step();
  }
  return world_.violation().empty();
}

bool Run::all_views(const std::function<bool(const GroupView&)>& holds) {
  return std::ranges::all_of(members_, [&](const Member& member) {
    return member.program != nullptr && !member.stops && holds(member.program->view);
  });
}

bool Run::write(std::uint64_t count, const std::string& what) {
  setting_.writes = true;
  const bool is_done = await(
      what, [this, end = setting_.writes_done + count] { return setting_.writes_done >= end; });
  setting_.writes = false;
  return is_done;
}

/// Then each node has read a base with all entries, and its file is not much larger.
bool Run::compact_all() {
  world_.run_for(200 * kMs);
  members_.front().program->start_compaction();
  members_.front().program->compaction->request_pass();
  const Index end = members_.front().program->view.commit_index;
  return await("a base of everything", [&] {
    return std::ranges::all_of(members_, [&](Member& member) {
      const GroupView& view = member.program->view;
      return view.base.index > end && view.first_index > view.base.index &&
             member.program->base_read == view.base.checksum &&
             member.disk().size(path_of(view.base)) <=
                 state::room_after_base(view.base.size_bytes + sizeof(segments::BaseTrailer));
    });
  });
}

/// With a long period, one node restarts more often than an erasure waits.
bool Run::check_erasure() {
  setting_.has_secret = false;
  if (!write(30, "the deletion") || !compact_all()) return false;
  const Time period = members_.front().node.config().erase_period_ns, began = world_.now();
  const bool restarts = period > 10 * kSecond && random_.coin();
  const auto is_erased = [&, seconds = 0]() mutable {
    if (std::ranges::none_of(members_,
                             [](Member& member) { return has_secret(member.disk(), "/data"); }))
      return true;
    if (restarts && ++seconds % 5 == 0) crash(members_.back(), /*loses_power=*/false);
    if (world_.now() > began + period + 12 * kSecond)
      world_.report("a deleted value stays on a disk");
    return false;
  };
  return await("the erasure", is_erased, kSecond) && await("the bases", [this] {
           return all_views([](const auto& view) {
             return view.base.index != Index{} && view.leader != kNoNode;
           });
         });
}

/// Nobody reads the leader's damaged base. The leader has to find that, hand over, and fetch one.
bool Run::check_quiet_rot() {
  if (size_ == 1) return true;
  setting_.reads = false;
  world_.run_for(kSecond);
  const auto leader = std::ranges::find_if(
      members_, [](const Member& member) { return member.program->view.leads; });
  const GroupView& view = leader->program->view;
  leader->disk().flip(
      path_of(view.base),
      random_.pick<std::uint64_t>(
          {16, segments::kSnapshotContentOffset + view.base.size_bytes / 2,
           segments::snapshot_sums_offset(view.base.size_bytes + sizeof(segments::BaseTrailer))}));
  if (!await("the scrubber", [&] { return view.lacks_base; }, kMs)) return false;
  setting_.reads = true;
  leader->program->base_read = 0;
  return await("a hand-over", [&] { return !view.leads; }) &&
         await("the repair", [&] { return leader->program->base_read != 0; });
}

/// A pass is the first to read a damaged base.
bool Run::check_rot_before_pass() {
  if (size_ == 1) return true;
  Member& member = members_.front();
  setting_.reads = false;
  member.disk().flip(path_of(member.program->view.base), segments::kSnapshotContentOffset);
  world_.after(kSecond / 2, [this] { setting_.reads = true; });
  return compact_all() && await("the reads", [this] { return setting_.reads; });
}

/// A follower's wish to drop the base reaches the leader after a newer mark.
bool Run::check_delayed_wish() {
  const auto leads = [](const Member& member) { return member.program->view.leads; };
  const auto leader = std::ranges::find_if(members_, leads);
  const auto follower = std::ranges::find_if_not(members_, leads);
  if (leader == members_.end() || follower == members_.end()) return true;
  may_end_ = false;
  leader->compacts = follower->compacts = true;  // or they would not hear of later options
  network_.cut(follower->node.number(), leader->node.number());
  follower->program->start_compaction();
  follower->program->compaction->set_options({.mode = CompactionOptions::Mode::kDropBase});
  world_.run_for(30 * kMs);
  follower->program->start_compaction();
  leader->program->start_compaction();
  leader->program->compaction->request_pass();
  const GroupView& view = leader->program->view;
  if (!await("the mark", [&, before = view.commit_index] { return view.commit_index > before; }))
    return false;
  network_.mend(follower->node.number(), leader->node.number());
  world_.run_for(kSecond);
  may_end_ = true;
  return compact_all();
}

/// The entries do not fit without passes, and the log never reaches the size for one.
bool Run::check_full_disks() {
  if (random_.below(3) != 0) return true;
  setting_.options.log_bytes_min = 1u << 30;
  setting_.writes_much = true;
  // The disks fill in two steps, so that the reserve is whole at the second.
  for (Member& member : members_) member.disk().capacity_pages = member.disk().pages_in_use() + 400;
  world_.run_for(kSecond);
  for (Member& member : members_) member.disk().capacity_pages = member.disk().pages_in_use();
  for (int i = 0; i < 8; ++i) {
    if (!write(100, "writes on full disks")) return false;
  }
  setting_.writes_much = false;
  ++setting_.counts["full logs"];
  for (Member& member : members_) member.disk().capacity_pages = ~std::uint64_t{0};
  return compact_all();
}

bool Run::check_room() {
  const auto way = world_.random_for("room").below(6);
  if (way > 1 || setting_.padding_bytes > 1'000'000) return true;
  if (!(way == 0 ? outrun_passes() : start_without_room())) return false;
  for (Member& member : members_) member.disk().capacity_pages = ~std::uint64_t{0};
  setting_.writes_per_key = 0;
  return write(20, "writes with room") && compact_all();
}

/// All entries survive, and no pass ends until they would have filled the disks. The leader's disk
/// may be the only large one.
bool Run::outrun_passes() {
  const bool spares_leader = size_ > 1 && random_.coin();
  // The others are of one size, because a minority of smaller disks does not slow the log down.
  std::uint64_t used_pages = 0;
  for (Member& member : members_) used_pages = std::max(used_pages, member.disk().pages_in_use());
  for (Member& member : members_) {
    if (!spares_leader || !member.program->view.leads)
      member.disk().capacity_pages = used_pages + 1500;
  }
  setting_.options.log_bytes_min = 8000;
  setting_.writes_per_key = 1;
  setting_.writes = setting_.passes_stall = true;
  may_be_full_ = false;
  world_.run_for(8 * kSecond);
  setting_.writes = setting_.passes_stall = false;
  may_be_full_ = true;
  ++setting_.counts["outrun passes"];
  return compact_all();
}

/// As version 0.5.0 could leave it: a long log, no spare file, and no room for the whole base.
bool Run::start_without_room() {
  setting_.options.log_bytes_min = 1u << 30;
  setting_.writes_per_key = 5;
  world_.run_for(kSecond);
  if (!write(1200, "a long log")) return false;
  world_.run_for(2 * kSecond);
  for (Member& member : members_) {
    crash(member, /*loses_power=*/false);
    (void)member.disk().unlink(state::SnapshotPaths{"/data", kLog}.spare());
  }
  // A crash has a random pause. The disks must be small before the first node starts.
  for (Member& member : members_) member.down_until = world_.now() + kSecond;
  world_.run_for(kSecond / 2);
  for (Member& member : members_) member.disk().capacity_pages = member.disk().pages_in_use() + 200;
  ++setting_.counts["starts without room"];
  return await("the start",
               [this] {
                 return all_views([](const auto& view) { return view.leader != kNoNode; });
               }) &&
         compact_all();
}

/// A base outlasts kOff. Retention, kDropBase and a deletion of the group leave no file.
bool Run::check_end() {
  setting_.options.mode = CompactionOptions::Mode::kOff;
  world_.run_for(kSecond);
  if (!all_views([](const auto& view) { return view.base.index != Index{}; }))
    world_.report("a base goes before its retention");
  // Under a weak policy, the end of the compaction can be lost.
  const bool is_weak = members_.front().node.config().fsync.kind == FsyncPolicy::Kind::kInterval;
  const auto way = is_weak && random_.below(3) != 0 ? 0 : random_.below(4);
  if (way == 0) setting_.options.mode = CompactionOptions::Mode::kDropBase;
  setting_.writes = way == 3;
  operator_->ask([way](client::Client& client) {
    if (way == 1) client.delete_group(0, kLog, /*timeout_ms=*/10'000);
    if (way == 2)
      client.set_retention(0,
                           {.group = kLog, .retention = {.age_ns = kSecond}, .timeout_ms = 10'000});
    if (way == 3)
      client.set_retention(0, {.group = kLog, .retention = {.bytes = 2000}, .timeout_ms = 10'000});
  });
  const bool are_gone = await("the removal of all bases", [this] {
    return std::ranges::all_of(members_, [](Member& member) {
      return std::ranges::none_of(*member.disk().list(kSnapshotFolder),
                                  [](const auto& name) { return name.contains(".snapshot"); });
    });
  });
  if (!are_gone || way != 0) return are_gone;
  // A power failure must not bring back a compaction whose bases are gone.
  setting_.options.mode = CompactionOptions::Mode::kOff;
  for (Member& member : members_) crash(member, /*loses_power=*/true);
  return await("an ordinary log", [this] {
    return all_views([](const auto& view) { return view.leader != kNoNode && !view.compacted; });
  });
}

}  // namespace sluice::sim::compacted
