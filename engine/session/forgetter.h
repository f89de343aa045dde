// Deletes names on the condition that the offsets group has got no record since they were chosen.
// So it cannot hit a consumer that has just joined.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "engine/client/producer.h"
#include "engine/session/offsets_log.h"

namespace sluice::session {

class Forgetter {
 public:
  using Names = std::vector<std::string>;
  /// `now_ns` is by the leader's clock, so that a wrong clock here deletes nothing.
  using Choose = std::function<Names(const Ledger& ledger, std::uint64_t now_ns)>;

  /// Destroy it only while it is idle(), or after the client is closed.
  Forgetter(Calls& calls, OffsetsLog& log) : calls_(calls), log_(log) {}

  /// Deletes names until `choose` returns none. It chooses again if another record comes first.
  /// `done` gets the deleted names. Precondition: idle(), and the log knows its group.
  void begin(Choose choose, Done<Names> done);
  /// Call it in each loop, before OffsetsLog::step().
  void step();
  [[nodiscard]] bool idle() const { return !done_; }

 private:
  void begin_epoch();
  void catch_up();
  void send();
  void finish(Outcome<Names> outcome);

  Calls& calls_;
  OffsetsLog& log_;
  std::optional<client::Producer> producer_;
  Choose choose_;
  Done<Names> done_;
  Names forgotten_;
  std::optional<Error> failure_;
  std::size_t open_ = 0;   // requests
  bool has_time_ = false;  // the log has taken a record since begin()
  bool is_current_ = false;
  std::uint64_t give_up_ms_ = 0;
};

}  // namespace sluice::session
