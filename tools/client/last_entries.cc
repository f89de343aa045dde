#include "tools/client/last_entries.h"

#include <algorithm>
#include <vector>

namespace sluice::tools {
namespace {

/// Returns the indexes of the wanted entries from `low` to `high`. An atomic batch can begin before
/// `low`. It raises `first` to the start of the log.
Task<std::vector<Index>> read_window(admin::Cluster& cluster, const LastEntries& wanted, Index low,
                                     Index high, Index& first) {
  std::vector<Index> found;
  admin::Retry retry(cluster);
  for (Index next = low; next <= high;) {
    const client::ReadOptions question{.group = wanted.group,
                                       .from = next,
                                       .count_max = static_cast<std::uint32_t>(high.next() - next),
                                       .wait_ms = cluster.timeout_ms() / 2,  // a follower may lag
                                       .node = wanted.node,
                                       .level = client::ReadLevel::kCommitted};
    const admin::Read read = co_await cluster.read(question);
    if (read.code != Errc::kOk && read.code != Errc::kTrimmed)
      checked<void>(cluster.failure(wanted.group, read.code));
    if (read.code == Errc::kTrimmed) found.clear();
    for (const client::Entry& entry : read.entries) {
      if (entry.index > high) break;
      next = entry.next();
      if (entry.internal) continue;
      if (!wanted.counts_records) {
        found.push_back(entry.index);
        continue;
      }
      for (Index at = std::max(entry.index, low); at < next && at <= high; at = at.next())
        found.push_back(at);
    }
    first = std::max(first, read.first_index);
    next = std::max(next, first);
    if (next != question.from) retry.renew();
    if (retry.is_over())
      throw Failure("the node that answers does not have the end of the log yet: try again");
  }
  co_return found;
}

}  // namespace

/// A window is as wide as the number of missing entries, so large entries are not read in vain. Its
/// least width doubles, for logs that end with many entries of the cluster.
Index first_of_last(Link& link, const LastEntries& wanted) {
  constexpr std::uint64_t kWindowMax = 65'536;
  std::uint64_t missing = wanted.count, width_min = 1;
  for (Index high = wanted.end, first(1); high >= first;) {
    const std::uint64_t width = std::clamp(missing, width_min, kWindowMax);
    const Index low(high.value() - std::min(width, high.value()) + 1);
    const auto found = link.run(read_window(link.cluster(), wanted, low, high, first));
    if (found.size() >= missing) return found[found.size() - missing];
    missing -= found.size();
    high = std::min(low, found.empty() ? low : found.front()).prev();
    width_min = std::min(2 * width_min, kWindowMax);
  }
  return Index{};
}

Index confirmed_end(Link& link, GroupId group) {
  const client::LogEndOutcome end = link.run(link.cluster().log_end(group));
  if (end.code != Errc::kOk) checked<void>(link.cluster().failure(group, end.code));
  return end.commit_index;
}

}  // namespace sluice::tools
