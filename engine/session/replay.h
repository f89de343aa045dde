// One call of Session::replay(): reads the entries behind a checkpoint, and proves that the log
// still has the checkpoint's record.
#pragma once

#include <cstdint>
#include <memory>

#include "engine/session/calls.h"

namespace sluice::session {

/// Its requests keep it alive.
class Replay : public std::enable_shared_from_this<Replay> {
 public:
  struct Request {
    GroupId group;
    client::Checkpoint after;
    std::uint32_t wait_ms = 0;
  };

  /// The wait ends early when `is_closing` becomes true. It and `calls` outlive the call.
  static void start(Calls& calls, const Request& request, const bool& is_closing, Done<Batch> done);

  Replay(Calls& calls, const Request& request, const bool& is_closing, Done<Batch> done);

 private:
  void read(Index from, bool may_wait);
  void take(const client::ReadOutcome& outcome, Index from, bool has_waited);
  void pass_trimmed();
  void verify(Batch batch);
  [[nodiscard]] bool continues(const Batch& batch) const;
  [[nodiscard]] std::unexpected<Error> lost() const;

  Calls& calls_;
  const GroupId group_;
  const client::Checkpoint after_;
  const std::uint64_t deadline_ms_;
  const bool& is_closing_;
  Done<Batch> done_;
  Index start_;  // no record lies between the checkpoint and this index
};

}  // namespace sluice::session
