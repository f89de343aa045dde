// What a group remembers of its producers, so that a retry lands once (S47), and a writer that was
// replaced writes no more (S95).
//
// The table follows the group's log: every batch with a producer that enters it (as leader, as
// follower or at recovery) is added, every batch that is truncated is taken out. So a new leader
// knows the sequences of everything it holds, committed or not, and answers a retry of an entry
// that an earlier leader appended with the index that it has.
//
// A *life* is what one owner of a producer's id appends, without gaps in the sequence. With epochs
// (version 2 of a batch) a life begins with an entry of its own. From there on nothing of a smaller
// epoch lands, and data of an epoch that is not known is refused: a producer that was forgotten
// never lands twice (S72). Without epochs (version 1) one that is not known may begin anywhere,
// until the table may have forgotten such a producer. From then on it must begin at 1.
// The last epoch closes an id: nothing is appended in it, since nothing could end it.
//
// Bounds: producers_max producers, of which those that appended last stay; fences stay until they
// are released, and are half of all at most. Of others without epochs the end is remembered, which
// tells their retries, too (producer_ends.h). A life keeps the indexes of its newest
// kRangesRemembered ranges, and of older sequences that they landed. Only what is committed is
// forgotten, so that a truncation gives back what the log says (S96).
//
// Idempotent producers (wire/idempotent.h) have bounds of their own: producers_max of them stay,
// ten times as many while they are younger than a day, and a hundred times as many while they may
// still retry. The table also knows when the newest producer with epochs that it has forgotten
// appended last. That time is never too early, whatever snapshot the table came from.
//
// The epochs of the reserved producers (wire/writers.h) wrap around. Only the sequences of its life
// tell a writer from an earlier one with the same epoch.
//
// Invariants of a life: its ranges are contiguous in sequence and rise in index.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <list>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "engine/group/data_end.h"
#include "engine/group/producer_ends.h"
#include "engine/group/record_runs.h"
#include "wire/batch.h"
#include "wire/copy_notes.h"
#include "wire/idempotent.h"
#include "wire/ids.h"
#include "wire/result.h"
#include "wire/ring.h"
#include "wire/writers.h"

namespace sluice::group {

/// Committed ranges of a producer whose indexes are remembered. Batches that follow one another in
/// the log are one range; of a producer that takes turns with others each batch is one.
inline constexpr std::size_t kRangesRemembered = 64;

inline constexpr std::size_t kSnapshotBytesLeast = 1024;
/// So many producers have a place in a snapshot of `bytes_max` bytes, each with one range.
[[nodiscard]] constexpr std::uint32_t snapshot_producers_max(std::size_t bytes_max) {
  constexpr std::size_t kHeaderBytes = 32, kBytesEach = 72;
  return static_cast<std::uint32_t>((bytes_max - kHeaderBytes) / kBytesEach);
}

/// Ends the last owner of an id for good. Whoever comes next takes another id.
inline constexpr ProducerEpoch kLastEpoch{std::numeric_limits<std::uint16_t>::max()};

/// Who appends: an id, and the epoch of its owner (kNoEpoch: a producer without epochs).
struct Producer {
  ProducerId id{};
  ProducerEpoch epoch{};
  [[nodiscard]] bool with_epochs() const { return epoch != kNoEpoch; }
};

class ProducerTable {
 public:
  enum class Answer : std::uint8_t {
    kNew,              // the whole of it is new and may be appended
    kKnown,            // entries [0, known) are in the log already, the others are new
    kGap,              // not the producer's next sequence: `expected` is
    kTooOld,           // from before what is known of this producer: it may be in the log
    kFenced,           // a newer epoch began, or the last one: `epoch`
    kUnknownProducer,  // its epoch did not begin, or was forgotten
    kTooManyFences,
  };
  struct Check {
    Answer answer = Answer::kNew;
    std::uint32_t known = 0;
    Sequence expected{};
    ProducerEpoch epoch{};  // the newest that is known
  };

  /// `producers_max`: at least 1; see snapshot_producers_max().
  explicit ProducerTable(std::uint32_t producers_max) : producers_max_(producers_max) {}
  ProducerTable(ProducerTable&&) = default;
  ProducerTable& operator=(ProducerTable&&) = default;

  /// An empty table with the same bounds.
  [[nodiscard]] ProducerTable empty_copy() const { return ProducerTable(producers_max_); }

  /// May `count` entries from sequence `first` be appended?
  [[nodiscard]] Check check(const Producer& producer, Sequence first, std::uint32_t count) const;
  /// May this epoch begin?
  [[nodiscard]] Check check_epoch(const Producer& producer, bool fence) const;

  /// Entries that landed, side by side.
  struct Known {
    std::uint32_t offset = 0;  // of the first, within what was asked for
    std::uint32_t count = 0;
    Index first_index{};  // 0: they landed, but where is forgotten
    Index last_index{};   // they are committed when this is
    Term term{};
  };
  /// Lists the entries [first, first + count) in order. Precondition: check() said that they are
  /// known.
  void list_known(const Producer& producer, Sequence first, std::uint32_t count,
                  std::vector<Known>& known) const;

  /// Whether check() knows where the producer stands.
  [[nodiscard]] bool knows(const Producer& producer) const;

  /// False: if standing() does not know this producer with epochs, it has not appended within the
  /// day before `now_ns`.
  [[nodiscard]] bool may_have_forgotten(ProducerId id, std::uint64_t now_ns) const;

  /// False if one more idempotent producer would push out one that may still retry.
  [[nodiscard]] bool has_room_for_idempotent(std::uint64_t now_ns) const;

  /// Where a producer stands, as far as the log is committed.
  struct Standing {
    ProducerEpoch epoch{};
    bool fence = false;
    Sequence next{};
    Index last_index{};  // of its newest entry in this epoch; 0: none, or forgotten
    Sequence start{};    // the first one of this epoch, as far as it is known
  };
  [[nodiscard]] std::optional<Standing> standing(ProducerId id, bool with_epochs,
                                                 Index commit_index) const;

  /// As the log has them last, committed or not.
  [[nodiscard]] GroupOptions options() const {
    const Life* const life = fences_.empty() ? nullptr : newest_life(kOptionsProducer, true);
    return life == nullptr ? GroupOptions{} : options_in(life->start);
  }
  /// Returns the epoch of the log's writer, committed or not. Nothing: it has none, or that one is
  /// closed.
  [[nodiscard]] std::optional<ProducerEpoch> open_writer() const;

  /// Returns the producer whose newest entry has this index. It looks at all of them.
  [[nodiscard]] std::optional<Producer> ending_at(Index index) const;

  /// What a batch says, without its bytes.
  struct Facts {
    Producer producer{};
    BatchKind kind = BatchKind::kData;
    bool fence = false;
    Sequence first_sequence{};
    Index first_index{};
    Term term{};
    std::uint32_t count = 0;
    std::uint64_t stamp_ns = 0;  // its time, or a later one
  };

  /// A sealed batch entered the log. Nothing happens without a producer. Never refuses: what the
  /// log says is so, whatever check() would have said.
  void add(BatchView batch, Index commit_index);
  void add(const Facts& batch, Index commit_index);

  /// The same for a batch of `sluice salvage` that stands for lost entries, and ends at `last`.
  void add_lost(Index last);
  /// The log begins at `first` now.
  void trim_to(Index first) { runs_.trim_to(first); }

  /// Forgets what the bounds allow, of all producers. add() does it for one.
  void forget_committed(Index commit_index);

  /// Frees the room for further ranges.
  void shrink_to_fit() {
    for (auto& [name, member] : members_) {
      for (Life& life : member.lives) life.ranges.shrink_to_fit();
    }
  }

  /// Entries from `from`, the beginning of a batch, on left the log.
  void truncate_from(Index from);

  [[nodiscard]] std::size_t producer_count() const { return members_.size(); }
  [[nodiscard]] bool has_fences() const { return !fences_.empty(); }
  /// True if `sluice copy` has claimed the log, and has not handed it over by index `last`.
  [[nodiscard]] bool is_claimed_by_copy(Index last) const {
    if (!has_seen_claim_) return false;
    const auto claim = standing(kCopyClaim, /*with_epochs=*/false, last);
    return claim && claim->next == kClaimedByCopy.next();
  }
  [[nodiscard]] bool has_idempotent() const { return !idempotent_.empty(); }

  // --- snapshots (producer_snapshot.cc): what trimming takes out of the log --------------------

  /// What is to be remembered of entries below `first`, which are committed, in at most `bytes_max`
  /// bytes (kSnapshotBytesLeast or more). If that is too little, each producer keeps its newest
  /// ranges; and if there is no room for one of each, those that appended last stay.
  /// `with_times`: see needs_times() in remembered.h.
  [[nodiscard]] std::vector<std::byte> encode_below(Index first, const DataEnd& data_end,
                                                    std::size_t bytes_max,
                                                    bool with_times = false) const;
  /// The same in parts of at most `part_bytes_max` bytes: restore() reads one after the other.
  [[nodiscard]] std::vector<std::vector<std::byte>> encode_parts_below(
      Index first, const DataEnd& data_end, std::size_t part_bytes_max, std::size_t bytes_max,
      bool with_times = false) const;

  /// Fills an empty table from a snapshot of either version, or from its parts in their order,
  /// before the log's own batches are added. Returns the data's end, if the snapshot says it.
  /// Errors kBadContent, kBadSize.
  [[nodiscard]] Result<std::optional<DataEnd>> restore(std::span<const std::byte> snapshot);

 private:
  /// Neighbouring entries: the same distance between sequence and index, the same term.
  struct Range {
    Sequence first;
    Index first_index;
    Term term;
    std::uint64_t count = 0;
    [[nodiscard]] Sequence end() const { return first + count; }
    [[nodiscard]] Index last_index() const { return first_index + (count - 1); }
  };
  struct Life {
    ProducerEpoch epoch{};
    bool fence = false;
    bool whole = false;  // it began with an entry of its own: nothing before `start` belongs to it
    bool lost = false;   // a truncation went below what is remembered: nothing more lands
    Index begun_at{};    // its first batch
    Sequence start{};    // the oldest that is known to have landed; without ranges the next one
    Index forgotten_to{};  // ranges up to here were forgotten; 0: none
    Ring<Range> ranges{};

    [[nodiscard]] Sequence next() const { return ranges.empty() ? start : ranges.back().end(); }
    [[nodiscard]] Index last_index() const {
      return ranges.empty() ? begun_at : ranges.back().last_index();
    }
  };
  struct Name {
    ProducerId id{};
    bool with_epochs = false;
    constexpr bool operator==(const Name&) const = default;
  };
  struct NameHash {
    std::size_t operator()(const Name& name) const noexcept {
      return static_cast<std::size_t>(name.id.value() * 2 + (name.with_epochs ? 1 : 0));
    }
  };
  using Ages = std::list<Name>;  // who appended last stands last
  struct Member {
    /// Oldest first. All but the newest go when that one is committed: a truncation may take it.
    std::vector<Life> lives{};
    bool fenced = false;      // listed in fences_
    bool idempotent = false;  // listed in idempotent_. With neither, it is in others_
    Ages::iterator age{};
    std::uint64_t stamp_ns = 0;  // of its last batch
  };
  /// A snapshot without times has it for all. The next batch of the log replaces it by its own
  /// time.
  static constexpr std::uint64_t kUnknownNs = ~std::uint64_t{0};

  /// What a snapshot keeps of a life: some of its ranges.
  struct Kept {
    ProducerId id{};
    const Life* life = nullptr;
    std::size_t ranges_begin = 0, ranges_end = 0;
    std::uint64_t stamp_ns = 0;
    bool with_epochs = false;
  };
  /// What a snapshot keeps, by age.
  struct Selection {
    std::vector<ProducerEnd> ends{};
    std::vector<Kept> members{};
    std::uint64_t forgotten_ns = 0;  // as forgotten_ns_, with those that have no room
    bool has_dropped = false;        // a producer without epochs, now or earlier

    /// True if the last range of the log's writer has the entry before `end`.
    [[nodiscard]] bool ends_with_writer(Index end) const;
  };

  [[nodiscard]] const Life* newest_life(ProducerId id, bool with_epochs) const;
  [[nodiscard]] std::optional<Life> ended_life(const Producer& producer) const;
  [[nodiscard]] bool may_have_lost_ends() const;
  [[nodiscard]] static Life life_of(const ProducerEnd& end);
  [[nodiscard]] static Check check(const Life& life, const Producer& producer, Sequence first,
                                   std::uint32_t count);
  static void list_known(const Life& life, Sequence first, std::uint32_t count,
                         std::vector<Known>& known);
  Member& touch(const Facts& batch, Index commit_index);
  [[nodiscard]] Ages& ages_of(const Member& member) {
    return member.fenced ? fences_ : member.idempotent ? idempotent_ : others_;
  }
  void replace_unknown_times(std::uint64_t stamp_ns);
  void note_time(std::uint64_t stamp_ns);
  void make_room_for_idempotent(std::size_t count, std::uint64_t now_ns, Index commit_index);
  void evict(Name name);
  void make_room(std::size_t count, Index commit_index);
  void list_anew(Member& member);
  void erase(const Name& name);
  static void push(Life& life, const Facts& batch);
  static void forget_old(Member& member, Index commit_index);
  static void cut(Member& member, Index from);
  [[nodiscard]] Selection select_below(Index first, std::size_t life_bytes, std::size_t range_bytes,
                                       std::size_t bytes_max) const;
  [[nodiscard]] bool restore_member(std::span<const std::byte>& bytes, bool with_times);
  [[nodiscard]] Result<void> restore_version_1(std::span<const std::byte> snapshot);

  std::uint32_t producers_max_;
  bool has_unknown_times_ = false;
  bool has_seen_claim_ = false;  // of kCopyClaim; it spares other logs a look-up for each batch
  bool is_from_snapshot_ = false;
  std::unordered_map<Name, Member, NameHash> members_;
  Ages fences_, others_, idempotent_;
  // Ages count from the last jump in the stamps at the earliest. A table's first stamp is one.
  std::uint64_t last_stamp_ns_ = 0, jumped_ns_ = 0;
  std::uint64_t forgotten_ns_ =
      0;               // the latest Member::stamp_ns of forgotten producers with epochs
  ProducerEnds ends_;  // of producers that are not in members_
  RecordRuns runs_;
  Index plain_to_;  // no entry up to here has a writer; 0: not known
};

}  // namespace sluice::group
