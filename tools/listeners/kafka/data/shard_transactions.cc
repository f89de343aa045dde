#include "tools/listeners/kafka/data/shard_transactions.h"

#include <utility>

#include "tools/listeners/kafka/control/local_store.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/data/partitions.h"

namespace sluice::kafka {

LocalPartitions::Log ShardPartitions::look(const Partition& partition) {
  ViewBoard::Slot& slot = board_.slot(partition.group);
  GroupView view;
  slot.read(view, std::nullopt);
  if (view.deleted) return {.is_deleted = true};
  if (view.elsewhere) return {.end = high_watermark(partition, view), .is_elsewhere = true};
  const auto voters = view.placed ? view.voters() : std::span<const NodeId>();
  return {.start = log_start(partition, view),
          .end = high_watermark(partition, view),
          .cleaned_end = slot.transactions.cleaned_end,
          .leads = view.leads,
          .placed_on = {voters.begin(), voters.end()}};
}

LocalPartitions::Demand ShardPartitions::demand(GroupId group) {
  GroupView view;
  board_.slot(group).read(view, std::nullopt);
  return {.leads = view.leads && !view.deleted, .is_committed = view.demands_always};
}

void ShardPartitions::publish(GroupId log, std::shared_ptr<const PartitionTransactions> known) {
  TransactionSlot& slot = board_.slot(log).transactions;
  slot.set_known(std::move(known));
  board_.slot(log).follower.on_state();
  if (!slot.is_led) return;
  const Address& to = gates_[log.value() % gates_.size()];
  to.mailbox->post([gate = to.gate, log] { gate->on_known(log); });
}

std::int64_t ShardTransactions::high_watermark(GroupId log) const {
  return end_offset(TopicFormat::kNew, *logs_.peek(log));
}

void ShardTransactions::read_state(std::function<void(bool)> done) {
  controller_.refresh([mailbox = loop_.mailbox(), to = std::move(done)](bool is_read) {
    mailbox->post([to, is_read] { to(is_read); });
  });
}

void ShardTransactions::check_batch(const std::string& id, ProducerName producer, GroupId log,
                                    std::function<void(std::optional<ErrorCode>)> done) {
  controller_.store().visit(/*linearizable=*/true, [id, producer, log, mailbox = loop_.mailbox(),
                                                    to = std::move(done)](const State* state) {
    std::optional<ErrorCode> error;
    if (state != nullptr) error = state->transactions().check_batch(id, producer, log);
    mailbox->post([to, error] { to(error); });
  });
}

void ShardTransactions::add_partition(const std::string& id, ProducerName producer, GroupId log,
                                      std::function<void(std::optional<ErrorCode>)> done) {
  if (joins_.empty()) loop_.mailbox()->post([this] { send_joins(); });
  const auto answer = [mailbox = loop_.mailbox(), to = std::move(done)](ErrorCode error) {
    const bool is_known = error != ErrorCode::kCoordinatorNotAvailable;
    mailbox->post([to, error, is_known] { to(is_known ? std::optional(error) : std::nullopt); });
  };
  joins_[{id, producer.id, producer.epoch}].push_back({{log, high_watermark(log)}, answer});
}

void ShardTransactions::send_joins() {
  for (auto& [key, partitions] : std::exchange(joins_, {})) {
    const auto& [id, producer_id, epoch] = key;
    controller_.join_transaction(id, {producer_id, epoch}, std::move(partitions));
  }
}

/// On a full disk a transaction must still end: it holds back readers and compaction.
void ShardTransactions::append_marker(GroupId log, Term term, ProducerName producer, bool commits,
                                      std::function<void(std::optional<LogPoint>)> done) {
  const std::string marker = marker_batch(producer.id, producer.epoch, commits, wall_clock_ms());
  logs_.append(
      {.group = log, .counted = true, .term = term, .may_use_reserve = true}, slice_of(marker),
      /*records=*/1,
      [this, log, term, to = std::move(done)](const client::AppendOutcome& outcome) mutable {
        const std::int64_t offset = base_offset_of(TopicFormat::kNew, outcome);
        if (outcome.status != client::Status::kOk || offset < 0) return to(std::nullopt);
        const LogPoint end{offset + 1, static_cast<std::int64_t>(outcome.index.value())};
        await_copies(log, term, end, std::move(to));
      });
}

/// The marker is stored, so this waits as long as the term lasts. Lowering the option ends it too.
void ShardTransactions::await_copies(GroupId log, Term term, LogPoint end,
                                     std::function<void(std::optional<LogPoint>)> done) {
  const std::uint32_t count = copies_min(log);
  if (count <= 1) return done(end);
  const GroupView* const group = logs_.peek(log);
  if (group == nullptr || group->deleted || !group->leads || group->term != term)
    return done(std::nullopt);
  if (!Copies::exceeds_majority(*group, count)) return done(end);
  const auto again = [=, this] { retry_later([=, this] { await_copies(log, term, end, done); }); };
  if (!logs_.copies().can_reach(*group, count)) return again();
  logs_.copies().await(log, count, [=](bool has_enough) { has_enough ? done(end) : again(); });
}

std::uint32_t ShardTransactions::copies_min(GroupId log) {
  if (const std::uint64_t now = controller_.view_count(); std::exchange(view_count_, now) != now) {
    copies_min_.clear();
    if (const std::shared_ptr<const View> view = controller_.view()) {
      for (const auto& [name, topic] : view->topics) {
        if (topic->copies_min <= 1) continue;
        for (const Partition& one : topic->partitions) copies_min_[one.group] = topic->copies_min;
      }
    }
  }
  const auto found = copies_min_.find(log);
  return found == copies_min_.end() ? 1 : found->second;
}

void ShardTransactions::propose(const command::Marked& marked, std::function<void()> on_failure) {
  controller_.store().propose(
      command::Transact{marked},
      [mailbox = loop_.mailbox(), job = std::move(on_failure)](Result<Verdict> verdict) {
        if (!verdict) mailbox->post(job);
      });
}

void ShardTransactions::retry_later(std::function<void()> job) {
  loop_.at(loop_.now_ns() + 20 * kMsNs, std::move(job));
}

void ShardTransactions::wake_readers(GroupId log) { logs_.on_group(*logs_.peek(log)); }

}  // namespace sluice::kafka
