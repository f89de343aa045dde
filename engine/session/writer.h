// Appends the entries of one session to one group: in order, each at most once.
//
// It keeps each entry until its outcome. If an entry fails, the log refuses those behind it. They
// fail too, or the writer sends them again in the next epoch of its Producer: see AfterFailure.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/client/producer.h"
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

  /// `done` runs later, never inside this call.
  void append(std::string data, Done<Index> done, const client::EntryOptions& options = {});
  /// `sizes` is not empty, and adds up to the size of `data`.
  void append_many(std::string data, std::vector<std::size_t> sizes, Done<std::vector<Index>> done);
  /// Sends, begins epochs and checks deadlines. Call it in each loop, unless idle().
  void step();
  [[nodiscard]] bool idle() const;

  /// Returns the number of calls that have appended so far.
  [[nodiscard]] std::uint64_t calls() const { return calls_made_; }
  [[nodiscard]] std::size_t calls_open() const { return sent_.size() + waiting_.size(); }
  /// Returns true if the first `count` calls have had their outcomes.
  [[nodiscard]] bool has_finished(std::uint64_t count) const;

 private:
  /// The entries of append_many().
  struct Many {
    std::vector<std::size_t> sizes;
    Done<std::vector<Index>> done;
    std::vector<Index> indexes{};
    std::size_t appended = 0;  // the first entries; while some are open: all before a failure
    std::size_t open = 0;      // sent, and without an outcome
    Errc code = Errc::kOk;     // of the entry after the appended ones
    bool unknown = false;
  };
  struct Pending {
    std::string data;
    Done<Index> done{};
    client::EntryOptions options{};
    std::unique_ptr<Many> many{};
    /// `options.if_last` for the leader. kNone: its term is not known, or a conflict is in doubt.
    client::Condition condition{};
    std::uint64_t deadline_ms = 0;
    std::uint64_t number = 0;  // of the call, from 0
    bool is_stopped = false;   // by an earlier failure: it is not sent, or not sent again
  };
  using List = std::list<Pending>;

  void add(Pending entry);
  void begin();
  [[nodiscard]] bool prepare(Pending& entry);
  void on_end(const client::LogEndOutcome& end);
  void send(List::iterator entry);
  void send_many(List::iterator entry);
  void take(List::iterator entry, const client::AppendOutcome& outcome);
  void take_conflict(List::iterator entry, const client::AppendOutcome& outcome);
  void take_one_of_many(List::iterator entry, std::size_t at, const client::AppendOutcome& outcome);
  void expire(Errc code);
  [[nodiscard]] std::unexpected<Error> explain(Errc code, bool unknown = false) const;
  [[nodiscard]] std::unexpected<Error> conflict(const Pending& entry) const;
  void finish_stopped();
  void finish(List& list, List::iterator entry, Outcome<Index> outcome);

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
