// AppendRequests: the epochs that open a log's writer, or set its options (wire/writers.h).
#include "engine/group/writer_rules.h"
#include "engine/serving/append.h"

namespace sluice::serving {

net::Connection::Taken AppendRequests::begin_reserved_epoch(const ClientRef& from,
                                                            group::Group& group,
                                                            std::uint64_t request_id,
                                                            std::span<std::byte> batch_bytes) {
  const BatchView batch = BatchView::trusted(batch_bytes);
  const bool opens = batch.producer() == kWriterProducer;
  const Sequence first = batch.first_sequence();
  const bool is_valid =
      opens ? first == writer_token(first.value())
            : first <= sequence_of({.writer_only = true,
                                    .consumer_bytes_max = GroupOptions::kConsumerBytesMax});
  Errc problem = Errc::kOk;
  if (!is_valid || !batch.is_fence()) {
    problem = Errc::kInvalidRequest;
  } else if (opens && !group::demand_always(groups_, group)) {
    problem = Errc::kOverloaded;
  }
  if (problem == Errc::kOk) return append_new(from, group, request_id, 0, batch_bytes);
  refuse(from, request_id, 0, 1, problem);
  return Taken::kYes;
}

}  // namespace sluice::serving
