// The members of the cluster: a client asks who they are, or changes them. The leader of group 0
// makes the changes: each is an entry of that log, and is answered when it is committed.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/groups.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/owners.h"
#include "engine/serving/place.h"
#include "engine/serving/request_events.h"
#include "engine/serving/waiting.h"
#include "engine/serving/weakening.h"
#include "wire/frame.h"

namespace sluice::serving {

class MemberRequests {
 public:
  struct Options {
    std::uint32_t shards = 0;
    std::uint32_t groups = 0;
  };
  MemberRequests(io::Io& io, Options options, group::Groups& groups, const ClusterView& cluster,
                 Owners& owners, RequestEvents& events)
      : io_(io),
        options_(options),
        groups_(groups),
        cluster_(cluster),
        owners_(owners),
        events_(events) {}

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);
  void refuse(ClientSession& to, std::uint64_t request_id, Errc code) {
    send(to, request_id, {.code = code});
  }
  /// A change that no client has asked for, on shard 0. False: this node cannot make it now.
  [[nodiscard]] bool propose(catalogue::Change change);
  void tick();
  /// The read index of group 0 is known, or its commit index rose.
  void on_read_index(const group::Group& group);
  /// The group's commit index rose.
  void on_committed(const group::Group& group);
  /// The entries from `from` on left the group's log.
  void on_truncated(const group::Group& group, Index from);

 private:
  struct Answer {
    Errc code = Errc::kOk;
    std::string message{};
    NodeId leader{};
    NodeId node{};  // that the change was about
    std::optional<catalogue::Creation> created{};
    std::optional<GroupNames> names{};  // from the directory
    bool has_more_names = false;
  };
  struct Waiter {
    ClientRef client;
    std::uint64_t request_id = 0;
    Index index;    // of the entry
    Answer answer;  // for the time when the entry is committed
  };

  /// An answer about a name that changes nothing. It waits until a majority has confirmed the
  /// leader, because a deposed one could name a group that has lost the name.
  struct Lookup {
    ClientRef client;
    std::uint64_t request_id = 0;
    Answer answer;
    Term term;
    ReadIndexWait wait;
  };

  /// A request that the keeper of the names has.
  struct NameWaiter {
    ClientRef client;
    std::uint64_t request_id = 0;
    std::uint64_t give_up_ns = 0;
    bool creates = false;
  };

  [[nodiscard]] bool expects_names(ClientSession& from, const group::Group* group);
  net::Connection::Taken take_names(ClientSession& from, group::Group& group,
                                    const wire::ClientMembers& request);
  void on_name_answer(std::uint64_t ticket, names::Answer answer);
  net::Connection::Taken look_up(ClientSession& from, std::uint64_t request_id, group::Group& group,
                                 const Answer& answer);
  net::Connection::Taken change(ClientSession& from, std::uint64_t request_id, group::Group& group,
                                catalogue::Change change);
  [[nodiscard]] std::shared_ptr<const catalogue::Catalogue> newest_catalogue(group::Group& group);
  [[nodiscard]] std::string taken_by(const catalogue::Catalogue& now,
                                     const catalogue::Change& join) const;
  [[nodiscard]] std::string unreachable(const catalogue::Catalogue& now,
                                        const catalogue::Catalogue& next) const;
  [[nodiscard]] Weakening::Facts weakening_facts(const group::Group& group) const;
  void add_facts(catalogue::Change& change) const;
  [[nodiscard]] bool waits_for_deletions(ClientSession& from) const;
  /// Answers a change, and gives its outcome to the audit log.
  void reply(ClientSession& to, std::uint64_t request_id, const Answer& answer);
  void send(ClientSession& to, std::uint64_t request_id, const Answer& answer);

  io::Io& io_;
  Options options_;
  group::Groups& groups_;
  const ClusterView& cluster_;
  Owners& owners_;
  RequestEvents& events_;
  std::vector<Waiter> waiters_;
  std::vector<Lookup> lookups_;
  std::map<std::uint64_t, NameWaiter> name_waiters_;  // by rising ticket
  std::uint64_t next_ticket_ = 0;
  Weakening weakening_;
  PlaceRequests places_{io_, groups_, cluster_, events_};
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::serving
