#include "tools/client/time_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "tools/cli/errors.h"
#include "tools/cli/moment.h"
#include "wire/batch.h"
#include "wire/copy_notes.h"

namespace sluice::tools {
namespace {

/// Reads the times of a log up to its first young data.
class TimeReader {
 public:
  TimeReader(admin::Cluster& cluster, GroupId group, std::uint64_t since_ns)
      : cluster_(cluster),
        group_(group),
        since_ns_(since_ns),
        as_original_(Index(1), since_ns),
        as_copy_(Index(1), since_ns) {}

  Task<Index> find(Skipping skipping, bool* is_unconfirmed) {
    const client::LogEndOptions question{.group = group_, .producer = kCopyPlace};
    const client::LogEndOutcome confirmed = co_await cluster_.log_end(question);
    if (confirmed.code != Errc::kOk) {
      if (is_unconfirmed == nullptr) throw Failure(admin::explain(confirmed.code));
      *is_unconfirmed = true;
    }
    const bool has_notes = confirmed.code == Errc::kOk && confirmed.producer.has_value();
    co_await read(1);
    const Index end = std::max(confirmed.commit_index, commit_index_);
    while (next_ <= end && !as_copy_.done()) {
      // Only a read of history tells how much of that is older.
      if (skipping == Skipping::kAsTheNodeSays && older_below_ > next_) next_ = older_below_.prev();
      const Index from = next_;
      co_await read(0);
      if (next_ == from)
        throw Failure("the node that answered knows fewer entries than the one before: try again");
    }
    const bool differs = as_copy_.found() > as_original_.found();
    const TimeScan& scan = differs && has_notes ? as_copy_ : as_original_;
    const Index found = std::max(scan.found(), first_index_);
    warn(found, scan.young_ns());
    // Without notes, a copy looks like a log whose clock was set back.
    if (as_copy_.found() > found && last_old_data_ >= found)
      fmt::print(stderr,
                 "group {}: if it is a copy that Sluice 0.2 made or took, its times are right, and "
                 "the new entries begin at index {}\n",
                 group_.value(), as_copy_.found().value());
    co_return found;
  }

 private:
  void warn(Index found, std::uint64_t young_ns) {
    constexpr std::uint64_t kClockErrorNsMax = 60'000'000'000;
    if (young_ns > cluster_.io().wall_ns() + kClockErrorNsMax) {
      fmt::print(stderr,
                 "group {}: an entry has a time in the future, {}. All entries from index {} on "
                 "count as new\n",
                 group_.value(), moment_text(young_ns), found.value());
    } else if (last_old_data_ >= found) {
      fmt::print(stderr,
                 "group {}: the times step back between index {} and {}. These entries count as "
                 "new\n",
                 group_.value(), found.value(), last_old_data_.value());
    }
  }

  /// `count` 0: what one answer takes.
  Task<> read(std::uint32_t count) {
    const client::ReadOptions wanted{.group = group_,
                                     .from = next_,
                                     .count_max = count,
                                     .level = client::ReadLevel::kCommitted,
                                     .whole_batches = true,
                                     .since_ns = since_ns_};
    const admin::Read outcome = co_await cluster_.read(wanted);
    if (outcome.code != Errc::kOk && outcome.code != Errc::kTrimmed)
      throw Failure(admin::explain(outcome.code));
    first_index_ = std::max(first_index_, outcome.first_index);
    commit_index_ = outcome.commit_index;
    older_below_ = outcome.older_below;
    for (auto rest = outcome.batches; !rest.empty() && !as_copy_.done();) {
      const BatchView batch = BatchView::trusted(rest);
      if (batch.last_index() > commit_index_) break;
      rest = rest.subspan(batch.size_bytes());
      const std::uint64_t time_ns = batch.header().timestamp_ns();
      const bool is_data = batch.kind() == BatchKind::kData;
      as_original_.take(batch.last_index(), time_ns);
      as_copy_.take(batch.last_index(), time_ns, is_data);
      if (is_data && time_ns < since_ns_) last_old_data_ = batch.last_index();
      next_ = batch.last_index().next();
    }
    next_ = std::max(next_, outcome.first_index);
  }

  admin::Cluster& cluster_;
  const GroupId group_;
  const std::uint64_t since_ns_;
  TimeScan as_original_, as_copy_;
  Index next_{1}, first_index_, commit_index_, older_below_, last_old_data_;
};

}  // namespace

Index first_index_since(Link& link, GroupId group, std::uint64_t since_ns, Skipping skipping,
                        bool* is_unconfirmed) {
  TimeReader reader(link.cluster(), group, since_ns);
  return link.run(reader.find(skipping, is_unconfirmed));
}

}  // namespace sluice::tools
