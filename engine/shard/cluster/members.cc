#include "engine/shard/cluster/members.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "engine/group/node_retention.h"
#include "engine/shard/cluster/node_list.h"
#include "engine/shard/cluster/release.h"
#include "engine/shard/common/units.h"
#include "engine/storage/founder_mark.h"

namespace sluice::shard {
namespace {

constexpr std::uint32_t kLooksUntilRemovedAreDialled = 4;
constexpr std::uint64_t kFileRetryNs = 5'000'000'000;
constexpr std::uint64_t kFoundingNsMax = 3'000'000'000;  // until people are told what it waits for

/// Who joined founds nothing: it copies first. Who has a log has taken part, unless it is restored.
bool takes_part_at_start(const ShardOptions& options, bool has_log) {
  const bool is_founder = contains(options.members->founders, options.identity.node);
  return !is_founder || (has_log && options.restored_digest == 0) || options.members->revision > 0;
}

/// True for a change that only adds groups, for example.
bool asks_same_of_groups(const catalogue::Catalogue& a, const catalogue::Catalogue& b) {
  using catalogue::State;
  return a.with(State::kVoter) == b.with(State::kVoter) &&
         a.with(State::kLearner) == b.with(State::kLearner) &&
         a.fsync_revision == b.fsync_revision && a.offsets_group == b.offsets_group &&
         a.trial.empty() && b.trial.empty() && !a.uses_placement();
}

}  // namespace

Members::Members(io::Io& io, ShardOptions& options, bool has_log, const GroupMaker& maker,
                 storage::GroupCommit& commit, group::Groups& groups,
                 replication::PeerDirectories& directories, Reporter& reporter,
                 replication::PeerLink::Events& link_events, Events& events)
    : io_(io),
      options_(options),
      maker_(maker),
      groups_(groups),
      directories_(directories),
      reporter_(reporter),
      events_(events),
      voters_{.self = options.identity.node, .voters = {}, .shards = options.identity.shards},
      founding_(options.identity.node, takes_part_at_start(options, has_log)),
      links_(
          io, options, [this] { return founding_word(); }, commit, directories,
          groups.batch_limit(), link_events),
      changes_(io,
               {.election_ns = options.config.election_timeout_ms * kNsPerMs,
                .recover_alone = options.config.recover_alone},
               groups, [this](NodeId node, auto group) { return answers(node, group); }),
      founding_notice_ns_(io.now_ns() + kFoundingNsMax),
      file_due_(takes_part() && options.members_are_new && is_first_shard()),
      file_(io, options.config.data_dir, [this](std::int32_t result) { on_file(result); }) {
  use(options.members);
}

void Members::start(replication::Admitter& admitter) {
  links_.set_admitter(admitter);
  groups_.whereabouts().is_connected = [this](NodeId node) { return answers(node, std::nullopt); };
  groups_.set_open(takes_part());
  found();
  update_links();
  agree_on_retention();
  if (catalogue_->members.size() > 1) await_news_of_groups();
}

/// A node that was away, or is cut off, may have missed new groups.
void Members::await_news_of_groups() {
  constexpr std::uint64_t kNewsNsMax = 2'000'000'000;
  groups_known_ns_ = io_.now_ns() + kNewsNsMax;
  groups_.set_all_known(false);
}

bool Members::answers(NodeId node, std::optional<GroupId> group) const {
  return links_.any_to(node, [&](const replication::PeerLink& link) {
    return (!group || link.lane().carries(*group)) &&
           link.answers_within(options_.config.election_timeout_ms * kNsPerMs);
  });
}

bool Members::has_moved() const {
  const catalogue::Member* const own = catalogue_->find(voters_.self);
  const std::string& address = options_.config.address;
  return own != nullptr && !address.empty() && own->address != address;
}

bool Members::reaches_as_listed(NodeId node) const {
  if (node == voters_.self) return !has_moved();
  const catalogue::Member* const member = catalogue_->find(node);
  return member != nullptr && links_.any_to(node, [member](const replication::PeerLink& link) {
    return link.up() && link.address() == member->address;
  });
}

bool Members::is_elsewhere(NodeId node) const {
  if (node == voters_.self) return has_moved();
  const catalogue::Member* const member = catalogue_->find(node);
  const AddressMap told = options_.node->addresses.told();
  return member != nullptr && told.contains(node) && told.at(node) != member->address;
}

/// The link of this shard's lowest group counts. On shard 0, it carries the news of groups.
bool Members::majority_answers() const {
  const GroupId lowest(options_.shard.value());
  const auto is_there = [&](NodeId node) { return node == voters_.self || answers(node, lowest); };
  return 2 * std::ranges::count_if(voters_.voters, is_there) > std::ssize(voters_.voters);
}

/// The preferred leader of a group follows from a number of shards. Voters that reach each other
/// find the same one.
void Members::agree_on_shards() {
  voters_.shards = options_.identity.shards;
  for (const auto& link : links_.all()) {
    if (link->lane().shards > voters_.shards && link->up() &&
        contains(voters_.voters, link->peer())) {
      voters_.shards = link->lane().shards;
    }
  }
}

/// A voter of version 0.5.0 is taken to have this node's options.
void Members::agree_on_retention() {
  const Retention own{options_.config.retain_bytes, options_.config.retain_age_ns};
  const Retention agreed = group::retention_of_majority(voters_.voters, [&](NodeId node) {
    if (node == voters_.self) return own;
    const replication::PeerLink* const link = links_.find(node);
    return link != nullptr ? link->retention().value_or(own) : group::kNoLimits;
  });
  groups_.node_retention() = group::laxer_of(own, agreed);
  if (agreed == own) retention_told_ = false;
  if (agreed == own || retention_told_ || !is_first_shard() || !majority_answers()) return;
  retention_told_ = true;
  Notice notice(Notice::Level::kWarning, "retention_differs",
                "this node's --retain-bytes and --retain-age are not those of a majority of the "
                "voters, so the laxer ones apply when it leads: give all nodes the same");
  notice.numbers = {{"bytes", agreed.bytes}, {"age_ns", agreed.age_ns}};
  reporter_.tell_now(std::move(notice));
}

std::uint32_t Members::shards_fewest() const {
  std::uint32_t fewest = options_.identity.shards;
  for (const auto& link : links_.all()) fewest = std::min(fewest, link->lane().shards);
  return fewest;
}

catalogue::GroupLimit Members::group_limit() const {
  catalogue::GroupLimit least{options_.config.groups_max, options_.identity.node};
  for (const auto& link : links_.all()) {
    const std::uint32_t told = link->groups_max();
    if (told != 0 && (least.groups == 0 || told < least.groups) &&
        !catalogue_->was_removed(link->peer()))
      least = {told, link->peer()};
  }
  return least;
}

std::uint32_t Members::replicas_most() const {
  std::size_t most = 0;
  options_.node->placement.for_each([&](const GroupReport& report) {
    most = std::max(most, report.is_placed() ? std::max<std::size_t>(report.wish.size(), 3) : 0);
  });
  return static_cast<std::uint32_t>(most);
}

void Members::tick() {
  links_due_ |= links_.learn_shards();
  const std::uint64_t addresses = options_.node->addresses.revision();
  links_due_ |= std::exchange(addresses_known_, addresses) != addresses;
  agree_on_shards();
  agree_on_retention();
  found();
  count_configured();
  trim_catalogues();
  changes_.wake_waiting();
  if (io_.now_ns() >= next_search_ns_) look_for_reports();
  if (!majority_answers()) await_news_of_groups();
  const bool has_groups = options_.config.groups >= catalogue_->groups;
  if (groups_known_ns_ != 0 && io_.now_ns() >= groups_known_ns_ && has_groups) {
    groups_known_ns_ = 0;
    groups_.set_all_known(true);
  }
  watch_room();
}

bool Members::misses_group() {
  const GroupId next = groups_.next_id();
  return next.value() < options_.config.groups && !groups_.is_deleted(next);
}

/// This node may hear of a deletion after the creation that took its place, so it leaves a margin.
bool Members::has_room_for_group() {
  const std::int64_t own = std::ssize(groups_.all()), limit = options_.config.groups_max;
  if (own != groups_counted_)
    options_.node->groups_held += own - std::exchange(groups_counted_, own);
  return limit == 0 || own == 0 || options_.node->groups_held < limit + limit / 8;
}

/// The cluster may have created the groups before this node came, or while it had more memory.
void Members::watch_room() {
  const bool lacks = !has_room_for_group() && misses_group();
  if (lacks && groups_known_ns_ != 0) return;  // some of them may be deleted
  links_due_ |= !lacks && misses_group();      // another shard has made room
  if (std::exchange(lacks_room_, lacks) || !lacks) return;
  reporter_.tell_now({Notice::Level::kError, "too_many_groups",
                      "has no copy of group " + std::to_string(groups_.next_id().value()) +
                          ", since it has room for " + std::to_string(options_.config.groups_max) +
                          " groups: give it more memory, or a larger --groups-max"});
}

void Members::do_due_work() {
  if (file_due_) write_file();
  const bool some_leave = links_.sweep();
  if (links_due_ || some_leave) update_links();
}

void Members::stop() {
  stopping_ = true;
  links_.stop();
}

bool Members::has_wanted_members(const group::Group& group) const {
  const auto& [index, now] = group.raft.configuration();
  // The catalogue can forget its ranges only when all groups before them name their members.
  if (index == Index{} && 2 * catalogue_->ranges.size() >= catalogue::kRangesMax &&
      catalogue_->uses_placement())
    return false;
  return !now.joint() && !now.wish && std::ranges::is_permutation(now.voters, voters_.voters) &&
         std::ranges::is_permutation(now.learners, learners_);
}

serving::MembersStanding Members::standing_of(const group::Group& group) const {
  // It does not look at each catalogue, and may have no leader that could.
  if (group.tier != group::Tier::kInUse && group.raft.at_rest() && has_wanted_members(group))
    return {.settled = true};
  const MemberChanges::Standing& standing = changes_.standing_of(group);
  return {.settled = standing.revision >= catalogue_->revision, .waits_for = standing.waits_for};
}

std::vector<serving::PeerView> Members::peers() const {
  std::vector<serving::PeerView> peers;
  for (const auto& link : links_.all()) {
    const NodeId node = link->peer();
    if (link->is_first()) peers.push_back({node, links_.is_up(node), links_.refusal(node)});
  }
  return peers;
}

void Members::count_configured() {
  const auto has_one = [this](GroupId id) {
    if (groups_.whereabouts().report_of(id).is_heard()) return true;
    const group::Group* const group = groups_.find(id);
    if (group == nullptr) return groups_.is_deleted(id);
    const Index at = group->raft.committed_configuration().index;
    return at != Index{} && at <= group->raft.commit_index();
  };
  while (unconfigured_.value() < groups_.made_below() && has_one(unconfigured_)) {
    unconfigured_ = GroupId(unconfigured_.value() + options_.identity.shards);
    unconfigured_ =
        std::min(groups_.deleted().next_kept(unconfigured_), GroupId(groups_.made_below()));
  }
  options_.node->configured_below[options_.shard.value()] = unconfigured_.value();
}

std::vector<GroupId> Members::deleted_with_names() const {
  std::vector<GroupId> deleted;
  for (const auto& [group, name] : catalogue_->names) {
    if (options_.node->deleted.has(group)) deleted.push_back(group);
  }
  return deleted;
}

/// The start of a log keeps the newest catalogue. Entries of clients stay until they are trimmed.
void Members::trim_catalogues() {
  constexpr std::uint64_t kEntriesMax = 1024, kBytesMax = 1u << 20;
  group::Group* const group = is_first_shard() && !stopping_ ? groups_.find(GroupId(0)) : nullptr;
  if (group == nullptr || group->raft.role() != raft::Role::kLeader || group->state != nullptr)
    return;
  const Index first = group->first_index(), end = group->raft.commit_index().next();
  if (end <= group->raft.log().last_index()) return;  // the rest may be of a client
  if (end <= first || (end - first < kEntriesMax && group->size_bytes() < kBytesMax) ||
      !group->pending_trims.empty() || group->trim_due != Index{} ||
      group->data_ends.committed(group->index, end.prev()).last_index >= first)
    return;
  (void)groups_.propose_trim(*group, end);
}

void Members::let_groups_go() {
  links_.let_groups_go();
  changes_.let_groups_go();
  links_due_ = true;
}

std::vector<std::uint32_t> Members::groups_forgotten() const {
  return {options_.node->forgotten.begin(), options_.node->forgotten.end()};
}

std::uint32_t Members::groups_configured() const {
  std::uint32_t lowest = ~std::uint32_t{0};
  for (const auto& each : options_.node->configured_below) lowest = std::min(lowest, each.load());
  return lowest;
}

std::vector<std::uint8_t> Members::settled_groups() const {
  const std::uint32_t shards = options_.identity.shards;
  const std::uint32_t bits = std::min(groups_.made_below() / shards, Release::kLastBit + 1);
  std::vector<std::uint8_t> settled(bits / 8, 0xFF);
  if (bits % 8 != 0) settled.push_back(static_cast<std::uint8_t>((1u << (bits % 8)) - 1));
  const auto clear = [&](GroupId id) {
    const std::uint32_t bit = Release::bit_of(id, shards);
    if (bit < bits) settled[bit / 8] &= static_cast<std::uint8_t>(~(1u << (bit % 8)));
  };
  // No node leads all groups of the last bit. So what a follower or a report says counts there.
  const auto is_known_settled = [&](GroupId id, const group::Group* group) {
    if (Release::bit_of(id, shards) < Release::kLastBit) return false;
    const GroupReport& report = groups_.whereabouts().report_of(id);
    if (report.is_heard())
      return report.outgoing.empty() && report.revision >= catalogue_->fence_revision;
    return group != nullptr && has_wanted_members(*group) &&
           group->raft.configuration().index <= group->raft.commit_index();
  };
  for (const auto& group : groups_.all()) {
    const bool speaks = group->raft.role() == raft::Role::kLeader || group->raft.is_dormant();
    if (!(speaks && standing_of(*group).settled) && !is_known_settled(group->id, group.get()))
      clear(group->id);
  }
  for (const auto& [id, copy] : groups_.whereabouts().copies) {
    if (groups_.is_elsewhere(id) && !is_known_settled(id, nullptr)) clear(id);
  }
  if (groups_.made_below() < catalogue_->groups) clear(GroupId(kGroupNumbersMax));
  return settled;
}

// --- the beginning of a cluster ------------------------------------------------------------------

/// Founders must also have restored the same logs, or none.
std::uint64_t Members::founders_checksum(bool founded) const {
  const storage::DirectoryIdentity& own = options_.identity;
  const std::uint64_t sum = directories_.checksum_of(catalogue_->founders, own.node, own.directory);
  return sum == 0 || founded ? sum : sum ^ options_.restored_digest;
}

catalogue::Catalogue Members::with_founding(catalogue::Catalogue members) const {
  if (members.founding == 0) members.founding = options_.node->admission.identity();
  if (members.founding == 0 && founding_.takes_part()) members.founding = founders_checksum(true);
  return members;
}

replication::FoundingWord Members::founding_word() const {
  return {.directories = founders_checksum(founding_.takes_part()), .takes_part = takes_part()};
}

/// A node that joined may have met a founder only after that one lost its disk.
std::uint64_t Members::identity() const {
  if (!founding_.takes_part()) return 0;
  if (catalogue_->founding != 0) return catalogue_->founding;
  return contains(catalogue_->founders, voters_.self) ? founders_checksum(true) : 0;
}

void Members::leave() {
  if (std::exchange(left_, true)) return;
  groups_.set_open(false);
  // A leader that was paused during its removal has not noticed it, and clients wait for it.
  for (const auto& group : groups_.all()) {
    group->raft.retire();
    groups_.mark_dirty_unless_idle(*group);
  }
  events_.on_members();  // its clients have to find the other nodes
}

/// A founder knows the directories, or takes part, if all its shards with groups of this one do.
void Members::hear_founder(NodeId node) {
  using replication::PeerLink;
  const auto takes_part = [](const PeerLink& link) { return link.heard().takes_part; };
  const auto agrees = [&](const PeerLink& link) {
    return link.up() && link.heard().directories == founders_checksum(takes_part(link));
  };
  if (!links_.all_to(node, agrees)) return;
  const PeerLink& first = *links_.find(node);
  auto word = first.heard();
  word.takes_part = links_.all_to(node, takes_part);
  founding_.hear(node, founders_checksum(takes_part(first)), word);
}

void Members::found() {
  if (founding_.takes_part()) return;
  const std::uint64_t own = founding_word().directories;
  for (const NodeId node : catalogue_->founders) hear_founder(node);
  if (!founding_.begin_if_all_know(own, catalogue_->founders)) return ask_founders_again();
  file_due_ = options_.members_are_new && is_first_shard();
  groups_.set_open(true);
  events_.on_founded();
  // Elections begin when the last node has come, which would win most of them.
  for (const auto& group : groups_.all()) {
    if (group::preferred_node(group->id, voters_) == voters_.self) group->raft.campaign_first();
  }
}

void Members::ask_founders_again() {
  const std::vector<NodeId> missing = founding_.missing(catalogue_->founders);
  // They say it in a hello only. Those who know the directories are asked too: they may have begun
  // since, with a founder that is gone now.
  constexpr std::uint64_t kHelloPauseNs = 100'000'000;
  if (io_.now_ns() >= next_hello_ns_) {
    next_hello_ns_ = io_.now_ns() + kHelloPauseNs;
    for (const NodeId node : catalogue_->founders) {
      if (!links_.is_up(node)) continue;
      for (const auto& link : links_.all()) {
        if (link->peer() == node) link->dial_anew();
      }
    }
  }
  if (io_.now_ns() < founding_notice_ns_) return;
  founding_notice_ns_ = ~std::uint64_t{0};
  std::string names;
  for (const NodeId node : missing) {
    names += (names.empty() ? "node " : ", node ") + std::to_string(node.value());
  }
  // The other shards wait for the same nodes.
  reporter_.tell_now(
      {is_first_shard() ? Notice::Level::kWarning : Notice::Level::kDebug, "founding",
       "waits for " + names + ": a new cluster begins when all nodes of the --peer list have met" +
           (options_.restored_digest != 0 ? ", and were restored with the same digest" : "")});
}

// --- a newer catalogue ---------------------------------------------------------------------------

void Members::use(std::shared_ptr<const catalogue::Catalogue> catalogue) {
  catalogue_ = std::move(catalogue);
  voters_.voters = catalogue_->with(catalogue::State::kVoter);
  learners_ = catalogue_->with(catalogue::State::kLearner);
  links_due_ = true;
}

void Members::adopt(std::shared_ptr<const catalogue::Catalogue> catalogue) {
  if (catalogue->revision <= catalogue_->revision) return;
  const bool concerns_idle = !asks_same_of_groups(*catalogue, *catalogue_);
  use(std::move(catalogue));
  // A client hears of its new groups before this node has stored their number and made them.
  groups_.expect(catalogue_->groups);
  founding_.take_part();  // the cluster was founded long ago
  groups_.set_open(takes_part());
  // For settle().
  if (concerns_idle) {
    groups_.wake_all();
  } else {
    groups_.activity().for_each_active([this](group::Group& group) { groups_.note_awake(group); });
  }
  events_.on_members();
  if (is_first_shard()) report();
}

void Members::hear_news(const Mailbox::News& news) {
  options_.config.groups = std::max(options_.config.groups, news.groups);
  links_due_ = true;
  adopt(news.members);
}

bool Members::hear(const wire::PeerMessages& messages) {
  if (messages.catalogue() == nullptr) return true;
  groups_known_ns_ = io_.now_ns();
  const std::span bytes(messages.catalogue()->data(), messages.catalogue()->size());
  auto catalogue = catalogue::decode(std::as_bytes(bytes));
  if (!catalogue) return false;
  if (catalogue->revision <= catalogue_->revision) return true;
  spread(std::make_shared<const catalogue::Catalogue>(std::move(*catalogue)));
  return true;
}

void Members::follow(group::Group& group) {
  const auto newest = groups_.settle_catalogues(group);
  if (newest != nullptr && newest->revision > catalogue_->revision) spread(newest);
}

/// To this shard, to the others, and to the disk.
void Members::spread(std::shared_ptr<const catalogue::Catalogue> catalogue) {
  adopt(std::move(catalogue));
  file_due_ = true;
  if (options_.on_members) options_.on_members({catalogue_, options_.config.groups});
}

void Members::report() {
  if (catalogue_->was_removed(voters_.self)) {
    return reporter_.tell_now(
        {Notice::Level::kWarning, "removed",
         "this node was removed from the cluster: keep it running. Groups may still need its data; "
         "it says when it may stop"});
  }
  const std::uint32_t groups = options_.config.groups;
  Notice notice(Notice::Level::kInfo, "members",
                "the cluster has the voters " + list(voters_.voters) + ", the learners " +
                    list(catalogue_->with(catalogue::State::kLearner)) + " and " +
                    std::to_string(groups) + " groups");
  notice.numbers = {{"revision", catalogue_->revision}, {"groups", groups}};
  reporter_.tell_now(std::move(notice));
}

void Members::write_file() {
  if (file_.busy() || stopping_ || io_.now_ns() < next_file_ns_) return;
  file_due_ = false;
  groups_written_ = std::max(options_.config.groups, catalogue_->groups);
  file_.write(groups_written_, catalogue::encode(*catalogue_));
}

void Members::on_file(std::int32_t result) {
  if (result >= 0) {
    storage::kUnfounded.remove(io_, options_.config.data_dir);
    // New groups begin now: a restart that did not know them could not read what they wrote.
    if (std::exchange(options_.config.groups, groups_written_) == groups_written_) return;
    links_due_ = true;
    if (options_.on_members) options_.on_members({catalogue_, groups_written_});
    return;
  }
  file_due_ = true;
  next_file_ns_ = io_.now_ns() + kFileRetryNs;
}

// --- groups and links ----------------------------------------------------------------------------

/// Those that the catalogue has and this shard does not.
void Members::add_new_groups() {
  groups_.expect(std::max(options_.config.groups, catalogue_->groups));
  while (may_add_group()) {
    if (maker_.add_next(groups_, *catalogue_) == nullptr) continue;
    group::Group& group = *groups_.all().back();
    if (group.tier == group::Tier::kIdle) continue;  // the cursor tells it of the links
    for (const auto& link : links_.all()) {
      if (link->up() && link->lane().carries(group.id)) group.raft.on_link_up(link->peer());
    }
    groups_.mark_dirty(group);
  }
}

/// True if some group may be placed on nodes of which this one knows nothing.
bool Members::lacks_reports() const {
  if (catalogue_->fence_revision == 0) return false;
  const auto is_behind = [this](const auto& each) {
    return each.second.revision < catalogue_->fence_revision;
  };
  const auto is_blank = [this](const auto& group) {
    return group->index.last_index() == Index{} &&
           !group->raft.configuration().configuration.has_voter(voters_.self) &&
           !groups_.whereabouts().reports.contains(group->id);
  };
  return std::ranges::any_of(groups_.whereabouts().reports, is_behind) ||
         (catalogue_->uses_placement() && std::ranges::any_of(groups_.all(), is_blank));
}

/// Most reports are only late, and most removed nodes are gone.
void Members::look_for_reports() {
  next_search_ns_ =
      io_.now_ns() + groups_.pause_of_scan_ns(options_.config.election_timeout_ms * kNsPerMs);
  const std::uint32_t before = looks_without_reports_;
  looks_without_reports_ = lacks_reports() ? std::min(before + 1, kLooksUntilRemovedAreDialled) : 0;
  links_due_ |= looks_without_reports_ != before;
}

/// Everybody in the catalogue, and who still takes part in a group of this shard.
std::vector<NodeId> Members::nodes_needed() const {
  std::vector<NodeId> needed;
  const auto add = [&](NodeId node) {
    const auto at = std::ranges::lower_bound(needed, node);
    if (node != voters_.self && (at == needed.end() || *at != node)) needed.insert(at, node);
  };
  for (const catalogue::Member& member : catalogue_->members) {
    if (member.state != catalogue::State::kRemoved) add(member.node);
  }
  groups_.activity().for_each_member(add);
  // A removed node may lead a placed group until it has moved, and its reports make the new copies.
  for (const auto& [id, report] : groups_.whereabouts().reports) {
    for (const auto* nodes : {&report.voters, &report.outgoing}) std::ranges::for_each(*nodes, add);
  }
  if (looks_without_reports_ == kLooksUntilRemovedAreDialled)
    std::ranges::for_each(catalogue_->with(catalogue::State::kRemoved), add);
  std::erase_if(needed, [this](NodeId node) { return lost_.has(node); });
  // A shard has links to at most 64 nodes.
  std::ranges::stable_partition(needed,
                                [this](NodeId node) { return !catalogue_->was_removed(node); });
  return needed;
}

bool Members::refuse(std::span<const NodeId> nodes) {
  lost_.add(nodes);
  links_due_ = true;
  if (is_first_shard() && !lost_.store()) return false;
  return std::ranges::none_of(nodes, [this](NodeId node) { return links_.find(node) != nullptr; });
}

void Members::update_links() {
  if (!std::exchange(links_due_, false) || stopping_) return;
  add_new_groups();
  const std::vector<NodeId> needed = nodes_needed();
  links_.keep(needed, [&](const replication::PeerLink& link) {
    if (!contains(needed, link.peer())) events_.on_left(link.peer());
    for (const auto& group : groups_.all()) group->links_wanted &= ~link.bit();
  });
  const std::size_t extra_before = links_.extra_count();
  for (const NodeId node : needed) links_due_ |= !links_.dial(node, *catalogue_);
  if (links_.extra_count() > extra_before) report_many_links();
}

/// The start does not know the threads of other nodes, and keeps descriptors for one link to each.
/// Further links take the places of clients (HelloRules). All shards have the same number of links.
void Members::report_many_links() {
  const std::size_t connections = 2 * links_.all().size();
  const std::uint32_t places = options_.config.connections_max;
  if (!is_first_shard() || connections <= places / 2) return;
  Notice notice(Notice::Level::kWarning, "many_links",
                "each thread takes " + std::to_string(places) + " connections, and needs " +
                    std::to_string(connections) +
                    " for nodes with other numbers of threads: raise --connections-max, or the "
                    "limit of open files");
  notice.numbers = {{"connections", places}, {"for_nodes", connections}};
  reporter_.tell_now(std::move(notice));
}

void Members::on_configuration(group::Group& group) {
  links_due_ = true;
  for (const NodeId node : group.raft.outbox().new_members) {
    for (const auto& link : links_.all()) {
      if (link->up() && link->leads_to(node, group.id)) group.raft.on_link_up(node);
    }
  }
}

}  // namespace sluice::shard
