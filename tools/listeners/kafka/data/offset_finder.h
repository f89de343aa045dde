// The request ListOffsets: the start of a partition, its end, its first record since a time, or its
// first record with the highest time.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <unordered_map>

#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/base_reader.h"
#include "tools/listeners/kafka/data/batch_checker.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/data/time_spans.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/protocol/data_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

class OffsetFinder {
 public:
  OffsetFinder(Logs& logs, std::shared_ptr<Memory> memory)
      : logs_(logs), memory_(std::move(memory)) {}

  /// `view` may be null. `helper` searches the batches that are too large for this thread.
  void list(ListOffsetsRequest request, const Call& call, const View* view, CheckThread& helper);
  void forget(GroupId group) { spans_.erase(group); }

 private:
  struct Question;
  struct Listing;
  using ListingPtr = std::shared_ptr<Listing>;

  void ask_end(const ListingPtr& listing, Question& question);
  void take_end(Listing& listing, Question& question, const client::LogEndOutcome& outcome);
  void search(const ListingPtr& listing);
  void read(const ListingPtr& listing, Question& question, const GroupView& group);
  /// Returns true if the search is over.
  [[nodiscard]] bool look_through(Question& question, const LocalReadOutcome& outcome);
  void search_large(const ListingPtr& listing, Question& question);

  std::deque<ListingPtr> helped_;  // they wait for the helper, which keeps their order
  Logs& logs_;
  BaseReader bases_{logs_};
  const std::shared_ptr<Memory> memory_;
  std::unordered_map<GroupId, TimeSpans> spans_;  // in both formats, they name index_of(offset)
};

}  // namespace sluice::kafka
