// A client::LogWriter on the session's thread. The simulator runs it too.
//
// The leader takes a record only with the epoch of the log's writer, and only as the successor of
// its last record. This class never begins a second epoch, and never uses a sequence twice. So the
// log has a prefix of its records.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>

#include "engine/session/data_path.h"
#include "engine/session/log_writer.h"

namespace sluice::session {

/// Its appends keep it alive, but its tasks do not.
class FencedWriter : public std::enable_shared_from_this<FencedWriter> {
 public:
  FencedWriter(Cluster& cluster, GroupId group) : cluster_(cluster), group_(group) {}

  /// Fences the earlier writers, and returns the end of the log. Call it once, and the other
  /// functions only after its success.
  Task<Outcome<Index>> open();
  /// `records`: as in client::EntryOptions. Appends succeed in the order of the calls.
  void append(std::span<const std::byte> data, std::uint32_t records, Done<client::Written> done);
  Task<Outcome<void>> check_owner();
  /// Refuses all later calls. The appends so far go on. Returns the error for the caller.
  Error stop(const Error& why);

  /// Returns true if each append has had its outcome.
  [[nodiscard]] bool idle() const { return open_.empty(); }
  /// Returns the number of appends that were sent so far, and of those that have had an outcome.
  [[nodiscard]] std::uint64_t sent() const { return finished_ + open_.size(); }
  [[nodiscard]] std::uint64_t finished() const { return finished_; }

 private:
  struct Pending {
    Done<client::Written> done;
    std::uint32_t count = 0;  // of its records
    std::optional<client::AppendOutcome> outcome{};
  };

  void take(std::uint64_t number, const client::AppendOutcome& outcome);
  [[nodiscard]] Pending finish_oldest();
  void fail_all(const Error& why);
  [[nodiscard]] Error explain(const client::AppendOutcome& outcome) const;
  [[nodiscard]] Error fenced() const;
  [[nodiscard]] Error stopped() const;

  Cluster& cluster_;
  const GroupId group_;
  ProducerEpoch epoch_ = kNoEpoch;  // until open() has succeeded
  Sequence acknowledged_;           // behind the last record that has succeeded
  Sequence next_;
  std::deque<Pending> open_;
  std::uint64_t finished_ = 0;
  std::optional<Error> failure_;
};

}  // namespace sluice::session
