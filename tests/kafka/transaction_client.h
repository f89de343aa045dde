// A transactional producer for transaction_simulation.cc. While it owns the input, each transaction
// consumes one record of it. It repeats a request on a new connection, and the old one can still
// arrive. After the upgrade, a new producer has either protocol: the old one, or that of KIP-890.
#pragma once

#include "tests/kafka/transaction_world.h"

namespace sluice::kafka::test {

/// A transaction, as its client and the readers know it.
struct Work {
  std::int64_t producer = 0;
  std::int64_t input = -1;  // the offset that it consumes, if any
  std::size_t records = 0;  // acknowledged
  bool asks_commit = false, is_acknowledged = false;
  std::optional<bool> is_visible{};
};

struct Application {
  std::deque<Work> works{1};  // 0 stands for none
  std::string owner;          // the transactional id that has the input
  std::int32_t generation = 0;
  std::map<std::string, std::size_t> inits;  // by id: the requests that have reached a coordinator
  bool is_upgraded = false;
  bool stops = false;
};

class Client {
 public:
  Client(World& world, std::deque<Node>& nodes, Application& application, std::string id)
      : world_(world),
        nodes_(nodes),
        application_(application),
        id_(std::move(id)),
        ends_epochs_(application.is_upgraded && world.pick(3) > 0) {
    init();
  }

  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  using Sender = TransactionCoordinator::Sender;
  using Request = std::function<void(Node&, const Sender&)>;
  using Next = std::function<void(Verdict)>;

  /// `target` follows the leader. Without `insists`, the client may give up.
  void ask(const std::size_t& target, const Request& request, const Next& next,
           bool insists = true) {
    if (application_.stops) return;
    const std::size_t node = target;
    if (connected_ns_[node] == 0) connected_ns_[node] = world_.now_ms * 1'000'000;
    const auto take = [=, this, &target, attempt = ++attempt_](Verdict verdict) {
      using enum ErrorCode;
      if (attempt != attempt_) return;
      ++attempt_;
      if (verdict.error == kRequestTimedOut) connected_ns_[node] = 0;
      const std::array passing{kRequestTimedOut,     kNotCoordinator,    kCoordinatorNotAvailable,
                               kNotLeaderOrFollower, kNotEnoughReplicas, kConcurrentTransactions};
      if (std::ranges::count(passing, verdict.error) == 0 || (!insists && world_.fault(30)))
        return next(verdict);
      ask(target, request, next, insists);
    };
    const auto answer = [this, take, term = world_.term, sent_ms = world_.now_ms](Verdict verdict) {
      require(verdict.error != ErrorCode::kConcurrentTransactions || term != world_.term ||
                  world_.now_ms >= sent_ms + TransactionCoordinator::kHoldMs,
              "a request waits for the previous transaction");
      world_.after(world_.delay_ms(), [=] { take(verdict); });
    };
    const Sender sender{connected_ns_[node], [] { return false; }, answer};
    world_.after(world_.delay_ms() * 2, [=, this] { request(nodes_[node], sender); });
    world_.after(60, [take] { take({ErrorCode::kRequestTimedOut}); });
  }

  void ask_coordinator(const Request& request, const Next& next) {
    const auto checked = [request](Node& node, const Sender& sender) {
      node.coordinator ? request(node, sender) : sender.answer({ErrorCode::kNotCoordinator});
    };
    ask(world_.coordinator, checked, next);
  }

  bool fails(Verdict verdict) { return has_ended_ = verdict.error != ErrorCode::kNone; }

  void init() {
    position_ = -1;
    const std::int32_t timeout_ms = world_.fault(30) ? 150 : 2000;
    ask_coordinator(
        [=, this, producer = producer_](Node& node, const Sender& sender) {
          ++application_.inits[id_];
          node.coordinator->init(id_, producer, timeout_ms, sender);
        },
        [this](Verdict verdict) {
          producer_ = {verdict.producer_id, verdict.producer_epoch};
          if (!fails(verdict)) begin();
        });
  }

  /// The fetch is linearizable.
  void fetch_position() {
    Node& node = nodes_[world_.coordinator];
    node.catch_up([this, &node, generation = application_.generation] {
      generation_ = generation;
      if (node.groups) {
        OffsetFetchRequest request{.group_id = "g", .require_stable = true};
        request.topics.emplace().push_back({"t", {kLogs}});
        const auto result = node.groups->fetch(request, reads_all).topics.at(0).partitions.at(0);
        if (result.error_code == ErrorCode::kNone)
          position_ = std::max<std::int64_t>(result.committed_offset, 0);
      }
      open();
    });
  }

  void begin() { position_ < 0 && application_.owner == id_ ? fetch_position() : open(); }

  void open() {
    work_ = application_.works.size();
    application_.works.push_back({producer_.id, position_});
    add(world_.pick(kLogs));
  }

  void add(std::size_t log) {
    if (log >= kLogs) return position_ >= 0 ? send_offset() : end(world_.pick(3) > 0);
    if (ends_epochs_) return produce(log);
    ask_coordinator(
        [this, log, producer = producer_](Node& node, const Sender& sender) {
          node.coordinator->add(id_, producer, {{group_of(log), node.views[log].end}}, sender);
        },
        [this, log](Verdict verdict) {
          if (!fails(verdict)) produce(log);
        });
  }

  /// After a batch without an outcome, a client aborts and begins a new epoch.
  void produce(std::size_t log) {
    const auto next = [this, log](Verdict verdict) {
      require(verdict.error != ErrorCode::kInvalidTxnState, "an added partition takes batches");
      if (verdict.error != ErrorCode::kNone && ends_epochs_) return end(false);
      if (verdict.error != ErrorCode::kNone)
        return world_.pick(2) ? init() : end(false, /*inits=*/true);
      ++application_.works[work_].records;
      add(log + 1 + world_.pick(2));
    };
    ask(
        world_.logs[log].leader,
        [this, log, producer = producer_, work = work_](Node& node, const Sender& sender) {
          node.produce(id_, producer, log, work, ends_epochs_, sender.answer);
        },
        next, /*insists=*/false);
  }

  void send_offset() {
    TxnOffsetCommitRequest request{id_, "g", producer_.id, producer_.epoch, generation_, "m"};
    request.topics.push_back({"t", {{kLogs, position_ + 1}}});
    ask_coordinator(
        [this, request, producer = producer_](Node& node, const Sender& sender) {
          if (!node.coordinator->admits_offsets(id_, producer, sender.connected_ns)) return;
          node.groups->commit_in_transaction(
              request, reads_all, [sender](const TxnOffsetCommitResponse& response) {
                sender.answer({response.topics.at(0).partitions.at(0).error_code});
              });
        },
        [this](Verdict verdict) {
          if (verdict.error != ErrorCode::kNone) position_ = -1;
          end(position_ >= 0 && world_.pick(4) > 0);
        });
  }

  void end(bool commits, bool inits = false) {
    application_.works[work_].asks_commit = commits;
    ask_coordinator(
        [=, this, producer = producer_](Node& node, const Sender& sender) {
          if (ends_epochs_) return node.coordinator->end_with_epoch(id_, producer, commits, sender);
          node.coordinator->end(id_, producer, commits, sender);
        },
        [=, this](Verdict verdict) {
          require(verdict.error != ErrorCode::kInvalidTxnState, "a repeated end succeeds");
          if (commits && verdict.error == ErrorCode::kTransactionAbortable) return end(false);
          require(!ends_epochs_ || verdict.error == ErrorCode::kNone || application_.inits[id_] > 1,
                  "only another InitProducerId ends a producer of KIP-890");
          if (fails(verdict)) return;
          if (ends_epochs_) producer_ = {verdict.producer_id, verdict.producer_epoch};
          application_.works[work_].is_acknowledged = commits;
          if (commits && position_ >= 0) ++position_;
          inits ? init() : begin();
        });
  }

  static bool reads_all(const Topic&) { return true; }

  World& world_;
  std::deque<Node>& nodes_;
  Application& application_;
  const std::string id_;
  const bool ends_epochs_;  // KIP-890
  ProducerName producer_{};
  std::array<std::int64_t, kNodes> connected_ns_{};
  std::uint64_t attempt_ = 0;
  std::size_t work_ = 0;
  std::int64_t position_ = -1;  // in the input; -1: it does not consume
  std::int32_t generation_ = 0;
  bool has_ended_ = false;
};

}  // namespace sluice::kafka::test
