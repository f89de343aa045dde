// The failed appends of a session, and whether its caller has seen them.
//
// A caller with appends in flight makes further calls before it hears of a failure. They must not
// enter the log behind the hole. So each call notes a time on its caller's thread, and each failure
// notes the time at which its receipt was signed. A call from before that time fails too.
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

namespace sluice::session {

/// An append or a flush.
struct Call {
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
  enum class Which : std::uint8_t { kUnseen, kWithoutFuture };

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
  /// The same for a LogWriter, which stops by itself. Its failures share one receipt, in `last`.
  [[nodiscard]] std::shared_ptr<Receipt> add(std::weak_ptr<Failure>& last, const Call& call,
                                             const Error& error);

  /// Reports the failures of the appends before a flush that its caller had not seen.
  [[nodiscard]] std::optional<Report> report(const Call& flush) const;
  /// Returns the first failure of this kind. After the session's end any thread may call it.
  [[nodiscard]] std::optional<Error> first(Which which) const;

 private:
  struct Stop;
  class Signatures;
  struct Log {
    std::shared_ptr<Stop> stop;   // for new calls
    std::shared_ptr<Stop> cause;  // of the last failure that had calls behind it in the Writer
  };

  void keep(std::shared_ptr<Failure> failure);
  void prune();

  std::map<GroupId, Log> logs_;  // that have had a failure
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
  Failure(Error why, std::shared_ptr<Stop> of) : error(std::move(why)), stop(std::move(of)) {}
  void sign() override;

  const Error error;
  const std::shared_ptr<Stop> stop;  // it ends with the signature; nullptr: of a LogWriter
  std::uint64_t call = 0;            // its number
  Moment seen;
};

}  // namespace sluice::session
