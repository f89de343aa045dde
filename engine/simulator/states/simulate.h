// Puts your StateMachine into simulated clusters. Link sluice::simulator.
//
//   int main(int argc, char** argv) {
//     return sluice::simulate<Map>(argc, argv, {.command = ..., .describe = ...});
//   }
//
// Each seed makes a cluster of real nodes over simulated disks, networks and clocks. Commands and
// reads arrive at all nodes, while processes are killed, and power, disks and links fail. One more
// machine applies the committed log, entry by entry, and is never restored. Every replica must have
// its state and give its replies, and the digests of their snapshots must agree. So a machine that
// is not deterministic fails. For any other one, the same seed gives the same run.
//
// Everything runs in one thread, on stacks of 256 KiB. A kill ends a machine's call with an
// exception from SnapshotReader or SnapshotWriter, so a `catch (...)` there must throw again.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>

#include "engine/replica/state_machine.h"

#pragma GCC visibility push(default)
namespace sluice {

/// Random numbers that follow from the seed.
class Dice {
 public:
  virtual ~Dice() = default;
  /// Returns a number from 0 to `count` - 1. Precondition: `count` > 0.
  [[nodiscard]] virtual std::uint64_t below(std::uint64_t count) = 0;
};

/// The disk of a machine that stores its state. Its bytes survive a kill. After a power failure
/// they can be those after an earlier call of the machine. A new disk is empty.
struct SimulatedStore {
  std::string bytes;
};

template <class Machine>
struct Simulation {
  /// Returns a command, of at most 16,000 bytes.
  std::function<std::string(Dice&)> command{};
  /// Returns the state as text: the same text for equal states.
  std::function<std::string(const Machine&)> describe{};
  /// Optional: returns false if the state breaks a rule of yours.
  std::function<bool(const Machine&)> invariant{};
  /// Optional if the machine has a default constructor. The store outlives the machine.
  std::function<std::unique_ptr<Machine>(SimulatedStore&)> make{};
  /// Optional: ReplicaOptions::version of this machine. The replicas then begin with the version
  /// before it, and are upgraded and downgraded one by one. `describe` must not show the active
  /// one.
  std::uint32_t version = 0;
  /// Optional: makes the machine of the version before. Without it, `make` does.
  std::function<std::unique_ptr<Machine>(SimulatedStore&)> make_previous{};
};

/// Runs the seeds that the arguments name: `--seeds FIRST..LAST` (default 1..100), `--trace`.
/// Prints the first seed that fails, with the broken rule. Returns the exit status: 0 if all seeds
/// pass, 1 if one fails, 2 if an argument is wrong.
[[nodiscard]] int simulate_any(int argc, const char* const* argv,
                               const Simulation<StateMachine>& simulation);

template <class Machine>
[[nodiscard]] int simulate(int argc, const char* const* argv, const Simulation<Machine>& typed) {
  const auto untyped = [](const auto& function) {
    return
        [&function](const StateMachine& any) { return function(static_cast<const Machine&>(any)); };
  };
  Simulation<StateMachine> simulation{.command = typed.command, .version = typed.version};
  if (typed.make_previous) simulation.make_previous = typed.make_previous;
  if (typed.describe) simulation.describe = untyped(typed.describe);
  if (typed.invariant) simulation.invariant = untyped(typed.invariant);
  if (typed.make) {
    simulation.make = typed.make;
  } else if constexpr (std::is_default_constructible_v<Machine>) {
    simulation.make = [](SimulatedStore&) { return std::make_unique<Machine>(); };
  }
  return simulate_any(argc, argv, simulation);
}

}  // namespace sluice
#pragma GCC visibility pop
