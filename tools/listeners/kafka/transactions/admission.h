// When a partition may join a transaction: it must acknowledge only from the disk until the
// transaction is complete. Whoever ends that guarantee first closes the admission, then waits for
// kAdmissionSettles, and then for the transactions in the state.
#pragma once

#include <algorithm>
#include <chrono>

#include "tools/listeners/kafka/protocol/error_code.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// The producer must ask again if its addition is stored later than this after its admission.
inline constexpr std::chrono::milliseconds kAdmissionLasts{1500};
inline constexpr std::chrono::milliseconds kAdmissionSettles{2000};

/// What the coordinator's node knows.
struct FsyncFacts {
  bool stays_always = true;      // ListenerHost::Fsync
  bool state_is_durable = true;  // the state group acknowledges only from the disk by now
  /// A weaker policy is only announced, and the producer has no open transaction for which that
  /// change would wait. The change may never come.
  bool may_wait = false;
};

/// Without such a topic, a weak policy leaves no request of a transaction, also none that ends one.
[[nodiscard]] inline bool has_always_topic(const View& view) {
  return std::ranges::any_of(view.topics, [](const auto& of) { return of.second->is_always(); });
}

/// Clients repeat the request after kConcurrentTransactions.
[[nodiscard]] inline ErrorCode admission_error(const Topic& topic, const FsyncFacts& facts) {
  if (topic.is_always() || facts.stays_always)
    return facts.state_is_durable ? ErrorCode::kNone : ErrorCode::kConcurrentTransactions;
  if (facts.may_wait) return ErrorCode::kConcurrentTransactions;
  return topic.wants_always ? ErrorCode::kConcurrentTransactions : ErrorCode::kPolicyViolation;
}

}  // namespace sluice::kafka
