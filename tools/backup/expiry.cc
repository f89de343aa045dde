#include "tools/backup/expiry.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/group/data_counts.h"
#include "engine/group/remembered.h"
#include "engine/group/state_rules.h"
#include "engine/io/clock.h"
#include "tools/backup/expiry_plan.h"
#include "tools/backup/index.h"
#include "wire/control.h"

namespace sluice::tools::backup {
namespace {

/// It has room for the producers of every node. A restore keeps as many as the new node can.
constexpr std::size_t kRememberedBytesMax = 24u << 20;
/// Parts below this share of a full one are joined, so that frequent runs leave few files.
constexpr std::uint64_t kSmallPartsInOne = 64;

struct RunEnd {
  std::size_t position = 0;  // of its last part
  std::uint64_t time_ns = 0;
};

std::vector<RunEnd> find_run_ends(StoreWriter& writer) {
  Manifest& manifest = writer.manifest();
  std::vector<RunEnd> ends;
  bool has_news = false;
  for (std::size_t i = manifest.oldest_part; i < manifest.whole_parts; ++i) {
    Manifest::Part& part = manifest.parts[i];
    const std::uint64_t time_ns = read_run_end(writer.store(), part);
    if (time_ns != 0) ends.push_back({i, time_ns});
    // The parts of an uploaded directory are downloaded once, and not for each expiry.
    if (writer.store().is_remote()) has_news |= !std::exchange(part.run_end_ns, time_ns);
  }
  if (has_news) writer.write_manifest();
  return ends;
}

constexpr std::uint64_t kNoCap = ~std::uint64_t{0};

/// Returns the only time of a backup that does not come from this machine's clock, or kNoCap.
std::uint64_t newest_entry_ns(const Manifest& manifest) {
  std::uint64_t newest_ns = 0;
  for (const auto& [group, log] : manifest.logs) newest_ns = std::max(newest_ns, log.time_ns);
  return newest_ns != 0 ? newest_ns : kNoCap;
}

/// Ages count back from `now_ns_max` at the latest.
std::size_t count_expiring(const std::vector<RunEnd>& runs, const Keep& keep,
                           std::uint64_t now_ns_max) {
  if (runs.size() < 2) return 0;
  const std::uint64_t clock_ns = keep.now_ns != 0 ? keep.now_ns : io::clock_ns(CLOCK_REALTIME);
  const std::uint64_t last_ns = runs.back().time_ns;
  // A backup that gets no more runs does not age. The last run has its time from this clock, so
  // both can be wrong together.
  const std::uint64_t now_ns =
      std::min({clock_ns, last_ns, runs[runs.size() - 2].time_ns, now_ns_max});
  const std::uint64_t limit_ns = now_ns - std::min(now_ns, keep.age_ns);
  const std::size_t count_max = runs.size() - std::clamp<std::uint64_t>(keep.runs, 1, runs.size());
  // The youngest of the old runs stays: the times just after it need it.
  std::size_t count = 0;
  std::uint64_t oldest_ns = 0;
  for (std::size_t i = 0; i <= count_max; ++i) {
    // A wrong time holds no expiry. Its run cannot be the oldest, whose time limits --to-time.
    if (runs[i].time_ns > std::max(clock_ns, last_ns) || runs[i].time_ns < oldest_ns) continue;
    if (keep.age_ns != 0 && runs[i].time_ns > limit_ns) break;
    count = i;
    oldest_ns = runs[i].time_ns;
  }
  return count;
}

bool has_same_logs(const ExpiryPlan& one, const Plan& other) {
  const auto extent = [](const auto& log) {
    return std::tuple(log.first, log.second.first, log.second.last, log.second.snapshot_index);
  };
  return std::ranges::equal(one.logs, other.logs, {}, extent, extent);
}

using Output = std::function<void(const Record&)>;

/// Replaces the records of one group that precede its plan with one start.
class LogCutter {
 public:
  explicit LogCutter(const LogPlan& plan) : plan_(plan) {}

  /// True if the record stays as it is.
  [[nodiscard]] bool keeps(std::uint64_t number, const Record& record) const {
    if (number >= plan_.end_record) return true;
    if (record.kind == Record::Kind::kPiece) {
      if (record.point.prev_index.next() < plan_.first) return false;
      return number >= plan_.snapshot_record || record.point.prev_index > plan_.snapshot_index;
    }
    if (number < plan_.start_record) return false;
    if (number == plan_.start_record) return record.point.prev_index.next() >= plan_.first;
    return record.kind != Record::Kind::kBatches || record.bytes.empty() ||
           BatchView::trusted(record.bytes).first_index() >= plan_.first;
  }

  /// Takes each record that does not stay, in order.
  void cut(std::uint64_t number, const Record& record, const Output& output) {
    if (number == plan_.start_record) take_start(record);
    if (number <= plan_.start_record || record.kind != Record::Kind::kBatches) return;
    Record rest = record;
    for (const BatchView batch : batches_in(record.bytes)) {
      if (batch.last_index() >= plan_.first) break;
      remember(batch);
      rest.bytes = rest.bytes.subspan(batch.size_bytes());
      if (rest.before.stretch != 0) rest.before.add(batch, /*time_ns_max=*/0);
    }
    // A trim can end within a batch, which stays whole.
    if (!rest.bytes.empty() || end_.prev_index.next() == plan_.first) write_start(record, output);
    if (!rest.bytes.empty()) output(rest);
  }

 private:
  void take_start(const Record& record) {
    const auto found = group::decode_remembered(record.bytes, producers_);
    if (!found) throw Failure("the backup needs a newer version of Sluice");
    end_ = record.point;
    members_.config = found->members.config;
    members_.compacted_from = found->members.compacted_from;
    members_.has_state = found->members.has_state;
    members_.machine_version = found->members.machine_version;
    data_end_ =
        found->data_end.value_or(group::DataEnd{record.point.prev_index, record.point.prev_term});
    counts_ = group::DataCounts(record.point.prev_index, found->members.without_data, data_end_);
  }

  void remember(BatchView batch) {
    end_ = end_of(batch);
    producers_.add(batch, batch.last_index());
    counts_.add(batch);
    counts_.trim_to(batch.last_index().next());
    if (batch.kind() == BatchKind::kData) data_end_ = {batch.last_index(), batch.term()};
    if (const auto change = config_change_of(batch)) members_.config.apply(*change);
    if (const auto mark = control_as<CompactionMark>(batch)) members_.compacted_from = mark->from;
    members_.has_state |= control_as<SnapshotMark>(batch).has_value();
    members_.machine_version = std::max(members_.machine_version, machine_version_of(batch));
  }

  void write_start(const Record& batches, const Output& output) {
    const Index first = end_.prev_index.next();
    members_.without_data = counts_.without_data_below(first, end_.prev_index);
    const Bytes remembered =
        group::encode_remembered(members_, producers_, first, data_end_, kRememberedBytesMax);
    output({.kind = Record::Kind::kStart,
            .group = batches.group,
            .point = end_,
            .number = batches.before.stretch != 0 ? plan_.first.value() : 0,
            .bytes = remembered});
    producers_ = producers_.empty_copy();
  }

  const LogPlan plan_;
  Point end_;  // of what it has cut
  group::Membership members_;
  group::ProducerTable producers_{
      group::snapshot_producers_max(kRememberedBytesMax - group::kMembersBytesMax)};
  group::DataEnd data_end_;
  group::DataCounts counts_;
};

/// Makes the parts and the manifest of the backup without its old runs.
class Rewriter {
 public:
  Rewriter(StoreWriter& store, const RunEnd& oldest, const std::function<void()>& check)
      : store_(store.store()),
        options_(store.options()),
        old_(store.manifest()),
        oldest_(oldest),
        check_(check),
        new_(old_) {}

  [[nodiscard]] Manifest run() {
    const bool has_index = old_.archive != 0;
    const ExpiryPlan plan = has_index
                                ? plan_by_index(store_, old_, oldest_.position, options_.part_bytes)
                                : ExpiryPlan{plan_up_to(store_, old_, oldest_.position).logs};
    for (const auto& [group, log] : plan.logs) cutters_.try_emplace(group, log);
    // A restore can no longer bring back the groups that were deleted before the oldest run.
    std::erase_if(new_.always, [&](GroupId group) {
      return !old_.logs.contains(group) && !plan.logs.contains(group) &&
             plan.logs.upper_bound(group) != plan.logs.end();
    });
    new_.parts.clear();
    for (std::size_t position = 0; position <= oldest_.position; ++position)
      take_part(position, plan);
    close_part();
    uploads_.wait();
    new_.oldest_ns = std::max<std::uint64_t>(oldest_.time_ns, 1);
    new_.oldest_part = new_.parts.size() - 1;
    new_.whole_parts = new_.oldest_part + (old_.whole_parts - oldest_.position);
    for (const Manifest::Part& part : std::span(old_.parts).subspan(oldest_.position + 1))
      new_.parts.push_back(part);
    if (has_index) {
      drop_dead_indexes();
    } else if (!has_same_logs(plan, plan_up_to(store_, new_, new_.oldest_part))) {
      throw Failure("the new parts do not have the logs of the old ones");
    }
    return std::move(new_);
  }

  /// After a failure. Their numbers are too high for anybody else to delete these parts of a
  /// bucket.
  void discard() {
    uploads_ = {};
    std::vector<std::string> names;
    for (const Manifest::Part& part : new_.parts) {
      if (store_.is_remote() && part.file > old_.last_file) names.push_back(part.name());
    }
    if (!names.empty()) store_.remove(names);
  }

 private:
  /// The living items of an index that is half dead go into the next one.
  void drop_dead_indexes() {
    const PartPositions positions = positions_of(new_);
    std::erase_if(new_.indexes, [&](const IndexFile& index) {
      std::vector<IndexItem> items = read_items(store_, index);
      std::erase_if(items, [&](const IndexItem& item) { return !positions.contains(item.file); });
      if (2 * items.size() > index.items) return false;
      new_.new_items.append_range(items);
      return true;
    });
  }

  [[nodiscard]] bool is_small(std::size_t position) const {
    return position <= oldest_.position &&
           old_.parts[position].size_bytes < options_.part_bytes / kSmallPartsInOne;
  }

  void take_part(std::size_t position, const ExpiryPlan& plan) {
    bool stays = !is_small(position), is_known = false;
    if (plan.parts) {
      const auto listed = plan.parts->find(position);
      is_known = listed == plan.parts->end() || listed->second;
      stays |= !part_ && !is_small(position + 1);  // it has no neighbour to join
      stays &= listed == plan.parts->end() || !listed->second;
    }
    if (stays && !is_known)
      read(position,
           [&](std::uint64_t number, const Record& record) { stays &= keeps(number, record); });
    if (stays) {
      close_part();
      return new_.parts.push_back(old_.parts[position]);
    }
    const Output output = [this](const Record& record) { write(record); };
    read(position, [&](std::uint64_t number, const Record& record) {
      if (record.kind == Record::Kind::kEnd && position < oldest_.position) return;
      if (keeps(number, record)) return write(record);
      if (const auto cutter = cutters_.find(record.group); cutter != cutters_.end())
        cutter->second.cut(number, record, output);
    });
  }

  /// The end of an expired run is no reason to write a part again: readers skip it.
  [[nodiscard]] bool keeps(std::uint64_t number, const Record& record) const {
    if (record.kind == Record::Kind::kEnd) return true;
    const auto cutter = cutters_.find(record.group);
    return cutter != cutters_.end() && cutter->second.keeps(number, record);
  }

  void read(std::size_t position, const OnRecord& visit) const {
    read_records(
        store_, old_, {position, position + 1},
        [&](std::uint64_t number, const Record& record) {
          check_();
          visit(number, record);
        },
        [](const std::string& damage) { throw Failure(damage); });
  }

  void write(const Record& record) {
    if (!part_) part_.emplace(store_, new_, options_.packs || old_.has_packed);
    part_->add(record);
    if (part_->size_bytes() >= options_.part_bytes) close_part();
  }

  void close_part() {
    if (part_) part_->finish(uploads_);
    part_.reset();
  }

  Store& store_;
  const PartOptions& options_;
  const Manifest& old_;
  const RunEnd oldest_;
  const std::function<void()>& check_;
  Manifest new_;
  std::map<GroupId, LogCutter> cutters_;  // other groups were deleted
  std::optional<PartWriter> part_;
  Uploads uploads_;
};

}  // namespace

Expired expire(StoreWriter& store, const Keep& keep, const std::function<void()>& check) {
  Manifest& manifest = store.manifest();
  const std::vector<RunEnd> runs = find_run_ends(store);
  const std::uint64_t entry_ns = newest_entry_ns(manifest);
  Expired expired{.runs = count_expiring(runs, keep, entry_ns), .newest_entry_ns = entry_ns};
  expired.held_runs = std::max(count_expiring(runs, keep, kNoCap), expired.runs) - expired.runs;
  if (expired.runs > 0) {
    const std::uint64_t old_bytes = stored_bytes(manifest);
    store.delete_unnamed_parts();  // it needs their space
    Manifest shorter;
    Rewriter rewriter(store, runs[expired.runs], check);
    try {
      shorter = rewriter.run();
    } catch (const Failure&) {
      rewriter.discard();
      store.delete_unnamed_parts();  // the next run needs their space
      throw;
    }
    store.replace_manifest(std::move(shorter));
    expired.freed_bytes = old_bytes - std::min(old_bytes, stored_bytes(manifest));
  }
  expired.files_remain = !store.delete_unnamed_parts();
  return expired;
}

}  // namespace sluice::tools::backup
