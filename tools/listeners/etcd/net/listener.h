// The ports for clients, and their connections. One thread uses it.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "engine/io/io.h"
#include "engine/listener/listener_host.h"
#include "engine/notice.h"
#include "tools/listeners/etcd/net/call.h"
#include "tools/listeners/etcd/net/connection.h"

namespace sluice::etcd::net {

struct ListenerOptions {
  std::uint32_t connections_max = 0;
  bool needs_certificate = false;
  std::function<void(const Notice&)> on_notice{};
};

class Listener {
 public:
  /// The references must outlive it. Before it is destroyed, call stop() and run the Io until
  /// nothing is pending.
  Listener(io::Io& io, ListenerHost& host, Service& service, Memory& memory,
           ListenerOptions options);
  ~Listener();

  /// Takes a listening socket.
  void add_port(io::Handle socket, bool needs_tls);
  /// Starts the operations that are due. Returns false if there were none.
  bool settle();
  /// Call it ten times a second.
  void tick();
  /// Takes no more connections, and asks the clients to leave.
  void drain();
  /// Closes all connections.
  void stop();
  [[nodiscard]] std::size_t connection_count() const { return connections_.size(); }

  // For connections.
  [[nodiscard]] io::Io& io() const { return io_; }
  [[nodiscard]] ListenerHost& host() const { return host_; }
  [[nodiscard]] Service& service() const { return service_; }
  [[nodiscard]] Memory& memory() const { return memory_; }
  [[nodiscard]] const ListenerOptions& options() const { return options_; }
  /// Returns an empty buffer, for use until the next call.
  [[nodiscard]] std::string& scratch() {
    scratch_.clear();
    return scratch_;
  }
  void touch(std::uint64_t id) { touched_.push_back(id); }
  void touch_at_tick(std::uint64_t id) { paused_.insert(id); }
  void note_refusal(std::string_view address, std::string_view why);

 private:
  struct Port {
    Listener& listener;
    io::Handle socket;
    bool needs_tls;
    bool is_paused = false;  // until the next tick
    io::Completion accept = io::Completion::bind<&Port::on_accept>(this);
    void on_accept(std::int32_t result) { listener.on_accept(*this, result); }
  };

  void on_accept(Port& port, std::int32_t result);
  [[nodiscard]] bool make_room();
  void close_ports();

  io::Io& io_;
  ListenerHost& host_;
  Service& service_;
  Memory& memory_;
  const ListenerOptions options_;
  std::list<Port> ports_;
  bool accepts_ = true;
  std::uint64_t last_id_ = 0, tick_count_ = 0;
  std::vector<std::uint64_t> touched_, advancing_;
  std::set<std::uint64_t> paused_;
  std::string scratch_;
  std::uint64_t note_again_ns_ = 0, unnoted_count_ = 0;
  std::uint32_t notes_left_ = 0;
  std::map<std::uint64_t, std::unique_ptr<Connection>> connections_;
};

}  // namespace sluice::etcd::net
