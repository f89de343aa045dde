// What a shard shares with a Compaction. The shard looks at it in its ticks, and not in each round.
// A pass gets its entries through a Port of its own, as a subscription does.
#pragma once

#include <algorithm>

#include "engine/catalogue/age_pauses.h"
#include "engine/group/compaction_rules.h"
#include "engine/serving/group_watch.h"
#include "engine/state/port.h"

namespace sluice::state {

/// Most fields are those of PassInfo.
struct PassOrder {
  segments::Snapshot old_file{};
  BaseView old_base{};
  Index from{}, mark{};
  segments::TrimPoint position{};  // of the mark
  std::uint64_t time_ns = 0, first_count = 0, end_count = 0, log_bytes = 0;
  Index previous_data_index{}, data_index{};
  Retention retention{};
  catalogue::AgePauses age_pauses{};
  bool lacks_room = false;
  Index real_mark{};                            // in a shorter pass it is after `mark`
  std::uint64_t bytes_max = ~std::uint64_t{0};  // of the base
  Index old_needed{};                           // BaseTrailer::needed_index() of the old base

  [[nodiscard]] bool is_shorter() const { return mark != real_mark; }
  /// The new base is complete only with the log up to this index. It lacks what the old one lacks,
  /// and a node can fetch a base before it has reached that base's mark.
  [[nodiscard]] Index needed() const { return std::max(real_mark, old_needed); }
  /// Returns the index after the entries of the pass.
  [[nodiscard]] Index end() const { return is_shorter() ? mark.next() : mark; }
};

struct PassReport {
  segments::Snapshot snapshot{};
  segments::BaseTrailer trailer{};
  std::string problem{};      // empty: the file is durable
  int read_error = 0;         // of the old base
  bool has_offsets = false;   // the problem is kHasOffsets
  bool is_too_large = false;  // for the disk, or for PassOrder::bytes_max
};

inline constexpr const char* kHasOffsets =
    "the group has the offsets of consumers; use another group";

struct CompactionPort final : Port {
  /// As in CompactionOptions.
  struct Rules {
    bool is_on = true, drops_base = false;
    std::uint64_t log_bytes_min = 0;
    double dirty_ratio = 0;
    std::uint64_t lag_ms_max = 0;
  };

  std::function<void()> enqueue;       // tells the pool of an order
  std::atomic<bool> cancelled{false};  // the result of the order is of no use

  // Under the lock. A thread that takes the order answers with a report.
  Rules rules;
  bool is_pass_asked = false;
  std::optional<PassOrder> order;
  std::optional<PassReport> report;
  struct Status {
    std::uint64_t passes = 0;
    std::string problem;
    GroupView view;
    std::uint64_t log_bytes = 0, oldest_ns = 0;
    bool is_busy = false;
  } status;
};

}  // namespace sluice::state
