// Runs the ledger on the nodes of the simulator, with its kills, power failures and lost disks.
// Whichever snapshots a replica has read, its Redis must have the stream of the log. It also
// takes part in comparisons and repairs (repair_model.h).
//
// The simulator's commands cannot know the current takeover and offset. So a command is a recipe,
// from which each replica makes the same entry: mostly the next one, sometimes one that must not
// count.
#include "engine/simulator/states/simulate.h"
#include "tests/redis/repair_model.h"

namespace sluice::redis::test {
namespace {

enum Kind : char {
  kTakeover,
  kLateTakeover,
  kSameTakeover,
  kHole,
  kRepeat,
  kOldTakeover,
  kPart,
  kLast,
  kRound,
  kReport
};

std::string random_recipe(Dice& dice) {
  if (dice.below(3) == 0)
    return {dice.below(4) == 0 ? kReport : kRound, static_cast<char>(dice.below(60))};
  const std::uint64_t roll = dice.below(32);
  const Kind kind = roll < kPart ? static_cast<Kind>(roll) : roll % 2 == 0 ? kPart : kLast;
  return {kind, static_cast<char>(1 + dice.below(9))};
}

/// What the primary of a takeover writes from `offset` on. Another takeover has other bytes there.
std::string stream_of(std::uint64_t takeover_id, std::uint64_t offset, std::size_t size) {
  std::string bytes;
  for (; bytes.size() < size; ++offset)
    bytes += static_cast<char>('A' + (takeover_id + offset) % 53);
  return bytes;
}

class Machine final : public StateMachine {
 public:
  void apply(std::span<const Entry> batch, Replies& replies) override {
    for (const Entry& recipe : batch) {
      const auto kind = static_cast<Kind>(recipe.text()[0]);
      if (kind >= kRound) {
        take_note(kind, recipe);
        continue;
      }
      const bool counts = kind <= kSameTakeover ? take(takeover_of(kind, recipe), recipe)
                                                : take_piece(kind, recipe);
      replies.set(recipe, counts ? "counts" : "refused");
    }
  }

  /// It offers the ledger three RDBs: a primary's, with writes that the log may never get, a
  /// follower's that is taken some time after the position, and one of the position itself.
  std::unique_ptr<Snapshot> freeze() override {
    repair_.give_up();
    const std::size_t ahead_bytes = kCommandBytes * (1 + ++snapshots_ % 5);
    return Snapshot::of([this, ahead_bytes, frozen = ledger_, truth = truth_,
                         then = redis_.data](SnapshotWriter& writer) {
      const std::string ahead = then + stream_of(truth.takeover_id, then.size(), ahead_bytes);
      for (const std::string& data : {ahead, redis_.data, then}) {
        Ledger::Rdb rdb{.offset = data.size()};
        if (ledger_.cover(frozen, rdb) != Ledger::Cover::kCommitted) continue;
        frozen.write(writer, rdb);
        for (const auto& part :
             {data, std::to_string(truth.takeover_id), truth.data, truth.unfinished}) {
          writer.put(part);
        }
        return;
      }
      throw SnapshotError("the log has not reached the RDB");
    });
  }

  void restore(SnapshotReader& reader) override {
    ledger_ = Ledger::read(reader);
    redis_.data = reader.get().value();
    truth_ = {std::stoull(reader.get().value()), reader.get().value(), reader.get().value()};
    repair_ = RepairModel(ledger_, redis_.data);
    // A round begins while Redis may still be ahead of the log.
    for (int count = 0; count < 2; ++count) step_round(0, Index(1));
  }

  /// The simulator checks the invariant only on a machine that is never restored.
  [[nodiscard]] std::string describe() const {
    return std::to_string(ledger_.takeover().id) + " since " +
           std::to_string(ledger_.era().value()) + ": " + redis_.data.substr(0, ledger_.offset()) +
           (repair_.is_sound() ? "" : " (wrong repair)");
  }

  [[nodiscard]] bool is_sound() const {
    return agrees_ && repair_.is_sound() && ledger_.offset() == truth_.data.size() &&
           redis_.data.starts_with(truth_.data) && redis_.data.size() == ledger_.fed_offset() &&
           redis_.data.size() % kCommandBytes == 0;
  }

 private:
  Takeover takeover_of(Kind kind, const Entry& recipe) const {
    const bool repeats = kind == kSameTakeover && truth_.takeover_id != 0;
    return {.id = repeats ? truth_.takeover_id : recipe.index.value(),
            .term = recipe.term.value() - (kind == kLateTakeover ? 1 : 0),
            .node = static_cast<std::uint32_t>(1 + recipe.index.value() % 3)};
  }

  void take_note(Kind kind, const Entry& recipe) {
    const auto roll = static_cast<std::uint64_t>(recipe.text()[1]);
    if (kind == kReport) return repair_.report(roll, recipe.index);
    step_round(roll, recipe.index);
  }

  void step_round(std::uint64_t roll, Index index) {
    repair_.step(roll, index, ledger_, [this](std::uint64_t offset) {
      const std::size_t size = truth_.data.size();
      return truth_.data + stream_of(truth_.takeover_id, size, offset - std::min(offset, size));
    });
  }

  bool take_piece(Kind kind, const Entry& recipe) {
    if (truth_.takeover_id == 0) return take(takeover_of(kTakeover, recipe), recipe);
    const std::uint64_t id = truth_.takeover_id + (kind == kOldTakeover ? 1 : 0);
    const std::uint64_t offset = truth_.end() + (kind == kHole ? 1 : 0) - (kind == kRepeat ? 1 : 0);
    auto size = static_cast<std::size_t>(recipe.text()[1]);
    while (kind != kPart && (offset + size) % kCommandBytes != 0) ++size;
    const std::string bytes = stream_of(id, offset, size);
    return take(Piece{id, offset, kind != kPart, bytes}, recipe);
  }

  bool take(const auto& content, const Entry& recipe) {
    const bool counts = truth_.take(content, recipe.term);
    const std::string bytes = encode(content);
    const auto outcome = ledger_.apply(entry_of(recipe.index.value(), recipe.term, bytes), redis_);
    agrees_ &= counts == (outcome != Ledger::Outcome::kRefused);
    agrees_ &= outcome != Ledger::Outcome::kTakenOverAhead;  // No log is cut short here.
    if (outcome == Ledger::Outcome::kAccepted) repair_.on_piece(redis_.data);
    if (outcome == Ledger::Outcome::kTakenOver) repair_.on_takeover(ledger_);
    return counts;
  }

  Ledger ledger_;
  ModelRedis redis_;
  Truth truth_;
  RepairModel repair_;
  bool agrees_ = true;
  std::size_t snapshots_ = 0;
};

}  // namespace
}  // namespace sluice::redis::test

int main(int argc, char** argv) {
  using namespace sluice::redis::test;
  return sluice::simulate<Machine>(
      argc, argv,
      {.command = random_recipe, .describe = &Machine::describe, .invariant = &Machine::is_sound});
}
