// The request Fetch: reads of many partitions, and long polls.
//
// A fetch reads in rounds. The partitions with new records share the bytes that the answer may
// still take, and are read at the same time. A share is never smaller than the partition's last
// batch. Later rounds share what is left. A fetch with too few bytes keeps them, and sleeps until
// one of its groups changes.
//
// A fetch of a session has only the partitions that are due (fetch_session.h). Others join it when
// their groups change.
//
// With read_committed, a partition ends at its last stable offset. Each rise of it counts as a
// change.
//
// A consumer with a rack goes to a follower in that rack (racks.h), which serves it while it is in
// sync (follower_reads.h). Only a leader calls an offset out of range.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/base_reader.h"
#include "tools/listeners/kafka/data/fetch_session.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/data/racks.h"
#include "tools/listeners/kafka/data/shard_follower.h"
#include "tools/listeners/kafka/data/stuck_consumers.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/protocol/data_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class Fetcher {
 public:
  /// Of the records in an answer, unless its first batch is larger.
  static constexpr std::size_t kAnswerBytesMax = 8u << 20;

  /// Makes the one pool for all Fetchers of a node. It may take a quarter as much as `memory`.
  [[nodiscard]] static std::shared_ptr<FetchSessionPool> make_session_pool(const Memory& memory);

  Fetcher(Loop& loop, Logs& logs, ShardFollower& follower, Racks& racks,
          std::shared_ptr<Memory> memory, std::shared_ptr<FetchSessionPool> session_pool)
      : loop_(loop),
        logs_(logs),
        follower_(follower),
        racks_(racks),
        memory_(std::move(memory)),
        sessions_(std::move(session_pool)) {}

  /// `view` may be null. Sessions look at all their partitions when it is another object.
  void fetch(FetchRequest request, const Call& call, const std::shared_ptr<const View>& view);
  /// Wakes the fetches that wait for the group.
  void on_change(GroupId group);
  /// Continues the fetches that were woken. Returns false if there were none.
  bool settle();

 private:
  struct Part;
  struct Fetch;
  using FetchPtr = std::shared_ptr<Fetch>;
  /// What the last read of a group says about the next one.
  struct Share {
    std::size_t bytes_min = 0;      // its next batch probably fits
    std::size_t backlog_bytes = 0;  // 0: the consumer was at the end
  };
  struct Sleepers {
    std::vector<FetchPtr> fetches{};
    std::uint64_t cleaned_in = 0;  // a round
  };

  void add_requested(Fetch& fetch, FetchRequest& request, const View* view);
  void add_due(Fetch& fetch, const View* view);
  void add_changed(Fetch& fetch);
  void answer(Fetch& fetch);
  void send_back(const Fetch& fetch, GroupId log, FetchResponse::Partition& result);
  void expire_sessions_later();
  void prepare(const FetchPtr& fetch, Part& part, const Racks::Route& route);
  void confirm_end(const FetchPtr& fetch, Part& part);
  void check_copy(const FetchPtr& fetch, Part& part);
  void redirect(const FetchPtr& fetch, Part& part, NodeId follower);
  void advance(const FetchPtr& fetch);
  [[nodiscard]] std::vector<Part*> find_readable(Fetch& fetch) const;
  void read(const FetchPtr& fetch, std::vector<Part*>& parts);
  void read(const FetchPtr& fetch, Part& part);
  [[nodiscard]] Share& share_of(GroupId group);
  void take(Fetch& fetch, Part& part, LocalReadOutcome&& outcome);
  void keep_committed(Fetch& fetch, Part& part, std::vector<LocalEntry>& entries) const;
  static void pass_gap(Fetch& fetch, Part& part, std::int64_t end);
  void sleep(const FetchPtr& fetch);
  void wake(const FetchPtr& fetch);
  void stop_sleeping(Fetch& fetch);

  Loop& loop_;
  Logs& logs_;
  ShardFollower& follower_;
  Racks& racks_;
  BaseReader bases_{logs_};
  const std::shared_ptr<Memory> memory_;
  FetchSessions sessions_;
  StuckConsumers stuck_;
  bool expires_ = false;  // a timer is set for the sessions
  std::unordered_map<GroupId, Share> shares_;
  std::unordered_map<GroupId, Sleepers> sleepers_;  // without sessions
  std::uint64_t round_ = 0;                         // of settle()
  std::vector<FetchPtr> woken_;
  std::vector<FetchPtr> starved_;  // they have records to read, and the memory is full
};

}  // namespace sluice::kafka
