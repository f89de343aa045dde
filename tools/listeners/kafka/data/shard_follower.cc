#include "tools/listeners/kafka/data/shard_follower.h"

#include <utility>

#include "tools/listeners/kafka/control/controller.h"
#include "tools/listeners/kafka/control/local_store.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {

void ShardFollower::check(GroupId log, bool wants_stable, FollowerReads::Done done) {
  ShardFollower& home = *all_[logs_.shard_of(log)];
  if (&home == this) {
    reads_.check(log, wants_stable, std::move(done));
    return tick_later();
  }
  auto reply = [&home, thread = logs_.thread(), to = std::move(done)]() mutable {
    home.logs_.post(thread, std::move(to));
  };
  logs_.post(home.logs_.thread(), [&home, log, wants_stable, back = std::move(reply)]() mutable {
    home.check(log, wants_stable, std::move(back));
  });
}

void ShardFollower::tick_later() {
  if (reads_.is_idle() || std::exchange(ticks_, true)) return;
  logs_.loop().at(logs_.loop().now_ns() + FollowerReads::kTickMs * kMsNs, [this] {
    ticks_ = false;
    reads_.tick();
    tick_later();
  });
}

/// The view of a group that is elsewhere has the leader's end. This node serves nothing of it.
std::int64_t ShardFollower::high_watermark(GroupId log) const {
  const GroupView& group = *logs_.peek(log);
  return group.elsewhere ? 0 : end_offset(TopicFormat::kNew, group);
}

std::int64_t ShardFollower::stable_limit(GroupId log) {
  return logs_.slot(log).transactions.known()->stable_limit();
}

void ShardFollower::await_state(GroupId log) {
  slot(log).await_state([this, log, mailbox = logs_.loop().mailbox()] {
    mailbox->post([this, log] { reads_.on_known(log); });
  });
}

/// The question also makes the engine report each commit at once, and makes the leader send it.
void ShardFollower::catch_up(GroupId log, std::function<void(bool)> done) {
  logs_.log_end({.group = log, .at_any_node = true},
                [to = std::move(done)](const client::LogEndOutcome& outcome) {
                  to(outcome.code == Errc::kOk);
                });
}

/// The state says nothing about the transactions of a deleted topic.
void ShardFollower::read_state(std::set<GroupId> logs,
                               std::function<void(const std::set<GroupId>&)> done) {
  auto take = [known = std::move(logs), mailbox = logs_.loop().mailbox(),
               to = std::move(done)](const State* state) mutable {
    std::erase_if(known, [&](GroupId log) { return state == nullptr || !state->place_of(log); });
    mailbox->post([finish = std::move(to), read = std::move(known)] { finish(read); });
  };
  controller_.store().visit(/*linearizable=*/true, std::move(take));
}

}  // namespace sluice::kafka
