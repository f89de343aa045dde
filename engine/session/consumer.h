// Reads logs under a name, and keeps its offsets in the cluster.
//
//   auto consumer = session.consumer(GroupId(0), {.name = "mail"});
//   while (const auto batch = consumer.next().get()) {
//     for (const Entry& entry : batch->entries) send_mails(records_of(entry).value());
//     consumer.commit(batch->offset);
//   }
//
// The entries of one log come in order, and at least once: the next owner of a log begins at the
// last committed offset. docs/library/sessions.md has the rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/client/error.h"
#include "engine/client/future.h"

#pragma GCC visibility push(default)
namespace sluice::client {

/// The place of a consumer in a log.
struct Offset {
  GroupId group{};
  Index next{};  // the first entry that is not done
  /// Rises each time the log gets an owner under this name. A store of yours can refuse writes with
  /// a lower token than it has seen. 0: no owner.
  std::uint64_t token = 0;
};

/// Entries of one log, in order, without those that the cluster appends for itself.
struct Batch {
  std::vector<Entry> entries;  // their data lives as long as the batch or a copy of it
  Offset offset;               // behind the last entry
  /// With OnTrimmed::kSkip: the number of deleted indexes that were left out before this batch.
  std::uint64_t skipped = 0;
  std::shared_ptr<const void> memory;  // owns the data
  /// With OnLost::kRewind: the consumer has gone back before this batch. Other entries may have had
  /// its indexes before, so do not skip them as duplicates.
  bool rewound = false;
  /// With OnDeleted::kSkip: the log `offset.group` is deleted. The batch has no entries.
  bool deleted = false;

  /// Returns the offset behind one of the entries, to commit a part of the batch.
  [[nodiscard]] Offset after(const Entry& entry) const {
    return {offset.group, entry.next(), offset.token};
  }
};

struct ConsumerOptions {
  enum class Start : std::uint8_t { kFirst, kEnd };
  enum class OnTrimmed : std::uint8_t { kFail, kSkip };
  enum class OnLost : std::uint8_t { kFail, kRewind };
  enum class OnDeleted : std::uint8_t { kFail, kSkip };

  std::string name{};           // 1 to 255 bytes
  Start start = Start::kFirst;  // where to begin in a log that has no offset under this name
  /// Begins here, whatever offset is stored. From 1. Not for Session::shared_consumer().
  std::optional<Index> from{};
  /// kFail: the consumer ends with kTrimmed if entries were deleted before it read them.
  OnTrimmed on_trimmed = OnTrimmed::kFail;
  std::uint32_t count_max = 1000;  // entries of one batch, from 1
  /// The consumer stops reading when it holds so many bytes that next() has not returned. Each log
  /// has an equal part, and can exceed it by one answer of a node.
  std::uint64_t read_ahead_bytes = 8u << 20;
  /// Shared consumers take the logs of a consumer that is silent for so long. 200 to 3,600,000. The
  /// session sends the heartbeats, also while your code works.
  std::uint32_t lease_ms = 10'000;
  /// A shared consumer that neither calls next() nor commits for so long gives its logs to the
  /// others, if there are any, and joins again with the next call. If it then commits too late, its
  /// limit grows, so that a slow batch does not repeat for ever. 0: no limit.
  std::uint32_t work_ms_max = 300'000;
  /// A log can lose entries that were read: by a restore, a recovery or a weak fsync policy. kFail:
  /// the consumer ends with kConflict. kRewind: it continues with the first entry that the log got
  /// after the loss, and sets Batch::rewound.
  OnLost on_lost = OnLost::kFail;
  /// kFail: the consumer ends with kUnknownGroup if one of its logs is deleted. kSkip: a shared
  /// consumer reports it in Batch::deleted, and goes on with its other logs.
  OnDeleted on_deleted = OnDeleted::kFail;
  /// If no consumer of the name has run for so long, other sessions delete its offsets. For names
  /// that are used once. The consumer that joins last decides. From 1,000; 0: never.
  std::uint64_t forget_after_ms = 0;
};

/// A handle: copies name the same consumer, and the last one closes it. It keeps its session alive.
/// Any thread may call its functions.
class Consumer {
 public:
  static constexpr std::uint32_t kForever = ~std::uint32_t{0};
  static constexpr std::size_t kLogsMax = 1024;

  /// Returns the next entries of one of the logs. After `wait_ms` without any, the batch is empty.
  /// One call may wait at a time. If you drop its future, the next call continues that one,
  /// unless the consumer has lost the log of its batch.
  ///
  /// Errors    After a temporary one (Error::is_temporary()), call it again. These are final:
  ///           kFenced          a later Session::consumer() took the name, or the lease ended
  ///           kTrimmed         see ConsumerOptions::on_trimmed
  ///           kConflict        see ConsumerOptions::on_lost, or `from` lies beyond the log
  ///           kUnknownGroup    a log does not exist: see ConsumerOptions::on_deleted
  ///           kInvalidRequest  an option is wrong
  ///           kShuttingDown    the consumer or the session is closed
  [[nodiscard]] Future<Outcome<Batch>> next(std::uint32_t wait_ms = kForever) const;

  /// Stores that all entries of a log before `offset` are done. Commits take effect in the order of
  /// the calls, so you need not wait for one. The offset of an empty batch commits nothing.
  ///
  /// Errors    kFenced: the consumer has lost the log, whose next owner gets these entries again. A
  ///           shared consumer goes on with next(). kInvalidRequest: next() has not returned these
  ///           entries.
  Future<Outcome<void>> commit(const Offset& offset) const;

  /// Returns the logs that this consumer owns now. It first waits until the consumer has joined:
  /// from then on the previous owner of Session::consumer() is fenced.
  ///
  /// Errors    As for next().
  [[nodiscard]] Future<Outcome<std::vector<GroupId>>> logs() const;

  /// Continues a log at `to`, from 1, as a new consumer with ConsumerOptions::from would: next()
  /// reports an index that the log does not have, and the stored offset follows soon. Do not commit
  /// batches of this log from before: it is refused only until the consumer has delivered that far
  /// again. A next() that waits returns an empty batch.
  ///
  /// Errors    kFenced: the consumer does not own this log now; logs() waits until it has joined.
  ///           kInvalidRequest: the future of the last next() was not taken.
  [[nodiscard]] Future<Outcome<void>> seek(GroupId group, Index to) const;

  /// Gives the logs away, behind the commits so far. Does not block; Session::close() waits for it.
  void close() const;

 private:
  friend class Session;
  struct State;
  explicit Consumer(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

}  // namespace sluice::client

SLUICE_CHECKED_OUTCOME(sluice::client::Batch)
#pragma GCC visibility pop
