#include "tools/backup/tears.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "engine/group/groups.h"
#include "engine/group/remembered.h"
#include "tools/backup/offsets_batch.h"
#include "wire/control.h"

namespace sluice::tools::backup {

std::string Tear::text() const {
  return fmt::format("group {} {} torn: {}", group.value(), is_certain ? "is" : "may be", why);
}

void TearFinder::take(const Record& record) {
  if (verdict_.take(record)) return;
  if (record.kind == Record::Kind::kStart) take_start(record);
  if (record.kind == Record::Kind::kDeleted) starts_.erase(record.group);
  if (record.kind != Record::Kind::kBatches) return;
  const auto start = starts_.find(record.group);
  Index& end = ends_[record.group];
  for (const BatchView batch : batches_in(record.bytes)) {
    end = batch.last_index();
    if (start != starts_.end()) take_batch(start->second, batch);
  }
}

void TearFinder::take_start(const Record& record) {
  group::ProducerTable producers(1);
  const auto remembered = group::decode_remembered(record.bytes, producers);
  if (!remembered) return;  // the caller refuses it
  const Index index = record.point.prev_index;
  const Index data_end = remembered->data_end ? remembered->data_end->last_index : index;
  // If it skips only the cluster's own entries, an earlier start of this run still counts.
  if (data_end > std::exchange(ends_[record.group], index))
    starts_[record.group] = {.index = index, .has_state = remembered->members.needs_snapshot()};
}

void TearFinder::take_batch(Start& start, BatchView batch) {
  if (!start.first_ns) start.first_ns = time_of(batch);
  if (is_of_clients(batch)) start.latest_ns = std::max(start.latest_ns, time_of(batch));
  if (!start.has_offsets && batch.kind() == BatchKind::kData)
    start.has_offsets = has_offsets(batch);
  start.is_trimmed |= batch.kind() == BatchKind::kTrim && trim_target(batch) > start.index;
}

/// A run passes its cut only to reach a new start, and the snapshot that this needs.
std::optional<Tear> TearFinder::judge(GroupId group, const Start& start, std::uint64_t cut_ns) {
  if (start.has_state && start.latest_ns > cut_ns)
    return Tear{group, true, "its snapshot and its last entries are later than the other groups"};
  // A snapshot, or a checkpoint of offsets, makes up for an early trim.
  const bool is_whole = start.has_state || start.has_offsets == true
                            ? start.first_ns && *start.first_ns <= cut_ns
                            : start.is_trimmed;
  if (is_whole) return std::nullopt;
  // The log of a restored cluster also begins without its trim.
  return Tear{group, false,
              fmt::format("the entries up to {} may have been {} after the other groups ended",
                          start.index.value(), start.has_state ? "written" : "trimmed")};
}

std::vector<Tear> TearFinder::end_run(const Record& end) {
  std::vector<Tear> tears;
  const std::map<GroupId, Start> starts = std::exchange(starts_, {});
  if (const auto torn = verdict_.take_end(end)) {
    for (const GroupId group : *torn) {
      Tear& tear = tears.emplace_back();
      tear.group = group;
      tear.why = "the run could not read it as it was at the time of the others";
    }
    return tears;
  }
  for (const auto& [group, start] : starts) {
    if (auto tear = judge(group, start, end.number)) tears.push_back(*std::move(tear));
  }
  return tears;
}

}  // namespace sluice::tools::backup
