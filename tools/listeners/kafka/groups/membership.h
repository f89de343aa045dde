// The members of one consumer group, under Kafka's classic protocol. It does no IO, and is told the
// time.
//
//   Empty --join--> Preparing --all have joined--> Completing --assignment stored--> Stable
//                       ^------- a member joins, leaves, expires or changes -----------'
//
// The leader, one of the members, computes the assignment. Eager and cooperative assignors differ
// only in the clients.
//
// Invariants:
// 1. A member gets an assignment only after the state group has it. So the next coordinator knows
//    every generation in which a member may work, and a deposed one hands out nothing new.
// 2. Each request is answered once. A member that waits for an answer does not expire.
// 3. An instance id belongs to one member at most.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/protocol/groups_generated.h"
#include "tools/listeners/kafka/state/commands.h"

namespace sluice::kafka {

template <class Response>
using Answer = std::function<void(const Response&)>;

/// The sender of a JoinGroup request.
struct Joiner {
  std::string client_id;
  std::string host;
  /// From version 4 on, a new member first asks for its id. So a repeated request adds no member.
  bool asks_for_id = false;
};

/// Makes the id of a new member. Ids tell which of two is newer, and cannot be guessed.
struct IdSource {
  Term term{};
  std::uint64_t serial = 0;  // grows within the term
  std::uint64_t random = 0;
  std::uint16_t cluster = 0;  // cluster_tag()
};

[[nodiscard]] std::string new_member_id(std::string_view prefix, const IdSource& source);
/// Returns the error for a member whose instance id belongs to `owner_id`, or to nobody if that is
/// empty.
[[nodiscard]] ErrorCode error_for_stranger(std::string_view id, std::string_view owner_id);

/// Returns a hash of the cluster's name. It is never 0, which the ids of version 0.3.0 have.
[[nodiscard]] std::uint16_t cluster_tag(std::string_view cluster);
/// Returns IdSource::cluster, or nothing if no coordinator has made this id.
[[nodiscard]] std::optional<std::uint16_t> cluster_tag_of_member(std::string_view member_id);

inline constexpr std::int64_t kNeverMs = std::numeric_limits<std::int64_t>::max();

class Membership {
 public:
  static constexpr std::size_t kMembersMax = 4096;
  static constexpr std::size_t kProtocolsMax = 16;
  /// The first rebalance waits so long, because consumers often start together.
  static constexpr std::int64_t kFirstDelayMs = 300;

  enum class Phase : std::uint8_t { kEmpty, kPreparing, kCompleting, kStable };

  /// Continues a stored generation. One without a leader was converted, and needs a rebalance.
  Membership(const Generation& stored, std::int64_t now_ms);

  void join(JoinGroupRequest request, const Joiner& joiner, const IdSource& new_id,
            std::int64_t now_ms, Answer<JoinGroupResponse> answer);
  void sync(SyncGroupRequest request, std::int64_t now_ms, Answer<SyncGroupResponse> answer);
  [[nodiscard]] ErrorCode heartbeat(const HeartbeatRequest& request, std::int64_t now_ms);
  [[nodiscard]] ErrorCode leave(const LeaveGroupRequest::Member& who, std::int64_t now_ms);
  [[nodiscard]] ErrorCode admit_commit(const OffsetCommitRequest& request, std::int64_t now_ms);
  void tick(std::int64_t now_ms);

  /// Returns a generation that must be stored; on_stored() takes the outcome. Ask after each of the
  /// calls above, except heartbeat() and admit_commit(). `serial` must differ from all before it,
  /// also from those of an earlier group with this name.
  [[nodiscard]] std::optional<Generation> take_store(std::uint64_t serial);
  void on_stored(std::uint64_t serial, ErrorCode error, std::int64_t now_ms);

  /// Answers all requests that wait with kNotCoordinator.
  void resign();

  [[nodiscard]] Phase phase() const { return phase_; }
  /// Returns Kafka's name of the phase.
  [[nodiscard]] std::string_view phase_name() const;
  [[nodiscard]] const std::string& protocol_type() const { return protocol_type_; }
  /// Returns true if the state group has all that there is to know.
  [[nodiscard]] bool is_idle() const;
  /// Returns the time for the next tick().
  [[nodiscard]] std::int64_t deadline_ms() const;
  /// Returns the approximate memory of the group.
  [[nodiscard]] std::size_t size_bytes() const;
  /// Returns the topics of all members, or nothing if those of one are not known.
  [[nodiscard]] std::optional<std::set<std::string>> subscriptions() const;
  [[nodiscard]] std::vector<std::string> member_ids() const;
  /// Returns true if the members are consumers that need nothing but partitions from their leader.
  [[nodiscard]] bool is_convertible() const;
  void describe(DescribeGroupsResponse::Group& group) const;

 private:
  struct Member : Generation::Member {
    std::int64_t expires_ms = 0;
    Answer<JoinGroupResponse> joining{};
    Answer<SyncGroupResponse> syncing{};
    bool can_skip_assignment = false;  // as its last join said

    [[nodiscard]] bool waits() const { return joining || syncing; }
    void renew(std::int64_t now_ms) { expires_ms = now_ms + session_ms; }
    /// Returns nullptr if the member does not offer the protocol.
    [[nodiscard]] const std::string* metadata(std::string_view protocol) const;
  };

  [[nodiscard]] const Member* find_instance(const std::optional<std::string>& instance_id) const;
  [[nodiscard]] ErrorCode identify(const std::string& id,
                                   const std::optional<std::string>& instance_id) const;
  /// Renews the member's session if it is one of this generation.
  [[nodiscard]] ErrorCode hear(const std::string& id, const std::optional<std::string>& instance_id,
                               std::int32_t generation, std::int64_t now_ms);
  [[nodiscard]] bool all_offer(std::string_view protocol, std::string_view except) const;
  [[nodiscard]] bool fits(const JoinGroupRequest& request, std::string_view except) const;
  [[nodiscard]] std::string choose_protocol() const;
  [[nodiscard]] std::int64_t rebalance_ms() const;

  void add(Member member, std::int64_t now_ms);
  void rejoin(Member member, std::int64_t now_ms);
  void replace(std::string old_id, Member member, std::int64_t now_ms);
  /// Ends the member's requests with `error`.
  void remove(const std::string& id, ErrorCode error);
  static void refuse_waiting(Member& member, ErrorCode error);

  void rebalance(std::int64_t now_ms);
  void request_store() { has_store_ = true; }
  void complete_join_if_due(std::int64_t now_ms);
  void complete_join(std::int64_t now_ms);
  void answer_join(Member& member, std::int64_t now_ms);
  [[nodiscard]] SyncGroupResponse assignment_of(const Member& member) const;

  Phase phase_ = Phase::kEmpty;
  std::int32_t generation_ = 0;
  std::string protocol_type_, protocol_, leader_;
  std::map<std::string, Member, std::less<>> members_;
  /// Ids that were given out and have not joined yet, with the time at which they expire.
  std::map<std::string, std::int64_t, std::less<>> invited_;
  /// kPreparing, kCompleting: the end of the wait for members. kEmpty: the next attempt to store.
  std::int64_t phase_ends_ms_ = kNeverMs;
  std::int64_t not_before_ms_ = 0;  // the first rebalance ends

  std::uint64_t awaited_serial_ = 0;  // 0: the outcome of no store matters
  bool has_store_ = false;            // for take_store()
};

}  // namespace sluice::kafka
