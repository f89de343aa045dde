// The logs that a session has acquired (wire/README.md, "Tenures"). The simulator runs it too.
//
// One heartbeat keeps all their leases. So a log that the program no longer uses must be released
// here: one whose writer is dropped, or has failed a lease ago, or whose acquisition has failed
// with an unknown outcome.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <stop_token>
#include <vector>

#include "engine/session/done.h"
#include "engine/session/fenced_writer.h"
#include "engine/session/log_writer.h"

namespace sluice::session {

/// One opening of a log's writer.
struct Claim {
  Claim(Cluster& cluster, GroupId log)
      : group(log), writer(std::make_shared<FencedWriter>(cluster, log)) {}

  // These do not change once the program has it, so any thread may read them.
  const GroupId group;
  const std::shared_ptr<FencedWriter> writer;
  Sequence opening;
  Index end;
  std::uint64_t token = 0;
  std::uint32_t lease_ms = 0;  // 0: it was not acquired

  enum class State : std::uint8_t {
    kAcquiring,
    kOpen,
    kReleasing,  // the log may still have its opening, or that of its successor
    kOver,
  };
  State state = State::kOpen;
  Sequence successor;            // the opening that its reopenings ask for
  std::uint32_t reopenings = 0;  // under way
  std::uint64_t failed_ms = 0;   // when it was first seen as failed; 0: never
  std::uint64_t token_min = 0;   // its release must void the acquisitions that name a lower one
};

class Tenures {
 public:
  using Claimed = Outcome<std::shared_ptr<Claim>>;

  /// Destroy it before the cluster, and after the tasks that it has returned.
  explicit Tenures(Cluster& cluster) : cluster_(cluster), session_(cluster.io().random()) {}

  // As in Session and LogWriter.
  Task<Claimed> open(GroupId group);
  /// After `stop` it asks no more, and ends with kShuttingDown unless it has got the log.
  Task<Claimed> acquire(GroupId group, client::AcquireOptions options, std::stop_token stop = {});
  Task<Claimed> reopen(std::shared_ptr<Claim> claim);
  Task<Outcome<void>> release(std::shared_ptr<Claim> claim);
  /// The program has no handle of the writer any more.
  void drop(std::shared_ptr<Claim> claim);

  /// The first step of closing: ends the acquisitions that wait.
  void stop_acquiring();
  /// The second one. What cannot be released at the first try is left to its lease.
  void release_all();
  /// Returns true if it releases nothing by itself now.
  [[nodiscard]] bool idle() const;

 private:
  Task<Outcome<void>> await_grant(Claim& claim, client::AcquireOptions options,
                                  std::stop_token stop);
  Task<Outcome<void>> ask_release(Claim& claim);
  Task<> await_appends(const Claim& claim);
  void hold(std::shared_ptr<Claim> claim);
  Chore beat();
  [[nodiscard]] bool has_failed_for_good(Claim& claim) const;
  void release_later(std::shared_ptr<Claim> claim);
  Chore release_due();

  Cluster& cluster_;
  const std::uint64_t session_;
  bool has_acquired_ = false;
  bool is_closing_ = false;
  std::vector<std::shared_ptr<Claim>> held_;
  std::deque<std::shared_ptr<Claim>> due_;  // to be released
  std::uint32_t period_ms_ = 0;             // of heartbeat_
  Chore heartbeat_;
  std::array<Chore, 128> releases_;
};

}  // namespace sluice::session
