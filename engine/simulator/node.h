// A machine with a node on it: starts it, stops it, kills it, pulls the plug. The node's code is
// the one that serves users; only the Io below it is another.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "engine/config.h"
#include "engine/shard/shard.h"
#include "engine/simulator/counted_producer.h"
#include "engine/simulator/local_producer.h"
#include "engine/simulator/process.h"

namespace sluice::sim {

class Node {
 public:
  enum class State : std::uint8_t {
    kDown,      // no process
    kStarting,  // recovering; shards do not serve yet
    kUp,        // all shards run
    kFailed,    // the node stopped by itself, or did not start; failure() says why
  };

  /// What sees the node from inside, between two steps of its shards.
  class Watcher {
   public:
    virtual ~Watcher() = default;
    /// A shard recovered and has not said a word yet.
    virtual void on_recovered(Node& node, shard::Shard& shard) = 0;
    virtual void on_step(Node& node, shard::Shard& shard) = 0;
    /// Bytes leave a socket of the node.
    virtual void on_sent(Node& node, const Socket& socket, std::span<const std::byte> bytes) = 0;
    /// The process is gone, however it ended.
    virtual void on_gone(Node& node) = 0;
  };

  Node(World& world, Network& network, Machine& machine, Config config, Watcher& watcher);
  ~Node();

  void start();
  /// As Engine::request_stop() does. The process ends by itself.
  void stop();
  /// As SIGTERM does: it first waits as for Engine::prepare_stop().
  void stop_when_relieved();
  /// As SIGKILL does: the machine goes on.
  void kill();
  void power_off();
  void pause();
  void resume();
  /// As a listener of this process does. Precondition: the state is kUp.
  void claim(std::vector<GroupId> groups);

  /// The next process is that of a node which joins the cluster, on an empty disk.
  void join_as(NodeId id, std::vector<std::byte> catalogue);
  /// For the next starts.
  [[nodiscard]] Config& next_config() { return config_; }

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] bool paused() const { return process_ && process_->paused(); }
  /// There is a process, whatever it does.
  [[nodiscard]] bool has_process() const { return process_ && !process_->ended(); }
  [[nodiscard]] std::size_t number() const { return machine_.number; }
  [[nodiscard]] NodeId id() const { return config_.node_id; }
  [[nodiscard]] const std::string& name() const { return machine_.name; }
  /// Precondition: has_process().
  [[nodiscard]] Process& process() { return *process_; }
  [[nodiscard]] Machine& machine() { return machine_; }
  [[nodiscard]] const Config& config() const { return config_; }
  [[nodiscard]] std::uint64_t starts() const { return starts_; }
  /// Shards that run, by number; nullptr where none does.
  [[nodiscard]] const std::vector<shard::Shard*>& shards() const { return shards_; }

  /// Of the last start that came so far.
  [[nodiscard]] std::uint32_t shard_count() const { return identity_.shards; }
  [[nodiscard]] DirectoryId directory_id() const { return identity_.directory; }
  [[nodiscard]] ShardId stream_of(ShardId shard) const { return identity_.stream_of(shard); }
  [[nodiscard]] std::string directory_of(ShardId shard) const {
    return storage::shard_directory(config_.data_dir, stream_of(shard));
  }

  /// Starts ask for this number of shards. 0: that of the directory.
  std::uint32_t wanted_shards = 0;
  /// Each shard has a client in the process that appends to it; nullptr: none.
  LocalWorkload* local = nullptr;
  CountedWorkload* counted = nullptr;  // likewise
  /// See ShardOptions::founds_with_features.
  bool founds_with_features = true;
  /// Its groups rest as those of a shard with many do (ShardOptions::many_groups).
  bool rests_early = false;
  /// See ShardOptions::idle_groups.
  struct Idle {
    std::uint32_t groups = 0;
    Time after = 0;
  };
  std::optional<Idle> idle;
  std::optional<storage::WritePolicy::Mode> small_writes;  // see ShardOptions
  /// For good: not started again (its disk lied where nobody could tell).
  bool final = false;
  /// Its disk was exchanged for an empty one: whatever it says, the others refuse it (S56).
  bool replaced = false;
  /// It has started from an old copy of its directory at some time.
  bool has_had_old_copy = false;
  /// The cluster's settings can give it a weak fsync policy.
  bool may_run_weakly = false;

  /// Under a weak fsync policy: it lost power, and no leader has brought its logs up to date since.
  [[nodiscard]] bool unproven() const;

  /// Something that this process read was of another place of its file.
  [[nodiscard]] bool has_misread() const {
    return machine_.disk->misdirected_reads() != misdirected_reads_before_;
  }

 private:
  void main(SimIo& io);
  [[nodiscard]] std::string open(SimIo& io);
  [[nodiscard]] bool may_refuse_shards(const std::string& why) const;
  void run_shard(SimIo& io, ShardId id);
  void end_process();
  void check_handles();

  World& world_;
  Network& network_;
  Machine& machine_;
  Config config_;  // `shards`: of a new directory
  storage::DirectoryIdentity identity_;
  Watcher& watcher_;
  std::unique_ptr<Process> process_;
  std::vector<std::unique_ptr<Process>> past_;  // events may still name them
  State state_ = State::kDown;
  std::uint64_t misdirected_reads_before_ = 0;  // before this start
  std::string failure_;
  bool lost_power_ = false;       // since it was up
  bool unproven_at_end_ = false;  // when it was up last
  std::uint64_t starts_ = 0;

  // Of the process that runs, as engine/engine.cc keeps it behind its mutex.
  struct Running;
  std::unique_ptr<Running> running_;
  std::vector<shard::Shard*> shards_;
};

}  // namespace sluice::sim
