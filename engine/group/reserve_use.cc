#include "engine/group/reserve_use.h"

#include <algorithm>
#include <string_view>

#include "engine/group/tenure.h"
#include "segments/reserve_budget.h"
#include "wire/urgent_batch.h"

namespace sluice::group {
namespace {

std::string_view entry_text(std::span<const std::byte> entry) {
  return {reinterpret_cast<const char*>(entry.data()), entry.size()};
}

/// Sessions and replicas write as producers, and neither compress nor make atomic batches.
bool has_plain_entries(BatchView batch) {
  return batch.kind() == BatchKind::kData && !batch.is_compressed() && !batch.is_atomic() &&
         batch.producer() != kNoProducer;
}

bool is_offsets_record(std::span<const std::byte> entry) {
  const std::string_view text = entry_text(entry);
  // A FlatBuffers buffer begins with the small offset of its root, and its file identifier.
  return text.size() > 8 && text.substr(1, 7) == std::string_view("\0\0\0SLOF", 7);
}

/// One budget for each segment above three. A reserve of three has only a part of the active one.
std::uint64_t growth_bytes_max(const segments::Options& options) {
  const segments::ReserveBudget budget = segments::reserve_budget(options.segment_bytes);
  if (options.reserve_segments <= 3) return budget.followed_bytes;
  return budget.rewritten_bytes * (options.reserve_segments - 3);
}

}  // namespace

bool has_offsets_record(BatchView batch) {
  return has_plain_entries(batch) && is_offsets_record(*batch.begin());
}

bool is_small_write(const Group& group, BatchView batch) {
  if (is_urgent(batch)) return true;
  const bool is_epoch = batch.kind() == BatchKind::kEpoch;
  if (is_epoch && batch.producer() == kWriterProducer && tenure_record(group).last_token != 0)
    return true;
  if (group.state != nullptr) {
    const auto may_use = group.state->may_use_reserve;
    if (may_use == nullptr || is_epoch) return may_use != nullptr;
    return has_plain_entries(batch) && std::all_of(batch.begin(), batch.end(), [&](auto entry) {
             return may_use(entry_text(entry));
           });
  }
  // A session turns off the retention of its offsets group, and then begins an epoch.
  const Retention retention = group.newest_config().retention;
  if (retention.bytes != Retention::kAll || retention.age_ns != Retention::kAll) return false;
  return is_epoch ||
         (has_plain_entries(batch) && std::all_of(batch.begin(), batch.end(), is_offsets_record));
}

ReserveUse::ReserveUse(const segments::Options& options)
    : growth_bytes_max_(growth_bytes_max(options)) {}

bool ReserveUse::admits(Group& group, BatchView batch) {
  if (!is_small_write(group, batch)) return false;
  const std::uint64_t size_bytes = group.index.size_bytes();
  const Index data_end = group.data_ends.last(group.index, group.raft.commit_index()).last_index;
  const auto [at, is_new] = logs_.try_emplace(group.id);
  Log& log = at->second;
  if (!is_new && data_end > log.last) shared_epochs_ = 0;
  if (is_new || data_end > log.last)
    log = {.base_bytes = size_bytes, .last = data_end, .has_records = log.has_records};
  log.base_bytes = std::min(log.base_bytes, size_bytes);
  const bool leads_out = log.has_records || group.state != nullptr;
  const std::uint32_t epochs_max =
      leads_out || shared_epochs_ < kSharedEpochsMax ? kEpochsInARowMax : kEpochsInARowMin;
  if (batch.kind() == BatchKind::kEpoch && log.epochs >= epochs_max) return false;
  return size_bytes + batch.size_bytes() <= log.base_bytes + growth_bytes_max_;
}

void ReserveUse::on_placed(const Group& group, BatchView batch) {
  Log& log = logs_.at(group.id);
  log.last = batch.last_index();
  log.epochs = batch.kind() == BatchKind::kEpoch ? log.epochs + 1 : 0;
  log.has_records |= batch.kind() == BatchKind::kData;
  if (log.epochs > kEpochsInARowMin) ++shared_epochs_;
}

}  // namespace sluice::group
