// Requests: users, rights and the mode.
#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "engine/client/requests.h"
#include "engine/tls/scram.h"
#include "wire/access_export.h"
#include "wire/access_generated.h"
#include "wire/access_state.h"

namespace sluice::client {
namespace {

/// Nothing: a credential is malformed.
std::optional<access::Edit> edit_of(const PrincipalChange& change) {
  access::Edit edit{{change.name, change.created, change.quotas}, change.deleted, change.revoked};
  for (const CredentialChange& credential : change.credentials) {
    if (credential.iterations != 0) {
      if (!tls::set_credential(credential, edit.verifier)) return std::nullopt;
    } else if (credential.mechanism == CredentialChange::Mechanism::kSha256) {
      edit.deletes_sha_256 = true;
    } else {
      edit.deletes_sha_512 = true;
    }
  }
  return edit;
}

AccessOutcome::User outcome_of(const access::User& user) {
  const access::Verifier& keys = user.verifier;
  return {user.name,        keys.has_password(),
          user.grants,      user.limits,
          user.name_grants, keys.sha_512.has_value(),
          keys.iterations,  keys.sha_512 ? keys.sha_512->iterations : 0};
}

}  // namespace

void Requests::access(std::uint64_t tag, const AccessOptions& options) {
  ++calls_open_;
  Request& request = begin(Request::Kind::kAccess, tag, options.timeout_ms);
  request.group = &router_.group(GroupId(0));
  if (options.change == AccessChangeKind::kNone) return dispatch(request);
  access::Change change{.kind = options.change,
                        .token = std::max<std::uint64_t>(io_.random(), 1),
                        .mode = options.mode,
                        .user = {options.user, options.grants, options.limits}};
  change.user.name_grants = options.name_grants;
  if (!options.password.empty()) {
    change.user.verifier = tls::Password(options.password).new_verifier();
  }
  if (options.change == access::kImportUsers) {
    auto copy = access::decode_copy(std::as_bytes(std::span(options.user)));
    if (copy) change.source = std::move(copy->current);
  }
  change.is_delegated = options.is_delegated;
  for (const PrincipalChange& principal : options.principals) {
    if (auto edit = edit_of(principal)) change.edits.push_back(std::move(*edit));
  }
  request.change = access::encode(change);
  const bool is_valid =
      change.edits.size() == options.principals.size() && access::decode_change(request.change);
  if (!is_valid && options.change == kChangePrincipals) {
    request.message =
        "an ACL, a quota or a credential is malformed, or the change has more than 2,000 "
        "principals, 5,000 patterns or 510 KiB";
    return end(request, Errc::kInvalidRequest);
  }
  if (!is_valid && options.change == access::kImportUsers) {
    request.message = "the users have more than 510 KiB, or rights of a later version";
    return end(request, Errc::kInvalidRequest);
  }
  if (!is_valid) {
    request.message =
        "a user's name has 1 to 64 letters, digits, '.', '_', '-' and '@', and a grant has rights "
        "and a range of groups";
    if (!options.name_grants.empty()) {
      request.message +=
          ", or a kind and a name of 1 to 255 bytes. Only a prefix may be empty, and a change has "
          "at most 5,000 names and 510 KiB";
    }
    return end(request, Errc::kInvalidRequest);
  }
  if (!router_.uses_tls()) {
    request.message = "users and the mode are changed only with TLS, by an admin";
    return end(request, Errc::kForbidden);
  }
  dispatch(request);
}

void Requests::encode_access(const Request& request, SendBuffer& out) {
  auto& envelope = out.envelope();
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(request.change.data());
  const auto change =
      request.change.empty() ? 0 : envelope.CreateVector(bytes, request.change.size());
  envelope.Finish(wire::CreateClientAccess(envelope, request.id, change));
  out.add_frame(FrameKind::kClientAccess);
}

bool Requests::on_access_reply(Connection& connection, const FrameView& frame) {
  const auto parsed = envelope_as<wire::ClientAccessReply>(frame);
  if (!parsed) return false;
  const wire::ClientAccessReply& reply = **parsed;
  Request* const request = find(connection, reply.request_id(), Request::Kind::kAccess);
  if (request == nullptr) return true;
  const auto code = static_cast<Errc>(reply.code());
  if (code != Errc::kNotLeader) request->message = flatbuffers::GetString(reply.message());
  if (code == Errc::kNotLeader || code == Errc::kOverloaded || code == Errc::kTimeout) {
    ask_leader_again(*request, connection, code, NodeId(reply.leader_id()));
    return true;
  }
  AccessOutcome outcome;
  if (code == Errc::kOk && reply.state() == nullptr) return false;
  const auto change = access::decode_change(request->change);
  if (code == Errc::kOk && change && change->kind == access::kExportUsers) {
    request->message.assign(reply.state()->begin(), reply.state()->end());
  } else if (code == Errc::kOk) {
    const auto state = access::decode_state(
        std::as_bytes(std::span(reply.state()->data(), reply.state()->size())));
    if (!state) return false;
    outcome.mode = state->mark.mode;
    outcome.revision = state->mark.revision;
    for (const access::User& user : state->users) outcome.users.push_back(outcome_of(user));
    outcome.principals = state->principals;
  }
  end(*request, code);
  ended_.back().access = std::move(outcome);
  return true;
}

AccessStatus access_status_of(const wire::NodeAccess& from) {
  AccessStatus status{.known = true,
                      .mode = static_cast<AccessMode>(from.mode()),
                      .exposed = from.exposed(),
                      .origin = from.origin(),
                      .expires_s = from.expires_s(),
                      .problem = flatbuffers::GetString(from.problem())};
  const auto* const hosts = from.anonymous_hosts();
  const auto* const ago_s = from.anonymous_ago_s();
  if (hosts == nullptr || ago_s == nullptr || hosts->size() != ago_s->size()) return status;
  for (flatbuffers::uoffset_t i = 0; i < std::min(hosts->size(), 64u); ++i) {
    status.anonymous.push_back({hosts->Get(i)->str(), ago_s->Get(i)});
  }
  return status;
}

}  // namespace sluice::client
