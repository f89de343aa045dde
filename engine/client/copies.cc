// Requests: appends of sealed batches (wire/README.md, "Copies"). Each has one possible place in
// the log, so the request may be sent again.
#include <vector>

#include "engine/client/append_rules.h"
#include "engine/client/requests.h"
#include "wire/compressed_batch.h"

namespace sluice::client {

void Requests::append_copies(std::uint64_t tag, GroupId group, std::span<const std::byte> batches,
                             std::uint32_t timeout_ms) {
  ++calls_open_;
  ++epochs_open_;
  Request& request = begin(Request::Kind::kCopies, tag, timeout_ms);
  request.group = &router_.group(group);
  request.copies.assign(batches.begin(), batches.end());
  if (batches.empty()) return end(request, Errc::kInvalidRequest);
  for (std::span<const std::byte> rest = request.copies; !rest.empty();) {
    const auto batch = BatchView::parse_sealed(rest, rest.size());
    if (!batch) return end(request, Errc::kInvalidRequest);
    const bool too_many = batches.size() > kCopiesBytesMax && batch->size_bytes() < batches.size();
    if (too_many || plain_size_bytes(*batch) > router_.batch_bytes_max()) {
      return end(request, Errc::kTooLarge);
    }
    request.first = batch->first_index();
    rest = rest.subspan(batch->size_bytes());
  }
  dispatch(request);
}

void Requests::encode_copies(const Request& request, SendBuffer& out) {
  std::vector<wire::AppendItem> items;
  std::vector<wire::AppendCondition> conditions;
  for (std::span<const std::byte> rest = request.copies; !rest.empty();) {
    const std::uint32_t size_bytes = BatchView::trusted(rest).size_bytes();
    conditions.emplace_back(0u, 0u, static_cast<std::uint32_t>(items.size()), wire::Condition::Copy,
                            std::uint8_t{0}, std::uint16_t{0});
    items.emplace_back(request.id, request.group->group.value(), size_bytes);
    rest = rest.subspan(size_bytes);
  }
  auto& envelope = out.envelope();
  envelope.Finish(wire::CreateClientAppendDirect(envelope, &items, &conditions));
  out.add_frame(FrameKind::kClientAppend, request.copies.size());
  out.add_copy(request.copies);
}

/// The first batch that fails decides, or else the last one.
void Requests::on_copy_result(Request& request, Connection& connection,
                              const wire::AppendResult& result) {
  const AppendOutcome outcome = outcome_of(result);
  if (outcome.code == Errc::kNotLeader) {
    ask_leader_again(request, connection, outcome.code, outcome.leader);
  } else if (outcome.code != Errc::kOk) {
    end(request, outcome.code);
  } else if (outcome.index == request.first) {
    end_epoch(request, outcome);
  }
}

}  // namespace sluice::client
