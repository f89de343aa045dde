// The simulator's own machine: a hash over all commands, so that each lost, repeated or misplaced
// one shows. With the first argument `disk` it stores its state, with `memory` it does not.
#include <cstring>
#include <string>
#include <string_view>

#include "tests/sim/states/simulate.h"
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
      state_.hash = state_.hash * 31 + sluice::checksum(entry.data);
      replies.set(entry, text());
    }
    save(replies.position());
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([copy = text()](SnapshotWriter& out) { out.put(copy); });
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

 private:
  void save(const Position& position) {
    state_.position = position;
    if (store_ != nullptr) store_->bytes.assign(reinterpret_cast<char*>(&state_), sizeof state_);
  }

  sluice::SimulatedStore* store_;
  struct {
    Position position;
    std::uint64_t hash = 0;
  } state_;
};

std::string draw_command(sluice::Dice& dice) {
  const std::uint64_t size = dice.below(200) == 0 ? dice.below(15'000) : dice.below(20);
  return size == 0 ? "" : std::to_string(dice.below(1'000'000)) + std::string(size, 'x');
}

}  // namespace

int main(int argc, char** argv) {
  const bool stores = argc > 1 && argv[1] == std::string_view("disk");
  const auto make = [stores](sluice::SimulatedStore& store) {
    return std::make_unique<Chain>(stores ? &store : nullptr);
  };
  return sluice::simulate<Chain>(argc - 1, argv + 1,
                                 {.command = draw_command, .describe = &Chain::text, .make = make});
}
