// Keeps one subscription alive on each shard of each member (wire/README.md, "Subscriptions").
//
// Each commit is on a majority. So while a majority of the voters serves it, no commit is hidden.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/client/follow.h"
#include "engine/session/done.h"
#include "wire/follow.h"

namespace sluice::session {

class Watch {
 public:
  /// A set of members. Each has its bit for as long as it belongs to the cluster.
  using Nodes = std::uint64_t;

  /// One shard of one member.
  struct Place {
    Nodes node = 0;
    std::uint32_t shard = 0, shards = 1;
    [[nodiscard]] bool has(GroupId group) const { return group.value() % shards == shard; }
  };

  /// Its functions must not destroy the watch.
  class Listener {
   public:
    /// The shard has a new subscription, and knows nothing of earlier ones.
    virtual void on_begun(const Place&) {}
    virtual void on_rows(const Place& place, std::span<const LogRow> rows) = 0;
    /// The subscription of on_begun() has ended.
    virtual void on_lost(const Place&) {}

   protected:
    ~Listener() = default;
  };

  struct Options {
    std::optional<std::string> prefix{};
    std::string standby{};
    /// A shard gets a moment to learn this catalogue before it counts as serving.
    std::uint64_t revision_min = 0;
  };

  /// Both references outlive it.
  Watch(Cluster& cluster, Options options, Listener& listener);
  ~Watch();
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  /// These go to the group's shard on those of `nodes` that serve it, with the next step().
  void await(Nodes nodes, GroupId group, Index next);
  void confirm(Nodes nodes, GroupId group, Index next);
  void step();

  /// Returns the member with the lowest bit of `nodes`.
  [[nodiscard]] NodeId first_of(Nodes nodes) const;

  struct Standing {
    bool has_majority = false;  // it serves the subscription
    bool is_starting = false;   // some shard has neither answered nor failed yet
    bool is_listed = false;     // with has_majority: no shard that serves it is still listing
    Errc problem = Errc::kOk;   // not kOk: so many have failed that no majority is left
  };
  [[nodiscard]] Standing standing() const;

 private:
  using Positions = std::vector<wire::FollowPosition>;

  struct Source {
    NodeId node;
    Place place;
    std::uint64_t subscription = 0;
    bool serves = false, is_listed = false;
    Errc failure = Errc::kOk;  // of its last try, unless it serves
    Positions awaited{}, confirmed{};
    Chore teller{}, runner{};
  };
  struct Member {
    NodeId node;  // kNoNode: the bit is free
    bool votes = false;
    std::vector<std::unique_ptr<Source>> shards;
  };

  Chore learn_members();
  void take_members(const client::MembersOutcome& outcome);
  void add_source(Member& member, const Place& place);
  void set_shards(Source& first, std::uint32_t shards);
  Chore run(Source& source);
  Task<client::FollowOutcome> begin(Source& source);
  Chore tell(Source& source);
  void lose(Source& source);
  void send_end(const Source& source);
  void add(Nodes nodes, GroupId group, Index next, Positions Source::* list);
  [[nodiscard]] static client::FollowRequest request_to(const Source& source);

  Cluster& cluster_;
  const Options options_;
  Listener& listener_;
  std::array<Member, 64> members_{};
  std::optional<std::uint64_t> revision_;  // of members_
  std::uint64_t newest_revision_ = 0;      // that a shard has named
  Errc members_failure_ = Errc::kOk;
  bool has_positions_ = false;  // some source may have some to tell
  Chore learner_;
};

}  // namespace sluice::session
