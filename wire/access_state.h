// The users of a cluster, and their bytes (access.fbs). The bytes come from disks, nodes and
// clients: what a decoder returns has plain names, ordered grants, and sizes within the limits.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "wire/access.h"
#include "wire/access_mark.h"
#include "wire/acl.h"
#include "wire/result.h"

namespace sluice::access {

// Two states have to fit into one envelope.
inline constexpr std::size_t kUsersMax = 1'000;
inline constexpr std::size_t kGrantsMax = 10'000;     // of all users together
inline constexpr std::size_t kNameGrantsMax = 5'000;  // of all users together
inline constexpr std::size_t kPrincipalsMax = 2'000;
inline constexpr std::size_t kAclsMax = 5'000;             // patterns, of all principals together
inline constexpr std::size_t kStateBytesMax = 510u << 10;  // encoded; users of 0.3.0 always fit
inline constexpr std::size_t kRemovalsMax = 2 * kUsersMax;
inline constexpr std::size_t kTokensMax = 32;
inline constexpr std::uint32_t kIterationsLeast = 4'096, kIterationsMax = 1'000'000;

using Key = std::array<std::uint8_t, 32>;
using Salt = std::vector<std::uint8_t>;
/// Of the salts that Sluice makes. Versions up to 0.4.0 know no others.
inline constexpr std::size_t kSaltBytes = 16;
using LongKey = std::array<std::uint8_t, 64>;

struct Sha512Keys {
  std::uint32_t iterations = kIterationsLeast;
  Salt salt = Salt(kSaltBytes);
  LongKey stored_key{};
  LongKey server_key{};
  bool operator==(const Sha512Keys&) const = default;
};

/// What a node knows of a password (RFC 5802, section 3).
struct Verifier {
  std::uint32_t iterations = 0;  // 0: there is no password for SCRAM-SHA-256
  Salt salt = Salt(kSaltBytes);
  Key stored_key{};
  Key server_key{};
  /// A password that was set by version 0.3.0, or before the feature `named_rights`, has none.
  std::optional<Sha512Keys> sha_512{};

  [[nodiscard]] bool has_password() const { return iterations != 0 || sha_512.has_value(); }
  bool operator==(const Verifier&) const = default;
};

struct User {
  std::string name{};
  std::vector<Grant> grants{};  // in a State: by rising `first`, without overlaps
  UserLimits limits{};
  Verifier verifier{};
  std::uint64_t added = 0;               // the revision that added it; 0: not known
  std::vector<NameGrant> name_grants{};  // in a State: by rising key_of()
  bool ends_with_credentials = false;    // unless it has rights or limits by then
  bool operator==(const User&) const = default;
};

/// When a name was last removed. Names with the same hash share the later time.
struct Removal {
  std::uint32_t name_hash = 0;
  std::uint32_t time_s = 0;  // since 1970
  bool operator==(const Removal&) const = default;
};

struct State {
  AccessMark mark{};
  std::vector<User> users{};            // by rising name
  std::vector<std::uint64_t> tokens{};  // of the newest changes
  Key secret{};
  std::vector<Principal> principals{};    // by rising name; each has an ACL or a quota
  std::vector<Removal> removals{};        // by rising name_hash
  std::uint32_t forgotten_removal_s = 0;  // of the newest one that made room for another
  std::vector<std::uint64_t> imported{};  // rising hashes of the names that the last import brought
  std::uint64_t imported_from = 0;        // the origin of its source

  /// nullptr: there is no such user.
  [[nodiscard]] const User* find(std::string_view name) const;
  /// nullptr: this name has no ACL and no quota.
  [[nodiscard]] const Principal* find_principal(std::string_view name) const;
  bool operator==(const State&) const = default;
};

/// A PrincipalChange as it travels: with verifiers in place of salted passwords.
struct Edit {
  Principal principal{};  // the ACLs to add, in any order, and the quotas
  std::vector<Acl> deleted{};
  std::vector<NameGrant> revoked{};
  Verifier verifier{};  // the credentials to set
  bool deletes_sha_256 = false, deletes_sha_512 = false;
  bool operator==(const Edit&) const = default;
};

struct Change {
  AccessChangeKind kind{};
  std::uint64_t token = 0;
  AccessMode mode = AccessMode::kOpen;
  User user{};
  bool keeps_names = true;    // kExportUsers; false: the client is too old to store name_grants
  bool keeps_acls = true;     // the same for all that needs_kafka_acls() looks for
  std::vector<Edit> edits{};  // kChangePrincipals
  bool is_delegated = false;  // kChangePrincipals; as in client::AccessOptions
  State source{};             // kImportUsers
  bool operator==(const Change&) const = default;
};

/// What one node has.
struct Copy {
  State current{};
  State offer{};  // revision 0: there is none
  bool marks_only = false;
  AccessMode loosest_mode = AccessMode::kOpen;  // between nodes: what the sender permits
  bool operator==(const Copy&) const = default;
};

/// Orders the grants of a user. No two of them have the same key.
[[nodiscard]] inline std::tuple<NameKind, std::string_view, bool> key_of(const NameGrant& grant) {
  return {grant.kind, grant.name, grant.is_prefix};
}

/// Orders the ACLs of a principal. No two of them have the same pattern.
[[nodiscard]] inline std::tuple<AclResource, std::string_view, bool> pattern_of(const Acl& acl) {
  return {acl.resource, acl.name, acl.is_prefix};
}

[[nodiscard]] bool has_name_grants(const State& state);
/// True if the state has principals, or credentials that Kafka's requests have set.
[[nodiscard]] bool needs_kafka_acls(const State& state);

[[nodiscard]] std::vector<std::byte> encode(const Change& change);
[[nodiscard]] std::vector<std::byte> encode(const Copy& copy);
/// Leaves out the verifiers and the secret.
[[nodiscard]] std::vector<std::byte> encode_for_client(const State& state);

/// Errors of all three  kBadContent.
[[nodiscard]] Result<Change> decode_change(std::span<const std::byte> bytes);
[[nodiscard]] Result<Copy> decode_copy(std::span<const std::byte> bytes);
[[nodiscard]] Result<State> decode_state(std::span<const std::byte> bytes);

}  // namespace sluice::access
