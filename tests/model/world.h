// A world: how many nodes there are, and how much of what may happen.
//
// A search goes through every order of events within these bounds.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "engine/raft/configuration.h"

namespace sluice::raft::model {

/// So many events of each kind may happen in a world.
struct Budget {
  std::uint8_t candidacies = 0;
  std::uint8_t step_downs = 0;  // of leaders that hear no majority
  std::uint8_t crashes = 0;
  std::uint8_t proposals = 0;
  std::uint8_t changes = 0;
  std::uint8_t transfers = 0;
  std::uint8_t trims = 0;
  std::uint8_t reads = 0;
  std::uint8_t damages = 0;  // of one durable entry on one node
};

enum class Network : std::uint8_t {
  /// Each message may arrive at any time, again, or never.
  kMessages,
  /// A node acts, and talks with some of the others. The talk may end after each turn, and whatever
  /// else was sent is lost. Far fewer states, without late messages.
  kTalks,
};

struct World {
  std::string_view name;
  std::string_view about;
  std::uint8_t nodes = 3;
  std::uint8_t founders = 0;  // the first nodes; 0: all
  std::uint8_t term_max = 2;
  Budget budget = {};
  Network network = Network::kMessages;
  /// A write is durable some time after it was handed out, and a crash may come before.
  bool slow_disks = false;
  /// A crash takes the vote, the newest terms and any end of the log: Options::lost.
  bool crashes_lose = false;
  /// With `crashes_lose`: the node knows that it is an old copy, and that the cluster has the
  /// voters of the first change. It does not abstain.
  bool loses_as_copy = false;
  /// Entries are acknowledged from memory, unless Raft asks for the disk. Each crash is a power
  /// failure, and the changes are those of the demand.
  bool weak_fsync = false;
  /// Pre-votes are asked for. Else a node that times out gets all of them at once.
  bool pre_votes = false;
  /// Messages that have no effect by the rules of Raft are forgotten: see Node::ignores().
  bool forget_late = true;
  /// Node 1 leads in term 1 at the beginning, and all logs are equal.
  bool begins_led = false;
  /// Voters and learners that may be asked for.
  std::vector<Configuration> changes = {};
};

/// All worlds: those that end soon, and larger ones to be run by hand.
[[nodiscard]] const std::vector<World>& worlds();

}  // namespace sluice::raft::model
