// Runs the Coordinator and the State with a group whose consumers change their protocol, in both
// directions. A seed is the whole test case. tests/planted/run proves that it finds mistakes.
//
//   kafka_switch_simulation FIRST LAST
//
// Faults: those of group_simulation.cc. Each new process uses the classic protocol or that of
// KIP-848, so the group is converted again and again, also in the middle of a rebalance.
//
// Rules:
// 1. After a new owner of a partition has fetched its offset, no earlier owner changes it.
// 2. No two members of a group under KIP-848 own a partition, neither in the state nor in their own
//    eyes.
// 3. Each request is answered once, and with an error that its client can handle.
// 4. After the faults, each partition has one owner, also when it was added later. The group is a
//    classic one exactly if all its members are.
// 5. Without faults, a rolling restart with the other protocol costs no member its partitions or a
//    commit, and waits for no session.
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

namespace sluice::kafka::test {
namespace {

struct Setup {
  bool cooperates = false, has_static_members = false, wants_ranges = false;
  bool is_calm = false;  // rule 5 holds
};

/// One process of either protocol. It has one request at a time.
class Consumer {
 public:
  Consumer(World& world, std::deque<Node>& nodes, const std::deque<Consumer>& all,
           const Setup& setup, bool uses_classic, std::optional<std::string> instance)
      : is_classic(uses_classic),
        instance_id(std::move(instance)),
        world_(world),
        nodes_(nodes),
        all_(all),
        setup_(setup),
        process_(static_cast<int>(all.size()) + 1),
        node_(world.leader) {
    if (!is_classic) id = "m" + std::to_string(process_);
    is_classic ? join() : beat();
  }

  void crash() { alive = false, ++attempt_, owned.clear(); }
  void leave() {
    if (!alive) return;
    crash();
    std::optional<Coordinator>& coordinator = nodes_[node_].coordinator;
    if (!coordinator || (is_classic && instance_id)) return;
    if (is_classic) return coordinator->leave({"g", id}, kAnybody, [](const auto&) {});
    const std::int32_t epoch = instance_id ? StoredMember::kAway : ConsumerGroup::kLeaves;
    coordinator->heartbeat({{"g", id, epoch, instance_id}, "c", "h", kAnybody, [](const auto&) {}},
                           false, kAnybody);
  }

  const bool is_classic;
  const std::optional<std::string> instance_id;
  std::string id;
  bool alive = true;
  Partitions owned;
  std::int32_t generation = 0;  // or its epoch
  /// The classic protocol goes on without a static member that misses a rebalance.
  bool was_passed_over = false;

 private:
  using Step = std::function<void()>;

  /// Sends a request. `serve` runs in the node. Without an answer, `again` runs.
  template <class Response>
  void ask(bool linearizable, std::function<void(Node&, Answer<Response>)> serve,
           std::function<void(Response)> take, const Step& again,
           bool outlives_connection = false) {
    const int attempt = ++attempt_;
    const auto give_up = [=, this] {
      if (attempt == attempt_) node_ = world_.leader, again();
    };
    world_.after(std::is_same_v<Response, JoinGroupResponse> ? kRebalanceMs + 1000 : 1500, give_up);
    const auto arrive = [=, this, &node = nodes_[node_]] {
      if (attempt != attempt_ && !outlives_connection) return;
      if (!node.coordinator) return world_.after(100, give_up);
      ++world_.unanswered;
      serve(node, [=, this, &node, life = node.life,
                   answered = std::make_shared<bool>()](const Response& response) {
        require(!std::exchange(*answered, true), "3: a request was answered twice");
        --world_.unanswered;
        if (life != node.life || world_.fault(40)) return world_.after(100, give_up);
        world_.after(world_.delay(), [=, this] {
          if (attempt == attempt_) ++attempt_, take(response);
        });
      });
    };
    world_.after(world_.delay(),
                 [=, &node = nodes_[node_]] { linearizable ? node.read(arrive) : arrive(); });
  }

  void later(std::int64_t ms, const Step& next) {
    world_.after(ms, [=, this, attempt = attempt_] {
      if (attempt == attempt_) next();
    });
  }

  void on_error(ErrorCode error, const Step& again) {
    using enum ErrorCode;
    if (error == kNotCoordinator || error == kCoordinatorNotAvailable ||
        error == kCoordinatorLoadInProgress)
      return node_ = world_.leader, later(20, again);
    if (is_classic && error == kRebalanceInProgress) return commit([this] { join(); });
    require(!setup_.is_calm || owned.empty(), "5: a member lost its partitions");
    if (error == kFencedInstanceId || error == kUnreleasedInstanceId) return crash();
    require(error == kUnknownMemberId ||
                error == (is_classic ? kIllegalGeneration : kFencedMemberEpoch),
            "3: a consumer got an error that it cannot handle");
    owned = fetched_ = {};
    generation = 0;
    if (is_classic && error == kUnknownMemberId) id.clear();
    later(20, [this] { is_classic ? join() : beat(); });
  }

  [[nodiscard]] bool is_in_good_standing() const {
    return !was_passed_over && world_.truth.members_of("g").find(id) != nullptr;
  }

  /// Takes an assignment: it gives up the other partitions, and fetches the offsets of new ones.
  void take(const Partitions& assigned, std::size_t since, const Step& next) {
    for (const Consumer& other : all_) {
      if (&other == this || !is_in_good_standing() || !other.is_in_good_standing()) continue;
      for (const std::int32_t partition : assigned)
        require(!other.owned.contains(partition), "2: two members work on one partition");
    }
    owned.insert(assigned.begin(), assigned.end());
    if (owned == assigned) return fetch(since, next);
    later(world_.below(300), [=, this] {
      commit([=, this] {
        owned = assigned;
        std::erase_if(fetched_, [&](std::int32_t one) { return !owned.contains(one); });
        fetch(since, next);
      });
    });
  }

  void fetch(std::size_t since, const Step& next) {
    if (fetched_ == owned) return next();
    ask<OffsetFetchResponse>(
        /*linearizable=*/true,
        [=, this](Node& node, auto answer) {
          for (const std::int32_t partition : owned) {
            World::Owner& owner = world_.owners[partition];
            if (since >= owner.since) owner = {since, process_};
          }
          answer(node.coordinator->fetch({"g"}, kAnybody, process_));
        },
        [=, this](const OffsetFetchResponse&) { fetched_ = owned, next(); },
        [=, this] { fetch(since, next); });
  }

  /// `next` runs whatever the outcome is.
  void commit(const Step& next) {
    if (fetched_.empty() || (is_classic && !is_synced_)) return next();
    OffsetCommitRequest request{"g", generation, id, instance_id, -1, {{"t"}}};
    for (const std::int32_t partition : fetched_)
      request.topics[0].partitions.push_back({partition, world_.new_offset(process_)});
    ask<OffsetCommitResponse>(
        /*linearizable=*/false,
        [=](Node& node, auto answer) { node.coordinator->commit(request, kAnybody, answer); },
        [=, this](const OffsetCommitResponse& response) {
          require(
              !setup_.is_calm || response.topics[0].partitions[0].error_code == ErrorCode::kNone,
              "5: a commit failed");
          next();
        },
        next, /*outlives_connection=*/true);
  }

  void work() {
    later(world_.fault(50) ? world_.below(2 * kSessionMs) : 50 + world_.below(100), [this] {
      const auto next = [this] { is_classic ? beat_classic() : beat(); };
      world_.below(2) == 0 ? commit(next) : next();
    });
  }

  // --- KIP-848 -----------------------------------------------------------------------------------

  void beat() {
    ConsumerGroup::Request request{"g", id, generation, instance_id, {}, kRebalanceMs};
    request.subscribed_topic_names = {"t"};
    if (setup_.wants_ranges) request.server_assignor = "range";
    request.topics.emplace();
    if (!owned.empty()) request.topics->push_back({{}, {owned.begin(), owned.end()}});
    const auto since = std::make_shared<std::size_t>();
    ask<ConsumerGroup::Response>(
        /*linearizable=*/true,
        [=, this](Node& node, auto answer) {
          const auto note = [=, &node](const auto& got) { *since = node.applied, answer(got); };
          node.coordinator->heartbeat({request, "c", "h", kAnybody, note, process_}, false,
                                      kAnybody);
        },
        [=, this](const ConsumerGroup::Response& response) {
          if (response.error_code != ErrorCode::kNone)
            return on_error(response.error_code, [this] { beat(); });
          generation = response.member_epoch;
          Partitions assigned;
          for (const auto& [topic, numbers] : response.assignment.value().topics)
            assigned.insert(numbers.begin(), numbers.end());
          take(assigned, *since, [this] { work(); });
        },
        [this] { beat(); });
  }

  // --- the classic protocol ----------------------------------------------------------------------

  void join() {
    if (!setup_.cooperates) owned = fetched_ = {};
    if (owned.empty()) was_passed_over = false;
    is_synced_ = false;
    const JoinGroupRequest request{"g",
                                   kSessionMs,
                                   kRebalanceMs,
                                   id,
                                   instance_id,
                                   "consumer",
                                   {{"p", test::subscription("t", owned, synced_generation_)}},
                                   {},
                                   /*can_skip_assignment=*/true};
    ask<JoinGroupResponse>(
        /*linearizable=*/true,
        [=](Node& node, auto answer) {
          node.coordinator->join(request, {"c", "h", true}, kAnybody, answer);
        },
        [this](const JoinGroupResponse& response) {
          if (response.error_code == ErrorCode::kMemberIdRequired)
            return id = response.member_id, join();
          if (response.error_code != ErrorCode::kNone)
            return on_error(response.error_code, [this] { join(); });
          id = response.member_id;
          generation = response.generation_id;
          // As in group_simulation.cc, it notices that it has missed a classic assignment.
          if (was_passed_over && !response.leader.empty()) owned = fetched_ = {};
          sync(response);
        },
        [this] { join(); });
  }

  [[nodiscard]] std::int32_t partition_count() const {
    return static_cast<std::int32_t>(world_.truth.view().find("t")->partitions.size());
  }

  /// A partition that another member still has goes to nobody, until that one has joined again.
  std::vector<SyncGroupRequest::Assignment> assign(const JoinGroupResponse& group) const {
    std::map<std::int32_t, std::pair<std::int32_t, std::size_t>> claims;  // generation, member
    for (std::size_t i = 0; i < group.members.size(); ++i) {
      const std::string& metadata = group.members[i].metadata;
      for (const auto& [topic, partition] : owned_partitions(metadata))
        claims[partition] = std::max(claims[partition], {test::generation_in(metadata), i});
    }
    std::vector<SyncGroupRequest::Assignment> assignments;
    for (std::size_t i = 0; i < group.members.size(); ++i) {
      Partitions share;
      for (std::int32_t partition = 0; partition < partition_count(); ++partition) {
        if (static_cast<std::size_t>(partition) % group.members.size() == i &&
            (!claims.contains(partition) || claims.at(partition).second == i))
          share.insert(partition);
      }
      assignments.push_back({group.members[i].member_id, test::assignment("t", share)});
    }
    return assignments;
  }

  void sync(const JoinGroupResponse& group) {
    SyncGroupRequest request{"g", generation, id, instance_id, "consumer", group.protocol_name};
    watched_count_ = group.leader == id ? partition_count() : 0;
    if (group.leader == id && !group.skip_assignment) request.assignments = assign(group);
    const auto since = std::make_shared<std::size_t>();
    ask<SyncGroupResponse>(
        /*linearizable=*/false,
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
          synced_generation_ = generation;
          Partitions assigned;
          for (const auto& [topic, partition] : assigned_partitions(response.assignment))
            assigned.insert(partition);
          const bool revokes = !std::ranges::includes(assigned, owned);
          take(assigned, *since, [=, this] { revokes ? join() : work(); });
        },
        [this] { join(); });
  }

  void beat_classic() {
    if (watched_count_ != 0 && watched_count_ != partition_count())
      return commit([this] { join(); });
    const HeartbeatRequest request{"g", generation, id, instance_id};
    ask<HeartbeatResponse>(
        /*linearizable=*/false,
        [=](Node& node, auto answer) { answer(node.coordinator->heartbeat(request)); },
        [this](const HeartbeatResponse& response) {
          if (response.error_code == ErrorCode::kNone) return work();
          on_error(response.error_code, [this] { beat_classic(); });
        },
        [this] { beat_classic(); });
  }

  World& world_;
  std::deque<Node>& nodes_;
  const std::deque<Consumer>& all_;
  const Setup& setup_;
  const int process_;
  std::size_t node_;
  int attempt_ = 0;
  Partitions fetched_;
  bool is_synced_ = false;
  std::int32_t synced_generation_ = -1;
  std::int32_t watched_count_ = 0;  // only a leader watches for new partitions
};

class Run {
 public:
  explicit Run(std::uint64_t seed)
      : world_(seed),
        setup_{world_.below(2) == 0, world_.below(3) == 0, world_.below(2) == 0},
        places_(2 + static_cast<std::size_t>(world_.below(3))) {
    store(command::Announce{NodeId(1), {"h", 1, /*format_max=*/3}});
    store(command::CreateTopic{"t", {}, {kFirstLog, kPartitions - 1}});
    store(command::Commit{Term{}, "g", {{kFirstLog, world_.new_offset(World::kOperator)}}});
    for (std::size_t number = 0; number < 3; ++number) nodes_.emplace_back(world_, number);
    world_.on_append = [this] { check_state(); };
    elect();
  }
  ~Run() {
    for (Node& node : nodes_) node.kill();
  }

  void check() {
    const std::int64_t pause_ms = 200 + world_.below(2500);
    for (int i = 0; i < 30; ++i) {
      start_missing();
      world_.run(world_.below(pause_ms));
      disturb();
    }
    world_.has_faults = false;
    for (int i = 0; i < 4; ++i) {
      start_missing();
      world_.run(5000);
    }
    check_owners();

    setup_.is_calm = true;
    const bool ends_classic = world_.below(2) == 0;
    roll(!ends_classic);
    roll(ends_classic);
    store(command::GrowTopic{"t", {}, kPartitions - 1, {log_of(kPartitions - 1), 1}});
    world_.run(3000);
    check_owners();

    for (Consumer* consumer : places_) consumer->crash();
    world_.run(3 * kSessionMs);
    require(world_.truth.find_group("g")->member_count() == 0, "4: the group keeps a member");
    require(world_.unanswered == 0, "3: a request was never answered");
  }

 private:
  void store(const Command& command) { world_.append(encode_command(command)); }

  void check_state() {
    const StoredGroup& group = *world_.truth.find_group("g");
    std::set<GroupId> owned;
    for (const auto& [id, member] : group.consumers.members) {
      for (const auto* partitions : {&member.assigned, &member.revoking}) {
        for (const OwnedPartition& partition : *partitions)
          require(owned.insert(partition.log).second, "2: the state has two owners of a partition");
      }
    }
    if (group.generation.members.empty() || group.generation.leader.empty()) return;
    for (Consumer& consumer : all_) {
      if (consumer.is_classic && consumer.instance_id && !consumer.owned.empty())
        consumer.was_passed_over |= !has_joined(consumer, group.generation);
    }
  }

  /// Returns true if the leader of a generation has known the partitions of a member.
  static bool has_joined(const Consumer& consumer, const Generation& generation) {
    const auto member = std::ranges::find(generation.members, consumer.id, &Generation::Member::id);
    if (member == generation.members.end()) return false;
    PartitionSet known = owned_partitions(member->protocols.at(0).metadata);
    known.merge(assigned_partitions(member->assignment));
    return consumer.generation == generation.number ||
           (consumer.generation + 1 == generation.number &&
            std::ranges::all_of(consumer.owned,
                                [&](std::int32_t one) { return known.contains({"t", one}); }));
  }

  void check_owners() const {
    std::multiset<std::int32_t> owned;
    for (const Consumer* consumer : places_)
      owned.insert(consumer->owned.begin(), consumer->owned.end());
    for (std::int32_t partition = 0; world_.truth.place_of(log_of(partition)); ++partition)
      require(owned.count(partition) == 1, "4: a partition does not have one owner");
    require(std::ranges::all_of(places_, &Consumer::is_classic) ==
                world_.truth.members_of("g").members.empty(),
            "4: the group has the wrong protocol");
  }

  /// The next process starts at once, so it meets the rebalance that the last one has caused.
  void roll(bool to_classic) {
    for (std::size_t place = 0; place < places_.size(); ++place) {
      places_[place]->leave();
      world_.run(50 + world_.below(100));
      start(place, to_classic);
      world_.run(300);
      require(world_.truth.members_of("g").members.size() <= places_.size(),
              "5: a member that has left is waited for");
      world_.run(3000);
      check_owners();
    }
  }

  void elect() {
    world_.term = world_.term.next();
    world_.leader = static_cast<std::size_t>(world_.below(3));
    world_.append("");
  }

  void start(std::size_t place, bool is_classic) {
    const bool is_static = setup_.has_static_members && place % 2 == 0;
    places_[place] =
        &all_.emplace_back(world_, nodes_, all_, setup_, is_classic,
                           is_static ? std::optional("i" + std::to_string(place)) : std::nullopt);
  }

  void start_missing() {
    for (std::size_t place = 0; place < places_.size(); ++place) {
      const bool is_missing = places_[place] == nullptr || !places_[place]->alive;
      if (is_missing && !world_.fault(2)) start(place, world_.below(4) > 0);
    }
  }

  void disturb() {
    const std::int64_t choice = world_.below(10);
    if (choice == 0) nodes_[world_.leader].cut_until_ms = world_.now_ms + world_.below(6000);
    if (choice == 1) nodes_[world_.leader].kill();
    if (choice <= 2) return elect();
    Consumer* const consumer = places_[static_cast<std::size_t>(world_.below(std::ssize(places_)))];
    if (consumer != nullptr) choice <= 4 ? consumer->crash() : consumer->leave();
  }

  World world_;
  Setup setup_;
  std::deque<Node> nodes_;
  std::deque<Consumer> all_;
  std::vector<Consumer*> places_;  // the newest process of each consumer
};

}  // namespace
}  // namespace sluice::kafka::test

int main(int argc, char** argv) {
  return sluice::kafka::test::run_seeds<sluice::kafka::test::Run>(argc, argv);
}
