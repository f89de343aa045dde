// Where a producer stands in a partition's log, and which of Sluice's sequences its batches get.
// No IO and no clock.
//
// Sluice's epoch is Kafka's + 1, and begins with an entry. But under KIP-890 each transaction has a
// new epoch, and the index keeps each entry without data in memory. So such an epoch *continues*
// the log's epoch: its sequence 0 is the producer's next sequence there. A new leader computes that
// start from the producer's last batch, whose header has Kafka's epoch and sequence.
//
// A start that is too low would take a new batch for a retry, and lose it. So an epoch begins only
// at an exact position.
#pragma once

#include <cstdint>
#include <optional>

#include "engine/client/outcome.h"
#include "wire/ids.h"

namespace sluice::kafka {

/// Returns the sequence nearest to `next` whose lower 31 bits are `sequence`. Nothing: it would be
/// negative.
[[nodiscard]] constexpr std::optional<Sequence> widen(std::int32_t sequence, Sequence next) {
  constexpr std::uint64_t kRange = std::uint64_t{1} << 31;
  const std::uint64_t ahead = (static_cast<std::uint64_t>(sequence) - next.value()) % kRange;
  if (ahead < kRange / 2) return next + ahead;
  if (next.value() < kRange - ahead) return std::nullopt;
  return next - (kRange - ahead);
}

class ProducerPosition {
 public:
  /// Returns kNoEpoch if the group does not know the producer.
  [[nodiscard]] ProducerEpoch log_epoch() const { return log_epoch_; }
  [[nodiscard]] bool has_appends() const { return appends_ > 0; }
  /// Returns false if the log must be asked before a newer epoch of Kafka begins.
  [[nodiscard]] bool is_exact() const;
  /// Returns true if a batch whose header could not be read may lie at or after `offset`.
  [[nodiscard]] bool has_unread_from(std::int64_t offset) const { return offset < unread_end_; }

  /// Maps a sequence of Kafka's newest epoch. Nothing: it lies before that epoch.
  [[nodiscard]] std::optional<Sequence> sequence_of(std::int32_t sequence) const;
  /// Returns Kafka's sequence of the last acknowledged record.
  [[nodiscard]] std::int32_t last_sequence() const;

  /// The caller asks the log. It appends nothing until it has the answer, and the last batch if it
  /// reads that.
  void on_question() { is_settled_ = appends_ == 0; }
  void on_answer(ProducerEpoch log_epoch, Sequence next);
  /// `epoch` is Kafka's + 1. `end` is the answer's `next`: an outcome may have come since then.
  void on_last_batch(ProducerEpoch epoch, std::int32_t sequence, std::uint32_t records,
                     Sequence end);
  /// The last batch is trimmed or damaged. It lies below the offset `end`.
  void on_last_batch_unread(std::int64_t end);

  /// The entry that begins an epoch is committed.
  void on_log_epoch(ProducerEpoch log_epoch, Sequence first);
  /// Begins a newer epoch of Kafka without an entry. Precondition: is_exact().
  void continue_log_epoch();

  void on_append() { ++appends_; }
  /// `end` is the sequence after the batch.
  void on_outcome(ProducerEpoch log_epoch, Sequence end, client::Status status);

 private:
  ProducerEpoch log_epoch_{};
  bool is_settled_ = false;  // each stored batch lies below next_, or is one of appends_
  bool knows_last_ = false;  // the last batch was read, or cannot be read
  std::uint32_t appends_ = 0;
  Sequence start_{};  // of Kafka's epoch; 0 if it has begun with an entry
  Sequence next_{};   // as far as batches are acknowledged
  std::int64_t unread_end_ = 0;
};

}  // namespace sluice::kafka
