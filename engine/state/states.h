// The subscriptions, replicas and snapshots of one shard. The shard knows only this class of the
// folder. Without a port or a snapshot it costs the shard's loop two comparisons.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "engine/replication/peer_session.h"
#include "engine/serving/client_session.h"
#include "engine/state/context.h"
#include "wire/figures.h"

namespace sluice::state {

struct Port;

class States {
 public:
  using Taken = net::Connection::Taken;

  explicit States(Context context);
  ~States();

  /// Finds the files of snapshots. Blocks.
  void start();
  void attach(std::shared_ptr<Port> port);

  [[nodiscard]] bool has_ports() const { return has_ports_; }
  /// Returns false if no replica and no subscription reads the group.
  [[nodiscard]] bool may_read(GroupId group) const;
  /// True if the owner of a port has called since the last turn().
  [[nodiscard]] bool is_called() const;
  /// Serves the ports. The groups are visited before, and again afterwards.
  void turn();
  void tick();
  /// See Compactions::log_bytes().
  [[nodiscard]] std::uint64_t compacting_bytes() const;
  /// See RoomKeeper::wants_space().
  [[nodiscard]] bool wants_space() const;
  /// Adds the figures of the replicas.
  void read(Figures& figures) const;

  [[nodiscard]] Taken on_frame(replication::PeerSession& from, const FrameView& frame);
  [[nodiscard]] Taken on_fetch(serving::ClientSession& from, const FrameView& frame);

  /// The answer goes to RequestEvents::on_base_answer(), perhaps inside this call.
  void read_base(const serving::ClientRef& client, std::uint64_t request_id, const LocalRead& what);

  /// The shard has forgotten these groups. Each stays here until its ports and files are gone.
  void let_groups_go(std::vector<std::unique_ptr<group::Group>> groups);
  /// True until the work on a group that has left has ended, and its files are gone.
  [[nodiscard]] bool still_uses(GroupId id) const;

  /// Nothing more is proposed, read or fetched.
  void stop();
  /// Ends all ports. Run the Io until gone().
  void end();
  [[nodiscard]] bool gone() const;

 private:
  struct Parts;

  void admit();
  void tick_snapshots();
  void announce();
  void announce_replicas(bool repeats);
  void announce_full_groups();
  [[nodiscard]] bool let_go(const group::Group& group);

  Context context_;
  std::vector<std::unique_ptr<group::Group>> forgotten_;
  std::unique_ptr<Parts> parts_;
  std::vector<std::shared_ptr<Port>> arriving_;  // their group may not be on this shard yet
  std::uint64_t next_news_ns_ = 0, next_full_news_ns_ = 0, next_review_ns_ = 0;
  std::vector<GroupId> full_groups_;  // at the last look, sorted
  bool has_ports_ = false;
  bool had_ports_ = false;
};

}  // namespace sluice::state
