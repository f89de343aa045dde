// The outcomes of a session's calls, and the names that all its parts use.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "engine/admin/cluster.h"
#include "engine/session/consumer.h"

namespace sluice::session {

using admin::Cluster;
using admin::name_of;
using admin::refusal;
using client::Batch;
using client::Error;
using client::Offset;
using client::Outcome;
using io::Task;

/// A task that works for the object that holds it. Nobody takes its result.
using Chore = Task<void, io::OnThrow::kTerminate>;

/// Gets the outcome of a call, once, on the session's thread.
template <class T>
using Done = std::move_only_function<void(Outcome<T>)>;

/// Between a request that failed and the next try.
inline constexpr std::uint64_t kRetryMs = 100;

[[nodiscard]] inline Error offsets_are_private(GroupId group) {
  return {Errc::kInvalidRequest,
          name_of(group) + " is the offsets group: only consumers change it"};
}

/// A member of an object that can end before its requests do.
class Lifetime {
 public:
  /// Returns a function that calls `callback`, unless this object is gone.
  template <class Callback>
  [[nodiscard]] auto guard(Callback callback) const {
    return
        [alive = std::weak_ptr(alive_), call = std::move(callback)](const auto& outcome) mutable {
          if (!alive.expired()) call(outcome);
        };
  }

 private:
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sluice::session
