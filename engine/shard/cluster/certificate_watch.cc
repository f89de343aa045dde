#include "engine/shard/cluster/certificate_watch.h"

#include <string>

#include "engine/shard/cluster/node_list.h"

namespace sluice::shard {
namespace {

std::string time_left_text(std::uint64_t left_s) {
  constexpr std::uint64_t kHourS = 3'600, kDayS = 24 * kHourS;
  if (left_s >= 2 * kDayS) return std::to_string(left_s / kDayS) + " days";
  if (left_s >= 2 * kHourS) return std::to_string(left_s / kHourS) + " hours";
  return std::to_string(left_s) + " s";
}

}  // namespace

std::optional<Notice> CertificateWatch::look(Own own, std::uint64_t now_s) {
  const State state = now_s >= own.end_s     ? State::kExpired
                      : now_s >= own.warns_s ? State::kEndsSoon
                                             : State::kValid;
  const bool is_news = state != state_ || own.end_s != end_s_;
  state_ = state;
  end_s_ = own.end_s;
  now_s_ = now_s;
  if (!is_news || state == State::kValid) return std::nullopt;
  Notice notice =
      state == State::kExpired
          ? Notice(Notice::Level::kError, "certificate_expired",
                   "the certificate of this node has expired, so no new connection to it succeeds: "
                   "renew it (sluice tls renew --keep-authority). It gives its leaderships to "
                   "nodes with valid "
                   "certificates, if there are any")
          : Notice(Notice::Level::kWarning, "certificate_expires",
                   "the certificate of this node expires in " + time_left_text(own.end_s - now_s) +
                       ": renew it (sluice tls renew --keep-authority)");
  notice.numbers = {{"expires_s", own.end_s}};
  return notice;
}

std::uint64_t CertificateWatch::end_of(NodeId peer) const {
  const auto known = peer_ends_s_.find(peer);
  return known != peer_ends_s_.end() ? known->second : 0;
}

bool CertificateWatch::has_expired(NodeId peer) const {
  return end_of(peer) != 0 && end_of(peer) <= now_s_;
}

std::vector<NodeId> CertificateWatch::expired_nodes(NodeId self) const {
  std::vector<NodeId> nodes;
  if (has_expired()) nodes.push_back(self);
  for (const auto& [peer, end_s] : peer_ends_s_) {
    if (has_expired(peer)) nodes.push_back(peer);
  }
  return nodes;
}

bool CertificateWatch::may_succeed(NodeId peer) const {
  return end_of(peer) >= now_s_ + kSuccessorValidS;
}

void CertificateWatch::read(std::span<const NodeId> connected, std::span<const NodeId> voters,
                            Figures& figures) const {
  if (end_s_ == 0) return;
  figures.add(Figure::kCertificateEndS, end_s_);
  figures.add(Figure::kCertificateEndsSoon, state_ == State::kEndsSoon);
  figures.add(Figure::kCertificateExpired, has_expired());
  for (const NodeId peer : connected) {
    if (may_succeed(peer) && contains(voters, peer)) figures.set(Figure::kValidVoterConnected, 1);
    if (has_expired(peer)) figures.add(Figure::kPeerExpired, 1, peer.value());
  }
}

}  // namespace sluice::shard
