// Requests: those of a subscription (wire/README.md, "Subscriptions").
#include <algorithm>
#include <memory>
#include <utility>

#include "engine/client/constants.h"
#include "engine/client/follow.h"
#include "engine/client/requests.h"
#include "wire/feature_set.h"
#include "wire/follow.h"

namespace sluice::client {

void Requests::follow(std::uint64_t tag, const FollowRequest& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kFollow, tag, options.timeout_ms);
  request.follow = std::make_shared<const FollowRequest>(options);
  dispatch(request);
}

/// The other nodes serve the subscription too, so one failed dial ends the request.
Route Requests::route_follow(const Request& request) {
  const FollowRequest& wanted = *request.follow;
  const Route way = router_.to_node(wanted.node, GroupId(wanted.shard.value()));
  if (way.kind == Route::Kind::kNever || way.connection == nullptr) return way;
  const Connection& target = *way.connection;
  if (way.kind == Route::Kind::kWait) {
    const std::size_t address = target.place().address;
    const std::uint64_t began_ns = request.deadline_ns - wanted.timeout_ms * kMillisecond;
    if (target.coming() || !router_.failed_since(address, began_ns)) return way;
    return {Route::Kind::kNever, nullptr, router_.failed_code(address)};
  }
  // An older program would close the connection.
  if (!has_all(target.features, kGroupConfig))
    return {Route::Kind::kNever, nullptr, Errc::kVersionInactive};
  const bool is_other = target.peer() != wanted.node || target.place().shard != wanted.shard;
  return is_other ? Route{Route::Kind::kNever, nullptr, Errc::kUnreachable} : way;
}

void Requests::encode_follow(Request& request, SendBuffer& out) {
  const FollowRequest& wanted = *request.follow;
  request.waits_ns = wanted.wait_ms * kMillisecond;
  auto& envelope = out.envelope();
  const auto prefix = wanted.prefix ? envelope.CreateString(*wanted.prefix) : 0;
  const auto standby = wanted.standby.empty() ? 0 : envelope.CreateString(wanted.standby);
  const auto awaited = wanted.awaited.empty() ? 0 : envelope.CreateVectorOfStructs(wanted.awaited);
  const auto confirmed =
      wanted.confirmed.empty() ? 0 : envelope.CreateVectorOfStructs(wanted.confirmed);
  envelope.Finish(wire::CreateClientFollow(envelope, request.id, wanted.subscription, wanted.begins,
                                           wanted.ends, prefix, standby, awaited, confirmed,
                                           wanted.wait_ms));
  out.add_frame(kClientFollow);
}

bool Requests::on_follow_reply(Connection& connection, const FrameView& frame) {
  const auto parsed = envelope_as<wire::ClientFollowReply>(frame);
  if (!parsed) return false;
  const wire::ClientFollowReply& reply = **parsed;
  Request* const request = find(connection, reply.request_id(), Request::Kind::kFollow);
  if (request == nullptr) return true;
  auto rows = decode_rows(reply);
  if (!rows) return false;
  end(*request, static_cast<Errc>(reply.code()));
  ended_.back().follow = std::make_shared<FollowOutcome>(
      FollowOutcome{.shards = std::min(reply.shards(), kNodeShardsMax),
                    .members_revision = reply.members_revision(),
                    .listed = reply.listed(),
                    .rows = std::move(*rows)});
  return true;
}

void Requests::deliver_follow(const Ended& call) {
  FollowOutcome none;
  FollowOutcome& outcome = call.follow ? *call.follow : none;
  outcome.code = call.code;
  events_->on_follow(call.tag, outcome);
}

}  // namespace sluice::client
