// Reads the chunks of one segment, piece by piece, verifies every byte, and makes their summary.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "engine/io/buffer.h"
#include "engine/upkeep/context.h"
#include "segments/summary_builder.h"

namespace sluice::upkeep {

class SegmentCheck {
 public:
  enum class State : std::uint8_t {
    kReading,
    kIntact,
    kMasked,     // damaged, but the summary is complete (segments::records_are_known())
    kDamaged,    // the summary ends before the damage
    kPostponed,  // descriptors or memory were lacking
  };

  /// Checks the chunks up to `last`, which are durable. `on_step` is called after each step().
  SegmentCheck(Context& context, const segments::SegmentInfo& segment, ChunkSeq last,
               std::function<void()> on_step);
  ~SegmentCheck();

  /// Begins the next operation, and returns how many bytes it reads.
  /// Precondition: kReading, and not busy().
  std::size_t step();
  [[nodiscard]] bool busy() const { return opened_.pending() || queued_bytes_ > 0; }

  /// True after an error, until the operation may be repeated.
  [[nodiscard]] bool pauses() const { return context_.io.now_ns() < next_try_ns_; }
  /// True if errors that lasted have ended the check, and not wrong bytes.
  [[nodiscard]] bool is_unreadable() const { return state_ == State::kDamaged && errors_ != 0; }

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] Epoch epoch() const { return segment_.epoch; }
  /// Of the next chunk, or of the first damage.
  [[nodiscard]] std::uint64_t offset() const { return first_damage_.value_or(offset_); }
  [[nodiscard]] const segments::SummaryBuilder& summary() const { return builder_; }

 private:
  void on_opened(std::int32_t result);
  void on_read(std::int32_t result);
  void on_error(int error);
  /// False: it needs more bytes, or has ended.
  [[nodiscard]] bool take_next();

  Context& context_;
  const segments::SegmentInfo segment_;
  const ChunkSeq last_;
  std::function<void()> on_step_;
  std::string path_;
  io::Handle file_ = io::Handle::kNone;
  std::size_t queued_bytes_ = 0;  // of the pending read
  io::AlignedBuffer buffer_;
  std::uint64_t begin_ = 0;  // of the buffer, in the file
  std::size_t filled_ = 0;

  State state_ = State::kReading;
  std::uint32_t errors_ = 0;  // of the current operation
  std::uint64_t next_try_ns_ = 0;
  std::uint64_t offset_ = 0;
  std::optional<std::uint64_t> first_damage_;
  ChunkSeq next_seq_;
  std::uint64_t previous_checksum_;
  segments::SummaryBuilder builder_;
  io::Completion opened_{io::Completion::bind<&SegmentCheck::on_opened>(this)};
  io::Completion read_{io::Completion::bind<&SegmentCheck::on_read>(this)};
};

}  // namespace sluice::upkeep
