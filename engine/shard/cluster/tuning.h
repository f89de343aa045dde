// Gives the parts of a shard the settings that count: those of a trial, of the cluster, and of the
// node, in this order.
//
// A weak fsync policy begins only when the run mark says so on the disk. Otherwise a power failure
// could take acknowledged entries, and the next start would not know it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "engine/catalogue/catalogue.h"
#include "engine/group/groups.h"
#include "engine/io/io.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/group_commit.h"
#include "engine/storage/run_mark.h"
#include "wire/settings.h"

namespace sluice::shard {

class Tuning {
 public:
  using InUse = std::map<ClusterSetting, SettingInUse>;

  /// All outlive this. `options.config` follows the settings.
  Tuning(io::Io& io, ShardOptions& options, storage::RunMark& mark, storage::GroupCommit& commit,
         group::Groups& groups, Reporter& reporter);

  /// At the start, and with each new catalogue.
  void follow(std::shared_ptr<const catalogue::Catalogue> catalogue);
  /// Once per tick. True if a trial has ended.
  [[nodiscard]] bool tick();

  /// A weak policy that waits for the run mark is not in it yet.
  [[nodiscard]] InUse in_use() const;
  [[nodiscard]] ListenerBoard::Fsync fsync() const;

 private:
  void apply();
  [[nodiscard]] std::uint64_t lasting_fsync() const;
  [[nodiscard]] group::ClusterDemand::Scope demand_scope() const;
  void set_parts(const InUse& before);
  void settle_fsync();
  void report(const InUse& before);

  io::Io& io_;
  ShardOptions& options_;
  storage::RunMark& mark_;
  storage::GroupCommit& commit_;
  group::Groups& groups_;
  Reporter& reporter_;
  const InUse of_node_;
  InUse wanted_;
  std::shared_ptr<const catalogue::Catalogue> catalogue_;
  std::uint64_t trial_until_ns_ = 0;  // by Io::now_ns(); 0: there is no trial
  std::optional<storage::GroupCommit::Tuning> commit_tuning_;
  bool fsync_is_due_ = false;  // the policy, or the mark for it
};

}  // namespace sluice::shard
