#include "tools/bench/verify.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "tools/client/answers.h"

namespace sluice::tools {
namespace {

/// A follower that is behind gets so long without any progress before the check gives up.
constexpr std::uint64_t kPatienceNs = 60'000'000'000;
constexpr std::uint64_t kReadBackPauseNs = 50'000'000;
constexpr std::uint32_t kWaitMs = 1000;
constexpr std::size_t kReadersPerNode = 8;

client::CursorOptions rest_of(GroupId group, const AckedIndex& acked, Index from, NodeId node) {
  return {.group = group,
          .from = from,
          .end = acked.last(),
          .node = node,
          .count_max = std::numeric_limits<std::uint32_t>::max(),
          .wait_ms = kWaitMs,
          .level = client::ReadLevel::kCommitted};
}

}  // namespace

BenchVerify::BenchVerify(const std::vector<AckedIndex>& acked, BenchPayload& payload,
                         std::vector<NodeId> nodes, BenchGroups ids)
    : acked_(acked), payload_(payload), ids_(std::move(ids)) {
  const std::size_t lanes = std::min(kReadersPerNode, acked.size());
  for (const NodeId node : nodes) {
    for (std::size_t lane = 0; lane < lanes; ++lane) {
      Reader& reader = readers_.emplace_back();
      reader.node = node;
      reader.group = lane;
      reader.stride = lanes;
      skip_done_groups(reader);
    }
  }
  for (const AckedIndex& group : acked) total_ += group.count() * nodes.size();
}

bool BenchVerify::done() const {
  return std::ranges::all_of(
      readers_, [&](const Reader& r) { return !is_asked(r) && (!problem_.empty() || is_done(r)); });
}

void BenchVerify::skip_done_groups(Reader& reader) {
  while (!is_done(reader)) {
    const AckedIndex& acked = acked_[reader.group];
    if (acked.count() != 0 && !reader.cursor) return begin_group(reader);
    if (reader.cursor && reader.cursor->state() != client::Cursor::State::kEnd) return;
    if (reader.checked != acked.count()) {
      return fail_at(reader, acked.last(),
                     fmt::format("{} of {} acknowledged entries are missing",
                                 acked.count() - reader.checked, acked.count()));
    }
    reader.group += reader.stride;
    reader.cursor.reset();
    reader.checked = 0;
  }
}

void BenchVerify::begin_group(Reader& reader) const {
  const AckedIndex& acked = acked_[reader.group];
  reader.cursor.emplace(rest_of(ids_.at(reader.group), acked, acked.first(), reader.node));
}

void BenchVerify::submit(client::Client& client, std::uint64_t now_ns) {
  for (std::size_t i = 0; i < readers_.size() && problem_.empty(); ++i) {
    Reader& reader = readers_[i];
    if (is_done(reader) || is_asked(reader) || now_ns < reader.retry_ns) continue;
    if (reader.progress_ns == 0) reader.progress_ns = now_ns;
    reader.cursor->ask(client, i);
  }
}

std::uint64_t BenchVerify::next_due_ns() const {
  if (!problem_.empty()) return 0;
  std::uint64_t due = 0;
  for (const Reader& reader : readers_)
    if (!is_done(reader) && !is_asked(reader) && (due == 0 || reader.retry_ns < due))
      due = reader.retry_ns;
  return due;
}

void BenchVerify::on_read(std::uint64_t tag, const client::ReadOutcome& outcome,
                          std::uint64_t now_ns) {
  Reader& reader = readers_[tag];
  Index expected = reader.cursor->next();
  const std::span<const client::Entry> entries = reader.cursor->take(outcome);
  if (!problem_.empty()) return;
  for (const client::Entry& entry : entries) {
    check_entry(reader, entry, expected);
    expected = entry.next();
  }
  if (!entries.empty()) {
    reader.progress_ns = now_ns;
    if (problem_.empty()) skip_done_groups(reader);
    return;
  }
  // The node has no copy of a placed group, so one that has it stands in.
  if (outcome.code == Errc::kNotLeader)
    reader.cursor.emplace(rest_of(ids_.at(reader.group), acked_[reader.group], expected, kNoNode));
  // Behind, or away for a moment: ask again, but not for ever.
  reader.retry_ns = now_ns + kReadBackPauseNs;
  const bool hopeless = outcome.code == Errc::kTrimmed || outcome.code == Errc::kUnknownGroup;
  if (hopeless || now_ns - reader.progress_ns > kPatienceNs)
    fail_at(reader, reader.cursor->next(),
            outcome.code == Errc::kOk
                ? fmt::format("the node knows entries up to {} as committed only",
                              outcome.commit_index.value())
                : explain(outcome.code),
            /*not_equal=*/hopeless);
}

void BenchVerify::check_entry(Reader& reader, const client::Entry& entry, Index expected) {
  if (!problem_.empty()) return;
  if (entry.index != expected) return fail_at(reader, expected, "the node left it out");
  std::uint64_t number = 0;
  if (!acked_[reader.group].find(entry.index, number))
    return;  // somebody else's, or not acknowledged
  if (entry.internal || !payload_.matches(number, entry.data))
    return fail_at(reader, entry.index, "the bytes are not those that were acknowledged");
  ++reader.checked;
  ++checked_;
}

void BenchVerify::fail_at(const Reader& reader, Index index, const std::string& what,
                          bool not_equal) {
  if (!problem_.empty()) return;
  problem_ = fmt::format("node {} group {} index {}: {}", reader.node.value(),
                         ids_.at(reader.group).value(), index.value(), what);
  not_equal_ = not_equal;
}

}  // namespace sluice::tools
