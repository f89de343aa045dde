// Decides when the open chunk is written. It does no IO, and reads no clock.
//
// A large chunk goes beside as many writes as pay on this disk (write_depth.h). For small chunks
// there are three modes:
//
//   mode         a small chunk is written                           it pays if
//   kSerial      as soon as no write is in flight
//   kOverlapped  at once, beside the other writes                   the disk is slow, but parallel
//   kSpaced      when its padding is small, or it has waited        writes are mostly padding, and
//                kHoldNs at a free disk                             the load does not wait for them
//
// Neither the disk nor the clients say which of these holds. So a log begins with kSerial, and now
// and then tries another mode. In a trial, both modes take turns for some slices of time, and their
// sums are compared.
//
// A lone client sends its next batch when the last one is durable. So its batches arrive at a free
// disk, and no trial begins. If it is left over from a heavier load, kSpaced ends with the fourth
// write in a row that has waited in vain.
//
// An operator can name a target size and a longest wait. A chunk is then written when it reaches
// either, beside the other writes. With a wait, the modes have no effect.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "engine/storage/flush_time.h"
#include "engine/storage/write_depth.h"
#include "segments/chunk_builder.h"

namespace sluice::storage {

class WritePolicy {
 public:
  enum class Mode : std::uint8_t { kSerial, kOverlapped, kSpaced };

  static constexpr std::uint64_t kAfterAWrite = ~std::uint64_t{0};
  static constexpr std::uint64_t kHoldNs = 400'000;

  struct Options {
    std::uint32_t writes_inflight_max = 4;
    std::uint64_t large_bytes = 256u << 10;
    std::optional<Mode> mode{};    // if it is set, there are no trials for small chunks
    std::size_t target_bytes = 0;  // 0: none
    std::optional<std::uint64_t> wait_ns{};
  };
  /// The open chunk, which is not empty.
  struct Chunk {
    std::size_t used_bytes = 0;  // without the padding
    std::uint32_t writes_inflight = 0;
    bool must_be_serial = false;  // such as on a full disk, where padding uses up the reserve
    bool is_urgent = false;       // it has a record that should not wait, such as a vote
  };
  /// What a chunk has collected, from on_start() to on_written().
  struct Batches {
    std::uint32_t count = 0;
    std::uint32_t concurrent = 0;  // an earlier one was not written yet when they came
    std::uint64_t bytes = 0;
    std::uint64_t first_ns = 0, later_ns = 0;  // the sum of their times after the first
  };

  explicit WritePolicy(const Options& options);

  /// Forgets what the trials have found. The open chunk stays.
  void change(const Options& options);

  /// A batch has joined the open chunk.
  void on_batch(std::size_t size_bytes, std::uint32_t writes_inflight, std::uint64_t now_ns) {
    if (open_.count == 0) open_.first_ns = now_ns;
    open_.concurrent += open_.count > 0 || writes_inflight > 0 ? 1 : 0;
    ++open_.count;
    open_.bytes += size_bytes;
    arrived_bytes_ += size_bytes;
    open_.later_ns += now_ns - open_.first_ns;
  }
  /// After a write on a slow disk: the next small chunk waits for the clients that this one frees.
  void gather_after(std::uint64_t submitted_ns, std::uint64_t now_ns, const FlushTime& flushes);
  /// The time from which the chunk may be written, or kAfterAWrite.
  [[nodiscard]] std::uint64_t start_ns(const Chunk& chunk, std::uint64_t now_ns);
  /// True if a waiting chunk should leave now, because a record of this size would begin a block.
  [[nodiscard]] bool ends_before(std::size_t record_bytes, std::size_t used_bytes) const;
  /// True if a record of this size would take a chunk that is not empty beyond the target size.
  [[nodiscard]] bool exceeds_target(std::size_t record_bytes, std::size_t used_bytes) const {
    return options_.target_bytes != 0 &&
           used_bytes + record_bytes + segments::kDescriptorBytes > options_.target_bytes;
  }
  [[nodiscard]] bool holds() const { return held_since_ns_ != 0; }
  [[nodiscard]] Batches on_start(std::uint64_t now_ns);
  void on_written(const Batches& batches, std::size_t size_bytes, std::uint64_t submitted_ns,
                  std::uint64_t now_ns);

  [[nodiscard]] Mode mode() const { return is_trial_slice_ ? tried_ : mode_; }

 private:
  /// Sums over the writes of a slice that had batches.
  struct Slice {
    double ns = 0, writes = 0, write_ns = 0, written_bytes = 0;
    double batches = 0, concurrent = 0, batch_bytes = 0, wait_ns = 0;
    double write_ns_min = 0;
    double arrived_bytes = 0;  // those that were written would favour the mode that holds none back

    void add(const Slice& other);
    [[nodiscard]] double mean_write_ns() const { return write_ns / writes; }
    [[nodiscard]] double rate() const { return arrived_bytes / ns; }
    [[nodiscard]] double mean_wait_ns() const { return wait_ns / batches; }
    [[nodiscard]] double written_per_byte() const { return written_bytes / batch_bytes; }
  };

  [[nodiscard]] std::optional<std::uint64_t> start_by_options(const Chunk& chunk) const;
  [[nodiscard]] bool may_pay(Mode mode, const Slice& serial) const;
  [[nodiscard]] bool pays(Mode mode, const Slice& other, const Slice& serial, double slack) const;
  [[nodiscard]] bool is_disturbed(std::uint64_t pause_ns, std::uint64_t now_ns);
  void end_slice(const Slice& slice);
  void consider_trial();
  void judge_trial();
  void end_trial(Mode winner);

  Options options_;
  WriteDepth depth_;
  Batches open_;
  std::uint64_t arrived_bytes_ = 0;                // since written_ns_
  std::uint64_t started_ns_ = 0, written_ns_ = 0;  // of the last write
  std::uint64_t held_since_ns_ = 0;  // 0: the open chunk has not waited at a free disk
  std::uint32_t held_in_vain_ = 0;
  std::uint64_t gather_until_ns_ = 0;
  std::uint64_t disturbed_until_ns_ = 0;  // no write counts, after a stall
  double usual_write_ns_ = 0;

  Mode mode_;
  Slice slice_, last_;  // the current one, and the last one of mode_
  std::uint32_t slices_ = 0, slices_per_trial_;

  Mode tried_ = Mode::kSerial;  // now, or in the last trial
  bool in_trial_ = false, is_trial_slice_ = false;
  std::uint32_t pairs_ = 0;
  Slice usual_sum_, tried_sum_;
};

}  // namespace sluice::storage
