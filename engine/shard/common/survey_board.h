// What each shard knows of its groups' members, for automatic membership on shard 0. Any thread may
// call the functions.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "engine/placement/membership.h"

namespace sluice::shard {

class SurveyBoard {
 public:
  /// `revision`: of the catalogue that the groups were compared with.
  void put(ShardId shard, std::uint64_t revision, placement::GroupSurvey survey) {
    const std::lock_guard lock(mutex_);
    surveys_[shard] = {revision, std::move(survey)};
  }

  /// Returns nothing until all shards have compared their groups with this catalogue.
  [[nodiscard]] std::optional<placement::GroupSurvey> of_node(std::uint32_t shards,
                                                              std::uint64_t revision) const {
    const std::lock_guard lock(mutex_);
    if (surveys_.size() < shards) return std::nullopt;
    placement::GroupSurvey all;
    for (const auto& [shard, entry] : surveys_) {
      if (entry.first != revision) return std::nullopt;
      all.add(entry.second);
    }
    return all;
  }

 private:
  mutable std::mutex mutex_;
  std::map<ShardId, std::pair<std::uint64_t, placement::GroupSurvey>> surveys_;
};

}  // namespace sluice::shard
