// Subscriptions: a client hears which logs have changed, and reads their entries by itself
// (README.md, "Subscriptions"). Nothing here wakes a group.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/group/groups.h"
#include "engine/io/io.h"
#include "engine/serving/client_session.h"
#include "engine/serving/cluster_view.h"
#include "engine/serving/owner_watch.h"
#include "engine/serving/request_events.h"
#include "engine/serving/subscription.h"
#include "engine/storage/group_commit.h"
#include "wire/follow.h"
#include "wire/standby.h"

namespace sluice::serving {

class Subscriptions {
 public:
  /// All outlive this object.
  Subscriptions(io::Io& io, std::uint32_t shards, group::Groups& groups,
                storage::GroupCommit& commit, const ClusterView& cluster, Leases& leases,
                RequestEvents& events)
      : io_(io),
        shards_(shards),
        groups_(groups),
        commit_(commit),
        cluster_(cluster),
        events_(events),
        owners_(leases) {}

  net::Connection::Taken on_frame(ClientSession& from, const FrameView& frame);
  /// The group's commit index has changed, or the group leaves.
  void on_changed(group::Group& group) {
    if (!all_.empty()) note(group);
  }
  /// Users may have gained or lost the right to read logs.
  void on_rights_changed();
  void on_closing(const ClientSession& client);
  void tick();
  void stop();
  [[nodiscard]] bool gone() const { return !turn_.pending(); }

  struct TrimLimit {
    Index first;
    bool is_asking = false;  // a standby that is behind will tell when it has come further
  };
  /// Returns how far the standbys let the leader go with a trim to `first`.
  [[nodiscard]] TrimLimit limit_trim(const group::Group& group, Index first);

 private:
  /// The slot and the generation of its connection, and the client's number for it.
  using Key = std::tuple<std::uint32_t, std::uint64_t, std::uint64_t>;
  using All = std::map<Key, Subscription>;
  struct Awaited {
    Subscription* by = nullptr;
    Index next;
  };

  [[nodiscard]] Errc begin(const ClientSession& from, const wire::ClientFollow& request);
  [[nodiscard]] Errc take_positions(Subscription& of, const wire::ClientFollow& request);
  All::iterator end(All::iterator subscription, Errc code);

  /// Calls visit(subscription) for those whose prefix the group's name has.
  template <class Visit>
  void for_each_over(const group::Group& group, Visit&& visit);
  [[nodiscard]] bool shows(const Subscription& to, const group::Group* group) const;
  [[nodiscard]] bool is_over(const group::Group* group, GroupId id, Index next) const;
  void note(group::Group& group);
  void add_due(Subscription& to, GroupId id, bool is_urgent);
  void hurry(Subscription& subscription);
  void begin_review(Subscription& subscription);
  void review_some();

  void set_turn();
  void on_turn(std::int32_t);
  [[nodiscard]] static bool has_news(const Subscription& subscription);
  [[nodiscard]] std::optional<LogRow> next_row(Subscription& to);
  void answer_poll(Subscription& to, bool even_empty);
  void reply(ClientSession& to, std::uint64_t request_id, Errc code, bool listed = false);

  [[nodiscard]] TrimLimit limit_of(const Standby& standby, const group::Group& group, Index first);

  io::Io& io_;
  const std::uint32_t shards_;
  group::Groups& groups_;
  storage::GroupCommit& commit_;
  const ClusterView& cluster_;
  RequestEvents& events_;
  OwnerWatch owners_;

  All all_;
  std::uint64_t serials_ = 0;
  std::multimap<std::string, Subscription*, std::less<>> by_prefix_;
  std::map<std::pair<GroupId, std::uint64_t>, Awaited> awaited_;  // with Subscription::serial
  std::vector<Subscription*> urgent_;                             // they get the next turn
  Subscription::Lap cursor_;
  std::vector<Subscription*> reviewed_;  // those with a review_end

  bool stopping_ = false;
  std::uint64_t next_turn_ns_ = 0, next_round_ns_ = 0;
  io::Completion turn_{io::Completion::bind<&Subscriptions::on_turn>(this)};
  std::vector<wire::FollowRow> rows_;  // of the next reply
  std::string texts_;                  // likewise
  flatbuffers::FlatBufferBuilder envelope_;
};

}  // namespace sluice::serving
