// Runs a StateMachine: follows the orders of the shard, applies its deliveries, writes snapshots.
//
// It has two loops, each with an Io of its own, and starts no thread. In a node two threads run
// them (replica.cc), and in the simulator two fibers.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/codec/decompressor.h"
#include "engine/config.h"
#include "engine/replica/requests.h"
#include "engine/replica/sleeper.h"
#include "engine/state/snapshot_files.h"

namespace sluice::shard {
class Mailbox;
}

namespace sluice::replica {

class Runner final : private Replies {
 public:
  Runner(io::Io& machine_io, io::Io& writer_io, const Config& config, GroupId group,
         const ReplicaOptions& options, std::unique_ptr<StateMachine> machine);

  /// The first call. False: the shard has ended.
  [[nodiscard]] bool attach(const std::shared_ptr<shard::Mailbox>& mailbox);
  /// Both return after stop(), when the node stops, or when the machine has thrown.
  void run_machine();
  void run_writer();
  /// The last call, when both loops have ended.
  void detach();

  /// Runs before a state is replaced, so that the notice of it comes first. Set it before attach().
  std::function<void()> await_notices = [] {};

  // Any thread.
  void stop();
  [[nodiscard]] Requests& requests() { return requests_; }
  [[nodiscard]] ReplicaStatus status() const;

 private:
  struct Frozen {
    std::unique_ptr<Snapshot> view;
    LogPosition position;
  };

  void set(const LogEntry& entry, std::string_view reply) override {
    requests_.set_reply(entry, reply);
  }
  LogPosition position() const override { return position_; }

  void finish(const std::string& problem);
  [[noreturn]] void fail_with(const state::Stop& stop);
  void wait_for_news();
  [[nodiscard]] Errc follow_news();
  void apply(const state::Delivery& delivery);
  void activate(std::uint32_t version);
  void between_batches();
  void tell_role();
  void freeze();
  void restore(const state::Orders::Restore& order);
  void report_standing(int error, std::string log_id = {});
  [[nodiscard]] state::Reports::Written write(Frozen frozen);

  io::Io& machine_io_;
  io::Io& writer_io_;
  const ClusterId cluster_;
  const state::SnapshotPaths paths_;
  const std::unique_ptr<StateMachine> machine_;
  const std::shared_ptr<state::ReplicaPort> port_;
  const std::unique_ptr<io::Waker> writer_waker_;
  Requests requests_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> usable_{false};  // the state is one of the committed log
  std::atomic<std::uint64_t> applied_{0};

  // Under the port's lock.
  std::optional<Frozen> frozen_;
  std::string problem_;  // why it has stopped

  // Of the machine's loop.
  Sleeper sleeper_;
  LogPosition position_;
  bool spoiled_ = false;                        // a restore() has begun, and none has ended since
  ReplicaState cause_ = ReplicaState::kFailed;  // of the exception that ends the loop
  std::uint32_t active_version_ = 0;
  state::Facts facts_;
  Index snapshot_at_;
  std::optional<Term> led_;  // as on_role() was told; 0: a follower
  std::vector<state::Lease> deliveries_;
  std::vector<LogEntry> entries_;
  codec::Decompressor decompressor_;
};

}  // namespace sluice::replica
