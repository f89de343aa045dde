// Admin: the options of a group, which are an epoch of a reserved producer (wire/writers.h).
#include "engine/session/admin.h"
#include "engine/session/reserved_epoch.h"
#include "wire/writers.h"

namespace sluice::session {

void Admin::options(GroupId group, Done<GroupOptions> done) {
  ask_options(group, [reply = std::move(done)](Outcome<Stored> stored) mutable {
    if (!stored) return reply(std::unexpected(std::move(stored.error())));
    reply(stored->second);
  });
}

void Admin::set_options(GroupId group, const client::GroupOptionsChange& change,
                        Done<GroupOptions> done) {
  if (change.consumer_bytes_max.value_or(0) > GroupOptions::kConsumerBytesMax)
    return done(refusal(Errc::kInvalidRequest, "consumer_bytes_max is at most 2^60"));
  try_options(group, change, calls_.now_ms() + calls_.timeout_ms(), std::move(done));
}

void Admin::ask_options(GroupId group, Done<Stored> done) {
  auto take = [this, group, reply = std::move(done)](const client::LogEndOutcome& end) mutable {
    --requests_;
    if (end.code != Errc::kOk) return reply(calls_.explain(group, end.code));
    reply(end.producer ? Stored{end.producer->epoch, options_in(end.producer->next)} : Stored{});
  };
  ++requests_;
  calls_.client().log_end(Calls::tag<client::LogEndOutcome>(std::move(take)),
                          {group, kOptionsProducer, /*with_epochs=*/true, calls_.timeout_ms()});
}

/// The epoch is refused if somebody has changed the options since they were read.
void Admin::try_options(GroupId group, const client::GroupOptionsChange& change,
                        std::uint64_t deadline_ms, Done<GroupOptions> done) {
  ask_options(group, [=, this, reply = std::move(done)](Outcome<Stored> stored) mutable {
    if (!stored) return reply(std::unexpected(std::move(stored.error())));
    const auto& [epoch, old] = *stored;
    const Sequence wanted =
        sequence_of({change.writer_only.value_or(old.writer_only),
                     change.consumer_bytes_max.value_or(old.consumer_bytes_max)});
    if (options_in(wanted) == old) return reply(old);
    auto take = [=, this, answer = std::move(reply)](const client::AppendOutcome& outcome) mutable {
      --requests_;
      if (outcome.status == client::Status::kOk) return answer(options_in(wanted));
      if (is_worth_another_try(outcome) && calls_.now_ms() < deadline_ms)
        return try_options(group, change, deadline_ms, std::move(answer));
      answer(explain_epoch(calls_, group, outcome, "these options"));
    };
    ++requests_;
    begin_successor(calls_, group, kOptionsProducer, epoch, wanted, deadline_ms, std::move(take));
  });
}

}  // namespace sluice::session
