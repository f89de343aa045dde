// What the C interface uses beside the public one: appends without a future.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <stop_token>

#include "engine/client/error.h"
#include "engine/client/future.h"
#include "engine/session/log_writer.h"
#include "engine/session/session.h"

namespace sluice::session {

/// The executor of C's sessions. Their callbacks only queue events, so they run at once. A call
/// returns the refusal of such a full session, so that is seen, and stops no other thread's call.
class Binding : public Executor {
 public:
  struct Failed {
    client::Error error;
    std::shared_ptr<Receipt> receipt;
  };
  struct Result {
    std::uint64_t tag = 0;
    Index first{};
    client::Checkpoint last{};  // of a writer's append; otherwise zeros
    std::unique_ptr<Failed> failed{};
  };

  void post(Work work) final { work(); }
  /// Gets the outcomes of append(), on the session's thread.
  virtual void take(std::span<const Result> results) = 0;

  /// These need a session with such an executor. If they return false, the call had no effect, and
  /// the public one tells why.
  [[nodiscard]] static bool append(const client::Session& session, std::uint64_t tag, GroupId group,
                                   std::span<const std::byte> data,
                                   const client::EntryOptions& options);
  [[nodiscard]] static bool append(const client::LogWriter& writer, std::uint64_t tag,
                                   std::span<const std::byte> data, std::uint32_t records);
  /// Session::acquire(), which asks the leader no more after `stop`.
  [[nodiscard]] static Future<client::Outcome<client::LogWriter>> acquire(
      const client::Session& session, GroupId group, client::AcquireOptions options,
      const std::stop_token& stop);
  /// See `one_caller` in sluice.h. Call it before the first append.
  static void merge_callers(const client::Session& session);
  /// Closes the session, and reports no failure.
  static void close(const client::Session& session);
};

}  // namespace sluice::session
