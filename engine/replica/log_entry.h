// A committed entry, as subscriptions and state machines in the process of a node see it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "wire/ids.h"

#pragma GCC visibility push(default)
namespace sluice {

/// A place in a log, and the whole history before it. An index alone does not name a history: under
/// a weak fsync policy, another entry can have the same index after a power failure.
struct LogPosition {
  Index index{};  // of the last entry; 0: the beginning of the log
  Term term{};
  std::uint64_t checksum = 0;
  bool operator==(const LogPosition&) const = default;
};

/// Entries that the cluster appends for itself are left out, so the indexes have gaps.
struct LogEntry {
  Index index{};
  Term term{};
  std::span<const std::byte> data{};  // in the node's own memory
  ProducerId producer{};              // kNoProducer: none
  Sequence sequence{};                // 0 without a producer
  std::uint64_t time_ns = 0;          // the leader's clock, since 1970; the same on every node
  /// For an atomic batch: its number of records, each with an index. 0: a normal entry.
  std::uint32_t records = 0;
  ProducerEpoch epoch{};
  Codec codec{};  // of an atomic batch

  [[nodiscard]] std::string_view text() const {
    return {reinterpret_cast<const char*>(data.data()), data.size()};
  }
};

namespace literals {
constexpr std::uint64_t operator""_KiB(unsigned long long count) { return count << 10; }
constexpr std::uint64_t operator""_MiB(unsigned long long count) { return count << 20; }
constexpr std::uint64_t operator""_GiB(unsigned long long count) { return count << 30; }
}  // namespace literals

}  // namespace sluice
#pragma GCC visibility pop
