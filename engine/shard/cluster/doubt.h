// Collects what the groups of a shard have to know while its logs are in doubt: after a rollback, a
// cut or a strict start (upkeep/rejoin.h). Raft draws the conclusions (raft/eligibility.h).
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "engine/config.h"
#include "engine/group/successor.h"
#include "engine/raft/eligibility.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

class Doubt {
 public:
  /// Suspicion::has_waited is true after this number of election time-outs.
  static constexpr std::uint64_t kPatienceTimeouts = 10;

  struct Facts {
    bool rejoins = false;
    bool is_copy = false;    // a witness has proved a rollback
    bool may_elect = false;  // the node has its terms, and is connected to all voters
  };

  /// Both outlive this. `members` follows the catalogue.
  Doubt(const Config& config, const group::Members& members) : config_(config), members_(members) {}

  /// True if suspicion() has changed.
  bool tick(const Facts& facts, std::uint64_t passed_ticks) {
    waited_ticks_ = facts.rejoins && facts.may_elect ? waited_ticks_ + passed_ticks : 0;
    if (!facts.rejoins && !facts.is_copy) return std::exchange(suspicion_, nullptr) != nullptr;
    const raft::Suspicion now{
        .voters = members_.voters,
        .rejoins = facts.rejoins,
        .is_copy = facts.is_copy,
        .has_waited = waited_ticks_ >= kPatienceTimeouts * election_ticks(config_),
        .accepts_loss = config_.accept_data_loss};
    if (suspicion_ != nullptr && *suspicion_ == now) return false;
    suspicion_ = std::make_shared<const raft::Suspicion>(now);
    return true;
  }
  void on_members() { waited_ticks_ = 0; }

  /// nullptr: there is no doubt.
  [[nodiscard]] const std::shared_ptr<const raft::Suspicion>& suspicion() const {
    return suspicion_;
  }

  /// Two voters elect nobody without the copy's vote, and neither do nodes after a strict start.
  [[nodiscard]] bool copy_abstains() const {
    const std::size_t voters = members_.voters.size();
    const bool needs_all = voters == 2 || (voters > 2 && config_.strict_start);
    return !needs_all && !config_.accept_data_loss;
  }

 private:
  const Config& config_;
  const group::Members& members_;
  std::shared_ptr<const raft::Suspicion> suspicion_;
  std::uint64_t waited_ticks_ = 0;
};

}  // namespace sluice::shard
