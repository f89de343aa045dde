// The consumers of a session. A turn steps only those with news, so its cost does not depend on
// their number. What is due by the clock waits for the next sweep, which visits all of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/session/member.h"
#include "engine/session/offsets_log.h"
#include "engine/session/plan.h"

namespace sluice::session {

class Roster {
 public:
  Roster(Cluster& cluster, OffsetsLog& log) : cluster_(cluster), log_(log) {}

  /// As in Member.
  void add(std::uint64_t number, std::vector<GroupId> groups, client::ConsumerOptions options,
           bool alone, std::shared_ptr<LossCount> losses);
  /// Returns the member for one call, or nullptr after remove().
  [[nodiscard]] Member* find(std::uint64_t number);
  void remove(std::uint64_t number);
  void clear();

  /// Call it in each loop, before OffsetsLog::step().
  void step();
  /// Returns true if a member had not ended at its last step.
  [[nodiscard]] bool has_running() const { return running_ > 0; }

 private:
  /// The members with one name.
  struct Circle {
    Plan plan;
    std::set<std::uint64_t> numbers;
  };
  struct Slot {
    std::map<std::string, Circle>::iterator circle;
    std::optional<Member> member;
    bool is_due = false;
    bool is_running = true;
  };

  void wake(std::uint64_t number, Slot& slot);
  void plan_again(const std::string& name, Circle& circle);
  void step(Slot& slot, bool sweeps);

  Cluster& cluster_;
  OffsetsLog& log_;
  std::map<std::string, Circle> circles_;
  std::map<std::uint64_t, Slot> slots_;
  std::vector<std::uint64_t> due_, stepped_;
  std::size_t running_ = 0;
  std::uint64_t swept_ms_ = 0;
};

}  // namespace sluice::session
