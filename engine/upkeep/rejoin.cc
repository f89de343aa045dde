#include "engine/upkeep/rejoin.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "engine/storage/lost_end.h"
#include "wire/placement.h"
#include "wire/repair.h"

namespace sluice::upkeep {
namespace {

constexpr std::uint64_t kTermsPauseNs = 200 * kMillisecondNs;
constexpr std::uint64_t kFirstReminderNs = 5 * kSecondNs, kReminderPauseNs = 60 * kSecondNs;
constexpr const char* kWithoutStrictStart =
    ". If that node is lost, and this directory is no old copy, start this node once without "
    "--strict-start";

/// A group that goes on alone has its new voters only in memory at first. Until its log has them,
/// only the mark keeps a start from voting among the old ones.
bool has_committed_members(const raft::Raft& raft, const catalogue::Catalogue& members) {
  const raft::ConfigurationAt& newest = raft.configuration();
  return newest.configuration.revision >= members.revision && newest.index <= raft.commit_index();
}

/// Returns the groups of the shard with the numbers from `from` up to before `end`.
auto groups_between(const group::Groups& groups, std::uint64_t from, std::uint64_t end) {
  const auto number_of = [](const auto& group) { return std::uint64_t{group->id.value()}; };
  const auto all = groups.all();
  return std::ranges::subrange(std::ranges::lower_bound(all, from, {}, number_of),
                               std::ranges::lower_bound(all, end, {}, number_of));
}

}  // namespace

Rejoin::Rejoin(Context& context, FileQueue& files, bool lost, std::vector<std::string> cut_files,
               bool keeps_files)
    : context_(context),
      files_(files),
      phase_(lost ? Phase::kAsking : Phase::kDone),
      has_mark_(lost),
      is_lost_(lost),
      cut_files_(std::move(cut_files)),
      keeps_files_(keeps_files),
      number_(lost ? context.io.random() : 0),
      next_reminder_ns_(context.io.now_ns() + kFirstReminderNs) {
  const bool asks_nobody = context.config.accept_data_loss || context.config.recover_alone;
  if (lost && asks_nobody) phase_ = Phase::kFollowing;
}

void Rejoin::begin(bool is_lost) {
  is_lost_ = is_lost;
  phase_ = context_.config.accept_data_loss ? Phase::kFollowing : Phase::kAsking;
  number_ = context_.io.random();
  parts_.clear();
  pagings_.clear();
  surveys_.clear();
  blocked_.clear();
  doubts_copies_ = true;
  answers_.clear();
  old_terms_.clear();
  next_reminder_ns_ = context_.io.now_ns() + kFirstReminderNs;
}

void Rejoin::tick() {
  if (phase_ == Phase::kAsking) ask();
  if (phase_ != Phase::kFollowing || context_.io.now_ns() < next_look_ns_) return;
  next_look_ns_ = context_.io.now_ns() + context_.groups.pause_of_scan_ns(0);
  follow();
}

std::optional<TermBounds> Rejoin::bounds_of(GroupId group) const {
  if (phase_ == Phase::kAsking || blocked_.contains(group)) return std::nullopt;
  const auto bound = bounds_.find(group);
  const auto survey = surveys_.find(group);
  const Term term = bound != bounds_.end() ? bound->second : Term{};
  if (survey == surveys_.end()) return TermBounds{term};
  return TermBounds{term, survey->second.report_term_min(), survey->second.voter_at(context_.self)};
}

/// By group.
std::vector<CopyState> Rejoin::own_copies(GroupId from, std::uint64_t end) const {
  const group::Whereabouts& known = context_.groups.whereabouts();
  std::set<GroupId> ids;
  for (auto id = blocked_.lower_bound(from); id != blocked_.end() && id->value() < end; ++id)
    ids.insert(*id);
  for (auto copy = known.copies.lower_bound(from);
       copy != known.copies.end() && copy->first.value() < end; ++copy)
    ids.insert(copy->first);
  for (const auto& group : groups_between(context_.groups, from.value(), end)) {
    if (group->raft.configuration().configuration.wish) ids.insert(group->id);
  }
  std::vector<CopyState> copies;
  for (const GroupId id : ids) {
    if (context_.groups.is_deleted(id)) continue;
    CopyState& copy = copies.emplace_back(known.state_of(id, context_.groups.find(id)));
    const auto bounds = bounds_of(id);
    copy.is_lost = is_lost_ && !bounds;
    if (bounds) copy.term = std::max(copy.term, bounds->term);
  }
  return copies;
}

/// Returns the next group that an answer can name, or kNoEnd.
std::uint64_t Rejoin::first_from(std::uint64_t number) const {
  if (number >= kNoEnd) return kNoEnd;
  const GroupId id(static_cast<std::uint32_t>(number));
  const auto held = groups_between(context_.groups, number, kNoEnd);
  std::uint64_t first = held.empty() ? kNoEnd : held.front()->id.value();
  const placement::Copies& copies = context_.groups.whereabouts().copies;
  if (const auto copy = copies.lower_bound(id); copy != copies.end())
    first = std::min<std::uint64_t>(first, copy->first.value());
  if (const auto blocked = blocked_.lower_bound(id); blocked != blocked_.end())
    first = std::min<std::uint64_t>(first, blocked->value());
  return first;
}

void Rejoin::on_question(NodeId from, const Message& question) {
  constexpr std::uint64_t kPageNumbers = 4096;  // of this shard
  const std::uint64_t begin = question.from_group.value();
  const std::uint64_t end = question.in_pages ? begin + kPageNumbers * context_.shards : kNoEnd;
  const std::uint64_t next = first_from(end);
  const std::vector<CopyState> placed = own_copies(question.from_group, end);
  std::vector<std::uint8_t> copies;
  for (const CopyState& copy : placed) {
    if (question.lane.carries(copy.group)) append_record(copies, copy);
  }
  std::vector<wire::RepairItem> items;
  for (const auto& group : groups_between(context_.groups, begin, end)) {
    if (!question.lane.carries(group->id)) continue;
    if (std::ranges::binary_search(placed, group->id, {}, &CopyState::group)) continue;
    items.emplace_back(group->raft.term().value(), 0, group->id.value(), wire::Finding::Found, 0,
                       0);
  }
  context_.send(from,
                {.number = question.number,
                 .topic = wire::RepairTopic::Terms,
                 .is_answer = true,
                 .items = items,
                 .terms_lost = phase_ == Phase::kAsking && is_lost_,
                 .members_revision = context_.members().revision,
                 .lane = question.lane,
                 .copies = copies,
                 .from_group = question.from_group,
                 .next_group = GroupId(next == kNoEnd ? 0 : static_cast<std::uint32_t>(next))});
}

void Rejoin::on_answer(NodeId from, const Message& answer, std::vector<NodeId> nodes) {
  if ((phase_ != Phase::kAsking && blocked_.empty()) || answer.number != number_) return;
  const auto copies = decode_records<CopyState>(answer.copies);
  Paging& paging = pagings_[{from, answer.lane}];
  if (!copies || answer.from_group != paging.next) return;
  for (const CopyState& copy : *copies) {
    surveys_[copy.group].hear(from, copy);
    bounds_[copy.group] = std::max(bounds_[copy.group], copy.term);
  }
  for (const wire::RepairItem& item : answer.items) {
    if (item.group() >= kGroupNumbersMax) continue;
    Term& bound = bounds_[GroupId(item.group())];
    bound = std::max(bound, Term(item.index()));
  }
  paging = {answer.next_group, paging.terms_lost || answer.terms_lost};
  if (answer.next_group != GroupId(0)) return ask_for_page(from, answer.lane);
  parts_[{from, answer.lane}] = {std::exchange(paging.terms_lost, false), answer.members_revision,
                                 std::move(nodes)};
  Answer whole;
  for (const auto lane :
       replication::lanes_of(context_.shard, context_.shards, answer.lane.shards)) {
    const auto part = parts_.find({from, lane});
    if (part == parts_.end()) return;
    whole.terms_lost |= part->second.terms_lost;
    whole.members_revision = std::max(whole.members_revision, part->second.members_revision);
    if (part->second.terms_lost) continue;  // its members are those of an earlier time
    whole.nodes.insert(whole.nodes.end(), part->second.nodes.begin(), part->second.nodes.end());
  }
  answers_[from] = std::move(whole);
}

void Rejoin::ask() {
  const std::string awaited = what_is_awaited();
  if (awaited.empty()) {
    for (const CopyState& copy : own_copies()) surveys_[copy.group].hear(context_.self, copy);
    for (const auto& [id, survey] : surveys_) blocked_.insert(id);
    phase_ = Phase::kFollowing;
    return;
  }
  remind(awaited);
  send_questions();
}

/// A node that had lost its terms may have got them since.
void Rejoin::review_blocked() {
  std::vector<NodeId> lost;
  if (is_lost_) lost.push_back(context_.self);
  for (const auto& [node, answer] : answers_) {
    if (answer.terms_lost) lost.push_back(node);
  }
  std::erase_if(blocked_, [&](GroupId id) {
    return context_.groups.is_deleted(id) || !surveys_.at(id).is_blocked(lost);
  });
  if (!blocked_.empty()) send_questions();
}

/// An old file may lack a copy whose entries this node has acknowledged. That copy has to be made
/// while new groups still abstain.
bool Rejoin::knows_its_copies() const {
  const auto is_known = [this](const auto& each) {
    const auto& [id, survey] = each;
    return context_.groups.is_deleted(id) || context_.groups.find(id) != nullptr ||
           (!blocked_.contains(id) &&
            context_.groups.whereabouts().report_of(id).stamp.term >= survey.report_term_min());
  };
  return !doubts_copies_ ||
         (context_.copies_are_settled() && std::ranges::all_of(surveys_, is_known));
}

void Rejoin::send_questions() {
  if (context_.io.now_ns() < next_ask_ns_) return;
  next_ask_ns_ = context_.io.now_ns() + (blocked_.empty() ? 1 : 5) * kTermsPauseNs;
  for (const auto& link : context_.links()) {
    const auto known = answers_.find(link->peer());
    const bool is_final = known != answers_.end() && !known->second.terms_lost &&
                          unheard_among(known->second.nodes) == kNoNode;
    if (is_final && blocked_.empty()) continue;
    ask_for_page(link->peer(), link->lane());
  }
}

void Rejoin::ask_for_page(NodeId node, replication::Lane lane) {
  context_.send(node, {.number = number_,
                       .topic = wire::RepairTopic::Terms,
                       .lane = lane,
                       .in_pages = true,
                       .from_group = pagings_[{node, lane}].next});
}

NodeId Rejoin::unheard_among(const std::vector<NodeId>& nodes) const {
  const auto unheard = std::ranges::find_if(
      nodes, [this](NodeId node) { return node != context_.self && !answers_.contains(node); });
  return unheard != nodes.end() ? *unheard : kNoNode;
}

/// Empty: the bounds are complete.
std::string Rejoin::what_is_awaited() const {
  const catalogue::Catalogue& members = context_.members();
  const auto name = [](NodeId node) { return "node " + std::to_string(node.value()); };
  std::size_t voters = 0, lost_voters = 0;
  for (const catalogue::Member& member : members.members) {
    if (member.state == catalogue::State::kRemoved) continue;
    const auto answer = answers_.find(member.node);
    const bool is_self = member.node == context_.self;
    if (!is_self && answer == answers_.end()) {
      return "it needs the terms of " + name(member.node) + ": start that node, or replace it" +
             (is_lost_ ? "" : kWithoutStrictStart);
    }
    if (!is_self && answer->second.members_revision > members.revision) {
      return name(member.node) + " knows of newer members";
    }
    if (member.state != catalogue::State::kVoter) continue;
    ++voters;
    lost_voters += is_self ? is_lost_ : answer->second.terms_lost;
  }
  // A removed node can still vote in a group. What this node knows of that is from before the cut.
  for (const auto& [node, answer] : answers_) {
    const NodeId unheard = unheard_among(answer.nodes);
    if (unheard == kNoNode) continue;
    return name(unheard) + " still takes part in groups of " + name(node) +
           (is_lost_ ? ". If it is lost, and this node was to take its place, replace this node too"
                     : kWithoutStrictStart);
  }
  if (2 * lost_voters <= voters) return {};
  return "a majority of the voters has lost the end of its logs, so committed entries may be gone. "
         "To go on with what is left, start them with --accept-data-loss";
}

void Rejoin::follow() {
  if (!blocked_.empty()) review_blocked();
  bool is_whole = context_.has_all_groups();
  for (const auto& group : context_.groups.all()) {
    raft::Raft& raft = group->raft;
    if (raft.awaits_term_bound() && !blocked_.contains(group->id)) {
      const auto bound = bounds_.find(group->id);
      raft.on_term_bound(bound != bounds_.end() ? bound->second : Term{});
      context_.groups.mark_dirty_unless_idle(*group);
    }
    if (!raft.awaits_term_bound()) old_terms_.try_emplace(group->id, raft.term());
    is_whole &= !raft.unproven() && raft.durable_hard_state() == raft.hard_state();
    if (context_.config.recover_alone) is_whole &= has_committed_members(raft, context_.members());
  }
  if (is_whole && knows_its_copies()) return remove_mark();
  if (!is_lost_) return remind("no leader has given it all entries yet");
  if (has_mark_ && context_.commit.full() && !keeps_files_) make_room();
  remind(
      "no leader has given it all entries yet. If a majority abstains, committed entries may be "
      "gone; to go on with what is left, start these nodes with --accept-data-loss");
}

/// The entries need the room of their old copies. A leader stays for as long as nothing fails, so
/// this node begins the new term itself.
void Rejoin::make_room() {
  const auto groups = context_.groups.all();
  const auto is_led = [](const auto& group) { return group->raft.is_available(); };
  const bool keeps_any = !cut_files_.empty() || context_.commit.log().holds_segments();
  if (!keeps_any || !context_.has_all_groups() || !std::ranges::all_of(groups, is_led)) return;
  bool all_are_new = true;
  for (const auto& group : groups) {
    raft::Raft& raft = group->raft;
    if (raft.term() > old_terms_.at(group->id)) continue;
    all_are_new = false;
    context_.groups.activity().visit(*group);
    raft.need_leader();
    // A refusal from a later term does nothing but move this node there.
    raft.step(raft.leader(), raft::VoteReply{.term = raft.term().next()});
    context_.groups.mark_dirty(*group);
  }
  if (!all_are_new) return;
  remove_cut_files();
  end_hold();
}

void Rejoin::remove_cut_files() {
  for (const std::string& name : std::exchange(cut_files_, {})) {
    files_.remove(context_.directory + "/" + name);
  }
}

void Rejoin::end_hold() {
  if (!context_.commit.log().holds_segments()) return;
  context_.commit.log().end_hold();
  context_.commit.write_mark();
}

/// If the removal does not last, the next start abstains again. `sluice recover` checks it.
void Rejoin::remove_mark() {
  phase_ = Phase::kRemoving;
  context_.on_rejoined();
  // Without the mark, any cut files are the operator's.
  if (!std::exchange(has_mark_, false)) return finish();
  if (!keeps_files_) remove_cut_files();
  end_hold();
  files_.remove(storage::lost_mark_path(context_.directory), [this](bool) {
    if (phase_ == Phase::kRemoving) finish();
  });
}

void Rejoin::finish() {
  phase_ = Phase::kDone;
  bounds_.clear();
  surveys_.clear();
  blocked_.clear();
  old_terms_.clear();
  context_.tell({Notice::Level::kInfo, "rejoined", "its logs are up to date, and it votes again"});
}

std::vector<GroupId> Rejoin::abstaining() const {
  std::vector<GroupId> ids;
  if (phase_ == Phase::kDone) return ids;
  for (const auto& group : context_.groups.all()) {
    if (group->raft.abstains()) ids.push_back(group->id);
  }
  return ids;
}

void Rejoin::remind(const std::string& why) {
  if (context_.io.now_ns() < next_reminder_ns_) return;
  next_reminder_ns_ = context_.io.now_ns() + kReminderPauseNs;
  Notice notice(Notice::Level::kWarning, "abstains", "this node does not vote: " + why);
  notice.groups = ranges_of(abstaining(), context_.shards);
  context_.tell(std::move(notice));
}

void Rejoin::read(Figures& figures) const {
  figures.add(Figure::kGroupsAbstaining, abstaining().size());
  figures.add(Figure::kUnconfirmed, is_under_way() && !is_lost_);
}

}  // namespace sluice::upkeep
