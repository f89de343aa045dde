// Transactions under elections, delays, lost answers and zombies, and then in restored clusters.
//
// usage: kafka_transaction_simulation FIRST_SEED LAST_SEED
#include <cstdio>

#include "tests/kafka/transaction_client.h"

namespace sluice::kafka::test {
namespace {

/// Returns, by offset, whether a client delivers each record of one answer to a fetch.
std::map<std::int64_t, bool> deliver(const std::map<std::int64_t, Batch>& answer,
                                     const AbortedRanges& aborted) {
  AbortedList list;
  for (const auto& [offset, batch] : answer) {
    if (batch.work == 0) list.add_marker(batch.producer, batch.marker == Decision::kCommit);
    if (batch.work != 0)
      require(list.add_batch(aborted, batch.producer, offset),
              "an abort marker follows aborted records");
  }
  std::map<std::int64_t, bool> result;
  std::set<std::int64_t> skipped;
  auto next = list.entries().begin();
  for (const auto& [offset, batch] : answer) {
    for (; next != list.entries().end() && next->first_offset <= offset; ++next)
      skipped.insert(next->producer_id);
    if (batch.marker == Decision::kAbort) skipped.erase(batch.producer);
    if (batch.work != 0) result[offset] = !skipped.contains(batch.producer);
  }
  return result;
}

class Simulation {
 public:
  explicit Simulation(std::uint64_t seed) {
    world_.random.seed(seed);
    for (std::size_t i = 0; i < kNodes; ++i) nodes_.emplace_back(world_, i);
    world_.on_entry = [this] {
      for (Node& node : nodes_) node.catch_up([] {});
    };
    world_.commit(command::CreateTopic{"t", {}, {group_of(0), kLogs + 1}, {}, TopicFormat::kNew});
    elect_coordinator();
    for (std::size_t log = 0; log < kLogs; ++log) elect(log);
  }

  ~Simulation() {
    for (Node& node : nodes_) node.lead(Term{});
  }

  /// Returns the number of acknowledged commits.
  std::ptrdiff_t run() {
    const std::int64_t began_ms = world_.now_ms;
    const std::size_t elections = 1 + world_.pick(30);
    cleans_ = world_.pick(4) == 0;
    // The cluster is upgraded from the start, on the way, or never.
    const std::size_t upgrade_round = world_.pick(2) == 0 ? 0 : world_.pick(900);
    for (std::size_t round = 0; round < 600; ++round) {
      if (round == upgrade_round) {
        world_.commit(command::Announce{NodeId(1), {.host = "h", .format_max = 3}});
        application_.is_upgraded = true;
      }
      disturb(elections);
      step(20);
    }
    world_.has_faults = false;
    application_.stops = true;
    for (int round = 0; round < 40; ++round) step(200);
    check_end();
    for (int i = 0; i < 4 && !cleans_; ++i)
      check_restore(began_ms + world_.up_to(12'000), /*is_loss=*/i == 0);
    return std::ranges::count(application_.works, true, &Work::is_acknowledged);
  }

 private:
  /// A compactor has relied on the decisions below `end`.
  struct Base {
    std::size_t log = 0;
    std::int64_t mark_ms = 0, end = 0;
  };

  const Batch& batch_at(std::size_t log, std::int64_t offset) const {
    return world_.logs[log].batches.at(static_cast<std::size_t>(offset));
  }
  Work& work_at(std::size_t log, std::int64_t offset) {
    return application_.works[batch_at(log, offset).work];
  }

  void elect(std::size_t log) {
    world_.logs[log].leader = world_.pick(kNodes);
    world_.logs[log].term = world_.logs[log].term.next();
    for (Node& node : nodes_) node.see_log(log);
  }

  /// A rebalance can come with it.
  void elect_coordinator() {
    world_.coordinator = world_.pick(kNodes);
    world_.term = world_.term.next();
    if (application_.owner.empty() || world_.pick(2) == 0) {
      application_.owner = std::to_string(world_.pick(newest_.size()));
      world_.commit(command::StoreGeneration{
          world_.term, "g", {++application_.generation, "consumer", "range", "m", {{"m"}}}});
    }
    for (std::size_t i = 0; i < kNodes; ++i)
      nodes_[i].catch_up([this, i, term = i == world_.coordinator ? world_.term : Term{}] {
        nodes_[i].lead(term);
      });
  }

  void disturb(std::size_t elections) {
    if (world_.fault(elections)) elect(world_.pick(kLogs));
    if (world_.fault(elections) && world_.fault(30)) elect_coordinator();
    const std::size_t id = world_.pick(newest_.size());
    if (newest_[id] == nullptr || newest_[id]->has_ended() || world_.fault(1))
      newest_[id] = &clients_.emplace_back(world_, nodes_, application_, std::to_string(id));
    if (world_.fault(10)) compact(world_.pick(kNodes), world_.pick(kLogs));
  }

  void compact(std::size_t number, std::size_t log) {
    Node& node = nodes_[number];
    node.catch_up(
        [=, this, &node, mark_ms = world_.now_ms, size = std::ssize(world_.logs[log].batches)] {
          const Transactions& state = node.state.transactions();
          const std::int64_t end = std::min(size, state.compactable_end(group_of(log), mark_ms));
          bases_.push_back({log, mark_ms, end});
          if (!cleans_ || end <= node.slots[log].cleaned_end) return;
          read(node, log, 0, end);
          node.slots[log].cleaned_end = end;
          node.propose({command::ForgetAborted{
                           group_of(log), 0, end, static_cast<std::uint32_t>(number), {0, 1, 2}}},
                       [](Verdict) {});
        });
  }

  void step(std::int64_t ms) {
    world_.run_for(ms);
    for (Node& node : nodes_) {
      if (node.coordinator) node.coordinator->tick();
      node.joiner.on_state(node.state.transactions());
      for (std::size_t log = 0; log < kLogs; ++log) {
        Node::LogView& view = node.views[log];
        const auto stable = node.slots[log].stable_offset(view.term, view.end);
        if (view.term == Term{} || !stable || *stable == view.stable) continue;
        require(std::exchange(view.stable, *stable) < *stable,
                "the stable offset rises within a term");
        read(node, log, std::max<std::int64_t>(*stable - world_.up_to(20), 0), *stable);
      }
    }
  }

  void read(const Node& node, std::size_t log, std::int64_t from, std::int64_t end) {
    std::map<std::int64_t, Batch> answer;
    for (std::int64_t offset = from; offset < end; ++offset) {
      if (offset >= node.slots[log].cleaned_end || work_at(log, offset).is_visible == true)
        answer[offset] = batch_at(log, offset);
    }
    for (const auto& [offset, is_visible] : deliver(answer, node.slots[log].known()->aborted)) {
      Work& work = work_at(log, offset);
      require(work.asks_commit || !is_visible, "only committed records are read");
      require(work.is_visible.value_or(is_visible) == is_visible,
              "a transaction is whole or absent");
      work.is_visible = is_visible;
    }
  }

  static void check_inputs(const std::multiset<std::int64_t>& inputs, const State& state) {
    std::int64_t next = 0;
    for (const std::int64_t input : inputs)
      require(input < 0 || input == next++, "each input counts once");
    const auto& offsets = state.find_group("g")->offsets;
    require((offsets.empty() ? 0 : offsets.at(kInput).offset) == next,
            "the offset follows the output");
  }

  void check_end() {
    require(nodes_[0].state.transactions().running().empty(), "each transaction ends");
    require(snapshot_of(nodes_[0].state) == snapshot_of(nodes_[1].state), "the replicas agree");
    for (std::size_t log = 0; log < kLogs; ++log) {
      const Node& leader = nodes_[world_.logs[log].leader];
      const std::int64_t end = std::ssize(world_.logs[log].batches);
      require(leader.views[log].stable == end, "readers reach the end");
      read(leader, log, 0, end);
      std::map<std::int64_t, Decision> markers;
      for (std::int64_t offset = end; offset-- > 0;) {
        const Batch& batch = batch_at(log, offset);
        const Decision fate =
            work_at(log, offset).is_visible == true ? Decision::kCommit : Decision::kAbort;
        if (batch.work == 0) markers[batch.producer] = batch.marker;
        require(batch.work == 0 || markers[batch.producer] == fate,
                "the next marker is that of the record");
      }
    }
    std::multiset<std::int64_t> inputs;
    for (const Work& work : application_.works) {
      require(!work.is_acknowledged || work.is_visible == true, "an acknowledged commit is read");
      if (work.is_visible == true) inputs.insert(work.input);
    }
    check_inputs(inputs, nodes_[0].state);
  }

  /// Counts the records that a repaired log has of each visible transaction.
  void count_restored(const State& state, const FoundLog& found, std::int64_t cut_ms,
                      std::map<std::size_t, std::size_t>& counts) {
    const std::size_t log = log_of(found.log);
    const Transactions::Log& known = state.transactions().partition(found.log);
    std::int64_t compacted_end = 0;
    for (const Base& base : bases_)
      if (base.log == log && base.mark_ms < cut_ms)
        compacted_end = std::max(compacted_end, base.end);
    std::map<std::int64_t, Batch> answer;
    for (std::int64_t offset = 0; offset < found.end.offset; ++offset)
      answer[offset] = batch_at(log, offset);
    for (const auto& [offset, is_visible] : deliver(answer, known.aborted)) {
      if (is_visible) ++counts[batch_at(log, offset).work];
      if (is_visible == work_at(log, offset).is_visible) continue;
      require(!is_visible, "a restore shows no aborted record");
      require(offset >= compacted_end, "a restore undoes nothing that a base relies on");
    }
  }

  /// The state and each log end at their own moments.
  void check_restore(std::int64_t time_ms, bool is_loss) {
    State state(kStateGroup);
    std::size_t position = 0;
    for (const std::int64_t cut_ms = time_ms + world_.up_to(1000);
         position < world_.entries.size() && world_.entries[position].time_ms <= cut_ms; ++position)
      world_.entries[position].apply_to(state, position);
    const auto apply = [&](const command::Transact& command) {
      StateEntry{encode_command(command)}.apply_to(state, position++);
    };
    command::RepairTransactions repair{is_loss ? "" : "restored", {}, /*is_last=*/true};
    std::map<GroupId, FoundLog> logs;
    std::array<std::int64_t, kLogs> cuts_ms{};
    for (std::size_t log = 0; log < kLogs; ++log) {
      cuts_ms[log] = time_ms + world_.up_to(1000);
      const auto is_kept = [&](const Batch& batch) { return batch.time_ms <= cuts_ms[log]; };
      repair.logs.push_back(
          {group_of(log), {std::ranges::count_if(world_.logs[log].batches, is_kept)}});
      logs[group_of(log)] = repair.logs.back();
    }
    std::multiset<std::int64_t> reported;
    for (const Casualty& commit : state.transactions().casualties(logs))
      if (is_loss && commit.cause == Casualty::Cause::kTorn)
        reported.insert(commit.transaction->producer_id);
    const TransactionalIds ids = state.transactions().ids();
    for (std::size_t nodes = 1 + world_.pick(2); nodes > 0; --nodes) apply({repair});
    for (const auto& [id, owner] : ids.all())
      require(state.transactions().check_owner(id, owner.producer) != ErrorCode::kNone,
              "a restore fences all producers");

    std::map<std::size_t, std::size_t> counts;
    for (const FoundLog& found : repair.logs) {
      const PartitionTransactions known = state.transactions().partition(found.log);
      for (const AbortedRange& range : known.aborted.all())
        require(range.last < found.end.offset, "aborted ranges end within their log");
      for (const auto& [producer, open] : known.open)
        apply({command::Marked{found.log, producer, open.number, {found.end.offset + 1}}});
      count_restored(state, found, cuts_ms[log_of(found.log)], counts);
    }
    std::multiset<std::int64_t> inputs;
    for (const auto& [number, count] : counts) {
      const Work& work = application_.works[number];
      require(count == work.records || reported.extract(work.producer),
              "a restored transaction is whole, absent or reported");
      inputs.insert(work.input);
    }
    if (!is_loss) check_inputs(inputs, state);
  }

  World world_;
  std::deque<Node> nodes_;
  Application application_;
  std::deque<Client> clients_;
  std::array<Client*, 3> newest_{};  // by id; older ones go on until they are fenced
  std::vector<Base> bases_;
  bool cleans_ = false;  // compactors remove aborted records
};

}  // namespace
}  // namespace sluice::kafka::test

int main(int count, char** arguments) {
  if (count != 3) return std::puts("usage: kafka_transaction_simulation FIRST_SEED LAST_SEED"), 2;
  std::ptrdiff_t commits = 0;
  for (auto seed = std::stoull(arguments[1]); seed <= std::stoull(arguments[2]); ++seed) {
    try {
      commits += sluice::kafka::test::Simulation(seed).run();
    } catch (const std::exception& error) {
      std::printf("FAILED seed=%llu %s\n", seed, error.what());
      return 1;
    }
  }
  std::printf("ok: %td commits\n", commits);
  return commits > 0 ? 0 : 1;
}
