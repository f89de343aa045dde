#include "tools/bench/consumer.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

namespace sluice::tools {
namespace {

constexpr std::uint64_t kReadAgainNs = 10'000'000;

}  // namespace

BenchConsumer::BenchConsumer(std::span<const Start> starts, BenchPayload payload,
                             std::uint32_t timeout_ms, std::uint64_t first_tag, BenchGroups ids)
    : payload_(std::move(payload)),
      timeout_ms_(timeout_ms),
      first_tag_(first_tag),
      ids_(std::move(ids)),
      places_(starts.size()),
      groups_never_at_end_(starts.size()) {
  for (std::size_t group = 0; group < starts.size(); ++group) {
    follow(group, starts[group]);
    to_ask_.push_back(group);
  }
}

void BenchConsumer::follow(std::size_t group, Start start) {
  places_[group].cursor.emplace(client::CursorOptions{
      .group = ids_.at(group),
      .from = start.from,
      .follow = true,
      .node = start.node,
      .count_max = std::numeric_limits<std::uint32_t>::max(),
      .timeout_ms = timeout_ms_,
      .level = client::ReadLevel::kCommitted,
      .beyond_end = true,  // a follower may not know yet that the log is so long
  });
}

void BenchConsumer::submit(client::Client& client, std::uint64_t now_ns) {
  if (now_ns >= retry_ns_) {
    to_ask_.insert(to_ask_.end(), to_retry_.begin(), to_retry_.end());
    to_retry_.clear();
  }
  for (const std::size_t group : to_ask_) places_[group].cursor->ask(client, first_tag_ + group);
  to_ask_.clear();
}

void BenchConsumer::on_read(std::uint64_t tag, const client::ReadOutcome& outcome,
                            std::uint64_t now_ns) {
  const auto group = static_cast<std::size_t>(tag - first_tag_);
  Place& place = places_[group];
  client::Cursor& cursor = *place.cursor;
  Index expected = cursor.next();
  for (const client::Entry& entry : cursor.take(outcome)) {
    take_entry(group, entry, expected, now_ns);
    expected = entry.next();
  }
  if (cursor.state() == client::Cursor::State::kFailed) {
    follow(group, {expected, kNoNode});
    if (to_retry_.empty()) retry_ns_ = now_ns + kReadAgainNs;
    to_retry_.push_back(group);
    return;
  }
  to_ask_.push_back(group);
  if (cursor.state() == client::Cursor::State::kTrimmed) {
    missed_ += std::max(cursor.first_index(), expected) - expected;
  } else if (expected > outcome.commit_index && !std::exchange(place.was_at_end, true)) {
    if (--groups_never_at_end_ == 0) caught_up_ = {now_ns, received_};
  }
}

void BenchConsumer::take_entry(std::size_t group, const client::Entry& entry, Index expected,
                               std::uint64_t now_ns) {
  const std::optional<BenchPayload::Header> own = payload_.header_of(entry.data);
  const bool left_out = entry.index > expected;
  if (problem_.empty() && (left_out || (own && !payload_.matches(own->number, entry.data)))) {
    problem_ =
        fmt::format("a consumer of group {}, index {}: {}", ids_.at(group).value(),
                    expected.value(), left_out ? "the node left it out" : "the bytes are wrong");
  }
  if (!own) return;
  ++received_;
  if (own->due_ns >= measured_from_ns_) latency_ns_.record(now_ns - std::min(now_ns, own->due_ns));
}

std::uint64_t BenchConsumer::unread(std::span<const Index> ends) const {
  std::uint64_t sum = 0;
  for (std::size_t group = 0; group < places_.size(); ++group) {
    const client::Cursor& cursor = *places_[group].cursor;
    const Index next = std::max(cursor.next(), cursor.first_index());
    if (next <= ends[group]) sum += ends[group] - next + 1;
  }
  return sum;
}

}  // namespace sluice::tools
