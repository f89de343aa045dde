// Makes the summary of a segment from its chunks: while they are written, or when they are read
// again. The same chunks always give the same bytes, so folded entries stay valid when a damaged
// summary is made anew.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <unordered_map>
#include <vector>

#include "segments/summary.h"
#include "segments/summary_run.h"

namespace sluice::segments {

class SummaryBuilder {
 public:
  SummaryBuilder(Epoch epoch, const StreamBase& base, std::uint64_t file_bytes)
      : front_{.epoch = epoch, .base = base, .file_bytes = file_bytes} {}

  /// The next chunk of the segment, from its header to its end. Precondition: records_are_known().
  void add(std::span<const std::byte> chunk);

  [[nodiscard]] Epoch epoch() const { return front_.epoch; }
  [[nodiscard]] ChunkSeq last_seq() const { return front_.last_seq; }
  /// The last chunk that is not empty. 0: there is none.
  [[nodiscard]] ChunkSeq last_record_seq() const { return last_record_seq_; }

  struct Built {
    Summary summary;
    std::vector<std::byte> file;
  };
  /// Of the chunks so far. Precondition: there is one.
  [[nodiscard]] Built build(const Options& options, bool sealed) const;

 private:
  static constexpr std::size_t kNone = ~std::size_t{0};

  struct Item {
    SummaryItem item;
    std::vector<std::byte> copy = {};
    RunWriter run = {};
    std::uint64_t first_stamp_ns = 0;
    bool dropped = false;  // a later record of this segment replaces it
  };
  /// The items of a group that later records may change.
  struct Open {
    std::size_t appended = kNone, moved = kNone;  // runs that can grow
    std::size_t hard_state = kNone, trim = kNone;
    std::vector<std::size_t> trim_pieces, next_pieces;
  };

  void add_record(const Record& record);
  void add_data(const wire::BatchHeader& batch, const Location& at, bool moves, Open& open);
  void begin_run(const wire::BatchHeader& batch, ChunkSeq seq, bool moves, Open& open);
  void add_trim(const Record& record, Open& open);
  void put_copy(const Record& record, std::size_t& position);
  void drop(std::size_t position);
  void cut_run(std::size_t position, Index from);
  [[nodiscard]] bool continues(std::size_t position, const wire::BatchHeader& batch) const;
  static void extend(Item& run, const Location& at, std::uint64_t header_checksum,
                     std::uint32_t entry_count, const BatchFacts& facts);

  Summary front_;  // without items
  ChunkSeq last_record_seq_;
  std::vector<Item> items_;
  std::unordered_map<GroupId, Open> groups_;
  std::map<NodeId, std::size_t> peers_;
  std::map<GroupId, std::size_t> deleted_;
};

}  // namespace sluice::segments
