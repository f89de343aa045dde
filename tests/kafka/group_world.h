// The time, the log and the nodes of the simulations of consumer groups. All have the group
// "g" and the topic "t".
#pragma once

#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/groups/coordinator.h"

namespace sluice::kafka::test {

inline constexpr std::int32_t kPartitions = 6, kSessionMs = 2000, kRebalanceMs = 3000;
inline constexpr GroupId kStateGroup(1), kFirstLog(2);
using Partitions = std::set<std::int32_t>;
inline const Coordinator::MayRead kAnybody = [](const Topic&) { return true; };

inline void require(bool holds, const char* rule) {
  if (!holds) throw std::runtime_error(rule);
}

inline GroupId log_of(std::int32_t partition) {
  return GroupId(kFirstLog.value() + static_cast<std::uint32_t>(partition));
}

/// Time, chance, the committed log, and the facts for the rules.
struct World {
  explicit World(std::uint64_t seed) : bits(seed) {}

  std::uint64_t random() {
    std::uint64_t z = bits += 0x9E37'79B9'7F4A'7C15;
    z = (z ^ z >> 30) * 0xBF58'476D'1CE4'E5B9;
    z = (z ^ z >> 27) * 0x94D0'49BB'1331'11EB;
    return z ^ z >> 31;
  }
  std::int64_t below(std::int64_t count) {
    return static_cast<std::int64_t>(random() % static_cast<std::uint64_t>(count));
  }
  bool fault(std::int64_t one_in) { return has_faults && below(one_in) == 0; }
  std::int64_t delay() { return fault(30) ? below(2500) : 1 + below(10); }

  void after(std::int64_t ms, std::function<void()> event) {
    events.emplace(now_ms + ms, std::move(event));
  }
  void run(std::int64_t ms) {
    const std::int64_t end_ms = now_ms + ms;
    while (!events.empty() && events.begin()->first <= end_ms) {
      auto event = events.extract(events.begin());
      now_ms = event.key();
      event.mapped()();
    }
    now_ms = end_ms;
  }

  Verdict apply(State& to, std::size_t position) const {
    const auto& [entry_term, bytes] = log[position];
    return to.apply({Index(position + 1), entry_term, std::as_bytes(std::span(bytes))});
  }

  /// Each commit has an offset of its own, so the state tells which one took effect.
  void append(std::string bytes) {
    log.emplace_back(term, std::move(bytes));
    apply(truth, log.size() - 1);
    if (on_append) on_append();
    const StoredGroup* const group = truth.find_group("g");
    for (std::int32_t partition = 0; group != nullptr && partition < kPartitions; ++partition) {
      const auto found = group->offsets.find(log_of(partition));
      if (found == group->offsets.end()) continue;
      const std::int64_t offset = found->second.offset;
      if (!landed_at.emplace(offset, log.size()).second) continue;
      const int writer = writers.at(offset);
      if (writer == kOperator) owners[partition] = {log.size(), kOperator};
      require(owners[partition].process == writer, "1: an earlier owner overwrote an offset");
    }
  }

  std::int64_t new_offset(int writer) {
    const auto offset = static_cast<std::int64_t>(writers.size());
    writers[offset] = writer;
    return offset;
  }

  static constexpr int kOperator = -1;
  struct Owner {
    std::size_t since = 0;  // position in the log
    int process = 0;
  };

  std::uint64_t bits;
  std::int64_t now_ms = 1;
  bool has_faults = true;
  std::multimap<std::int64_t, std::function<void()>> events;

  Term term{1};
  std::size_t leader = 0;
  std::vector<std::pair<Term, std::string>> log;
  State truth{kStateGroup};
  std::function<void()> on_append;

  std::map<std::int64_t, int> writers;
  std::map<std::int64_t, std::size_t> landed_at;
  std::map<std::int32_t, Owner> owners;
  std::map<std::int32_t, std::size_t> acknowledged;  // the position of the newest commit
  std::int64_t unanswered = 0;
};

/// A node with a replica. Its commands reach whichever node leads, in their order.
class Node final : public Coordinator::Host {
 public:
  Node(World& world, std::size_t number) : world_(world), number_(number) { step(); }

  void propose(const Command& command, std::function<void(ErrorCode)> done) override {
    waiting_.push_back({encode_command(command), std::move(done)});
  }
  std::int64_t now_ms() const override { return world_.now_ms; }
  std::uint64_t random() override { return world_.random(); }

  /// Calls `reader` when the state has all that is committed now.
  void read(std::function<void()> reader) { reads_.emplace_back(world_.log.size(), reader); }

  [[nodiscard]] Term term() const { return term_; }
  [[nodiscard]] bool knows_the_term() const { return term_ == world_.term; }

  /// The process ends. Its clients hear nothing.
  void kill() {
    ++life;
    coordinator.reset();
    for (auto& [position, done] : std::exchange(sent_, {})) done(ErrorCode::kNotCoordinator);
    for (auto& [bytes, done] : std::exchange(waiting_, {})) done(ErrorCode::kNotCoordinator);
  }

  std::optional<Coordinator> coordinator;
  std::size_t applied = 0;
  std::int64_t cut_until_ms = 0;
  int life = 0;

 private:
  void step() {
    world_.after(1 + world_.below(40), [this] { step(); });
    if (coordinator) coordinator->tick();
    if (world_.now_ms < cut_until_ms) return;
    for (auto& [bytes, done] : std::exchange(waiting_, {})) {
      const bool times_out = world_.fault(25);
      if (!times_out || world_.below(2) == 0) world_.append(std::move(bytes));
      times_out ? done(ErrorCode::kCoordinatorNotAvailable)
                : (void)sent_.emplace(world_.log.size() - 1, std::move(done));
    }
    if (!world_.fault(3)) catch_up();
  }

  void catch_up() {
    while (applied < world_.log.size()) {
      const std::size_t position = applied++;
      if (const Term term = world_.log[position].first; term != std::exchange(term_, term)) {
        coordinator.reset();
        if (term == world_.term && world_.leader == number_)
          coordinator.emplace(term, state_, *this, kSessionMs);
      }
      const Verdict verdict = world_.apply(state_, position);
      if (auto done = sent_.extract(position)) done.mapped()(verdict.error);
    }
    for (auto& [position, reader] : std::exchange(reads_, {})) reader();
  }

  World& world_;
  const std::size_t number_;
  State state_{kStateGroup};
  Term term_{1};
  std::vector<std::pair<std::string, std::function<void(ErrorCode)>>> waiting_;
  std::map<std::size_t, std::function<void(ErrorCode)>> sent_;
  std::vector<std::pair<std::size_t, std::function<void()>>> reads_;
};

/// Runs the seeds that the arguments name.
template <class Run>
int run_seeds(int argc, char** argv) {
  if (argc != 3) {
    std::fprintf(stderr, "usage: %s FIRST_SEED LAST_SEED\n", argv[0]);
    return 2;
  }
  const std::uint64_t first = std::strtoull(argv[1], nullptr, 10);
  const std::uint64_t last = std::strtoull(argv[2], nullptr, 10);
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    try {
      Run(seed).check();
    } catch (const std::runtime_error& broken) {
      std::printf("FAILED seed=%s rule %s\n", std::to_string(seed).c_str(), broken.what());
      return 1;
    }
  }
  std::printf("seeds %s to %s pass\n", argv[1], argv[2]);
  return 0;
}

}  // namespace sluice::kafka::test
