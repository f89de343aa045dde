// The limits above which the oldest entries of a group are deleted.
#pragma once

#include <cstdint>

#pragma GCC visibility push(default)
namespace sluice {

/// An entry is deleted when the group has `bytes` of newer entries, or when the entry is older than
/// `age_ns`. The log can exceed each limit by a sixteenth.
struct Retention {
  static constexpr std::uint64_t kAll = 0;  // no limit
  /// The group follows the nodes' Config::retain_bytes or Config::retain_age_ns.
  static constexpr std::uint64_t kAsConfigured = ~std::uint64_t{0};
  /// In a request: this limit does not change.
  static constexpr std::uint64_t kAsBefore = kAsConfigured - 1;

  std::uint64_t bytes = kAsConfigured;
  std::uint64_t age_ns = kAsConfigured;

  bool operator==(const Retention&) const = default;
};

}  // namespace sluice
#pragma GCC visibility pop
