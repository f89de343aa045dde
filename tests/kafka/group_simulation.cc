// Runs the Coordinator and the State with simulated consumers, nodes and time. A seed is the whole
// test case. tests/planted/run proves that it finds mistakes.
//
//   kafka_group_simulation FIRST LAST
//
// Faults: leaders change; a node is cut off from the others, but not from its clients; nodes are
// killed; commands and answers are late or lost; consumers pause, crash, leave, and start twice.
//
// Rules:
// 1. After a new owner of a partition has fetched its offset, no earlier owner changes it. Neither
//    does one after an operator has moved it.
// 2. An acknowledged commit is in the state, and no later fetch returns an older offset.
// 3. Each request is answered once.
// 4. A static member is fenced only by another process.
// 5. After the faults, each partition has one owner. After the consumers, the group has no members.
// 6. Without faults, a change of coordinator causes no rebalance.
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/kafka/consumer_bytes.h"
#include "tests/kafka/group_world.h"
#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/groups/coordinator.h"

namespace sluice::kafka::test {
namespace {

struct Setup {
  bool cooperates = false;
  bool starts_twice = false;
  std::int32_t session_ms = 0;  // a member may outlast a rebalance that it misses
};

/// One process. It has one request at a time, and reacts to errors as Kafka's clients do.
class Consumer {
 public:
  Consumer(World& world, std::deque<Node>& nodes, Setup setup, int process,
           std::optional<std::string> instance)
      : instance_id(std::move(instance)),
        world_(world),
        nodes_(nodes),
        setup_(setup),
        process_(process),
        node_(world.leader) {
    join();
  }

  void crash() { alive = false, ++attempt_; }
  void leave() {
    crash();
    if (instance_id || !nodes_[node_].coordinator) return;
    nodes_[node_].coordinator->leave({"g", member_id_}, kAnybody, [](const auto&) {});
  }

  const std::optional<std::string> instance_id;
  bool alive = true;
  Partitions owned;

 private:
  /// Sends a request. `serve` runs in the node. Without an answer, `again` runs.
  template <class Response>
  void ask(std::function<void(Node&, Answer<Response>)> serve, std::function<void(Response)> take,
           std::function<void()> again, bool outlives_connection = false) {
    const int attempt = ++attempt_;
    const auto give_up = [=, this] {
      if (attempt != attempt_) return;
      node_ = world_.leader;
      again();
    };
    world_.after(kRebalanceMs + 1000, give_up);
    world_.after(world_.delay(), [=, this, &node = nodes_[node_]] {
      if (attempt != attempt_ && !outlives_connection) return;
      if (!node.coordinator) return world_.after(100, give_up);
      ++world_.unanswered;
      serve(node, [=, this, &node, life = node.life,
                   answered = std::make_shared<bool>()](const Response& response) {
        require(!std::exchange(*answered, true), "3: a request was answered twice");
        --world_.unanswered;
        if (life != node.life || world_.fault(60)) return world_.after(100, give_up);
        world_.after(world_.delay(), [=, this] {
          if (attempt == attempt_) ++attempt_, take(response);
        });
      });
    });
  }

  void later(std::int64_t ms, std::function<void()> next) {
    world_.after(ms, [=, this, attempt = attempt_] {
      if (attempt == attempt_) next();
    });
  }

  void on_error(ErrorCode error, std::function<void()> again) {
    if (error == ErrorCode::kFencedInstanceId) {
      require(setup_.starts_twice, "4: the only process of a static member was fenced");
      return crash();
    }
    if (error == ErrorCode::kNotCoordinator || error == ErrorCode::kCoordinatorNotAvailable) {
      node_ = world_.leader;
      return later(100, again);
    }
    if (error == ErrorCode::kRebalanceInProgress) return commit(owned, [this] { join(); }, true);
    require(error == ErrorCode::kUnknownMemberId || error == ErrorCode::kIllegalGeneration,
            "a consumer got an error that it cannot handle");
    if (error == ErrorCode::kUnknownMemberId) member_id_.clear();
    owned.clear();
    later(50, [this] { join(); });
  }

  void join() {
    if (!setup_.cooperates) owned.clear();
    is_synced_ = false;
    claimed_ = owned;
    const JoinGroupRequest request{"g",
                                   setup_.session_ms,
                                   kRebalanceMs,
                                   member_id_,
                                   instance_id,
                                   "consumer",
                                   {{"p", test::subscription("t", owned, synced_generation_)}}};
    ask<JoinGroupResponse>(
        [=, this](Node& node, auto answer) {
          node.read([=, this, &node, attempt = attempt_] {
            if (!node.coordinator || attempt != attempt_)
              return answer(refusal(request, ErrorCode::kNotCoordinator));
            node.coordinator->join(request, {"client", "host", true}, kAnybody, answer);
          });
        },
        [this](const JoinGroupResponse& response) {
          if (response.error_code == ErrorCode::kMemberIdRequired) {
            member_id_ = response.member_id;
            return join();
          }
          if (response.error_code != ErrorCode::kNone)
            return on_error(response.error_code, [this] { join(); });
          member_id_ = response.member_id;
          generation_ = response.generation_id;
          if (generation_ > synced_generation_ + 1) owned.clear();  // it has missed an assignment
          sync(response);
        },
        [this] { join(); });
  }

  /// A partition that another member still has goes to nobody, until that one has joined again.
  std::vector<SyncGroupRequest::Assignment> assign(const JoinGroupResponse& group) const {
    std::map<std::int32_t, std::pair<std::int32_t, std::size_t>> claims;  // generation, member
    for (std::size_t i = 0; i < group.members.size(); ++i) {
      const std::string& metadata = group.members[i].metadata;
      for (const auto& [topic, partition] : owned_partitions(metadata))
        claims[partition] = std::max(claims[partition], {test::generation_in(metadata), i});
    }
    std::vector<Partitions> shares(group.members.size());
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
      const std::size_t member = static_cast<std::size_t>(partition) % shares.size();
      if (!claims.contains(partition) || claims.at(partition).second == member)
        shares[member].insert(partition);
    }
    std::vector<SyncGroupRequest::Assignment> assignments;
    for (std::size_t i = 0; i < shares.size(); ++i)
      assignments.push_back({group.members[i].member_id, test::assignment("t", shares[i])});
    return assignments;
  }

  void sync(const JoinGroupResponse& group) {
    SyncGroupRequest request{"g", generation_, member_id_, instance_id};
    if (group.leader == member_id_) request.assignments = assign(group);
    const auto since = std::make_shared<std::size_t>();
    ask<SyncGroupResponse>(
        [=](Node& node, auto answer) {
          node.coordinator->sync(request, [=, &node](const SyncGroupResponse& response) {
            *since = node.applied;
            answer(response);
          });
        },
        [=, this](const SyncGroupResponse& response) {
          if (response.error_code != ErrorCode::kNone)
            return on_error(response.error_code, [this] { join(); });
          is_synced_ = true;
          synced_generation_ = generation_;
          Partitions assigned;
          for (const auto& [topic, partition] : assigned_partitions(response.assignment))
            assigned.insert(partition);
          fetch(assigned, *since);
        },
        [this] { join(); });
  }

  void fetch(const Partitions& assigned, std::size_t since) {
    const OffsetFetchRequest request{"g", {{{"t", {assigned.begin(), assigned.end()}}}}};
    const auto again = [=, this] { fetch(assigned, since); };
    ask<OffsetFetchResponse>(
        [=, this](Node& node, auto answer) {
          node.read([=, this, &node, oldest = world_.acknowledged] {
            if (!node.coordinator) return answer(refusal(request, ErrorCode::kNotCoordinator));
            const OffsetFetchResponse response = node.coordinator->fetch(request, kAnybody);
            for (const auto& partition : response.topics.at(0).partitions) {
              const std::int64_t offset = partition.committed_offset;
              require(
                  !oldest.contains(partition.index) ||
                      (offset >= 0 && world_.landed_at.at(offset) >= oldest.at(partition.index)),
                  "2: a fetch missed an acknowledged commit");
              World::Owner& owner = world_.owners[partition.index];
              if (since >= owner.since) owner = {since, process_};
            }
            answer(response);
          });
        },
        [=, this](const OffsetFetchResponse& response) {
          if (response.error_code != ErrorCode::kNone) return on_error(response.error_code, again);
          Partitions revoked = std::exchange(owned, assigned);
          std::erase_if(revoked, [&](std::int32_t one) { return assigned.contains(one); });
          if (std::ranges::includes(assigned, claimed_)) return work();
          commit(revoked, [this] { join(); }, true);
        },
        again);
  }

  /// With `goes_on`, a failure of the commit does not matter.
  void commit(const Partitions& partitions, std::function<void()> next, bool goes_on) {
    if (partitions.empty() || !is_synced_) return next();
    OffsetCommitRequest request{"g", generation_, member_id_, instance_id, -1, {{"t"}}};
    for (const std::int32_t partition : partitions)
      request.topics[0].partitions.push_back({partition, world_.new_offset(process_)});
    ask<OffsetCommitResponse>(
        [=](Node& node, auto answer) { node.coordinator->commit(request, kAnybody, answer); },
        [=, this](const OffsetCommitResponse& response) {
          const ErrorCode error = response.topics.at(0).partitions.at(0).error_code;
          if (error != ErrorCode::kNone) return goes_on ? next() : on_error(error, next);
          for (const auto& partition : request.topics[0].partitions) {
            const auto landed = world_.landed_at.find(partition.committed_offset);
            require(landed != world_.landed_at.end(), "2: an acknowledged commit is not stored");
            std::size_t& newest = world_.acknowledged[partition.index];
            newest = std::max(newest, landed->second);
          }
          next();
        },
        next, /*outlives_connection=*/true);
  }

  void work() {
    later(world_.fault(50) ? world_.below(3 * kSessionMs) : 100 + world_.below(400), [this] {
      if (world_.below(2) == 0) return commit(owned, [this] { beat(); }, false);
      beat();
    });
  }

  void beat() {
    const HeartbeatRequest request{"g", generation_, member_id_, instance_id};
    ask<HeartbeatResponse>(
        [=](Node& node, auto answer) { answer(node.coordinator->heartbeat(request)); },
        [this](const HeartbeatResponse& response) {
          if (response.error_code == ErrorCode::kNone) return work();
          on_error(response.error_code, [this] { beat(); });
        },
        [this] { beat(); });
  }

  World& world_;
  std::deque<Node>& nodes_;
  const Setup setup_;
  const int process_;
  std::size_t node_;
  int attempt_ = 0;
  std::string member_id_;
  std::int32_t generation_ = -1, synced_generation_ = -1;
  bool is_synced_ = false;
  Partitions claimed_;
};

class Run {
 public:
  explicit Run(std::uint64_t seed)
      : world_(seed),
        setup_{world_.below(2) == 0, world_.below(3) == 0,
               world_.below(2) == 0 ? kSessionMs : 3 * kSessionMs},
        static_share_(world_.below(3)),
        places_(1 + static_cast<std::size_t>(world_.below(4))) {
    world_.append(encode_command(command::CreateTopic{"t", {}, {kFirstLog, kPartitions}}));
    for (std::size_t number = 0; number < 3; ++number) nodes_.emplace_back(world_, number);
    elect();
  }
  ~Run() {
    for (Node& node : nodes_) node.kill();
  }

  void check() {
    const std::int64_t pause_ms = 200 + world_.below(3000);
    for (int i = 0; i < 25; ++i) {
      start_missing();
      world_.run(world_.below(pause_ms));
      disturb();
    }
    world_.has_faults = false;
    for (Consumer& consumer : all_) {
      if (std::ranges::count(places_, &consumer) == 0) consumer.crash();
    }
    for (int i = 0; i < 4; ++i) {
      start_missing();
      world_.run(8000);
    }
    std::multiset<std::int32_t> owned;
    for (const Consumer* consumer : places_) {
      if (consumer->alive) owned.insert(consumer->owned.begin(), consumer->owned.end());
    }
    for (std::int32_t partition = 0; partition < kPartitions; ++partition)
      require(owned.count(partition) == 1, "5: a partition does not have one owner");

    const auto generation = [this] { return world_.truth.find_group("g")->generation.number; };
    const std::int32_t before = generation();
    elect();
    world_.run(2000);
    require(generation() == before, "6: a failover caused a rebalance");

    world_.has_faults = true;
    for (Consumer* consumer : places_) world_.below(2) == 0 ? consumer->leave() : consumer->crash();
    world_.run(setup_.session_ms + 500);
    world_.has_faults = false;
    world_.run(20'000);
    const StoredGroup* const group = world_.truth.find_group("g");
    require(group != nullptr && group->generation.members.empty(), "5: the group keeps a member");
    require(world_.unanswered == 0, "3: a request was never answered");
  }

 private:
  void elect() {
    world_.term = world_.term.next();
    world_.leader = static_cast<std::size_t>(world_.below(3));
    world_.append("");
  }

  void start(std::size_t place) {
    const bool is_static = static_share_ == 2 || (static_share_ == 1 && place % 2 == 0);
    places_[place] =
        &all_.emplace_back(world_, nodes_, setup_, static_cast<int>(all_.size()) + 1,
                           is_static ? std::optional("i" + std::to_string(place)) : std::nullopt);
  }

  void start_missing() {
    for (std::size_t place = 0; place < places_.size(); ++place) {
      const bool is_missing = places_[place] == nullptr || !places_[place]->alive;
      if (is_missing && !world_.fault(2)) start(place);
    }
  }

  void disturb() {
    const auto place = static_cast<std::size_t>(world_.below(std::ssize(places_)));
    Consumer* const consumer = places_[place];
    switch (world_.below(8)) {
      case 0:
        return elect();
      case 1:
        nodes_[world_.leader].cut_until_ms = world_.now_ms + world_.below(8000);
        return elect();
      case 2:
        nodes_[world_.leader].kill();
        return elect();
      case 3:
      case 4:
        if (consumer != nullptr) consumer->crash();
        return;
      case 5:
        if (consumer != nullptr) consumer->leave();
        return;
      case 6:
        if (setup_.starts_twice) start(place);
        return;
      default:
        const auto partition = static_cast<std::int32_t>(world_.below(kPartitions));
        world_.append(encode_command(command::Commit{
            Term{}, "g", {{log_of(partition), world_.new_offset(World::kOperator)}}}));
    }
  }

  World world_;
  const Setup setup_;
  const std::int64_t static_share_;  // 0: no member is static; 1: some; 2: all
  std::deque<Node> nodes_;
  std::deque<Consumer> all_;
  std::vector<Consumer*> places_;  // the newest process of each consumer
};

}  // namespace
}  // namespace sluice::kafka::test

int main(int argc, char** argv) {
  return sluice::kafka::test::run_seeds<sluice::kafka::test::Run>(argc, argv);
}
