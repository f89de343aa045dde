// What Kafka's tools manage in the store of users: ACLs, quotas and SCRAM credentials
// (docs/kafka/access.md). ACLs and quotas count only at Kafka's port.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "wire/access.h"

#pragma GCC visibility push(default)

namespace sluice {

/// The numbers are those of Kafka's protocol.
enum class AclResource : std::uint8_t {
  kTopic = 2,
  kConsumerGroup = 3,
  kCluster = 4,
  kTransactionalId = 5,
  kDelegationToken = 6,
  kUser = 7,
};

/// The operations that are allowed on one pattern of names. Each is stored as it was given, without
/// those that it implies.
struct Acl {
  // The position of a bit is the operation's number in Kafka's protocol.
  static constexpr std::uint32_t kAll = 1 << 2, kRead = 1 << 3, kWrite = 1 << 4, kCreate = 1 << 5,
                                 kDelete = 1 << 6, kAlter = 1 << 7, kDescribe = 1 << 8,
                                 kClusterAction = 1 << 9, kDescribeConfigs = 1 << 10,
                                 kAlterConfigs = 1 << 11, kIdempotentWrite = 1 << 12;
  /// It also has CreateTokens, DescribeTokens and TwoPhaseCommit, which no request needs.
  static constexpr std::uint32_t kAnyOperation = 0xFFFC;
  static constexpr std::uint32_t kNameBytesMax = 255;
  /// Unless it is a prefix, this name stands for all names.
  static constexpr std::string_view kAnyName = "*";
  static constexpr std::string_view kClusterName = "kafka-cluster";

  std::uint32_t operations = 0;  // a sum of the above
  AclResource resource{};
  std::string name{};  // never empty
  bool is_prefix = false;
  bool operator==(const Acl&) const = default;
};

enum class Quota : std::uint8_t { kProducedBytes, kFetchedBytes, kRequestTime, kPartitionChanges };

/// What a user may use of each node: bytes or partitions per second, or percent of one thread.
struct Quotas {
  /// Kafka's names, by the number of a Quota.
  static constexpr std::array<std::string_view, 4> kNames = {
      "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"};
  static constexpr double kValueMax = 0x1p63;
  /// In a change: this quota stays as it is.
  static constexpr double kAsBefore = -1;

  std::array<double, kNames.size()> values{};  // 0: no quota

  [[nodiscard]] double of(Quota quota) const { return values[static_cast<std::size_t>(quota)]; }
  bool operator==(const Quotas&) const = default;
};

/// The ACLs and quotas of a name. They count once a user has this name, and let nobody log in.
struct Principal {
  /// With this before the name, the ACLs are for its certificate. They admit it without a user.
  static constexpr std::string_view kCertificate = "CN=";
  /// Its ACLs count for each user.
  static constexpr std::string_view kEverybody = "*";
  /// Each of its quotas counts for the users who have none of that kind. It has no ACLs.
  static constexpr std::string_view kDefault{};

  std::string name{};       // at most Acl::kNameBytesMax, of any value
  std::vector<Acl> acls{};  // by rising resource, name and is_prefix
  Quotas quotas{};
  bool operator==(const Principal&) const = default;
};

/// Sets or deletes the password of a user for one mechanism of SCRAM.
struct CredentialChange {
  /// The numbers are those of Kafka's protocol.
  enum class Mechanism : std::uint8_t { kSha256 = 1, kSha512 = 2 };
  static constexpr std::uint32_t kSaltBytesMax = 256;

  Mechanism mechanism{};
  std::uint32_t iterations = 0;  // 0 deletes it
  std::string salt{};
  std::string salted_password{};  // as in RFC 5802. It stays in this process
};

/// It names only differences, so concurrent changes lose nothing.
struct PrincipalChange {
  std::string name{};
  std::vector<Acl> created{}, deleted{};
  /// The user loses these rights on exactly these names and prefixes. They cannot be etcd's keys.
  std::vector<NameGrant> revoked{};
  Quotas quotas{{Quotas::kAsBefore, Quotas::kAsBefore, Quotas::kAsBefore, Quotas::kAsBefore}};
  /// The first credential adds a user without rights, who goes with the last one.
  std::vector<CredentialChange> credentials{};
};

/// This kind of change makes a list of PrincipalChange, all or none.
inline constexpr AccessChangeKind kChangePrincipals{9};

}  // namespace sluice

#pragma GCC visibility pop
