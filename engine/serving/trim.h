// Trims: a client gives up the prefix of a log, on every node, or says how much of it stays.
//
// A trim that ends inside a folded run is proposed when the run is read from disk. It waits here
// and not in its socket: thousands of them would hold up the client's appends, with one read each.
// A trim waits here for the positions of standbys, too, and for the archive if it ends in the
// log's history.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstdint>
#include <optional>

#include "engine/group/groups.h"
#include "engine/group/owner_rules.h"
#include "engine/io/io.h"
#include "engine/serving/client_session.h"
#include "engine/serving/request_events.h"
#include "engine/serving/subscriptions.h"
#include "engine/serving/waiting.h"
#include "wire/frame.h"
#include "wire/ring.h"

namespace sluice::serving {

class TrimRequests {
 public:
  TrimRequests(io::Io& io, group::Groups& groups, WaitingClients& waiting,
               Subscriptions& subscriptions, RequestEvents& events)
      : io_(io),
        groups_(groups),
        waiting_(waiting),
        subscriptions_(subscriptions),
        events_(events) {}

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);
  /// The group's commit index rose, and the trims that are committed were applied.
  void on_committed(group::Group& group);
  /// The entries from `from` on left the group's log.
  void on_truncated(group::Group& group, Index from);
  /// Once per tick: tries postponed trims again.
  void tick();

 private:
  struct Request {
    ClientRef client;
    std::uint64_t id = 0;
    GroupId group;
    Index first;
    std::optional<Retention> retention;
    group::Sender sender;
    Sequence writer;  // see group::is_fenced_out()
    bool insists = false;
    std::uint64_t came_ns = 0;
    bool is_local = false;                // `retention` has the limits of the disks
    std::optional<HistoryStart> start{};  // as the archive has found it
  };

  [[nodiscard]] bool owner_allows(const group::Group& group, const Request& request) const;
  net::Connection::Taken take(ClientSession& from, const Request& request);
  net::Connection::Taken trim(ClientSession& from, const Request& request, group::Group& group);
  void ask_archive(const Request& request, const group::Group& group, Index first);
  net::Connection::Taken set_local_limits(ClientSession& from, const Request& request,
                                          group::Group& group);
  net::Connection::Taken on_proposed(ClientSession& from, std::uint64_t request_id,
                                     group::Group& group, const group::Proposed& proposed);
  void reply(ClientSession& to, std::uint64_t request_id, Errc code, Index first_index = Index{},
             NodeId leader = kNoNode);

  io::Io& io_;
  group::Groups& groups_;
  WaitingClients& waiting_;
  Subscriptions& subscriptions_;
  RequestEvents& events_;
  Ring<Request> postponed_;
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::serving
