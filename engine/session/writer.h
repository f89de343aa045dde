// Appends the entries of one session to one group: in order, each at most once.
//
// It keeps each entry until its outcome. If an entry fails, the log refuses those behind it. They
// fail too, or the writer sends them again in the next epoch of its Producer: see AfterFailure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "engine/client/intrusive_list.h"
#include "engine/client/producer.h"
#include "engine/session/append.h"
#include "engine/session/data_path.h"
#include "engine/session/session.h"

namespace sluice::session {

class Writer {
 public:
  /// What becomes of the calls that were made between an entry's call and its failure.
  enum class AfterFailure : std::uint8_t {
    kStop,  // they fail with kSequenceGap, unless they are in the log or have an error of their own
    kGoOn,
  };

  /// Destroy it only while it is idle(), or after the client is closed.
  Writer(Cluster& cluster, GroupId group, AfterFailure after_failure);

  /// It ends later, never inside this call. `entry.many`, if set, has parts.
  void append(Append& entry);
  void append(std::string data, Done<Index> done);
  /// Sends, begins epochs and checks deadlines. Call it in each loop, unless idle().
  void step();
  [[nodiscard]] bool idle() const;

  /// Returns the number of calls that have appended so far.
  [[nodiscard]] std::uint64_t calls() const { return calls_made_; }
  [[nodiscard]] std::size_t calls_open() const { return sent_.size() + waiting_.size(); }
  /// Returns true if the first `count` calls have had their outcomes.
  [[nodiscard]] bool has_finished(std::uint64_t count) const;

 private:
  friend class Append;
  using List = client::IntrusiveList<Append, &Append::link_>;

  void begin();
  [[nodiscard]] bool prepare(Append& entry);
  void on_end(const client::LogEndOutcome& end);
  void send(Append& entry);
  void send_many(Append& entry);
  void take(Append& entry, const client::AppendOutcome& outcome);
  void take_conflict(Append& entry, const client::AppendOutcome& outcome);
  void take_one_of_many(Append& entry, std::size_t at, const client::AppendOutcome& outcome);
  void expire(Errc code);
  [[nodiscard]] std::unexpected<Error> conflict(const Append& entry) const;
  void finish_stopped();
  void succeed(Append& entry, Index index);
  void fail(List& list, Append& entry, std::unexpected<Error> why);

  Cluster& cluster_;
  const GroupId group_;
  const AfterFailure after_failure_;
  client::Producer producer_;
  List sent_;     // without an outcome, or to be sent again; older than all of waiting_
  List waiting_;  // for an open epoch
  std::uint64_t retry_at_ms_ = 0;
  std::uint64_t calls_made_ = 0;
  std::optional<client::LastEntry> last_;  // of the log, as this writer last heard
  bool asks_end_ = false;                  // for the condition of the first entry of waiting_
};

}  // namespace sluice::session
