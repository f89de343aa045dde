#include "engine/group/retention.h"

#include <algorithm>

namespace sluice::group {
namespace {

/// A trim drops so many batches at a time: it must not hold up the other groups. The rest goes with
/// the next ones.
constexpr std::size_t kBatchesMax = 1u << 18;
/// A start rounds the times of batches down to whole seconds.
constexpr std::uint64_t kStampErrorNs = 1'000'000'000;

/// Behind the oldest batches, of `surplus` bytes at most.
Index end_of_surplus(const segments::GroupIndex& log, std::size_t begin, std::uint64_t surplus) {
  Index end = log.first_index();
  const std::size_t count = std::min(log.batch_count(), begin + kBatchesMax);
  for (std::size_t i = begin; i < count && log.batch(i).location.size_bytes <= surplus; ++i) {
    surplus -= log.batch(i).location.size_bytes;
    end = log.batch(i).last_index().next();
  }
  return end;
}

/// Of clients, below `end`. Many other batches count too: the notes of a copy are no-ops.
bool has_data_below(const segments::GroupIndex& log, std::size_t begin, Index end) {
  constexpr std::size_t kOtherBatchesMax = 1024;
  for (std::size_t i = begin; i < log.batch_count() && log.batch(i).first_index < end; ++i) {
    const auto& entry = log.batch(i);
    if (entry.folded != 0 || i - begin >= kOtherBatchesMax) return true;
    if (entry.kind == BatchKind::kData && entry.last_index() < end) return true;
  }
  return false;
}

}  // namespace

Index first_retained(const segments::GroupIndex& log, Index commit_index, const Retention& rule,
                     std::optional<std::uint64_t> wall_ns, const Hidden& hidden) {
  const Index start = std::max(log.first_index(), hidden.first);
  const std::size_t begin =
      start > log.first_index() ? log.position_of(start).value_or(log.batch_count()) : 0;
  const std::uint64_t size_bytes = log.size_bytes() - std::min(log.size_bytes(), hidden.size_bytes);
  Index first = start;
  const std::uint64_t surplus = size_bytes - std::min(size_bytes, rule.bytes);
  if (rule.bytes != Retention::kAll && surplus > rule.bytes / 16) {
    first = std::max(first, end_of_surplus(log, begin, surplus));
  }
  if (rule.age_ns != Retention::kAll && wall_ns && *wall_ns > rule.age_ns) {
    const std::uint64_t due_ns = *wall_ns - rule.age_ns;
    const std::uint64_t oldest_ns = due_ns - std::min(due_ns, kStampErrorNs);
    const std::uint64_t overdue_ns = oldest_ns - std::min(oldest_ns, rule.age_ns / 16);
    if (log.times().end_of_older(overdue_ns, *wall_ns) > first) {
      Index end = log.times().end_of_older(oldest_ns, *wall_ns);
      if (log.batch_count() > begin + kBatchesMax)
        end = std::min(end, log.batch(begin + kBatchesMax).first_index);
      first = std::max(first, end);
    }
  }
  first = std::min(first, commit_index.next());
  return has_data_below(log, begin, first) ? first : start;
}

}  // namespace sluice::group
