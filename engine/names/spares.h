// Makes groups before names need them, so that a creation waits for no election.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "engine/admin/cluster.h"
#include "engine/names/directory_log.h"
#include "engine/names/host.h"
#include "engine/names/signal.h"

namespace sluice::names {

class Spares {
 public:
  static constexpr std::uint32_t kBlockMax = 4096;

  Spares(admin::Cluster& cluster, const Host& host, DirectoryLog& log)
      : cluster_(cluster), host_(host), log_(log) {}

  /// Ends when there is a spare, or when somebody else has reserved the name.
  Task<Outcome<void>> await_for(std::string name);
  /// Precondition: await_for() has just found one.
  [[nodiscard]] GroupId take();
  /// Begins to make more if there are too few. Only creations call it, so the target of a copy uses
  /// no numbers.
  void refill();

 private:
  [[nodiscard]] bool has_one();
  void pop();
  [[nodiscard]] std::uint32_t count_ahead() const;
  [[nodiscard]] std::uint32_t count_wanted();
  Task<> add_blocks();
  Task<Outcome<void>> add_block(std::uint32_t count);

  admin::Cluster& cluster_;
  const Host& host_;
  DirectoryLog& log_;
  std::set<std::string> waiting_;
  std::uint32_t block_max_ = kBlockMax;  // less near the cluster's limit
  std::uint64_t next_ahead_ms_ = 0;
  std::optional<admin::Error> refusal_;  // of the last block
  bool adds_blocks_ = false;
  Signal block_end_;
  Task<> blocks_;
};

}  // namespace sluice::names
