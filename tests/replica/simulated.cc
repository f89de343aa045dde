// The simulator's own machine: a hash over all commands, so that each lost, repeated or misplaced
// one shows. With the first argument `disk` it stores its state, with `memory` it does not.
// `upgrade` adds versions, digests and the id of the log. `compaction` and `moves` run compaction/
// instead. The other modes have a user's mistakes.
#include <array>
#include <cstring>
#include <string>
#include <string_view>

#include "engine/simulator/states/simulate.h"
#include "tests/replica/compaction/simulate.h"
#include "wire/checksum.h"

namespace {

class Chain : public sluice::StateMachine {
 public:
  explicit Chain(sluice::SimulatedStore* store) : store_(store) {}

  Position open() override {
    if (store_ != nullptr) store_->bytes.copy(reinterpret_cast<char*>(&state_), sizeof state_);
    return state_.position;
  }
  void apply(std::span<const Entry> batch, Replies& replies) override {
    for (const Entry& entry : batch) {
      state_.hash = state_.hash * factor() + sluice::checksum(entry.data);
      replies.set(entry, text());
    }
    save(replies.position());
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([copy = text(), item = digest_item()](SnapshotWriter& out) {
      out.put(copy);
      if (!item.empty()) out.add_to_digest(item);
    });
  }
  void restore(SnapshotReader& in) override {
    state_.hash = std::stoull(in.get().value());
    save(in.position());
  }
  void clear() override {
    if (store_ == nullptr) return StateMachine::clear();
    state_.hash = 0;
    save({});
  }
  [[nodiscard]] std::string text() const { return std::to_string(state_.hash); }

 protected:
  [[nodiscard]] virtual std::uint64_t factor() const { return 31; }
  [[nodiscard]] virtual std::string digest_item() const { return {}; }
  void set_log_id(std::string_view id) {
    state_.log_id = {};
    id.copy(state_.log_id.data(), state_.log_id.size() - 1);
    save(state_.position);
  }
  [[nodiscard]] std::string log_id() const { return state_.log_id.data(); }

 private:
  void save(const Position& position) {
    state_.position = position;
    if (store_ != nullptr) store_->bytes.assign(reinterpret_cast<char*>(&state_), sizeof state_);
  }

  sluice::SimulatedStore* store_;
  struct {
    Position position;
    std::uint64_t hash = 0;
    std::array<char, 256> log_id{};
  } state_;
};

/// Each version hashes with another factor.
class Versioned : public Chain {
 public:
  explicit Versioned(sluice::SimulatedStore& store) : Chain(&store) {}
  void on_active_version(std::uint32_t version) override { active_ = version; }
  void save_log_id(std::string_view id) override { set_log_id(id); }
  std::string load_log_id() override { return log_id(); }

 protected:
  std::uint64_t factor() const override { return 31 + 2 * active_; }
  std::string digest_item() const override { return text(); }

 private:
  std::uint32_t active_ = 0;
};

/// Behaves as version 2 before that is active.
struct Hasty : Versioned {
  using Versioned::Versioned;
  std::uint64_t factor() const override { return 35; }
};

/// Stands for a clock, or for random numbers.
std::uint64_t calls = 0;

struct WithClock : Versioned {
  using Versioned::Versioned;
  std::uint64_t factor() const override { return ++calls % 100 == 0 ? 3 : 31; }
};

/// The clock is in a part of the state that text() leaves out.
struct WithHiddenClock : Versioned {
  using Versioned::Versioned;
  std::string digest_item() const override { return text() + std::to_string(began); }
  std::uint64_t began = ++calls;
};

template <class Machine>
std::unique_ptr<Chain> make_chain(sluice::SimulatedStore& store) {
  return std::make_unique<Machine>(store);
}

std::string draw_command(sluice::Dice& dice) {
  const std::uint64_t size = dice.below(200) == 0 ? dice.below(15'000) : dice.below(20);
  return size == 0 ? "" : std::to_string(dice.below(1'000'000)) + std::string(size, 'x');
}

}  // namespace

int main(int argc, char** argv) {
  const std::string_view mode = argc > 1 ? argv[1] : "";
  if (mode == "compaction" || mode == "moves")
    return sluice::sim::compacted::simulate(argc - 1, argv + 1, /*moves=*/mode == "moves");
  sluice::Simulation<Chain> simulation{.command = draw_command, .describe = &Chain::text};
  simulation.make = [stores = mode == "disk"](sluice::SimulatedStore& store) {
    return std::make_unique<Chain>(stores ? &store : nullptr);
  };
  if (mode == "upgrade" || mode == "hasty") {
    simulation.version = 2;
    simulation.make = mode == "hasty" ? make_chain<Hasty> : make_chain<Versioned>;
    simulation.make_previous = make_chain<Versioned>;
  }
  if (mode == "clock") simulation.make = make_chain<WithClock>;
  if (mode == "hidden-clock") simulation.make = make_chain<WithHiddenClock>;
  return sluice::simulate<Chain>(argc - 1, argv + 1, simulation);
}
