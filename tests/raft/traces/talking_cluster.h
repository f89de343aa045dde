// Raft nodes that do only what a trace tells them, and describe what follows from it.
//
// Nothing happens by itself: a message waits until deliver(), and a write until write(). So a trace
// shows each step of the protocol, and can stop the cluster between any two of them.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/raft/invariants.h"
#include "engine/raft/raft.h"
#include "tests/raft/traces/words.h"

namespace sluice::raft {

class TalkingCluster {
 public:
  /// Nodes 1 to `nodes`, with empty logs and connections to each other.
  explicit TalkingCluster(std::uint32_t nodes);

  /// Time passes for all nodes until one of them does something. With `only`, the timers of the
  /// other nodes stand still: a trace chooses who times out first.
  void wait(std::uint32_t only = 0);
  /// Delivers the messages that are on their way now; only those from one node to another, if both
  /// are given.
  void deliver(std::uint32_t from = 0, std::uint32_t to = 0);
  /// The disk of a node, or of all, finishes what it was given.
  void write(std::uint32_t id = 0);
  /// The disk of a node finishes its entries up to `last`. Later entries stay in memory.
  /// Errors: the node is stopped, or `last` is not an entry that waits for the disk.
  void write_up_to(std::uint32_t id, Index last);
  /// Elects the first leader, without a description of each step.
  void elect();
  /// Writes and delivers until nothing is left to do.
  void settle();

  /// A client appends an entry at node `id`.
  void append(std::uint32_t id, std::string_view text);
  /// A client of node `id` asks for a linearizable read.
  void read(std::uint32_t id);
  /// An operator moves the leadership.
  void transfer(std::uint32_t from, std::uint32_t to);
  /// All nodes that run delete their entries before `first`, which must be committed there.
  void trim(Index first);

  /// Cuts the connections of a node. What is on its way there is lost.
  void cut(std::uint32_t id);
  void mend(std::uint32_t id);
  /// The process ends, and keeps only what its disk has.
  void stop(std::uint32_t id);
  void start(std::uint32_t id);

  [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(nodes_.size()); }
  /// Returns the lines since the last call.
  [[nodiscard]] std::vector<std::string> take_lines() { return std::exchange(lines_, {}); }

 private:
  /// The part a node plays now.
  struct Standing {
    Role role = Role::kFollower;
    HardState hard_state;
    NodeId leader;
  };
  struct Node {
    std::unique_ptr<Raft> raft;  // null while the process is stopped
    HardState disk_state;        // what the next start finds
    LogView disk_log;            // likewise
    bool linked = true;
    Invariants invariants;
    // What the trace has described already.
    Standing standing;
    Index committed;
    std::uint64_t reads_answered = 0;
  };
  struct Letter {
    std::uint32_t from = 0;
    std::uint32_t to = 0;
    Message message;
  };

  [[nodiscard]] Node& at(std::uint32_t id) { return nodes_[id - 1]; }
  /// Errors: the node is stopped.
  [[nodiscard]] Raft& raft_of(std::uint32_t id);
  [[nodiscard]] bool can_talk(std::uint32_t a, std::uint32_t b);
  void run(std::uint32_t id);
  void finish_writes(std::uint32_t id, Index last);
  void link(std::uint32_t id, bool up);
  void receive(std::uint32_t to, NodeId from, const Message& message);
  void receive_entries(std::uint32_t to, NodeId from, const Entries& entries);

  /// Does what a node decided after a fact: describes it, and puts its messages on their way.
  void follow_up(std::uint32_t id);
  void send_entries(std::uint32_t id, std::uint32_t to);
  void describe_role(std::uint32_t id);
  void describe_commits(std::uint32_t id);
  void post(std::uint32_t from, NodeId to, Message message);
  [[nodiscard]] std::string text_at(Index index, Term term) const;
  void say(std::string line) { lines_.push_back(std::move(line)); }

  std::vector<Node> nodes_;
  std::deque<Letter> on_their_way_;
  std::map<std::pair<Index, Term>, std::string> texts_;  // of the entries, which Raft does not hold
  std::vector<std::string> lines_;
};

}  // namespace sluice::raft
