// One partition on three nodes. Producers write keys, tombstones, transactions and rubbish. Each
// node makes its passes late, with tiny tables and a failing temporary file, or takes another's
// base. Each new base and each read is compared with the whole history.
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <map>
#include <random>
#include <ranges>
#include <set>

#include "tests/kafka/compaction_world.h"
#include "tools/listeners/kafka/compaction/pass_input.h"
#include "tools/listeners/kafka/compaction/schedule.h"
#include "tools/listeners/kafka/data/partitions.h"
#include "tools/listeners/kafka/protocol/record_reader.h"
#include "tools/listeners/kafka/protocol/record_validator.h"

namespace sluice::kafka {
namespace {

class CompactionSimulation {
 public:
  explicit CompactionSimulation(unsigned seed) : seed_(seed), random_(seed) {
    facts_.partition.format = below(4) == 0 ? TopicFormat::kOld : TopicFormat::kNew;
    facts_.rules = {
        .tombstone_ms = 3000 * below(3), .lag_ms_min = 1500 * below(2), .lag_ms_max = 9000};
    if (below(5) == 0) facts_.retention.age_ns = 8000 * kMsNs;
    if (below(5) == 0) facts_.retention.bytes = 2000;
    keys_ = 2 + below(40);
    facts_.rules.head_bytes = below(3) == 0 ? 0 : 500 + below(4000);
    if (below(2) == 0) facts_.rules.segment_ms = 1000 + below(4000);
  }

  void run() try {
    for (int step = 0; step < 150; ++step) {
      now_ms_ += below(300);
      Node& node = nodes_[below(3)];
      const std::int64_t what = below(100);
      if (what < 50)
        append();
      else if (what < 65)
        end_transaction(below(3));
      else if (what < 73)
        mark();
      else if (what < 86)
        pass(node, /*has_faults=*/true);
      else if (what < 96)
        read(node);
      else if (what < 98)
        node = nodes_[below(3)];  // an older base is a restored one
      else if (what < 99)
        forget_aborts();
      else
        facts_.partition.start_offset = std::max(facts_.partition.start_offset, below(end_ + 1));
    }
    come_to_rest(nodes_[0]);
  } catch (const std::exception& error) {
    require(false, error.what());
  }

 private:
  enum class Kind : std::uint8_t { kCommitted, kOpen, kAborted, kMarker, kMalformed };
  struct Written {
    KeyValue record;
    Kind kind;
    std::int64_t producer, appended_ms;
  };
  struct Mark {
    std::size_t entries = 0;
    std::int64_t end = 0, time_ms = 0;
  };
  struct Node {
    Mark mark;
    std::string base;
    BaseView view;
    std::set<std::int64_t> offsets;                   // in the base
    std::map<std::int64_t, std::int64_t> cleaned_ms;  // by offset
    std::int64_t again_ms = 0;
    std::int64_t seen_end = 0;  // its passes have seen the records before it
    PartitionTransactions last_read;
  };

  std::int64_t below(std::int64_t end) { return static_cast<std::int64_t>(random_()) % end; }
  static std::uint64_t count_of(std::int64_t value) { return static_cast<std::uint64_t>(value); }
  [[nodiscard]] bool is_new() const { return facts_.partition.format == TopicFormat::kNew; }

  void require(bool holds, const char* what) const {
    if (holds) return;
    std::printf("FAILED seed=%u %s\n", seed_, what);
    std::exit(1);
  }

  // --- producers ---------------------------------------------------------------------------------

  void store(std::string bytes, const std::vector<KeyValue>& records, Kind kind,
             std::int64_t producer) {
    if (!is_new()) end_ += below(2);
    CountedEntry& entry = log_.emplace_back();
    entry.index = index_of(is_new() ? 2 * end_ : end_);
    entry.data = slice_of(payloads_.emplace_back(std::move(bytes)));
    entry.time_ns = count_of(now_ms_) * kMsNs;
    entry.records = static_cast<std::uint32_t>(records.size());
    entry.data_before = history_.size();
    for (const KeyValue& record : records) history_[end_++] = {record, kind, producer, now_ms_};
  }

  void append() {
    if (below(30) == 0) return store("native", {{{}, "native", now_ms_}}, Kind::kCommitted, -1);
    std::vector<KeyValue> records(count_of(1 + below(5)));
    for (KeyValue& record : records) {
      record = {"a long key " + std::to_string(below(keys_)),
                std::string(50, 'v') + std::to_string(random_()), below(1000)};
      if (below(5) == 0) record.value.reset();
    }
    if (below(20) == 0) {  // from before compaction was on
      records.back().key.reset();
      const std::string bytes = keyed_batch({}, records);
      require(!validate_records(*check_batch(slice_of(bytes)), {.needs_keys = true}).errors.empty(),
              "Produce takes a record without a key");
    }
    if (below(30) == 0) {
      const std::string bytes = keyed_batch({}, records);
      const RecordBatch whole = *check_batch(slice_of(bytes));
      return store(make_batch(whole, whole.body().substr(0, whole.body().size() - 1)), records,
                   Kind::kMalformed, -1);
    }
    RecordBatch header{.attributes = static_cast<std::uint16_t>(below(5))};
    if (!is_new() || below(3) != 0)
      return store(keyed_batch(header, records), records, Kind::kCommitted, -1);
    header.attributes |= RecordBatch::kTransactional;
    header.producer_id = below(3);
    state_.open.try_emplace(header.producer_id, OpenTransaction{.id = "", .from = end_});
    store(keyed_batch(header, records), records, Kind::kOpen, header.producer_id);
  }

  void end_transaction(std::int64_t producer) {
    const auto open = state_.open.extract(producer);
    if (!open) return;
    const bool commits = below(2) == 0;
    if (!commits) state_.aborted.add({producer, open.mapped().from, end_});
    for (auto& [offset, written] : history_)
      if (written.kind == Kind::kOpen && written.producer == producer)
        written.kind = commits ? Kind::kCommitted : Kind::kAborted;
    store(marker_batch(producer, 0, commits, 0), {KeyValue{}}, Kind::kMarker, producer);
  }

  /// The real state waits for all nodes. Here the others are as after a restore.
  void forget_aborts() {
    state_.cleaned_end = std::max(state_.cleaned_end, BaseNotes::of(nodes_[1].view).settled);
    state_.aborted.drop_below(state_.cleaned_end);
  }

  // --- passes ------------------------------------------------------------------------------------

  void mark() { marks_.push_back({log_.size(), end_, ++now_ms_}); }

  [[nodiscard]] MemoryPass input_for(const Node& node, const Mark& to) const {
    MemoryPass input;
    input.old_base = node.base;
    input.about = {.old_base = node.view,
                   .time_ns = count_of(to.time_ms) * kMsNs,
                   .end_count = count_of(to.end),
                   .data_index = to.end == 0 ? Index{} : index_of(to.end - 1)};
    for (std::size_t i = node.mark.entries; i < to.entries; ++i)
      input.about.log_bytes += 64 + input.entries.emplace_back(log_[i]).data.size();
    return input;
  }

  void pass(Node& node, bool has_faults) {
    const Mark real = marks_[marks_.size() - 1 - count_of(has_faults ? below(2) : 0)];
    if (real.time_ms <= node.mark.time_ms) return;
    Mark to = real;
    const Mark& cut = marks_[count_of(below(std::ssize(marks_)))];
    if (has_faults && cut.entries >= node.mark.entries && cut.entries < real.entries)
      to = {cut.entries, cut.end, real.time_ms};
    MemoryPass input = input_for(node, to);
    input.about.lacks_room = to.entries < real.entries;
    for (std::size_t i = to.entries; i < real.entries; ++i) input.later.push_back(log_[i]);
    facts_.transactions = node.last_read = state_;
    facts_.final_end = facts_.transactions.stable_limit();
    MemoryScratch scratch;
    if (has_faults && below(5) == 0) scratch.bytes_max = count_of(below(600));
    if (has_faults && below(4) == 0) scratch.appends_until_damage = static_cast<int>(below(8));
    const std::size_t slots = below(2) == 0 ? 12 : 200;
    PassSummary made;
    try {
      made = clean(input, facts_, {scratch, {random_(), random_()}, now_ms_, 24 * slots, 300});
    } catch (const Scratch::Error& error) {
      return require(error.what() != std::string("full"), "a full disk stops compaction");
    }
    require(input.scans <= (input.later.empty() ? 7u : 9u), "a pass reads the log again and again");
    require(made.offsets.end == to.end, "the base ends before its mark");
    const std::int64_t old_clean =
        node.base.empty() ? 0 : scanner_of(node.base).index().offsets.clean;
    node.mark = to;
    if (!input.later.empty()) node.seen_end = real.end;
    node.base = input.new_base;
    check_start(node, made);
    node.view = {.index = Index(1),
                 .size_bytes = node.base.size(),
                 .data_count = count_of(to.end),
                 .notes = BaseNotes{made.offsets.start, made.settled}.stored()};
    node.again_ms = next_pass_ms(made, facts_, to.time_ms);
    node.offsets = offsets_in(node, made);
    std::set<std::string> new_keys;
    for (const auto& [offset, written] : history_) {
      if (offset < made.offsets.start || offset >= made.offsets.clean) continue;
      if (node.cleaned_ms.try_emplace(offset, now_ms_).second && written.kind == Kind::kCommitted)
        new_keys.insert(written.record.key.value_or(""));
    }
    require(new_keys.size() <= slots || scratch.is_used, "the table of keys has no bound");
    check_survivors(node, made);
    check_head(input, made, old_clean);
  }

  /// A pass cleans nothing in the head, and everything before it that no other rule holds back.
  void check_head(MemoryPass& input, const PassSummary& made, std::int64_t old_clean) const {
    const CompactionRules& rules = facts_.rules;
    const auto mark_ms = static_cast<std::int64_t>(input.about.time_ns / kMsNs);
    std::vector<std::pair<BaseItem, std::int64_t>> items;  // with their sizes
    PassInput(input, facts_.partition.format)
        .scan(std::max(old_clean, made.offsets.start), [&](const BaseItem& item) {
          return items.emplace_back(item, static_cast<std::int64_t>(item.size_bytes())), true;
        });
    const std::int64_t age_ms_max = std::min(rules.segment_ms, rules.lag_ms_max) / 2;
    std::int64_t newer_bytes = 0;
    for (const auto& [item, size_bytes] : items | std::views::reverse) {
      newer_bytes += size_bytes;
      const std::int64_t age_ms = mark_ms - item.appended_ms;
      const bool is_clean = item.end_offset() <= made.offsets.clean;
      if (newer_bytes <= rules.head_bytes && age_ms < age_ms_max) {
        require(!is_clean, "a record in the head of the log is compacted");
      } else {
        require(is_clean || item.end_offset() > made.settled || age_ms < rules.lag_ms_min ||
                    made.lacked_scratch,
                "the head is larger or older than the options allow");
      }
    }
  }

  void check_start(const Node& node, const PassSummary& made) const {
    const std::int64_t start = made.offsets.start;
    const std::int64_t least = std::max(BaseNotes::of(node.view).start,
                                        std::min(facts_.partition.start_offset, node.mark.end));
    require(start >= least, "deleted records are back");
    if (start == least || facts_.retention.bytes != Retention::kAll) return;
    require(facts_.retention.age_ns != Retention::kAll &&
                history_.at(start - 1).appended_ms < node.mark.time_ms - 8000,
            "the start has passed a record that retention keeps");
  }

  [[nodiscard]] std::set<std::int64_t> offsets_in(const Node& node, const PassSummary& made) const {
    std::set<std::int64_t> offsets;
    BaseScanner scanner = scanner_of(node.base);
    while (const std::optional<BaseItem> item = scanner.next()) {
      const Written& last = history_.at(item->end_offset() - 1);
      if (last.kind == Kind::kMarker || last.kind == Kind::kMalformed) {
        for (std::int64_t offset = item->offset; offset < item->end_offset(); ++offset)
          offsets.insert(offset);
        continue;
      }
      require(
          item->batch.is_transactional() == (last.producer >= 0 && item->offset >= made.settled),
          "a batch is transactional without its marker, or has left its transaction");
      RecordReader reader(item->batch);
      while (const std::optional<Record> record = reader.next()) {
        const std::int64_t offset = item->offset + record->position;
        const KeyValue& written = history_.at(offset).record;
        require(record->key == written.key && record->value == written.value &&
                    record->time_ms == written.time_ms,
                "a record has changed");
        require(offset >= made.offsets.start && offsets.insert(offset).second,
                "a record is deleted or repeated");
      }
      require(!reader.malformed() && offsets.contains(item->end_offset() - 1),
              "a batch is malformed");
    }
    return offsets;
  }

  void check_survivors(const Node& node, const PassSummary& made) const {
    std::set<std::string> later_keys, replaced_keys;
    // A shorter pass may drop what the entries up to its real mark replace.
    for (const auto& [offset, written] : history_) {
      if (offset >= made.offsets.clean && offset < node.seen_end && written.record.key &&
          written.kind == Kind::kCommitted &&
          written.appended_ms <= node.mark.time_ms - facts_.rules.lag_ms_min)
        replaced_keys.insert(*written.record.key);
    }
    for (auto at = history_.lower_bound(made.offsets.end);
         at != history_.lower_bound(made.offsets.start);) {
      const auto& [offset, written] = *--at;
      const bool is_there = node.offsets.contains(offset), is_last = offset + 1 == made.offsets.end;
      const bool is_clean = offset < made.offsets.clean, is_settled = offset < made.settled;
      require(!(is_clean || is_settled) || offset < state_.stable_limit(),
              "a pass has gone beyond the stable offset");
      require(!is_clean || written.appended_ms <= node.mark.time_ms - facts_.rules.lag_ms_min,
              "a young record is compacted");
      if (is_settled && written.kind == Kind::kAborted) {
        require(!is_there, "an aborted record stays");
      } else if (is_settled && written.kind == Kind::kMarker) {
        require(is_there == is_last, "a marker stays, or the last record is gone");
      } else if (!is_clean || written.kind != Kind::kCommitted || !written.record.key) {
        require(is_there, "a record is lost that cannot be compacted");
      } else if (!later_keys.insert(*written.record.key).second) {
        require(!is_there, "an old value stays");
      } else if (!is_last && replaced_keys.contains(*written.record.key)) {
        continue;
      } else if (written.record.value || is_last) {
        require(is_there, "the last value of a key, or the last record, is lost");
      } else {
        require(is_there || now_ms_ >= node.cleaned_ms.at(offset) + facts_.rules.tombstone_ms,
                "a tombstone goes early");
      }
    }
  }

  /// Without new records, the passes that a base asks for must finish the work, and then end.
  void come_to_rest(Node& node) {
    for (int passes = 0; passes == 0 || node.again_ms != 0; ++passes) {
      require(passes < 20, "the passes never end");
      if (passes > 0) now_ms_ = std::max(now_ms_, node.again_ms);
      mark();
      pass(node, /*has_faults=*/false);
      for (int producer = 0; producer < 3; ++producer) end_transaction(producer);
    }
    require(scanner_of(node.base).index().offsets.clean == node.mark.end,
            "dirty records stay for ever");
    require(facts_.retention.age_ns == Retention::kAll || node.offsets.empty(),
            "expired records stay for ever");
    for (const std::int64_t offset : node.offsets) {
      const Written& written = history_.at(offset);
      require(written.kind != Kind::kCommitted || !written.record.key || written.record.value ||
                  offset + 1 == node.mark.end,
              "a tombstone stays for ever");
    }
  }

  // --- consumers ---------------------------------------------------------------------------------

  void read(const Node& node) {
    if (node.mark.end == 0) return;
    GroupView view{.leads = true,
                   .data_index = index_of(end_ - 1),
                   .trimmed_index = index_of(node.mark.end - 1),
                   .trimmed_count = count_of(node.mark.end),
                   .data_count = count_of(end_),
                   .compacted = true,
                   .lacks_base = below(4) == 0};
    if (!view.lacks_base) view.base = node.view;
    const std::int64_t offset = below(node.mark.end), time_ms = below(1000);
    const auto next = node.offsets.lower_bound(offset);
    if (reading_error(&view) != ErrorCode::kNone ||
        offset < std::max(facts_.partition.start_offset, BaseNotes::of(node.view).start))
      return;
    require(offset >= log_start(facts_.partition, view) &&
                is_in_base(facts_.partition.format, view, offset),
            "a consumer is reset");

    const BaseIndex index = BaseIndex::decode(slice_of(node.base), node.base.size()).value();
    const BaseIndex::Range range = index.find(offset, count_of(below(900)));
    Slice bytes = slice_of(node.base).subspan(range.position, range.size_bytes);
    std::optional<BaseItem> item;
    while ((item = take_base_item(bytes)) && item->end_offset() <= offset) continue;
    require(next == node.offsets.end()
                ? !item
                : item && item->offset <= *next && *next < item->end_offset(),
            "a fetch misses the next record");
    for (auto at = next; at != node.offsets.lower_bound(index.skip(offset, time_ms)); ++at)
      require(history_.at(*at).record.time_ms < time_ms, "a search by time skips its record");
  }

  const unsigned seed_;
  std::mt19937 random_;
  std::int64_t keys_ = 0, now_ms_ = 100'000, end_ = 0;
  PassFacts facts_;
  PartitionTransactions state_;
  std::deque<std::string> payloads_;
  std::vector<CountedEntry> log_;
  std::map<std::int64_t, Written> history_;  // by offset
  std::vector<Mark> marks_ = std::vector<Mark>(2);
  Node nodes_[3];
};

}  // namespace
}  // namespace sluice::kafka

int main(int count, char** arguments) {
  if (count != 3)
    return std::fputs("usage: kafka_compaction_simulation FIRST_SEED LAST_SEED\n", stderr), 2;
  const auto number = [&](int i) {
    return static_cast<unsigned>(std::strtoul(arguments[i], nullptr, 10));
  };
  for (unsigned seed = number(1); seed <= number(2); ++seed)
    sluice::kafka::CompactionSimulation(seed).run();
  return 0;
}
