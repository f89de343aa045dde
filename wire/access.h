// Who may do what in a cluster: the values that clients and nodes share (docs/operating/secure.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#pragma GCC visibility push(default)

namespace sluice {

enum class AccessMode : std::uint8_t {
  kOpen = 1,    // everybody may do everything
  kBoth = 2,    // nodes use TLS; a client without a login is the user "anonymous"
  kSecure = 3,  // only users are let in, with TLS
};

[[nodiscard]] constexpr std::string_view mode_name(AccessMode mode) {
  return mode == AccessMode::kOpen ? "open" : mode == AccessMode::kBoth ? "both" : "secure";
}

/// The user who comes without a login in the mode kBoth. Never an admin.
inline constexpr std::string_view kAnonymous = "anonymous";
/// The first admin of a cluster.
inline constexpr std::string_view kFirstAdmin = "operator";

/// Rights on the groups from `first` to `last`. By default on all groups, also on future ones.
struct Grant {
  static constexpr std::uint32_t kRead = 1, kAppend = 2, kTrim = 4, kStatus = 8;
  static constexpr std::uint32_t kAdmin = 16;  // includes the others
  static constexpr std::uint32_t kAnyRight = 31;
  /// Only for NameKind::kLog: creates and deletes logs.
  static constexpr std::uint32_t kCreate = 32;
  static constexpr std::uint32_t kLastGroup = 0xFFFF'FFFF;

  std::uint32_t rights = 0;  // a sum of the above
  std::uint32_t first = 0;
  std::uint32_t last = kLastGroup;
  bool operator==(const Grant&) const = default;
};

/// What the name in a NameGrant names. A number never gets another meaning.
enum class NameKind : std::uint8_t {
  kTopic = 1,
  kConsumerGroup = 2,
  kTransactionalId = 3,
  kLog = 5
};

/// Rights on one name, or on all names with a prefix, also on future ones. Those of kLog count for
/// the groups with these names, and their prefixes end with '/'. The others count only at a
/// listener's port.
struct NameGrant {
  static constexpr std::uint32_t kNameBytesMax = 255;

  std::uint32_t rights = 0;  // as in Grant
  NameKind kind{};
  std::string name{};  // empty only as a prefix: all names of this kind
  bool is_prefix = false;
  /// kLog: the grant creates no log while so many have the prefix, whoever made them. 0: no limit.
  std::uint32_t count_max = 0;
  bool operator==(const NameGrant&) const = default;
};

/// What a user may ask of each node. 0: no limit.
struct UserLimits {
  /// In a change: this limit stays as it is.
  static constexpr std::uint64_t kAsBefore = ~std::uint64_t{0};

  std::uint64_t bytes_per_s = 0;  // of requests and answers
  std::uint64_t requests_per_s = 0;
  std::uint64_t connections = 0;  // to each thread of the node
  bool operator==(const UserLimits&) const = default;
};

enum class AccessChangeKind : std::uint8_t {
  kNone = 0,    // only asks
  kMode = 1,    // kOpen forgets all users
  kAdd = 2,     // a new user, with its password, grants and limits
  kRemove = 3,  // its connections are closed
  kGrant = 4,   // adds rights
  kRevoke = 5,  // takes rights
  kLimits = 6,
  kPassword = 7,  // without a password, only the user's certificate counts
};

/// How a node is protected.
struct AccessStatus {
  struct Host {
    std::string address;
    std::uint64_t ago_s = 0;  // since it was connected last
  };
  bool known = false;  // false: an older node, or the user has not the right `status` on all groups
  AccessMode mode = AccessMode::kOpen;
  bool exposed = false;           // it is open, and listens on more than loopback
  std::uint64_t origin = 0;       // the cluster's random id, as its certificate has it; 0: no TLS
  std::uint64_t expires_s = 0;    // the end of its certificate, or of its authority's, since 1970
  std::string problem{};          // with its certificates or its audit log, for people
  std::vector<Host> anonymous{};  // the last 16 hosts that came without a login in the mode kBoth
};

}  // namespace sluice

#pragma GCC visibility pop
