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
#include "wire/result.h"

namespace sluice::access {

// Two states have to fit into one envelope.
inline constexpr std::size_t kUsersMax = 1'000;
inline constexpr std::size_t kGrantsMax = 10'000;          // of all users together
inline constexpr std::size_t kNameGrantsMax = 5'000;       // of all users together
inline constexpr std::size_t kStateBytesMax = 510u << 10;  // encoded; only names can exceed it
inline constexpr std::size_t kTokensMax = 32;
inline constexpr std::uint32_t kIterationsLeast = 4'096, kIterationsMax = 1'000'000;

using Key = std::array<std::uint8_t, 32>;
using Salt = std::array<std::uint8_t, 16>;
using LongKey = std::array<std::uint8_t, 64>;

struct Sha512Keys {
  LongKey stored_key{};
  LongKey server_key{};
  bool operator==(const Sha512Keys&) const = default;
};

/// What a node knows of a password (RFC 5802, section 3).
struct Verifier {
  std::uint32_t iterations = 0;  // 0: there is no password
  Salt salt{};
  Key stored_key{};
  Key server_key{};
  /// They have the same salt and iterations. Nothing: the password was set by version 0.3.0, or
  /// before the feature `named_rights`.
  std::optional<Sha512Keys> sha_512{};
  bool operator==(const Verifier&) const = default;
};

struct User {
  std::string name{};
  std::vector<Grant> grants{};  // in a State: by rising `first`, without overlaps
  UserLimits limits{};
  Verifier verifier{};
  std::uint64_t added = 0;               // the revision that added it; 0: not known
  std::vector<NameGrant> name_grants{};  // in a State: by rising key_of()
  bool operator==(const User&) const = default;
};

struct State {
  AccessMark mark{};
  std::vector<User> users{};            // by rising name
  std::vector<std::uint64_t> tokens{};  // of the newest changes
  Key secret{};

  /// nullptr: there is no such user.
  [[nodiscard]] const User* find(std::string_view name) const;
  bool operator==(const State&) const = default;
};

struct Change {
  AccessChangeKind kind{};
  std::uint64_t token = 0;
  AccessMode mode = AccessMode::kOpen;
  User user{};
  bool keeps_names = true;  // kExportUsers; false: the client is too old to store name_grants
  bool operator==(const Change&) const = default;
};

/// What one node has.
struct Copy {
  State current{};
  State offer{};  // revision 0: there is none
  bool marks_only = false;
  bool operator==(const Copy&) const = default;
};

/// Orders the grants of a user. No two of them have the same key.
[[nodiscard]] inline std::tuple<NameKind, std::string_view, bool> key_of(const NameGrant& grant) {
  return {grant.kind, grant.name, grant.is_prefix};
}

[[nodiscard]] bool has_name_grants(const State& state);
/// True if version 0.3.0 would drop a part of this state: name grants, or keys of SCRAM-SHA-512.
[[nodiscard]] bool needs_named_rights(const State& state);

[[nodiscard]] std::vector<std::byte> encode(const Change& change);
[[nodiscard]] std::vector<std::byte> encode(const Copy& copy);
/// Leaves out the verifiers and the secret.
[[nodiscard]] std::vector<std::byte> encode_for_client(const State& state);

/// Errors of all three  kBadContent.
[[nodiscard]] Result<Change> decode_change(std::span<const std::byte> bytes);
[[nodiscard]] Result<Copy> decode_copy(std::span<const std::byte> bytes);
[[nodiscard]] Result<State> decode_state(std::span<const std::byte> bytes);

}  // namespace sluice::access
