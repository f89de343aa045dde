// The replicated state in a node: its replica.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "engine/replica/replica.h"
#include "tools/listeners/kafka/control/store.h"

namespace sluice::kafka {

/// Any thread may call its functions, but not the blocking ones on the thread of the machine.
/// Before start() and after stop(), all requests fail.
class LocalStore final : public Store {
 public:
  /// Its functions run on the thread of the machine.
  class Observer {
   public:
    virtual ~Observer() = default;
    /// Runs before the commands are answered. `replaced`: the state comes from a snapshot.
    virtual void on_state(const State& state, bool replaced) = 0;
    /// This node leads the state group in `term`. 0: it does not.
    virtual void on_leadership(const State& state, Term term) = 0;
  };

  /// Throws Refusal. `observer` lives until stop().
  void start(Engine& engine, GroupId group, Observer& observer);
  /// Ends all requests. Only the machine's thread may use the store meanwhile.
  void stop();

  /// Runs `reader` on the thread of the machine. If that fails, it gets nullptr, on any thread.
  void visit(bool linearizable, std::move_only_function<void(const State*)> reader);
  /// `done` runs on the thread of the machine, or inside the call.
  void propose(const Command& command, std::move_only_function<void(Result<Verdict>)> done);
  [[nodiscard]] ReplicaStatus status() const;

  void read(const std::function<void(const State&)>& reader) override;
  [[nodiscard]] Verdict submit(const Command& command) override;

 private:
  std::unique_ptr<AnyReplica> owner_;
  std::atomic<AnyReplica*> replica_ = nullptr;
};

}  // namespace sluice::kafka
