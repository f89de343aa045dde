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

#include "engine/session/append.h"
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
  /// In the place of open(), for an epoch that the leader has begun (tenures.h).
  void adopt(ProducerEpoch epoch, Sequence opening);
  /// Appends succeed in the order of the calls. That of a stopped writer fails inside this call.
  void append(Append& record);
  Task<Outcome<void>> check_owner();
  /// Refuses all later calls. The appends so far go on. Returns the error for the caller.
  Error stop(const Error& why);

  /// Returns the first sequence of its epoch.
  [[nodiscard]] Sequence opening() const { return opening_; }
  [[nodiscard]] bool has_stopped() const { return failure_.has_value(); }
  /// Returns true if each append has had its outcome.
  [[nodiscard]] bool idle() const { return finished_ == sent_; }
  /// Returns the number of appends that were sent so far, and of those that have had an outcome.
  [[nodiscard]] std::uint64_t sent() const { return sent_; }
  [[nodiscard]] std::uint64_t finished() const { return finished_; }

  /// True while a Core waits for it.
  bool is_watched = false;

 private:
  /// A record at the client. After a failure it outlives its append.
  struct Pending final : Handler<client::AppendOutcome> {
    Pending(FencedWriter& of, Append& record) : writer(of), append(&record) {}
    void take(const client::AppendOutcome& outcome) override;

    FencedWriter& writer;
    Append* append;  // nullptr: it has had its outcome
    Index index{};   // the answer
    Term term{};
    Errc code{};
    client::Status status{};
    bool is_answered = false;
  };

  void take_answers();
  [[nodiscard]] Append& finish(Pending& record);
  void fail_all(const Error& why);
  [[nodiscard]] Error explain(const Pending& outcome) const;
  [[nodiscard]] Error fenced() const;
  [[nodiscard]] Error stopped() const;

  Cluster& cluster_;
  const GroupId group_;
  ProducerEpoch epoch_ = kNoEpoch;  // until open() has succeeded
  Sequence opening_;
  Sequence acknowledged_;  // behind the last record that has succeeded
  Sequence next_;
  std::deque<Pending> open_;
  std::shared_ptr<FencedWriter> self_;  // unless open_ is empty
  std::uint64_t sent_ = 0;
  std::uint64_t finished_ = 0;
  std::optional<Error> failure_;
};

}  // namespace sluice::session
