// Runs the Coordinator and the State with simulated consumers of KIP-848. A seed is the whole test
// case. tests/planted/run proves that it finds mistakes.
//
//   kafka_consumer_simulation FIRST LAST
//
// Faults: those of group_simulation.cc. Also, consumers hang while they give up partitions, and
// change their subscriptions and rights. The topic "t" grows, and "u" is deleted and created
// again, also between two heartbeats.
//
// Rules:
// 1. After a new owner of a partition has fetched its offset, no earlier owner changes it.
// 2. No two members own a partition, neither in the state nor in their own eyes.
// 3. Each request is answered once.
// 4. A member that sends heartbeats is neither fenced nor removed, unless it keeps a revoked
//    partition.
// 5. A member gets no partition of a topic that it may not read.
// 6. After the faults, each subscribed partition has one owner, and the shares are even. After the
//    consumers, the group has no members.
// 7. Without faults, a change of coordinator changes no member.
// 8. An answer leaves out the assignment only if the member knows it.
// 9. A member gets a topic that was created again only after it has given up the old one.
// 10. A commit with the member's stored epoch is not refused as stale, also after a session has
//     ended. Only a member that an earlier coordinator has removed must fetch its offsets first.
#include <algorithm>
#include <deque>
#include <memory>

#include "tests/kafka/group_world.h"

namespace sluice::kafka::test {
namespace {

using Request = ConsumerGroup::Request;
using Response = ConsumerGroup::Response;

// Partitions are numbered across the topics. The id of a topic has the number of its first one.
bool is_of_t(std::int32_t partition) { return partition < kPartitions; }

struct Setup {
  bool starts_twice = false;
  bool has_static_members = false;
};

/// One process. It has one request at a time, and reacts to errors as Kafka's clients do.
class Consumer {
 public:
  Consumer(World& world, std::deque<Node>& nodes, const std::deque<Consumer>& all,
           std::optional<std::string> instance)
      : id("m" + std::to_string(all.size())),
        instance_id(std::move(instance)),
        world_(world),
        nodes_(nodes),
        all_(all),
        process_(static_cast<int>(all.size()) + 1),
        node_(world.leader) {
    subscribe();
    beat();
  }

  void crash() { alive = false, ++attempt_, owned.clear(); }
  void leave() {
    if (!alive) return;
    crash();
    if (!nodes_[node_].coordinator) return;
    const Request request{"g", id, instance_id ? StoredMember::kAway : ConsumerGroup::kLeaves,
                          instance_id};
    nodes_[node_].coordinator->heartbeat({request, "c", "h", kAnybody, [](auto&) {}}, false,
                                         kAnybody);
  }
  void subscribe() { wish_ = world_.below(3), ++wish_number_; }
  [[nodiscard]] bool gets_u() const { return wish_ != 0 && reads_u; }

  const std::string id;
  const std::optional<std::string> instance_id;
  bool alive = true, reads_u = true;
  Partitions owned;
  Term removed_in{};
  std::int64_t heard_ms = -kSessionMs;  // by the coordinator of the newest term

 private:
  /// Sends a request. `serve` runs in the node. Without an answer, a heartbeat follows.
  template <class Reply>
  void ask(bool linearizable, std::function<void(Node&, Answer<Reply>)> serve,
           std::function<void(Reply)> take, bool outlives_connection = false) {
    const int attempt = ++attempt_;
    const auto give_up = [=, this] {
      if (attempt != attempt_) return;
      // librdkafka repeats a request that has timed out as it was.
      is_full_ |= std::exchange(node_, world_.leader) != world_.leader || world_.below(2) == 0;
      beat();
    };
    world_.after(1500, give_up);
    const auto arrive = [=, this, &node = nodes_[node_]] {
      if (attempt != attempt_ && !outlives_connection) return;
      if (!node.coordinator) return is_full_ = true, world_.after(100, give_up);
      ++world_.unanswered;
      serve(node, [=, this, &node, life = node.life,
                   answered = std::make_shared<bool>()](const Reply& reply) {
        require(!std::exchange(*answered, true), "3: a request was answered twice");
        --world_.unanswered;
        if (life != node.life || world_.fault(20)) return world_.after(100, give_up);
        world_.after(world_.delay(), [=, this] {
          if (attempt == attempt_) ++attempt_, take(reply);
        });
      });
    };
    world_.after(world_.delay(),
                 [=, &node = nodes_[node_]] { linearizable ? node.read(arrive) : arrive(); });
  }

  Request next_heartbeat() const {
    Request request{"g", id, epoch_};
    if (is_full_) request.instance_id = instance_id, request.rebalance_timeout_ms = kRebalanceMs;
    if (is_full_ || wish_number_ != sent_wish_) {
      request.subscribed_topic_names = {"t"};
      if (wish_ == 1) request.subscribed_topic_names->push_back("u");
      request.subscribed_topic_regex = wish_ == 2 ? "u.*" : "";
    }
    if (is_full_ || (must_report_ && owned == target_)) {
      request.topics.emplace();
      for (const std::int32_t partition : owned) {
        const auto first = static_cast<std::uint8_t>(is_of_t(partition) ? 0 : partition / 2 * 2);
        request.topics->push_back({{first}, {partition - first}});
      }
    }
    return request;
  }

  void beat() {
    const Request request = next_heartbeat();
    ask<Response>(
        request.topics.has_value(),
        [=, this](Node& node, auto answer) {
          const auto may_read = [all = reads_u](const Topic& topic) {
            return all || topic.name == "t";
          };
          const auto check = [=, this, &node, all = reads_u, term = world_.term,
                              is_new = node.knows_the_term(), came_ms = world_.now_ms,
                              attempt = attempt_](const Response& response) {
            if (is_new && term == world_.term) {
              require(response.error_code != ErrorCode::kFencedMemberEpoch,
                      "4: a member was fenced");
              if (response.error_code == ErrorCode::kNone) heard_ms = std::max(heard_ms, came_ms);
              if (response.error_code == ErrorCode::kNone && !response.assignment &&
                  attempt == attempt_)
                check_target();
            }
            if (response.error_code == ErrorCode::kUnknownMemberId && removed_in != node.term())
              is_suspect_ = true;
            require(all || std::ranges::all_of(partitions_in(response), is_of_t),
                    "5: a member got a forbidden partition");
            answer(response);
          };
          node.coordinator->heartbeat({request, "c", "h", may_read, check, process_}, false,
                                      kAnybody);
        },
        [=, this, wish = wish_number_](const Response& response) {
          if (response.error_code != ErrorCode::kNone) return on_error(response.error_code);
          is_full_ = false;
          sent_wish_ = wish;
          must_report_ &= !request.topics || owned != target_;
          epoch_ = response.member_epoch;
          if (response.assignment) take(partitions_in(response));
          const std::int64_t pause_ms =
              world_.fault(60) ? world_.below(2 * kSessionMs) : response.heartbeat_interval_ms;
          world_.after(pause_ms, [this, attempt = attempt_] {
            if (attempt == attempt_) work();
          });
        });
  }

  void check_target() const {
    std::vector<GroupId> logs;
    for (const std::int32_t partition : target_) logs.push_back(log_of(partition));
    const StoredMember* const stored = world_.truth.members_of("g").find(id);
    require(stored == nullptr || logs_of(stored->assigned) == logs,
            "8: a member missed its assignment");
  }

  static Partitions partitions_in(const Response& response) {
    Partitions all;
    if (!response.assignment) return all;
    for (const auto& [topic, numbers] : response.assignment->topics) {
      for (const std::int32_t number : numbers) all.insert(topic[0] + number);
    }
    return all;
  }

  void on_error(ErrorCode error) {
    is_full_ = true;
    if (error == ErrorCode::kUnreleasedInstanceId || error == ErrorCode::kFencedInstanceId)
      return crash();
    if (error == ErrorCode::kUnknownMemberId || error == ErrorCode::kFencedMemberEpoch) {
      epoch_ = 0;
      owned = target_ = fetched_ = {};
    } else {
      require(error == ErrorCode::kNotCoordinator || error == ErrorCode::kCoordinatorNotAvailable,
              "a consumer got an error that it cannot handle");
      node_ = world_.leader;
    }
    beat();
  }

  void take(const Partitions& target) {
    if (target == target_) return;
    for (const std::int32_t gained : target) {
      for (const std::int32_t old : owned)
        require(is_of_t(gained) || is_of_t(old) || gained / 2 == old / 2,
                "9: a member has two topics of one name");
    }
    // A consumer that hangs still sends heartbeats.
    if (owned == target_)
      revokes_ms_ = world_.fault(15) ? kNeverMs : world_.now_ms + world_.below(1000);
    target_ = target;
    must_report_ = true;
    owned.insert(target.begin(), target.end());
    const StoredMembers& group = world_.truth.members_of("g");
    for (const Consumer& other : all_) {
      if (&other == this || group.find(id) == nullptr || group.find(other.id) == nullptr) continue;
      for (const std::int32_t partition : target)
        require(!other.owned.contains(partition) || !world_.truth.place_of(log_of(partition)),
                "2: two members work on one partition");
    }
  }

  void work() {
    if (owned != target_ && world_.now_ms >= revokes_ms_) {
      return commit([this] {
        owned = target_;
        std::erase_if(fetched_, [&](std::int32_t partition) { return !owned.contains(partition); });
      });
    }
    std::vector<std::int32_t> missing;
    for (const std::int32_t partition : owned) {
      if (is_of_t(partition) && !fetched_.contains(partition)) missing.push_back(partition);
    }
    if (!missing.empty()) return fetch(missing);
    world_.below(3) == 0 ? commit([] {}) : beat();
  }

  void fetch(const std::vector<std::int32_t>& partitions) {
    const OffsetFetchRequest request{.groups = {{"g", id, epoch_, {{{"t", partitions}}}}}};
    const OffsetFetchRequest nameless{.groups = {{"g", {}, -1, {{{"t", partitions}}}}}};
    ask<OffsetFetchResponse>(
        /*linearizable=*/true,
        [=, this](Node& node, auto answer) {
          // Half of the consumers fetch without their id, as librdkafka does.
          const StoredMember* const stored = world_.truth.members_of("g").find(id);
          const bool omits_id = process_ % 2 == 0 && stored != nullptr && stored->epoch == epoch_;
          const OffsetFetchResponse response =
              node.coordinator->fetch(omits_id ? nameless : request, kAnybody, process_);
          if (response.groups.at(0).error_code == ErrorCode::kNone) is_suspect_ = false;
          for (const auto& topic : response.groups.at(0).topics) {
            for (const auto& partition : topic.partitions)
              world_.owners[partition.index] = {node.applied, process_};
          }
          answer(response);
        },
        [=, this](const OffsetFetchResponse& response) {
          if (response.groups.at(0).error_code == ErrorCode::kNone)
            fetched_.insert(partitions.begin(), partitions.end());
          beat();
        });
  }

  /// `next` runs whatever the outcome is, and the consumer does not always wait for that.
  void commit(const std::function<void()>& next) {
    OffsetCommitRequest request{"g", epoch_, id, instance_id, -1, {{"t"}}};
    for (const std::int32_t partition : fetched_)
      request.topics[0].partitions.push_back({partition, world_.new_offset(process_)});
    next();
    ask<OffsetCommitResponse>(
        /*linearizable=*/false,
        [=, this](Node& node, auto answer) {
          const bool is_trusted = !is_suspect_ && node.knows_the_term();
          node.coordinator->commit(request, kAnybody, [=, this](const auto& response) {
            const StoredMember* const stored = world_.truth.members_of("g").find(id);
            for (const auto& partition : response.topics.at(0).partitions)
              require(partition.error_code != ErrorCode::kStaleMemberEpoch || !is_trusted ||
                          stored == nullptr || stored->epoch != request.generation_id,
                      "10: a member cannot commit");
            answer(response);
          });
        },
        [this](const OffsetCommitResponse&) { beat(); }, /*outlives_connection=*/true);
    if (world_.fault(3)) beat();
  }

  World& world_;
  std::deque<Node>& nodes_;
  const std::deque<Consumer>& all_;
  const int process_;
  std::size_t node_;
  int attempt_ = 0;
  std::int32_t epoch_ = 0;
  std::int64_t wish_ = 0;  // 0: only "t"; 1: "u" by name; 2: by a regular expression
  int wish_number_ = 0, sent_wish_ = 0;
  bool is_full_ = true, must_report_ = false;
  bool is_suspect_ = false;  // a coordinator may take it for a member from before a restore
  Partitions target_, fetched_;
  std::int64_t revokes_ms_ = 0;
};

class Run {
 public:
  explicit Run(std::uint64_t seed)
      : world_(seed),
        setup_{world_.below(3) == 0, world_.below(2) == 0},
        places_(1 + static_cast<std::size_t>(world_.below(4))) {
    store(command::Announce{NodeId(1), {"h", 1, kStateFormat}});
    store(command::CreateTopic{"t", {}, {kFirstLog, 3}});
    store(command::Commit{Term{}, "g", {{kFirstLog, world_.new_offset(World::kOperator)}}});
    for (std::size_t number = 0; number < 3; ++number) nodes_.emplace_back(world_, number);
    world_.on_append = [this] { check_state(); };
    elect();
  }
  ~Run() {
    for (Node& node : nodes_) node.kill();
  }

  void check() {
    const std::int64_t pause_ms = 200 + world_.below(2000);
    for (int i = 0; i < 30; ++i) {
      start_missing();
      world_.run(world_.below(pause_ms));
      disturb();
    }
    world_.has_faults = false;
    for (Consumer& consumer : all_) {
      if (std::ranges::count(places_, &consumer) == 0) consumer.crash();
    }
    for (int i = 0; i < 5; ++i) {
      start_missing();
      world_.run(5000);
    }
    change_topics();
    world_.run(5000);
    check_shares();

    const std::int64_t revision = world_.truth.members_of("g").revision;
    elect();
    world_.run(2 * kSessionMs);
    require(world_.truth.members_of("g").revision == revision, "7: a failover changed a member");

    // The last consumer comes to an empty group, and ends before or after its answer.
    world_.has_faults = true;
    for (Consumer* consumer : places_) world_.below(2) == 0 ? consumer->leave() : consumer->crash();
    world_.run(2 * kSessionMs);
    start(0);
    world_.run(world_.below(50));
    places_[0]->crash();
    world_.run(100);
    world_.has_faults = false;
    world_.run(3 * kSessionMs);
    require(world_.truth.members_of("g").members.empty(), "6: the group keeps a member");
    require(world_.unanswered == 0, "3: a request was never answered");
  }

 private:
  void store(const Command& command) { world_.append(encode_command(command)); }

  void check_state() {
    const StoredMembers& group = world_.truth.members_of("g");
    std::set<GroupId> owned;
    for (const auto& [id, member] : group.members) {
      for (const auto* partitions : {&member.assigned, &member.revoking}) {
        for (const OwnedPartition& partition : *partitions)
          require(owned.insert(partition.log).second, "2: the state has two owners of a partition");
      }
    }
    for (Consumer& consumer : all_) {
      const StoredMember* const old = before_.find(consumer.id);
      if (old == nullptr || group.find(consumer.id) != nullptr || !consumer.alive) continue;
      consumer.removed_in = world_.term;
      require(!old->revoking.empty() || world_.now_ms - consumer.heard_ms >= kSessionMs,
              "4: a member was removed within its session");
    }
    before_ = group;
  }

  void check_shares() const {
    const bool somebody_gets_u = std::ranges::any_of(places_, &Consumer::gets_u);
    std::multiset<std::int32_t> owned, wanted;
    for (const auto& [name, topic] : world_.truth.view().topics) {
      for (const Partition& partition : topic->partitions) {
        if (name == "t" || somebody_gets_u)
          wanted.insert(static_cast<std::int32_t>(partition.group.value() - kFirstLog.value()));
      }
    }
    for (const Consumer* consumer : places_) {
      owned.insert(consumer->owned.begin(), consumer->owned.end());
      for (const Consumer* other : places_)
        require(std::ranges::none_of(consumer->owned, is_of_t) ||
                    consumer->owned.size() <= other->owned.size() + 1,
                "6: the shares are uneven");
    }
    require(owned == wanted, "6: a partition does not have one owner");
  }

  void elect() {
    world_.term = world_.term.next();
    world_.leader = static_cast<std::size_t>(world_.below(3));
    world_.append("");
  }

  void start(std::size_t place) {
    const bool is_static = setup_.has_static_members && place % 2 == 0;
    places_[place] =
        &all_.emplace_back(world_, nodes_, all_,
                           is_static ? std::optional("i" + std::to_string(place)) : std::nullopt);
  }

  void start_missing() {
    for (std::size_t place = 0; place < places_.size(); ++place) {
      const bool is_missing = places_[place] == nullptr || !places_[place]->alive;
      if (is_missing && !world_.fault(2)) start(place);
    }
  }

  void change_topics() {
    const View& view = world_.truth.view();
    const auto count = static_cast<std::int32_t>(view.find("t")->partitions.size());
    if (count < kPartitions && world_.below(2) == 0) {
      store(command::GrowTopic{"t", {}, static_cast<std::uint32_t>(count), {log_of(count), 1}});
      return;
    }
    if (const Topic* const old = view.find("u")) {
      store(command::DeleteTopic{"u", old->id});
      if (world_.below(2) == 0) return;
    }
    store(command::CreateTopic{"u", {next_u_}, {log_of(next_u_), 2}});
    next_u_ += 2;
  }

  void disturb() {
    const auto place = static_cast<std::size_t>(world_.below(std::ssize(places_)));
    const std::int64_t choice = world_.below(10);
    if (choice == 0) nodes_[world_.leader].cut_until_ms = world_.now_ms + world_.below(6000);
    if (choice == 1) nodes_[world_.leader].kill();
    if (choice <= 2) return elect();
    if (choice <= 4) return change_topics();
    Consumer* const consumer = places_[place];
    if (consumer == nullptr) return;
    if (choice == 5) consumer->crash();
    if (choice == 6) consumer->leave();
    if (choice == 7) consumer->subscribe();
    if (choice == 8) consumer->reads_u = !consumer->reads_u;
    if (choice == 9 && setup_.starts_twice) start(place);
  }

  World world_;
  const Setup setup_;
  std::deque<Node> nodes_;
  std::deque<Consumer> all_;
  std::vector<Consumer*> places_;  // the newest process of each consumer
  StoredMembers before_;           // the last entry
  std::uint8_t next_u_ = kPartitions;
};

}  // namespace
}  // namespace sluice::kafka::test

int main(int argc, char** argv) {
  return sluice::kafka::test::run_seeds<sluice::kafka::test::Run>(argc, argv);
}
