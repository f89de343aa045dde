// Idempotent producers, as Kafka has them: there can be thousands, and none ever says that it has
// ended. The first sequence of an epoch tells them from other producers, so older clients can read
// their batches. They need the feature `idempotent_producers` (feature_set.h).
#pragma once

#include <cstdint>

#include "wire/ids.h"

namespace sluice {

/// An epoch of an idempotent producer begins at this sequence plus n, with n below 2^32. With n
/// above 0 the producer resumes: it has used n sequences elsewhere, or long ago.
inline constexpr Sequence kIdempotentSequence{std::uint64_t{0x49444D50} << 32};

[[nodiscard]] constexpr bool is_idempotent(Sequence first_of_epoch) {
  return first_of_epoch.value() >> 32 == kIdempotentSequence.value() >> 32;
}

/// A group remembers an idempotent producer for so long after its last batch.
inline constexpr std::uint64_t kIdempotentMemoryNs = 24 * 3600 * std::uint64_t{1'000'000'000};
/// It remembers at most so many times Config::producers_max of them.
inline constexpr std::uint32_t kIdempotentProducersFactor = 10;

/// A producer may repeat its last batch for so long, and would store it twice if it were forgotten.
/// Kafka's clients give up after 5 minutes at most, and a start can take a batch for 10 minutes
/// younger than it is.
inline constexpr std::uint64_t kIdempotentRetryNs = std::uint64_t{15} * 60 * 1'000'000'000;
/// A group remembers so many times Config::producers_max of these, and lets further ones wait.
inline constexpr std::uint32_t kRetryingProducersFactor = 100;

}  // namespace sluice
