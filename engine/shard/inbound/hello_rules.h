// Who may talk to this shard: the rules by which the hello of a new connection is judged.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/config.h"
#include "engine/group/batch_limit.h"
#include "engine/net/send_queue.h"
#include "engine/replication/peer_dialer.h"
#include "engine/shard/common/address_book.h"
#include "engine/storage/identity.h"
#include "wire/ids.h"
#include "wire/messages_generated.h"
#include "wire/result.h"

namespace sluice::shard {

struct HelloVerdict {
  Errc code = Errc::kOk;
  std::string why{};         // for people; empty with kOk
  bool was_removed = false;  // a node of this cluster that is no member any more
  bool is_news = false;      // the peer only has to hear the number of shards, or is a Scout
  bool is_lost = false;      // `sluice recover --lost` has named the peer
};

class HelloRules {
 public:
  /// All four outlive the rules. `members` and the `active` features may change.
  HelloRules(const Config& config, const storage::DirectoryIdentity& identity,
             const std::shared_ptr<const catalogue::Catalogue>& members,
             const std::atomic<Features>& active, ShardId shard)
      : config_(config), identity_(identity), members_(members), active_(active), shard_(shard) {}

  /// Connections that clients of operators (Hello.from_operator) find beyond the clients' bound.
  static constexpr std::size_t kOperatorPlaces = 4;

  /// The connections of the shard, without the new one.
  struct Load {
    std::size_t clients = 0;
    std::size_t extra_links = 0;  // Links::extra_count()
  };

  /// `load` counts only on the shard that the hello asks for. `takes_part`: the peer is a member of
  /// a group of this shard. Whether a peer has the directory that is remembered is judged
  /// afterwards (PeerDirectories). `is_trusted`: a client may take the places of operators.
  [[nodiscard]] HelloVerdict judge(const wire::Hello& hello, Load load, bool takes_part = false,
                                   bool is_trusted = true) const;

  /// True if a hello that was accepted named the cluster. Only such a client may change a log.
  [[nodiscard]] static bool names_cluster(const wire::Hello& hello) {
    return hello.cluster() != 0 ||
           (hello.cluster_name() != nullptr && hello.cluster_name()->size() > 0);
  }

  /// The shard that serves the connection. A client may still go by the number of shards that this
  /// node had before its start, and hears the new one only in a welcome.
  [[nodiscard]] static ShardId shard_for(const wire::Hello& hello, std::uint32_t shards) {
    return ShardId(hello.shard() % shards);
  }
  /// Where the hello of a peer comes from.
  [[nodiscard]] static replication::Lane lane_of(const wire::Hello& hello) {
    return {ShardId(hello.from_shard()), hello.shards()};
  }

  struct Reply {
    ShardId shard{};       // that the hello asked for
    bool to_peer = false;  // whose hello was accepted
    Features active_features = 0;
    replication::FoundingWord founding{};      // for a peer
    std::vector<std::uint8_t> released{};      // for a removed node: see wire::HelloReply
    const group::BatchLimit* limit = nullptr;  // nullptr: only this node's own limit is named
    replication::Testimony testimony{};
    bool is_restored = false;
    std::vector<wire::Acknowledged> acknowledged{};  // for a peer
    bool has_left = false;  // this node is no member, even if its catalogue is too old to say so
    AddressMap moved{};     // in the place of the listed addresses
  };
  /// Stages the HelloReply: what this node is, and the verdict. Only a peer whose hello was taken
  /// hears the id of the data directory: whoever knows it could pose as this node.
  void reply(net::SendQueue& out, const HelloVerdict& verdict, Reply options) const;

  /// True if a client that is no operator would get a connection slot.
  [[nodiscard]] bool has_slot(Load load) const { return judge_load(load, false).code == Errc::kOk; }

 private:
  [[nodiscard]] HelloVerdict judge_peer(const wire::Hello& hello, bool takes_part) const;
  [[nodiscard]] HelloVerdict judge_load(Load load, bool from_operator) const;
  [[nodiscard]] std::string name() const;

  const Config& config_;
  const storage::DirectoryIdentity& identity_;
  const std::shared_ptr<const catalogue::Catalogue>& members_;
  const std::atomic<Features>& active_;
  ShardId shard_;
};

}  // namespace sluice::shard
