// The failed appends of a session, and whether its caller has seen them.
//
// A caller with appends in flight makes further calls before it hears of a failure. They must not
// enter the log behind the hole. So each call notes a time on its caller's thread, and each failure
// notes the time at which its receipt was signed. A call from before that time fails too.
//
// Who sees a failure says nothing about whose append it was: a callback or a poll may run on any
// thread. So a failure counts twice. Its Stop is for all threads, because one sequence of calls can
// move between them. Its Hold is for the thread that made the call, and only a failure of that
// thread's own calls, or its own flush, ends it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "engine/client/future.h"
#include "engine/session/done.h"
#include "engine/session/threads.h"

namespace sluice::session {

/// An append or a flush.
struct Call {
  Caller caller{};
  std::uint64_t made_at = 0;  // Failures::now(), on the caller's thread
  std::uint64_t number = 0;   // Failures::next_number(), on the session's thread
};

/// Only the session's thread changes it. Any thread may sign a receipt.
class Failures {
 public:
  class Failure;
  struct Report {
    Error error;
    std::shared_ptr<Receipt> receipt;  // for all failures that the report covers
  };

  /// Any thread. This clock counts the signatures of the process.
  [[nodiscard]] static std::uint64_t now();
  /// Any thread. Returns the failure of an append that the session has not taken, for add().
  [[nodiscard]] static std::shared_ptr<Failure> refusal_of(Error error);

  [[nodiscard]] std::uint64_t next_number() { return calls_++; }
  /// Returns true if the append must fail, because its caller had not seen a failure in this log.
  [[nodiscard]] bool stops(GroupId group, const Call& call) const;

  /// Notes the failure of an append. If that is only the result of an earlier one (kSequenceGap),
  /// it adds the cause to `error`.
  [[nodiscard]] std::shared_ptr<Receipt> add(GroupId group, const Call& call, Error& error,
                                             bool has_condition);
  void add(GroupId group, const Call& call, std::shared_ptr<Failure> refusal);
  /// The same for a LogWriter, which stops by itself. Its failures of one thread share a receipt.
  [[nodiscard]] std::shared_ptr<Receipt> add(const std::shared_ptr<const void>& writer,
                                             const Call& call, const Error& error);

  /// Reports the failures of the appends before a flush that its caller had not seen.
  [[nodiscard]] std::optional<Report> report(const Call& flush) const;
  /// Returns the first unseen failure. After the session's end any thread may call it.
  [[nodiscard]] std::optional<Error> first() const;
  /// Nobody will ask for a report. So the first failure that is dropped unseen, now or later with
  /// its future, is printed to stderr.
  void abandon();

 private:
  struct Stop;
  struct Hold;
  class Signatures;
  using Holds = std::multimap<std::weak_ptr<const void>, std::shared_ptr<Hold>,
                              std::owner_less<>>;  // by caller
  struct Log {
    std::shared_ptr<Stop> stop;   // for new calls
    std::shared_ptr<Stop> cause;  // of the last failure that had calls behind it in the Writer
    Holds holds;
  };

  /// Returns the hold that covers the call, or nullptr.
  [[nodiscard]] static std::shared_ptr<Hold> hold_of(const Holds& holds, const Call& call);
  static void hold(Holds& holds, const Call& call, std::shared_ptr<Hold> added);
  void keep(std::shared_ptr<Failure> failure);
  void prune();

  std::map<GroupId, Log> logs_;  // that have had a failure
  Holds of_writers_;             // they stop nothing, but a flush reports them
  std::vector<std::shared_ptr<Failure>> kept_;
  std::size_t prune_at_ = 64;
  std::uint64_t calls_ = 0;
};

/// A time that is set once.
class Moment {
 public:
  void set();
  [[nodiscard]] bool is_by(std::uint64_t time) const { return time_ != 0 && time_ <= time; }

 private:
  std::atomic<std::uint64_t> time_ = 0;
};

class Failures::Failure final : public Receipt {
 public:
  Failure(Error why, std::shared_ptr<Stop> of, std::shared_ptr<Hold> own)
      : error(std::move(why)), stop(std::move(of)), hold(std::move(own)) {}
  ~Failure() override;
  void sign() override;

  const Error error;
  const std::shared_ptr<Stop> stop;  // these two end with the signature; this one may be nullptr
  const std::shared_ptr<Hold> hold;
  std::shared_ptr<std::atomic<bool>> is_printed;  // set by abandon(), the same for all
  std::uint64_t call = 0;                         // its number
  Moment seen;
};

}  // namespace sluice::session
