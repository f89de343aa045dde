// Begins the next epoch of a reserved producer (wire/writers.h).
#pragma once

#include <cstdint>

#include "engine/session/calls.h"

namespace sluice::session {

/// `newest` is the epoch that the log is believed to have. The outcome is kFenced, with the newest
/// epoch in `expected`, if it has another one.
void begin_successor(Calls& calls, GroupId group, ProducerId producer, ProducerEpoch newest,
                     Sequence first, std::uint64_t deadline_ms,
                     Calls::Callback<client::AppendOutcome> callback);

/// True if another try can succeed: a rival came first, or the answer was lost.
[[nodiscard]] bool is_worth_another_try(const client::AppendOutcome& outcome);

/// Puts the last failure into words. `what` needs the feature, as in "writers".
[[nodiscard]] std::unexpected<Error> explain_epoch(const Calls& calls, GroupId group,
                                                   const client::AppendOutcome& outcome,
                                                   const std::string& what);

}  // namespace sluice::session
