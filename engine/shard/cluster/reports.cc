#include "engine/shard/cluster/reports.h"

#include <algorithm>

#include "engine/group/owner.h"
#include "engine/net/frames.h"
#include "engine/serving/group_watch.h"
#include "engine/shard/cluster/node_list.h"
#include "wire/placement.h"

namespace sluice::shard {
namespace {

constexpr std::uint64_t kReportRenewalNs = 2'000'000'000;
constexpr std::size_t kReportBytesPerTick = 64u << 10;

/// Zeros: this node may not report. A log without a configuration would give a new copy no members.
LogStamp stamp_to_report(const raft::Raft& raft) {
  const auto& [index, members] = raft.committed_configuration();
  const bool leads =
      raft.role() == raft::Role::kLeader && raft.log().has(raft.commit_index(), raft.term());
  return leads && members.wish && index != Index{} ? LogStamp{raft.term(), index} : LogStamp{};
}

std::vector<NodeId> ascending(std::vector<NodeId> nodes) {
  std::ranges::sort(nodes);
  return nodes;
}

/// Takes all entries to have the same size.
std::uint64_t bytes_behind(const segments::GroupIndex& log, Index held) {
  const std::uint64_t all = log.last_index().next() - log.first_index();
  const std::uint64_t lacking = std::min(all, log.last_index() - std::min(held, log.last_index()));
  if (lacking == 0) return 0;
  return static_cast<std::uint64_t>(static_cast<double>(log.size_bytes()) *
                                    static_cast<double>(lacking) / static_cast<double>(all));
}

}  // namespace

void Reports::look_at(group::Group& group) {
  const LogStamp stamp = stamp_to_report(group.raft);
  if (stamp != LogStamp{}) {
    Own& own = own_[group.id];
    if (own.report.stamp != stamp) publish(own, make(group, own.old_commit));
  } else if (const auto own = own_.find(group.id);
             own != own_.end() && own->second.report.leader != kNoNode) {
    GroupReport last = own->second.report;
    last.leader = kNoNode;
    publish(own->second, std::move(last));
  }
}

void Reports::tick() {
  if (io_.now_ns() < next_renewal_ns_) return;
  next_renewal_ns_ = io_.now_ns() + kReportRenewalNs;
  for (auto next = own_.begin(); next != own_.end();) {
    auto& [id, own] = *next++;
    group::Group* const group = groups_.find(id);
    if (group != nullptr && stamp_to_report(group->raft) != LogStamp{}) {
      publish(own, make(*group, std::exchange(own.old_commit, group->raft.commit_index())));
    } else if (groups_.whereabouts().report_of(id).stamp > own.report.stamp) {
      forget_own(id);
    }
  }
}

GroupReport Reports::make(group::Group& group, Index old_commit) const {
  const raft::Configuration& members = group.raft.committed_configuration().configuration;
  const GroupView view = serving::view_of(group);
  GroupReport report{.group = group.id,
                     .stamp = stamp_to_report(group.raft),
                     .leader = options_.identity.node,
                     .voters = ascending(members.voters),
                     .outgoing = ascending(members.outgoing),
                     .learners = ascending(members.learners),
                     .wish = members.wish->voters,
                     .pinned = members.wish->pinned,
                     .revision = members.revision,
                     .size_bytes = group.size_bytes() + view.base.size_bytes,
                     .first_index = view.first_index,
                     .commit_index = view.commit_index,
                     .data_index = view.data_index,
                     .trimmed_index = view.trimmed_index,
                     .trimmed_count = view.trimmed_count,
                     .data_count = view.data_count,
                     .retention = view.retention,
                     .compacted = view.compacted,
                     .owner = group::named_owner_of(group, members_.catalogue()->offsets_group)};
  for (const NodeId voter : report.voters) {
    const raft::Progress* const progress = group.raft.progress(voter);
    if (progress != nullptr && (!progress->link_up() || progress->held_index() < old_commit))
      report.lagging.push_back(voter);
  }
  add_move(group, report);
  return report;
}

/// Names the worst obstacle: the planner has to hear of a dead node, also while another one copies.
void Reports::add_move(const group::Group& group, GroupReport& report) const {
  const std::vector<NodeId>& wanted = report.is_placed() ? report.wish : members_.voters().voters;
  if (report.voters == wanted && report.outgoing.empty()) return;
  report.move = MoveState::kChanging;
  bool is_stuck = false;
  for (const NodeId node : wanted) {
    const bool is_new = !contains(report.voters, node);
    const raft::Progress* const progress = group.raft.progress(node);
    const bool lacks_base = is_new && !group::hold_trimmed_part(group, std::span(&node, 1));
    const std::uint64_t bytes =
        is_new ? bytes_behind(group.index, progress != nullptr ? progress->held_index() : Index{})
               : 0;
    report.bytes_left = std::max(report.bytes_left,
                                 bytes + (lacks_base ? report.size_bytes - group.size_bytes() : 0));
    if (is_new && progress != nullptr) report.copied += progress->held_index().value();
    // A voter that stays matters only if the new voters are no majority without it.
    const bool is_needed =
        is_new ||
        2 * std::ranges::count_if(wanted, [&](NodeId each) { return members_.reaches(each); }) <=
            std::ssize(wanted);
    if (is_stuck || !is_needed || node == report.leader) continue;
    is_stuck = true;
    if (is_new && report.is_placed() && !members_.catalogue()->is_fit(node)) {
      report.move = MoveState::kUnfit;
    } else if (!members_.answers(node, group.id)) {
      report.move = MoveState::kUnreachable;
    } else if (progress != nullptr && progress->disk_full()) {
      report.move = MoveState::kNoSpace;
    } else {
      is_stuck = false;
      if (bytes == 0 && !lacks_base) continue;
      report.move = lacks_base ? MoveState::kBase : MoveState::kCopying;
    }
    report.waits_for = node;
  }
}

void Reports::publish(Own& own, GroupReport report) {
  if (report == own.report) return;
  report_arrival(report);
  own.report = std::move(report);
  by_news_.erase(std::exchange(own.news, ++news_));
  by_news_[own.news] = own.report.group;
  take(own.report);
}

/// The report before may be from another leader.
void Reports::report_arrival(const GroupReport& report) {
  const GroupReport& before = groups_.whereabouts().report_of(report.group);
  if (report.move != MoveState::kNone || !before.is_heard() || report.stamp < before.stamp) return;
  // A move that was cancelled has changed no voter.
  if (before.outgoing.empty() && before.voters == report.voters) return;
  Notice notice(Notice::Level::kInfo, "moved", "has moved to nodes " + list(report.voters));
  notice.groups = std::to_string(report.group.value());
  reporter_.tell_now(std::move(notice));
}

void Reports::tell(replication::PeerSession& to) const {
  if (to.reports_told == news_ || to.connection.closing() ||
      to.queued_bytes() > kReportBytesPerTick)
    return;
  std::vector<std::uint8_t> list;
  auto at = by_news_.upper_bound(to.reports_told);
  for (; at != by_news_.end() && list.size() < kReportBytesPerTick; ++at) {
    if (to.lane.carries(at->second)) append_record(list, own_.at(at->second).report);
  }
  to.reports_told = at == by_news_.end() ? news_ : at->first - 1;
  if (list.empty()) return;
  flatbuffers::FlatBufferBuilder envelope;
  const auto reports = envelope.CreateVector(list);
  wire::PeerMessagesBuilder messages(envelope);
  messages.add_reports(reports);
  envelope.Finish(messages.Finish());
  net::stage_frame(to.connection.out(), FrameKind::kPeerMessages, envelope, 0);
}

bool Reports::hear(const wire::PeerMessages& messages) {
  const auto reports = decode_records<GroupReport>(messages.reports());
  if (!reports) return false;
  for (const GroupReport& report : *reports) {
    if (!groups_.is_of_shard(report.group) || report.group == GroupId(0) || report.voters.empty())
      return false;
    take(report);
    const auto own = own_.find(report.group);
    if (own != own_.end() && own->second.report.stamp < report.stamp) forget_own(report.group);
  }
  return true;
}

/// Reports with equal stamps are from one leader, and come in order.
void Reports::take(const GroupReport& report) {
  if (groups_.is_deleted(report.group)) return;
  GroupReport& known = groups_.whereabouts().reports[report.group];
  if (report.stamp < known.stamp) return;
  const bool has_new_stamp = report.stamp > known.stamp;
  known = report;
  options_.node->placement.put(known);
  on_news_(report.group, has_new_stamp);
}

void Reports::on_link_down(NodeId peer, replication::Lane lane) {
  for (auto& [id, report] : groups_.whereabouts().reports) {
    if (report.leader != peer || !lane.carries(id)) continue;
    report.leader = kNoNode;
    options_.node->placement.put(report);
    on_news_(id, false);
  }
}

void Reports::forget_own(GroupId id) {
  if (const auto own = own_.extract(id)) by_news_.erase(own.mapped().news);
}

void Reports::let_groups_go() {
  std::erase_if(groups_.whereabouts().reports, [this](const auto& each) {
    if (!groups_.is_deleted(each.first)) return false;
    forget_own(each.first);
    options_.node->placement.forget(each.first);
    on_news_(each.first, false);
    return true;
  });
}

}  // namespace sluice::shard
