// Which data directory each peer has, so that one which comes back with another is told from the
// peer that this node knows (S56).
//
// A node that lost its disk, and starts again with an empty one, has forgotten for whom it voted
// and what it acknowledged. Both were counted. Its next vote may elect a leader without entries
// that were acknowledged, so nothing it says may count under its old id.
//
//   first met     its directory id is written down; it takes no part until that is durable, under
//                 every fsync policy. Forgotten earlier, the record could name another directory
//                 after a crash, and what the first one said would have counted all the same
//   met again     with the same id: it takes part. With another one: it is refused
//
// Each shard remembers for itself, in its own stream: a record of a few bytes per peer, for ever.
// Its version is always kVersion, which release 0.5.0 reads.
//
// A cut of the stream can take these records. So they have a copy in a file (upkeep/peer_copy.h).
// If that is lost too, the shard meets no peer for the first time that has never taken part.
//
// It cannot tell a peer that was never met before. An old copy of the same directory is found by
// shard/cluster/admission.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "engine/storage/group_commit.h"
#include "segments/replay.h"
#include "wire/feature_set.h"
#include "wire/frame.h"
#include "wire/ids.h"

namespace sluice::replication {

/// The identity of the cluster that these directories found. 0: that of a founder is missing.
[[nodiscard]] std::uint64_t identity_of(std::span<const NodeId> founders,
                                        std::span<const segments::PeerDirectory> directories);

/// Why a peer is refused whose program has only these features. One line for people.
[[nodiscard]] std::string refusal_of_program(NodeId peer, Features features);

class PeerDirectories {
 public:
  enum class Answer : std::uint8_t {
    kSame,   // the one that is remembered: the peer takes part
    kLater,  // remembered, but not durably, or there was no room to write it: ask again
    kOther,  // not the one that is remembered: refuse the peer
  };

  /// `known` is what recovery found; durable before the first meet().
  PeerDirectories(storage::GroupCommit& commit, const std::map<NodeId, segments::PeerState>& known);

  /// The peer says hello, or answers ours, and names its directory and the features of its program.
  /// Writes down what is new.
  [[nodiscard]] Answer meet(NodeId peer, DirectoryId directory, Features features);

  /// True while the stream has lost its end: a peer without a record may have had one. meet() says
  /// kLater of it, until vouch() names its directory.
  void set_forgetful(bool forgetful) { forgetful_ = forgetful; }
  /// The peer says that it takes part in the cluster. One that has lost its disk does not.
  void vouch(NodeId peer, DirectoryId directory);
  /// True if the peer waits for vouch().
  [[nodiscard]] bool doubts(NodeId peer) const { return forgetful_ && !peers_.contains(peer); }

  [[nodiscard]] std::vector<segments::PeerDirectory> all() const;
  /// True if all() would return these. It allocates nothing.
  [[nodiscard]] bool are(std::span<const segments::PeerDirectory> peers) const;

  /// A peer's program must have the active features, among them the floor.
  void require(Features active) { required_ = active; }
  [[nodiscard]] Features required() const { return required_; }
  /// Of the program with which the peer was met last, since this node started.
  [[nodiscard]] Features features_of(NodeId peer) const {
    const auto found = peers_.find(peer);
    return found == peers_.end() ? 0 : found->second.features;
  }

  /// A checksum over the directories of `founders`, among them this node with `own`. 0: not all of
  /// the others are remembered on stable storage.
  [[nodiscard]] std::uint64_t checksum_of(std::span<const NodeId> founders, NodeId self,
                                          DirectoryId own) const;

  /// Writes the records that found no room, and moves records out of old segments that nothing but
  /// states holds.
  void write_due_records();
  /// Writes those that lie where `moves` says yes again. False: there was no room for all of them.
  [[nodiscard]] bool move_records(const std::function<bool(const segments::Location&)>& moves);

  /// At a start: writes the records again that lie in segment `from` or behind it
  /// (segments/shorten.h). `wait_for_room` returns when there is room for so many bytes, or why
  /// there will be none.
  [[nodiscard]] std::string rewrite(
      Epoch from, const std::function<std::string(std::size_t size_bytes)>& wait_for_room);

  /// Who reads a refusal: the operator of this node, or whoever said hello. That one is not told
  /// the id that is remembered: with it, a stranger could pose as the peer.
  enum class Reader : std::uint8_t { kOperator, kPeer };
  /// Why `directory` is refused, and the way out. One line for people. Precondition: meet() said
  /// kOther.
  [[nodiscard]] std::string refusal(NodeId self, NodeId peer, DirectoryId directory,
                                    Reader reader) const;

 private:
  struct Peer {
    std::optional<DirectoryId> directory;
    segments::Location at;   // its newest record; seq 0: none
    ChunkSeq counts_from;    // `directory` is remembered for good when this chunk is durable
    bool write_due = false;  // the record at `at` does not name `directory`
    Features features = 0;
  };
  [[nodiscard]] bool write(NodeId node, Peer& peer);

  storage::GroupCommit& commit_;
  std::map<NodeId, Peer> peers_;
  Features required_ = kFloor;
  bool forgetful_ = false;
  bool record_waits_ = false;  // only the copy has a peer, and there was no room in the stream
};

}  // namespace sluice::replication
