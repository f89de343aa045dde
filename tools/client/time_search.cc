#include "tools/client/time_search.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "tools/cli/errors.h"
#include "tools/cli/moment.h"
#include "tools/client/answers.h"
#include "tools/client/copy_notes.h"
#include "wire/batch.h"

namespace sluice::tools {
namespace {

/// Reads the times of a log up to its first young data.
class TimeReader : private client::Events {
 public:
  TimeReader(const ClusterOptions& cluster, GroupId group, std::uint64_t since_ns)
      : group_(group),
        timeout_ms_(cluster.timeout_ms),
        since_ns_(since_ns),
        loop_(cluster, *this),
        as_original_(Index(1), since_ns),
        as_copy_(Index(1), since_ns) {}

  Index find(Skipping skipping, WithoutLeader without_leader) {
    loop_.client().log_end(0, {.group = group_, .producer = kCopyPlace, .timeout_ms = timeout_ms_});
    await();
    // Nodes of version 1 cannot confirm an end.
    const bool is_unconfirmed = code_ != Errc::kOk && code_ != Errc::kVersionInactive;
    if (is_unconfirmed && without_leader == WithoutLeader::kFail) throw Failure(explain(code_));
    const Index confirmed = commit_index_;
    read(1);
    const Index end = std::max(confirmed, commit_index_);
    if (skipping == Skipping::kAsTheNodeSays && older_below_ > next_) next_ = older_below_.prev();
    while (next_ <= end && !as_copy_.done()) {
      const Index from = next_;
      read(0);
      if (next_ == from)
        throw Failure("the node that answered knows fewer entries than the one before: try again");
    }
    const bool differs = as_copy_.found() > as_original_.found();
    const TimeScan& scan = differs && has_notes_ ? as_copy_ : as_original_;
    const Index found = std::max(scan.found(), first_index_);
    warn(found, scan.young_ns());
    // Without notes, a copy looks like a log whose clock was set back.
    if (as_copy_.found() > found && last_old_data_ >= found)
      fmt::print(stderr,
                 "group {}: if it is a copy that Sluice 0.2 made or took, its times are right, and "
                 "the new entries begin at index {}\n",
                 group_.value(), as_copy_.found().value());
    return found;
  }

 private:
  void warn(Index found, std::uint64_t young_ns) {
    constexpr std::uint64_t kClockErrorNsMax = 60'000'000'000;
    if (young_ns > loop_.io().wall_ns() + kClockErrorNsMax) {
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
  void read(std::uint32_t count) {
    loop_.client().read(0, {.group = group_,
                            .from = next_,
                            .count_max = count,
                            .timeout_ms = timeout_ms_,
                            .whole_batches = true,
                            .since_ns = since_ns_});
    await();
    if (code_ != Errc::kOk && code_ != Errc::kTrimmed) throw Failure(explain(code_));
  }

  void await() {
    while (loop_.client().pending() > 0 && !loop_.stopped()) loop_.turn();
    if (loop_.stopped()) throw Failure("stopped by a signal");
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) override {
    code_ = outcome.code;
    commit_index_ = outcome.commit_index;
    has_notes_ = outcome.code == Errc::kOk && outcome.producer.has_value();
  }
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    code_ = outcome.code;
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

  GroupId group_;
  std::uint32_t timeout_ms_;
  std::uint64_t since_ns_;
  ClientLoop loop_;
  TimeScan as_original_, as_copy_;
  Errc code_ = Errc::kOk;
  bool has_notes_ = false;
  Index next_{1}, first_index_, commit_index_, older_below_, last_old_data_;
};

}  // namespace

Index first_index_since(const ClusterOptions& cluster, GroupId group, std::uint64_t since_ns,
                        Skipping skipping, WithoutLeader without_leader) {
  return TimeReader(cluster, group, since_ns).find(skipping, without_leader);
}

}  // namespace sluice::tools
