#include "engine/serving/place.h"

#include "engine/access/guest.h"
#include "engine/net/frames.h"

namespace sluice::serving {
namespace {

constexpr std::size_t kWaitingWishesMax = 1024;
/// A client takes a second of silence for a dead node. So it hears earlier that it has to ask
/// again.
constexpr std::uint64_t kWishWaitNs = 600'000'000;

}  // namespace

std::vector<NodeId> nodes_of(const wire::ClientMembers& request) {
  std::vector<NodeId> nodes;
  if (request.nodes() == nullptr) return nodes;
  for (const std::uint32_t node : *request.nodes()) {
    // No member has this number, so the request is refused.
    nodes.push_back(nodes.size() == catalogue::kLargeMembersMax ? kNoNode : NodeId(node));
    if (nodes.size() > catalogue::kLargeMembersMax) break;
  }
  return nodes;
}

net::Connection::Taken PlaceRequests::take(ClientSession& from,
                                           const wire::ClientMembers& request) {
  if (waiters_.size() == kWaitingWishesMax) return net::Connection::Taken::kLater;
  Waiter waiter{
      .client = from.ref,
      .request_id = request.request_id(),
      .wish = {GroupId(request.group()), nodes_of(request), request.replicas(), request.pinned()},
      .give_up_ns = io_.now_ns() + kWishWaitNs};
  if (request.change() == wire::MemberChange::SetFsync) waiter.always = request.always();
  if (!advance(waiter)) waiters_.push_back(std::move(waiter));
  return net::Connection::Taken::kYes;
}

void PlaceRequests::tick() {
  std::erase_if(waiters_, [this](Waiter& waiter) { return advance(waiter); });
}

bool PlaceRequests::advance(Waiter& waiter) {
  const GroupId id = waiter.wish.group;
  group::Group* const group = groups_.find_log(id);
  const bool is_proposed = waiter.behind != LogStamp{};
  if (group == nullptr) {
    reply(waiter, {is_proposed ? Errc::kLeadershipLost : groups_.why_missing(id)},
          groups_.redirect(id));
    return true;
  }
  groups_.use(*group);
  const raft::Raft& raft = group->raft;
  group::WishOutcome outcome;
  if (!is_proposed) {
    outcome = waiter.always
                  ? group::propose_demand(groups_, *group, *waiter.always)
                  : group::propose_wish(groups_, *group, waiter.wish, *cluster_.members(),
                                        [this](NodeId node) { return cluster_.reaches(node); });
    if (outcome.has_entry) waiter.behind = {raft.term(), raft.configuration().index};
    // This node may not have heard yet of a node that was filled a moment ago.
    const bool may_pass = outcome.code == Errc::kOverloaded ||
                          (outcome.code == Errc::kInvalidRequest && id != GroupId(0));
    if (outcome.has_entry || (may_pass && io_.now_ns() < waiter.give_up_ns)) return false;
  } else if (raft.term() != waiter.behind.term || raft.role() != raft::Role::kLeader) {
    outcome.code = Errc::kLeadershipLost;
  } else if (raft.committed_configuration().index <= waiter.behind.index) {
    return false;
  } else if (!waiter.always) {
    events_.on_wish_committed(*group);
  }
  reply(waiter, outcome, raft.leader());
  return true;
}

void PlaceRequests::reply(const Waiter& waiter, const group::WishOutcome& outcome, NodeId leader) {
  if (ClientSession* const to = events_.find(waiter.client))
    answer_group_change(*to, waiter.request_id, outcome.code, leader, outcome.message);
}

void answer_group_change(ClientSession& to, std::uint64_t request_id, Errc code, NodeId leader,
                         const std::string& why) {
  if (to.guest != nullptr) to.guest->on_answer(request_id, code);
  flatbuffers::FlatBufferBuilder envelope;
  const auto message = envelope.CreateString(why);
  const auto nobody = catalogue::encode({});
  const auto members =
      envelope.CreateVector(reinterpret_cast<const std::uint8_t*>(nobody.data()), nobody.size());
  envelope.Finish(wire::CreateClientMembersReply(envelope, request_id,
                                                 static_cast<std::uint16_t>(code), leader.value(),
                                                 message, 0, 0, 0, members));
  net::stage_frame(to.connection.out(), FrameKind::kClientMembersReply, envelope, 0);
}

}  // namespace sluice::serving
