// Servers, receivers and a log in memory, in one thread: each runs until it waits, and a seed
// decides who goes on.
//
// Each record of a server is a commit with a number. What must hold: a server that acknowledges a
// commit has all that were acknowledged before, by whichever server; and so has one that is
// restored.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "engine/simulator/fiber.h"
#include "tests/postgres/wal_writer.h"
#include "tools/postgres/receiver.h"

namespace sluice::postgres {

class World;

/// A machine with a server.
struct Machine {
  std::string name;
  Timeline timeline{1};
  std::string history;
  WalWriter wal;
  std::set<std::uint64_t> numbers;  // of its records
  struct Commit {
    std::uint64_t number;
    Lsn end;
  };
  std::deque<Commit> waiting;
  std::size_t verified = 0;       // of World::acknowledged
  std::map<int, int> slot_users;  // by slot, the number of the receiver that streams
  bool alive = true;
};

class World {
 public:
  explicit World(std::uint64_t seed) : random_(seed) {}
  ~World();

  [[nodiscard]] std::uint64_t below(std::uint64_t limit) { return random_() % limit; }
  [[nodiscard]] bool chance(double probability) {
    return std::uniform_real_distribution<>()(random_) < probability;
  }
  /// Gives the others a turn. Throws Stopped when the world ends.
  void yield();
  /// Begins something that runs beside the rest.
  void spawn(std::function<void()> body);
  /// Runs what was spawned, in random order, for so many turns.
  void run(int turns);

  void commit(Machine& machine, std::uint32_t size_bytes);
  void acknowledge(Machine& machine, Lsn confirmed);
  void fail(std::string what) {
    if (problem.empty()) problem = std::move(what);
  }

  std::string problem;                          // the first one; empty: none
  std::vector<std::uint64_t> acknowledged;      // numbers, in this order
  std::vector<std::vector<std::byte>> entries;  // of the log
  std::uint64_t owner = 0;                      // who may append
  std::uint64_t owners = 0;
  int receivers = 0;

 private:
  std::mt19937_64 random_;
  std::vector<std::unique_ptr<sim::Fiber>> fibers_;
  sim::Fiber* running_ = nullptr;
  bool ending_ = false;
  std::uint64_t next_number_ = 1;
};

class MemoryLog final : public Log {
 public:
  explicit MemoryLog(World& world) : world_(world) {}
  std::optional<LogRecord> last() override;
  std::vector<LogRecord> read(Index from, std::uint32_t count) override;
  void own() override;
  void append(std::span<const std::byte> record) override;
  std::uint64_t committed() const override { return committed_; }
  std::uint64_t appended() const override { return appended_; }
  void turn() override;

 private:
  World& world_;
  std::size_t end_ = 0;
  std::uint64_t owner_ = 0;
  std::uint64_t committed_ = 0, appended_ = 0;
  std::deque<std::vector<std::byte>> in_flight_;
};

class MemoryServer final : public Server {
 public:
  /// Without a slot of its own it waits until no other one that has none is connected.
  MemoryServer(World& world, std::shared_ptr<Machine> machine, bool own_slot = false)
      : world_(world),
        machine_(std::move(machine)),
        id_(++world.receivers),
        slot_(own_slot ? id_ : 0) {}
  ~MemoryServer() override { leave(); }
  ServerState connect(Role role) override;
  std::string history_text(Timeline timeline) override;
  void start(const WalPosition& from) override;
  std::optional<ServerMessage> next() override;
  void keep_connection() override {}
  void confirm(Lsn end) override;

 private:
  void leave();
  void check_alive() const;
  World& world_;
  const std::shared_ptr<Machine> machine_;
  const int id_;
  const int slot_;
  WalPosition at_;
  std::vector<std::byte> sent_;
};

}  // namespace sluice::postgres
