// One node of a world: a real Raft object, its log and its disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/raft/raft.h"
#include "tests/model/damage.h"
#include "tests/model/hash.h"
#include "tests/model/world.h"

namespace sluice::raft::model {

/// An entry, as far as it can be told from others: a leader writes one entry at an index.
struct Entry {
  std::uint8_t term = 0;
  std::uint8_t author = 0;
  bool noop = false;
  std::uint8_t configuration = 0;  // number of the configuration that it says; 0: none
  bool operator==(const Entry&) const = default;
};

/// Configurations have numbers from 1 and stay where they are.
[[nodiscard]] std::uint8_t number_of(const Configuration& configuration);
[[nodiscard]] const Configuration& configuration_of(std::uint8_t number);

/// A LogStart whose configuration has a number.
struct StartMessage {
  LogStart start;
  std::uint8_t configuration = 0;
};

struct Message {
  NodeId from;
  NodeId to;
  std::variant<VoteRequest, VoteReply, AppendRequest, AppendReply, StartMessage, Control> body;
  std::vector<Entry> entries = {};  // of an AppendRequest

  [[nodiscard]] std::uint64_t hash(const Renaming& renaming) const;
  [[nodiscard]] Term term() const;
  /// A vote, not a pre-vote, that was given.
  [[nodiscard]] bool grants() const;
  [[nodiscard]] bool asks_to_campaign() const;
  [[nodiscard]] std::string text() const;
};

/// What happens to one node.
enum class Action : std::uint8_t {
  kReceive,    // a message
  kTick,       // heartbeats, and whatever is repeated
  kTimeOut,    // a follower campaigns, a leader without followers steps down
  kWrite,      // the oldest write that is under way becomes durable
  kCrash,      // and restarts. Argument: so many of the writes under way became durable
  kRelink,     // the connection to node `argument` is made anew
  kPropose,    //
  kChange,     // the members. Argument: index in World::changes
  kTransfer,   // the leadership. Argument: to whom
  kTrim,       // everything that is committed
  kRead,       // asks for a read index
  kLose,       // a crash with damage. Argument: so many entries stay
  kBound,      // the others name their terms. Argument: the highest
  kDamage,     // a durable entry goes bad, and the node finds that out. Argument: its index
  kFindAgain,  // damage that a restart made it forget. Argument: the index
  kRepair,     // from another node. Argument: the index
  kReview,     // tells Raft the first damaged entry that is not committed now
  kGiveUp,     // expects no repair up to the index `argument`, until the next review
  kEndTalk,    // nothing is on its way any more
};

[[nodiscard]] constexpr bool restarts(Action action) {
  return action == Action::kCrash || action == Action::kLose;
}

class Node {
 public:
  Node(const World& world, NodeId self);

  /// Lets `action` happen, with everything that this node does by itself then. False if it is not
  /// possible now. What the node says is appended to `sent`. As a leader it sends entries and
  /// heartbeats to `reached` only: the links to the others are busy.
  [[nodiscard]] bool act(const World& world, Action action, std::uint32_t argument,
                         const Message* message, NodeSet reached, std::vector<Message>& sent);

  [[nodiscard]] std::uint64_t hash(const Renaming& renaming) const;
  /// A message that cannot have an effect on this node any more, by the rules of Raft.
  [[nodiscard]] bool ignores(const Message& message) const;

  [[nodiscard]] const Raft& raft() const { return raft_; }
  [[nodiscard]] NodeId self() const { return self_; }
  /// The entry at `index`; nullptr: trimmed, or not there.
  [[nodiscard]] const Entry* at(Index index) const;
  /// True if the log has the entry at `index` and its bytes are intact.
  [[nodiscard]] bool can_read(Index index) const;
  [[nodiscard]] const Damage& damage() const { return damage_; }
  /// The disk would have this entry after a crash now, or it was trimmed. It may be damaged.
  [[nodiscard]] bool disk_holds(Index index, const Entry& entry) const;
  [[nodiscard]] Index disk_last_index() const { return disk_.prev_index + disk_.entries.size(); }
  [[nodiscard]] std::size_t disk_entries() const { return disk_.entries.size(); }
  [[nodiscard]] std::size_t writes_under_way() const { return writes_.size(); }
  /// Number of the last question for a read index since the start. 0: none.
  [[nodiscard]] std::uint64_t question() const { return question_; }
  /// The first thing that contradicts itself in this node. nullptr: nothing does.
  [[nodiscard]] const char* broken() const;
  [[nodiscard]] std::string text() const;

 private:
  /// What a restarted node finds.
  struct Image {
    HardState hard_state;
    Index prev_index;
    Term prev_term;
    ConfigurationAt base;  // in force at prev_index
    std::vector<Entry> entries;
  };
  struct EntryAt {
    Index index;
    Entry entry;
  };
  using Write = std::variant<HardState, EntryAt, StartMessage>;

  [[nodiscard]] static Raft start(const World& world, NodeId self, const Image& disk,
                                  std::uint32_t starts, bool crashed = false, bool lost = false);
  void receive(const Message& message);
  void receive(NodeId from, const AppendRequest& request, const std::vector<Entry>& entries);
  void receive(NodeId from, const StartMessage& start);
  [[nodiscard]] bool has_news() const;
  void tick_until_time_out(const World& world);
  void restart(const World& world, std::size_t writes_done, bool lost = false);
  void lose(const World& world, std::size_t entries_kept);
  [[nodiscard]] bool trim();
  void settle(const World& world, NodeSet reached, std::vector<Message>& sent);
  void drain(std::vector<Message>& sent);
  [[nodiscard]] bool append_own();
  [[nodiscard]] bool send_appends(const World& world, NodeSet reached, std::vector<Message>& sent);
  void append(const Entry& entry);
  void put(const Write& write);
  void finish_write();
  [[nodiscard]] bool offer_from_memory();

  NodeId self_;
  Image disk_;
  Raft raft_;
  std::vector<Entry> log_;     // from raft_.log().first_index() on
  std::vector<Write> writes_;  // under way, oldest first
  std::size_t in_memory_ = 0;  // the first of them, which Raft has taken from memory
  Damage damage_;
  std::uint32_t starts_ = 0;
  std::uint64_t question_ = 0;
};

}  // namespace sluice::raft::model
