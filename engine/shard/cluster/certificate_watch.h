// Knows when the certificates of this node and of its peers end.
//
// A node with an expired certificate keeps its connections, but no new client reaches it. The peers
// tell their ends themselves: a connection only has the certificate that it began with, and a peer
// may have a new one by now. All times are in seconds since 1970.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "engine/notice.h"
#include "wire/figures.h"
#include "wire/ids.h"

namespace sluice::shard {

class CertificateWatch {
 public:
  /// A successor's certificate is valid for at least this time. Certificates that were made
  /// together end within moments, and clients could not follow a leadership that moves then.
  static constexpr std::uint64_t kSuccessorValidS = 60;

  struct Own {
    std::uint64_t warns_s = 0, end_s = 0;
  };

  /// The certificate of `peer` ends then. 0: not known any more.
  void hear(NodeId peer, std::uint64_t end_s) { peer_ends_s_[peer] = end_s; }
  /// Once a second, on a node with a certificate. Returns a line for the log if the state is new.
  [[nodiscard]] std::optional<Notice> look(Own own, std::uint64_t now_s);

  // As of the last look.
  [[nodiscard]] bool has_expired() const { return state_ == State::kExpired; }
  [[nodiscard]] bool has_expired(NodeId peer) const;
  /// Returns all nodes that have expired. `self` is this one.
  [[nodiscard]] std::vector<NodeId> expired_nodes(NodeId self) const;
  /// False also for a peer that has not told its end yet.
  [[nodiscard]] bool may_succeed(NodeId peer) const;
  /// Adds nothing on a node without a certificate.
  void read(std::span<const NodeId> connected, std::span<const NodeId> voters,
            Figures& figures) const;

 private:
  enum class State : std::uint8_t { kValid, kEndsSoon, kExpired };

  [[nodiscard]] std::uint64_t end_of(NodeId peer) const;

  std::map<NodeId, std::uint64_t> peer_ends_s_;
  std::uint64_t now_s_ = 0, end_s_ = 0;
  State state_ = State::kValid;
};

}  // namespace sluice::shard
