#include "tools/commands/kafka/partition_printer.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "segments/base_trailer.h"
#include "tools/cli/json.h"
#include "tools/cli/text.h"
#include "tools/cli/usage.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::tools {
namespace {

// A listener includes only installed headers, so it has its own copy of these numbers.
static_assert(kafka::RemoteBase::kTrailerBytes == sizeof(segments::BaseTrailer));
static_assert(kafka::RemoteBase::kNotesPosition == offsetof(segments::BaseTrailer, notes));

void set_bytes(Json& json, const std::string& name, std::optional<std::string_view> bytes) {
  if (!bytes) {
    json[name] = nullptr;
  } else if (is_utf8(*bytes)) {
    json[name] = *bytes;
  } else {
    json[name + "_base64"] = base64_encode(*bytes);
  }
}

std::string record_line(std::uint32_t partition, std::int64_t offset, const kafka::Record& record) {
  Json json;
  json["partition"] = partition;
  json["offset"] = offset;
  json["time_ms"] = record.time_ms;
  set_bytes(json, "key", record.key);
  set_bytes(json, "value", record.value);
  json["headers"] = Json::array();
  for (const kafka::Record::Header& header : record.headers) {
    Json& entry = json["headers"].emplace_back();
    set_bytes(entry, "key", header.key);
    set_bytes(entry, "value", header.value);
  }
  return json.dump();
}

}  // namespace

Index PartitionPrinter::resume() {
  need_ = Need::kNothing;
  base_.reset();
  return resume_at_;
}

void PartitionPrinter::try_again(const std::string& problem) {
  const std::uint64_t now_ns = monotonic_ns();
  if (failing_since_ns_ == 0) failing_since_ns_ = now_ns;
  if (!options_.follows && (now_ns - failing_since_ns_) / 1'000'000 >= options_.timeout_ms)
    throw Failure(problem);
  need_ = Need::kPause;
}

void PartitionPrinter::try_again(const kafka::Refusal& refusal) {
  if (!options_.follows || refusal.code != kafka::ErrorCode::kRequestTimedOut)
    throw Failure(refusal.what());
  need_ = Need::kPause;
}

// --- records -------------------------------------------------------------------------------------

bool PartitionPrinter::is_wanted(std::int64_t end_offset, std::int64_t appended_ms) {
  if (appended_ms >= options_.since_ms) options_.since_ms = 0;
  if (appended_ms >= until_ms_) until_ms_ = 0;
  return options_.since_ms == 0 && until_ms_ != 0 && end_offset > next_offset_;
}

void PartitionPrinter::print(const client::ReadOutcome& outcome, const client::Entry& entry) try {
  if (need_ != Need::kNothing) return;
  resume_at_ = entry.index;
  const auto position = static_cast<std::size_t>(&entry - outcome.entries.data());
  const std::int64_t offset = read_.needs_counts
                                  ? static_cast<std::int64_t>(outcome.data_before.at(position))
                                  : kafka::offset_of(entry.index);
  const auto time_ms = static_cast<std::int64_t>(entry.time_ns / 1'000'000);
  if (const auto batch = kafka::stored_batch(entry.data, entry.records)) {
    (void)print({.offset = offset, .appended_ms = time_ms, .batch = *batch});
    return;
  }
  // It is of a native client. Kafka's consumers get it like this.
  const std::int64_t end = offset + static_cast<std::int64_t>(entry.next() - entry.index);
  if (is_wanted(end, time_ms)) print(end - 1, {.time_ms = time_ms, .value = entry.text()});
} catch (const kafka::Refusal& refusal) {
  try_again(refusal);
}

bool PartitionPrinter::print(const kafka::BaseItem& item) {
  if (!is_wanted(item.end_offset(), item.appended_ms)) return true;
  const Fate fate = item.batch.is_control() ? Fate::kAborted : fate_of(item);
  if (fate == Fate::kOpen) need_ = Need::kOutcome;
  if (fate == Fate::kForgotten)
    try_again(fmt::format(
        "the outcome of the transaction at offset {} is forgotten: wait for the next compaction",
        item.offset));
  if (fate == Fate::kOpen || fate == Fate::kForgotten) return false;
  if (fate == Fate::kCommitted) {
    kafka::RecordReader reader(item.batch, &decompressor_);
    if (reader.is_too_large()) reader.stream_with(decompressor_);
    while (const std::optional<kafka::Record> record = reader.next()) {
      print(item.offset + record->position, *record);
      if (!reader.is_too_large()) continue;
      // The output of such a batch must not gather in memory.
      output_.flush();
      if (output_.pending_bytes() > kafka::RecordReader::kPlainBytesMax / 4) output_.drain();
    }
    if (reader.malformed() && count_ < options_.count_max) {
      throw Failure(
          fmt::format("the batch at offset {0} is malformed, or above 1 GiB without its "
                      "compression: go on with "
                      "--partition {1} --offset {2}",
                      item.offset, read_.partition, item.end_offset()));
    }
  }
  next_offset_ = item.end_offset();
  failing_since_ns_ = 0;
  return true;
}

void PartitionPrinter::print(std::int64_t offset, const kafka::Record& record) {
  if (offset < next_offset_ || count_ == options_.count_max) return;
  ++count_;
  next_offset_ = offset + 1;
  output_.write(options_.as_json ? record_line(read_.partition, offset, record)
                                 : record.value.value_or(""));
  output_.write("\n");
}

PartitionPrinter::Fate PartitionPrinter::fate_of(const kafka::BaseItem& item) {
  if (!item.batch.is_transactional() || !read_.needs_counts) return Fate::kCommitted;
  if (item.offset >= known_end_) {
    const client::LogEndOutcome end =
        read_.link->cluster.log_end("looking for the end of the partition", {.group = read_.group});
    transactions_ = read_.link->store.current().transactions().partition(read_.group);
    known_end_ = kafka::end_offset(kafka::TopicFormat::kNew, end);
  }
  const std::int64_t producer = item.batch.producer_id;
  if (item.end_offset() <= transactions_.deleted_end)
    throw deleted_offset(item.offset, transactions_.deleted_end);
  if (transactions_.aborted.covers(producer, item.offset)) return Fate::kAborted;
  if (item.offset < transactions_.cleaned_end) return Fate::kForgotten;
  const auto open = transactions_.open.find(producer);
  if (open == transactions_.open.end() || item.offset < open->second.from) return Fate::kCommitted;
  if (open->second.decision == kafka::Decision::kCommit) return Fate::kCommitted;
  if (open->second.decision == kafka::Decision::kAbort) return Fate::kAborted;
  known_end_ = 0;
  return Fate::kOpen;
}

// --- the base ------------------------------------------------------------------------------------

/// A trim never passes the bases of a majority. So there is none if a majority has none.
std::unique_ptr<kafka::RemoteBase> PartitionPrinter::find_base(Index first) {
  kafka::Cluster& cluster = read_.link->cluster;
  const auto placed = cluster.placed_groups();
  std::vector<NodeId> nodes =
      placed.contains(read_.group) ? placed.at(read_.group).voters : cluster.voters();
  if (options_.node != kNoNode) {
    std::erase(nodes, options_.node);
    nodes.insert(nodes.begin(), options_.node);
  }
  std::string problem = "no node has the compacted records now";
  std::size_t without_count = 0;
  for (const NodeId node : nodes) {
    try {
      std::unique_ptr<kafka::RemoteBase> base =
          kafka::RemoteBase::of_node(cluster, read_.group, node);
      if (base != nullptr && base->mark().next() >= first) return base;
      if (base == nullptr) ++without_count;
    } catch (const kafka::RemoteBase::Lost& lost) {
      problem = lost.what();
    }
  }
  if (2 * without_count <= nodes.size()) try_again(problem);
  return nullptr;
}

bool PartitionPrinter::on_trimmed(Index first) try {
  resume_at_ = PartitionRead::kBeforeLog;
  // Compaction may have been switched on since the command began.
  const auto place = read_.link->store.current().place_of(read_.group);
  if (!place || !place.topic->may_compact) return false;
  const bool has_place = read_.has_offset || count_ > 0;
  base_ = find_base(first);
  if (need_ == Need::kPause) return true;
  if (base_ == nullptr) {
    resume_at_ = first;
    need_ = Need::kResume;
    return !has_place;
  }
  const std::int64_t start = base_->scanner().index().offsets.start;
  if (has_place && next_offset_ < start) throw deleted_offset(next_offset_, start);
  base_->scanner().seek(next_offset_);
  need_ = Need::kBaseStep;
  return true;
} catch (const kafka::Refusal& refusal) {
  try_again(refusal);
  return true;
}

void PartitionPrinter::print_from_base() try {
  for (std::size_t size_bytes = 0; size_bytes < 1u << 20 && count_ < options_.count_max;) {
    const std::optional<kafka::BaseItem> item = base_->scanner().next();
    if (!item) {
      next_offset_ = std::max(next_offset_, base_->scanner().index().offsets.end);
      resume_at_ = base_->mark().next();
      need_ = Need::kResume;
    }
    if (!item || !print(*item)) return;
    size_bytes += item->size_bytes();
  }
} catch (const kafka::RemoteBase::Lost& lost) {
  try_again(lost.what());
} catch (const kafka::Refusal& refusal) {
  try_again(refusal);
}

}  // namespace sluice::tools
