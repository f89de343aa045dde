#include "engine/replication/peer_directories.h"

#include <algorithm>
#include <utility>

#include "engine/storage/identity.h"
#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::replication {

using segments::RecordKind;

PeerDirectories::PeerDirectories(storage::GroupCommit& commit,
                                 const std::map<NodeId, segments::PeerState>& known)
    : commit_(commit) {
  for (const auto& [node, state] : known) {
    Peer& peer = peers_[node];
    peer.directory = state.directory;
    peer.version = state.version;
    peer.at = state.at;
    peer.version_due = state.at.seq == ChunkSeq{};  // only the copy has it
  }
}

void PeerDirectories::set_members(std::vector<NodeId> founders, std::vector<NodeId> joined) {
  founders_ = std::move(founders);
  joined_ = std::move(joined);
}

PeerDirectories::Answer PeerDirectories::meet(NodeId node, DirectoryId directory,
                                              std::uint8_t version, Features features) {
  if (!has_all(features, required_)) return Answer::kOlder;
  if (doubts(node)) return Answer::kLater;
  Peer& peer = peers_[node];
  if (!peer.directory) {
    peer.directory = directory;
    peer.write_due = true;
  }
  if (peer.directory != directory) return Answer::kOther;
  peer.features = features;
  if (version < peer.version) {
    // Until all had offered it, nobody wrote in it: an upgrade may be taken back.
    if (active_version() > version) return Answer::kOlder;
    peer.version = version;
    peer.version_due = true;
  }
  if (version > peer.version) {
    peer.version = version;
    peer.version_due = true;
  }
  if (peer.write_due) {
    if (!write(node, peer)) return Answer::kLater;
    peer.counts_from = peer.at.seq;
  }
  // The version alone keeps nobody out: on a full disk it waits (write_due_records()).
  if (peer.version_due && !write(node, peer)) version_waits_ = true;
  return commit_.log().durable_seq() >= peer.counts_from ? Answer::kSame : Answer::kLater;
}

void PeerDirectories::vouch(NodeId node, DirectoryId directory) {
  if (!doubts(node)) return;
  Peer& peer = peers_[node];
  peer.directory = directory;
  peer.write_due = true;
}

std::vector<segments::PeerDirectory> PeerDirectories::all() const {
  std::vector<segments::PeerDirectory> all;
  for (const auto& [node, peer] : peers_) all.push_back({node, *peer.directory, peer.version});
  return all;
}

bool PeerDirectories::are(std::span<const segments::PeerDirectory> peers) const {
  return std::ranges::equal(peers_, peers, [](const auto& own, const auto& other) {
    return segments::PeerDirectory{own.first, *own.second.directory, own.second.version} == other;
  });
}

bool PeerDirectories::write(NodeId node, Peer& peer) {
  if (commit_.make_room(sizeof(segments::PeerRecord)) != storage::GroupCommit::Room::kYes)
    return false;
  const auto at = commit_.append_peer({node, *peer.directory, peer.version});
  if (peer.at.seq != ChunkSeq{}) commit_.log().release(peer.at, RecordKind::kPeer);
  peer.at = at;
  if (peer.version_due) peer.version_from = peer.at.seq;
  peer.write_due = peer.version_due = false;
  return true;
}

std::uint8_t PeerDirectories::active_version() const {
  std::uint8_t version = kVersion;
  for (const NodeId node : joined_) {
    const auto found = peers_.find(node);
    if (found != peers_.end()) {
      version = std::min(version, std::max(found->second.version, std::uint8_t{2}));
    }
  }
  for (const NodeId node : founders_) {
    const auto found = peers_.find(node);
    if (found == peers_.end()) return 1;
    const Peer& peer = found->second;
    // A record that moved, or names another directory, does not change this: the old one, with the
    // same version, stays until the new one is durable.
    const bool durable =
        !peer.version_due && peer.directory && commit_.log().durable_seq() >= peer.version_from;
    version = std::min(version, durable ? peer.version : std::uint8_t{1});
  }
  return version;
}

std::uint64_t PeerDirectories::checksum_of(std::span<const NodeId> founders, NodeId self,
                                           DirectoryId own) const {
  std::vector<segments::PeerDirectory> remembered = {{self, own, kVersion}};
  for (const auto& [node, peer] : peers_) {
    if (peer.directory && !peer.write_due && commit_.log().durable_seq() >= peer.counts_from) {
      remembered.push_back({node, *peer.directory, peer.version});
    }
  }
  return identity_of(founders, remembered);
}

std::uint64_t identity_of(std::span<const NodeId> founders,
                          std::span<const segments::PeerDirectory> directories) {
  std::vector<std::uint64_t> numbers;
  for (const NodeId node : founders) {
    const auto found = std::ranges::find(directories, node, &segments::PeerDirectory::node);
    if (found == directories.end()) return 0;
    numbers.insert(numbers.end(), {node.value(), found->directory.high, found->directory.low});
  }
  return std::max<std::uint64_t>(checksum(std::as_bytes(std::span(numbers))), 1);
}

void PeerDirectories::write_due_records() {
  if (std::exchange(version_waits_, false)) {
    for (auto& [node, peer] : peers_) {
      if (peer.version_due && !peer.write_due && !write(node, peer)) version_waits_ = true;
    }
  }
  const auto blocked = commit_.log().blocked_by_states();
  if (!blocked) return;
  (void)move_records(
      [&](const segments::Location& at) { return at.seq != ChunkSeq{} && at.epoch <= *blocked; });
}

bool PeerDirectories::move_records(const std::function<bool(const segments::Location&)>& moves) {
  for (auto& [node, peer] : peers_) {
    if (!moves(peer.at)) continue;
    // What is due takes the place of the old record by itself, as soon as the peer asks again; but
    // it may never do so.
    const bool was_due = peer.write_due;
    if (!write(node, peer)) return false;
    // The same directory in another place: what was durable stays so, for the old segment goes
    // only when the new record is durable.
    if (was_due) peer.counts_from = peer.at.seq;
  }
  return true;
}

std::string PeerDirectories::rewrite(
    Epoch from, const std::function<std::string(std::size_t size_bytes)>& wait_for_room) {
  for (auto& [node, peer] : peers_) {
    if (peer.at.seq == ChunkSeq{} || peer.at.epoch < from) continue;
    if (auto why = wait_for_room(sizeof(segments::PeerRecord)); !why.empty()) return why;
    SLUICE_CHECK(write(node, peer));
  }
  return {};
}

std::string PeerDirectories::refusal_of_version(NodeId peer, std::uint8_t version) const {
  if (required_ != 0) {
    return "node " + std::to_string(peer.value()) +
           " runs a program that does not know all formats of this cluster: start it with the "
           "newer Sluice";
  }
  return "node " + std::to_string(peer.value()) + " speaks version " + std::to_string(version) +
         " now and offered a later one before, in which the cluster may have written since: start "
         "it with the newer Sluice again";
}

std::string PeerDirectories::refusal(NodeId self, NodeId node, DirectoryId directory,
                                     Reader reader) const {
  const auto peer = peers_.find(node);
  SLUICE_CHECK(peer != peers_.end() && peer->second.directory);
  const std::string number = std::to_string(node.value());
  return "the data directory of node " + number + " is " + storage::to_hex(directory) +
         ", but node " + std::to_string(self.value()) + " knows it with " +
         (reader == Reader::kPeer ? "another" : storage::to_hex(*peer->second.directory)) +
         ": what it voted for and acknowledged may be lost, so nothing that "
         "it says counts. Start it with the old directory. If that is gone, start a new node in "
         "its "
         "place: 'sluice serve --join', then 'sluice member replace " +
         number + "'";
}

}  // namespace sluice::replication
