#include "engine/serving/status_rows.h"

#include <algorithm>
#include <limits>

#include "engine/access/guest.h"
#include "engine/group/compaction_rules.h"
#include "engine/group/owner.h"
#include "wire/frame.h"
#include "wire/owner_rows.h"
#include "wire/placement.h"

namespace sluice::serving {
namespace {

/// A page takes a thread about a millisecond.
constexpr std::size_t kPageRowsMax = 4096, kPageTextBytesMax = 256u << 10;
constexpr std::size_t kBriefRowsMax = 256;
constexpr std::size_t kRetentionsMax = 256;
constexpr std::uint64_t kNoEnd = std::uint64_t{1} << 32;

/// Released commands read up to the commit index. With 0 they would print an empty log; with this
/// one they ask, and hear that there is no such group.
wire::GroupStatus forgotten_group(std::uint32_t id, NodeId self, std::optional<Index> data_end) {
  constexpr std::uint64_t kEnd = kRowEndUnknown;
  constexpr auto kRole = static_cast<std::uint8_t>(raft::Role::kLeader);
  return wire::GroupStatus(/*term=*/0, kEnd + 1, kEnd, data_end.value_or(Index(kEnd)).value(), kEnd,
                           id, self.value(), kRole,
                           /*settled=*/1, /*at_rest=*/1, /*deleted=*/1, 0);
}

wire::GroupStatus held_group(const group::Group& group, const MembersStanding& members, int flags,
                             std::optional<Index> data_end) {
  const raft::Raft& raft = group.raft;
  return wire::GroupStatus(
      raft.term().value(), group.start().value(), raft.log().last_index().value(),
      data_end.value_or(raft.durable_index()).value(), raft.commit_index().value(),
      group.id.value(), raft.leader().value(), static_cast<std::uint8_t>(raft.role()),
      std::uint8_t{members.settled}, static_cast<std::uint8_t>((raft.at_rest() ? 1 : 0) | flags),
      std::uint8_t{group.deleted}, members.waits_for.value());
}

/// Without a report, older clients get an end that they never reach, and not an empty log.
wire::GroupStatus absent_group(GroupId id, const GroupReport& report, bool knows_placement) {
  const std::uint64_t end =
      report.is_heard() || knows_placement ? report.commit_index.value() : kRowEndUnknown;
  const int flags = knows_placement ? kRowIsElsewhere | (report.is_placed() ? kRowIsPlaced : 0) |
                                          (report.leader == kNoNode ? kRowIsTroubled : 0)
                                    : 0;
  return wire::GroupStatus(report.stamp.term.value(),
                           std::max(report.first_index, Index(1)).value(), end, end, end,
                           id.value(), report.leader.value(), /*role=*/0, /*settled=*/0,
                           static_cast<std::uint8_t>(1 | flags), /*deleted=*/0, 0);
}

std::uint32_t kib_of(std::uint64_t bytes) {
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>((bytes + 1023) / 1024, std::numeric_limits<std::uint32_t>::max()));
}

/// The numbers of a shard that get a row, rising: its living groups, and some deleted ones.
class Numbers {
 public:
  Numbers(const StatusRows::Shard& shard, bool with_ends) : shard_(shard) {
    group::Groups& groups = shard.groups;
    if (!with_ends || lists_all_deleted()) return;
    // A backup asks whether it has all entries of a deleted log.
    for (const storage::DeletedEnd& end : groups.deleted().ends()) {
      if (groups.is_deleted(end.group) && end.group.value() < groups.made_below())
        ended_.push_back(end.group);
    }
    std::ranges::sort(ended_);
  }

  /// Returns kNoEnd if there is none.
  [[nodiscard]] std::uint64_t first_from(std::uint64_t from) {
    group::Groups& groups = shard_.groups;
    from += (shard_.shard.value() + shard_.shards - from % shard_.shards) % shard_.shards;
    if (from >= groups.made_below()) return kNoEnd;
    const GroupId id(static_cast<std::uint32_t>(from));
    if (lists_all_deleted()) return from;
    std::uint64_t first = kNoEnd;
    const auto all = groups.all();
    const auto id_of = [](const auto& group) { return group->id; };
    if (held_ == 0 || (held_ < all.size() && all[held_]->id < id)) {
      const bool is_next =
          held_ + 1 < all.size() && all[held_]->id < id && all[held_ + 1]->id >= id;
      held_ = is_next ? held_ + 1
                      : static_cast<std::size_t>(std::ranges::lower_bound(all, id, {}, id_of) -
                                                 all.begin());
    }
    if (held_ < all.size()) first = all[held_]->id.value();
    const auto& copies = groups.whereabouts().copies;
    for (auto copy = copies.lower_bound(id); copy != copies.end() && copy->first.value() < first;
         ++copy) {
      if (groups.is_elsewhere(copy->first)) first = copy->first.value();
    }
    if (const auto ended = std::ranges::lower_bound(ended_, id); ended != ended_.end())
      first = std::min<std::uint64_t>(first, ended->value());
    return first;
  }

 private:
  [[nodiscard]] bool lists_all_deleted() const {
    return shard_.groups.made_below() / shard_.shards <= kGroupsPerShardMax;
  }

  const StatusRows::Shard& shard_;
  std::size_t held_ = 0;  // the position in Groups::all() that the last call has found
  std::vector<GroupId> ended_;
};

}  // namespace

StatusRows::StatusRows(const Shard& shard, const ClientSession& client,
                       const wire::ClientStatus& request)
    : shard_(shard),
      client_(client),
      knows_placement_(has_all(client.features, kPlacement)),
      knows_pages_(has_all(client.features, kGroupConfig)),
      offsets_group_(shard.cluster.members()->offsets_group) {
  switch (request.selection()) {
    case wire::GroupSelection::Range:
      are_selected_ = true;
      add_range(request.from_group(), request.below_group());
      break;
    case wire::GroupSelection::Named:
      add_named(request);
      break;
    case wire::GroupSelection::Brief:
      add_brief(request.all_up_to());
      break;
    default:
      add_range(request.from_group(), kNoEnd);
  }
}

void StatusRows::add_range(std::uint32_t from, std::uint64_t below) {
  // A user who may see few groups must not make a thread look at all of them at once.
  constexpr std::size_t kLooksMax = 4 * kGroupsPerShardMax;
  Numbers numbers(shard_, /*with_ends=*/knows_pages_);
  std::uint64_t next = numbers.first_from(from);
  for (std::size_t looks = 0; next < below; next = numbers.first_from(next + 1), ++looks) {
    const auto id = static_cast<std::uint32_t>(next);
    if ((knows_pages_ && looks == kLooksMax) || !add(GroupId(id))) {
      next_group_ = id;
      return;
    }
  }
  if (next != kNoEnd) later_group_ = static_cast<std::uint32_t>(next);
}

void StatusRows::add_named(const wire::ClientStatus& request) {
  are_selected_ = true;
  if (request.groups() == nullptr) return;
  for (const std::uint32_t id : *request.groups()) {
    if (!shard_.groups.is_of_shard(GroupId(id)) || id >= shard_.groups.made_below()) continue;
    if (add(GroupId(id))) continue;
    next_group_ = id;
    return;
  }
}

void StatusRows::add_brief(std::uint32_t all_up_to) {
  using group::Trouble;
  group::Groups& groups = shard_.groups;
  const group::Tally& tally = groups.reviewed_tally();
  std::uint64_t count = tally.totals().groups, led = tally.totals().led, at_rest = count;
  std::uint64_t bytes = tally.totals().bytes, troubled = 0;
  std::vector<std::pair<Trouble, GroupId>> notable;
  const auto note = [&](GroupId id, Trouble trouble) {
    ++count;
    troubled += trouble < Trouble::kBusy;
    if (trouble != Trouble::kNone && may_see(id)) notable.emplace_back(trouble, id);
  };
  for (const group::Group* const group : tally.open_groups()) {
    if (group->deleted) continue;
    note(group->id, group::trouble_of(*group));
    led += group->raft.role() == raft::Role::kLeader;
    at_rest += group->raft.at_rest();
    bytes += group->index.size_bytes();
  }
  for (const auto& [id, report] : groups.whereabouts().reports) {
    if (groups.find(id) != nullptr || !groups.is_elsewhere(id)) continue;
    note(id, report.leader == kNoNode ? Trouble::kUnserved : Trouble::kNone);
  }
  totals_.emplace(bytes, static_cast<std::uint32_t>(count), static_cast<std::uint32_t>(led),
                  static_cast<std::uint32_t>(at_rest), static_cast<std::uint32_t>(troubled));
  if (count <= (std::uint64_t{all_up_to} + shard_.shards - 1) / shard_.shards)
    return add_range(0, kNoEnd);

  are_selected_ = true;
  if (notable.size() > kBriefRowsMax) {
    std::ranges::nth_element(notable, notable.begin() + kBriefRowsMax);
    notable.resize(kBriefRowsMax);
  }
  std::vector<GroupId> ids;
  ids.reserve(notable.size());
  for (const auto& [trouble, id] : notable) ids.push_back(id);
  std::ranges::sort(ids);
  for (const GroupId id : ids) add(id);
}

bool StatusRows::add(GroupId id) {
  // Rights by name end with the log. Its users still have to hear that it is deleted.
  const bool is_visible = may_see(id);
  if (!is_visible &&
      !(are_selected_ && client_.guest->rights().logs != nullptr && shard_.groups.is_deleted(id)))
    return true;
  const bool is_full = knows_pages_
                           ? rows_.size() == kPageRowsMax || text_bytes_ > kPageTextBytesMax ||
                                 (retentions_.size() == kRetentionsMax && !totals_)
                           : rows_.size() == kGroupsPerShardMax;
  if (is_full) return false;
  group::Groups& groups = shard_.groups;
  const group::Group* const group = groups.find(id);
  if (!is_visible) {
    add_row(forgotten_group(id.value(), shard_.node, std::nullopt), 0, {});
  } else if (group == nullptr && !groups.is_elsewhere(id)) {
    add_row(forgotten_group(id.value(), shard_.node, data_end_of(id)), 0, {});
  } else if (group == nullptr || group->is_hidden) {
    const GroupReport& report = groups.whereabouts().report_of(id);
    add_row(absent_group(id, report, knows_placement_), report.size_bytes, report.retention);
    add_owner(report.owner);
  } else {
    add_held(*group);
  }
  return true;
}

void StatusRows::add_held(const group::Group& group) {
  group::Groups& groups = shard_.groups;
  int flags = knows_placement_ && groups.whereabouts().is_placed(group) ? kRowIsPlaced : 0;
  if (has_all(client_.features, kClusterSettings)) {
    const raft::Demand demand = groups.cluster_demand().in_force(group);
    flags |= (demand.by_operator ? kRowDemandsAlways : 0) |
             (demand.by_cluster ? kRowAlwaysByCluster : 0);
  }
  if (has_all(client_.features, kWriters) && group.waits_for_consumer &&
      group.raft.role() == raft::Role::kLeader)
    flags |= kRowWaitsForConsumer;
  if (knows_pages_ && group::trouble_of(group) < group::Trouble::kBusy) flags |= kRowIsTroubled;
  add_row(held_group(group, shard_.cluster.standing_of(group), flags, data_end_of(group.id)),
          group.size_bytes(), group.config.retention);
  if (group.deleted) return;
  names_.back() = group.name();
  text_bytes_ += names_.back().size();
  last_terms_.back() = group.raft.log().last_term().value();
  if (const group::Base* const base = group::base_of(group))
    base_kib_.back() = kib_of(base->size_bytes);
  add_owner(group::named_owner_of(group, offsets_group_));
}

void StatusRows::add_row(const wire::GroupStatus& row, std::uint64_t size_bytes,
                         const Retention& retention) {
  rows_.push_back(row);
  log_kib_.push_back(kib_of(size_bytes));
  base_kib_.push_back(0);
  names_.emplace_back();
  last_terms_.push_back(0);
  auto at = std::ranges::find(retentions_, retention);
  // More of them than a byte can name: the last one stands for the others.
  if (at == retentions_.end() && retentions_.size() == kRetentionsMax) --at;
  if (at == retentions_.end()) at = retentions_.insert(at, retention);
  retention_of_.push_back(static_cast<std::uint8_t>(at - retentions_.begin()));
}

/// Of the last row.
void StatusRows::add_owner(GroupOwner owner) {
  if (!knows_pages_ || owner == GroupOwner{}) return;
  text_bytes_ += owner.name.size() + owner.topic.size();
  owners_.emplace_back(rows_.size() - 1, std::move(owner));
}

bool StatusRows::may_see(GroupId id) const {
  return client_.guest == nullptr ||
         access::allows(client_.guest->rights(), access::Act::kGroupStatus, id);
}

std::optional<Index> StatusRows::data_end_of(GroupId id) const {
  return knows_pages_ ? shard_.groups.deleted().end_of(id) : std::nullopt;
}

StatusRows::Lists StatusRows::encode(flatbuffers::FlatBufferBuilder& out,
                                     std::size_t beside_bytes) const {
  // A page has room for everything. The one list of an older client may lack room for the sizes.
  const auto has_room = [&](std::size_t row_bytes) {
    return out.GetSize() + beside_bytes + rows_.size() * row_bytes <= kEnvelopeBytesMax;
  };
  Lists lists;
  lists.groups = out.CreateVectorOfStructs(rows_);
  if (has_room(sizeof(std::uint32_t) + 1)) {
    std::vector<wire::Retention> rules;
    rules.reserve(retentions_.size());
    for (const Retention& rule : retentions_) rules.emplace_back(rule.bytes, rule.age_ns);
    lists.log_kib = out.CreateVector(log_kib_);
    lists.retentions = out.CreateVectorOfStructs(rules);
    lists.retention_of = out.CreateVector(retention_of_);
  }
  if (has_room(sizeof(std::uint32_t)) &&
      std::ranges::any_of(base_kib_, [](std::uint32_t kib) { return kib > 0; }))
    lists.base_kib = out.CreateVector(base_kib_);
  if (!knows_pages_) return lists;
  lists.last_terms = out.CreateVector(last_terms_);
  if (!std::ranges::all_of(names_, &std::string_view::empty))
    lists.names = out.CreateVectorOfStrings(names_);
  if (owners_.empty()) return lists;
  const std::size_t used_bytes = out.GetSize() + beside_bytes;
  OwnerRows owned(owners_.size(),
                  kEnvelopeBytesMax - std::min<std::size_t>(used_bytes, kEnvelopeBytesMax));
  for (const auto& [row, owner] : owners_) owned.add(row, owner);
  lists.owners = out.CreateVectorOfStructs(owned.rows());
  lists.owner_texts = out.CreateVectorOfStrings(owned.texts());
  return lists;
}

}  // namespace sluice::serving
