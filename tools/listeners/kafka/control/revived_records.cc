#include "tools/listeners/kafka/control/revived_records.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>

#include "tools/listeners/kafka/control/remote_base.h"
#include "tools/listeners/kafka/protocol/record_batch.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {
namespace {

/// Finds the outcomes of the transactions that have batches below an offset.
class MarkerScan {
 public:
  explicit MarkerScan(std::int64_t end) : end_(end) {}

  void take(std::int64_t offset, const RecordBatch& batch) {
    next_ = offset + batch.offsets();
    if (batch.is_control()) {
      const auto first = unmarked.extract(batch.producer_id);
      if (first && marker_commits(batch) == false)
        aborted.push_back({batch.producer_id, first.mapped(), offset});
    } else if (batch.is_transactional() && offset < end_) {
      unmarked.try_emplace(batch.producer_id, offset);
    }
  }
  [[nodiscard]] bool is_done() const { return next_ >= end_ && unmarked.empty(); }

  std::vector<AbortedRange> aborted;
  std::map<std::int64_t, std::int64_t> unmarked;  // by producer: its first batch without a marker

 private:
  const std::int64_t end_;
  std::int64_t next_ = 0;
};

/// One restored partition.
class Revival {
 public:
  Revival(Cluster& cluster, const State& state, GroupId log, const client::LogEndOutcome& end)
      : cluster_(cluster),
        state_(state),
        place_(state.place_of(log)),
        partition_(*place_.topic->find(place_.partition)),
        known_(state.transactions().partition(log)),
        end_(end),
        end_offset_(end_offset(partition_.format, end)) {}

  /// Returns false if the state fits the log.
  [[nodiscard]] bool is_needed() {
    undeletes_ = precedes_deletion();
    if (known_.forgotten_end() == 0) return undeletes_;
    if (place_.topic->may_compact) base_ = find_base();
    const BaseNotes notes = base_ != nullptr
                                ? base_->notes()
                                : BaseNotes{static_cast<std::int64_t>(end_.counts.value().trimmed)};
    const std::int64_t start = std::max(notes.start, undeletes_ ? 0 : partition_.start_offset);
    from_ = std::max(start, notes.settled);
    has_forgotten_ = std::min(known_.deleted_end, end_offset_) > start ||
                     std::min(known_.cleaned_end, end_offset_) > from_;
    return undeletes_ || has_forgotten_;
  }

  /// The repair will add `shift` to the offsets of the state.
  void run(Store& store, std::int64_t shift, std::vector<std::string>& lines) {
    constexpr std::size_t kRangesMax = 100;  // so many fit into the smallest batch
    command::ReviveRecords revive{cluster_.name(), partition_.group, known_.forgotten_end()};
    if (undeletes_)
      lines.push_back(name() + " ends before a DeleteRecords: its records below offset " +
                      std::to_string(std::min(partition_.start_offset, end_offset_)) + " are back");
    for (const AbortedRange& range : find_aborted(lines)) {
      revive.aborted.push_back({range.producer_id, range.first - shift, range.last - shift});
      if (revive.aborted.size() < kRangesMax) continue;
      (void)store.submit(revive);
      revive.aborted.clear();
    }
    revive.completes_ranges = has_forgotten_;
    revive.resets_start = undeletes_;
    (void)store.submit(revive);
  }

  [[nodiscard]] std::string name() const {
    return "partition " + std::to_string(place_.partition) + " of topic " + place_.topic->name;
  }

 private:
  /// True if the log lacks the records that a DeleteRecords has seen, or the trim that followed it.
  [[nodiscard]] bool precedes_deletion() {
    const std::int64_t start = partition_.start_offset;
    if (start > end_offset_) return true;
    if (start == 0 || place_.topic->may_compact || state_.chores().trim.contains(partition_.group))
      return false;
    const bool is_new = partition_.format == TopicFormat::kNew;
    const admin::Read first =
        read_log({partition_.group, index_of_count(end_.counts.value().trimmed), 1});
    // A trim rounds down, but leaves no whole batch.
    return std::ranges::any_of(first.entries, [&](const client::Entry& entry) {
      const std::int64_t offset =
          is_new ? static_cast<std::int64_t>(end_.counts->trimmed) : offset_of(entry.index);
      return entry.records > 0 && offset + entry.records <= start;
    });
  }

  /// All nodes of a restored partition have the same base. There is none if a majority has none.
  [[nodiscard]] std::unique_ptr<RemoteBase> find_base() const {
    const auto placed = cluster_.placed_groups();
    const auto found = placed.find(partition_.group);
    const std::vector<NodeId> voters =
        found != placed.end() ? found->second.voters : cluster_.voters();
    std::string problem = "no node has " + name();
    std::size_t without_count = 0;
    for (const NodeId node : voters) {
      try {
        if (auto base = RemoteBase::of_node(cluster_, partition_.group, node)) return base;
        if (2 * ++without_count > voters.size()) return nullptr;
      } catch (const RemoteBase::Lost& lost) {
        problem = lost.what();
      }
    }
    throw RemoteBase::Lost(problem);
  }

  [[nodiscard]] std::vector<AbortedRange> find_aborted(std::vector<std::string>& lines) {
    if (!has_forgotten_) return {};
    MarkerScan scan(known_.forgotten_end());
    scan_log(base_ != nullptr ? scan_base(scan) : index_of_count(static_cast<std::uint64_t>(from_)),
             scan);
    lines.push_back(name() + " has records below offset " +
                    std::to_string(std::min(known_.forgotten_end(), end_offset_)) +
                    " that were removed later. Their markers decide now, so a commit that an "
                    "earlier restore or loss has aborted is readable again");
    for (const auto& [producer, first] : scan.unmarked) {
      if (state_.transactions().knows_outcome(partition_.group, producer, first)) continue;
      scan.aborted.push_back({producer, first, end_offset_ - 1});
      lines.push_back("the outcome of a transaction is not known: " + name() +
                      " lacks its marker, so its records from offset " + std::to_string(first) +
                      " on count as aborted");
    }
    return std::move(scan.aborted);
  }

  [[nodiscard]] Index index_of_count(std::uint64_t count) const {
    const client::LogEndOutcome found = cluster_.log_end(
        "asking for the start of a partition", {.group = partition_.group, .find_count = count});
    return found.counts.value().found_index;
  }

  [[nodiscard]] admin::Read read_log(const client::ReadOptions& options) const {
    admin::Read read = cluster_.wait(cluster_->read(options));
    cluster_.check("reading a restored partition", read.code);
    return read;
  }

  /// Returns the index at which the log continues the base.
  [[nodiscard]] Index scan_base(MarkerScan& scan) {
    base_->scanner().seek(from_);
    for (std::optional<BaseItem> item; !scan.is_done() && (item = base_->scanner().next());)
      scan.take(item->offset, item->batch);
    return base_->mark().next();
  }

  void scan_log(Index next, MarkerScan& scan) const {
    while (!scan.is_done() && next <= end_.data_index) {
      const admin::Read read = read_log({.group = partition_.group,
                                         .from = next,
                                         .wait_ms = 1000,
                                         .level = client::ReadLevel::kCommitted,
                                         .with_counts = true});
      for (std::size_t i = 0; i < read.entries.size(); ++i) {
        const client::Entry& entry = read.entries[i];
        if (const auto batch = stored_batch(entry.data, entry.records))
          scan.take(static_cast<std::int64_t>(read.data_before.at(i)), *batch);
        next = entry.next();
      }
    }
  }

  Cluster& cluster_;
  const State& state_;
  const State::Place place_;
  const Partition& partition_;
  const PartitionTransactions& known_;
  const client::LogEndOutcome end_;
  const std::int64_t end_offset_;
  std::unique_ptr<RemoteBase> base_;
  bool undeletes_ = false, has_forgotten_ = false;
  std::int64_t from_ = 0;  // no earlier record is both readable and part of a transaction
};

}  // namespace

std::vector<std::string> revive_records(Store& store, Cluster& cluster, const State& state,
                                        const std::map<GroupId, FoundLog>& logs) try {
  const std::uint32_t numbers = cluster.members().groups;
  std::set<GroupId> groups;
  for (const auto& [name, topic] : state.view().topics) {
    for (const auto& [log, start, format] : topic->partitions) {
      if (log.value() >= numbers) continue;
      if (start > 0 || state.transactions().partition(log).forgotten_end() > 0) groups.insert(log);
    }
  }
  std::vector<std::string> lines;
  for (const auto& [log, end] : cluster.ends(groups)) {
    Revival revival(cluster, state, log, end);
    if (revival.is_needed()) revival.run(store, logs.contains(log) ? logs.at(log).shift : 0, lines);
  }
  return lines;
} catch (const RemoteBase::Lost& lost) {
  throw Refusal(ErrorCode::kRequestTimedOut, lost.what());
}

}  // namespace sluice::kafka
