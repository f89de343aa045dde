// State: what its transactions need of topics and consumer groups.
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {

class State::TransactionContext final : public Transactions::Context {
 public:
  TransactionContext(State& state, const LogEntry& entry) : state_(state), entry_(entry) {}

  std::uint8_t format() const override { return state_.view_.format; }
  const Topic* topic_of(GroupId log) const override { return state_.place_of(log).topic; }
  bool is_adopted_by(std::string_view cluster) const override { return state_.cluster_ == cluster; }

  ErrorCode admit(const command::AddOffsets& add) const override {
    const command::Commit commit{add.term, add.group, add.offsets, add.member_id, add.member_epoch};
    return state_.admit_offsets(commit, entry_, /*needs_member=*/!add.member_id.empty());
  }

  Verdict new_producer() override {
    command::NewProducer command;
    return state_.run(command, entry_);
  }

  std::optional<CommittedOffset> exchange(const OffsetKey& key,
                                          std::optional<CommittedOffset> offset) override {
    if (!has_partition(key.second)) return std::nullopt;
    changed_.insert(key.first);
    StoredGroup& group = state_.groups_[key.first];
    group.active_ms = static_cast<std::int64_t>(entry_.time_ns / 1'000'000);
    const auto old = group.offsets.extract(key.second);
    if (offset) group.offsets.emplace(key.second, std::move(*offset));
    return old ? std::optional(std::move(old.mapped())) : std::nullopt;
  }

  void settle_groups() {
    for (const std::string& name : changed_) state_.settle(state_.groups_.find(name));
  }

 private:
  State& state_;
  const LogEntry& entry_;
  std::set<std::string> changed_;
};

Verdict State::run(command::Transact& transact, const LogEntry& entry) {
  TransactionContext context(*this, entry);
  const Verdict verdict = transactions_.apply(transact, entry, context);
  context.settle_groups();
  return verdict;
}

void State::cut_transactions(const LogEntry& entry) {
  TransactionContext context(*this, entry);
  transactions_.drop_partitions(entry, context);
  context.settle_groups();
}

}  // namespace sluice::kafka
