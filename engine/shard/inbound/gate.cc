#include "engine/shard/inbound/gate.h"

#include <algorithm>
#include <span>
#include <string>

#include "engine/net/frames.h"
#include "wire/access_export.h"
#include "wire/access_generated.h"
#include "wire/read_many.h"

namespace sluice::shard {
namespace {
/// A client takes a second of silence for a dead node. So it hears earlier that it has to ask
/// again.
constexpr std::uint64_t kChangeNsMax = 600'000'000;
}  // namespace

std::unique_ptr<Gate> Gate::make(io::Io& io, const ShardOptions& options, const Members& members,
                                 group::Groups& groups, serving::ClientRequests& requests) {
  if (!options.access.node || options.access.node->audit() == nullptr) return nullptr;
  std::unique_ptr<Gate> gate(new Gate(io, options, members, groups, requests));
  if (options.shard == ShardId(0) && gate->node_.certificates() != nullptr) {
    gate->keeper_.emplace(io, options, members, groups);
  }
  return gate;
}

access::LogNames::Known Gate::of(GroupId id) const {
  const group::Group* const group = groups_.find(id);
  if (group == nullptr) return {.is_absent = groups_.is_of_shard(id)};
  return {.name = group->name(), .is_sure = group->raft.role() == raft::Role::kLeader};
}

void Gate::tick(Connections& all) {
  if (keeper_) keeper_->advance();
  follow_policy(all);
  // Every other tick leaves a user's audit rate to its requests that wait in their sockets.
  serves_trims_ = !serves_trims_;
  if (serves_trims_) {
    waiting_trims_.serve_in_turn(
        [&](Key key, Trims::Trim& trim) { return serve_waiting(all, key, trim); });
  }
  for (auto [at, end] = guests_rota_.due(io_.now_ns(), all.all().size()); at < end; ++at) {
    const auto& each = all.all()[at];
    if (!each || each->client() == nullptr || each->ends()) continue;
    access::Guest& guest = *each->guest;
    guest.pay_for_answers(each->connection->total_out_bytes(), io_.now_ns());
    if (guest.rights().user == kAnonymous) node_.note_anonymous(std::string(guest.host()));
  }
}

/// Ends the connections that a new policy does not allow.
void Gate::follow_policy(Connections& all) {
  if (const std::uint64_t now = node_.generation(); std::exchange(generation_, now) == now) return;
  policy_ = node_.policy();
  const bool is_open = policy_->state.mark.is_open();
  for (const auto& link : members_.links().all()) {
    net::Connection* const connection = link->connection();
    if (!is_open && connection != nullptr && connection->tls() == nullptr) connection->close();
  }
  for (const auto& each : all.all()) {
    if (!each || each->ends()) continue;
    access::Guest& guest = *each->guest;
    if (each->peer() != nullptr && !is_open && !guest.proof.is_node) each->connection->close();
    if (each->client() != nullptr && policy_->is_sure && !guest.follow(*policy_)) {
      guest.note_login(Errc::kForbidden, guest.rights().user, "its connection was closed");
      all.finish(*each, Errc::kForbidden, "the user or its rights were taken away");
    }
  }
  requests_.subscriptions().on_rights_changed();
}

Gate::Taken Gate::on_request(Connections& all, Inbound& from, const FrameView& frame) {
  follow_policy(all);
  access::Guest& guest = *from.guest;
  if (from.ends() || (!policy_->is_sure && !guest.proof.is_node)) return Taken::kLater;
  const auto request = access::request_in(frame);
  if (!request) return Taken::kClose;
  const bool is_new = guest.frame_begun_ns == 0;
  const bool is_of_access = frame.kind == FrameKind::kClientAccess;
  if (is_new) {
    if (from.queued_bytes() > send_queue_bytes_max(options_.config) / 2) return Taken::kLater;
    guest.pay_for_answers(from.connection->total_out_bytes(), io_.now_ns());
    // An admin can always lift its own limits.
    const bool is_free = is_of_access && access::allows(guest.rights(), request->act);
    const Key key(from.ref.slot, from.ref.generation);
    // A trim names its index, so later appends may pass it. They may not pass a change of
    // retention or a deletion, and no change passes another one.
    const bool is_trim = request->act == access::Act::kTrim;
    const bool waits = !guest.may_begin(*request) || (access::need_of(request->act).is_audited &&
                                                      waiting_trims_.has_some_of(key));
    if ((waits && !(is_trim && waiting_trims_.has_room(key, frame))) ||
        (!is_free && !guest.pay_for_request(frame.size_bytes, io_.now_ns()))) {
      show_life(all, from);
      return Taken::kLater;
    }
    if (waits) {
      waiting_trims_.add(key, frame);
      return Taken::kYes;
    }
    guest.frame_begun_ns = io_.now_ns();
  }
  const Taken taken = serve(all, from, frame, *request, is_new);
  if (taken != Taken::kLater) guest.frame_begun_ns = 0;
  guest.pay_for_answers(from.connection->total_out_bytes(), io_.now_ns());
  return taken;
}

/// Checks the rights, and calls the handler. `is_new`: the handler has not put this request off.
Gate::Taken Gate::serve(Connections& all, Inbound& from, const FrameView& frame,
                        const access::Request& request, bool is_new) {
  access::Guest& guest = *from.guest;
  // The handler checks each batch, or each of many reads, and answers it.
  const bool has_parts = request.act == access::Act::kAppend || frame.kind == kClientReadMany;
  if (const Errc code = has_parts ? Errc::kOk : guest.check(request); code != Errc::kOk) {
    // Somebody has to lead the group, or no node would ever decide.
    if (code == Errc::kNotLeader) {
      group::Group* const group = groups_.find(*request.group);
      if (group == nullptr) return refuse(all, from, frame.kind, request.id, Errc::kUnknownGroup);
      (void)groups_.awaits_leader(*group);
    }
    return refuse(all, from, frame.kind, request.id, code);
  }
  // That can last, and a request that waits holds up others of its connection.
  if (is_new && !guest.has_room_for(request)) {
    return refuse(all, from, frame.kind, request.id, Errc::kOverloaded);
  }
  if (is_new) guest.begin(request);
  return frame.kind == FrameKind::kClientAccess ? on_access(from, frame)
                                                : requests_.on_frame(*from.client(), frame);
}

Gate::Trims::Served Gate::serve_waiting(Connections& all, Key key, Trims::Trim& trim) {
  using Served = Trims::Served;
  if (all.find_client({.slot = key.first, .generation = key.second}) == nullptr) {
    return Served::kConnectionGone;
  }
  Inbound& from = *all.all()[key.first];
  if (all.stopping() || (!policy_->is_sure && !from.guest->proof.is_node) ||
      from.queued_bytes() > send_queue_bytes_max(options_.config) / 2) {
    return Served::kLater;
  }
  const access::Request request = access::request_in(trim.frame()).value();
  if (!trim.is_begun && !from.guest->may_begin(request)) {
    show_life(all, from);
    return Served::kLater;
  }
  const bool is_new = !std::exchange(trim.is_begun, true);
  return serve(all, from, trim.frame(), request, is_new) == Taken::kLater ? Served::kLater
                                                                          : Served::kYes;
}

void Gate::show_life(Connections& all, Inbound& to) {
  if (all.show_life(to)) to.guest->waive(to.connection->total_out_bytes());
}

Gate::Taken Gate::refuse(Connections& all, Inbound& from, FrameKind kind, std::uint64_t id,
                         Errc code) {
  from.client()->window.release();
  if (kind == FrameKind::kClientMembers) {
    requests_.members().refuse(*from.client(), id, code);
    return Taken::kYes;
  }
  const std::vector<std::byte> frame = access::refusal_of(kind, id, code);
  if (frame.empty()) {
    all.finish(from, Errc::kForbidden, "the user has no right on any group");
  } else {
    std::ranges::copy(frame, from.connection->out().stage(frame.size()).begin());
  }
  return Taken::kYes;
}

Gate::Taken Gate::on_access(Inbound& from, const FrameView& frame) {
  const auto request = envelope_as<wire::ClientAccess>(frame);
  if (!request) return Taken::kClose;
  std::optional<access::Change> change;
  if (const auto* const bytes = (*request)->change()) {
    auto decoded = access::decode_change(std::as_bytes(std::span(bytes->data(), bytes->size())));
    if (!decoded) return Taken::kClose;
    change = std::move(*decoded);
  }
  // It has passed the gate as a change: its user is an admin, and its audit line is reserved.
  const bool exports = change && change->kind == access::kExportUsers;
  const bool drops_names = exports && !change->keeps_names;
  const bool drops_acls = exports && !change->keeps_acls;
  if (exports) change.reset();
  AccessKeeper::Answer answer{Errc::kInvalidRequest, "ask shard 0, with TLS"};
  if (keeper_ && from.connection->tls() != nullptr)
    answer = keeper_->step(change, from.guest->proof);
  if (keeper_ && answer.code == Errc::kOk && drops_names &&
      access::has_name_grants(keeper_->state())) {
    answer = {Errc::kInvalidRequest, "this version would drop the rights by name: use a newer one"};
  }
  if (keeper_ && answer.code == Errc::kOk && drops_acls &&
      access::needs_kafka_acls(keeper_->state())) {
    answer = {Errc::kInvalidRequest,
              "this version would drop Kafka's ACLs, quotas or credentials: use a newer one"};
  }
  const bool waits =
      answer.may_wait && (answer.code == Errc::kOverloaded || answer.code == Errc::kTimeout);
  const bool has_waited = io_.now_ns() != from.guest->frame_begun_ns;
  if (waits && io_.now_ns() < from.guest->frame_begun_ns + kChangeNsMax) return Taken::kLater;

  flatbuffers::FlatBufferBuilder out;
  const auto message = out.CreateString(answer.message);
  flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> state = 0;
  if (keeper_ && answer.code == Errc::kOk) {
    const std::vector<std::byte> bytes = exports ? access::encode(access::Copy{keeper_->state()})
                                                 : access::encode_for_client(keeper_->state());
    state = out.CreateVector(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  }
  out.Finish(wire::CreateClientAccessReply(out, (*request)->request_id(),
                                           static_cast<std::uint16_t>(answer.code),
                                           answer.leader.value(), message, state));
  net::stage_frame(from.connection->out(), FrameKind::kClientAccessReply, out, 0);
  // A node that led when the request came may have proposed the change.
  const bool was_deposed = answer.code == Errc::kNotLeader && has_waited;
  from.guest->on_answer((*request)->request_id(),
                        was_deposed ? Errc::kLeadershipLost : answer.code);
  return Taken::kYes;
}

Gate::Taken Gate::on_copy(Inbound& from, const FrameView& frame) {
  if (!keeper_ || !from.guest->proof.is_node) return Taken::kClose;
  const auto copy = access::decode_copy(frame.envelope);
  if (!copy) return Taken::kClose;
  const NodeId peer = from.peer()->peer;
  keeper_->hear(peer, *copy);
  // The peer has a certificate by now, and needs this node's answer.
  replication::PeerLink* const link = members_.links().find(peer);
  if (link != nullptr && link->up() && link->connection()->tls() == nullptr) link->dial_anew();
  return Taken::kYes;
}

}  // namespace sluice::shard
