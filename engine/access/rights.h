// Who is let in, and with which rights. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "wire/access_state.h"
#include "wire/ids.h"

namespace sluice::access {

/// What the other side of a connection has proved.
struct Proof {
  bool is_node = false;                     // it has a node's certificate
  std::string name{};                       // by certificate or password; empty: none
  std::optional<std::uint64_t> issued_s{};  // of that certificate, since 1970
  bool has_certificate_acls = false;        // those of Principal::kCertificate count at this port
};

/// nullptr: there is no such user, or the certificate is that of an earlier user of this name.
[[nodiscard]] const User* user_of(const State& state, const Proof& proof);
/// Why a client with a name is not let in, for people.
[[nodiscard]] std::string why_no_user(const State& state, const Proof& proof);

/// What a shard knows of the names of its groups.
class LogNames {
 public:
  struct Known {
    std::string_view name{};
    bool is_absent = false;  // the shard has no copy, so it only says where to ask
    bool is_sure = false;    // it leads the group, so no name is still on its way
  };
  virtual ~LogNames() = default;
  [[nodiscard]] virtual Known of(GroupId group) const = 0;
};

/// In each question, one of the rights in `wanted` is enough. `admin` includes all others.
struct Rights {
  std::string user{};                    // whose limits apply, and who stands in the audit log
  std::vector<Grant> grants{};           // ordered, as those of a User
  std::vector<NameGrant> name_grants{};  // the same
  /// The ACLs that count for the user, as ordered grants: the kind is an AclResource, and the
  /// rights are operations, with those that they imply.
  std::vector<NameGrant> acls{};
  const LogNames* logs = nullptr;  // with it, grants on names of logs count for their groups

  [[nodiscard]] bool on(GroupId group, std::uint32_t wanted) const;
  [[nodiscard]] bool on_some(std::uint32_t wanted) const;
  [[nodiscard]] bool on_all(std::uint32_t wanted) const;
  [[nodiscard]] bool on_name(NameKind kind, std::string_view name, std::uint32_t wanted) const;
  [[nodiscard]] bool on_some_name(NameKind kind, std::uint32_t wanted) const;

  /// These two return a sum of Acl::kRead and the others. Only ACLs count for them.
  [[nodiscard]] std::uint32_t operations_on(AclResource resource, std::string_view name) const;
  [[nodiscard]] std::uint32_t operations_on_some(AclResource resource) const;
};

/// Nothing: this client is not let in.
[[nodiscard]] std::optional<Rights> rights_of(const State& state, const Proof& proof);

/// The rights of `given` without those of `taken`, ordered and in the fewest ranges.
[[nodiscard]] std::vector<Grant> combine(std::span<const Grant> given,
                                         std::span<const Grant> taken = {});

/// True if `wide` is for every name that `narrow` is for, with whatever rights.
[[nodiscard]] bool covers(const NameGrant& wide, const NameGrant& narrow);
/// The rights of `given`, ordered. Each grant loses the rights of those in `taken` that cover it.
[[nodiscard]] std::vector<NameGrant> combine_names(std::span<const NameGrant> given,
                                                   std::span<const NameGrant> taken = {});

}  // namespace sluice::access
