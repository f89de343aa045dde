// AppendRequests: the epochs that open a log's writer, or set its options (wire/writers.h).
#include "engine/group/tenure.h"
#include "engine/group/writer_rules.h"
#include "engine/serving/append.h"

namespace sluice::serving {

net::Connection::Taken AppendRequests::begin_reserved_epoch(const ClientRef& from,
                                                            group::Group& group,
                                                            std::uint64_t request_id,
                                                            std::span<std::byte> batch_bytes,
                                                            const Terms& terms) {
  const BatchView batch = BatchView::trusted(batch_bytes);
  const bool opens = batch.producer() == kWriterProducer;
  const Sequence first = batch.first_sequence();
  const bool is_valid =
      opens ? first == writer_token(first.value())
            : first <= sequence_of({.writer_only = true,
                                    .consumer_bytes_max = GroupOptions::kConsumerBytesMax});
  const Sequence writer(terms.condition != nullptr ? terms.condition->index() : 0);
  // A program of 0.5.0 passes for any service, but not for an operator who overrules a tenure.
  const ClientSession* const session = events_.find(from);
  const bool insists =
      terms.sender == group::Sender::kOwner && (session == nullptr || !session->may_be_any_owner());
  Errc problem = Errc::kOk;
  if (!is_valid || !batch.is_fence()) {
    problem = Errc::kInvalidRequest;
  } else if (opens ? options_.leases->left_ms(group) > 0
                   : group::is_fenced_out(group, writer, insists)) {
    problem = Errc::kConflict;  // after kFenced a client tries the next epoch
  } else if (opens && !group::demand_always(groups_, group)) {
    problem = Errc::kOverloaded;
  }
  if (problem == Errc::kOk) return append_new(from, group, request_id, 0, batch_bytes);
  refuse(from, request_id, 0, 1, problem);
  return Taken::kYes;
}

Errc AppendRequests::problem_of_opening(const ClientSession& from, group::Group& group,
                                        BatchView epoch) {
  const wire::AppendItem item(0, group.id.value(), static_cast<std::uint32_t>(epoch.size_bytes()));
  if (const Errc problem = problem_of(from, item, epoch); problem != Errc::kOk) return problem;
  if (stopping_) return Errc::kShuttingDown;
  if (group.is_being_deleted()) return Errc::kOverloaded;
  if (owner_refuses(group, epoch, {.sender = group::Sender::kApplication})) return Errc::kForbidden;
  const auto check = group.producers.check_epoch({epoch.producer(), epoch.producer_epoch()}, true);
  if (check.answer != group::ProducerTable::Answer::kNew) return Errc::kTooManyFences;
  return group::demand_always(groups_, group) ? Errc::kOk : Errc::kOverloaded;
}

}  // namespace sluice::serving
