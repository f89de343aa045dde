#include "tools/consumers/named_read.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "engine/session/session.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/link.h"

namespace sluice::tools {
namespace {

class NamedReader {
 public:
  NamedReader(const ClusterOptions& cluster, const NamedRead& read)
      : read_(read),
        session_(checked(client::Session::open({.client = client_options(cluster),
                                                .offsets_group = read.offsets_group,
                                                .timeout_ms = cluster.timeout_ms}))) {}

  void run() {
    // This comes first, so that a wrong group leaves no name behind.
    const Index end = checked(session_.end(read_.group).get());
    const client::Consumer consumer =
        session_.consumer(read_.group, {.name = read_.name, .count_max = 10'000});
    (void)checked(consumer.logs().get());
    bool is_complete = false;
    std::optional<client::Offset> unconfirmed;
    while (!is_complete && !stop_.stopped()) {
      const auto batch = consumer.next(read_.follow ? 200 : 20).get();
      if (!goes_on(batch)) continue;
      if (!batch->entries.empty()) {
        unconfirmed = print(*batch);
        if (goes_on(consumer.commit(*unconfirmed).get())) unconfirmed.reset();
      }
      is_complete = printed_ >= read_.count || (!read_.follow && reached(*batch) >= end);
    }
    if (unconfirmed) {
      if (const auto stored = consumer.commit(*unconfirmed).get(); !stored)
        throw Failure(stored.error().message + ": the next read may print the last entries again");
    }
    if (!is_complete && !read_.follow) throw Stopped();
  }

 private:
  /// Returns false after an error that --follow waits out. The session repeats a failed commit.
  template <class T>
  bool goes_on(const client::Outcome<T>& outcome) {
    const bool had_failed = std::exchange(has_failed_, !outcome);
    if (outcome) return true;
    const client::Error& error = outcome.error();
    if (error.code == Errc::kTrimmed)
      throw Failure(error.message + ": 'sluice consumer seek NAME --to first' continues there");
    if (!read_.follow || !error.is_temporary()) throw Failure(error.message);
    if (!had_failed) fmt::print(stderr, "sluice read: {}; trying on\n", error.message);
    return false;
  }

  /// Returns the offset after the printed entries.
  client::Offset print(const client::Batch& batch) {
    const auto entries =
        std::span(batch.entries)
            .first(std::min<std::uint64_t>(batch.entries.size(), read_.count - printed_));
    for (const client::Entry& entry : entries) read_.print(output_, entry);
    printed_ += entries.size();
    output_.flush();
    output_.drain();
    output_.check();
    return batch.after(entries.back());
  }

  /// The consumer passes the cluster's own entries without a batch, and stores that.
  Index reached(const client::Batch& batch) {
    if (!batch.entries.empty()) return batch.offset.next;
    const auto offsets = checked(session_.offsets(read_.name).get());
    const auto own = std::ranges::find(offsets, read_.group, &client::Offset::group);
    return own != offsets.end() ? own->next : Index(0);
  }

  const NamedRead& read_;
  StopSignal stop_{[] {}};  // before the other threads start
  OutputWriter output_{STDOUT_FILENO, [] {}};
  const client::Session session_;
  std::uint64_t printed_ = 0;
  bool has_failed_ = false;
};

}  // namespace

void read_as_consumer(const ClusterOptions& cluster, const NamedRead& read) {
  NamedReader(cluster, read).run();
}

}  // namespace sluice::tools
