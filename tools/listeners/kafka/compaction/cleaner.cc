#include "tools/listeners/kafka/compaction/cleaner.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/compaction/compressor.h"
#include "tools/listeners/kafka/compaction/latest_offsets.h"
#include "tools/listeners/kafka/compaction/pass_input.h"
#include "tools/listeners/kafka/protocol/record_reader.h"
#include "tools/listeners/kafka/state/offset_numbers.h"

namespace sluice::kafka {
namespace {

class Cleaner {
 public:
  Cleaner(CompactionPass& pass, const PassFacts& facts, const PassMeans& means)
      : pass_(pass),
        info_(pass.info()),
        facts_(facts),
        means_(means),
        steps_(&pass),
        mark_ms_(static_cast<std::int64_t>(info_.time_ns / 1'000'000)),
        input_(pass, facts.partition.format),
        writer_([&pass](Slice bytes) { pass.write(bytes); }, means.span_bytes),
        start_(std::max({input_.old_offsets().start, facts.partition.start_offset,
                         facts.transactions.deleted_end})),
        settled_(facts.final_end) {}

  PassSummary run() {
    apply_retention(measure());
    const std::int64_t old_settled = BaseNotes::of(info_.old_base).settled;
    if (!knows_aborts()) find_aborts_by_markers(old_settled);
    settled_ = std::max(settled_, old_settled);
    try {
      collect_keys(/*may_spill=*/true);
    } catch (const Scratch::Error&) {
      // The disk is probably full, and only a pass can make room.
      means_.scratch.clear();
      summary_.lacked_scratch = true;
      collect_keys(/*may_spill=*/false);
    }
    input_.scan(start_, [this](const BaseItem& item) { return copy(item), true; });
    latest_->verify();

    const std::int64_t end = input_.end_offset();
    summary_.offsets = {std::min(start_, end), std::min(clean_, end), end};
    summary_.settled = std::min(settled_, end);
    summary_.size_bytes = writer_.items_bytes();
    writer_.finish(summary_.offsets);
    return summary_;
  }

 private:
  // --- before the copy ---------------------------------------------------------------------------

  /// Returns the time from which an age counts: nothing ages while it lies in a backup.
  [[nodiscard]] std::int64_t unpaused_ms(std::int64_t time_ms) const {
    const std::uint64_t paused_ns =
        pass_.paused_ns(static_cast<std::uint64_t>(time_ms) * 1'000'000);
    return time_ms + static_cast<std::int64_t>(paused_ns / 1'000'000);
  }

  [[nodiscard]] bool is_dirty(const BaseItem& item) const {
    return item.end_offset() > input_.old_offsets().clean;
  }

  /// Sets `dirty_bytes_` if they may exceed the head. Returns the size of all items if it may
  /// exceed the retention. The engine's sizes are rough, so they only save this scan.
  std::optional<std::uint64_t> measure() {
    const std::uint64_t rough_bytes = info_.old_base.size_bytes + info_.log_bytes;
    const std::uint64_t bytes_max = facts_.retention.bytes;
    const bool may_be_large = bytes_max != Retention::kAll && rough_bytes > bytes_max;
    const bool may_exceed_head = facts_.compacts && facts_.rules.head_ms() > 0 &&
                                 std::cmp_greater(2 * rough_bytes, facts_.rules.head_bytes);
    if (!may_be_large && !may_exceed_head) return std::nullopt;
    std::uint64_t all_bytes = 0;
    const std::int64_t from = may_be_large ? start_ : std::max(start_, input_.old_offsets().clean);
    input_.scan(from, [&](const BaseItem& item) {
      all_bytes += item.size_bytes();
      if (is_dirty(item)) dirty_bytes_ += static_cast<std::int64_t>(item.size_bytes());
      return true;
    });
    return may_be_large ? std::optional(all_bytes) : std::nullopt;
  }

  /// `newer_bytes` counts the item and all after it.
  [[nodiscard]] bool is_in_head(const BaseItem& item, std::int64_t newer_bytes) const {
    const std::int64_t head_ms = facts_.rules.head_ms();
    return head_ms > 0 && item.appended_ms > mark_ms_ - head_ms &&
           newer_bytes <= facts_.rules.head_bytes;
  }

  void apply_retention(std::optional<std::uint64_t> newer_bytes) {
    const auto [bytes_max, age_ns] = facts_.retention;
    if (bytes_max == Retention::kAll && age_ns == Retention::kAll) return;
    const std::int64_t oldest_ms = mark_ms_ - static_cast<std::int64_t>(age_ns / 1'000'000);
    input_.scan(start_, [&](const BaseItem& item) {
      const bool is_surplus = newer_bytes && (*newer_bytes -= item.size_bytes()) >= bytes_max;
      const bool goes = is_surplus || (age_ns != Retention::kAll && item.appended_ms < oldest_ms);
      if (goes) start_ = item.end_offset();
      if (goes && is_dirty(item)) dirty_bytes_ -= static_cast<std::int64_t>(item.size_bytes());
      return goes;
    });
  }

  [[nodiscard]] bool knows_aborts() const {
    return BaseNotes::of(info_.old_base).settled >= facts_.transactions.cleaned_end;
  }

  /// A restore can bring a base that is older than the state. The state has then forgotten aborted
  /// ranges whose records are back.
  void find_aborts_by_markers(std::int64_t from) {
    const std::int64_t forgotten_end = facts_.transactions.cleaned_end;
    std::map<std::int64_t, std::int64_t> firsts;  // by producer: its first batch without a marker
    input_.scan(from, [&](const BaseItem& item) {
      const std::int64_t producer = item.batch.producer_id;
      if (item.batch.is_control()) {
        const auto first = firsts.extract(producer);
        if (first && marker_commits(item.batch) == false)
          marked_aborts_.add({producer, first.mapped(), item.offset});
      } else if (item.batch.is_transactional() && item.offset < forgotten_end) {
        firsts.try_emplace(producer, item.offset);
      }
      return item.offset < forgotten_end || !firsts.empty();
    });
    // A range that ends after `forgotten_end` is still in the state.
    if (input_.end_offset() >= forgotten_end) return;
    for (const auto& [producer, first] : firsts) settled_ = std::min(settled_, first);
  }

  [[nodiscard]] bool is_aborted(const BaseItem& item) const {
    return item.batch.is_transactional() && !item.batch.is_control() &&
           (facts_.transactions.aborted.covers(item.batch.producer_id, item.offset) ||
            marked_aborts_.covers(item.batch.producer_id, item.offset));
  }

  void collect_keys(bool may_spill) {
    latest_.emplace(means_.table_bytes, means_.secret, means_.scratch, steps_);
    const std::int64_t old_clean = clean_ = std::max(input_.old_offsets().clean, start_);
    const std::int64_t lag_ms = facts_.rules.lag_ms_min;
    const auto may_replace = [&](const BaseItem& item) {
      return facts_.compacts && item.end_offset() <= settled_ &&
             (lag_ms <= 0 || unpaused_ms(item.appended_ms) <= mark_ms_ - lag_ms) &&
             (may_spill || latest_->has_room(item.batch.records));
    };
    std::int64_t newer_bytes = dirty_bytes_;
    input_.scan(old_clean, [&](const BaseItem& item) {
      if (!may_replace(item) || is_in_head(item, newer_bytes)) return false;
      add_keys(item);
      clean_ = item.end_offset();
      newer_bytes -= static_cast<std::int64_t>(item.size_bytes());
      return true;
    });
    // Otherwise a shorter pass would free nothing if the keys are updated in turn.
    if (info_.lacks_room && clean_ >= input_.end_offset() && knows_aborts()) {
      input_.scan_later([&](const BaseItem& item) {
        if (!may_replace(item)) return false;
        add_keys(item);
        return true;
      });
    }
    if (latest_->has_spilled()) {
      input_.scan(start_, [&](const BaseItem& item) {
        if (item.offset < old_clean) add_keys(item);
        return item.end_offset() < old_clean;
      });
    }
    latest_->finish();
  }

  void add_keys(const BaseItem& item) {
    if (item.batch.is_control() || is_aborted(item)) return;
    keys_.clear();
    RecordReader reader(item.batch, &decompressor_);
    while (const std::optional<Record> record = reader.next()) {
      steps_.count();
      if (record->key)
        keys_.push_back(latest_->entry(*record->key, item.offset + record->position));
    }
    if (reader.malformed()) return;  // a value that consumers cannot read replaces none
    latest_->add(keys_);
  }

  // --- the copy ----------------------------------------------------------------------------------

  /// A consumer that waits for the high watermark needs the last record.
  [[nodiscard]] bool is_last(std::int64_t offset) const {
    return offset + 1 == input_.end_offset();
  }

  void copy(BaseItem item) {
    const bool is_settled = item.end_offset() <= settled_;
    if (is_settled && (is_aborted(item) || (item.batch.is_control() && !is_last(item.offset)))) {
      summary_.removed_records += item.batch.records;
      return;
    }
    if (item.batch.is_control()) return write(item, item.batch.max_time_ms);
    RecordBatch header = item.batch;
    const bool is_readable = choose_survivors(item, header);
    if (!is_readable) header = item.batch;
    summary_.removed_records += item.batch.records - header.records;
    if (header.records == 0) return;
    if (item.end_offset() <= clean_) item.cleaned_ms = cleaned_ms(item);
    // Its marker goes, so it becomes an ordinary batch.
    if (is_settled) header.attributes &= static_cast<std::uint16_t>(~RecordBatch::kTransactional);

    std::string rewritten;
    if (header.records != item.batch.records) {
      rewritten = batch_of_survivors(header);
    } else if (header.attributes != item.batch.attributes) {
      rewritten = make_batch(header, item.batch.body());
    }
    if (!rewritten.empty())
      item.batch = stored_batch(slice_of(rewritten), header.offsets()).value();
    write(item, header.max_time_ms);
  }

  [[nodiscard]] std::int64_t cleaned_ms(const BaseItem& item) const {
    return item.cleaned_ms != 0 ? item.cleaned_ms : std::max(mark_ms_, means_.now_ms);
  }

  /// Fills `survivors_`, and describes them in `header`. Returns false if the batch is malformed.
  bool choose_survivors(const BaseItem& item, RecordBatch& header) {
    survivors_.clear();
    header.records = 0;
    header.max_time_ms = -1;
    const std::int64_t tombstone_ms = summary_.tombstone_ms;
    RecordReader reader(item.batch, &decompressor_);
    while (read_some(reader, item.offset)) {
      for (const auto& [record, key] : records_) {
        if (!survives(item, record, key)) continue;
        survivors_.push_back(record.bytes);
        header.gaps = record.position - header.records++;
        header.max_time_ms = std::max(header.max_time_ms, record.time_ms);
      }
    }
    if (reader.malformed()) summary_.tombstone_ms = tombstone_ms;
    has_large_batch_ |= reader.is_too_large();
    return !reader.malformed();
  }

  /// Fills `records_`, so that their lookups wait for the memory together.
  bool read_some(RecordReader& reader, std::int64_t base_offset) {
    constexpr std::size_t kRecordsMax = 16;
    records_.clear();
    for (std::optional<Record> record; records_.size() < kRecordsMax && (record = reader.next());) {
      steps_.count();
      const auto key = latest_->entry(record->key.value_or(""), base_offset + record->position);
      records_.emplace_back(std::move(*record), key);
    }
    return !records_.empty();
  }

  bool survives(const BaseItem& item, const Record& record, const LatestOffsets::Entry& key) {
    const std::int64_t offset = key.offset;
    if (offset < start_) return false;
    if (!record.key || offset >= clean_ || is_last(offset) || !facts_.compacts) return true;
    if (!latest_->is_latest(key)) return false;
    if (record.value || has_large_batch_) return true;
    // A consumer may have read an older value just before the pass that removed it.
    if (item.cleaned_ms != 0 &&
        mark_ms_ >= unpaused_ms(item.cleaned_ms) + facts_.rules.tombstone_ms)
      return false;
    summary_.tombstone_ms = std::max(summary_.tombstone_ms, unpaused_ms(cleaned_ms(item)));
    return true;
  }

  std::string batch_of_survivors(RecordBatch header) {
    plain_.clear();
    for (const std::string_view record : survivors_) plain_ += record;
    const std::optional<std::string_view> body = compressor_.run(header.compression(), plain_);
    if (!body) header.attributes &= static_cast<std::uint16_t>(~RecordBatch::kCompression);
    return make_batch(header, body.value_or(plain_));
  }

  void write(const BaseItem& item, std::int64_t max_time_ms) {
    if (writer_.items_bytes() == 0) summary_.oldest_ms = item.appended_ms;
    if (item.end_offset() > clean_) {
      const std::int64_t appended_ms = unpaused_ms(item.appended_ms);
      if (summary_.dirty_bytes == 0) summary_.dirty_oldest_ms = appended_ms;
      summary_.dirty_newest_ms = std::max(summary_.dirty_newest_ms, appended_ms);
      summary_.dirty_bytes += item.size_bytes();
      if (is_in_head(item, static_cast<std::int64_t>(summary_.head_bytes + item.size_bytes())))
        summary_.head_bytes += item.size_bytes();
    }
    writer_.add(item, max_time_ms);
  }

  const CompactionPass& pass_;
  const PassInfo& info_;
  const PassFacts& facts_;
  const PassMeans& means_;
  Steps steps_;
  const std::int64_t mark_ms_;
  PassInput input_;
  BaseWriter writer_;
  std::int64_t start_, settled_, clean_ = 0;
  std::int64_t dirty_bytes_ = 0;  // of the input from `start_` on; at most 0 if it is not measured
  /// It has copied a batch that is too large to clean. Consumers read its values, so each later
  /// tombstone must stay.
  bool has_large_batch_ = false;
  AbortedRanges marked_aborts_;
  std::optional<LatestOffsets> latest_;
  PassSummary summary_;

  // Of the batch at hand.
  Decompressor decompressor_;
  Compressor compressor_;
  std::vector<LatestOffsets::Entry> keys_;
  std::vector<std::pair<Record, LatestOffsets::Entry>> records_;
  std::vector<std::string_view> survivors_;
  std::string plain_;
};

}  // namespace

PassSummary clean(CompactionPass& pass, const PassFacts& facts, const PassMeans& means) {
  return Cleaner(pass, facts, means).run();
}

}  // namespace sluice::kafka
