// Compares the committed logs with those of each other member, from time to time.
//
// Each batch has the checksum of the one before. So one checksum at the commit index compares the
// whole log, and if it differs, halving finds the first entry that differs. Nothing is repaired: a
// node cannot know which of two intact logs is the right one.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "engine/upkeep/context.h"
#include "wire/figures.h"
#include "wire/repair.h"

namespace sluice::upkeep {

class ChainCheck {
 public:
  explicit ChainCheck(Context& context);

  void tick();
  void on_question(NodeId from, const Message& question);
  void on_answer(NodeId from, const Message& answer);
  void read(Figures& figures) const;

 private:
  struct Probe {
    GroupId group;
    Index equal_to;      // or trimmed up to here
    Index differs_at{};  // 0: no difference is known
    Index asked;
    std::uint32_t tries = 0;
  };

  [[nodiscard]] wire::RepairItem look_up(GroupId id, Index index) const;
  [[nodiscard]] bool choose_peer();
  /// False: the probe has ended.
  [[nodiscard]] bool take(Probe& probe, const wire::RepairItem& theirs);

  Context& context_;
  std::uint64_t next_ns_;
  NodeId peer_;                // that is compared, or was last in this round
  replication::Lane lane_;     // and which of its shards
  std::vector<Probe> probes_;  // the last ones are asked for
  std::size_t asked_count_ = 0;
  std::uint64_t number_ = 0;
  std::map<std::pair<GroupId, NodeId>, Index> differences_;
};

}  // namespace sluice::upkeep
