// Keeps the newest chunks of the stream in memory. They are written to disk and sent to followers
// and readers from here, without a copy.
//
// The chunks lie one behind the other in a ring. When a new chunk needs room, the oldest ones are
// dropped. That is possible only if they are written and no send refers to them. A reader that does
// not take its bytes can therefore block all appends. The owner then closes its connection (S43).
//
// The ring begins small, so that a commit touches no new page. It asks for as much memory as has
// passed through it, and wraps early until that is ready (io/page_io.h). But it takes memory that
// is not ready rather than to refuse a chunk, or to drop a lent one.
//
// A reader in this process cannot be cut off, so it gets a loan and no pin. If a lent chunk must be
// dropped, new chunks go to a new ring, and the borrower keeps the old one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "engine/io/buffer.h"
#include "engine/io/page_io.h"
#include "segments/record.h"
#include "wire/ids.h"
#include "wire/ring.h"

namespace sluice::storage {

class Tail {
 public:
  /// `bytes`: size of the ring; a multiple of 4,096, at least 4 * `chunk_bytes_max`.
  /// Without `pages`, it has this size from the start.
  Tail(std::size_t bytes, std::size_t chunk_bytes_max, io::PageIo* pages = nullptr);

  /// Returns memory for the chunk `seq`: chunk_bytes_max bytes, aligned to 4,096. Empty if the
  /// oldest chunks cannot be dropped yet. One chunk is open at a time.
  [[nodiscard]] std::span<std::byte> open(ChunkSeq seq);
  /// Undoes open(). Precondition: the chunk is empty.
  void abandon();
  /// A record was added to the open chunk at `bytes`. Needed for find().
  void placed(const segments::Location& location, std::span<const std::byte> bytes);
  /// `size_bytes`: how much of the chunk's memory is used. The rest is free again.
  void close(std::size_t size_bytes);

  /// The chunk's write completed. It may be dropped when no send refers to it.
  void on_written(ChunkSeq seq);

  /// Returns the bytes of a record; empty if its chunk was dropped.
  [[nodiscard]] std::span<const std::byte> find(const segments::Location& location) const;

  /// Keeps the chunk until unpin(). Precondition: find() found a record of it.
  void pin(ChunkSeq seq);
  void unpin(ChunkSeq seq);

  /// Returns the ring of this chunk. Until give_back(), the chunks for which loan_covers() is true
  /// stay as they are. Precondition: find() found a record of it.
  [[nodiscard]] std::shared_ptr<const io::AlignedBuffer> lend(ChunkSeq seq);
  void give_back(ChunkSeq seq);
  [[nodiscard]] bool loan_covers(ChunkSeq lent, ChunkSeq other) const {
    return other >= lent && (lent >= ring_from_ || other < ring_from_);
  }
  /// Lets go of the ring before the current one, if its chunks are dropped.
  void forget_left_ring();
  [[nodiscard]] bool uses(const io::AlignedBuffer& ring) const {
    return &ring == ring_.get() || &ring == left_ring_.get();
  }

  /// True if a send refers to the oldest chunk. Its reader may have to be cut off.
  [[nodiscard]] bool oldest_is_pinned() const;
  /// True if the last open() found no room.
  [[nodiscard]] bool crowded() const { return crowded_; }
  [[nodiscard]] ChunkSeq oldest() const { return first_seq_; }

  [[nodiscard]] std::size_t bytes_used() const { return used_; }

 private:
  struct Slot {
    std::byte* begin = nullptr;
    std::size_t reserved = 0;  // bytes, with those skipped at the ring's end
    std::uint64_t segment_offset = 0;
    std::uint32_t size_bytes = 0;
    std::uint32_t pins = 0;
    std::uint32_t loans = 0;
    bool written = false;
  };
  [[nodiscard]] Slot* slot(ChunkSeq seq);
  [[nodiscard]] const Slot* slot(ChunkSeq seq) const;
  void begin_ring(std::size_t bytes);
  [[nodiscard]] std::size_t bytes_to_open() const;
  [[nodiscard]] bool make_room();
  [[nodiscard]] bool oldest_is_held() const;
  [[nodiscard]] bool oldest_is_lent() const;
  void grow_into_ready();
  [[nodiscard]] bool grow_at_once();
  void drop_oldest();
  void leave_ring();

  std::shared_ptr<io::AlignedBuffer> ring_, left_ring_;
  ChunkSeq ring_from_;           // the chunks before it lie in left_ring_
  std::span<std::byte> memory_;  // of ring_
  std::size_t chunk_bytes_max_;
  io::PageIo* page_io_;
  std::unique_ptr<io::PagePreparer> pages_;  // of ring_
  std::size_t lead_bytes_ = 0;               // it asks for so much more than has passed
  std::size_t passed_bytes_ = 0, asked_bytes_ = 0;
  std::size_t end_ = 0;  // where the ring wraps
  Ring<Slot> slots_;
  ChunkSeq first_seq_;    // of slots_.front()
  std::size_t head_ = 0;  // where the next chunk goes
  std::size_t used_ = 0;  // bytes reserved by all slots; more than head_ if they wrap
  bool open_ = false;
  bool crowded_ = false;
};

}  // namespace sluice::storage
