// Applies the users and their rights to the connections of one shard. A node without certificates
// and without an audit log has no gate.
//
//   TLS -> login, if by password -> hello -> each request: limits, then rights, then its handler
//
// Until its hello is accepted, a connection has the few seconds and bytes of a newcomer
// (connections.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "engine/access/guest.h"
#include "engine/access/waiting_trims.h"
#include "engine/shard/common/rota.h"
#include "engine/shard/inbound/access_keeper.h"
#include "engine/shard/inbound/connections.h"
#include "engine/shard/inbound/hello_rules.h"

namespace sluice::shard {

class Gate final : private access::LogNames {
 public:
  using Taken = net::Connection::Taken;

  /// nullptr: this node needs none. All outlive it.
  [[nodiscard]] static std::unique_ptr<Gate> make(io::Io& io, const ShardOptions& options,
                                                  const Members& members, group::Groups& groups,
                                                  serving::ClientRequests& requests);

  // Before the hello is accepted (gate_login.cc).
  /// `login` is from Guest::export_login() on shard 0, or empty.
  void on_accepted(Inbound& from, io::Handle socket, const std::string& login);
  /// The first bytes are no frame. True if they begin TLS.
  [[nodiscard]] bool begins_tls(Inbound& from);
  [[nodiscard]] Taken on_login(Connections& all, Inbound& from, const FrameView& frame);
  /// False: the hello is refused, and has its answer.
  [[nodiscard]] bool admits(Connections& all, Inbound& from, const wire::Hello& hello);
  void on_welcome(Inbound& from);
  void on_closing(Inbound& from);
  /// The newcomer that makes way for another one. nullptr: none can.
  [[nodiscard]] static Inbound* least_promising(const Connections& all);

  [[nodiscard]] Taken on_request(Connections& all, Inbound& from, const FrameView& frame);
  /// A node sent FrameKind::kAccessCopy.
  [[nodiscard]] Taken on_copy(Inbound& from, const FrameView& frame);
  void tick(Connections& all);

  /// Run the Io until gone().
  void stop() {
    if (keeper_) keeper_->stop();
  }
  [[nodiscard]] bool gone() const { return !keeper_ || keeper_->gone(); }

 private:
  using Key = std::pair<std::uint32_t, std::uint64_t>;  // slot and generation of a connection
  using Trims = access::WaitingTrims<Key>;

  Gate(io::Io& io, const ShardOptions& options, const Members& members, group::Groups& groups,
       serving::ClientRequests& requests)
      : io_(io),
        options_(options),
        node_(*options.access.node),
        members_(members),
        groups_(groups),
        requests_(requests) {}

  [[nodiscard]] Known of(GroupId id) const override;
  void follow_policy(Connections& all);
  [[nodiscard]] HelloVerdict judge(const Connections& all, Inbound& from, const wire::Hello& hello);
  [[nodiscard]] Taken serve(Connections& all, Inbound& from, const FrameView& frame,
                            const access::Request& request, bool is_new);
  [[nodiscard]] Trims::Served serve_waiting(Connections& all, Key key, Trims::Trim& trim);
  static void show_life(Connections& all, Inbound& to);
  [[nodiscard]] Taken refuse(Connections& all, Inbound& from, FrameKind kind, std::uint64_t id,
                             Errc code);
  [[nodiscard]] Taken on_access(Inbound& from, const FrameView& frame);

  io::Io& io_;
  const ShardOptions& options_;
  access::NodeAccess& node_;
  const Members& members_;
  group::Groups& groups_;
  serving::ClientRequests& requests_;
  std::optional<AccessKeeper> keeper_;
  std::shared_ptr<const access::Policy> policy_;
  std::uint64_t generation_ = 0;  // of it
  Trims waiting_trims_;
  bool serves_trims_ = false;  // in this tick
  Rota guests_rota_{1'000'000'000};
};

}  // namespace sluice::shard
