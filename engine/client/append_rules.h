// The rules of an append that both clients share, the one of the network and the one in a node's
// process: which calls make sense, and what a node's answer means.
#pragma once

#include <cstddef>
#include <cstdint>

#include "engine/client/outcome.h"
#include "wire/batch.h"
#include "wire/ids.h"
#include "wire/messages_generated.h"

namespace sluice::client {

/// True if a producer without epochs can give an entry this sequence. It counts from 1, and every
/// sequence has a next one.
[[nodiscard]] constexpr bool is_sequence(Sequence sequence) {
  return sequence != Sequence{} && ~sequence.value() != 0;
}

/// True if `records` entries from `first` on can be in an epoch of a producer.
[[nodiscard]] constexpr bool is_in_epoch(ProducerId producer, ProducerEpoch epoch, Sequence first,
                                         std::uint32_t records = 1) {
  return producer != kNoProducer && producer.value() <= kProducerIdMax && epoch != kNoEpoch &&
         first.value() <= ~std::uint64_t{0} - records;
}

[[nodiscard]] constexpr bool is_atomic_batch(std::size_t payload_bytes, std::uint32_t records,
                                             Codec codec) {
  return payload_bytes > 0 && records > 0 && records <= kAtomicEntriesMax && codec <= Codec::kZstd;
}

/// The three rules above, for people.
inline constexpr const char* kSequenceRule =
    "a producer without an epoch needs a sequence from 1 to 2^64 - 2";
inline constexpr const char* kEpochRule =
    "epochs, conditions and atomic batches need a producer from 1 to 2^48 - 1, an epoch from 1, "
    "and sequences below 2^64 - 1";
inline constexpr const char* kAtomicRule =
    "an atomic batch needs a payload, 1 to 2^20 records and a known codec";

/// The condition of the batch with the number `item` in its frame.
[[nodiscard]] wire::AppendCondition condition_on_wire(const Condition& condition,
                                                      std::uint32_t item);

/// The outcome of the first entry that the answer is about. index_of_entry() has the place of the
/// others.
[[nodiscard]] AppendOutcome outcome_of(const wire::AppendResult& result);

[[nodiscard]] inline Counts counts_of(const wire::Counts& counts) {
  return {counts.trimmed(), counts.committed(), counts.found_count(), Index(counts.found_index())};
}

/// The index of the entry with the number `entry` behind the one at `first`. 0 stands for a place
/// that is forgotten.
[[nodiscard]] constexpr Index index_of_entry(Index first, std::uint64_t entry) {
  return first == Index{} ? first : first + entry;
}

}  // namespace sluice::client
