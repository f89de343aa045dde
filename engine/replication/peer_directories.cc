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
    peer.at = state.at;
  }
}

PeerDirectories::Answer PeerDirectories::meet(NodeId node, DirectoryId directory,
                                              Features features) {
  if (doubts(node)) return Answer::kLater;
  Peer& peer = peers_[node];
  if (!peer.directory) {
    peer.directory = directory;
    peer.write_due = true;
  }
  if (peer.directory != directory) return Answer::kOther;
  peer.features = features;
  if (peer.write_due) {
    if (!write(node, peer)) return Answer::kLater;
    peer.counts_from = peer.at.seq;
  }
  // A peer that only the copy has takes part at once: on a full disk its record waits.
  if (peer.at.seq == ChunkSeq{} && !write(node, peer)) record_waits_ = true;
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
  for (const auto& [node, peer] : peers_) all.push_back({node, *peer.directory, kVersion});
  return all;
}

bool PeerDirectories::are(std::span<const segments::PeerDirectory> peers) const {
  return std::ranges::equal(peers_, peers, [](const auto& own, const auto& other) {
    return segments::PeerDirectory{own.first, *own.second.directory, kVersion} == other;
  });
}

bool PeerDirectories::write(NodeId node, Peer& peer) {
  if (commit_.make_room(sizeof(segments::PeerRecord)) != storage::GroupCommit::Room::kYes)
    return false;
  const auto at = commit_.append_peer({node, *peer.directory, kVersion});
  if (peer.at.seq != ChunkSeq{}) commit_.log().release(peer.at, RecordKind::kPeer);
  peer.at = at;
  peer.write_due = false;
  return true;
}

std::uint64_t PeerDirectories::checksum_of(std::span<const NodeId> founders, NodeId self,
                                           DirectoryId own) const {
  std::vector<segments::PeerDirectory> remembered = {{self, own, kVersion}};
  for (const auto& [node, peer] : peers_) {
    if (peer.directory && !peer.write_due && commit_.log().durable_seq() >= peer.counts_from) {
      remembered.push_back({node, *peer.directory, kVersion});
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
  if (std::exchange(record_waits_, false)) {
    for (auto& [node, peer] : peers_) {
      if (peer.at.seq == ChunkSeq{} && !peer.write_due && !write(node, peer)) record_waits_ = true;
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

std::string refusal_of_program(NodeId peer, Features features) {
  return "node " + std::to_string(peer.value()) +
         (has_all(features, kFloor)
              ? " runs a program that does not know all formats of this cluster"
              : " runs a program older than Sluice 0.5.0") +
         ": start it with the newer Sluice";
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
