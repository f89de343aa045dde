#include "tools/listeners/etcd/server/context.h"

#include <algorithm>

#include "tools/listeners/etcd/net/logins.h"
#include "tools/listeners/etcd/store/encoding.h"

namespace sluice::etcd::server {
namespace {

/// FNV-1a. All nodes and versions must give the same number.
std::int64_t cluster_id_for(std::string_view name) {
  std::uint64_t hash = 0xCBF2'9CE4'8422'2325;
  for (const char letter : name)
    hash = (hash ^ static_cast<std::uint8_t>(letter)) * 0x100'0000'01B3;
  return static_cast<std::int64_t>(hash >> 1 | 1);
}

/// Router::route_by_keys() must check the keys of each method that is named here.
bool may_on_keys(const Caller& caller, Method method, std::uint32_t rights) {
  using enum Method;
  constexpr std::array kByKeys{kRange,      kPut,         kDeleteRange,    kWatch,
                               kLeaseGrant, kLeaseRevoke, kLeaseKeepAlive, kLeaseTimeToLive};
  if (method == kTxn || rights == Grant::kAnyRight) return !caller.key_grants().empty();
  return std::ranges::find(kByKeys, method) != kByKeys.end() &&
         std::ranges::any_of(caller.key_grants(), [rights](const NameGrant& grant) {
           return (grant.rights & (rights | Grant::kAdmin)) != 0;
         });
}

}  // namespace

Context::Context(io::Io& its_io, const Options& its_options, NodeId its_node,
                 std::string_view cluster_name)
    : io(its_io), options(its_options), node(its_node), memory(options.memory_bytes) {
  append_number(identity_, 1, cluster_id_for(cluster_name));
  append_number(identity_, 2, node.value());
}

void Context::append_header(std::string& out, Revision revision) const {
  append_length(out, 1, 0);
  const std::size_t begin = out.size();
  out += identity_;
  append_number(out, 3, revision);
  append_number(out, 4, static_cast<std::int64_t>(facts.term));
  out[begin - 1] = static_cast<char>(out.size() - begin);  // four numbers have below 128 bytes
}

void Context::send(Call& call, Revision revision, std::string_view fields) {
  header_.clear();
  append_header(header_, revision);
  call.send(header_, fields);
}

void Context::answer(Call& call, Status status, Revision revision, std::string_view fields) {
  if (status != Status::kOk) return refuse(call, status);
  send(call, revision, fields);
  call.finish();
}

const CallerPtr& Context::admit(Call& call, std::uint32_t rights) const {
  const CallerPtr& caller = call.caller();
  if (caller &&
      (caller->may(rights, options.group) || may_on_keys(*caller, method_of(call), rights)))
    return caller;
  deny(call);
  return net::kNoCaller;
}

void Context::deny(Call& call) const {
  if (!call.is_open()) return;
  const CallerPtr& caller = call.caller();
  if (!caller) {
    const net::Peer::Refusal refusal = call.peer().logins()->why_refused(call);
    return call.finish(refusal.code, refusal.text);
  }
  caller->note_refusal({.name = kMethods[call.method].audit_name, .group = options.group});
  const bool lacks_login = caller->user() == kAnonymous && call.peer().logins()->may_discover() &&
                           !caller->may(Grant::kAnyRight, options.group) &&
                           caller->key_grants().empty();
  lacks_login ? call.finish(Code::kInvalidArgument, net::kUserIsEmpty)
              : call.finish(Code::kPermissionDenied, "etcdserver: permission denied");
}

const auth::KeyRights& Context::key_rights_of(const CallerPtr& caller) const {
  constexpr std::size_t kCachedCallersMax = 64;
  if (const auto found = key_rights_.find(caller); found != key_rights_.end()) return found->second;
  if (key_rights_.size() == kCachedCallersMax) key_rights_.clear();
  return key_rights_[caller] = auth::KeyRights::of(*caller, options.group);
}

bool Context::may_watch(Call& call, KeyRange range) const {
  const CallerPtr& caller = call.caller();
  if (!caller) {
    deny(call);  // The client must hear that it can log in again.
    return false;
  }
  if (caller->may(Grant::kRead, options.group) || key_rights_of(caller).readable.covers(range))
    return true;
  caller->note_refusal({.name = kMethods[call.method].audit_name, .group = options.group});
  return false;
}

void refuse(Call& call, Status status) {
  if (const CallerPtr& caller = status == Status::kForbiddenKey ? call.caller() : net::kNoCaller)
    caller->note_refusal({kMethods[call.method].audit_name, "the lease has another user's key"});
  const GrpcStatus grpc = to_grpc(status);
  call.finish(static_cast<Code>(grpc.code), grpc.message);
}

void refuse(Call& call, Errc code) {
  switch (code) {
    case Errc::kOverloaded:
      return call.finish(Code::kResourceExhausted, net::kTooManyRequests);
    case Errc::kTooLarge:
      return refuse(call, Status::kRequestTooLarge);
    case Errc::kUnreachable:
      return call.finish(Code::kUnavailable, kNoLeader);
    case Errc::kNoSpace:
      return call.finish(Code::kUnavailable, "a disk of the cluster is full: see 'sluice health'");
    case Errc::kShuttingDown:
      return call.finish(Code::kUnavailable, net::kServerStopped);
    default:  // The command may be applied, so it is never proposed again.
      return call.finish(Code::kUnavailable, kTimedOut);
  }
}

}  // namespace sluice::etcd::server
