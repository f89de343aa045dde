// min.insync.replicas above a majority: a batch is committed as usual, but its answer waits for the
// other copies. Each shard has one of these for its own partitions.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "engine/local/group_view.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::kafka {

class Copies {
 public:
  using Done = std::move_only_function<void(bool has_enough)>;
  /// Asks the log as LocalLogEnd::copies does. The answer must not come inside the call.
  using Ask = std::function<void(GroupId, std::uint32_t count, std::function<void(Errc)>)>;

  explicit Copies(Ask ask) : ask_(std::move(ask)) {}

  /// Returns true if a commit alone does not give so many copies.
  [[nodiscard]] static bool exceeds_majority(const GroupView& group, std::uint32_t count) {
    return count > group.voters().size() / 2 + 1;
  }
  /// Returns false if a batch should not be stored, because it would wait in vain.
  [[nodiscard]] bool can_reach(const GroupView& group, std::uint32_t count) const;
  /// Calls `done` when `count` voters have all that is committed now, or when that has failed.
  void await(GroupId group, std::uint32_t count, Done done);

 private:
  /// A partition has one question at a time, so a slow node cannot take the shard's buffers.
  struct Question {
    std::uint32_t count = 0, next_count = 0;
    std::vector<Done> waiting{}, next{};
    bool is_overdue = false;  // an earlier one has timed out, and this one notices the recovery
  };

  void ask(GroupId group, std::uint32_t count);
  void on_answer(GroupId group, Errc code);

  const Ask ask_;
  std::map<GroupId, Question> questions_;
};

}  // namespace sluice::kafka
