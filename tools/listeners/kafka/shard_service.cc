#include "tools/listeners/kafka/shard_service.h"

#include <utility>

#include "engine/local/shard_io.h"
#include "tools/listeners/kafka/data/fetch_place.h"
#include "tools/listeners/kafka/data/fetcher.h"
#include "tools/listeners/kafka/data/produce.h"

namespace sluice::kafka {

/// They are made on the shard's thread, because they use its Io.
struct ShardService::Parts {
  Parts(Shared& shared, std::size_t shard, LocalClient& client, std::function<void()> on_news)
      : controller(shared.controller),
        loop(*shard_io(client), std::move(on_news)),
        logs(loop, shared.logs, shard, &client,
             [this](GroupId group) { fetcher.on_change(group); }),
        transactions(loop, logs, shared.controller, shared.partitions),
        follower(logs, shared.controller, shared.followers),
        appender(logs, transactions.gate(), shared.durability, *shared.listeners.memory,
                 shared.appenders),
        checker(loop.mailbox(), shared.check_thread),
        listener(
            loop, dispatcher, shared.listeners, shard,
            [this](const ProduceRequest& request) {
              return shard_of(request, topics().get(), logs);
            },
            [this, &shared](const FetchRequest& request, const Caller& caller) {
              // A consumer that may go to a follower must not wait for records first.
              if (!shared.racks.route(request.rack_id, topics().get()).brokers.empty())
                return FetchPlace{};
              return place_of(request, caller, topics().get(), logs);
            }),
        fetcher(loop, logs, follower, shared.racks, listener.memory(), shared.fetch_sessions) {
    loop.mailbox()->skip_own_wakes();
    dispatcher.on<ProduceRequest>([this](ProduceRequest request, const Call& call) {
      produce(std::move(request), call, topics().get(), logs, checker, appender);
    });
    dispatcher.on<FetchRequest>([this](FetchRequest request, const Call& call) {
      fetcher.fetch(std::move(request), call, topics());
    });
  }

  /// Returns Controller::view(), without its lock.
  const std::shared_ptr<const View>& topics() {
    if (const std::uint64_t now = controller.view_count(); std::exchange(view_count, now) != now)
      view = controller.view();
    return view;
  }

  const Controller& controller;
  std::uint64_t view_count = 0;
  std::shared_ptr<const View> view;
  Loop loop;
  Logs logs;
  ShardTransactions transactions;
  ShardFollower follower;
  Appender appender;
  BatchChecker checker;
  Dispatcher dispatcher;
  Listener listener;
  Fetcher fetcher;
};

ShardService::ShardService(Shared& shared, std::size_t shard) : shared_(shared), shard_(shard) {}

ShardService::~ShardService() = default;

std::string ShardService::start(Engine& engine) {
  auto made = engine.local_client(
      {.shard = ShardId(static_cast<std::uint32_t>(shard_)), .batches = 1024, .watch_groups = true},
      *this);
  if (!made) return made.error();
  client_ = std::move(*made);
  if (shard_io(*client_) != nullptr) started_.get_future().wait();
  return {};
}

void ShardService::request_stop() {
  if (!has_started_) return;
  // The timer lets the loop send the last answers first.
  Loop& loop = parts_->loop;
  loop.mailbox()->post([this, &loop] { loop.at(loop.now_ns(), [this] { begin_stop(); }); });
}

void ShardService::wait() {
  if (has_started_) end_.wait();
}

void ShardService::on_turn(LocalClient& client) {
  if (phase_ == Phase::kNew) {
    parts_ = std::make_unique<Parts>(shared_, shard_, client, [this, &client] {
      if (!is_in_turn_) client.call();
    });
    (void)parts_->loop.io().add_tenant(*this);
    phase_ = Phase::kServes;
    for (const GroupView& view : std::exchange(first_views_, {})) on_group(view);
    has_started_ = true;
    started_.set_value();
  }
  if (phase_ != Phase::kEnded) turn();
}

/// Does all that needs no waiting. The jobs come first: a request must see the changes that other
/// shards reported before it arrived.
bool ShardService::turn() {
  Parts& parts = *parts_;
  is_in_turn_ = true;
  parts.loop.begin_round();
  parts.listener.begin_turn();
  parts.logs.retry();
  for (bool again = true; again;) {
    again = parts.loop.run_jobs();
    again |= parts.fetcher.settle();
    parts.logs.drop_pushed();
    again |= parts.listener.settle();
  }
  parts.logs.flush();
  is_in_turn_ = false;
  if (phase_ == Phase::kServes) {
    if (parts.listener.has_deferred()) parts.loop.waker().wake();
    parts.loop.end_round();
    return true;
  }
  if (!parts.listener.has_ended() || !parts.loop.has_ended()) return true;
  parts.loop.io().remove_tenant(*this);
  phase_ = Phase::kEnded;
  std::promise<void> ended = std::move(ended_);
  ended.set_value();
  return false;
}

void ShardService::begin_stop() {
  if (phase_ != Phase::kServes) return;
  phase_ = Phase::kStops;
  parts_->loop.mailbox()->close();
  parts_->listener.stop();
  parts_->loop.cancel_all();
}

/// The shard has ended, and the others end soon. Until then its connections get their answers, and
/// its partitions refuse batches.
void ShardService::on_io_end() {
  if (--shared_.running_shards == 0)
    for (ShardService* const service : shared_.services) service->request_stop();
  io::Io& io = parts_->loop.io();
  while (turn()) io.run_once();
}

void ShardService::on_append(std::uint64_t tag, const client::AppendOutcome& outcome) {
  if (phase_ == Phase::kServes) parts_->logs.on_append(tag, outcome);
}

void ShardService::on_log_end(std::uint64_t tag, const client::LogEndOutcome& outcome) {
  if (phase_ == Phase::kServes) parts_->logs.on_log_end(tag, outcome);
}

void ShardService::on_read(std::uint64_t tag, LocalReadOutcome&& outcome) {
  if (phase_ == Phase::kServes) parts_->logs.on_read(tag, std::move(outcome));
}

void ShardService::on_group(const GroupView& view) {
  if (phase_ == Phase::kNew) first_views_.push_back(view);
  if (phase_ != Phase::kServes) return;
  parts_->transactions.gate().on_group(view.group,
                                       view.leads && !view.deleted ? view.term : Term{});
  parts_->logs.on_group(view);
  parts_->follower.on_group(view.group);
}

}  // namespace sluice::kafka
