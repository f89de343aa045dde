// The first frame of a connection that others dialled: whose it is, and whether it is served.
//
// HelloRules judges what the hello says. A node must also have the data directory that this shard
// remembers for it (PeerDirectories).
#pragma once

#include <optional>
#include <span>
#include <string>

#include "engine/group/groups.h"
#include "engine/replication/peer_directories.h"
#include "engine/shard/cluster/admission.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"
#include "engine/shard/inbound/connections.h"
#include "engine/shard/inbound/hello_rules.h"
#include "wire/frame.h"

namespace sluice::shard {

class Hellos {
 public:
  /// All outlive this. on_forgotten: this node must stop, and why.
  Hellos(const ShardOptions& options, const Members& members, Admission& admission,
         group::Groups& groups, replication::PeerDirectories& directories, Reporter& reporter,
         Gate* gate, std::function<void(const std::string&)> on_forgotten)
      : options_(options),
        members_(members),
        admission_(admission),
        groups_(groups),
        directories_(directories),
        reporter_(reporter),
        gate_(gate),
        on_forgotten_(std::move(on_forgotten)),
        rules_(options.config, options.identity, members.catalogue(), options.node->active_features,
               options.shard) {}

  /// The first frame of `from`. Creates its session.
  [[nodiscard]] net::Connection::Taken on_frame(Connections& all, Inbound& from,
                                                const FrameView& frame);

  /// The members changed: nodes and clients that are connected hear of it.
  void tell_members(Connections& all);
  /// Once per tick. When the identity of the cluster becomes known, clients hear of it, and the
  /// connections end that expect another one.
  void tell_identity(Connections& all);
  /// Tells the nodes that are connected when the certificate of this one ends, unless they know it.
  static void tell_certificate(Connections& all, std::uint64_t end_s);
  /// The claim of this node has changed: the nodes that are connected hear of it.
  void tell_claim(Connections& all);
  /// Sends a client another HelloReply, if its version allows that. Call it through Connections,
  /// which makes an idle client active.
  void repeat_welcome(Inbound& client);

  /// nullptr: this node lets everybody in.
  [[nodiscard]] Gate* gate() const { return gate_; }
  [[nodiscard]] bool takes_part() const { return members_.is_admitted(); }
  /// For monitoring. The connections of operators count only after a client was turned away:
  /// otherwise `health` would report the last slot, which it holds itself, as missing.
  [[nodiscard]] bool has_slot(const Connections& all) const;
  /// The number of connections that this shard dials. They count in Config::connections_max.
  [[nodiscard]] std::size_t link_count() const { return members_.links().all().size(); }

 private:
  using Taken = net::Connection::Taken;

  Taken take_peer(Connections& all, Inbound& from, const wire::Hello& hello);
  Taken welcome(Inbound& from);
  [[nodiscard]] std::optional<Taken> turn_away_other_cluster(Inbound& from,
                                                             const wire::Hello& hello);
  Taken refuse(Inbound& from, const HelloVerdict& verdict, std::vector<std::uint8_t> released = {});
  [[nodiscard]] AddressMap told_addresses() const;
  void tell_members(Inbound& peer);
  void tell_claim(Inbound& peer);

  const ShardOptions& options_;
  const Members& members_;
  Admission& admission_;
  group::Groups& groups_;
  replication::PeerDirectories& directories_;
  Reporter& reporter_;
  Gate* gate_;
  std::function<void(const std::string&)> on_forgotten_;
  HelloRules rules_;
  std::uint64_t identity_told_ = 0;
  bool has_turned_away_ = false;  // a client, and no later one found a free slot
};

}  // namespace sluice::shard
