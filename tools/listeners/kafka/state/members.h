// The stored members of a consumer group under the protocol of KIP-848. They need format 2.
// From format 3 on, some may still use the classic protocol.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/protocol/error_code.h"
#include "wire/ids.h"

namespace sluice::kafka {

class Codec;

struct TopicSubscription {
  std::vector<std::string> topics{};  // sorted
  std::string pattern{};              // a regular expression for further topics, unless empty
  bool operator==(const TopicSubscription&) const = default;
};

struct OwnedPartition {
  GroupId log{};
  std::int32_t since_epoch = 0;
  bool operator==(const OwnedPartition&) const = default;
};

/// What a member of the classic protocol said in its last join.
struct ClassicJoin {
  struct Protocol {
    std::string name;
    std::string metadata;
    bool operator==(const Protocol&) const = default;
  };
  std::int32_t session_ms = 0;
  std::vector<Protocol> protocols{};

  [[nodiscard]] bool offers(std::string_view protocol) const;
  bool operator==(const ClassicJoin&) const = default;
};

struct StoredMember {
  /// The epoch of a static member between two of its processes. It keeps its partitions.
  static constexpr std::int32_t kAway = -2;

  std::string id;
  std::optional<std::string> instance_id{};  // of a static member
  std::optional<std::string> rack_id{};
  std::string client_id{};
  std::string host{};
  std::int32_t epoch = 0;
  /// The member has known this epoch. It may have missed the answers with later ones.
  std::int32_t previous_epoch = 0;
  std::int32_t rebalance_ms = 0;
  TopicSubscription subscription{};
  /// The subscribed topics that its user may not read, each as the log of its first partition.
  std::vector<GroupId> forbidden{};
  /// Both are sorted by log. The partitions of a deleted topic are revoked like any others.
  std::vector<OwnedPartition> assigned{};
  std::vector<OwnedPartition> revoking{};  // it must give them up, and has not said that it did
  /// These two need format 3.
  std::string assignor{};  // that it asks for, if any
  std::optional<ClassicJoin> classic{};

  /// Returns true if the partition is assigned to the member, or being revoked from it.
  [[nodiscard]] bool owns(GroupId log) const;
  /// Returns true if a commit of the member may have this epoch. An older epoch is good for the
  /// partitions that the member has owned since then (KIP-1251).
  [[nodiscard]] bool may_commit(std::int32_t commit_epoch, GroupId log) const;
};

namespace command {

/// Changes some members at once. Like StoreGeneration, it has no effect in another term.
///
/// Errors    kRebalanceInProgress: the group does not have `revision`. kGroupIdNotFound: it has
///           members of the classic protocol. kGroupMaxSizeReached.
struct StoreMembers {
  Term term{};
  std::string group{};
  std::int64_t revision = 0;  // from which the coordinator has computed the change
  std::int32_t epoch = 0;
  std::vector<std::string> removed{};
  std::vector<StoredMember> changed{};

  [[nodiscard]] bool needs_format_3() const;
};

/// Converts the stored members of a group to the other protocol. They keep their ids and their
/// partitions, and their generation or epoch. It succeeds too if there are none to convert, so the
/// coordinator can repeat it. It has no effect in another term.
///
/// Errors    kRebalanceInProgress: StoredMembers::can_become_classic() is false.
struct SwitchProtocol {
  Term term{};
  std::string group;
  bool to_classic = false;
  std::vector<std::string> staying{};  // unless `to_classic`: the other members have left
};

}  // namespace command

void code(Codec& codec, command::StoreMembers& value);
void code(Codec& codec, command::SwitchProtocol& value);

struct StoredMembers {
  /// Counts the changes. 0: the group is a classic one.
  std::int64_t revision = 0;
  std::int32_t epoch = 0;  // of the group; no member has a higher one
  std::map<std::string, StoredMember, std::less<>> members{};
  std::size_t size_bytes = 0;

  /// Returns nullptr if there is no such member.
  [[nodiscard]] const StoredMember* find(std::string_view id) const;
  /// Returns true if the group has only classic members, and all have its epoch. That epoch can
  /// then be their common generation.
  [[nodiscard]] bool can_become_classic() const;
  /// Takes all fields of `store`, also its revision.
  void put(command::StoreMembers store);
  void remove_all() { members.clear(), size_bytes = 0; }
  /// Calls `add` with the records of a snapshot. put() reads them.
  void write(const std::string& group, const std::function<void(command::StoreMembers)>& add) const;
};

}  // namespace sluice::kafka
