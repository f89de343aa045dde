#include "tools/listeners/kafka/data/offset_finder.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/data/partitions.h"
#include "tools/listeners/kafka/protocol/record_reader.h"

namespace sluice::kafka {
namespace {

constexpr std::int64_t kLatest = -1, kEarliest = -2;
/// After so much, a search lets the other clients of the thread go on.
constexpr std::size_t kDecompressedBytesMax = 4u << 20;

struct TimedOffset {
  std::int64_t offset = 0;
  std::int64_t time_ms = 0;
};

std::int64_t max_time_of(const RecordBatch& batch, std::size_t& decompressed_bytes) {
  if (batch.max_time_ms > 0 && batch.max_time_ms >= batch.base_time_ms) return batch.max_time_ms;
  std::int64_t result = batch.base_time_ms;  // its producer has left the field empty
  RecordReader reader(batch);
  decompressed_bytes += reader.decompressed_bytes();
  while (const std::optional<Record> record = reader.next())
    result = std::max(result, record->time_ms);
  return result;
}

/// Returns the first record that has at least this offset and this time.
std::optional<TimedOffset> find_in(const RecordBatch& batch, std::int64_t base_offset,
                                   const TimedOffset& least, std::size_t& decompressed_bytes) {
  RecordReader reader(batch);
  decompressed_bytes += reader.decompressed_bytes();
  while (const std::optional<Record> record = reader.next()) {
    const TimedOffset found{base_offset + record->position, record->time_ms};
    if (found.offset >= least.offset && found.time_ms >= least.time_ms) return found;
  }
  if (!reader.malformed()) return std::nullopt;
  return TimedOffset{std::max(base_offset, least.offset), batch.max_time_ms};
}

}  // namespace

struct OffsetFinder::Question {
  ListOffsetsResponse::Partition* result = nullptr;
  Partition partition{};
  std::int64_t time_ms = 0;
  Index next{}, last{};  // of a search: what is left to read
};

struct OffsetFinder::Listing {
  Listing(Call its_call, std::shared_ptr<Memory> memory)
      : call(std::move(its_call)), reserved(std::move(memory)) {}

  Call call;
  ListOffsetsResponse response;
  std::vector<Question> questions;
  std::size_t pending = 0;
  std::vector<Question*> searches;  // one runs at a time: the last
  Hold reserved;
};

void OffsetFinder::list(ListOffsetsRequest request, const Call& call, const View* view) {
  const auto listing = std::make_shared<Listing>(call, memory_);
  listing->response.topics.reserve(request.topics.size());  // the questions point into it
  Repeats repeats;
  for (ListOffsetsRequest::Topic& asked : request.topics) {
    const RequestedTopic topic(view, asked.name, call, Grant::kRead | Grant::kStatus,
                               "kafka_list_offsets");
    auto& results = listing->response.topics.emplace_back(std::move(asked.name)).partitions;
    results.reserve(asked.partitions.size());
    for (const ListOffsetsRequest::Partition& wanted : asked.partitions) {
      const RequestedTopic::Found found = topic.find(wanted.index, logs_);
      auto& result = results.emplace_back(wanted.index, repeats.check(found));
      if (wanted.timestamp < kEarliest) result.error_code = ErrorCode::kUnsupportedVersion;
      if (result.error_code == ErrorCode::kNone)
        listing->questions.push_back({&result, *found.partition, wanted.timestamp});
    }
  }
  // A leader that was replaced knows a lower end, so a majority confirms each answer.
  listing->pending = listing->questions.size();
  for (Question& question : listing->questions) {
    logs_.log_end({.group = question.partition.group},
                  [this, listing, &question](const client::LogEndOutcome& outcome) {
                    take_end(*listing, question, outcome);
                    if (--listing->pending == 0) search(listing);
                  });
  }
  if (listing->questions.empty()) search(listing);
}

void OffsetFinder::take_end(Listing& listing, Question& question,
                            const client::LogEndOutcome& outcome) {
  const GroupView* const known = logs_.view(question.partition.group);
  question.result->error_code =
      outcome.code == Errc::kOk ? leadership_error(known) : retry_error(outcome.code);
  if (question.result->error_code != ErrorCode::kNone) return;
  GroupView group = *known;
  group.data_index = std::max(group.data_index, outcome.data_index);
  const std::int64_t start = log_start(question.partition, group);
  if (question.time_ms < 0) {
    question.result->offset = question.time_ms == kLatest ? high_watermark(group) : start;
    return;
  }
  question.next = index_of(start);
  question.last = group.data_index;
  spans_[group.group].forget_below(question.next);
  listing.searches.push_back(&question);
}

void OffsetFinder::search(const ListingPtr& listing) {
  for (; !listing->searches.empty() && !listing->call.abandoned(); listing->searches.pop_back()) {
    Question& question = *listing->searches.back();
    question.next = spans_[question.partition.group].skip(question.next, question.time_ms);
    if (question.next > question.last) continue;  // no record is as new: the offset stays -1
    listing->reserved.set(memory_->is_tight() ? TimeSpans::kSpanBytes / 16 : TimeSpans::kSpanBytes);
    return logs_.read({.group = question.partition.group,
                       .from = question.next,
                       .bytes_max = static_cast<std::uint32_t>(listing->reserved.size_bytes())},
                      [this, listing, &question](LocalReadOutcome&& outcome) {
                        if (look_through(question, outcome)) listing->searches.pop_back();
                        search(listing);
                      });
  }
  listing->call.answer(listing->response);
}

bool OffsetFinder::look_through(Question& question, const LocalReadOutcome& outcome) {
  if (outcome.code == Errc::kTrimmed) {
    question.next = outcome.view.trimmed_index.next();
    return false;
  }
  if (outcome.code != Errc::kOk) question.result->error_code = retry_error(outcome.code);
  if (outcome.entries.empty()) return true;
  const TimedOffset least{offset_of(question.next), question.time_ms};
  TimeSpans::Span span{.first = question.next,
                       .max_time_ms = std::numeric_limits<std::int64_t>::min()};
  std::size_t decompressed_bytes = 0;
  std::optional<TimedOffset> found;
  for (const LocalEntry& entry : outcome.entries) {
    if (found || decompressed_bytes >= kDecompressedBytesMax) break;
    span.end = entry.next();
    span.size_bytes += entry.data.size();
    const std::optional<RecordBatch> batch = stored_batch(entry.data, entry.records);
    const std::int64_t time_ms = batch ? max_time_of(*batch, decompressed_bytes)
                                       : static_cast<std::int64_t>(entry.time_ns / kMsNs);
    span.max_time_ms = std::max(span.max_time_ms, time_ms);
    if (time_ms < question.time_ms) continue;
    found = batch ? find_in(*batch, offset_of(entry.index), least, decompressed_bytes)
                  : TimedOffset{offset_of(entry.next().prev()), time_ms};
  }
  spans_[question.partition.group].add(span);
  question.next = span.end;
  if (!found) return false;
  question.result->offset = found->offset;
  question.result->timestamp = found->time_ms;
  return true;
}

}  // namespace sluice::kafka
