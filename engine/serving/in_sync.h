// GroupOwner::copies_min above a majority: an entry is committed as usual, but its acknowledgement
// waits for the other copies.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "engine/group/group.h"
#include "engine/serving/client_ref.h"
#include "wire/ids.h"
#include "wire/messages_generated.h"
#include "wire/result.h"
#include "wire/ring.h"

namespace sluice::serving {

/// Returns the number of voters that have this entry, or 0 unless this node leads.
[[nodiscard]] std::uint32_t copies_of(const raft::Raft& raft, Index index);
/// Counts the voters that are connected and have room for entries, the leader included.
[[nodiscard]] std::uint8_t count_able_voters(const raft::Raft& leader);

class InSync {
 public:
  using Reply = std::function<void(const ClientRef&, const wire::AppendResult&)>;

  explicit InSync(Reply reply) : reply_(std::move(reply)) {}

  /// Returns true if a commit alone does not acknowledge an entry of this client. One in this
  /// process waits with LocalLogEnd::copies instead, which keeps its buffers free.
  [[nodiscard]] static bool applies(const group::Group& group, const ClientRef& client) {
    return group.config.owner.copies_min > 1 && !client.local && needs_more_than_commit(group);
  }
  /// Returns false if an entry should be refused, because it would wait in vain.
  [[nodiscard]] static bool can_reach(const group::Group& led);

  /// Passes the result of a committed entry on when enough voters have the index `last`. After 5
  /// seconds, or without the leadership, the outcome becomes unknown.
  void hold(group::Group& group, const ClientRef& client, const wire::AppendResult& result,
            Index last, std::uint64_t now_ns);
  /// A follower of a group with Group::awaits_copies may have acknowledged entries.
  void on_copies(group::Group& group);
  void tick(std::uint64_t now_ns);

 private:
  struct Held {
    ClientRef client;
    wire::AppendResult result;
    Index last;
    std::uint64_t give_up_ns = 0;
  };

  [[nodiscard]] static bool needs_more_than_commit(const group::Group& group);
  void release_oldest(Ring<Held>& held, Errc code, NodeId leader);

  const Reply reply_;
  std::map<GroupId, Ring<Held>> held_;
};

}  // namespace sluice::serving
