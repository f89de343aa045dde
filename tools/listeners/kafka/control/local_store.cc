#include "tools/listeners/kafka/control/local_store.h"

#include <utility>

#include "tools/listeners/kafka/state/machine.h"

namespace sluice::kafka {
namespace {

class ObservedMachine final : public Machine {
 public:
  ObservedMachine(GroupId group, LocalStore::Observer& observer)
      : Machine(group), observer_(observer) {}

  void apply(std::span<const Entry> batch, Replies& replies) override {
    Machine::apply(batch, replies);
    observer_.on_state(state(), /*replaced=*/false);
  }
  void restore(SnapshotReader& reader) override {
    Machine::restore(reader);
    observer_.on_state(state(), /*replaced=*/true);
  }
  void on_role(Role role, Term term) override {
    observer_.on_leadership(state(), role == Role::kLeader ? term : Term{});
  }

 private:
  LocalStore::Observer& observer_;
};

}  // namespace

void LocalStore::start(Engine& engine, GroupId group, Observer& observer) {
  // Commands of the operator read the log after the last snapshot, so it should be short. A large
  // state costs more to write, and may double their time.
  // All commands are small, and consumer groups and deletions need them to free a full disk.
  const ReplicaOptions options{.snapshot_every = std::uint64_t{16} << 20,
                               .timeout_ms = 5000,
                               .may_use_reserve = [](std::string_view) { return true; },
                               .snapshot_every_max = std::uint64_t{32} << 20};
  auto started =
      AnyReplica::start(engine, group, options, std::make_unique<ObservedMachine>(group, observer));
  if (!started) throw Refusal(ErrorCode::kRequestTimedOut, started.error());
  owner_ = std::move(*started);
  replica_ = owner_.get();
}

void LocalStore::stop() {
  replica_ = nullptr;
  owner_.reset();
}

void LocalStore::visit(bool linearizable, std::move_only_function<void(const State*)> reader) {
  AnyReplica* const replica = replica_;
  if (replica == nullptr) return reader(nullptr);
  replica->visit(linearizable,
                 [to = std::move(reader)](Result<const StateMachine*> machine) mutable {
                   to(machine ? &static_cast<const Machine*>(*machine)->state() : nullptr);
                 });
}

void LocalStore::propose(const Command& command,
                         std::move_only_function<void(Result<Verdict>)> done) {
  AnyReplica* const replica = replica_;
  if (replica == nullptr) return done(fail(Errc::kShuttingDown));
  replica->propose(encode_command(command))
      .then([to = std::move(done)](Result<Reply> reply) mutable {
        reply ? to(decode_verdict(reply->data)) : to(fail(reply.error()));
      });
}

ReplicaStatus LocalStore::status() const {
  const AnyReplica* const replica = replica_;
  return replica != nullptr ? replica->status() : ReplicaStatus{};
}

void LocalStore::read(const std::function<void(const State&)>& reader) {
  const Promise<bool> promise;
  Future<bool> done = promise.future();
  visit(/*linearizable=*/true, [promise, &reader](const State* state) {
    if (state != nullptr) reader(*state);
    promise.set(state != nullptr);
  });
  if (!done.get()) throw refusal_for("reading Kafka's state", Errc::kTimeout);
}

Verdict LocalStore::submit(const Command& command) {
  const Promise<Result<Verdict>> promise;
  Future<Result<Verdict>> done = promise.future();
  propose(command, [promise](Result<Verdict> verdict) { promise.set(verdict); });
  const Result<Verdict> verdict = done.get();
  if (!verdict) throw refusal_for("changing Kafka's state", verdict.error());
  return *verdict;
}

}  // namespace sluice::kafka
