// Compacts the log of a group with a Compactor (compactor.h). Between its passes, a group needs no
// thread, no file descriptor and no buffer. LocalClient::read() reads the base.
//
// The log itself records that it is compacted. So a node without a Compaction is safe: it fetches
// the bases of other nodes, and trims nothing that the bases of a majority lack. Retention does not
// trim a compacted log, and trims of clients are refused.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "engine/compaction/compactor.h"
#include "engine/engine.h"

#pragma GCC visibility push(default)
namespace sluice {

struct CompactionOptions {
  enum class Mode : std::uint8_t {
    /// Makes the log compacted. It becomes counted
    /// too (LocalEpochAppend::counted), and may have been trimmed before.
    kOn,
    /// No passes. The base stays until the group's retention has no use for it: its mark is older
    /// than the age, or the log after it has the size. Then the log is an ordinary one again.
    kOff,
    /// Deletes the base on all nodes now, and makes the log an ordinary one again.
    kDropBase,
  };
  Mode mode = Mode::kOn;
  /// A pass is due when the entries after the base have this size, and `dirty_ratio` of the size
  /// of both together. The ratio is from 0 to 1. Values above 0.99 count as 0.99.
  std::uint64_t log_bytes_min = std::uint64_t{16} << 20;
  double dirty_ratio = 0.5;
  /// A pass is also due when an entry after the base is so old. 0: never.
  std::uint64_t lag_ms_max = 0;
  bool operator==(const CompactionOptions&) const = default;
};

/// It can be a quarter of an election time-out old.
struct CompactionStatus {
  std::uint64_t passes = 0;  // that this object has completed
  /// Why the last pass failed, or why none can run. Empty: there is no problem.
  std::string problem{};
  GroupView view{};             // its retention is as in PassInfo
  std::uint64_t log_bytes = 0;  // of the data after the base
  std::uint64_t oldest_ns = 0;  // the time of its first entry, or a little later; 0: there is none
  bool is_busy = false;         // a pass is requested, or this node has no base for the newest mark
};

/// Any thread may call the functions. Only the destructor blocks.
class Compaction {
 public:
  /// Groups can share a compactor.
  ///
  /// Errors    One line of text: an option is wrong, the group does not exist, it has
  ///           a replica or a Compaction in this node, or the node has stopped.
  /// Lifetime  The node keeps running until its last Compaction is destroyed.
  [[nodiscard]] static std::expected<std::unique_ptr<Compaction>, std::string> start(
      Engine& engine, GroupId group, const CompactionOptions& options,
      std::shared_ptr<Compactor> compactor);

  /// Cancels a running pass of this group, and waits for its end. The log stays compacted.
  ///
  /// Thread    Not inside a pass, and not on a thread of the node.
  virtual ~Compaction() = default;

  /// Errors    kInvalidRequest: an option is wrong, and nothing changes.
  virtual Errc set_options(const CompactionOptions& options) = 0;
  /// Asks all nodes for a pass that covers the entries that this node knows as committed, even if
  /// none is new. GroupView::base shows the result.
  virtual void request_pass() = 0;
  [[nodiscard]] virtual CompactionStatus status() const = 0;
};

}  // namespace sluice
#pragma GCC visibility pop
