// The options of a group, beside its retention.
#pragma once

#include <cstdint>

#pragma GCC visibility push(default)
namespace sluice {

struct GroupOptions {
  static constexpr std::uint64_t kConsumerBytesMax = std::uint64_t{1} << 60;

  /// The log takes appends only from its LogWriter. Others fail with kForbidden.
  bool writer_only = false;
  /// Retention keeps the entries that a consumer has not committed, until the log is larger than
  /// this. Only the consumers in the default offsets group count. It is rounded up to KiB. 0:
  /// retention does not wait.
  std::uint64_t consumer_bytes_max = 0;

  bool operator==(const GroupOptions&) const = default;
};

}  // namespace sluice
#pragma GCC visibility pop
