#include "tests/model/node.h"

#include <algorithm>
#include <deque>

#include "tests/model/state_fold.h"

namespace sluice::raft::model {

namespace {

constexpr std::uint32_t kEntryBytes = 1;
constexpr std::uint32_t kTicksMin = 3;

NodeId node_id(std::size_t number) { return NodeId(static_cast<std::uint32_t>(number)); }

std::deque<Configuration>& configurations() {
  static std::deque<Configuration> all;
  return all;
}

void add_entry(Hash& hash, const Entry& entry) {
  hash.add(std::uint64_t{entry.term} | std::uint64_t{entry.noop} << 8 |
           std::uint64_t{entry.configuration} << 16);
  hash.add(node_id(entry.author));
}

Options options_for(const World& world, NodeId self, std::uint32_t starts) {
  Options options;
  options.self = self;
  const std::size_t founders = world.founders == 0 ? world.nodes : world.founders;
  for (std::size_t id = 1; id <= founders; ++id) options.voters.push_back(node_id(id));
  options.election_timeout_ticks_min = kTicksMin;
  options.heartbeat_ticks = 1;
  // Questions for the read index begin with another number after each start.
  options.random_seed = std::uint64_t{starts} << 6;
  return options;
}

}  // namespace

std::uint8_t number_of(const Configuration& configuration) {
  auto& all = configurations();
  const auto known = std::ranges::find(all, configuration);
  const auto number = static_cast<std::uint8_t>(known - all.begin() + 1);
  if (known == all.end()) all.push_back(configuration);
  return number;
}

const Configuration& configuration_of(std::uint8_t number) { return configurations()[number - 1u]; }

Node::Node(const World& world, NodeId self) : self_(self), raft_(start(world, self, disk_, 0)) {
  std::vector<Message> sent;
  settle(world, kAllNodes, sent);
}

Raft Node::start(const World& world, NodeId self, const Image& disk, std::uint32_t starts,
                 bool crashed, bool lost) {
  Options options = options_for(world, self, starts);
  options.lost = lost && !world.loses_as_copy;
  options.lost_power = crashed && world.weak_fsync;
  if (!disk.base.configuration.voters.empty()) options.configurations.push_back(disk.base);
  LogView log(disk.prev_index, disk.prev_term);
  for (const Entry& entry : disk.entries) {
    log.append(Term(entry.term), 1);
    if (entry.configuration == 0) continue;
    options.configurations.push_back({log.last_index(), configuration_of(entry.configuration)});
  }
  Raft raft(options, disk.hard_state, log);
  if (lost && world.loses_as_copy) {
    raft.doubt(/*abstain=*/false);
    const Suspicion known{.voters = world.changes.front().voters, .rejoins = true, .is_copy = true};
    raft.on_suspicion(std::make_shared<const Suspicion>(known), /*was_placed=*/false);
  }
  for (std::size_t id = 1; id <= world.nodes; ++id) raft.on_link_up(node_id(id));
  return raft;
}

// --- what happens ----------------------------------------------------------------------------

bool Node::act(const World& world, Action action, std::uint32_t argument, const Message* message,
               NodeSet reached, std::vector<Message>& sent) {
  switch (action) {
    case Action::kReceive:
      receive(*message);
      break;
    case Action::kTick:
      if (world.network == Network::kMessages && !has_news()) return false;
      raft_.tick();
      break;
    case Action::kTimeOut:
      if (raft_.role() != Role::kLeader && raft_.term().value() >= world.term_max) return false;
      tick_until_time_out(world);
      break;
    case Action::kWrite:
      if (writes_.empty()) return false;
      finish_write();
      break;
    case Action::kCrash:
      if (argument > writes_.size()) return false;
      restart(world, argument);
      break;
    case Action::kLose:
      lose(world, argument);
      break;
    case Action::kBound:
      raft_.on_term_bound(Term(argument));
      break;
    case Action::kDamage:
    case Action::kFindAgain:
      damage_.find(raft_, Index(argument));
      break;
    case Action::kRepair:
      damage_.repair(raft_, Index(argument));
      break;
    case Action::kReview:
    case Action::kGiveUp: {
      const Index hole = damage_.hole();
      damage_.review(raft_, Index(argument));
      if (damage_.hole() == hole) return false;
      break;
    }
    case Action::kRelink:
      if (raft_.role() != Role::kLeader) return false;
      raft_.on_link_down(node_id(argument));
      raft_.on_link_up(node_id(argument));
      break;
    case Action::kPropose:
      if (!raft_.propose(1, kEntryBytes)) return false;
      append({.term = static_cast<std::uint8_t>(raft_.term().value()),
              .author = static_cast<std::uint8_t>(self_.value())});
      break;
    case Action::kChange: {
      const Configuration& next = world.changes[argument];
      if (world.weak_fsync) {
        if (raft_.configuration().configuration.demand == next.demand) return false;
        if (!raft_.change_demand(next.demand, /*revision=*/0)) return false;
        break;
      }
      if (!raft_.change_members(next.voters, next.learners)) return false;
      if (raft_.configuration_due() == nullptr) return false;  // as they are
      break;
    }
    case Action::kTransfer:
      if (!raft_.transfer_leadership(node_id(argument))) return false;
      break;
    case Action::kTrim:
      if (!trim()) return false;
      break;
    case Action::kEndTalk:
      if (raft_.role() != Role::kLeader) return false;
      StateFold::end_requests(raft_);
      return true;
    case Action::kRead:
      // A node asks one question at a time, and a second one while the first waits.
      if (raft_.role() != Role::kLeader && raft_.leader() == kNoNode) return false;
      question_ = raft_.ask_read_index();
      break;
  }
  settle(world, reached, sent);
  return true;
}

void Node::receive(const Message& message) {
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    receive(message.from, *append, message.entries);
  } else if (const auto* start = std::get_if<StartMessage>(&message.body)) {
    receive(message.from, *start);
  } else if (const auto* request = std::get_if<VoteRequest>(&message.body)) {
    raft_.step(message.from, *request);
  } else if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    raft_.step(message.from, *vote);
  } else if (const auto* reply = std::get_if<AppendReply>(&message.body)) {
    raft_.step(message.from, *reply);
  } else {
    raft_.step(message.from, std::get<Control>(message.body));
  }
}

void Node::receive(NodeId from, const AppendRequest& request, const std::vector<Entry>& entries) {
  std::vector<BatchInfo> batches;
  for (const Entry& entry : entries) {
    const Configuration* const said =
        entry.configuration == 0 ? nullptr : &configuration_of(entry.configuration);
    const Index index = request.prev_index + (batches.size() + 1);
    batches.push_back({Term(entry.term), index, 1, kEntryBytes, said});
  }
  const AppendDecision decision = raft_.step(from, request, batches);
  if (!decision.accepted) return;
  if (decision.truncate_from) {
    log_.resize(*decision.truncate_from - raft_.log().first_index());
    damage_.on_truncated(*decision.truncate_from);
  }
  for (std::size_t i = decision.first_new; i < entries.size(); ++i) append(entries[i]);
}

void Node::receive(NodeId from, const StartMessage& start) {
  LogStart said = start.start;
  said.configuration = &configuration_of(start.configuration);
  if (!raft_.step(from, said)) return;
  log_.clear();
  damage_.on_truncated(Index{});
  put(start);
}

/// Heartbeats repeat what was lost, but here every message stays. So only news are worth a tick.
bool Node::has_news() const {
  if (question_ > raft_.reads_answered() || raft_.transfer_to() != kNoNode) return true;
  const auto is_behind = [&](NodeId node) {
    const Progress* const progress = raft_.progress(node);
    return progress != nullptr && progress->commit_sent() < raft_.commit_index();
  };
  const Configuration& members = raft_.configuration().configuration;
  return raft_.role() == Role::kLeader && (std::ranges::any_of(members.voters, is_behind) ||
                                           std::ranges::any_of(members.learners, is_behind));
}

/// Nobody refuses a pre-vote, unless the world has them: they decide nothing about safety.
void Node::tick_until_time_out(const World& world) {
  for (std::uint32_t i = 0; i < kTicksMin; ++i) raft_.tick();
  if (world.pre_votes) return;
  const VoteReply reply{.term = raft_.term().next(), .granted = true, .pre_vote = true};
  for (std::size_t id = 1; id <= world.nodes && raft_.role() == Role::kPreCandidate; ++id) {
    if (node_id(id) != self_) raft_.step(node_id(id), reply);
  }
  raft_.outbox().vote_requests.clear();  // the pre-votes; votes wait for the disk
}

void Node::restart(const World& world, std::size_t writes_done, bool lost) {
  for (; writes_done > 0; --writes_done) finish_write();
  writes_.clear();
  in_memory_ = 0;
  if (world.budget.reads > 0) ++starts_;
  raft_ = start(world, self_, disk_, starts_, /*crashed=*/true, lost);
  log_ = disk_.entries;
  damage_.on_restart();
  question_ = 0;
}

/// Of the hard state, the least stays that the rest of the log implies.
void Node::lose(const World& world, std::size_t entries_kept) {
  disk_.entries.resize(entries_kept);
  damage_.on_overwritten(disk_last_index().next());
  disk_.hard_state = {entries_kept == 0 ? disk_.prev_term : Term(disk_.entries.back().term),
                      kNoNode};
  restart(world, 0, /*lost=*/true);
}

/// Segment files are deleted some time later, so a crash does not bring the entries back.
bool Node::trim() {
  const Index last = raft_.commit_index();
  if (!writes_.empty() || last < raft_.log().first_index()) return false;
  const std::size_t count = last - raft_.log().first_index() + 1;
  disk_.base = raft_.committed_configuration();
  disk_.prev_index = last;
  disk_.prev_term = raft_.log().known_term(last);
  raft_.trim_to(last.next());
  damage_.on_trimmed(last);
  log_.erase(log_.begin(), log_.begin() + static_cast<std::ptrdiff_t>(count));
  disk_.entries = log_;
  return true;
}

// --- what follows from it --------------------------------------------------------------------

void Node::settle(const World& world, NodeSet reached, std::vector<Message>& sent) {
  for (bool moved = true; moved;) {
    drain(sent);
    moved = append_own();
    moved = send_appends(world, reached, sent) || moved;
    if (world.weak_fsync) moved = offer_from_memory() || moved;
    while (!world.slow_disks && writes_.size() > in_memory_) {
      finish_write();
      moved = true;
    }
  }
  StateFold::stop_clocks(raft_);
}

void Node::drain(std::vector<Message>& sent) {
  Outbox& outbox = raft_.outbox();
  if (outbox.hard_state_changed) put(raft_.hard_state());
  for (const auto& [to, request] : outbox.vote_requests) sent.push_back({self_, to, request});
  for (const auto& [to, reply] : outbox.vote_replies) sent.push_back({self_, to, reply});
  for (const auto& [to, reply] : outbox.append_replies) sent.push_back({self_, to, reply});
  for (const auto& [to, control] : outbox.controls) sent.push_back({self_, to, control});
  const std::vector<NodeId> new_members = outbox.new_members;
  outbox.clear();
  for (const NodeId node : new_members) raft_.on_link_up(node);
}

bool Node::append_own() {
  const auto term = static_cast<std::uint8_t>(raft_.term().value());
  const auto author = static_cast<std::uint8_t>(self_.value());
  if (raft_.noop_due()) {
    static_cast<void>(raft_.propose_noop(kEntryBytes));
    append({.term = term, .author = author, .noop = true});
    return true;
  }
  if (raft_.configuration_due() == nullptr) return false;
  const std::uint8_t configuration = number_of(*raft_.configuration_due());
  static_cast<void>(raft_.propose_configuration(kEntryBytes));
  append({.term = term, .author = author, .configuration = configuration});
  return true;
}

bool Node::send_appends(const World& world, NodeSet reached, std::vector<Message>& sent) {
  const std::size_t sent_before = sent.size();
  for (std::size_t id = 1; id <= world.nodes; ++id) {
    if ((reached >> (id - 1) & 1) == 0) continue;
    const NodeId to = node_id(id);
    while (const std::optional<AppendPlan> plan = raft_.plan_append(to)) {
      const AppendRequest& request = plan->request;
      if (plan->log_start) {
        const std::uint8_t base = number_of(raft_.committed_configuration().configuration);
        const LogStart start{request.term, request.prev_index, request.prev_term};
        sent.push_back({self_, to, StartMessage{start, base}});
        raft_.on_start_sent(to);
        continue;
      }
      Message message{self_, to, request};
      for (Index i = plan->next_index; i <= plan->last_index && can_read(i); i = i.next()) {
        message.entries.push_back(*at(i));
      }
      // A follower that needs a damaged entry waits, and gets only heartbeats.
      const bool waits = message.entries.empty() && plan->next_index <= plan->last_index;
      if (waits && !raft_.plan_heartbeat(to)) break;
      const std::size_t count = message.entries.size();
      raft_.on_append_sent(to, request.prev_index + count, count * kEntryBytes);
      sent.push_back(std::move(message));
    }
  }
  return sent.size() > sent_before;
}

void Node::append(const Entry& entry) {
  log_.push_back(entry);
  put(EntryAt{raft_.log().first_index() + (log_.size() - 1), entry});
}

void Node::put(const Write& write) { writes_.push_back(write); }

/// It ends at a vote, or at the first write for which Raft needs the disk.
bool Node::offer_from_memory() {
  const std::size_t before = in_memory_;
  for (; in_memory_ < writes_.size(); ++in_memory_) {
    const auto* const batch = std::get_if<EntryAt>(&writes_[in_memory_]);
    const auto* const start = std::get_if<StartMessage>(&writes_[in_memory_]);
    const bool is_taken =
        (batch != nullptr && raft_.on_written(batch->index, Term(batch->entry.term))) ||
        (start != nullptr && raft_.on_written(start->start.prev_index, start->start.prev_term));
    if (!is_taken) break;
  }
  return in_memory_ > before;
}

void Node::finish_write() {
  const Write write = writes_.front();
  writes_.erase(writes_.begin());
  const bool is_news = in_memory_ == 0;
  if (!is_news) --in_memory_;
  if (const auto* state = std::get_if<HardState>(&write)) {
    disk_.hard_state = *state;
    raft_.on_hard_state_durable(*state);
  } else if (const auto* batch = std::get_if<EntryAt>(&write)) {
    // It stands for the truncation of all that it contradicts.
    SLUICE_CHECK(batch->index > disk_.prev_index);
    const std::size_t place = batch->index - disk_.prev_index - 1;
    SLUICE_CHECK(place <= disk_.entries.size());
    disk_.entries.resize(place);
    damage_.on_overwritten(batch->index);
    disk_.entries.push_back(batch->entry);
    if (is_news) raft_.on_durable(batch->index, Term(batch->entry.term));
  } else {
    const auto& [start, configuration] = std::get<StartMessage>(write);
    disk_.entries.clear();
    damage_.on_overwritten(Index{});
    disk_.prev_index = start.prev_index;
    disk_.prev_term = start.prev_term;
    disk_.base = {start.prev_index, configuration_of(configuration)};
    if (is_news) raft_.on_durable(start.prev_index, start.prev_term);
  }
}

// --- what can be asked -----------------------------------------------------------------------

const Entry* Node::at(Index index) const {
  const Index first = raft_.log().first_index();
  return index < first || index - first >= log_.size() ? nullptr : &log_[index - first];
}

/// An entry that is not durable yet is in memory, whatever the disk has at its index.
bool Node::can_read(Index index) const {
  return at(index) != nullptr && (index > raft_.durable_index() || !damage_.is_on_disk(index));
}

bool Node::disk_holds(Index index, const Entry& entry) const {
  if (index <= disk_.prev_index) return true;
  const std::size_t place = index - disk_.prev_index - 1;
  return place < disk_.entries.size() && disk_.entries[place] == entry;
}

const char* Node::broken() const {
  const LogView& log = raft_.log();
  if (log.last_index().next() - log.first_index() != log_.size()) {
    return "Raft's view of the log differs from the log";
  }
  for (std::size_t i = 0; i < log_.size(); ++i) {
    if (!log.has(log.first_index() + i, Term(log_[i].term))) {
      return "Raft's view of the terms differs from the log";
    }
  }
  return nullptr;
}

/// A candidacy or leadership of a term that ended never comes back. A vote that is durable stays,
/// and so does a term. What a leader and its follower have told each other need not be said again.
bool Node::ignores(const Message& message) const {
  const HardState& durable = raft_.durable_hard_state();
  // These have rules of their own, so they stay to be tried.
  if (message.asks_to_campaign() || std::holds_alternative<StartMessage>(message.body)) {
    return false;
  }
  if (message.term() != durable.term) return message.term() < durable.term;
  if (const auto* request = std::get_if<VoteRequest>(&message.body)) {
    return !request->pre_vote && durable.vote != kNoNode && durable.vote != message.from;
  }
  if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    const bool waits = raft_.role() == Role::kCandidate && raft_.term() == durable.term;
    return !vote->pre_vote && (!vote->granted || !waits);
  }
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    const Index last = append->prev_index + message.entries.size();
    return raft_.leader() == message.from && last <= StateFold::verified_index(raft_) &&
           last <= raft_.durable_index() && append->commit_index <= raft_.commit_index();
  }
  if (const auto* reply = std::get_if<AppendReply>(&message.body)) {
    if (raft_.role() == Role::kFollower) return true;
    const Progress* const progress = raft_.progress(message.from);
    return raft_.role() == Role::kLeader && progress != nullptr && !reply->rejected &&
           progress->state() == Progress::State::kReplicate && !progress->regressed() &&
           reply->match_index <= progress->counted_index();
  }
  return false;
}

std::uint64_t Node::hash(const Renaming& renaming) const {
  Hash hash(renaming, 1);
  hash.add(self_);
  StateFold::add(hash, raft_);
  hash.add(raft_.log().first_index()).add(raft_.log().known_term(raft_.log().first_index().prev()));
  hash.add(std::uint64_t{log_.size()});
  for (const Entry& entry : log_) add_entry(hash, entry);
  hash.add(disk_.hard_state.term).add(disk_.hard_state.vote);
  hash.add(disk_.prev_index).add(disk_.prev_term).add(disk_.base.index);
  hash.add(std::uint64_t{disk_.entries.size()});
  for (const Entry& entry : disk_.entries) add_entry(hash, entry);
  hash.add(std::uint64_t{writes_.size()} | std::uint64_t{in_memory_} << 8);
  for (const Write& write : writes_) {
    hash.add(std::uint64_t{write.index()});
    if (const auto* state = std::get_if<HardState>(&write)) {
      hash.add(state->term).add(state->vote);
    } else if (const auto* batch = std::get_if<EntryAt>(&write)) {
      hash.add(batch->index);
      add_entry(hash, batch->entry);
    } else {
      hash.add(std::get<StartMessage>(write).start.prev_index);
      hash.add(std::get<StartMessage>(write).start.prev_term);
    }
  }
  damage_.add_to(hash);
  return hash.add(std::uint64_t{starts_}).add(question_).value();
}

std::string Node::text() const {
  static constexpr const char* kRoles[] = {"follows", "asks for pre-votes", "campaigns", "leads"};
  std::string text = "node " + std::to_string(self_.value()) + " " +
                     kRoles[static_cast<std::size_t>(raft_.role())] + " in term " +
                     std::to_string(raft_.term().value()) + ", log";
  if (disk_.prev_index > Index{}) text += " behind " + std::to_string(disk_.prev_index.value());
  for (const Entry& entry : log_) {
    text += ' ' + std::to_string(entry.term);
    if (entry.configuration != 0) text += 'c';
  }
  text += ", durable " + std::to_string(raft_.durable_index().value()) + ", committed " +
          std::to_string(raft_.commit_index().value());
  text += damage_.text();
  if (raft_.abstains()) text += ", abstains";
  if (raft_.eligibility() == Eligibility::kUnproven) text += ", unproven";
  if (raft_.eligibility() == Eligibility::kOutdated) text += ", outdated";
  if (raft_.configuration().configuration.demand.any()) text += ", demands the disk";
  if (!writes_.empty()) text += ", " + std::to_string(writes_.size()) + " writes under way";
  const Configuration& members = raft_.configuration().configuration;
  for (const auto& [name, nodes] :
       {std::pair("voters", &members.voters), std::pair("outgoing", &members.outgoing),
        std::pair("learners", &members.learners)}) {
    if (nodes->empty()) continue;
    text += std::string(", ") + name;
    for (const NodeId node : *nodes) text += ' ' + std::to_string(node.value());
  }
  return text;
}

// --- messages --------------------------------------------------------------------------------

Term Message::term() const {
  if (const auto* start = std::get_if<StartMessage>(&body)) return start->start.term;
  if (const auto* request = std::get_if<VoteRequest>(&body)) return request->term;
  if (const auto* vote = std::get_if<VoteReply>(&body)) return vote->term;
  if (const auto* append = std::get_if<AppendRequest>(&body)) return append->term;
  if (const auto* reply = std::get_if<AppendReply>(&body)) return reply->term;
  return std::get<Control>(body).term;
}

bool Message::grants() const {
  const auto* const vote = std::get_if<VoteReply>(&body);
  return vote != nullptr && vote->granted && !vote->pre_vote;
}

bool Message::asks_to_campaign() const {
  const auto* const control = std::get_if<Control>(&body);
  return control != nullptr && control->kind == Control::Kind::kTimeoutNow;
}

std::uint64_t Message::hash(const Renaming& renaming) const {
  Hash hash(renaming, 2);
  hash.add(from).add(to).add(std::uint64_t{body.index()}).add(term());
  if (const auto* start = std::get_if<StartMessage>(&body)) {
    hash.add(start->start.prev_index).add(start->start.prev_term);
    hash.add(std::uint64_t{start->configuration});
  } else if (const auto* request = std::get_if<VoteRequest>(&body)) {
    hash.add(request->last_index).add(request->last_term);
    hash.add(std::uint64_t{request->pre_vote} | std::uint64_t{request->transfer} << 1);
  } else if (const auto* vote = std::get_if<VoteReply>(&body)) {
    hash.add(std::uint64_t{vote->granted} | std::uint64_t{vote->pre_vote} << 1 |
             std::uint64_t{vote->unproven} << 2);
  } else if (const auto* append = std::get_if<AppendRequest>(&body)) {
    hash.add(append->prev_index).add(append->prev_term).add(append->commit_index);
    for (const Entry& entry : entries) add_entry(hash, entry);
  } else if (const auto* reply = std::get_if<AppendReply>(&body)) {
    hash.add(std::uint64_t{reply->rejected}).add(reply->match_index).add(reply->rejected_index);
    hash.add(reply->hint_index).add(reply->hint_term);
  } else {
    const auto& control = std::get<Control>(body);
    hash.add(static_cast<std::uint64_t>(control.kind)).add(control.number).add(control.index);
  }
  return hash.value();
}

std::string Message::text() const {
  const auto number = [](auto position) { return std::to_string(position.value()); };
  std::string text = number(from) + " -> " + number(to) + ", term " + number(term()) + ": ";
  if (const auto* start = std::get_if<StartMessage>(&body)) {
    text += "log starts behind " + number(start->start.prev_index) + " of term " +
            number(start->start.prev_term);
  } else if (const auto* request = std::get_if<VoteRequest>(&body)) {
    text += request->pre_vote ? "asks for a pre-vote" : "asks for a vote";
    text +=
        ", log ends at " + number(request->last_index) + " of term " + number(request->last_term);
  } else if (const auto* vote = std::get_if<VoteReply>(&body)) {
    text += vote->granted ? "grants" : "refuses";
    text += vote->pre_vote ? " a pre-vote" : " a vote";
  } else if (const auto* append = std::get_if<AppendRequest>(&body)) {
    text += std::to_string(entries.size()) + " entries behind " + number(append->prev_index) +
            " of term " + number(append->prev_term) + ", committed " + number(append->commit_index);
  } else if (const auto* reply = std::get_if<AppendReply>(&body)) {
    text += reply->rejected ? "rejects what follows " + number(reply->rejected_index)
                            : "holds " + number(reply->match_index);
  } else {
    static constexpr const char* kKinds[] = {"",          "TimeoutNow",   "Confirm",
                                             "Confirmed", "AskReadIndex", "ReadIndex",
                                             "Decline",   "AskLeadership"};
    const auto& control = std::get<Control>(body);
    text += std::string(kKinds[static_cast<std::size_t>(control.kind)]) + " " +
            std::to_string(control.number);
  }
  return text;
}

}  // namespace sluice::raft::model
