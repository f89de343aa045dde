#include "engine/session/reserved_epoch.h"

#include <algorithm>
#include <utility>

#include "wire/writers.h"

namespace sluice::session {

void begin_successor(Calls& calls, GroupId group, ProducerId producer, ProducerEpoch newest,
                     Sequence first, std::uint64_t deadline_ms,
                     Calls::Callback<client::AppendOutcome> callback) {
  const std::uint64_t left_ms = std::max(deadline_ms, calls.now_ms() + 1) - calls.now_ms();
  calls.client().begin_epoch(Calls::tag(std::move(callback)),
                             {.group = group,
                              .producer = producer,
                              .epoch = successor_of(newest),
                              .first = first,
                              .fence = true,
                              .timeout_ms = static_cast<std::uint32_t>(left_ms)});
}

bool is_worth_another_try(const client::AppendOutcome& outcome) {
  return outcome.code == Errc::kFenced || outcome.status == client::Status::kUnknown;
}

std::unexpected<Error> explain_epoch(const Calls& calls, GroupId group,
                                     const client::AppendOutcome& outcome,
                                     const std::string& what) {
  if (outcome.code == Errc::kVersionInactive)
    return refusal(outcome.code,
                   calls.name_of(group) + ": " + what + " need 'sluice upgrade' first");
  const Errc code = outcome.code == Errc::kFenced ? Errc::kTimeout : outcome.code;
  return calls.explain(group, code, is_unknown(code));
}

}  // namespace sluice::session
