// The numbers that the whole project uses, each with its own type. The compiler refuses a term
// where an index belongs. The types hold a plain integer and cost nothing at run time.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <iosfwd>

#pragma GCC visibility push(default)
namespace sluice {

/// An identifier: can be compared and hashed, but not computed with.
template <class Tag, class Rep>
class Id {
 public:
  constexpr Id() = default;
  constexpr explicit Id(Rep value) : value_(value) {}
  [[nodiscard]] constexpr Rep value() const { return value_; }
  constexpr auto operator<=>(const Id&) const = default;

 private:
  Rep value_ = 0;
};

/// A position in an ordered sequence: a difference of two positions is a plain count.
template <class Tag>
class Position {
 public:
  constexpr Position() = default;
  constexpr explicit Position(std::uint64_t value) : value_(value) {}
  [[nodiscard]] constexpr std::uint64_t value() const { return value_; }
  [[nodiscard]] constexpr Position next() const { return Position(value_ + 1); }
  /// Precondition: value() > 0.
  [[nodiscard]] constexpr Position prev() const { return Position(value_ - 1); }
  constexpr auto operator<=>(const Position&) const = default;
  constexpr Position operator+(std::uint64_t count) const { return Position(value_ + count); }
  constexpr Position operator-(std::uint64_t count) const { return Position(value_ - count); }
  constexpr std::uint64_t operator-(Position other) const { return value_ - other.value_; }

 private:
  std::uint64_t value_ = 0;
};

/// Streams print the number.
template <class Char, class Traits, class Tag, class Rep>
auto& operator<<(std::basic_ostream<Char, Traits>& out, Id<Tag, Rep> id) {
  return out << id.value();
}
template <class Char, class Traits, class Tag>
auto& operator<<(std::basic_ostream<Char, Traits>& out, Position<Tag> position) {
  return out << position.value();
}

/// One replicated log. Groups of a cluster are numbered 0 to N-1. 2^32 - 2 is reserved.
using GroupId = Id<struct GroupTag, std::uint32_t>;
/// A member of the cluster, from 1. 0 means "none" (no leader known, no vote given).
using NodeId = Id<struct NodeTag, std::uint32_t>;
/// One thread of a node, with its own io_uring, segment files and groups. Numbered from 0.
using ShardId = Id<struct ShardTag, std::uint32_t>;
/// XXH3-64 of the cluster's name. Every batch and chunk contains it.
using ClusterId = Id<struct ClusterTag, std::uint64_t>;
/// A writer that numbers its entries, so that a retry appends them only once. 0 means "no
/// producer": retries are not recognised. With an epoch 1 to 2^48 - 1, without one any 64 bits.
using ProducerId = Id<struct ProducerTag, std::uint64_t>;
/// Numbers the successive owners of a producer's id, from 1. 0: the producer has no epochs.
using ProducerEpoch = Id<struct ProducerEpochTag, std::uint16_t>;

/// A Raft term (Raft §5.1), from 1. 0 is before the first election.
using Term = Position<struct TermTag>;
/// The place of an entry in its group's log, from 1 (Raft §5.3). 0 is before the first entry.
using Index = Position<struct IndexTag>;
/// A producer's own numbering of its entries within one group.
using Sequence = Position<struct SequenceTag>;
/// The number of a chunk (the bytes of one disk write) in its shard, from 1, without gaps.
using ChunkSeq = Position<struct ChunkSeqTag>;
/// Numbers the uses of segment files, from 1: a recycled file gets a new one. It has nothing to do
/// with a ProducerEpoch.
using Epoch = Position<struct EpochTag>;

/// How a client compresses its batches. For an atomic batch it is a note of the application: nobody
/// else compresses or decompresses its payload.
enum class Codec : std::uint8_t { kNone = 0, kLz4 = 1, kZstd = 2 };

inline constexpr NodeId kNoNode{};
inline constexpr ProducerId kNoProducer{};
inline constexpr ProducerEpoch kNoEpoch{};
/// Largest id of a producer with epochs.
inline constexpr std::uint64_t kProducerIdMax = (std::uint64_t{1} << 48) - 1;
/// A fence of this producer with a sequence from 2^63 on is an admin mark. It takes `admin` to set
/// or replace it, and to append to a marked group other than group 0 (docs/operating/secure.md).
inline constexpr ProducerId kAdminProducer{kProducerIdMax};

/// Groups on one thread when a cluster is founded, and until `sluice upgrade`: version 0.5.0 sends
/// each list of them in one envelope. Afterwards only Config::groups_max counts.
inline constexpr std::uint32_t kGroupsPerShardMax = 16'384;
/// Groups of a cluster, likewise. It is also the most that one command names or creates.
inline constexpr std::uint32_t kGroupsMax = 65'536;

/// A random number of 128 bits that identifies a data directory. It never changes.
struct DirectoryId {
  std::uint64_t high = 0;
  std::uint64_t low = 0;
  constexpr auto operator<=>(const DirectoryId&) const = default;
};

/// Groups that a cluster can create in its life. A number is never used again.
inline constexpr std::uint32_t kGroupNumbersMax = 0xFFFF'E000;
/// The same until the feature kGroupConfig is active.
inline constexpr std::uint32_t kFloorGroupNumbersMax = 1u << 22;

}  // namespace sluice

template <class Tag, class Rep>
struct std::hash<sluice::Id<Tag, Rep>> {
  std::size_t operator()(sluice::Id<Tag, Rep> id) const noexcept {
    return std::hash<Rep>{}(id.value());
  }
};
#pragma GCC visibility pop
