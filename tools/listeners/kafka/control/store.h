// Blocking access to the replicated state: by this node's replica, or over the network.
#pragma once

#include <functional>
#include <stdexcept>
#include <string>

#include "tools/listeners/kafka/state/commands.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

/// The error of all blocking functions in this folder. With kRequestTimedOut, the change may have
/// been made, and another attempt may succeed.
struct Refusal : std::runtime_error {
  Refusal(ErrorCode error, const std::string& text) : std::runtime_error(text), code(error) {}
  ErrorCode code;
};

class Store {
 public:
  virtual ~Store() = default;
  /// Calls `reader` with a state that has every command that was answered before. `reader` may run
  /// on another thread. It must neither block nor throw.
  virtual void read(const std::function<void(const State&)>& reader) = 0;
  /// Returns when the command is applied.
  [[nodiscard]] virtual Verdict submit(const Command& command) = 0;
};

/// Returns the error for a request that failed with `code`. `what` begins its text.
[[nodiscard]] Refusal refusal_for(const std::string& what, Errc code);

/// Returns the outcome of a change for Caller::end_change().
[[nodiscard]] constexpr Errc audit_outcome(ErrorCode error) {
  if (error == ErrorCode::kNone) return Errc::kOk;
  if (error == ErrorCode::kGroupAuthorizationFailed) return Errc::kForbidden;
  const bool is_unknown =
      error == ErrorCode::kRequestTimedOut || error == ErrorCode::kCoordinatorNotAvailable;
  return is_unknown ? Errc::kTimeout : Errc::kInvalidRequest;
}

}  // namespace sluice::kafka
