#include "tools/backup/expiry_plan.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <ranges>
#include <set>
#include <span>
#include <vector>

#include "tools/backup/index.h"
#include "tools/cli/errors.h"

namespace sluice::tools::backup {
namespace {

/// Gets the position of the item's part, and the number of its record.
using OnItem = std::function<void(const IndexItem&, std::size_t position, std::uint64_t number)>;

/// Visits the living items of the parts up to `last`, in no order.
void for_each_item(Store& store, const Manifest& manifest, std::size_t last, const OnItem& visit) {
  const PartPositions positions = positions_of(manifest);
  std::vector<std::uint64_t> numbers{1};
  for (const Manifest::Part& part : manifest.parts)
    numbers.push_back(numbers.back() + part.size_bytes);
  for (const IndexFile& index : manifest.indexes) {
    for (const IndexItem& item : read_items(store, index)) {
      const auto part = positions.find(item.file);
      if (part != positions.end() && part->second <= last)
        visit(item, part->second, numbers[part->second] + item.offset);
    }
  }
}

/// What the items of one log add up to.
struct LogSummary {
  /// `is_new`: no earlier expiry has seen it.
  void take(const IndexItem& item, std::uint64_t number, bool is_new) {
    has_state |= item.has_state != 0;
    has_news |= is_new && (item.kind != Record::Kind::kBatches || item.trim != Index{});
    if (item.kind == Record::Kind::kDeleted) deletion = std::max(deletion, number);
    if (item.kind == Record::Kind::kStart && number > start) {
      start = number;
      first = item.first;
      cut_for = item.trim;
    }
    if (item.kind != Record::Kind::kBatches || item.stretch < stretch) return;
    if (item.stretch > stretch) trim = {};
    stretch = item.stretch;
    last_batches = std::max(last_batches, number);
    trim = std::max(trim, item.trim);
  }

  std::uint64_t start = 0, deletion = 0, last_batches = 0;  // the numbers of these records
  Index first{1};                                           // by that start
  std::uint32_t stretch = 0;                                // the last one
  Index trim{};                                             // the highest one in it
  Index cut_for{};  // the trim that has led to that start; it can end within a batch
  bool has_state = false, has_news = false;
};

/// A record that the logs no longer need.
struct Dead {
  std::uint64_t number = 0;
  std::size_t part = 0;
  IndexItem item;
};

/// Null: the log was deleted.
bool is_dropped(const IndexItem& item, std::uint64_t number, const LogPlan* log) {
  if (log == nullptr) return true;
  return number < log->end_record &&
         (number < log->start_record ||
          (item.kind != Record::Kind::kPiece && item.first < log->first));
}

const LogPlan* log_of(const ExpiryPlan& plan, const IndexItem& item) {
  const auto log = plan.logs.find(GroupId(item.group));
  return log != plan.logs.end() ? &log->second : nullptr;
}

/// Decides which parts are written again. One small log can have a record in each of them, and no
/// run is taken meanwhile.
class Budget {
 public:
  Budget(const Manifest& manifest, std::size_t position, std::uint64_t part_bytes)
      : any_bytes_(kAnyParts * part_bytes), half_dead_bytes_(kHalfDeadParts * part_bytes) {
    // Twice what has come since the last expiry, so it keeps up.
    if (manifest.oldest_ns != 0)
      half_dead_bytes_ -= 2 * size_of_parts(manifest, manifest.oldest_part + 1);
    half_dead_bytes_ += 2 * size_of_parts(manifest, position + 1);
  }

  [[nodiscard]] bool takes(std::uint64_t size_bytes, std::uint64_t dead_bytes) {
    std::uint64_t& left =
        2 * dead_bytes >= size_bytes && half_dead_bytes_ > 0 ? half_dead_bytes_ : any_bytes_;
    if (left == 0) return false;
    left -= std::min(left, size_bytes);
    return true;
  }

 private:
  static constexpr std::uint64_t kAnyParts = 8, kHalfDeadParts = 32;
  std::uint64_t any_bytes_, half_dead_bytes_;
};

/// A log loses its records in their order. So from the first one whose part has to wait, it keeps
/// all, also if it was deleted. A log with snapshots is short, and never waits.
void postpone(std::span<const Dead> dead, const Manifest& manifest,
              const std::map<GroupId, LogSummary>& summaries, Budget budget, ExpiryPlan& plan) {
  std::map<GroupId, std::uint64_t> starts;  // the last so far
  for (const auto& in_part :
       dead | std::views::chunk_by([](const Dead& a, const Dead& b) { return a.part == b.part; })) {
    std::uint64_t dead_bytes = 0;
    bool must_go = false;
    for (const Dead& each : in_part) {
      if (each.item.kind == Record::Kind::kStart ||
          !is_dropped(each.item, each.number, log_of(plan, each.item)))
        continue;
      dead_bytes += each.item.size_bytes;
      must_go |= each.item.kind != Record::Kind::kBatches ||
                 summaries.at(GroupId(each.item.group)).has_state;
    }
    const bool goes = must_go || dead_bytes == 0 ||
                      budget.takes(manifest.parts[in_part.front().part].size_bytes, dead_bytes);
    for (const Dead& each : in_part) {
      const GroupId group(each.item.group);
      if (each.item.kind == Record::Kind::kStart) {
        starts[group] = each.number;
      } else if (!goes && is_dropped(each.item, each.number, log_of(plan, each.item))) {
        plan.logs[group] = {
            .start_record = starts[group], .end_record = each.number, .first = each.item.first};
      }
    }
  }
}

}  // namespace

Plan plan_up_to(Store& store, Manifest manifest, std::size_t position, const Goal& goal) {
  manifest.whole_parts = position + 1;
  manifest.parts.resize(manifest.whole_parts);
  Plan plan = plan_restore(store, manifest, goal);
  if (!plan.damage.empty()) throw Failure(plan.damage.front());
  return plan;
}

ExpiryPlan plan_by_index(Store& store, const Manifest& manifest, std::size_t position,
                         std::uint64_t part_bytes) {
  std::map<GroupId, LogSummary> summaries;
  for_each_item(store, manifest, position,
                [&](const IndexItem& item, std::size_t part, std::uint64_t number) {
                  const bool is_new = manifest.oldest_ns == 0 || part > manifest.oldest_part;
                  summaries[GroupId(item.group)].take(item, number, is_new);
                });
  ExpiryPlan plan;
  Goal with_state;
  for (const auto& [group, log] : summaries) {
    if (log.deletion > log.start) continue;
    if (log.has_state && log.has_news) with_state.only.insert(group);
    const Index trim = log.last_batches > log.start && log.trim > log.cut_for ? log.trim : Index{};
    plan.logs[group] = log.has_state
                           ? LogPlan{.first = Index(1)}
                           : LogPlan{.start_record = log.start, .first = std::max(log.first, trim)};
  }
  std::map<std::size_t, bool>& parts = plan.parts.emplace();
  std::vector<Dead> dead;
  for_each_item(store, manifest, position,
                [&](const IndexItem& item, std::size_t part, std::uint64_t number) {
                  if (with_state.only.contains(GroupId(item.group))) {
                    with_state.parts.insert(part);
                    parts.try_emplace(part, false);
                  } else if (is_dropped(item, number, log_of(plan, item))) {
                    dead.push_back({number, part, item});
                  }
                });
  std::ranges::sort(dead, {}, &Dead::number);
  postpone(dead, manifest, summaries, Budget(manifest, position, part_bytes), plan);
  for (const Dead& each : dead) {
    if (is_dropped(each.item, each.number, log_of(plan, each.item))) parts[each.part] = true;
  }
  if (with_state.only.empty()) return plan;
  for (const auto& [group, log] : plan_up_to(store, manifest, position, with_state).logs)
    plan.logs[group] = log;
  return plan;
}

}  // namespace sluice::tools::backup
