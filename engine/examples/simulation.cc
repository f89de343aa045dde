// Counters in the simulator. The machine has a bug that no run without faults shows.
#include <sluice/log_writer.h>
#include <sluice/simulate.h>

#include <map>

struct Counters : sluice::StateMachine {
  using Names = std::vector<std::string_view>;  // an atomic append has several
  std::map<std::string, int> counts;
  void apply(std::span<const Entry> batch, Replies& replies) override {
    for (const Entry& entry : batch)
      for (const auto name : sluice::client::records_of(entry).value_or(Names{}))
        replies.set(entry, std::to_string(++counts[std::string(name)]));
  }
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([&frozen = counts](SnapshotWriter& out) {  // the bug: remove the &
      for (const auto& [name, count] : frozen) out.put(name), out.put(std::to_string(count));
    });
  }
  void restore(SnapshotReader& in) override {
    counts.clear();
    while (const auto name = in.get()) counts[*name] = std::stoi(in.get().value());
  }
};

int main(int argc, char** argv) {
  const auto command = [](sluice::Dice& dice) { return std::string(1, "abc"[dice.below(3)]); };
  const auto describe = [](const Counters& machine) {
    std::string text;
    for (const auto& [name, count] : machine.counts) text += name + std::to_string(count);
    return text;
  };
  return sluice::simulate<Counters>(argc, argv, {.command = command, .describe = describe});
}
