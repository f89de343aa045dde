// Activates the features above the floor (wire/feature_set.h).
//
//   1. begin(): one node has seen that the programs of all members have the features
//   2. it *raises* both copies of its identity. Older programs refuse the directory from now on
//   3. it tells its peers, and they do the same
//   4. a node that has heard this of all members, or hears that the features are active, stores
//      that they are *active*. Then it uses them, and refuses peers without them
//
// Every step only adds bits, and is durable before anybody hears of it. So the steps need no leader
// and no log entry, and go on after any crash. If a member gets its old program back before its
// step 2, the cluster works as before until this member has the new one again.
//
// Shard 0 does the steps. The other shards follow with their next tick.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "engine/replication/peer_directories.h"
#include "engine/replication/peer_session.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/file_replacer.h"
#include "engine/storage/identity_version_3.h"
#include "wire/feature_set.h"

namespace sluice::shard {

class Upgrade {
 public:
  /// All outlive this.
  Upgrade(io::Io& io, const ShardOptions& options, const Members& members,
          replication::PeerDirectories& directories, replication::PeerSessions& sessions,
          Reporter& reporter);

  /// On shard 0: begins to activate all features of this program. Returns why it cannot, for
  /// people; empty if it has begun.
  [[nodiscard]] std::string begin();
  void hear(NodeId peer, const wire::FeatureNews& news) { heard_[peer] = news; }
  void tick();

  /// Takes a last step. Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const { return !file_.busy(); }

 private:
  [[nodiscard]] bool is_active(Features features) const {
    return has_all(options_.node->active_features, features);
  }
  [[nodiscard]] bool takes_steps() const;
  void step();
  [[nodiscard]] FeatureState next_state() const;
  void write(FeatureState state);
  void write_copy(const char* name);
  void on_written(std::int32_t result);
  void tell_peers();
  void refuse_older_peers();

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  replication::PeerDirectories& directories_;
  replication::PeerSessions& sessions_;
  Reporter& reporter_;

  std::map<NodeId, wire::FeatureNews> heard_;
  Features begun_ = 0;        // by begin()
  Features founds_with_ = 0;  // see wire::FeatureNews
  std::uint32_t news_ = 1;    // rises when the peers must hear something new

  storage::NodeRecord record_;  // the newest one whose writing has begun
  bool writes_first_copy_ = false;
  std::uint64_t next_write_ns_ = 0;  // after a failure
  bool stopping_ = false;
  storage::FileReplacer file_;
};

}  // namespace sluice::shard
