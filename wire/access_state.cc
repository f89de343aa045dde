#include "wire/access_state.h"

#include <flatbuffers/flatbuffers.h>

#include <algorithm>
#include <cstring>
#include <functional>

#include "wire/access_export.h"
#include "wire/access_generated.h"
#include "wire/access_keys.h"
#include "wire/certificate_name.h"

namespace sluice::access {
namespace {

using Builder = flatbuffers::FlatBufferBuilder;
constexpr std::size_t kVerifierBytes = kSaltBytes + 2 * sizeof(Key);
/// Added to the kind of a change that has name grants.
constexpr std::uint8_t kKindWithNames = 128;

/// False if version 0.4.0 cannot store it.
bool has_one_plain_salt(const Verifier& keys) {
  return keys.salt.size() == kSaltBytes &&
         (!keys.sha_512 ||
          (keys.sha_512->iterations == keys.iterations && keys.sha_512->salt == keys.salt));
}

auto put_name(Builder& out, const std::string& name) {
  return out.CreateVector(reinterpret_cast<const std::uint8_t*>(name.data()), name.size());
}

auto put(Builder& out, const std::vector<Acl>& acls) {
  std::vector<flatbuffers::Offset<wire::AccessAcl>> tables;
  for (const Acl& acl : acls) {
    const auto name = put_name(out, acl.name);
    tables.push_back(wire::CreateAccessAcl(out, static_cast<std::uint8_t>(acl.resource), name,
                                           acl.is_prefix, acl.operations));
  }
  return out.CreateVector(tables);
}

auto put(Builder& out, const Principal& principal) {
  const auto name = put_name(out, principal.name);
  const auto acls = principal.acls.empty() ? 0 : put(out, principal.acls);
  const auto& [produced, fetched, time, partitions] = principal.quotas.values;
  return wire::CreateAccessPrincipal(out, name, acls, produced, fetched, time, partitions);
}

auto put(Builder& out, const std::vector<NameGrant>& grants) {
  std::vector<flatbuffers::Offset<wire::AccessNameGrant>> tables;
  for (const NameGrant& grant : grants) {
    const auto name = put_name(out, grant.name);
    tables.push_back(wire::CreateAccessNameGrant(out, static_cast<std::uint8_t>(grant.kind), name,
                                                 grant.is_prefix, grant.rights, grant.count_max));
  }
  return out.CreateVector(tables);
}

auto put(Builder& out, const Sha512Keys& from, bool with_secrets) {
  std::array<std::uint8_t, 2 * sizeof(LongKey)> keys{};
  std::ranges::copy(from.server_key, std::ranges::copy(from.stored_key, keys.data()).out);
  return out.CreateVector(keys.data(), with_secrets ? keys.size() : 0);
}

auto put(Builder& out, const User& user, bool with_secrets) {
  std::vector<wire::AccessGrant> grants;
  for (const Grant& grant : user.grants) grants.emplace_back(grant.first, grant.last, grant.rights);
  const Verifier& from = user.verifier;
  std::array<std::uint8_t, kVerifierBytes> keys{};
  const bool has_plain_salt = from.salt.size() == kSaltBytes;
  if (has_plain_salt) std::ranges::copy(from.salt, keys.data());
  std::ranges::copy(from.server_key, std::ranges::copy(from.stored_key, &keys[kSaltBytes]).out);
  const auto name = out.CreateString(user.name);
  const auto list = grants.empty() ? 0 : out.CreateVectorOfStructs(grants);
  const auto verifier =
      with_secrets && from.iterations != 0 ? out.CreateVector(keys.data(), keys.size()) : 0;
  const auto names = user.name_grants.empty() ? 0 : put(out, user.name_grants);
  // An older client refuses these keys without those of SCRAM-SHA-256.
  const auto sha_512 = from.sha_512 && (with_secrets || from.iterations != 0)
                           ? put(out, *from.sha_512, with_secrets)
                           : 0;
  const auto salt = with_secrets && !has_plain_salt ? out.CreateVector(from.salt) : 0;
  const bool has_own_512 = from.sha_512 && !has_one_plain_salt(from);
  const auto salt_512 = with_secrets && has_own_512 ? out.CreateVector(from.sha_512->salt) : 0;
  return wire::CreateAccessUser(
      out, name, list, user.limits.bytes_per_s, user.limits.requests_per_s, user.limits.connections,
      from.iterations, verifier, with_secrets ? user.added : 0, names, sha_512, salt,
      has_own_512 ? from.sha_512->iterations : 0, salt_512, user.ends_with_credentials);
}

auto put(Builder& out, const std::vector<Edit>& edits) {
  std::vector<flatbuffers::Offset<wire::AccessEdit>> tables;
  for (const Edit& edit : edits) {
    const auto principal = put(out, edit.principal);
    const auto deleted = edit.deleted.empty() ? 0 : put(out, edit.deleted);
    const User user{
        .name = edit.principal.name, .verifier = edit.verifier, .name_grants = edit.revoked};
    const bool has_user = edit.verifier.has_password() || !edit.revoked.empty();
    const auto table = has_user ? put(out, user, /*with_secrets=*/true) : 0;
    tables.push_back(wire::CreateAccessEdit(out, principal, deleted, table, edit.deletes_sha_256,
                                            edit.deletes_sha_512));
  }
  return out.CreateVector(tables);
}

auto put(Builder& out, const State& state, bool with_secrets) {
  std::vector<flatbuffers::Offset<wire::AccessUser>> users;
  for (const User& user : state.users) users.push_back(put(out, user, with_secrets));
  const auto list = out.CreateVector(users);
  const auto tokens = with_secrets && !state.tokens.empty() ? out.CreateVector(state.tokens) : 0;
  const auto secret = with_secrets ? out.CreateVector(state.secret.data(), sizeof(Key)) : 0;
  std::vector<flatbuffers::Offset<wire::AccessPrincipal>> tables;
  for (const Principal& principal : state.principals) tables.push_back(put(out, principal));
  const auto principals = tables.empty() ? 0 : out.CreateVector(tables);
  std::vector<wire::AccessRemoval> removed;
  for (const Removal& each : state.removals) removed.emplace_back(each.name_hash, each.time_s);
  const auto removals = with_secrets && !removed.empty() ? out.CreateVectorOfStructs(removed) : 0;
  const auto imported =
      with_secrets && !state.imported.empty() ? out.CreateVector(state.imported) : 0;
  const AccessMark& mark = state.mark;
  return wire::CreateAccessState(out, mark.revision, mark.term, mark.attempt, mark.origin,
                                 static_cast<std::uint8_t>(mark.mode), list, tokens, secret,
                                 principals, removals, with_secrets ? state.forgotten_removal_s : 0,
                                 imported, with_secrets ? state.imported_from : 0);
}

std::vector<std::byte> finish(Builder& out, auto root) {
  out.Finish(root);
  const auto bytes = std::as_bytes(std::span(out.GetBufferPointer(), out.GetSize()));
  return {bytes.begin(), bytes.end()};
}

bool is_iteration_count(std::uint32_t count) {
  return count >= kIterationsLeast && count <= kIterationsMax;
}

/// Without `bytes`, the salt stays.
bool take_salt(const flatbuffers::Vector<std::uint8_t>* bytes, Salt& salt) {
  if (bytes == nullptr) return true;
  if (bytes->size() == 0 || bytes->size() > CredentialChange::kSaltBytesMax) return false;
  salt.assign(bytes->begin(), bytes->end());
  return true;
}

/// Clients get an empty vector for these keys or none, and none for the others.
bool take(const wire::AccessUser& from, Sha512Keys& keys) {
  if (from.sha_512_iterations() != 0) keys.iterations = from.sha_512_iterations();
  if (!is_iteration_count(keys.iterations) || !take_salt(from.sha_512_salt(), keys.salt))
    return false;
  const auto* const bytes = from.sha_512_keys();
  const bool has_secrets = from.keys() != nullptr || from.sha_512_salt() != nullptr;
  if (flatbuffers::VectorLength(bytes) != (has_secrets ? 2 * sizeof(LongKey) : 0)) return false;
  if (!has_secrets) return true;
  std::memcpy(keys.stored_key.data(), bytes->data(), sizeof(LongKey));
  std::memcpy(keys.server_key.data(), bytes->data() + sizeof(LongKey), sizeof(LongKey));
  return true;
}

bool take_name(const flatbuffers::Vector<std::uint8_t>* bytes, std::string& name) {
  if (bytes == nullptr || bytes->size() > Acl::kNameBytesMax) return false;
  name.assign(reinterpret_cast<const char*>(bytes->data()), bytes->size());
  return true;
}

bool take(const flatbuffers::Vector<flatbuffers::Offset<wire::AccessAcl>>* from,
          std::vector<Acl>& acls) {
  if (from == nullptr) return true;
  if (from->size() > kAclsMax) return false;
  for (const wire::AccessAcl* each : *from) {
    Acl& acl = acls.emplace_back(
        Acl{each->operations(), AclResource{each->resource()}, {}, each->is_prefix()});
    if (!take_name(each->name(), acl.name) || acl.name.empty() || acl.operations == 0 ||
        (acl.operations & ~Acl::kAnyOperation) != 0 || acl.resource < AclResource::kTopic ||
        acl.resource > AclResource::kUser)
      return false;
  }
  return true;
}

bool take(const wire::AccessPrincipal& from, Principal& principal, bool is_change) {
  principal.quotas = {{from.producer_byte_rate(), from.consumer_byte_rate(),
                       from.request_percentage(), from.controller_mutation_rate()}};
  const auto is_quota = [&](double value) {
    return (value >= 0 && value <= Quotas::kValueMax) || (is_change && value == Quotas::kAsBefore);
  };
  return take_name(from.name(), principal.name) && take(from.acls(), principal.acls) &&
         (principal.name != Principal::kDefault || principal.acls.empty()) &&
         std::ranges::all_of(principal.quotas.values, is_quota);
}

bool take_principals(const wire::AccessState& from, std::vector<Principal>& principals) {
  if (from.principals() == nullptr) return true;
  if (from.principals()->size() > kPrincipalsMax) return false;
  std::size_t count = 0;
  for (const wire::AccessPrincipal* each : *from.principals()) {
    if (!take(*each, principals.emplace_back(), /*is_change=*/false)) return false;
    const std::vector<Acl>& acls = principals.back().acls;
    count += acls.size();
    if (count > kAclsMax ||
        std::ranges::adjacent_find(acls, std::greater_equal(), pattern_of) != acls.end())
      return false;
  }
  return std::ranges::adjacent_find(principals, std::greater_equal(), &Principal::name) ==
         principals.end();
}

bool take(const wire::AccessNameGrant& from, NameGrant& grant) {
  if (from.name() == nullptr || from.name()->size() > NameGrant::kNameBytesMax) return false;
  grant = {from.rights(), NameKind{from.kind()},
           std::string(reinterpret_cast<const char*>(from.name()->data()), from.name()->size()),
           from.is_prefix(), from.count_max()};
  const std::uint32_t known =
      Grant::kAnyRight | (grant.kind == NameKind::kLog ? Grant::kCreate : 0);
  return grant.rights != 0 && grant.rights <= known && from.kind() != 0 &&
         (grant.is_prefix || !grant.name.empty());
}

bool take(const wire::AccessUser& from, Verifier& verifier) {
  verifier.iterations = from.iterations();
  if (from.iterations() != 0 && !is_iteration_count(from.iterations())) return false;
  if (from.keys() != nullptr) {
    if (from.iterations() == 0 || from.keys()->size() != kVerifierBytes) return false;
    const std::uint8_t* const bytes = from.keys()->data();
    verifier.salt.assign(bytes, bytes + kSaltBytes);
    std::memcpy(verifier.stored_key.data(), bytes + kSaltBytes, sizeof(Key));
    std::memcpy(verifier.server_key.data(), bytes + kSaltBytes + sizeof(Key), sizeof(Key));
    if (!take_salt(from.salt(), verifier.salt)) return false;
  }
  if (from.sha_512_keys() == nullptr && from.sha_512_iterations() == 0) return true;
  return take(from, verifier.sha_512.emplace(Sha512Keys{verifier.iterations, verifier.salt}));
}

/// False if a credential lacks its keys, as in what clients get.
bool has_its_keys(const wire::AccessUser& from) {
  return (from.iterations() == 0 || from.keys() != nullptr) &&
         (from.sha_512_iterations() == 0 || flatbuffers::VectorLength(from.sha_512_keys()) != 0);
}

bool take(const wire::AccessUser& from, User& user) {
  if (from.name() == nullptr || !is_plain_name(from.name()->string_view())) return false;
  user.name = from.name()->str();
  user.limits = {from.bytes_per_s(), from.requests_per_s(), from.connections()};
  user.added = from.added();
  user.ends_with_credentials = from.ends_with_credentials();
  if (from.grants() != nullptr) {
    if (from.grants()->size() > kGrantsMax) return false;
    for (const wire::AccessGrant* grant : *from.grants()) {
      const bool has_rights = grant->rights() != 0 && grant->rights() <= Grant::kAnyRight;
      if (!has_rights || grant->first() > grant->last()) return false;
      user.grants.push_back({grant->rights(), grant->first(), grant->last()});
    }
  }
  if (from.name_grants() != nullptr) {
    if (from.name_grants()->size() > kNameGrantsMax) return false;
    for (const wire::AccessNameGrant* grant : *from.name_grants()) {
      if (!take(*grant, user.name_grants.emplace_back())) return false;
    }
  }
  return take(from, user.verifier);
}

bool take_users(const wire::AccessState& from, std::vector<User>& users) {
  if (from.users() == nullptr) return true;
  if (from.users()->size() > kUsersMax) return false;
  const auto overlap = [](const Grant& one, const Grant& next) { return one.last >= next.first; };
  std::size_t grants = 0, name_grants = 0;
  for (const wire::AccessUser* each : *from.users()) {
    User& user = users.emplace_back();
    if (!take(*each, user)) return false;
    grants += user.grants.size();
    name_grants += user.name_grants.size();
    if (grants > kGrantsMax || name_grants > kNameGrantsMax) return false;
    if (std::ranges::adjacent_find(user.name_grants, std::greater_equal(), key_of) !=
        user.name_grants.end()) {
      return false;
    }
    if (std::ranges::adjacent_find(user.grants, overlap) != user.grants.end()) return false;
  }
  return std::ranges::adjacent_find(users, std::greater_equal(), &User::name) == users.end();
}

bool take_removals(const wire::AccessState& from, State& state) {
  state.forgotten_removal_s = from.forgotten_removal_s();
  if (from.removals() == nullptr) return true;
  if (from.removals()->size() > kRemovalsMax) return false;
  for (const wire::AccessRemoval* each : *from.removals())
    state.removals.push_back({each->name_hash(), each->time_s()});
  return std::ranges::adjacent_find(state.removals, std::greater_equal(), &Removal::name_hash) ==
         state.removals.end();
}

bool take(const flatbuffers::Vector<std::uint64_t>* from, std::size_t count_max,
          std::vector<std::uint64_t>& numbers) {
  if (from == nullptr || from->size() == 0) return true;
  if (from->size() > count_max) return false;
  numbers.resize(from->size());
  // The verifier does not check that they are aligned to 8.
  std::memcpy(numbers.data(), from->Data(), from->size() * sizeof(std::uint64_t));
  return true;
}

bool take(const wire::AccessState& from, State& state) {
  state.mark = {from.revision(), from.term(), from.attempt(), from.origin(),
                static_cast<AccessMode>(from.mode())};
  state.imported_from = from.imported_from();
  if (!take(from.tokens(), kTokensMax, state.tokens) ||
      !take(from.imported(), kUsersMax + kPrincipalsMax, state.imported) ||
      !std::ranges::is_sorted(state.imported))
    return false;
  if (from.secret() != nullptr) {
    if (from.secret()->size() != sizeof(Key)) return false;
    std::memcpy(state.secret.data(), from.secret()->data(), sizeof(Key));
  }
  return state.mark.makes_sense() && take_users(from, state.users) &&
         take_principals(from, state.principals) && take_removals(from, state);
}

/// A state may have the kinds of names of a later version. A change may not: nothing would check
/// such a right.
bool has_known_kind(const NameGrant& grant) { return grant.kind <= NameKind::kLog; }

bool takes_names(const Change& change) {
  using enum AccessChangeKind;
  return (change.kind == kAdd || change.kind == kGrant || change.kind == kRevoke) &&
         std::ranges::all_of(change.user.name_grants, has_known_kind);
}

bool take(const wire::AccessEdit& from, Edit& edit) {
  edit.deletes_sha_256 = from.deletes_sha_256();
  edit.deletes_sha_512 = from.deletes_sha_512();
  if (from.principal() == nullptr || !take(*from.principal(), edit.principal, /*is_change=*/true) ||
      !take(from.deleted(), edit.deleted))
    return false;
  if (from.user() == nullptr) return true;
  User user;
  if (from.user()->grants() != nullptr || !take(*from.user(), user) ||
      !has_its_keys(*from.user()) || user.name != edit.principal.name)
    return false;
  edit.verifier = std::move(user.verifier);
  edit.revoked = std::move(user.name_grants);
  return std::ranges::all_of(edit.revoked,
                             [](const NameGrant& grant) { return grant.kind < kKeyKind; });
}

bool take_edits(const wire::AccessChange& from, Change& change) {
  change.is_delegated = from.is_delegated();
  if (from.edits() == nullptr || from.edits()->size() > kPrincipalsMax) return false;
  for (flatbuffers::uoffset_t i = 0; i < from.edits()->size(); ++i) {
    if (!take(*from.edits()->Get(i), change.edits.emplace_back())) return false;
  }
  return true;
}

bool take_source(const wire::AccessState* from, State& source) {
  if (from == nullptr || !take(*from, source) || source.users.empty()) return false;
  for (flatbuffers::uoffset_t i = 0; i < source.users.size(); ++i) {
    if (!has_its_keys(*from->users()->Get(i)) ||
        !std::ranges::all_of(source.users[i].name_grants, has_known_kind))
      return false;
  }
  return !source.mark.is_open();
}

bool take(const wire::AccessChange& from, Change& change) {
  const bool has_names = from.kind() >= kKindWithNames;
  change.kind = static_cast<AccessChangeKind>(from.kind() % kKindWithNames);
  change.token = from.token();
  if (change.token == 0 || (has_names && !takes_names(change))) return false;
  if (change.kind == kExportUsers) {
    change.keeps_names = from.keeps_names();
    change.keeps_acls = from.keeps_acls();
    return true;
  }
  if (change.kind == kImportUsers) return take_source(from.source(), change.source);
  if (change.kind == kChangePrincipals) return take_edits(from, change);
  if (change.kind == AccessChangeKind::kMode) {
    change.mode = static_cast<AccessMode>(from.mode());
    return change.mode >= AccessMode::kOpen && change.mode <= AccessMode::kSecure;
  }
  return change.kind > AccessChangeKind::kMode && change.kind <= AccessChangeKind::kPassword &&
         from.user() != nullptr && take(*from.user(), change.user) && has_its_keys(*from.user()) &&
         has_one_plain_salt(change.user.verifier) &&
         (has_names ? takes_names(change) : change.user.name_grants.empty());
}

bool take(const wire::AccessCopy& from, Copy& copy) {
  copy.marks_only = from.marks_only();
  copy.loosest_mode =
      std::clamp(AccessMode{from.loosest_mode()}, AccessMode::kOpen, AccessMode::kSecure);
  return from.current() != nullptr && take(*from.current(), copy.current) &&
         (from.offer() == nullptr || take(*from.offer(), copy.offer));
}

template <class Table, class Value>
Result<Value> decode(std::span<const std::byte> bytes) {
  std::vector<std::uint64_t> aligned(bytes.size() / 8 + 1);
  if (!bytes.empty()) std::memcpy(aligned.data(), bytes.data(), bytes.size());
  const auto* const begin = reinterpret_cast<const std::uint8_t*>(aligned.data());
  flatbuffers::Verifier verifier(begin, bytes.size(), /*max_depth=*/8,
                                 4 * kUsersMax + 2 * (kNameGrantsMax + kPrincipalsMax + kAclsMax));
  Value value;
  if (!verifier.VerifyBuffer<Table>(nullptr) || !take(*flatbuffers::GetRoot<Table>(begin), value)) {
    return fail(Errc::kBadContent);
  }
  return value;
}

}  // namespace

const User* State::find(std::string_view name) const {
  const auto at = std::ranges::lower_bound(users, name, std::less(), &User::name);
  return at != users.end() && at->name == name ? &*at : nullptr;
}

const Principal* State::find_principal(std::string_view name) const {
  const auto at = std::ranges::lower_bound(principals, name, std::less(), &Principal::name);
  return at != principals.end() && at->name == name ? &*at : nullptr;
}

bool needs_kafka_acls(const State& state) {
  return !state.principals.empty() || std::ranges::any_of(state.users, [](const User& user) {
    return user.ends_with_credentials || !has_one_plain_salt(user.verifier);
  });
}

bool has_name_grants(const State& state) {
  return std::ranges::any_of(state.users,
                             [](const User& user) { return !user.name_grants.empty(); });
}

std::vector<std::byte> encode(const Change& change) {
  Builder out;
  const bool exports = change.kind == kExportUsers, has_edits = change.kind == kChangePrincipals;
  const bool imports = change.kind == kImportUsers;
  const bool has_user =
      change.kind != AccessChangeKind::kMode && !exports && !imports && !has_edits;
  const auto source = imports ? put(out, change.source, /*with_secrets=*/true) : 0;
  const auto edits = has_edits ? put(out, change.edits) : 0;
  const auto user = !has_user ? 0 : put(out, change.user, /*with_secrets=*/true);
  auto kind = static_cast<std::uint8_t>(change.kind);
  if (has_user && !change.user.name_grants.empty()) kind |= kKindWithNames;
  return finish(out, wire::CreateAccessChange(
                         out, kind, change.token, static_cast<std::uint8_t>(change.mode), user,
                         exports && change.keeps_names, exports && change.keeps_acls, edits,
                         has_edits && change.is_delegated, source));
}

std::vector<std::byte> encode(const Copy& copy) {
  Builder out;
  const auto current = put(out, copy.current, !copy.marks_only);
  const auto offer = copy.offer.mark.revision == 0 ? 0 : put(out, copy.offer, !copy.marks_only);
  return finish(out, wire::CreateAccessCopy(out, current, offer, copy.marks_only,
                                            static_cast<std::uint8_t>(copy.loosest_mode)));
}

std::vector<std::byte> encode_for_client(const State& state) {
  Builder out;
  return finish(out, put(out, state, /*with_secrets=*/false));
}

Result<Change> decode_change(std::span<const std::byte> bytes) {
  if (bytes.size() > kStateBytesMax) return fail(Errc::kBadContent);
  return decode<wire::AccessChange, Change>(bytes);
}

Result<Copy> decode_copy(std::span<const std::byte> bytes) {
  return decode<wire::AccessCopy, Copy>(bytes);
}

Result<State> decode_state(std::span<const std::byte> bytes) {
  return decode<wire::AccessState, State>(bytes);
}

}  // namespace sluice::access
