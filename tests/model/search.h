// Breadth first through all states of a world. So the first broken promise comes with one of the
// shortest ways to it.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/history.h"
#include "tests/model/local_steps.h"
#include "tests/model/world.h"

namespace sluice::raft::model {

struct Limits {
  std::uint64_t states_max = 4'000'000'000;
  std::uint64_t seconds_max = 3'600;
};

class Search {
 public:
  enum class Outcome : std::uint8_t { kComplete, kBroken, kLimit };

  Search(const World& world, Limits limits);

  [[nodiscard]] Outcome run();

  [[nodiscard]] std::uint64_t states() const { return ways_.size(); }
  /// Events on the longest of the shortest ways.
  [[nodiscard]] std::uint32_t depth() const { return depth_; }
  [[nodiscard]] std::size_t node_states() const { return steps_.nodes().size(); }
  [[nodiscard]] std::size_t messages() const { return steps_.messages().size(); }
  /// The longest log that was committed. A search that gets nowhere proves nothing.
  [[nodiscard]] std::size_t committed_max() const { return committed_max_; }
  [[nodiscard]] std::size_t histories() const { return histories_.size(); }
  /// The way to the event that was tried last, and which promise it broke. A line for each event.
  void print_way(const char* broken);

 private:
  struct State {
    std::uint32_t number = 0;  // in ways_
    std::uint32_t history = 0;
    Budget left;
    std::array<std::uint32_t, kNodesMax> nodes{};
    std::vector<std::uint32_t> messages;   // in order of their numbers
    bool talks = false;                    // then, until the talk ends:
    std::size_t speaker = 0;               // the node that acted
    NodeSet reached = 0;                   // by it
    std::vector<std::uint32_t> in_flight;  // what was said last
    std::vector<std::uint32_t> said;       // everything
  };
  /// A step of a world, in 32 bits: ways are kept for all states.
  class Event {
   public:
    Event() = default;
    /// `argument`: of the action, and of a talk also the reached nodes and the turns.
    Event(Action action, std::size_t node, std::uint32_t argument)
        : bits_(static_cast<std::uint32_t>(action) << 27 | static_cast<std::uint32_t>(node) << 24 |
                argument) {}
    [[nodiscard]] Action action() const { return static_cast<Action>(bits_ >> 27); }
    [[nodiscard]] std::size_t node() const { return bits_ >> 24 & 7; }
    [[nodiscard]] std::uint32_t argument() const { return bits_ & ((1u << 24) - 1); }

   private:
    std::uint32_t bits_ = 0;
  };
  struct Way {
    std::uint32_t from;
    Event event;
  };

  [[nodiscard]] State first_state();
  void expand(const State& state);
  void expand_messages(const State& state);
  void expand_actions(const State& state, std::size_t node);
  void expand_losses(const State& state, std::size_t node);
  void expand_damage(const State& state, std::size_t node);
  void try_action(const State& state, std::size_t node, Action action, std::uint32_t argument);
  void try_talks(const State& state, Event event);
  void reach(const State& state, Event event);
  void reach_after_talk(State state, Event event);

  [[nodiscard]] bool begin(State& state, std::size_t node, Action action, std::uint32_t argument);
  void turn(State& state);
  void end_talk(State& state);
  void replay(State& state, Event event);
  [[nodiscard]] bool let(State& state, std::size_t node, Action action, std::uint32_t argument);
  void post(State& state, std::uint32_t message);
  void forget(State& state, std::size_t node);

  void check(const State& state, std::size_t node, std::uint32_t before, const LocalStep& step);
  void check_commits(const State& state, std::size_t node, const Node& before,
                     std::size_t committed_before);
  [[nodiscard]] bool majority_holds(const State& state, const Configuration& members,
                                    const Node& leader, Index index) const;
  void check_electable(const State& state);
  void check_votes(const State& state, std::size_t node);
  void check_logs(const State& state, std::size_t node);
  [[nodiscard]] std::uint32_t note(std::uint32_t history, std::uint32_t node);

  [[nodiscard]] std::uint64_t hash(const State& state) const;
  void pack(const State& state, std::uint32_t number);
  [[nodiscard]] State unpack(const std::vector<std::uint32_t>& from, std::size_t& at) const;
  [[nodiscard]] std::string text(Event event) const;
  [[nodiscard]] const Node& node_of(const State& state, std::size_t node) const {
    return steps_.nodes()[state.nodes[node]];
  }

  World world_;
  Limits limits_;
  std::vector<Renaming> renamings_;
  LocalSteps steps_;
  Numbered<History> histories_;
  NumberTable noted_;
  NumberTable seen_;
  std::vector<Way> ways_;
  std::vector<std::uint32_t> next_layer_;
  std::uint32_t depth_ = 0;
  const char* broken_ = nullptr;
  std::uint32_t trying_from_ = 0;
  std::size_t committed_max_ = 0;
  Event trying_{};
};

}  // namespace sluice::raft::model
