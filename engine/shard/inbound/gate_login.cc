// Gate: from the first byte of a connection to its hello.
#include <algorithm>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "engine/net/frames.h"
#include "engine/shard/inbound/gate.h"
#include "engine/shard/inbound/hello_rules.h"
#include "engine/tls/session.h"
#include "wire/access_generated.h"

namespace sluice::shard {
namespace {

constexpr const char* kNotSure = "this node waits for the newest list of users: try again";

HelloVerdict next_of_login(access::Guest& guest, const access::Policy& policy,
                           access::Guesses& guesses, std::string_view message,
                           std::uint64_t now_ns) {
  if (!policy.is_sure) return {Errc::kOverloaded, kNotSure};
  if (policy.state.mark.is_open()) return {Errc::kVersionInactive, "the cluster is open"};
  auto [code, answer] = guest.scram(message, policy.state, guesses, now_ns);
  return {code, std::move(answer)};
}

}  // namespace

void Gate::on_accepted(Inbound& from, io::Handle socket, const std::string& login) {
  from.guest = std::make_shared<access::Guest>(*node_.audit(), io_.peer_address(socket));
  from.guest->logs = this;
  from.guest->import_login(login);
}

bool Gate::begins_tls(Inbound& from) {
  return from.is_new() && !from.refused && node_.certificates() != nullptr &&
         from.connection->accept_tls(*node_.certificates());
}

/// A handshake takes several round trips. A host that opens connections fast must push out its own.
Inbound* Gate::least_promising(const Connections& all) {
  struct Host {
    std::size_t count = 0;
    Inbound* oldest = nullptr;
    [[nodiscard]] auto rank() const { return std::tuple(count, ~oldest->ref.generation); }
  };
  std::unordered_map<std::string_view, Host> hosts;
  Host worst;
  for (const auto& each : all.all()) {
    if (!each || !each->is_silent()) continue;
    Host& host = hosts[each->guest->host()];
    if (host.count++ == 0 || each->ref.generation < host.oldest->ref.generation) {
      host.oldest = each.get();
    }
    if (worst.count == 0 || host.rank() > worst.rank()) worst = host;
  }
  return worst.oldest;
}

Gate::Taken Gate::on_login(Connections& all, Inbound& from, const FrameView& frame) {
  follow_policy(all);
  access::Guest& guest = *from.guest;
  const auto request = envelope_as<wire::ClientLogin>(frame);
  if (!request || from.connection->tls() == nullptr || guest.login_is_over) return Taken::kClose;
  const HelloVerdict answer =
      next_of_login(guest, *policy_, node_.guesses(),
                    flatbuffers::GetStringView((*request)->message()), io_.now_ns());
  guest.login_is_over = answer.code != Errc::kOk || guest.by_password;
  from.refused = answer.code != Errc::kOk && answer.code != Errc::kVersionInactive;
  if (answer.code == Errc::kForbidden)
    guest.note_login(answer.code, guest.login.user(), answer.why);
  flatbuffers::FlatBufferBuilder out;
  out.Finish(wire::CreateClientLoginReply(out, (*request)->request_id(),
                                          static_cast<std::uint16_t>(answer.code),
                                          out.CreateString(answer.why)));
  net::stage_frame(from.connection->out(), FrameKind::kClientLoginReply, out, 0);
  return Taken::kYes;
}

bool Gate::admits(Connections& all, Inbound& from, const wire::Hello& hello) {
  follow_policy(all);
  access::Guest& guest = *from.guest;
  const tls::Session* const tls = from.connection->tls();
  if (tls != nullptr || hello.knows_forbidden()) guest.forbidden = Errc::kForbidden;
  if (tls != nullptr && tls->peer() && guest.proof.name.empty()) {
    guest.proof = {tls->peer()->is_node, tls->peer()->text, tls->peer_issued_s()};
  }
  const HelloVerdict verdict = judge(all, from, hello);
  if (verdict.code == Errc::kOk) return true;
  if (policy_->is_sure || verdict.code == Errc::kForbidden) {
    guest.note_login(verdict.code, guest.proof.name, verdict.why);
  }
  // A stranger learns neither the cluster's name nor its members.
  const Errc code = verdict.code == Errc::kForbidden ? guest.forbidden : verdict.code;
  flatbuffers::FlatBufferBuilder out;
  out.Finish(
      wire::CreateHelloReply(out, static_cast<std::uint16_t>(code), out.CreateString(verdict.why)));
  net::stage_frame(from.connection->out(), FrameKind::kHelloReply, out, 0);
  from.refused = true;
  return false;
}

HelloVerdict Gate::judge(const Connections& all, Inbound& from, const wire::Hello& hello) {
  access::Guest& guest = *from.guest;
  if (hello.role() == wire::Role::Peer) {
    const bool is_plain = from.connection->tls() == nullptr;
    if (guest.proof.is_node || (is_plain && policy_->state.mark.is_open())) return {};
    return {Errc::kForbidden,
            "a node needs TLS with a node's certificate: start it with --tls-dir"};
  }
  if (!policy_->is_sure && !guest.proof.is_node) return {Errc::kOverloaded, kNotSure};
  if (!guest.follow(*policy_)) {
    if (guest.proof.name.empty()) {
      return {Errc::kForbidden, "this cluster needs TLS, with a certificate or a password"};
    }
    if (policy_->state.find(guest.proof.name) != nullptr && guest.by_password) {
      return {Errc::kForbidden, "the user was changed during the login: log in again"};
    }
    return {Errc::kForbidden, access::why_no_user(policy_->state, guest.proof)};
  }
  const std::uint64_t limit = guest.limits().connections;
  const bool is_exempt = hello.from_operator() && guest.rights().on_all(Grant::kAdmin);
  if (limit == 0 || is_exempt ||
      HelloRules::shard_for(hello, options_.identity.shards) != options_.shard)
    return {};
  const auto count = std::ranges::count_if(all.all(), [&](const auto& each) {
    return each && each->client() != nullptr && !each->ends() &&
           each->guest->rights().user == guest.rights().user;
  });
  if (static_cast<std::uint64_t>(count) < limit) return {};
  return {Errc::kOverloaded, "the user " + guest.rights().user + " has its limit of " +
                                 std::to_string(limit) + " connections: try again later"};
}

void Gate::on_welcome(Inbound& from) {
  access::Guest& guest = *from.guest;
  if (const replication::PeerSession* const peer = from.peer()) {
    const std::string user =
        guest.proof.is_node ? "node/" + guest.proof.name : std::string(kAnonymous);
    return guest.note_login(Errc::kOk, user, "as node " + std::to_string(peer->peer.value()));
  }
  from.client()->guest = &guest;
  const char* const how = from.connection->tls() == nullptr ? "without TLS"
                          : guest.proof.name.empty()        ? "without a login"
                          : guest.by_password               ? "by password"
                                                            : "by certificate";
  guest.note_login(Errc::kOk, guest.rights().user, how);
  if (guest.rights().user == kAnonymous) node_.note_anonymous(std::string(guest.host()));
}

void Gate::on_closing(Inbound& from) {
  from.guest->pay_for_answers(from.connection->total_out_bytes(), io_.now_ns());
  const tls::Session* const tls = from.connection->tls();
  if (tls != nullptr && from.is_new() && !tls->problem().empty()) {
    from.guest->note_login(Errc::kForbidden, "", "TLS failed: " + tls->problem());
  }
}

}  // namespace sluice::shard
