// Connects the FollowerReads of each shard with its logs, with the thread of the state, and with
// the fetches of the other shards.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "tools/listeners/kafka/data/follower_reads.h"
#include "tools/listeners/kafka/data/logs.h"

namespace sluice::kafka {

class Controller;

class ShardFollower final : private FollowerReads::Host {
 public:
  /// `all` has a place for each shard, and this one takes its own.
  ShardFollower(Logs& logs, Controller& controller, std::vector<ShardFollower*>& all)
      : logs_(logs), controller_(controller), all_(all) {
    all[logs.thread()] = this;
  }

  /// FollowerReads::check() for a group of any shard that this node knows. `done` runs on this
  /// thread.
  void check(GroupId log, bool wants_stable, FollowerReads::Done done);
  void on_group(GroupId log) { reads_.on_group(log); }

 private:
  void tick_later();

  [[nodiscard]] FollowerSlot& slot(GroupId log) override { return logs_.slot(log).follower; }
  [[nodiscard]] std::int64_t high_watermark(GroupId log) const override;
  [[nodiscard]] std::int64_t stable_limit(GroupId log) override;
  void await_state(GroupId log) override;
  void catch_up(GroupId log, std::function<void(bool)> done) override;
  void read_state(std::set<GroupId> logs,
                  std::function<void(const std::set<GroupId>&)> done) override;
  void wake_readers(GroupId log) override { logs_.on_group(*logs_.peek(log)); }

  Logs& logs_;
  Controller& controller_;
  const std::vector<ShardFollower*>& all_;
  FollowerReads reads_{*this};
  bool ticks_ = false;  // a timer is set
};

}  // namespace sluice::kafka
