// The groups of a cluster that `sluice postgres` keeps a database's log in.
//
// One writer at a time owns the log of a database. An owner holds the newest epoch of a producer
// with a fixed id, and the cluster refuses what an older one appends (client::Client::begin_epoch).
// So two receivers, or a receiver and somebody who takes the database over, cannot mix their
// records.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <stdexcept>
#include <vector>

#include "tools/postgres/record.h"
#include "wire/ids.h"

namespace sluice::postgres {

/// Another owner took the log: nothing of this one lands any more.
struct Fenced : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// The cluster does not answer, or refuses for a reason that passes. An owner that appended must
/// own the log anew, and go on where it ends.
struct Interrupted : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Calls block until they are answered, unless they say otherwise. One thread.
/// Throws  Interrupted, tools::Failure (no such group, a group with something else), tools::Stopped
///         (a signal).
class Log {
 public:
  virtual ~Log() = default;

  /// The last record. What was acknowledged before the call is not behind it. nullopt: the log is
  /// empty.
  [[nodiscard]] virtual std::optional<LogRecord> last() = 0;
  /// Up to `count` records from `from` on, in order, and at least one if there is any up to the
  /// last one that last() returned. It leaves out what was trimmed, and the entries of others.
  [[nodiscard]] virtual std::vector<LogRecord> read(Index from, std::uint32_t count) = 0;

  /// Takes the log from whoever owns it. Records of earlier owners no longer land.
  virtual void own() = 0;
  /// Appends as the owner; does not wait. Copies `record`.
  virtual void append(std::span<const std::byte> record) = 0;
  /// Records since own() that are committed. They commit in order.
  [[nodiscard]] virtual std::uint64_t committed() const = 0;
  [[nodiscard]] virtual std::uint64_t appended() const = 0;
  /// Sends what was appended, and waits until something happens: an answer, or what somebody else
  /// waits for with io(). Throws Fenced, Interrupted.
  virtual void turn() = 0;
  /// Waits until everything is committed.
  void settle() {
    while (committed() < appended()) turn();
  }
};

}  // namespace sluice::postgres
