// The limits of requests. They decide results, so they are part of the replicated state.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace sluice::etcd {

/// These are etcd's defaults.
inline constexpr std::size_t kRequestBytesMax = 1536 << 10;
inline constexpr int kTxnOpsMax = 128;

struct RequestLimits {
  std::uint32_t request_bytes = kRequestBytesMax;
  std::uint32_t txn_ops = kTxnOpsMax;  // a nested transaction has what its parents leave

  [[nodiscard]] static constexpr RequestLimits lowest() { return {1024, 1}; }
  /// A request must fit into the engine's largest batch.
  [[nodiscard]] static constexpr RequestLimits highest() { return {15u << 20, 65'536}; }
  [[nodiscard]] constexpr bool is_valid() const {
    return request_bytes >= lowest().request_bytes && request_bytes <= highest().request_bytes &&
           txn_ops >= lowest().txn_ops && txn_ops <= highest().txn_ops;
  }
  /// Returns these limits, replaced by the arguments that are not 0.
  [[nodiscard]] constexpr RequestLimits with(std::uint32_t bytes, std::uint32_t ops) const {
    return {bytes != 0 ? bytes : request_bytes, ops != 0 ? ops : txn_ops};
  }

  /// A step of an import wraps a key and value that may have filled a whole request.
  [[nodiscard]] constexpr std::uint32_t import_step_bytes() const {
    return std::max<std::uint32_t>(request_bytes, kRequestBytesMax) + 1024;
  }
  /// etcd has no limit for the operations and comparisons of all depths together.
  [[nodiscard]] constexpr int txn_parts() const {
    return std::max(8192, 4 * static_cast<int>(txn_ops));
  }

  bool operator==(const RequestLimits&) const = default;
};

}  // namespace sluice::etcd
