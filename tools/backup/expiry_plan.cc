#include "tools/backup/expiry_plan.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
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
    }
    if (item.kind != Record::Kind::kBatches || item.stretch < stretch) return;
    if (item.stretch > stretch) trim = {};
    stretch = item.stretch;
    last_batches = std::max(last_batches, number);
    if (is_new) trim = std::max(trim, item.trim);
  }

  std::uint64_t start = 0, deletion = 0, last_batches = 0;  // the numbers of these records
  Index first{1};                                           // by that start
  std::uint32_t stretch = 0;                                // the last one
  Index trim{};                                             // the highest new one in it
  bool has_state = false, has_news = false;
};

bool is_dropped(const IndexItem& item, std::uint64_t number, const LogPlan& log) {
  return number < log.start_record || (item.kind != Record::Kind::kPiece && item.first < log.first);
}

}  // namespace

Plan plan_up_to(Store& store, Manifest manifest, std::size_t position, const Goal& goal) {
  manifest.whole_parts = position + 1;
  manifest.parts.resize(manifest.whole_parts);
  Plan plan = plan_restore(store, manifest, goal);
  if (!plan.damage.empty()) throw Failure(plan.damage.front());
  return plan;
}

ExpiryPlan plan_by_index(Store& store, const Manifest& manifest, std::size_t position) {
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
    const Index trim = log.last_batches > log.start ? log.trim : Index{};
    plan.logs[group] = log.has_state
                           ? LogPlan{.first = Index(1)}
                           : LogPlan{.start_record = log.start, .first = std::max(log.first, trim)};
  }
  std::map<std::size_t, bool>& parts = plan.parts.emplace();
  for_each_item(store, manifest, position,
                [&](const IndexItem& item, std::size_t part, std::uint64_t number) {
                  const auto log = plan.logs.find(GroupId(item.group));
                  if (with_state.only.contains(GroupId(item.group))) {
                    with_state.parts.insert(part);
                    parts.try_emplace(part, false);
                  } else if (log == plan.logs.end() || is_dropped(item, number, log->second)) {
                    parts[part] = true;
                  }
                });
  if (with_state.only.empty()) return plan;
  for (const auto& [group, log] : plan_up_to(store, manifest, position, with_state).logs)
    plan.logs[group] = log;
  return plan;
}

}  // namespace sluice::tools::backup
