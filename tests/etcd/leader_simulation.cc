// Three machines with different options share a log. Leaders change and hang, their commands come
// late or never, nodes restart from snapshots, and clocks differ. It checks what leaders propose:
// expiries, limits and compactions.
//
// usage: etcd_leader_simulation --seeds FIRST..LAST
#include <array>
#include <cstdio>
#include <random>

#include "tests/etcd/store_driver.h"
#include "tools/listeners/etcd/proto/store.pb.h"
#include "tools/listeners/etcd/store/machine.h"

namespace sluice::etcd::test {
namespace {

using enum CommandKind;

constexpr std::uint64_t kSecondNs = kLeaseSecondNs, kStepNs = kSecondNs / 5;
constexpr std::uint64_t kHistoryNs = 20 * kSecondNs, kHistoryRevisions = 30, kTtlSecondsMax = 8;

void demand(bool condition, const char* what) {
  if (!condition) throw std::runtime_error(what);
}

template <class Message>
Message parsed(std::string_view bytes) {
  Message message;
  demand(message.ParseFromString(std::string(bytes)), "a message is malformed");
  return message;
}

struct Logged {
  std::string command;
  std::uint64_t term = 0, time_ns = 0;
  std::string reply{};
};

struct Node : Replies {
  void set(const LogEntry&, std::string_view given) override { reply = given; }
  LogPosition position() const override { return {}; }

  /// It keeps only what a snapshot has.
  void restart() {
    auto next = std::make_unique<Machine>(options);
    if (machine) restore(*next, snapshot_of(*machine));
    machine = std::move(next);
    machine->save_log_id("1/5/first");
  }

  Machine::Options options;
  std::unique_ptr<Machine> machine;
  std::uint64_t applied = 0, hangs_until_ns = 0;
  std::string reply;
};

class Run {
 public:
  explicit Run(unsigned seed) : random_(seed), clock_jumps_(seed % 4 == 0), counts_(seed % 3 == 0) {
    for (std::uint32_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i].options = {.request_bytes_max = 1024 * (i + 1),
                           .txn_ops_max = 100 * (i + 1),
                           .history = {counts_ ? 0 : kHistoryNs, counts_ ? kHistoryRevisions : 0}};
      nodes_[i].restart();
    }
  }

  void run() {
    for (int i = 0; i < 1000; ++i) {
      disturb();
      if (below(3) == 0) below(4) == 0 ? write() : use_lease();
      step(/*is_calm=*/clock_jumps_);
    }
    for (Node& node : nodes_) node.hangs_until_ns = 0;
    rest((kTtlSecondsMax + 2) * kSecondNs);
    demand(store_.leases().size() == 0, "a lease does not end");
    rest(counts_ ? AutoCompaction::kRevisionsPeriodNs + kSecondNs : 3 * kHistoryNs);
    demand(limits_.txn_ops == leader().options.txn_ops_max, "the leader's limits do not count");
    demand(std::max<Revision>(store_.view().compact_revision, 1) == oldest_kept(),
           "old history stays");
  }

 private:
  std::uint64_t below(std::uint64_t count) { return random_() % count; }
  Node& leader() { return nodes_[leader_]; }

  void rest(std::uint64_t time_ns) {
    for (const std::uint64_t end_ns = now_ns_ + time_ns; now_ns_ < end_ns;) step(/*is_calm=*/true);
  }

  void disturb() {
    if (clock_jumps_ && below(20) == 0) clock_ns_ -= below(5) * kSecondNs;
    if (below(50) != 0) return;
    if (below(2) == 0) {
      leader().hangs_until_ns = now_ns_ + below(6) * kSecondNs;
    } else {
      leader().restart();
    }
    leader_ = below(nodes_.size());
    ++term_;
    clock_ns_ += below(20) * kSecondNs - 10 * kSecondNs;
  }

  void step(bool is_calm) {
    revisions_[now_ns_] = store_.revision();
    now_ns_ += kStepNs;
    clock_ns_ += kStepNs;
    for (Node& node : nodes_) {
      if (now_ns_ < node.hangs_until_ns) continue;
      if (is_calm || below(2) == 0) catch_up(node);
      for (const std::string& command : node.machine->tick(now_ns_, clock_ns_))
        if (is_calm || below(8) != 0)
          proposed_.emplace(now_ns_ + (is_calm ? 0 : below(8) * kStepNs), command);
    }
    for (; !proposed_.empty() && proposed_.begin()->first <= now_ns_;
         proposed_.erase(proposed_.begin()))
      append_of_leader(proposed_.begin()->second);
  }

  void catch_up(Node& node) {
    const std::uint64_t led_term = &node == &leader() ? term_ : 0;
    if (node.machine->led_term() != led_term)
      node.machine->on_role(Machine::Role::kFollower, Term(term_));
    while (node.applied < log_.size()) {
      const Logged& logged = log_[node.applied++];
      const LogEntry entry = entry_of(logged.command, node.applied, logged.term, logged.time_ns);
      node.machine->apply({&entry, 1}, node);
      demand(node.reply == logged.reply, "the replicas give different replies");
    }
    if (node.machine->led_term() != led_term)
      node.machine->on_role(Machine::Role::kLeader, Term(term_));
  }

  Answer append(const std::string& command) {
    log_.push_back({command, term_, clock_ns_});
    store_.apply(entry_of(command, log_.size(), term_, clock_ns_), log_.back().reply);
    return Answer::decode(log_.back().reply);
  }

  void append_of_leader(const std::string& bytes) {
    const Command command = Command::decode(bytes).value();
    append(bytes);
    if (command.kind == kLead) {
      const auto lead = parsed<pb::Lead>(command.message);
      if (lead.txn_ops_max() != 0) limits_ = {lead.request_bytes_max(), lead.txn_ops_max()};
    }
    for (const auto& [id, until_ns] : promised_)
      demand(now_ns_ >= until_ns || store_.leases().find(id) != nullptr, "a lease ends early");
    demand(store_.view().compact_revision <= oldest_kept(), "a compaction takes recent history");
  }

  Revision oldest_kept() const {
    if (counts_) return std::max<Revision>(store_.revision() - Revision{kHistoryRevisions}, 1);
    const auto then = revisions_.find(now_ns_ - kHistoryNs);
    return then == revisions_.end() ? 1 : then->second;
  }

  /// The three responses have the TTL in the same field.
  void use_lease() {
    const CommandKind kind = std::array{kLeaseGrant, kLeaseKeepAlive, kLeaseTimeToLive}[below(3)];
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(static_cast<LeaseId>(1 + below(3)));
    grant.set_ttl(static_cast<std::int64_t>(1 + below(kTtlSecondsMax)));
    etcdserverpb::LeaseKeepAliveRequest other;
    other.set_id(grant.id());
    const Answer answer =
        append(kind == kLeaseGrant ? command_of(kind, grant) : command_of(kind, other));
    const std::int64_t ttl_s = parsed<etcdserverpb::LeaseKeepAliveResponse>(answer.fields).ttl();
    std::uint64_t& until_ns = promised_[grant.id()];
    if (ttl_s > 0)
      until_ns = std::max(until_ns, now_ns_ + static_cast<std::uint64_t>(ttl_s) * kSecondNs);
  }

  void write() {
    etcdserverpb::TxnRequest request;
    request.add_success()->mutable_request_put()->set_key(std::string(1 + below(1200), 'k'));
    const std::uint64_t ops = below(3) == 0 ? below(250) : 0;
    for (std::uint64_t i = 0; i < ops; ++i) request.add_compare()->set_key("c");
    const Status wanted = request.ByteSizeLong() > limits_.request_bytes ? Status::kRequestTooLarge
                          : ops > limits_.txn_ops                        ? Status::kTooManyOps
                                                                         : Status::kOk;
    demand(append(command_of(kTxn, request)).status == wanted, "a limit is not that of the log");
  }

  std::mt19937_64 random_;
  const bool clock_jumps_;  // back, within a term. Commands are then neither late nor lost.
  const bool counts_;       // The retention is a number of revisions.
  std::array<Node, 3> nodes_;
  std::uint64_t leader_ = 0, term_ = 1, now_ns_ = kHistoryNs, clock_ns_ = 100'000 * kSecondNs;
  std::multimap<std::uint64_t, std::string> proposed_;  // by the time at which they are appended
  std::vector<Logged> log_;

  Store store_;  // It applies each entry at once, and so has what clients see.
  RequestLimits limits_;
  std::map<LeaseId, std::uint64_t> promised_;
  std::map<std::uint64_t, Revision> revisions_;  // by time
};

}  // namespace
}  // namespace sluice::etcd::test

int main(int argc, char** argv) {
  unsigned seed = 0, last = 0;
  if (argc != 3 || std::sscanf(argv[2], "%u..%u", &seed, &last) != 2) {
    std::puts("usage: etcd_leader_simulation --seeds FIRST..LAST");
    return 2;
  }
  try {
    for (; seed <= last; ++seed) sluice::etcd::test::Run(seed).run();
  } catch (const std::runtime_error& error) {
    std::printf("seed %u fails: %s\n", seed, error.what());
    return 1;
  }
}
