// Requests: those of a log's owner (wire/README.md, "Tenures").
#include <algorithm>
#include <cstdint>

#include "engine/client/constants.h"
#include "engine/client/requests.h"
#include "wire/control.h"

namespace sluice::client {

void Requests::change_tenure(std::uint64_t tag, const TenureOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kLogEnd, tag, options.timeout_ms);
  request.tenure = options;
  request.group = &router_.group(options.group);
  dispatch(request);
}

/// A heartbeat that waits for its node is as good as a new one.
void Requests::keep_alive(std::uint64_t session) {
  constexpr std::uint32_t kHeartbeatTimeoutMs = 5000;
  for (const auto& [node, address] : router_.members()) {
    if (!unanswered_heartbeats_.insert(node).second) continue;
    ++calls_open_;
    Request& request = begin(Request::Kind::kAlive, /*tag=*/0, kHeartbeatTimeoutMs);
    request.tenure = TenureOptions{.session = session};
    request.node = node;
    dispatch(request);
  }
}

void Requests::trim_fenced(std::uint64_t tag, const FencedTrimOptions& options) {
  Request& request =
      begin_trim(tag, options.group, options.first.value_or(kWholeLog), options.timeout_ms);
  request.writer = options.writer;
  if (options.first == kWholeLog) return end(request, Errc::kInvalidRequest);
  dispatch(request);
}

void Requests::encode_tenure(Request& request, SendBuffer& out) {
  const TenureOptions& wanted = *request.tenure;
  // A node that waits must answer within the time-out, also if it is not the first one.
  const std::uint64_t wait_end_ns =
      request.deadline_ns -
      (wanted.timeout_ms - std::min(wanted.wait_ms, wanted.timeout_ms)) * kMillisecond;
  const std::uint64_t wait_ms =
      (wait_end_ns - std::min(wait_end_ns, request.sent_ns)) / kMillisecond;
  request.waits_ns = wait_ms * kMillisecond;
  auto& envelope = out.envelope();
  const auto owner = wanted.owner.empty() ? 0 : envelope.CreateString(wanted.owner);
  const auto change = request.kind == Request::Kind::kAlive
                          ? wire::TenureChange::Alive
                          : static_cast<wire::TenureChange>(wanted.change);
  const auto tenure = wire::CreateTenureRequest(
      envelope, change, wanted.opening.value(), wanted.previous.value(), wanted.session,
      wanted.last_token, owner, wanted.lease_ms, static_cast<std::uint32_t>(wait_ms), wanted.force,
      wanted.token_min);
  wire::ClientEndBuilder end(envelope);
  end.add_request_id(request.id);
  end.add_group(wanted.group.value());
  end.add_tenure(tenure);
  envelope.Finish(end.Finish());
  out.add_frame(FrameKind::kClientEnd);
}

}  // namespace sluice::client
