#include "tools/client/time_search.h"

#include <algorithm>
#include <optional>

#include "tools/cli/errors.h"
#include "tools/client/answers.h"

namespace sluice::tools {
namespace {

/// Asks one question after the other.
class Reader : private client::Events {
 public:
  Reader(const ClusterOptions& cluster, GroupId group)
      : group_(group), timeout_ms_(cluster.timeout_ms), loop_(cluster, *this) {}

  /// The time of the entry at `index`; nothing if it is trimmed.
  ///
  /// In a copied log the cluster's own entries are newer than the data behind them. So such an
  /// entry is at least as old as the next data.
  std::optional<std::uint64_t> time_of(Index index) {
    constexpr std::uint32_t kLookAhead = 256;
    const auto own_ns = read(index, 1);
    if (!own_ns) return own_ns;
    while (!has_data_ && next_ <= commit_index_) {
      if (!read(next_, kLookAhead)) return std::nullopt;
    }
    return std::min(own_ns, time_ns_);
  }
  [[nodiscard]] Index first_index() const { return first_index_; }
  [[nodiscard]] Index commit_index() const { return commit_index_; }

 private:
  /// The time of the first entry with data among `count` entries, or else of the last one.
  std::optional<std::uint64_t> read(Index index, std::uint32_t count) {
    time_ns_.reset();
    answered_ = false;
    loop_.client().read(
        0, {.group = group_, .from = index, .count_max = count, .timeout_ms = timeout_ms_});
    while (!answered_ && !loop_.stopped()) loop_.turn();
    if (loop_.stopped()) throw Failure("stopped by a signal");
    if (code_ != Errc::kOk && code_ != Errc::kTrimmed) throw Failure(explain(code_));
    return time_ns_;
  }

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_read(std::uint64_t, const client::ReadOutcome& outcome) override {
    answered_ = true;
    code_ = outcome.code;
    first_index_ = outcome.first_index;
    commit_index_ = outcome.commit_index;
    for (const client::Entry& entry : outcome.entries) {
      time_ns_ = entry.time_ns;
      next_ = entry.next();
      has_data_ = !entry.internal;
      if (has_data_) break;
    }
  }

  GroupId group_;
  std::uint32_t timeout_ms_;
  ClientLoop loop_;
  bool answered_ = false;
  Errc code_ = Errc::kOk;
  bool has_data_ = false;
  Index first_index_, commit_index_, next_;
  std::optional<std::uint64_t> time_ns_;
};

}  // namespace

Index first_index_since(const ClusterOptions& cluster, GroupId group, std::uint64_t since_ns) {
  Reader reader(cluster, group);
  (void)reader.time_of(Index(1));  // says where the log begins and ends
  TimeSearch search(reader.first_index(), reader.commit_index().next(), since_ns);
  while (!search.done()) {
    if (const auto time_ns = reader.time_of(search.probe())) {
      search.take(*time_ns);
    } else if (reader.first_index() > search.probe()) {
      search.trimmed(reader.first_index());
    } else {
      throw Failure("the node that answered knows fewer entries than the one before: try again");
    }
  }
  return search.found();
}

}  // namespace sluice::tools
