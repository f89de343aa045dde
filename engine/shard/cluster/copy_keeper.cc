#include "engine/shard/cluster/copy_keeper.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>

namespace sluice::shard {

CopyKeeper::CopyKeeper(io::Io& io, const ShardOptions& options, group::Groups& groups,
                       storage::GroupCommit& commit, const upkeep::Upkeep& upkeep,
                       Reporter& reporter, Events& events, const storage::CopiesFile& found)
    : io_(io),
      options_(options),
      groups_(groups),
      lines_(groups.whereabouts().copies),
      commit_(commit),
      upkeep_(upkeep),
      reporter_(reporter),
      events_(events),
      file_(io, directory_of(options), found),
      is_dirty_(!found.are_equal),
      stored_count_(found.content.size() / placement::kCopyBytes) {}

void CopyKeeper::judge_all_again() {
  for (const auto& [id, report] : groups_.whereabouts().reports) due_.insert(id);
}

void CopyKeeper::tick() {
  if (file_.busy()) return;
  if (std::exchange(is_writing_, false)) on_written();
  if (upkeep_.rejoins() &&
      std::exchange(judged_below_, groups_.made_below()) != groups_.made_below())
    judge_all_again();
  if (acts_.empty()) std::erase_if(due_, [this](GroupId id) { return judge(id); });
  is_dirty_ |= lines_.size() != stored_count_;  // GroupMaker adds those of new groups
  if (io_.now_ns() >= next_write_ns_) write();
}

void CopyKeeper::reserve_in_time() {
  const segments::SegmentLog& log = commit_.log();
  const std::uint64_t segments = log.segments().size() + log.options().reserve_segments;
  const bool is_large =
      disk_bytes_ != 0 &&
      4 * segments * log.options().segment_bytes * options_.identity.shards >= disk_bytes_;
  if (is_large && !commit_.full()) tick();
}

/// A node becomes a voter only when its copy has reached the floor. One that lacks such a copy has
/// lost entries that it acknowledged, also if no witness knows of that.
bool CopyKeeper::notes_rollback(const GroupReport& report, const placement::Copy& line,
                                const group::Group* group) {
  const bool has_copy = group != nullptr && !group->raft.is_below_floor();
  if (has_copy || upkeep_.rejoins() || report.stamp <= line.stamp) return false;
  const NodeId self = options_.identity.node;
  if (std::ranges::count(report.voters, self) == 0 &&
      std::ranges::count(report.outgoing, self) == 0)
    return false;
  if (options_.node->admission.note_missing_entries()) {
    reporter_.tell_now({Notice::Level::kError, "rolled_back",
                        "the data directory is an old copy: this node is a voter of group " +
                            std::to_string(report.group.value()) +
                            ", and lacks its log. This node does not vote until it has caught up"});
  }
  return true;
}

bool CopyKeeper::judge(GroupId id) {
  const GroupReport& report = groups_.whereabouts().report_of(id);
  if (groups_.is_deleted(id) || (!report.is_heard() && !upkeep_.rejoins())) return true;
  group::Group* const group = groups_.find(id);
  const std::optional<upkeep::TermBounds> bounds = upkeep_.bounds_of(id);
  if (id.value() >= groups_.made_below() || !bounds) return false;
  if (group != nullptr && group->raft.awaits_term_bound()) return false;

  const NodeId self = options_.identity.node;
  const auto found = lines_.find(id);
  placement::Copy line = found != lines_.end() ? found->second : placement::Copy{};
  if (notes_rollback(report, line, group)) return false;
  if (group == nullptr) line.hard_state = placement::bounded(line.hard_state, bounds->term, self);
  // No report comes without a leader, and the election may need the vote of this old directory.
  const LogStamp floor = std::max({line.stamp, report.stamp, LogStamp{Term{}, Index(1)}});
  if (group == nullptr && bounds->voter_at > floor) return make(id, floor, line);
  if (!report.is_heard() || report.stamp.term < bounds->report_term_min) return true;
  switch (placement::judge(self, line, group != nullptr ? group::end_of(group->raft) : LogStamp{},
                           report)) {
    case placement::Verdict::kMake:
      return make(id, report.stamp, line);
    case placement::Verdict::kDrop:
      group->raft.freeze();
      group->is_hidden = true;
      groups_.mark_dirty(*group);
      set_line(id,
               {.is_held = false, .stamp = report.stamp, .hard_state = group->raft.hard_state()});
      break;
    case placement::Verdict::kKeep:
      // An old file lacks the copies that came and went since.
      line.stamp = std::max(line.stamp, report.stamp);
      if (group == nullptr && upkeep_.rejoins()) set_line(id, line);
      return true;
  }
  acts_.push_back(id);
  return true;
}

bool CopyKeeper::make(GroupId id, LogStamp floor, const placement::Copy& before) {
  if (commit_.log().last_seq() < dropped_seq_ || events_.still_uses(id)) return false;
  set_line(id, placement::made_by({.stamp = floor}, before, stream_end()));
  acts_.push_back(id);
  return true;
}

void CopyKeeper::set_line(GroupId id, const placement::Copy& line) {
  is_dirty_ |= std::exchange(lines_[id], line) != line;
}

segments::StreamPoint CopyKeeper::stream_end() const {
  const segments::SegmentTable& table = commit_.log().segments();
  std::size_t last = table.size() - 1;
  while (last > 0 && table.at(last).first_seq == ChunkSeq{}) --last;
  return {table.at(last).epoch, commit_.log().last_seq()};
}

/// Until the bit is durable, only the line keeps a start from reading the group's old records.
void CopyKeeper::forget_deleted() {
  const group::DeletedGroups& deleted = groups_.deleted();
  std::erase_if(lines_, [&](const auto& line) { return deleted.has_durably(line.first); });
}

/// The files have room for a line of each group, so that a full disk can drop any.
void CopyKeeper::write() {
  const std::size_t groups = groups_.made_below() / options_.identity.shards;
  const std::size_t living = groups - std::min<std::size_t>(groups, groups_.deleted().count());
  const std::size_t wanted =
      std::bit_ceil(std::max<std::size_t>(living, 64)) * placement::kCopyBytes;
  reserving_bytes_ = wanted > reserved_bytes_ && io_.now_ns() >= next_reserve_ns_ ? wanted : 0;
  if (!is_dirty_ && reserving_bytes_ == 0) return;
  forget_deleted();
  stored_count_ = lines_.size();
  is_writing_ = true;
  file_.write(placement::encode(lines_), reserving_bytes_);
}

void CopyKeeper::on_written() {
  constexpr std::uint64_t kCopiesRetryNs = 1'000'000'000;
  is_dirty_ = file_.result() < 0;
  if (!is_dirty_) {
    reserved_bytes_ = std::max(reserved_bytes_, reserving_bytes_);
    next_write_ns_ = 0;
    return act();
  }
  if (file_.result() == -ENOSPC) commit_.give_back_spares();
  next_reserve_ns_ = io_.now_ns() + 10 * kCopiesRetryNs;
  if (reserving_bytes_ != 0 || std::exchange(next_write_ns_, io_.now_ns() + kCopiesRetryNs) != 0)
    return;
  reporter_.tell_now({Notice::Level::kWarning, "copies_unwritable",
                      "cannot write copies.a and copies.b in " + directory_of(options_) + ": " +
                          std::strerror(-file_.result()) +
                          ". Until it can, this node neither gains placed groups nor frees the "
                          "space of those that have left"});
}

void CopyKeeper::act() {
  bool some_leave = false;
  for (const GroupId id : std::exchange(acts_, {})) {
    if (groups_.is_deleted(id)) continue;
    due_.insert(id);
    if (lines_.at(id).is_held) {
      events_.make_copy(id);
    } else {
      groups_.mark_leaving(*groups_.find(id));
      some_leave = true;
    }
  }
  if (!some_leave) return;
  events_.forget_groups();
  // Only a later chunk can say that their segments are free.
  dropped_seq_ = commit_.next_seq();
  commit_.write_mark();
}

}  // namespace sluice::shard
