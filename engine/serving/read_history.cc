// ReadRequests: entries that only the archive has. Such a read leaves its socket at once, so the
// appends behind it do not wait for the store.
#include <algorithm>
#include <cstddef>

#include "engine/serving/read.h"
#include "wire/compressed_batch.h"

namespace sluice::serving {

void ReadRequests::read_history(const ClientRef& client, const group::Group& group,
                                const ReadRequest& request) {
  groups_.archive().ask(group,
                        {.from = request.from,
                         .wants_batches = true,
                         .reads_on = request.count_max != 1,
                         .since_ns = request.since_ns},
                        [this, client, request](const HistoryAnswer& answer) {
                          if (ClientSession* const to = events_.find(client))
                            reply_from_history(*to, request, answer);
                        });
}

void ReadRequests::reply_from_history(ClientSession& to, const ReadRequest& request,
                                      const HistoryAnswer& answer) {
  const group::Group* const group = log_of(request);
  if (group == nullptr) return reply(to, request, nullptr, groups_.why_missing(request.group));
  if (request.from < group->start_for(request.hold.token))
    return reply(to, request, group, Errc::kTrimmed);
  slices_.clear();
  std::size_t bytes = 0;
  // Without batches, the client asks again.
  for (auto rest = answer.batches; !rest.empty() && to.queued_bytes() <= batch_bytes_max_;) {
    const BatchView batch = BatchView::trusted(rest);
    if (request.count_max != 0 && batch.first_index() >= request.from + request.count_max) break;
    bytes += std::max<std::size_t>(plain_size_bytes(batch), batch.size_bytes());
    if (!slices_.empty() && bytes > request.bytes_max) break;
    slices_.push_back({.bytes = batch.bytes(), .tail_seq = {}, .is_copied = true});
    rest = rest.subspan(batch.size_bytes());
  }
  history_ = &answer;
  reply(to, request, group, answer.code, slices_);
  history_ = nullptr;
}

}  // namespace sluice::serving
