// Runs access::Register on shard 0 of a node with certificates: writes its file, exchanges copies
// with the other nodes, gives the users to all shards, and makes the changes that admins ask for.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "engine/access/register.h"
#include "engine/access/rights.h"
#include "engine/group/groups.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/file_replacer.h"

namespace sluice::shard {

class AccessKeeper {
 public:
  /// All outlive this.
  AccessKeeper(io::Io& io, const ShardOptions& options, const Members& members,
               group::Groups& groups);

  /// Does all that is due. Once per tick.
  void advance();
  /// Precondition: the peer has shown a node's certificate.
  void hear(NodeId peer, const access::Copy& copy);

  struct Answer {
    /// kOverloaded: not yet, call again. kTimeout: the same, but the change may be made already.
    Errc code = Errc::kOk;
    std::string message{};
    NodeId leader{};
    /// False: the client asks again. A request that waited here could begin after its client gave
    /// up.
    bool may_wait = true;
  };
  /// Takes the next step of a change, or only makes sure that state() is the newest. The token of a
  /// change shows how far it has come, so nothing is kept for its client, and any leader can go on.
  [[nodiscard]] Answer step(const std::optional<access::Change>& change, const access::Proof& by);
  [[nodiscard]] const access::State& state() const { return users_.held().current; }

  /// Nothing more is written. Run the Io until gone().
  void stop() { stopping_ = true; }
  [[nodiscard]] bool gone() const { return !file_.busy(); }

 private:
  struct Told {
    std::uint64_t opened_ns = 0;  // of the connection
    bool with_users = false;
  };

  void publish();
  void on_written(std::int32_t result);
  void tell_peers();

  // access_changes.cc
  [[nodiscard]] group::Group* ready_group();
  [[nodiscard]] Answer offer(group::Group& group, access::State next, std::uint64_t token);
  [[nodiscard]] Answer propose(group::Group& group, const AccessMark& mark);
  [[nodiscard]] Answer wait_for_nodes(bool for_all) const;
  [[nodiscard]] std::string why_not_all_use_tls();
  [[nodiscard]] std::optional<Answer> refusal_of(AccessMode mode) const;

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  access::Register users_;
  std::optional<std::pair<AccessMark, bool>> published_;
  std::uint64_t doubts_until_ns_ = 0;  // after the start; 0: the first advance() sets it
  std::map<NodeId, Told> told_;
  std::map<NodeId, AccessMode> loosest_modes_;  // as each peer has said last

  AccessMark offered_;  // by this process, last
  std::uint64_t offered_token_ = 0;
  std::uint64_t offer_wanted_ns_ = 0;  // when its client asked last

  access::Copy writing_;
  std::uint64_t next_write_ns_ = 0;  // after a failure
  bool stopping_ = false;
  storage::FileReplacer file_;
};

}  // namespace sluice::shard
