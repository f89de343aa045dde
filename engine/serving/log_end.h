// The end of a log, for a writer that goes on where another one stopped, or where it stopped
// itself.
//
// The answer includes every entry that was acknowledged before the question came. A leader that was
// replaced may not know it yet. So it first asks a majority whether it still leads (Raft's read
// index).
//
// The answer also settles what became of entries that nobody got an answer for. The leader answers
// when everything that its log held when the question came is committed. Entries that only other
// nodes hold, from earlier terms, can never commit after that: an entry of the leader's own term is
// committed (Raft §5.4.1).
//
// A follower cannot answer, because its leader may have newer entries that commit a moment later.
// It can tell a commit index that includes all acknowledged entries (at_any_node).
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/leases.h"
#include "engine/serving/log_end_question.h"
#include "engine/serving/request_events.h"
#include "engine/serving/waiting.h"
#include "wire/frame.h"

namespace sluice::serving {

class LogEndRequests {
 public:
  LogEndRequests(io::Io& io, group::Groups& groups, const ClusterView& cluster,
                 WaitingClients& waiting, RequestEvents& events,
                 std::shared_ptr<Leases> leases = std::make_shared<Leases>())
      : io_(io),
        groups_(groups),
        cluster_(cluster),
        waiting_(waiting),
        events_(events),
        leases_(std::move(leases)) {}

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);
  /// The question gets one answer, perhaps from within this call.
  void ask(const ClientRef& from, std::uint64_t request_id, const LogEndQuestion& question);
  /// The answer has only the code.
  void answer_at_once(const ClientRef& to, std::uint64_t request_id, Errc code) {
    reply({.client = to, .request_id = request_id}, {.code = code});
  }

  /// The read index that the group's questions wait for is known, or the commit index rose.
  void on_read_index(group::Group& group);
  /// A follower of a group with Group::awaits_copies may have acknowledged entries.
  void on_copies(group::Group& group);
  /// This node led the group and does so no more, or its entries were replaced.
  void on_stepped_down(group::Group& group);
  /// The group was deleted, and leaves.
  void on_forgotten(group::Group& group);
  /// Once per tick: answers the questions whose time is over.
  void tick();

 private:
  void ask_elected(group::Group& group);
  void answer(group::Group& group, const EndWaiter& waiter);
  void reply(const EndWaiter& to, const LogEnd& end);

  io::Io& io_;
  group::Groups& groups_;
  const ClusterView& cluster_;
  WaitingClients& waiting_;
  RequestEvents& events_;
  std::shared_ptr<Leases> leases_;
  GroupsWith<&Waiting::ends, &Waiting::ends_listed> asked_{groups_, waiting_};
  std::uint64_t due_ns_ = ~std::uint64_t{0};  // no question gives up earlier
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::serving
