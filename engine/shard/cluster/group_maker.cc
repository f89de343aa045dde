#include "engine/shard/cluster/group_maker.h"

#include <algorithm>
#include <utility>

#include "engine/shard/cluster/node_list.h"

namespace sluice::shard {

group::Group* GroupMaker::add_next(group::Groups& groups, const catalogue::Catalogue& members,
                                   group::RecoveredGroup* recovered) const {
  const GroupId id = groups.next_id();
  group::Whereabouts& known = groups.whereabouts();
  GroupReport unheard{.group = id};
  if (members.starts_placed(id)) {
    unheard.voters = unheard.wish = members.first_voters(id);
    // The catalogue forgets its ranges.
    if (recovered == nullptr && !contains(unheard.voters, options_.identity.node))
      known.copies.try_emplace(id, placement::Copy{.is_held = false});
  }
  const auto line = known.copies.find(id);
  const placement::Copy* const copy = line != known.copies.end() ? &line->second : nullptr;
  group::Group* group = nullptr;
  if (copy != nullptr && !copy->is_held) {
    groups.skip();
  } else {
    groups.add(recovered != nullptr ? make(id, members, std::move(*recovered), copy)
                                    : make(id, members, copy));
    group = groups.all().back().get();
    const raft::Configuration& now = group->raft.configuration().configuration;
    // A node that has joined does not know which groups were placed later. It drops those soon.
    group->is_hidden |= id != GroupId(0) && group->index.last_index() == Index{} &&
                        !now.has_voter(options_.identity.node) && members.uses_placement();
    if (!now.is_placed() && !group->raft.is_below_floor()) return group;
    if (!group->is_hidden)
      std::tie(unheard.voters, unheard.wish) = std::tie(now.voters, now.wish->voters);
    std::ranges::sort(unheard.voters);
  }
  if (known.reports.try_emplace(id, unheard).second) options_.node->placement.put(unheard);
  return group;
}

raft::Options GroupMaker::raft_options(GroupId group, const catalogue::Catalogue& members,
                                       const placement::Copy* copy) const {
  const Config& config = options_.config;
  raft::Options raft;
  raft.self = options_.identity.node;
  raft.voters = config.recover_alone ? std::vector{raft.self} : members.first_voters(group);
  raft.election_timeout_ticks_min = election_ticks(config);
  raft.heartbeat_ticks =
      std::clamp(config.heartbeat_ms / config.tick_ms, 1u, raft.election_timeout_ticks_min / 2 - 1);
  raft.inflight_bytes_max = config.inflight_bytes_max;
  raft.uncommitted_bytes_max = config.uncommitted_bytes_max;
  raft.random_seed = io_.random() ^ group.value();
  raft.lost_power = mark_.unproven() && !config.accept_data_loss && !config.recover_alone;
  raft.unproven = abstains_;
  raft.lost = abstains_ && !config.accept_data_loss;
  if (config.recover_alone) return raft;
  raft.demand.by_operator = std::ranges::binary_search(options_.restored_always, group);
  if (copy != nullptr) {
    raft.voters = {catalogue::kNobody};
    // After an accepted loss, no log may reach the floor any more.
    if (!abstains_ || !config.accept_data_loss) raft.floor = {copy->stamp.term, copy->stamp.index};
  } else if (members.starts_placed(group)) {
    raft.wish = raft::Wish{raft.voters};
  }
  return raft;
}

std::unique_ptr<group::Group> GroupMaker::make(GroupId id, const catalogue::Catalogue& members,
                                               const placement::Copy* copy) const {
  auto group = std::make_unique<group::Group>(
      id, raft_options(id, members, copy), copy != nullptr ? copy->hard_state : raft::HardState{},
      raft::LogView{}, segments::GroupIndex{}, group::ProducerTable(producers_max(options_)));
  group->is_hidden = group->raft.is_below_floor();
  if (doubt_) group->raft.doubt(*doubt_ || group->raft.abstains());
  return group;
}

std::unique_ptr<group::Group> GroupMaker::make(GroupId id, const catalogue::Catalogue& members,
                                               group::RecoveredGroup recovered,
                                               const placement::Copy* copy) const {
  if (copy != nullptr)
    recovered.hard_state = placement::later_of(recovered.hard_state, copy->hard_state);
  auto log = recovered.log_view();
  raft::Options options = raft_options(id, members, copy);
  if (options_.config.recover_alone) {
    options.configurations = {
        {recovered.index.start().prev_index, {.voters = {options_.identity.node}}}};
    // Only the reports of a group with a wish give later members their copies.
    if (!recovered.configurations.empty() && members.uses_placement())
      options.configurations[0].configuration.wish =
          recovered.configurations.back().configuration.wish;
    if (!recovered.configurations.empty())
      options.configurations[0].configuration.demand =
          recovered.configurations.back().configuration.demand;
  } else {
    options.configurations = std::move(recovered.configurations);
  }
  auto group =
      std::make_unique<group::Group>(id, std::move(options), recovered.hard_state, std::move(log),
                                     std::move(recovered.index), std::move(recovered.producers));
  group->catalogues = std::move(recovered.catalogues);
  group->hard_state_at = recovered.hard_state_at;
  group->trim_at = recovered.trim_at;
  group->oldest_cut = recovered.oldest_cut;
  group->producers_settled = recovered.producers_settled;
  group->data_ends = recovered.data_ends;
  group->counts = std::move(recovered.counts);
  group->producers_at = recovered.producers_at;
  group->producers_checksum = recovered.producers_checksum;
  group->pending_trims = std::move(recovered.pending_trims);
  group->deleted = recovered.deleted;
  group->is_hidden = group->raft.is_below_floor();
  group->config = std::move(recovered.config);
  if (recovered.has_state) group::state_of(*group).marked = true;
  group::reset_compaction(*group, recovered.compacted_from);
  group::note_version(*group, Index{}, recovered.machine_version);
  return group;
}

}  // namespace sluice::shard
