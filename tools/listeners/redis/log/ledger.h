// Decides which entries count, and which bytes a node's Redis gets. It does no IO.
//
// 1. A claim counts only in the term that it names. It discards unfinished pieces.
// 2. A piece counts only if it has the current claim and continues the stream without a hole.
// 3. Redis gets pieces only when their last one counts, and so never half a command.
// 4. Redis does not get bytes that it has: from its RDB, or because it wrote them as the primary.
//    A new claim ends all skipping.
//
// A snapshot is this state, followed by an RDB:
//
//   "SLUICE>>", the index that a restored log must reach u64, version u8, size of the fields u32,
//   the fields (see write()), the unfinished pieces
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/replica/state_machine.h"
#include "tools/listeners/redis/log/entry.h"

namespace sluice::redis {

/// A copy is cheap, and serves as the frozen state.
class Ledger {
 public:
  using Chunk = std::shared_ptr<const std::string>;

  /// The node's Redis.
  class Sink {
   public:
    virtual ~Sink() = default;
    virtual void on_stream(std::string_view bytes) = 0;
    /// Replaces all data by an RDB file. The stream continues at offset().
    virtual void on_import(std::span<const Chunk> file) = 0;
  };

  enum class Outcome : std::uint8_t {
    kRefused,
    kAccepted,  // a piece
    kClaimed,
    /// A claim came before the log reached the offset of the RDB, so this log was cut short. Redis
    /// has later writes than the log, and offset() now includes them.
    kClaimedAhead,
    kImported,  // there is no claim now
  };

  Outcome apply(const LogEntry& entry, Sink& sink);

  /// This node's Redis is the primary of the current claim, so it has the stream already.
  void skip_own_stream() { owns_stream_ = true; }

  [[nodiscard]] const Claim& claim() const { return claim_; }
  /// The index of the last claim or import.
  [[nodiscard]] Index era() const { return era_; }
  /// The end of the stream's whole commands.
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  /// The offset that a follower's Redis reaches with the bytes that it was given.
  [[nodiscard]] std::uint64_t fed_offset() const { return std::max(offset_, skip_until_); }
  [[nodiscard]] bool is_written() const { return fed_offset() + unfinished_bytes_ > 0; }

  /// An RDB of this node's Redis.
  struct Rdb {
    std::uint64_t offset = 0;
    Index needs_index{};  // the log reaches `offset` at this index or before; 0: it has already
  };
  enum class Cover : std::uint8_t { kCommitted, kNotYet, kNever };
  /// Says if the log has all writes of an RDB that was taken after `frozen` was copied from this
  /// ledger. Only with kCommitted may it become a snapshot. Then `rdb.needs_index` is set.
  [[nodiscard]] Cover cover(const Ledger& frozen, Rdb& rdb) const;

  /// Precondition: cover() has returned kCommitted, and `rdb.offset` is at least fed_offset().
  void write(SnapshotWriter& writer, const Rdb& rdb) const;
  /// Leaves the reader at the RDB, whose offset is fed_offset(). Throws std::runtime_error if the
  /// bytes are malformed or of another version.
  [[nodiscard]] static Ledger read(SnapshotReader& reader);

 private:
  Outcome take_claim(Claim claim, const LogEntry& entry);
  Outcome take_stream(const Piece& piece, Index index, Sink& sink);
  Outcome take_import(const Piece& piece, Index index, Sink& sink);
  void begin_era(Index index);
  void discard_unfinished();

  /// How far the stream of an era has come, and by which entry.
  struct Reach {
    Index era{};
    std::uint64_t offset = 0;
    Index index{};
  };

  Claim claim_;
  Index era_{};
  std::uint64_t offset_ = 0;
  std::uint64_t unfinished_bytes_ = 0;  // of the stream, after offset_
  std::uint64_t import_id_ = 0;         // 0: no import is unfinished
  std::uint64_t import_bytes_ = 0;

  // The rest differs between nodes.
  std::vector<Chunk> held_;  // the import, or the end of the unfinished bytes that is not skipped
  std::uint64_t skip_until_ = 0;
  bool owns_stream_ = false;
  Index offset_index_{};
  Reach previous_;
};

}  // namespace sluice::redis
