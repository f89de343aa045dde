#include "tools/listeners/kafka/data/offset_finder.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/data/partitions.h"
#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::kafka {

struct TimedOffset {
  std::int64_t offset = 0;
  std::int64_t time_ms = 0;
};

/// A batch above the limit of a RecordReader. Only the old format has them.
struct LargeBatch {
  std::string bytes;
  RecordBatch header;
  std::int64_t base_offset = 0;
  TimedOffset least;
};

namespace {

constexpr std::int64_t kLatest = -1, kEarliest = -2;
constexpr std::int64_t kHighestTime = -3;  // since version 7
/// After so much, a search lets the other clients of the thread go on.
constexpr std::size_t kDecompressedBytesMax = 4u << 20;
/// So long, a question waits for a new leader to learn its last stable offset.
constexpr std::uint64_t kStableWaitNs = 2000 * kMsNs, kStableAgainNs = 10 * kMsNs;

/// Only in the new format, every producer's header has been checked. Version 0.3.0 stored any time.
std::int64_t max_time_of(const RecordBatch& batch, TopicFormat format,
                         std::size_t& decompressed_bytes) {
  if (format == TopicFormat::kNew && batch.max_time_ms > 0) return batch.max_time_ms;
  std::int64_t result = std::numeric_limits<std::int64_t>::min();
  RecordReader reader(batch);
  decompressed_bytes += reader.decompressed_bytes();
  while (const std::optional<Record> record = reader.next())
    result = std::max(result, record->time_ms);
  return reader.malformed() ? std::max(result, batch.max_time_ms) : result;
}

/// Returns the first record that has at least this offset and this time. With `highest`, it is the
/// first of those with the highest time.
std::optional<TimedOffset> find_in(RecordReader& reader, const RecordBatch& batch,
                                   std::int64_t base_offset, const TimedOffset& least,
                                   bool highest) {
  std::optional<TimedOffset> best;
  while (const std::optional<Record> record = reader.next()) {
    const TimedOffset found{base_offset + record->position, record->time_ms};
    if (found.offset < least.offset || found.time_ms < least.time_ms) continue;
    if (!highest) return found;
    if (!best || found.time_ms > best->time_ms) best = found;
  }
  if (best || !reader.malformed() || batch.max_time_ms < least.time_ms) return best;
  return TimedOffset{std::max(base_offset, least.offset), batch.max_time_ms};
}

/// Does the same as find_in().
std::optional<TimedOffset> find_in_large(LargeBatch& large, bool highest,
                                         Decompressor& decompressor,
                                         const std::function<bool()>& goes_on) {
  RecordBatch& batch = large.header;
  batch.bytes = slice_of(large.bytes);
  std::optional<TimedOffset> best;
  PlainStream stream(batch, decompressor, Decompressor::kStreamBytesMax,
                     [&] { return (highest || !best) && goes_on(); });
  const auto look_at = [&](std::uint32_t position, std::int64_t time_ms) {
    const TimedOffset found{large.base_offset + position,
                            batch.has_one_time() ? batch.max_time_ms : time_ms};
    if (found.offset < large.least.offset || found.time_ms < large.least.time_ms) return;
    if (!best || (highest && found.time_ms > best->time_ms)) best = found;
  };
  const auto validation = validate_stream(batch, {.is_old_format = true}, stream, look_at);
  if (best || !validation || validation->refusal.code == ErrorCode::kNone) return best;
  return TimedOffset{std::max(large.base_offset, large.least.offset), batch.max_time_ms};
}

}  // namespace

struct OffsetFinder::Question {
  ListOffsetsResponse::Partition* result = nullptr;
  Partition partition{};
  std::int64_t time_ms = 0;  // of a search: the least time that it looks for
  bool wants_highest = false;
  std::int64_t next = 0, end = 0;  // of a search: the offsets that are left to read
  /// A search for the highest time begins with one that it has seen before. If that record is gone
  /// or not stable, it begins again at this offset.
  std::optional<std::int64_t> again_from{};
  bool reads_base = false;
  std::optional<LargeBatch> large{};  // the search continues in it, and then at `next`

  /// Returns true if the search is over.
  bool take(const TimedOffset& found) {
    result->offset = found.offset;
    result->timestamp = found.time_ms;
    if (!wants_highest || found.time_ms == std::numeric_limits<std::int64_t>::max()) return true;
    time_ms = found.time_ms + 1;
    return false;
  }
};

struct OffsetFinder::Listing {
  Listing(Call its_call, std::shared_ptr<Memory> memory)
      : call(std::move(its_call)), reserved(std::move(memory)) {}

  Call call;
  ListOffsetsResponse response;
  std::vector<Question> questions;
  bool reads_committed = false;
  std::int32_t leader_epoch = kNoLeaderEpoch;
  std::uint64_t began_ns = 0;
  std::size_t pending = 0;
  std::vector<Question*> searches;  // one runs at a time: the last
  Hold reserved;
  CheckThread* helper = nullptr;
};

void OffsetFinder::list(ListOffsetsRequest request, const Call& call, const View* view,
                        CheckThread& helper) {
  const auto listing = std::make_shared<Listing>(call, memory_);
  listing->helper = &helper;
  listing->response.topics.reserve(request.topics.size());  // the questions point into it
  listing->reads_committed = request.isolation_level == kReadCommitted;
  if (view != nullptr) listing->leader_epoch = view->leader_epoch();
  listing->began_ns = logs_.loop().now_ns();
  Repeats repeats;
  for (ListOffsetsRequest::Topic& asked : request.topics) {
    const RequestedTopic topic(view, asked.name, call, Grant::kRead | Grant::kStatus,
                               "kafka_list_offsets");
    auto& results = listing->response.topics.emplace_back(std::move(asked.name)).partitions;
    results.reserve(asked.partitions.size());
    for (const ListOffsetsRequest::Partition& wanted : asked.partitions) {
      const RequestedTopic::Found found = topic.find(wanted.index, logs_);
      auto& result = results.emplace_back(wanted.index, repeats.check(found));
      if (wanted.timestamp < (call.version() >= 7 ? kHighestTime : kEarliest))
        result.error_code = ErrorCode::kUnsupportedVersion;
      if (result.error_code == ErrorCode::kNone)
        listing->questions.push_back({&result, *found.partition, wanted.timestamp});
    }
  }
  listing->pending = listing->questions.size();
  for (Question& question : listing->questions) ask_end(listing, question);
  if (listing->questions.empty()) search(listing);
}

/// A leader that was replaced knows a lower end, so a majority confirms each answer.
void OffsetFinder::ask_end(const ListingPtr& listing, Question& question) {
  auto done = [this, listing, &question](const client::LogEndOutcome& outcome) {
    take_end(*listing, question, outcome);
    const std::uint64_t now_ns = logs_.loop().now_ns();
    if (question.result->error_code == ErrorCode::kLeaderNotAvailable &&
        now_ns < listing->began_ns + kStableWaitNs) {
      logs_.loop().at(now_ns + kStableAgainNs,
                      [this, listing, &question] { ask_end(listing, question); });
    } else if (--listing->pending == 0) {
      search(listing);
    }
  };
  logs_.log_end({.group = question.partition.group}, std::move(done));
}

void OffsetFinder::take_end(Listing& listing, Question& question,
                            const client::LogEndOutcome& outcome) {
  const GroupView* const known = logs_.view(question.partition.group);
  question.result->error_code =
      outcome.code == Errc::kOk ? reading_error(known) : retry_error(outcome.code);
  if (question.result->error_code != ErrorCode::kNone) return;
  const Partition& partition = question.partition;
  question.end = std::max(high_watermark(partition, *known), end_offset(partition.format, outcome));
  question.next = std::max(std::min(partition.start_offset, question.end),
                           first_offset(partition.format, *known));
  if (listing.reads_committed && question.time_ms != kEarliest)
    question.end = last_stable_offset(partition, *known, question.end, logs_);
  if (question.end < 0) {
    question.result->error_code = ErrorCode::kLeaderNotAvailable;
    return;
  }
  if (question.time_ms == kLatest || question.time_ms == kEarliest) {
    question.result->offset = question.time_ms == kLatest ? question.end : question.next;
    return;
  }
  TimeSpans& spans = spans_[partition.group];
  spans.forget_below(index_of(std::max(question.next, trimmed_offset(partition.format, *known))));
  question.wants_highest = question.time_ms == kHighestTime;
  if (question.wants_highest) {
    question.time_ms = spans.highest_after(index_of(question.next));
    question.again_from = question.next;
  }
  listing.searches.push_back(&question);
}

void OffsetFinder::search(const ListingPtr& listing) {
  for (; !listing->searches.empty() && !listing->call.abandoned(); listing->searches.pop_back()) {
    Question& question = *listing->searches.back();
    question.next =
        offset_of(spans_[question.partition.group].skip(index_of(question.next), question.time_ms));
    if (question.next >= question.end && question.result->offset < 0 && question.again_from) {
      question.next = *std::exchange(question.again_from, std::nullopt);
      question.time_ms = 0;
    }
    if (question.next >= question.end) continue;  // if no record is as new, the offset stays -1
    const GroupView* const group = logs_.view(question.partition.group);
    question.result->error_code = reading_error(group);
    if (question.result->error_code == ErrorCode::kNone) return read(listing, question, *group);
  }
  for (const Question& question : listing->questions) {
    if (question.result->offset >= 0) question.result->leader_epoch = listing->leader_epoch;
  }
  listing->call.answer(listing->response);
}

void OffsetFinder::read(const ListingPtr& listing, Question& question, const GroupView& group) {
  listing->reserved.set(memory_->is_tight() ? TimeSpans::kSpanBytes / 16 : TimeSpans::kSpanBytes);
  LocalRead what = read_from(question.partition, question.next);
  what.bytes_max = static_cast<std::uint32_t>(listing->reserved.size_bytes());
  auto done = [this, listing, &question](LocalReadOutcome&& outcome) {
    if (look_through(question, outcome)) listing->searches.pop_back();
    if (question.large) return search_large(listing, question);
    search(listing);
  };
  question.reads_base = is_in_base(question.partition.format, group, question.next);
  if (!question.reads_base) return logs_.read(what, std::move(done));
  bases_.read({.partition = question.partition,
               .base = group.base,
               .offset = question.next,
               .bytes_max = what.bytes_max,
               .time_ms = question.time_ms,
               .highest_below = question.wants_highest ? question.end : 0},
              std::move(done));
}

bool OffsetFinder::look_through(Question& question, const LocalReadOutcome& outcome) {
  const TopicFormat format = question.partition.format;
  if (outcome.code == Errc::kTrimmed) {
    question.next = std::max(question.next, first_offset(format, outcome.view));
    return false;
  }
  if (outcome.code != Errc::kOk) question.result->error_code = retry_error(outcome.code);
  if (outcome.entries.empty()) {
    question.next = question.end;
    return outcome.code != Errc::kOk;
  }
  TimeSpans& spans = spans_[question.partition.group];
  TimeSpans::Span span{.first = index_of(question.next),
                       .max_time_ms = std::numeric_limits<std::int64_t>::min()};
  std::size_t decompressed_bytes = 0;
  bool is_over = false;
  for (const LocalEntry& entry : outcome.entries) {
    if (is_over || question.large || decompressed_bytes >= kDecompressedBytesMax) break;
    const TimedOffset least{question.next, question.time_ms};
    question.next = next_offset_of(format, entry);
    const std::optional<RecordBatch> batch = stored_batch(entry.data, entry.records);
    const std::int64_t time_ms = batch ? max_time_of(*batch, format, decompressed_bytes)
                                       : static_cast<std::int64_t>(entry.time_ns / kMsNs);
    if (index_of(question.next) > spans.end()) {
      span.size_bytes += entry.data.size();
      span.max_time_ms = std::max(span.max_time_ms, time_ms);
    }
    if (time_ms < question.time_ms || base_offset_of(format, entry) >= question.end) continue;
    if (!batch) {
      is_over = question.take({question.next - 1, time_ms});
      continue;
    }
    const std::int64_t base_offset = base_offset_of(format, entry);
    RecordReader reader(*batch);
    decompressed_bytes += reader.decompressed_bytes();
    if (reader.is_too_large()) {
      question.large = LargeBatch{std::string(text_of(batch->bytes)), *batch, base_offset, least};
    } else if (const auto found =
                   find_in(reader, *batch, base_offset, least, question.wants_highest)) {
      is_over = question.take(*found);
    }
  }
  span.end = index_of(question.next);
  if (!question.reads_base) spans.add(span);  // a base has its own index
  return is_over;
}

void OffsetFinder::search_large(const ListingPtr& listing, Question& question) {
  helped_.push_back(listing);
  listing->reserved.set(question.large->bytes.size());
  listing->helper->post(
      [this, large = *std::exchange(question.large, std::nullopt), highest = question.wants_highest,
       mailbox = logs_.loop().mailbox()](Decompressor& decompressor,
                                         const std::function<bool()>& goes_on) mutable {
        mailbox->post([this, found = find_in_large(large, highest, decompressor, goes_on)] {
          const ListingPtr next = std::move(helped_.front());
          helped_.pop_front();
          if (found && next->searches.back()->take(*found)) next->searches.pop_back();
          search(next);
        });
      });
}

}  // namespace sluice::kafka
