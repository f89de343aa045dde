// The steps of `sluice recover --lost` (README.md). They store nothing, and can be repeated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "engine/admin/cluster.h"
#include "engine/recovery/verdict.h"

namespace sluice::recovery {

class Recovery {
 public:
  template <class T>
  using Step = admin::Task<admin::Outcome<T>>;
  using Verdicts = std::map<GroupId, Verdict>;  // without the healthy groups

  struct Options {
    std::vector<NodeId> lost;
    /// These groups begin again without entries if no survivor has a copy.
    std::set<GroupId> to_empty{};
    /// It gives up if it has forced no group for this time.
    std::uint32_t patience_ms = 60'000;
    std::function<void(GroupId, const Verdict&)> on_forced{};
  };

  Recovery(admin::Cluster& cluster, Options options)
      : cluster_(cluster),
        options_(std::move(options)),
        retry_(cluster, options_.patience_ms, kPauseMs) {}

  /// Changes nothing.
  Step<Verdicts> preview();
  /// Returns the groups without a copy. All others can elect a leader.
  Step<Verdicts> run();

  [[nodiscard]] const client::MembersOutcome& members() const { return members_; }
  /// Counts the requests for a change that have ended.
  [[nodiscard]] std::size_t changes() const { return changes_; }

 private:
  static constexpr std::uint64_t kPauseMs = 200;
  using Survey = std::map<GroupId, Survivors>;

  [[nodiscard]] bool is_lost(NodeId node) const;
  admin::Task<client::MembersOutcome> change(client::MembersOptions request);
  Step<void> find_survivors();
  Step<void> refuse_lost();
  Step<Survey> survey();
  [[nodiscard]] admin::Outcome<Verdicts> judge_all(const Survey& groups) const;
  Step<Verdicts> force_groups(GroupId last);
  Step<void> force(GroupId id, const Survivors& group, Verdict verdict);
  Step<void> remove_lost();

  admin::Cluster& cluster_;
  const Options options_;
  admin::Retry retry_;
  client::MembersOutcome members_;          // the newest that a survivor knows
  std::map<NodeId, std::uint32_t> shards_;  // of each survivor
  std::size_t changes_ = 0;
};

}  // namespace sluice::recovery
