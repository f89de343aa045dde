#include "tools/listeners/etcd/net/listener.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

namespace sluice::etcd::net {
namespace {

constexpr std::uint64_t kTicksPerSweep = 3;
constexpr std::uint64_t kNotePeriodNs = 10'000 * kMsNs;
constexpr std::uint32_t kNotesPerPeriod = 10;

}  // namespace

Listener::Listener(io::Io& io, ListenerHost& host, Service& service, Memory& memory,
                   ListenerOptions options)
    : io_(io), host_(host), service_(service), memory_(memory), options_(std::move(options)) {}

Listener::~Listener() {
  for (const Port& port : ports_) io_.close(port.socket);
}

void Listener::add_port(io::Handle socket, bool needs_tls) {
  ports_.emplace_back(*this, socket, needs_tls);
}

bool Listener::settle() {
  ports_.remove_if([this](Port& port) {
    if (port.accept.pending()) return false;
    if (!accepts_) io_.close(port.socket);
    if (accepts_ && !port.is_paused) io_.accept(port.accept, port.socket);
    return !accepts_;
  });
  if (touched_.empty()) return false;
  advancing_.swap(touched_);
  for (const std::uint64_t id : advancing_) {
    const auto found = connections_.find(id);
    if (found == connections_.end()) continue;
    found->second->advance();
    if (found->second->has_ended()) connections_.erase(found);
  }
  advancing_.clear();
  return true;
}

void Listener::tick() {
  for (Port& port : ports_) port.is_paused = false;
  touched_.insert(touched_.end(), paused_.begin(), paused_.end());
  paused_.clear();
  if (++tick_count_ % kTicksPerSweep != 0) return;
  for (const auto& [id, connection] : connections_) connection->sweep();
}

void Listener::close_ports() {
  accepts_ = false;
  for (Port& port : ports_) io_.cancel(port.accept);
}

void Listener::drain() {
  close_ports();
  for (const auto& [id, connection] : connections_) connection->drain();
}

void Listener::stop() {
  close_ports();
  for (const auto& [id, connection] : connections_) connection->close();
}

void Listener::on_accept(Port& port, std::int32_t result) {
  if (result == -ECANCELED || result == -ECONNABORTED) return;
  if (result < 0) {
    port.is_paused = true;
    return note_refusal("a client",
                        "it cannot be accepted: " + std::generic_category().message(-result));
  }
  const io::Handle socket{result};
  if (!accepts_) return io_.close(socket);
  if (connections_.size() >= options_.connections_max && !make_room()) {
    note_refusal(io_.peer_address(socket),
                 fmt::format("there are {} connections: raise --client-connections-max",
                             connections_.size()));
    return io_.close(socket);
  }
  ++last_id_;
  connections_.emplace(last_id_,
                       std::make_unique<Connection>(*this, last_id_, socket, port.needs_tls));
  touch(last_id_);
}

/// Clients without a request must not keep users out.
bool Listener::make_room() {
  const auto oldest = std::ranges::find_if(
      connections_, [](const auto& entry) { return entry.second->is_stranger(); });
  if (oldest == connections_.end()) return false;
  oldest->second->close(
      "it made no call, and a new client needs its slot: raise --client-connections-max");
  return true;
}

void Listener::note_refusal(std::string_view address, std::string_view why) {
  if (io_.now_ns() >= note_again_ns_) {
    note_again_ns_ = io_.now_ns() + kNotePeriodNs;
    notes_left_ = kNotesPerPeriod;
  }
  if (notes_left_ == 0) {
    ++unnoted_count_;
    return;
  }
  --notes_left_;
  std::string text = fmt::format("refuses etcd's client at {}: {}", address, why);
  if (unnoted_count_ > 0)
    text += fmt::format(" ({} more were not logged)", std::exchange(unnoted_count_, 0));
  if (options_.on_notice) options_.on_notice({Notice::Level::kWarning, "etcd_refused", text});
}

}  // namespace sluice::etcd::net
