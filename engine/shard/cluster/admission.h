// Whether the cluster admits this shard, and what the shard testifies about its peers
// (../ADMISSION.md). The evidence travels in hellos, so a node has judged it before it exchanges
// one message of Raft with the witness.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/replication/peer_dialer.h"
#include "engine/replication/peer_session.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/cluster/second_cluster.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/file_replacer.h"
#include "engine/storage/group_commit.h"
#include "wire/figures.h"

namespace sluice::shard {

class Admission : public replication::Admitter {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    /// The groups must not rely on their terms, votes and logs, until on_caught_up().
    virtual void on_rolled_back() = 0;
  };

  /// All outlive this.
  Admission(io::Io& io, const ShardOptions& options, Members& members, group::Groups& groups,
            storage::GroupCommit& commit, replication::PeerSessions& sessions, Reporter& reporter,
            Events& events);

  /// Why this directory does not fit Config::cluster_identity, for people. Empty: it fits.
  [[nodiscard]] std::string problem() const;
  /// `is_log_whole`: the start has found no sign that the log lacks acknowledged entries.
  void start(bool is_log_whole);
  void tick(std::uint64_t passed_ticks);

  /// Of the cluster. 0: not known.
  [[nodiscard]] std::uint64_t identity() const;
  /// Nobody listens at the peer's address, or it refuses this node: it has nothing to testify. But
  /// if this node has moved, the peer may have moved too.
  void on_no_witness(NodeId peer) {
    if (waiting_ticks_ > 0 && !members_.has_moved()) silent_.insert(peer);
  }
  /// True from a rollback until on_caught_up().
  [[nodiscard]] bool is_behind() const { return is_behind_; }
  void on_caught_up();

  // Hellos.
  [[nodiscard]] replication::Testimony testimony_for(NodeId peer) const override;
  void hear(NodeId peer, const wire::HelloReply& reply) override;
  void hear(NodeId peer, const wire::Hello& hello);
  /// What the peer has acknowledged in the groups that this shard leads.
  [[nodiscard]] std::vector<wire::Acknowledged> acknowledged_by(NodeId peer,
                                                                replication::Lane lane) const;
  /// For the hello of a peer that names this node. nullopt: it is not of another cluster.
  [[nodiscard]] std::optional<SecondCluster::Verdict> judge_cluster(const wire::Hello& hello);

  /// The peer has announced its incarnation.
  void witness(NodeId peer, const wire::Incarnation& announced);

  void read(Figures& figures) const;

  /// Stores what is due. Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const { return !file_.busy(); }

 private:
  void wait_for_witnesses(std::uint64_t passed_ticks);
  void judge(NodeId witness, const wire::Incarnation* witnessed);
  void follow_rollbacks();
  void tell_of_rollback(NodeId witness, const std::string& evidence);
  void tell_of_states();
  void advance();
  void announce();
  void write();
  void on_written(std::int32_t result);
  [[nodiscard]] std::uint64_t period_ns() const;

  io::Io& io_;
  const ShardOptions& options_;
  NodeAdmission& node_;
  Members& members_;
  group::Groups& groups_;
  storage::GroupCommit& commit_;
  replication::PeerSessions& sessions_;
  Reporter& reporter_;
  Events& events_;

  std::uint64_t waiting_ticks_ = 0;  // that are left for the witnesses, after a start
  std::uint64_t calling_ticks_ = 0;  // until a witness that has moved has dialled this node
  std::set<NodeId> silent_;
  std::set<std::pair<NodeId, ShardId>> testified_;  // even if no link has come of it
  bool is_log_whole_ = false;
  bool is_behind_ = false;            // since a rollback
  std::uint32_t rollbacks_ = 0;       // that this shard has followed
  std::uint64_t chunks_written_ = 0;  // at the last tick

  // Of shard 0.
  std::uint64_t advanced_ns_ = 0, advanced_ms_ = 0;  // 0: this process has not advanced yet
  std::uint64_t written_ns_ = 0;
  std::uint64_t next_write_ns_ = 0;  // after a failure
  std::uint64_t second_cluster_until_ns_ = 0;
  bool identity_told_ = false, loss_told_ = false;
  bool stopping_ = false;
  storage::FileReplacer file_;
};

/// True if a log with this term and end has lost what it acknowledged. In a later term, another
/// leader may have replaced those entries.
[[nodiscard]] inline bool lacks_acknowledged(Term term, Index last_index,
                                             const wire::Acknowledged& acknowledged) {
  return term < Term(acknowledged.term()) ||
         (term == Term(acknowledged.term()) && last_index < Index(acknowledged.index()));
}

}  // namespace sluice::shard
