// Runs the cutter, the rounds and the ledger as three nodes do, in an order that follows from a
// seed. The log is a model that loses proposals, and a node can learn late that it was replaced.
//
// usage: redis_primary_simulation FIRST LAST
#include <array>
#include <cstdio>
#include <random>
#include <stdexcept>
#include <vector>

#include "tests/redis/stream_model.h"
#include "tools/listeners/redis/log/cutter.h"
#include "tools/listeners/redis/log/rounds.h"

namespace sluice::redis::test {
namespace {

void expect(bool condition, const char* rule) {
  if (!condition) throw std::logic_error(rule);
}

struct Answer {
  std::string shows;            // the data of Redis after the command
  std::size_t known_bytes = 0;  // what any client had seen when the request was sent
};
using Answers = std::vector<Answer>;

struct Proposal {
  std::string entry;
  std::uint64_t ticket = 0, end = 0;
  bool is_last = false;
  std::size_t index = 0;  // 0: not in the log
};
struct Barrier {
  std::uint64_t ticket;
  std::size_t index;  // the end of the log when it began
};

struct Primary {
  Primary(std::uint64_t claim_id, std::uint64_t offset)
      : cutter(claim_id, offset), rounds(offset) {}
  Cutter cutter;
  Rounds<Answers> rounds;
  Answers unsorted;
  bool awaits_role = false;
  std::deque<Proposal> proposals;
  std::deque<Barrier> barriers;
};

struct Stored {
  std::size_t index = 0;
  std::string bytes;
};
struct Frozen {
  Ledger ledger;
  std::size_t index;
  std::optional<std::string> rdb{};
};

struct Node {
  Ledger ledger;
  ModelRedis redis;
  std::size_t applied = 0;
  bool is_cut_off = false;  // It applies nothing meanwhile.
  std::optional<Claim> unsent_claim;
  std::uint64_t claim_id = 0;
  std::optional<Primary> primary;
  std::optional<Frozen> frozen;
};

class World {
 public:
  explicit World(std::uint64_t seed) : random_(seed) {}

  /// Returns the number of replies that clients got.
  std::size_t run() {
    for (int step = 0; step < 6000; ++step) {
      Node& node = nodes_[below(nodes_.size())];
      if (node.primary && below(3) != 0) {
        serve(node, *node.primary);
      } else {
        follow(node);
      }
    }
    for (Node& node : nodes_) {
      restart(node);
      while (node.applied < log_.size()) apply(node);
      expect(node.redis.data == truth_.data, "each Redis ends with the stream of the log");
    }
    return released_;
  }

 private:
  std::size_t below(std::size_t count) { return random_() % count; }

  void commit(const std::string& entry) {
    log_.emplace_back(term_, entry);
    std::visit([&](const auto& content) { truth_.take(content, term_); }, *decode_entry(entry));
    expect(truth_.data.size() % kCommandBytes == 0, "the log's stream ends with a whole command");
  }

  void follow(Node& node) {
    const std::size_t roll = below(400);
    if (roll == 0) return restart(node);
    if (roll > 393) node.is_cut_off = !node.is_cut_off;
    if (roll < 3 && !node.primary) {
      term_ = Term(term_.value() + 1);
      node.claim_id = ++ids_;
      node.unsent_claim = Claim{.id = node.claim_id, .term = term_.value()};
    } else if (roll < 40) {
      if (node.unsent_claim) commit(encode(*std::exchange(node.unsent_claim, {})));
    } else if (roll < 80) {
      take_snapshot(node);
    } else if (node.applied < log_.size() && !node.is_cut_off) {
      apply(node);
    }
  }

  void restart(Node& node) {
    node = {};
    if (snapshot_.index == 0) return;
    node.ledger = restore(snapshot_.bytes, node.redis);
    node.applied = snapshot_.index;
  }

  void apply(Node& node) {
    const auto& [term, entry] = log_[node.applied++];
    const auto outcome = node.ledger.apply(entry_of(node.applied, term, entry), node.redis);
    expect(outcome != Ledger::Outcome::kClaimedAhead, "no RDB is ahead of a new claim");
    if (!node.primary) {
      expect(truth_.data.starts_with(node.redis.data), "a follower has only committed writes");
      expect(node.redis.data.size() % kCommandBytes == 0, "a follower gets whole commands");
      if (outcome != Ledger::Outcome::kClaimed || node.ledger.claim().id != node.claim_id) return;
      node.ledger.skip_own_stream();
      node.primary.emplace(node.claim_id, node.ledger.offset());
      return;
    }
    Primary& primary = *node.primary;
    if (outcome == Ledger::Outcome::kClaimed) {
      if (node.frozen && node.frozen->rdb) take_snapshot(node);  // Its writer may be quicker.
      return restart(node);
    }
    if (primary.proposals.empty() || primary.proposals.front().index != node.applied) return;
    if (outcome == Ledger::Outcome::kRefused) return restart(node);
    const Proposal& accepted = primary.proposals.front();
    primary.rounds.confirm(accepted.ticket);
    if (accepted.is_last) primary.rounds.commit(accepted.end);
    primary.proposals.pop_front();
  }

  /// One of its three steps.
  void take_snapshot(Node& node) {
    if (!node.frozen) {
      node.frozen = Frozen{node.ledger, node.applied};
    } else if (!node.frozen->rdb) {
      node.frozen->rdb = node.redis.data;
    } else {
      const Frozen& frozen = *node.frozen;
      Ledger::Rdb rdb{.offset = frozen.rdb->size()};
      const Ledger::Cover cover = node.ledger.cover(frozen.ledger, rdb);
      if (cover == Ledger::Cover::kNotYet) return;
      if (cover == Ledger::Cover::kCommitted) {
        expect(truth_.data.starts_with(*frozen.rdb), "a snapshot has only committed writes");
        snapshot_ = {frozen.index, snapshot_of(frozen.ledger, rdb, *frozen.rdb)};
        check_shortest_log(std::max<std::size_t>(frozen.index, rdb.needs_index.value()));
      }
      node.frozen.reset();
    }
  }

  /// A restore from a backup may end the log at the index that the snapshot names.
  void check_shortest_log(std::size_t end) {
    Node restored;
    restart(restored);
    while (restored.applied < end) apply(restored);
    expect(restored.ledger.offset() == restored.redis.data.size(),
           "the index in a snapshot covers its RDB");
  }

  void serve(Node& node, Primary& primary) {
    std::string& data = node.redis.data;
    switch (below(8)) {
      case 0:  // A write, or a read.
        if (below(requests_a_write_) == 0) data += std::to_string(1000 + ++ids_ % 9000);
        primary.unsorted.push_back({data, known_bytes_});
        break;
      case 1:
        primary.cutter.add(std::string_view(data).substr(primary.cutter.received(), below(40)));
        break;
      case 2:
        if (primary.awaits_role) {
          primary.rounds.set_offset(data.size());
          primary.cutter.cut(data.size());
        } else {
          primary.rounds.close(std::exchange(primary.unsorted, {}));
        }
        primary.awaits_role = !primary.awaits_role;
        break;
      case 3:
        if (auto taken = primary.cutter.take(1 + below(12))) {
          primary.proposals.push_back(
              {taken->entry, primary.rounds.begin_confirmation(), taken->end, taken->is_last});
        }
        break;
      case 4:
        if (primary.rounds.needs_confirmation()) {
          primary.barriers.push_back({primary.rounds.begin_confirmation(), log_.size()});
        }
        break;
      case 5:
        while (!primary.barriers.empty() && primary.barriers.front().index <= node.applied) {
          primary.rounds.confirm(primary.barriers.front().ticket);
          primary.barriers.pop_front();
        }
        break;
      default:
        send_proposal(primary);
    }
    while (const auto answers = primary.rounds.release()) deliver(*answers);
  }

  /// The log gives up some, and takes the next.
  void send_proposal(Primary& primary) {
    const auto next = std::ranges::find(primary.proposals, 0u, &Proposal::index);
    if (next == primary.proposals.end()) return;
    if (below(60) == 0) return (void)primary.proposals.erase(next);
    commit(next->entry);
    next->index = log_.size();
  }

  void deliver(const Answers& answers) {
    for (const Answer& answer : answers) {
      expect(truth_.data.starts_with(answer.shows), "a reply shows only committed writes");
      expect(answer.shows.size() >= answer.known_bytes, "no reply is stale");
      known_bytes_ = std::max(known_bytes_, answer.shows.size());
      ++released_;
    }
  }

  std::mt19937_64 random_;
  std::size_t requests_a_write_ = 2 + below(20);
  std::array<Node, 3> nodes_;
  std::vector<std::pair<Term, std::string>> log_;
  Term term_{};
  Truth truth_;
  Stored snapshot_;
  std::uint64_t ids_ = 0;
  std::size_t known_bytes_ = 0, released_ = 0;
};

}  // namespace
}  // namespace sluice::redis::test

int main(int argc, char** argv) {
  if (argc != 3) return std::puts("usage: redis_primary_simulation FIRST LAST"), 2;
  std::size_t replies = 0;
  for (auto seed = std::stoull(argv[1]); seed <= std::stoull(argv[2]); ++seed) {
    try {
      replies += sluice::redis::test::World(seed).run();
    } catch (const std::exception& error) {
      std::printf("FAILED seed=%llu %s\n", seed, error.what());
      return 1;
    }
  }
  std::printf("%zu replies were checked\n", replies);
  return replies > 0 ? 0 : 1;
}
