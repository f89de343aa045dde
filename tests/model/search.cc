#include "tests/model/search.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <numeric>
#include <utility>

#include "engine/raft/quorum.h"
#include "tests/model/damage_rules.h"
#include "tests/model/state_fold.h"

namespace sluice::raft::model {

namespace {

// The argument of a talk.
constexpr std::uint32_t kReachedShift = 6;
constexpr std::uint32_t kTurnsShift = kReachedShift + kNodesMax;
constexpr std::uint32_t kTurnsMax = 60;

using BudgetWords = std::array<std::uint32_t, (sizeof(Budget) + 3) / 4>;

BudgetWords words_of(const Budget& budget) {
  BudgetWords words{};
  std::memcpy(words.data(), &budget, sizeof budget);
  return words;
}

NodeId id_of(std::size_t node) { return NodeId(static_cast<std::uint32_t>(node + 1)); }

bool is_same_set(const std::vector<NodeId>& a, const std::vector<NodeId>& b,
                 const Renaming& renaming) {
  return a.size() == b.size() && std::ranges::all_of(a, [&](NodeId node) {
           return std::ranges::find(b, NodeId(renaming.to[node.value()])) != b.end();
         });
}

/// True if what may happen in the world stays the same.
bool fits(const World& world, const Renaming& renaming) {
  const std::uint8_t founders = world.founders == 0 ? world.nodes : world.founders;
  for (std::size_t id = 1; id <= founders; ++id) {
    if (renaming.to[id] > founders) return false;
  }
  return std::ranges::all_of(world.changes, [&](const Configuration& change) {
    return std::ranges::any_of(world.changes, [&](const Configuration& other) {
      return is_same_set(change.voters, other.voters, renaming) &&
             is_same_set(change.learners, other.learners, renaming);
    });
  });
}

/// Raft itself treats nodes by their ids in one place: of equal successors, a leader that was
/// removed asks the first to campaign. But any node may campaign at any time here.
std::vector<Renaming> renamings_of(const World& world) {
  std::array<std::uint8_t, kNodesMax + 1> ids{};
  std::iota(ids.begin(), ids.end(), std::uint8_t{0});
  std::vector<Renaming> renamings;
  const auto end = ids.begin() + 1 + world.nodes;
  do {
    if (fits(world, {ids})) renamings.push_back({ids});
  } while (std::next_permutation(ids.begin() + 1, end));
  return renamings;
}

/// Where the budget has what `action` costs. nullptr: it costs nothing.
std::uint8_t Budget::* cost_of(Action action, const Node& node) {
  switch (action) {
    case Action::kTimeOut:
      return node.raft().role() == Role::kLeader ? &Budget::step_downs : &Budget::candidacies;
    case Action::kCrash:
    case Action::kLose:
      return &Budget::crashes;
    case Action::kPropose:
      return &Budget::proposals;
    case Action::kChange:
      return &Budget::changes;
    case Action::kTransfer:
      return &Budget::transfers;
    case Action::kTrim:
      return &Budget::trims;
    case Action::kRead:
      return &Budget::reads;
    case Action::kDamage:
      return &Budget::damages;
    default:
      return nullptr;
  }
}

/// Only voters count, and of a joint configuration a majority of both sets.
template <class Counts>
bool is_majority(const Configuration& members, const Counts& counts) {
  const auto majority_of = [&](const std::vector<NodeId>& voters) {
    const auto count = static_cast<std::size_t>(std::ranges::count_if(voters, counts));
    return voters.empty() || count >= quorum_size(voters.size());
  };
  return majority_of(members.voters) && majority_of(members.outgoing);
}

}  // namespace

Search::Search(const World& world, Limits limits)
    : world_(world),
      limits_(limits),
      renamings_(renamings_of(world_)),
      steps_(world_, renamings_),
      histories_(renamings_) {}

Search::Outcome Search::run() {
  const auto began = std::chrono::steady_clock::now();
  const State first = first_state();
  seen_.insert(hash(first), 0);
  ways_.push_back({});
  pack(first, 0);
  for (; !next_layer_.empty(); ++depth_) {
    const std::vector<std::uint32_t> layer = std::exchange(next_layer_, {});
    for (std::size_t at = 0; at < layer.size();) {
      expand(unpack(layer, at));
      if (broken_ != nullptr) {
        print_way(broken_);
        return Outcome::kBroken;
      }
      const auto seconds = std::chrono::steady_clock::now() - began;
      if (ways_.size() >= limits_.states_max ||
          seconds >= std::chrono::seconds(limits_.seconds_max)) {
        return Outcome::kLimit;
      }
    }
  }
  return Outcome::kComplete;
}

Search::State Search::first_state() {
  State state;
  state.left = world_.budget;
  state.history = histories_.number_of(History());
  for (std::size_t node = 0; node < world_.nodes; ++node) {
    state.nodes[node] = steps_.nodes().number_of(Node(world_, id_of(node)));
  }
  const bool talks = world_.network == Network::kTalks;
  state.talks = true;
  if (!world_.begins_led) {
    state.talks = talks;
    return state;
  }
  state.reached = kAllNodes - 1;
  for (const Action action : {Action::kTimeOut, Action::kTick, Action::kTick}) {
    static_cast<void>(let(state, 0, action, 0));
    while (!state.in_flight.empty()) turn(state);
  }
  end_talk(state);
  state.talks = talks;
  SLUICE_CHECK(broken_ == nullptr);
  return state;
}

// --- what may happen next --------------------------------------------------------------------

void Search::expand(const State& state) {
  if (world_.network == Network::kMessages) expand_messages(state);
  for (std::size_t node = 0; node < world_.nodes; ++node) expand_actions(state, node);
}

void Search::expand_messages(const State& state) {
  for (const std::uint32_t message : state.messages) {
    const std::size_t to = steps_.messages()[message].to.value() - 1;
    try_action(state, to, Action::kReceive, message);
  }
}

void Search::expand_actions(const State& state, std::size_t node) {
  try_action(state, node, Action::kTimeOut, 0);
  try_action(state, node, Action::kTick, 0);
  try_action(state, node, Action::kPropose, 0);
  try_action(state, node, Action::kTrim, 0);
  try_action(state, node, Action::kRead, 0);
  const std::size_t writes = node_of(state, node).writes_under_way();
  if (writes > 0) try_action(state, node, Action::kWrite, 0);
  if (world_.crashes_lose) expand_losses(state, node);
  if (world_.budget.damages > 0) expand_damage(state, node);
  for (std::uint32_t done = 0; done <= writes && !world_.crashes_lose; ++done) {
    try_action(state, node, Action::kCrash, done);
  }
  for (std::uint32_t i = 0; i < world_.changes.size(); ++i) {
    try_action(state, node, Action::kChange, i);
  }
  for (std::uint32_t to = 0; to < world_.nodes; ++to) {
    if (to != node) try_action(state, node, Action::kTransfer, to + 1);
  }
}

/// The node hears the terms at any later time, unless a majority has lost them (upkeep/rejoin.h).
void Search::expand_losses(const State& state, std::size_t node) {
  for (std::uint32_t kept = 0; kept <= node_of(state, node).disk_entries(); ++kept) {
    try_action(state, node, Action::kLose, kept);
  }
  if (!node_of(state, node).raft().awaits_term_bound()) return;
  Term bound;
  std::size_t lost = 0;
  for (std::size_t other = 0; other < world_.nodes; ++other) {
    const Raft& raft = node_of(state, other).raft();
    lost += raft.awaits_term_bound();
    if (other != node) bound = std::max(bound, raft.term());
  }
  if (2 * lost > world_.nodes) return;
  try_action(state, node, Action::kBound, static_cast<std::uint32_t>(bound.value()));
}

void Search::expand_damage(const State& state, std::size_t node) {
  std::vector<const Node*> nodes;
  for (std::size_t each = 0; each < world_.nodes; ++each) nodes.push_back(&node_of(state, each));
  for (const auto [action, index] : damage_events(*nodes[node], nodes)) {
    if (action == Action::kDamage && state.left.damages == 0) continue;
    try_action(state, node, action, static_cast<std::uint32_t>(index.value()));
  }
}

void Search::try_action(const State& state, std::size_t node, Action action,
                        std::uint32_t argument) {
  if (broken_ != nullptr) return;
  const Event event(action, node, argument);
  trying_ = event;
  trying_from_ = state.number;
  if (world_.network == Network::kTalks) return try_talks(state, event);
  if (steps_.step(state.nodes[node], action, argument, kAllNodes) == nullptr) return;
  State next = state;
  if (begin(next, node, action, argument)) reach(next, event);
}

void Search::try_talks(const State& state, Event event) {
  const NodeSet sets = NodeSet{1} << world_.nodes;
  for (NodeSet reached = 0; reached < sets; ++reached) {
    if ((reached >> event.node() & 1) != 0) continue;
    State next = state;
    next.speaker = event.node();
    next.reached = reached;
    trying_ = Event(event.action(), event.node(), event.argument() | reached << kReachedShift);
    if (!begin(next, event.node(), event.action(), event.argument())) continue;
    // Whoever speaks to the void may as well reach nobody.
    if (reached == 0 || next.in_flight.empty()) reach_after_talk(next, trying_);
    for (std::uint32_t turns = 1; !next.in_flight.empty() && broken_ == nullptr; ++turns) {
      SLUICE_CHECK(turns < kTurnsMax);
      const std::uint32_t talk = reached << kReachedShift | turns << kTurnsShift;
      trying_ = Event(event.action(), event.node(), event.argument() | talk);
      turn(next);
      if (turns <= 2 || next.in_flight.empty()) reach_after_talk(next, trying_);
    }
  }
}

void Search::reach_after_talk(State state, Event event) {
  end_talk(state);
  reach(state, event);
}

/// Keeps the state if it is new.
void Search::reach(const State& state, Event event) {
  if (broken_ != nullptr) return;
  const auto number = static_cast<std::uint32_t>(ways_.size());
  if (!seen_.insert(hash(state), number)) return;
  ways_.push_back({state.number, event});
  pack(state, number);
  if (!world_.changes.empty() && !world_.crashes_lose) check_electable(state);
}

// --- what happens ----------------------------------------------------------------------------

bool Search::begin(State& state, std::size_t node, Action action, std::uint32_t argument) {
  if (std::uint8_t Budget::* const cost = cost_of(action, node_of(state, node))) {
    if (state.left.*cost == 0) return false;
    --(state.left.*cost);
  }
  if (!let(state, node, action, argument)) return false;
  if (!restarts(action)) return true;
  for (std::size_t other = 0; other < world_.nodes; ++other) {
    if (other != node) static_cast<void>(let(state, other, Action::kRelink, id_of(node).value()));
  }
  return true;
}

/// The messages between the speaker and those that it reaches arrive, the others are lost.
void Search::turn(State& state) {
  const NodeId speaker = id_of(state.speaker);
  for (const std::uint32_t number : std::exchange(state.in_flight, {})) {
    const Message& message = steps_.messages()[number];
    const NodeId other = message.from == speaker ? message.to : message.from;
    const bool is_of_talk = message.from == speaker || message.to == speaker;
    if (!is_of_talk || (state.reached >> (other.value() - 1) & 1) == 0) continue;
    static_cast<void>(let(state, message.to.value() - 1, Action::kReceive, number));
  }
}

void Search::replay(State& state, Event event) {
  std::uint32_t argument = event.argument();
  std::uint32_t turns = 0;
  if (state.talks) {
    state.speaker = event.node();
    state.reached = argument >> kReachedShift & kAllNodes;
    turns = argument >> kTurnsShift;
    argument &= (1u << kReachedShift) - 1;
  }
  static_cast<void>(begin(state, event.node(), event.action(), argument));
  for (; turns > 0; --turns) turn(state);
  if (state.talks) end_talk(state);
}

void Search::end_talk(State& state) {
  state.in_flight.clear();
  state.said.clear();
  for (std::size_t node = 0; node < world_.nodes; ++node) {
    static_cast<void>(let(state, node, Action::kEndTalk, 0));
  }
}

/// False if nothing changes.
bool Search::let(State& state, std::size_t node, Action action, std::uint32_t argument) {
  const std::uint32_t before = state.nodes[node];
  NodeSet reached = kAllNodes;
  if (state.talks) reached = node == state.speaker ? state.reached : NodeSet{1} << state.speaker;
  const LocalStep* const step = steps_.step(before, action, argument, reached);
  if (step == nullptr) return false;
  state.nodes[node] = step->node;
  check(state, node, before, *step);
  if (step->to_note) state.history = note(state.history, step->node);
  if (world_.forget_late && !state.talks) forget(state, node);
  for (std::uint32_t i = 0; i < step->message_count; ++i) post(state, steps_.sent(*step, i));
  return true;
}

void Search::post(State& state, std::uint32_t message) {
  if (state.talks) {
    state.in_flight.push_back(message);
    state.said.push_back(message);
    return;
  }
  const Message& said = steps_.messages()[message];
  if (world_.forget_late && node_of(state, said.to.value() - 1).ignores(said)) return;
  const auto place = std::ranges::lower_bound(state.messages, message);
  if (place == state.messages.end() || *place != message) state.messages.insert(place, message);
}

void Search::forget(State& state, std::size_t node) {
  const Node& self = node_of(state, node);
  std::erase_if(state.messages, [&](std::uint32_t message) {
    const Message& said = steps_.messages()[message];
    return said.to == self.self() && self.ignores(said);
  });
}

// --- what must hold --------------------------------------------------------------------------

void Search::check(const State& state, std::size_t node, std::uint32_t before,
                   const LocalStep& step) {
  if (step.broken != nullptr) broken_ = step.broken;
  if (step.elected) check_votes(state, node);
  if (step.log_changed) check_logs(state, node);
  if (step.to_note) {
    const std::size_t committed = histories_[state.history].committed();
    if (node_of(state, node).raft().commit_index().value() > committed) {
      check_commits(state, node, steps_.nodes()[before], committed);
    }
  }
}

/// Whichever nodes go down now: if the others are a majority of every configuration in force, one
/// of them can win their votes. Without changes of the members, the best log always can.
void Search::check_electable(const State& state) {
  const auto raft_of = [&](NodeId id) -> const Raft& {
    return node_of(state, id.value() - 1).raft();
  };
  const auto end_of = [&](NodeId id) {
    return std::pair(raft_of(id).log().last_term(), raft_of(id).log().last_index());
  };
  for (NodeSet up = 1; up < NodeSet{1} << world_.nodes; ++up) {
    const auto is_up = [up](NodeId id) { return (up >> (id.value() - 1) & 1) != 0; };
    bool has_majorities = true, has_winner = false;
    for (std::size_t node = 0; node < world_.nodes; ++node) {
      const NodeId self = id_of(node);
      const Configuration& members = raft_of(self).configuration().configuration;
      const auto grants = [&](NodeId voter) {
        return is_up(voter) && end_of(voter) <= end_of(self);
      };
      has_majorities &= is_majority(members, is_up);
      has_winner |=
          is_up(self) && StateFold::may_campaign(raft_of(self)) && is_majority(members, grants);
    }
    if (has_majorities && !has_winner) broken_ = "a majority that can elect no leader";
  }
}

void Search::check_votes(const State& state, std::size_t node) {
  const NodeId self = id_of(node);
  std::vector<NodeId> votes = {self};
  for (const auto* messages : {&state.messages, &state.said}) {
    for (const std::uint32_t number : *messages) {
      const Message& message = steps_.messages()[number];
      const bool counts = message.grants() && message.to == self &&
                          message.term() == node_of(state, node).raft().term() &&
                          std::ranges::find(votes, message.from) == votes.end();
      if (counts) votes.push_back(message.from);
    }
  }
  const Configuration& members = node_of(state, node).raft().configuration().configuration;
  for (const auto* voters : {&members.voters, &members.outgoing}) {
    const auto count = std::ranges::count_if(
        *voters, [&](NodeId voter) { return std::ranges::find(votes, voter) != votes.end(); });
    if (!voters->empty() && static_cast<std::size_t>(count) < quorum_size(voters->size())) {
      broken_ = "elected without a majority of the voters";
    }
  }
}

/// The first to commit an entry is a leader, and a majority of the disks of its voters has it. The
/// step may have begun with another configuration than it ended with.
void Search::check_commits(const State& state, std::size_t node, const Node& before,
                           std::size_t committed_before) {
  const Node& self = node_of(state, node);
  if (before.raft().role() != Role::kLeader && self.raft().role() != Role::kLeader) {
    broken_ = "a follower commits before any leader";
    return;
  }
  for (Index i{committed_before + 1}; i <= self.raft().commit_index(); i = i.next()) {
    const ConfigurationAt& newest = self.raft().configuration();
    const bool is_demanded =
        newest.configuration.demand.any() && newest.index <= self.raft().commit_index();
    if (world_.weak_fsync && !is_demanded) continue;
    if (!majority_holds(state, before.raft().configuration().configuration, self, i) &&
        !majority_holds(state, self.raft().configuration().configuration, self, i)) {
      broken_ = "committed without a majority of the voters' disks";
    }
  }
}

/// The leader's own disk does not count from its hole on. A follower's does: it may have
/// acknowledged the entry before it found the damage.
bool Search::majority_holds(const State& state, const Configuration& members, const Node& leader,
                            Index index) const {
  return is_majority(members, [&](NodeId voter) {
    if (voter == leader.self() && leader.damage().holds_back(index)) return false;
    return node_of(state, voter.value() - 1).disk_holds(index, *leader.at(index));
  });
}

/// Log Matching (Raft §5.3).
void Search::check_logs(const State& state, std::size_t node) {
  const Node& self = node_of(state, node);
  for (std::size_t other = 0; other < world_.nodes; ++other) {
    const Node& peer = node_of(state, other);
    bool equal = false;
    for (Index i = std::min(self.raft().log().last_index(), peer.raft().log().last_index());
         self.at(i) != nullptr && peer.at(i) != nullptr; i = i.prev()) {
      equal = equal || self.at(i)->term == peer.at(i)->term;
      if (equal && *self.at(i) != *peer.at(i)) broken_ = "equal index and term, different logs";
    }
  }
}

std::uint32_t Search::note(std::uint32_t history, std::uint32_t node) {
  const std::uint64_t key = (std::uint64_t{history} + 1) << 32 | node;
  const std::uint32_t known = noted_.find(key);
  if (known != NumberTable::kNone) return known;
  History next = histories_[history];
  if (const char* const broken = next.note(steps_.nodes()[node], world_.weak_fsync)) {
    broken_ = broken;
    return history;
  }
  committed_max_ = std::max(committed_max_, next.committed());
  const std::uint32_t number = histories_.number_of(std::move(next));
  noted_.insert(key, number);
  return number;
}

// --- states as numbers -----------------------------------------------------------------------

/// The smallest of the hashes under all renamings, so that each of these states is seen once.
std::uint64_t Search::hash(const State& state) const {
  std::uint64_t left = 0;
  for (const std::uint32_t word : words_of(state.left)) left = mix(left + word);
  std::uint64_t smallest = ~std::uint64_t{0};
  for (std::size_t renaming = 0; renaming < renamings_.size(); ++renaming) {
    std::uint64_t sum = left + histories_.hash(state.history, renaming);
    for (std::size_t node = 0; node < world_.nodes; ++node) {
      sum += steps_.nodes().hash(state.nodes[node], renaming);
    }
    for (const std::uint32_t message : state.messages) {
      sum += steps_.messages().hash(message, renaming);
    }
    smallest = std::min(smallest, mix(sum));
  }
  return std::max(smallest, std::uint64_t{1});
}

void Search::pack(const State& state, std::uint32_t number) {
  auto& to = next_layer_;
  to.push_back(number);
  to.push_back(state.history);
  const BudgetWords left = words_of(state.left);
  to.insert(to.end(), left.begin(), left.end());
  to.insert(to.end(), state.nodes.begin(), state.nodes.begin() + world_.nodes);
  to.push_back(static_cast<std::uint32_t>(state.messages.size()));
  to.insert(to.end(), state.messages.begin(), state.messages.end());
}

Search::State Search::unpack(const std::vector<std::uint32_t>& from, std::size_t& at) const {
  State state;
  state.talks = world_.network == Network::kTalks;
  state.number = from[at++];
  state.history = from[at++];
  std::memcpy(static_cast<void*>(&state.left), &from[at], sizeof state.left);
  at += BudgetWords().size();
  for (std::size_t node = 0; node < world_.nodes; ++node) state.nodes[node] = from[at++];
  const std::size_t count = from[at++];
  const auto begin = from.begin() + static_cast<std::ptrdiff_t>(at);
  state.messages.assign(begin, begin + static_cast<std::ptrdiff_t>(count));
  at += count;
  return state;
}

// --- the way to a broken promise -------------------------------------------------------------

void Search::print_way(const char* broken) {
  std::vector<Event> events = {trying_};
  for (std::uint32_t number = trying_from_; number != 0; number = ways_[number].from) {
    events.push_back(ways_[number].event);
  }
  broken_ = nullptr;
  State state = first_state();
  std::printf("broken after %zu events: %s\n", events.size(), broken);
  for (std::size_t i = events.size(); i-- > 0;) {
    std::printf("%3zu. %s\n", events.size() - i, text(events[i]).c_str());
    std::fflush(stdout);
    const State before = state;
    replay(state, events[i]);
    for (std::size_t node = 0; node < world_.nodes; ++node) {
      if (state.nodes[node] == before.nodes[node]) continue;
      std::printf("       %s\n", node_of(state, node).text().c_str());
    }
    std::fflush(stdout);
  }
}

std::string Search::text(Event event) const {
  static constexpr const char* kNames[] = {"receives",
                                           "ticks",
                                           "times out",
                                           "has written",
                                           "crashes",
                                           "is linked anew",
                                           "proposes",
                                           "changes the members",
                                           "hands over to",
                                           "trims",
                                           "asks for a read index",
                                           "loses its vote and the end of its log",
                                           "hears the terms of the others",
                                           "finds new damage in entry",
                                           "finds old damage in entry",
                                           "repairs entry",
                                           "reviews its damage",
                                           "expects no repair of entry"};
  const auto action = event.action();
  if (action == Action::kReceive) return steps_.messages()[event.argument()].text();
  const std::string name =
      "node " + std::to_string(event.node() + 1) + " " + kNames[static_cast<std::size_t>(action)];
  const std::uint32_t argument = event.argument() & ((1u << kReachedShift) - 1);
  std::string text = name;
  const bool names_entry = action >= Action::kDamage && action != Action::kReview;
  if (action == Action::kTransfer || action == Action::kChange || names_entry) {
    text += " " + std::to_string(argument);
  }
  const std::uint32_t turns = event.argument() >> kTurnsShift;
  if (world_.network == Network::kTalks && turns > 0) {
    text += ", " + std::to_string(turns) + " turns with";
    for (std::size_t node = 0; node < world_.nodes; ++node) {
      if ((event.argument() >> (kReachedShift + node) & 1) != 0) {
        text += " " + std::to_string(node + 1);
      }
    }
  }
  return text;
}

}  // namespace sluice::raft::model
