// Acquisitions, reopenings, releases and heartbeats (wire/README.md, "Tenures").
//
// The leader makes a change if its log allows that. Either way it answers as for the end of the
// log, and the client sees there whether it is the writer. So a request can be repeated, and a
// deposed leader tells nobody that it owns a log, or that it is fenced.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "engine/group/groups.h"
#include "engine/serving/append.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/leases.h"
#include "engine/serving/log_end.h"
#include "engine/serving/request_events.h"
#include "wire/tenure.h"

namespace sluice::serving {

class Tenures {
 public:
  struct Parts {
    io::Io& io;
    ClusterId cluster;
    const ClusterView& view;
    group::Groups& groups;
    Leases& leases;
    AppendRequests& appends;
    LogEndRequests& log_ends;
    RequestEvents& events;
  };
  explicit Tenures(const Parts& parts) : at_(parts) {}

  /// Precondition: the request has a `tenure`.
  net::Connection::Taken take(ClientSession& from, const wire::ClientEnd& asked);
  /// Looks again at the acquisitions that wait for this group.
  void review(GroupId group);
  /// Once per tick.
  void tick();

 private:
  using Taken = net::Connection::Taken;

  struct Request {
    ClientRef client;
    std::uint64_t id = 0;
    GroupId group;
    wire::TenureChange change{};
    TenureRecord wanted;  // its `last_token` is the one that the client has seen
    std::uint64_t token_min = 0;
    bool force = false;
    std::uint64_t give_up_ns = 0;
    std::uint64_t due_ns = 0;  // while it waits
  };
  /// What the leader has done about a request.
  struct Verdict {
    enum class Kind : std::uint8_t { kAnswer, kWaitsForRoom, kWaitsForLease };
    Kind kind = Kind::kAnswer;
    Errc refusal = Errc::kOk;
    std::uint32_t lease_left_ms = 0;
  };

  [[nodiscard]] static bool is_valid(const Request& request);
  [[nodiscard]] Verdict serve(ClientSession& from, const Request& request);
  [[nodiscard]] Verdict judge(ClientSession& from, group::Group& group, const Request& request);
  [[nodiscard]] Verdict acquire(ClientSession& from, group::Group& group, const Request& request);
  [[nodiscard]] Verdict reopen(ClientSession& from, group::Group& group, const Request& request);
  [[nodiscard]] Verdict release(ClientSession& from, group::Group& group, const Request& request);
  [[nodiscard]] Verdict begin_epoch(ClientSession& from, group::Group& group, Sequence opening,
                                    const std::optional<TenureRecord>& tenure);
  [[nodiscard]] static Verdict verdict_of(const group::Proposed& proposed);
  /// Returns true if it has its answer, or needs none.
  [[nodiscard]] bool try_again(Request& request);
  void set_due(Request& request, std::uint32_t lease_left_ms);
  void withdraw(GroupId group, Sequence opening);
  void answer(const Request& request);

  Parts at_;
  std::multimap<GroupId, Request> waiting_;   // acquisitions, each group's in their order
  std::uint64_t due_ns_ = ~std::uint64_t{0};  // none of them is due earlier
};

}  // namespace sluice::serving
