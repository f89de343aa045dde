#include "engine/replication/peer_dialer.h"

#include <flatbuffers/flatbuffers.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/access/node_access.h"
#include "engine/net/frames.h"
#include "engine/tls/session.h"
#include "wire/checksum.h"
#include "wire/cluster_identity.h"

namespace sluice::replication {

using Taken = net::Connection::Taken;

PeerDialer::PeerDialer(io::Io& io, Options options, PeerDirectories& directories, Events& events)
    : io_(io), options_(std::move(options)), directories_(directories), events_(events) {}

void PeerDialer::set_addresses(std::vector<std::string> listed,
                               const std::vector<std::string>& unlisted) {
  std::vector<std::string>& all = options_.addresses;
  const std::vector<std::string> before = std::exchange(all, std::move(listed));
  listed_ = all.size();
  if (std::ranges::count(all, address_) != 0) is_unlisted_ = false;
  for (const std::string& address : unlisted) {
    if (std::ranges::count(all, address) == 0) all.push_back(address);
  }
  std::erase_if(known_, [&](const auto& each) { return std::ranges::count(all, each.first) == 0; });
  std::erase_if(answered_at_, [&](const auto& each) { return std::ranges::count(all, each) == 0; });
  const auto fresh = std::ranges::find_if(
      all, [&](const std::string& address) { return std::ranges::count(before, address) == 0; });
  if (fresh == all.end()) return;
  fresh_ = *fresh;
  tls_handshake_ns_ = kHandshakeNsMax;
  next_dial_ns_ = backoff_ns_ = 0;
  // An address that was given up often swallows all packets.
  if (connected_.pending()) io_.cancel(connected_);
}

void PeerDialer::tick() {
  if (stopping_) return;
  const std::uint64_t now = io_.now_ns();
  if (connection_ && connection_->gone()) connection_.reset();
  const bool dialling = found_.pending() || connected_.pending();
  if (!connection_ && !dialling && now >= next_dial_ns_) dial();
  const bool has_tls = connection_ && !connection_->closing() && connection_->tls() != nullptr;
  if (now - dialled_ns_ <= (has_tls ? tls_handshake_ns_ : kHandshakeNsMax)) return;
  if (has_tls) tls_handshake_ns_ = std::min(2 * tls_handshake_ns_, kTlsHandshakeNsMax);
  // A connect whose packets are dropped would wait for the kernel's ever longer repeats, long after
  // the network is well again.
  if (found_.pending()) io_.cancel(found_);
  if (connected_.pending()) io_.cancel(connected_);
  if (connection_) connection_->close();
}

void PeerDialer::dial() {
  dialled_ns_ = io_.now_ns();
  const std::vector<std::string>& all = options_.addresses;
  const auto fresh = std::ranges::find(all, std::exchange(fresh_, {}));
  turn_ = fresh != all.end() ? static_cast<std::size_t>(fresh - all.begin()) : turn_ % all.size();
  address_ = all[turn_];
  is_unlisted_ = turn_ >= listed_;
  io_.look_up(found_, address_.c_str(), endpoint_);
}

void PeerDialer::on_found(std::int32_t result) {
  if (stopping_) return;
  dialled_ns_ = io_.now_ns();
  if (result >= 0 && endpoint_.size_bytes != 0) {
    known_[address_] = endpoint_;
    return io_.connect(connected_, endpoint_);
  }
  // A name server that is away does not change where the peer is.
  if (const auto known = known_.find(address_); known != known_.end()) {
    endpoint_ = known->second;
    return io_.connect(connected_, endpoint_);
  }
  events_.on_refused("its address " + address_ + " does not resolve");
  try_next_address();
}

void PeerDialer::try_next_address() {
  ++turn_;
  tls_handshake_ns_ = kHandshakeNsMax;  // the peer is away, and not slow
  back_off();
}

void PeerDialer::back_off() {
  backoff_ns_ = std::clamp(backoff_ns_ * 2, kBackoffNsMin, kBackoffNsMax);
  next_dial_ns_ = io_.now_ns() + backoff_ns_ / 2 + io_.random() % (backoff_ns_ / 2);
}

void PeerDialer::stop() {
  stopping_ = true;
  if (found_.pending()) io_.cancel(found_);
  if (connected_.pending()) io_.cancel(connected_);
  if (connection_) connection_->close();
}

// --- hello -----------------------------------------------------------------------------------

void PeerDialer::on_connected(std::int32_t result) {
  const bool tls_failed = std::exchange(tls_failed_, false);
  if (result == -ECONNREFUSED && backoff_ns_ < kBackoffNsMax && !stopping_) {
    events_.on_nobody_listens();
  }
  if (result < 0) return try_next_address();
  const auto socket = static_cast<io::Handle>(result);
  if (stopping_) return io_.close(socket);
  const net::Connection::Options options{.frame_bytes_max =
                                             net::frame_bytes_max(options_.batch_bytes_max)};
  net::Connection::Owner& owner = *this;
  connection_ = std::make_unique<net::Connection>(io_, socket, options, owner);
  const access::NodeAccess* const own = options_.self.access;
  if (own != nullptr && own->certificates() != nullptr &&
      !(tls_failed && own->policy()->state.mark.is_open())) {
    connection_->connect_tls(*own->certificates());
  }
  pages_.clear();
  say_hello();
  connection_->start();
  connection_->pump();
}

void PeerDialer::on_closing(net::Connection& connection) {
  back_off();
  const tls::Session* const tls = connection.tls();
  tls_failed_ = tls != nullptr && (!tls->established() || !tls->problem().empty());
  if (stopping_ || (tls_failed_ && options_.self.access->policy()->state.mark.is_open())) return;
  ++turn_;  // whatever has got the address may accept connections, and say nothing
  if (tls_failed_ && !tls->problem().empty()) events_.on_refused("TLS failed: " + tls->problem());
}

void PeerDialer::say_hello() {
  const Introduction& self = options_.self;
  flatbuffers::FlatBufferBuilder envelope;
  const auto name = envelope.CreateString(self.cluster_name);
  const wire::DirectoryIdBytes directory(self.directory.high, self.directory.low);
  std::vector<std::uint32_t> founders;
  for (const NodeId node : self.founders) founders.push_back(node.value());
  const auto founder_list = envelope.CreateVector(founders);
  const FoundingWord word = options_.founding ? options_.founding() : FoundingWord{};
  const wire::Founding founding(word.directories, std::uint8_t{word.takes_part}, 0, 0, 0);
  const Testimony said = self.admitter ? self.admitter->testimony_for(options_.peer) : Testimony{};
  const auto address = said.address.empty() ? 0 : envelope.CreateString(said.address);
  envelope.Finish(wire::CreateHello(
      envelope, wire::Role::Peer, name, cluster_id_of(self.cluster_name).value(), self.node.value(),
      options_.peer.value(), &directory, options_.lane.shard.value(), self.shards, self.groups,
      kVersion,
      /*from_operator=*/false, founder_list, &founding, kFeatures,
      /*knows_forbidden=*/false, self.shard.value(), options_.lane.shards, said.cluster_identity,
      said.founded_ms, said.has_majority, said.witnessed ? &*said.witnessed : nullptr,
      /*is_witness=*/self.admitter != nullptr, /*knows_identity=*/false, address));
  net::stage_frame(connection_->out(), FrameKind::kHello, envelope, 0);
}

Taken PeerDialer::on_frame(net::Connection&, const FrameView& frame) {
  if (frame.kind != FrameKind::kHelloReply) return Taken::kClose;
  const auto reply = envelope_as<wire::HelloReply>(frame);
  if (!reply) return Taken::kClose;
  if ((*reply)->is_page()) {
    constexpr std::size_t kPagesMax = 1024;
    pages_.emplace_back(frame.envelope.begin(), frame.envelope.end());
    return pages_.size() <= kPagesMax ? Taken::kYes : Taken::kClose;
  }
  const auto* const released = (*reply)->released();
  const bool is_peer = (*reply)->cluster() == cluster_id_of(options_.self.cluster_name).value() &&
                       (*reply)->node_id() == options_.peer.value();
  if (is_peer && (*reply)->declared_lost()) events_.on_declared_lost();
  if (is_peer && !has_all((*reply)->features(), directories_.required()))
    return refuse(refusal_of_program(options_.peer, (*reply)->features()));
  if (const std::uint32_t shards = (*reply)->shards(); is_peer && shards != options_.lane.shards) {
    if (shards > 0 && shards <= kNodeShardsMax) {
      other_shards_ = shards;
      return Taken::kClose;
    }
    return refuse(why_unusable(**reply).value_or("it has " + std::to_string(shards) + " shards"));
  }
  if (released != nullptr && is_peer) {
    events_.on_released(std::span(released->data(), released->size()));
  }
  if (const auto why = why_unusable(**reply)) return refuse(*why);
  const wire::DirectoryIdBytes* const id = (*reply)->directory_id();
  if (id == nullptr) return Taken::kClose;
  const DirectoryId directory{id->high(), id->low()};
  switch (directories_.meet(options_.peer, directory, (*reply)->features())) {
    case PeerDirectories::Answer::kOther:
      return refuse(directories_.refusal(options_.self.node, options_.peer, directory,
                                         PeerDirectories::Reader::kOperator));
    case PeerDirectories::Answer::kLater:
      return Taken::kLater;  // until tick() finds that the handshake took too long
    case PeerDirectories::Answer::kSame:
      break;
  }
  for (const std::vector<std::byte>& page : std::exchange(pages_, {})) {
    if (Admitter* const admitter = options_.self.admitter)
      admitter->hear(options_.peer, *flatbuffers::GetRoot<wire::HelloReply>(page.data()));
  }
  if (options_.self.admitter != nullptr) options_.self.admitter->hear(options_.peer, **reply);
  // The peer may have started just now, and the listed address may be another name for this one.
  const bool is_first_answer = is_unlisted_ && answered_at_.insert(address_).second;
  if (is_unlisted_ && (is_first_answer || !(*reply)->is_current())) return Taken::kClose;
  answered_at_.clear();
  backoff_ns_ = 0;
  tls_handshake_ns_ = kHandshakeNsMax;
  heard_ = {};
  if (const wire::Founding* word = (*reply)->founding()) {
    heard_ = {.directories = word->directories(), .takes_part = word->takes_part() != 0};
  }
  hear_limits(**reply);
  events_.on_dialled(std::move(connection_));
  return Taken::kYes;
}

std::optional<std::string> PeerDialer::why_unusable(const wire::HelloReply& reply) const {
  const auto code = static_cast<Errc>(reply.code());
  if (code != Errc::kOk) {
    return reply.message() != nullptr ? reply.message()->str() : std::string(code_name(code));
  }
  if (reply.cluster() != cluster_id_of(options_.self.cluster_name).value()) {
    return "a node of another cluster answers there";
  }
  if (const Admitter* const admitter = options_.self.admitter;
      admitter != nullptr &&
      identities_differ(reply.cluster_identity(),
                        admitter->testimony_for(options_.peer).cluster_identity)) {
    return "a node of another cluster with this name answers there";
  }
  if (reply.node_id() != options_.peer.value()) return "another node answers at its address";
  constexpr std::uint32_t kLeastBytes = 4096;  // of Config::batch_bytes_max
  const std::uint32_t largest =
      options_.limit != nullptr ? std::max(options_.limit->largest_bytes(), kLeastBytes) : ~0u;
  const std::uint32_t needed = std::min(largest, options_.batch_bytes_max);
  const std::uint32_t taken = std::max(reply.batch_bytes_max(), reply.stored_batch_bytes_max());
  if (taken < needed) {
    return "it takes batches of " + std::to_string(taken) +
           " bytes only, and the logs have batches of " + std::to_string(needed) +
           "; start all nodes with the same --batch-bytes-max";
  }
  return std::nullopt;
}

void PeerDialer::hear_limits(const wire::HelloReply& reply) {
  const std::uint32_t taken = std::max(reply.batch_bytes_max(), reply.stored_batch_bytes_max());
  batch_bytes_max_ = std::min(options_.batch_bytes_max, taken);
  groups_max_ = reply.groups_max();
  retention_.reset();
  if (const wire::Retention* const rule = reply.retention())
    retention_ = Retention{rule->bytes(), rule->age_ns()};
  if (options_.limit == nullptr) return;
  options_.limit->hear(options_.peer, reply.batch_bytes_max(), taken);
  const auto* const nodes = reply.member_nodes();
  const auto* const limits = reply.member_batch_bytes();
  if (nodes == nullptr || limits == nullptr || nodes->size() != limits->size()) return;
  for (flatbuffers::uoffset_t i = 0; i < nodes->size(); ++i) {
    options_.limit->hear_of(NodeId(nodes->Get(i)), limits->Get(i));
  }
}

Taken PeerDialer::refuse(const std::string& why) {
  events_.on_refused(why);
  return Taken::kClose;
}

}  // namespace sluice::replication
