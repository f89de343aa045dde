#include "engine/shard/inbound/connections.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/net/frames.h"
#include "engine/serving/leases.h"
#include "engine/shard/inbound/gate.h"
#include "engine/shard/inbound/hellos.h"
#include "engine/storage/segment_preparer.h"
#include "wire/check.h"

namespace sluice::shard {
namespace {
constexpr std::uint64_t kHelloNsMax = 5'000'000'000;
/// In a burst, a TLS handshake waits for all others, on the node and on the clients' machines.
constexpr std::uint64_t kHelloInBurstNsMax = 30'000'000'000;
constexpr std::size_t kBurstNewcomersMin = 64;
constexpr std::size_t kHelloBytesMax = 64u << 10;
constexpr std::size_t kHelloReceiveBytes = 2u << 10;  // the buffer grows for a larger hello
/// A newcomer is a connection whose hello was not accepted yet. These slots are reserved for
/// newcomers, so that operators and peers get in when clients have taken all others.
constexpr std::size_t kNewcomerSlotsMax = 64;

/// Fewer where the process may open few files.
std::size_t newcomer_slots(const Config& config) {
  return std::clamp<std::size_t>(config.connections_max / 4, 4, kNewcomerSlotsMax);
}
}  // namespace

using Taken = net::Connection::Taken;

Connections::Connections(io::Io& io, const ShardOptions& options, storage::GroupCommit& commit,
                         replication::PeerRequests& peer_requests,
                         serving::ClientRequests& client_requests, Hellos& hellos,
                         Reporter& reporter, Events& events)
    : io_(io),
      options_(options),
      commit_(commit),
      peer_requests_(peer_requests),
      client_requests_(client_requests),
      hellos_(hellos),
      gate_(hellos.gate()),
      reporter_(reporter),
      events_(events) {}

// --- they come -----------------------------------------------------------------------------------

void Connections::start() {
  for (const io::Handle listener : options_.listeners) {
    listeners_.push_back(std::make_unique<Listener>(this, listener));
  }
  accept();
}

void Connections::accept() {
  accept_due_ = lacks_descriptors_ = false;
  for (const auto& listener : listeners_) {
    if (!stopping_ && !listener->accepted.pending()) {
      io_.accept(listener->accepted, listener->socket);
    }
  }
}

void Connections::on_accepted(Listener& listener, std::int32_t result) {
  if (result < 0) {
    // Out of descriptors or memory (S51): the log goes on; new connections are tried again with the
    // next tick, not in a loop.
    accept_due_ = !stopping_;
    // There are other causes: a client is gone, or the start failed and the socket never listened.
    lacks_descriptors_ |= storage::is_passing(-result) || result == -ENOBUFS;
    return;
  }
  const auto socket = static_cast<io::Handle>(result);
  if (stopping_ || !make_way()) {
    io_.close(socket);
  } else {
    add(socket).connection->start();
  }
  if (!stopping_) io_.accept(listener.accepted, listener.socket);
}

void Connections::take_over(net::Connection::Moved& moved) {
  if (stopping_ || !make_way()) return io_.close(moved.socket);
  net::Connection& connection = *add(moved.socket, moved.user).connection;
  connection.resume_tls(std::move(moved.tls));
  connection.start(moved.received);
}

/// A client that has not said hello yet looks like one that never will. So newcomers also borrow
/// the free slots of clients, and none is closed while the node has room for it. The slots of all
/// shards count, because every connection arrives at shard 0.
bool Connections::has_slot(std::size_t newcomers) const {
  const std::size_t reserved = newcomer_slots(options_.config);
  if (newcomers < reserved) return true;
  const std::size_t of_shard = options_.config.connections_max;
  if (newcomers >= reserved + of_shard) return false;  // bounds their memory
  const std::size_t inbound_max = of_shard - std::min(of_shard, hellos_.link_count());
  return options_.node->inbound_count.load() < reserved + options_.identity.shards * inbound_max;
}

/// True if another connection may be accepted. If no slot is free, the oldest connection that has
/// not said hello makes way for it.
bool Connections::make_way() {
  std::size_t newcomers = 0;
  Inbound* oldest = nullptr;
  for (Inbound* const inbound : active_) {
    if (!inbound->is_new() || inbound->connection->closing()) continue;
    ++newcomers;
    if (!inbound->is_silent()) continue;
    if (oldest == nullptr || inbound->ref.generation < oldest->ref.generation) {
      oldest = inbound;
    }
  }
  if (newcomers >= kBurstNewcomersMin) burst_generation_ = next_generation_;
  if (has_slot(newcomers)) return true;
  if (gate_ != nullptr) oldest = Gate::least_promising(*this);
  if (oldest != nullptr) oldest->connection->close();
  return oldest != nullptr;
}

Inbound& Connections::add(io::Handle socket, const std::string& user) {
  auto free_slot = std::ranges::find_if(inbounds_, [](const auto& i) { return !i; });
  if (free_slot == inbounds_.end()) {
    inbounds_.emplace_back();
    free_slot = inbounds_.end() - 1;
    active_.reserve(inbounds_.capacity());  // so activate() moves nothing under a loop
  }
  auto inbound = std::make_unique<Inbound>();
  inbound->ref = {.slot = static_cast<std::uint32_t>(free_slot - inbounds_.begin()),
                  .generation = next_generation_++};
  net::Connection::Owner& owner = *this;
  inbound->connection = std::make_unique<net::Connection>(
      io_, socket,
      net::Connection::Options{.frame_bytes_max = kHelloBytesMax,
                               .receive_bytes = kHelloReceiveBytes},
      owner);
  inbound->socket = socket;
  inbound->connection->tag = inbound->ref.slot;
  if (gate_ != nullptr) gate_->on_accepted(*inbound, socket, user);
  ++count_;
  ++options_.node->inbound_count;
  activate(*inbound);
  *free_slot = std::move(inbound);
  return **free_slot;
}

// --- they are looked up --------------------------------------------------------------------------

Inbound& Connections::inbound_of(const net::Connection& connection) {
  Inbound& inbound = *inbounds_[connection.tag];
  SLUICE_CHECK(inbound.connection.get() == &connection);
  return inbound;
}

replication::PeerSession* Connections::session_of(NodeId peer, GroupId group) {
  // Nodes are always active, so they gather at the front.
  for (Inbound* const inbound : active_) {
    replication::PeerSession* session = inbound->peer();
    if (session != nullptr && session->peer == peer && session->lane.carries(group) &&
        !inbound->connection->closing()) {
      return session;
    }
  }
  return nullptr;
}

void Connections::close_those_of(NodeId peer) {
  for (const auto& inbound : inbounds_) {
    if (inbound && inbound->peer() != nullptr && inbound->peer()->peer == peer) {
      inbound->connection->close();
    }
  }
}

serving::ClientSession* Connections::find_client(const serving::ClientRef& ref) {
  if (ref.slot >= inbounds_.size()) return nullptr;
  Inbound* inbound = inbounds_[ref.slot].get();
  if (inbound == nullptr || inbound->ref.generation != ref.generation) return nullptr;
  activate(*inbound);
  return inbound->ends() ? nullptr : inbound->client();
}

std::size_t Connections::client_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(inbounds_, [](const auto& inbound) {
    return inbound && inbound->client() != nullptr && !inbound->connection->closing();
  }));
}

// --- frames come and go --------------------------------------------------------------------------

Taken Connections::on_frame(net::Connection& connection, const FrameView& frame) {
  Inbound& from = inbound_of(connection);
  activate(from);
  if (from.refused) return Taken::kLater;  // until it is closed: one refusal is enough
  if (from.is_new()) return hellos_.on_frame(*this, from, frame);
  if (replication::PeerSession* peer = from.peer()) {
    if (peer->unanswered_ticks == 0) peer->unanswered_ticks = 1;
    if (frame.kind == FrameKind::kAccessCopy && gate_ != nullptr)
      return gate_->on_copy(from, frame);
    if (stopping_) return Taken::kClose;
    if (!hellos_.takes_part()) return Taken::kLater;
    if (frame.kind != FrameKind::kPeerMessages) return events_.on_other_frame(*peer, frame);
    return peer_requests_.on_requests(*peer, frame);
  }
  const Taken taken = gate_ != nullptr ? gate_->on_request(*this, from, frame)
                                       : client_requests_.on_frame(*from.client(), frame);
  if (taken != Taken::kClose) return taken;
  finish(from, Errc::kInvalidRequest, "a frame broke a rule of wire/README.md");
  return Taken::kLater;
}

void Connections::on_no_frame(net::Connection& connection, Errc code) {
  if (gate_ != nullptr && gate_->begins_tls(inbound_of(connection))) return;
  finish(inbound_of(connection), code, "what was sent is not a frame, or a damaged one");
}

void Connections::on_sent(net::Connection& connection) {
  Inbound& to = inbound_of(connection);
  if (replication::PeerSession* peer = to.peer()) peer_requests_.flush(*peer);
  if (serving::ClientSession* client = to.client()) {
    if (const std::uint64_t due_ns = std::exchange(client->sending_ns, 0); due_ns != 0) {
      commit_.stages().reply_ns.record(io_.now_ns() - due_ns);
    }
    client_requests_.flush(*client);
  }
  if (connection.stalled()) events_.on_room();
}

void Connections::repeat_welcome(Inbound& client) {
  activate(client);
  hellos_.repeat_welcome(client);
}

bool Connections::show_life(Inbound& client) {
  const net::Connection& connection = *client.connection;
  if (!connection.can_gather() || io_.now_ns() < connection.last_sent_ns() + kQuietNsMax)
    return false;
  repeat_welcome(client);
  return true;
}

void Connections::show_life(const serving::ClientRef& client) {
  if (!client.local && find_client(client) != nullptr) show_life(*inbounds_[client.slot]);
}

void Connections::show_life_to_stalled() {
  for (Inbound* const inbound : active_) {
    if (inbound->client() != nullptr && inbound->connection->stalled()) show_life(*inbound);
  }
}

void Connections::hear_stalled_holders() {
  for (Inbound* const inbound : active_) {
    const serving::ClientSession* const client = inbound->client();
    // A client that takes no answers has stalled itself.
    if (client != nullptr && client->holder && inbound->connection->stalled() &&
        inbound->connection->can_gather())
      options_.node->leases->hear(*client->holder);
  }
}

void Connections::flush() {
  for (Inbound* const inbound : active_) {
    if (inbound->ends()) continue;
    if (replication::PeerSession* peer = inbound->peer()) peer_requests_.settle(*peer);
    if (serving::ClientSession* client = inbound->client()) client_requests_.flush(*client);
    inbound->connection->pump();
  }
}

void Connections::resume(bool peers) {
  // A frame may make further clients active.
  const std::size_t count = active_.size();
  for (std::size_t i = 0, at = count == 0 ? 0 : resume_from_ % count; i < count; ++i) {
    Inbound* const inbound = active_[at];
    if (++at == count) at = 0;
    if ((inbound->peer() != nullptr) != peers) continue;
    if (inbound->connection->stalled()) inbound->connection->resume();
  }
}

void Connections::resume_clients() {
  resume(/*peers=*/false);
  ++resume_from_;
}

// --- they are watched ----------------------------------------------------------------------------

void Connections::tick(std::uint32_t passed_ticks) {
  if (accept_due_) accept();
  for (Inbound* const inbound : active_) {
    if (inbound->peer() == nullptr) continue;
    inbound->peer()->tick();
    watch(*inbound, passed_ticks);
  }
}

/// While frames come from a node, its groups at rest need no heartbeats.
void Connections::watch(Inbound& peer, std::uint32_t passed_ticks) {
  replication::PeerSession& session = *peer.peer();
  const std::uint32_t ticks_max = election_ticks(options_.config);
  const std::uint32_t before = session.silent_ticks;
  // Frames that wait for room have come, too.
  const bool heard = peer.connection->take_received() || peer.connection->stalled();
  session.silent_ticks = heard ? 0 : before + passed_ticks;
  // The peer closes a connection on which nothing is answered. A full disk, or a group that is not
  // here yet, is no reason for that.
  if (session.unanswered_ticks > 0) session.unanswered_ticks += passed_ticks;
  if (session.unanswered_ticks > ticks_max / 2) session.answer_due = true;
  if (before < ticks_max && session.silent_ticks >= ticks_max) {
    events_.on_peer_silent(session);
  }
}

/// A reader that takes no bytes keeps what they lie in. It is cut off when others need that: the
/// memory of the oldest chunk, or a window for reads from disk.
void Connections::cut_off_slow_readers(
    std::span<const std::unique_ptr<replication::PeerLink>> links) {
  if (client_requests_.reads().take_windows_short()) cut_off_slowest_of_windows();
  if (!commit_.tail().oldest_is_pinned() || !commit_.tail().crowded()) return;
  const ChunkSeq oldest = commit_.tail().oldest();
  const auto is_in_the_way = [&](net::Connection* connection) {
    return connection != nullptr && !connection->closing() && !connection->finishing() &&
           connection->out().oldest_pinned() == oldest &&
           (connection->send_is_stuck() || connection->send_is_slow());
  };
  for (const auto& link : links) {
    if (is_in_the_way(link->connection())) link->connection()->close();
  }
  for (Inbound* const inbound : active_) {
    if (is_in_the_way(inbound->connection.get())) finish_slow_reader(*inbound);
  }
}

void Connections::close_lost() {
  for (auto [at, end] = lost_rota_.due(io_.now_ns(), inbounds_.size()); at < end; ++at) {
    const auto& inbound = inbounds_[at];
    if (inbound && inbound->connection->is_lost()) inbound->connection->close();
  }
}

/// One at a time: what it gives back may be enough.
void Connections::cut_off_slowest_of_windows() {
  Inbound* slowest = nullptr;
  for (Inbound* const inbound : active_) {
    net::Connection& connection = *inbound->connection;
    const bool is_in_the_way =
        !inbound->ends() && connection.send_is_stuck() && connection.out().refers_to_counted();
    if (!is_in_the_way) continue;
    if (slowest == nullptr || connection.last_sent_ns() < slowest->connection->last_sent_ns()) {
      slowest = inbound;
    }
  }
  if (slowest != nullptr) finish_slow_reader(*slowest);
}

void Connections::finish_slow_reader(Inbound& reader) {
  reporter_.on_slow_reader();
  finish(reader, Errc::kOverloaded,
         "answers were not read, and others need the memory that they lie in: read faster, or ask "
         "for less at a time");
}

// --- they end ------------------------------------------------------------------------------------

void Connections::finish(Inbound& inbound, Errc code, const char* why) {
  if (inbound.client() == nullptr || inbound.version < 2) return inbound.connection->close();
  flatbuffers::FlatBufferBuilder envelope;
  const auto text = envelope.CreateString(why);
  envelope.Finish(wire::CreateClosing(envelope, static_cast<std::uint16_t>(code), text));
  inbound.connection->finish(net::make_frame(FrameKind::kClosing, envelope));
}

void Connections::on_closing(net::Connection& connection) {
  Inbound& inbound = inbound_of(connection);
  activate(inbound);
  if (gate_ != nullptr) gate_->on_closing(inbound);
  if (serving::ClientSession* client = inbound.client()) client_requests_.on_closing(*client);
  if (const replication::PeerSession* peer = inbound.peer()) {
    events_.on_peer_silent(*peer);
  }
}

std::uint64_t Connections::hello_ns_max(const Inbound& newcomer) const {
  const net::Connection& connection = *newcomer.connection;
  const bool is_in_burst =
      newcomer.ref.generation <= burst_generation_ ||
      (connection.tls() != nullptr && connection.opened_ns() < slow_tls_until_ns_);
  return is_in_burst ? kHelloInBurstNsMax : kHelloNsMax;
}

void Connections::close_if_due(Inbound& inbound, std::size_t queued_bytes_max) {
  net::Connection& connection = *inbound.connection;
  if (connection.finish_is_late()) connection.close();
  if (inbound.ends()) return;
  const bool answered = inbound.refused && inbound.queued_bytes() == 0;
  // That goes for a refusal that the other side does not read, too.
  const bool silent =
      inbound.is_new() && io_.now_ns() - connection.opened_ns() > hello_ns_max(inbound);
  // Bounded, whatever the other side does (S43): what it does not take is not kept for it.
  const bool overfull =
      inbound.queued_bytes() > queued_bytes_max &&
      (connection.send_is_stuck() || inbound.queued_bytes() > 4 * queued_bytes_max);
  if (overfull) finish(inbound, Errc::kOverloaded, "too many answers wait to be read");
  // On a slow processor a few handshakes are a burst. With equal limits they would all begin again.
  if (silent && connection.tls() != nullptr) slow_tls_until_ns_ = io_.now_ns() + kHelloInBurstNsMax;
  if (answered || silent) connection.close();
}

void Connections::sweep() {
  const std::size_t queued_bytes_max = send_queue_bytes_max(options_.config);
  for (Inbound* const inbound : active_) close_if_due(*inbound, queued_bytes_max);
  // A pass of its own, because a connection that closes looks for others in the list.
  std::size_t kept = 0;
  for (Inbound* const inbound : active_) {
    const bool gone = inbound->connection->gone();
    const std::size_t bytes = gone ? 0 : inbound->connection->memory_bytes();
    client_requests_.connections_memory_bytes +=
        bytes - std::exchange(inbound->counted_bytes, bytes);
    if (gone) {
      inbounds_[inbound->ref.slot].reset();
      --count_;
      --options_.node->inbound_count;
    } else if (inbound->is_idle()) {
      inbound->active = false;
    } else {
      active_[kept++] = inbound;
    }
  }
  active_.resize(kept);
}

bool Connections::all_sent() const {
  return std::ranges::none_of(active_,
                              [](const Inbound* inbound) { return inbound->queued_bytes() > 0; });
}

void Connections::stop() {
  stopping_ = true;
  for (const auto& listener : listeners_) io_.cancel(listener->accepted);
}

void Connections::dismiss_clients() {
  SLUICE_CHECK(all_sent());
  for (const auto& inbound : inbounds_) {
    if (inbound && inbound->client() != nullptr) finish(*inbound, Errc::kShuttingDown, "");
  }
}

void Connections::close_all() {
  for (const auto& listener : listeners_) io_.cancel(listener->accepted);
  for (const auto& inbound : inbounds_) {
    if (inbound) inbound->connection->close();
  }
}

}  // namespace sluice::shard
