// The request Fetch: reads of many partitions, and long polls.
//
// A fetch reads in rounds. The partitions with new records share the bytes that the answer may
// still take, and are read at the same time. One that has more than its share gets
// what is left in a later round. A fetch with too few bytes keeps them, and sleeps until one of
// its groups changes.
//
// There are no fetch sessions: each request names all its partitions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/protocol/data_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class Fetcher {
 public:
  /// Of the records in an answer, unless its first batch is larger.
  static constexpr std::size_t kAnswerBytesMax = 8u << 20;

  Fetcher(Loop& loop, Logs& logs, std::shared_ptr<Memory> memory)
      : loop_(loop), logs_(logs), memory_(std::move(memory)) {}

  /// `view` may be null.
  void fetch(FetchRequest request, const Call& call, const View* view);
  /// Wakes the fetches that wait for the group.
  void on_change(GroupId group);
  /// Continues the fetches that were woken. Returns false if there were none.
  bool settle();

 private:
  struct Part;
  struct Fetch;
  using FetchPtr = std::shared_ptr<Fetch>;
  struct Sleepers {
    std::vector<FetchPtr> fetches{};
    std::uint64_t cleaned_in = 0;  // a round
  };

  void confirm_end(const FetchPtr& fetch, Part& part);
  void advance(const FetchPtr& fetch);
  [[nodiscard]] std::vector<Part*> find_readable(Fetch& fetch) const;
  void read(const FetchPtr& fetch, const std::vector<Part*>& parts);
  static void take(Fetch& fetch, Part& part, LocalReadOutcome&& outcome);
  void sleep(const FetchPtr& fetch);
  void wake(const FetchPtr& fetch);
  void stop_sleeping(Fetch& fetch);

  Loop& loop_;
  Logs& logs_;
  const std::shared_ptr<Memory> memory_;
  std::unordered_map<GroupId, Sleepers> sleepers_;
  std::uint64_t round_ = 0;  // of settle()
  std::vector<FetchPtr> woken_;
  std::vector<FetchPtr> starved_;  // they have records to read, and the memory is full
};

}  // namespace sluice::kafka
