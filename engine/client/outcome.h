// The outcomes of appends and of questions. The network client and the client in a node's process
// share them.
#pragma once

#include <cstdint>
#include <optional>

#include "wire/group_config.h"
#include "wire/idempotent.h"
#include "wire/ids.h"
#include "wire/result.h"

#pragma GCC visibility push(default)
namespace sluice::client {

enum class Status : std::uint8_t {
  kOk,         // the entry is committed, at `index`
  kRefused,    // the entry is in no log
  kNotLeader,  // the node does not lead the group; the entry is not in its log
  kUnknown,    // the entry may be in the log
};

inline constexpr std::uint64_t kNoCount = ~std::uint64_t{0};

struct AppendOutcome {
  Status status = Status::kUnknown;
  Errc code = Errc::kOk;
  /// With kOk and a producer: true if the log had this sequence before the client first sent the
  /// entry. This is normal if the caller has appended the same entry before. Otherwise the caller
  /// has used the sequence for two entries, and this one is in no log.
  bool duplicate = false;
  /// With kOk: the index of the entry, or 0 if the entry is so old that its index is forgotten.
  /// With kConflict: the index of the last committed entry with data.
  Index index{};
  Term term{};          // of the entry at `index`
  NodeId leader{};      // the probable leader; kNoNode: not known. Also with kUnreachable
  NodeId full_node{};   // kNoSpace: a node whose disk is full; kNoNode: not known
  Sequence expected{};  // kSequenceGap: the producer's next sequence; kFenced: its newest epoch
  /// With kOk and LocalEpochAppend::counted: the number of data entries before `index`. Otherwise
  /// kNoCount, and also for a duplicate that is trimmed or whose index is forgotten.
  std::uint64_t data_before = kNoCount;
};

/// Allows an append only at a certain end of the log. Entries that the cluster appends for itself
/// do not count.
struct Condition {
  enum class Kind : std::uint8_t {
    kNone,
    kLastIs,      // the last entry with data has this `index` and `term`; zeros: there is none
    kLastIsMine,  // the last entry with data is from this producer, with the previous sequence
  };
  Kind kind = Kind::kNone;
  Index index{};
  Term term{};

  /// Returns true if an entry with this condition can share a batch with a following entry that has
  /// the condition `next`. The batch then has the first condition.
  [[nodiscard]] constexpr bool covers(const Condition& next) const {
    if (next.kind == Kind::kNone) return kind == Kind::kNone;
    return next.kind == Kind::kLastIsMine && kind != Kind::kNone;
  }
};

/// Numbers of data entries in a log, with the trimmed ones. Entries that the cluster appends for
/// itself do not count. All nodes have the same numbers if the log is counted
/// (LocalEpochAppend::counted), or was never trimmed.
struct Counts {
  std::uint64_t trimmed = 0;    // before the first index of the log
  std::uint64_t committed = 0;  // up to its commit index
  /// The number before the index that the request names. It is from `trimmed` to `committed`.
  std::uint64_t found_count = 0;
  /// The index of the data entry that has `find_count` such entries before it. It is the first
  /// index of the log if that entry is trimmed, and the commit index plus 1 if it is not committed.
  Index found_index{};
};

/// The end of a log. Every entry that was acknowledged before the call of log_end() has an index of
/// at most commit_index.
struct LogEndOutcome {
  Errc code = Errc::kOk;  // kUnreachable, kUnknownGroup, kTimeout, ...
  NodeId leader{};        // with kNotLeader, from a LocalClient only: the probable leader
  Index commit_index{};
  Index data_index{};  // of the last entry with data; 0: there is none
  Term data_term{};
  struct Producer {
    ProducerEpoch epoch{};  // the newest one
    bool fence = false;
    Sequence next{};     // the next sequence of that epoch
    Index last_index{};  // of the newest entry in that epoch; 0: none, or forgotten
  };
  std::optional<Producer> producer{};  // empty: not asked for, not known, or forgotten
  std::optional<Counts> counts{};      // with kOk
  /// False: a producer with epochs that the group does not know has not appended to it within the
  /// last day.
  bool may_have_forgotten = true;
  std::optional<GroupConfig> config{};  // empty: not asked for, or a node of 0.5.0
  // These come with `config`.
  Tenure tenure{};
  std::uint64_t last_token = 0;  // each later tenure has a higher one
  Sequence opening{};            // the first sequence of the log's writer; 0: none is open
  /// Of Client::change_tenure(): a node has got an earlier copy of the request, and not answered.
  bool was_repeated = false;
  Index local_index{};  // the first entry on the leader's disk, if earlier ones are history
};

}  // namespace sluice::client
#pragma GCC visibility pop
