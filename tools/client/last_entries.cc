#include "tools/client/last_entries.h"

#include <algorithm>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"
#include "tools/client/answers.h"

namespace sluice::tools {
namespace {

class TailReader : private client::Events {
 public:
  TailReader(const ClusterOptions& cluster, const LastEntries& wanted)
      : wanted_(wanted), timeout_ms_(cluster.timeout_ms), loop_(cluster, *this) {}

  /// A window is as wide as the number of missing entries, so large entries are not read in vain.
  /// Its least width doubles, for logs that end with many entries of the cluster.
  Index find() {
    constexpr std::uint64_t kWindowMax = 65'536;
    std::uint64_t missing = wanted_.count, width_min = 1;
    for (high_ = wanted_.end; high_ >= first_index_;) {
      const std::uint64_t width = std::clamp(missing, width_min, kWindowMax);
      low_ = Index(high_.value() - std::min(width, high_.value()) + 1);
      read_window();
      if (found_.size() >= missing) return found_[found_.size() - missing];
      missing -= found_.size();
      high_ = std::min(low_, found_.empty() ? low_ : found_.front()).prev();
      width_min = std::min(2 * width_min, kWindowMax);
    }
    return Index{};
  }

  Index confirm_end() {
    loop_.client().log_end(0, {.group = wanted_.group, .timeout_ms = timeout_ms_});
    await();
    return next_;
  }

 private:
  void read_window() {
    found_.clear();
    std::uint64_t progress_ns = monotonic_ns();
    for (next_ = low_; next_ <= high_;) {
      const Index from = next_;
      loop_.client().read(0, {.group = wanted_.group,
                              .from = from,
                              .count_max = static_cast<std::uint32_t>(high_.next() - from),
                              .timeout_ms = timeout_ms_,
                              .wait_ms = timeout_ms_ / 2,  // for a follower that lags
                              .node = wanted_.node});
      await();
      if (next_ != from) progress_ns = monotonic_ns();
      if ((monotonic_ns() - progress_ns) / 1'000'000 >= timeout_ms_)
        throw Failure("the node that answers does not have the end of the log yet: try again");
    }
  }

  void await() {
    while (loop_.client().pending() > 0 && !loop_.stopped()) loop_.turn();
    if (loop_.stopped()) throw Stopped();
    if (code_ != Errc::kOk && code_ != Errc::kTrimmed)
      throw Failure(explain(code_) + loop_.refusal());
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_log_end(std::uint64_t, const client::LogEndOutcome& outcome) override {
    code_ = outcome.code;
    next_ = outcome.commit_index;
  }
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    code_ = outcome.code;
    first_index_ = std::max(first_index_, outcome.first_index);
    if (code_ == Errc::kTrimmed) found_.clear();
    for (const client::Entry& entry : outcome.entries) {
      if (entry.index > high_) break;
      next_ = entry.next();
      if (entry.internal) continue;
      if (!wanted_.counts_records) {
        found_.push_back(entry.index);
        continue;
      }
      for (Index at = std::max(entry.index, low_); at < next_ && at <= high_; at = at.next())
        found_.push_back(at);
    }
    next_ = std::max(next_, first_index_);
  }

  const LastEntries wanted_;
  const std::uint32_t timeout_ms_;
  ClientLoop loop_;
  Errc code_ = Errc::kOk;
  Index first_index_{1};
  Index low_, high_, next_;   // of the window
  std::vector<Index> found_;  // in it; an atomic batch can begin before it
};

}  // namespace

Index first_of_last(const ClusterOptions& cluster, const LastEntries& wanted) {
  return TailReader(cluster, wanted).find();
}

Index confirmed_end(const ClusterOptions& cluster, GroupId group) {
  return TailReader(cluster, {.group = group}).confirm_end();
}

}  // namespace sluice::tools
