// Two reserved producers: the writer of a log, and the log's options (README.md, "Fenced writers").
// Both are fences in the table of producers. So trims, restarts, moves and backups keep them, and
// older clients can read such a log. They need the feature `writers`.
#pragma once

#include <cstdint>

#include "wire/group_options.h"
#include "wire/ids.h"

namespace sluice {

inline constexpr ProducerId kWriterProducer{0x5752'4954'4552};   // "WRITER"
inline constexpr ProducerId kOptionsProducer{0x4F50'5449'4F4E};  // "OPTION"

/// The epochs of these producers wrap around, and each one must be the successor of the last.
[[nodiscard]] constexpr bool is_reserved(ProducerId id) {
  return id == kWriterProducer || id == kOptionsProducer;
}

/// Epoch 65,535 is left out, because it closes an id.
inline constexpr std::uint32_t kEpochsInCycle = 65'534;

[[nodiscard]] constexpr ProducerEpoch successor_of(ProducerEpoch epoch) {
  return ProducerEpoch(static_cast<std::uint16_t>(epoch.value() % kEpochsInCycle + 1));
}

/// The opening of a writer is the first sequence of its epoch: 61 random bits, plus this number.
inline constexpr Sequence kWriterTokenMin{std::uint64_t{1} << 61};
/// An epoch with this first sequence closes the writer, and opens no other.
inline constexpr Sequence kNoWriter{0};
/// No writer is further ahead of its log. So a sequence beyond that has another opening.
inline constexpr std::uint64_t kWriterLeadMax = std::uint64_t{1} << 36;

[[nodiscard]] constexpr bool is_of_writer(Sequence sequence) { return sequence >= kWriterTokenMin; }

[[nodiscard]] constexpr Sequence writer_token(std::uint64_t random) {
  return kWriterTokenMin + random % kWriterTokenMin.value();
}

/// The options of a log are the first sequence of an epoch of kOptionsProducer.
[[nodiscard]] constexpr Sequence sequence_of(const GroupOptions& options) {
  return Sequence((options.consumer_bytes_max + 1023) / 1024 * 2 + options.writer_only);
}

[[nodiscard]] constexpr GroupOptions options_in(Sequence sequence) {
  return {.writer_only = sequence.value() % 2 != 0,
          .consumer_bytes_max = sequence.value() / 2 * 1024};
}

}  // namespace sluice
