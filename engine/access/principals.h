// How Kafka's requests change ACLs, quotas and credentials, and the texts for these. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "wire/access_state.h"
#include "wire/acl.h"

namespace sluice::access {

inline constexpr std::string_view kKafkasAnonymous = "ANONYMOUS";

/// Returns the principal of the certificate with this name.
[[nodiscard]] inline std::string certificate_of(std::string_view name) {
  return std::string(Principal::kCertificate).append(name);
}
/// Returns the name of the principal's user or certificate.
[[nodiscard]] inline std::string_view holder_of(const Principal& principal) {
  const std::string_view name = principal.name;
  return name.substr(name.starts_with(Principal::kCertificate) ? Principal::kCertificate.size()
                                                               : 0);
}

/// Makes the edits of a change of the kind kChangePrincipals. Returns why it is refused, for
/// people, and then `state` is partly changed. The caller checks the invariants of changes.h.
[[nodiscard]] std::string edit_principals(State& state, const Change& change, std::uint64_t now_s);

/// Returns true if the change from `before` to `after` gives a user its first right beyond Kafka's
/// port, although somebody else may have chosen its password by an ACL for Alter.
[[nodiscard]] bool widens_delegated_password(const State& state, const User& before,
                                             const User& after);

/// Returns the quotas that count for a user: its own, and else the default ones.
[[nodiscard]] Quotas quotas_of(const State& state, std::string_view user);

/// Returns Kafka's names for a sum of operations: "Read", "Describe".
[[nodiscard]] std::vector<std::string_view> operation_names(std::uint32_t operations);
/// "topic".
[[nodiscard]] std::string_view name_of(AclResource resource);
/// "Read,Describe on topic billing-*".
[[nodiscard]] std::string describe(const Acl& acl);
/// "producer_byte_rate=1000 request_percentage=12.5". A change shows a removed quota as 0.
[[nodiscard]] std::string describe(const Quotas& quotas, bool is_change);
/// For the audit log, without secrets: "anna create Read on topic orders".
[[nodiscard]] std::string describe(const Edit& edit);

}  // namespace sluice::access
