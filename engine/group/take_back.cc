#include "engine/group/take_back.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <utility>

#include "engine/group/remembered.h"
#include "engine/group/stream_writer.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/record_reader.h"
#include "engine/storage/segment_image.h"
#include "segments/names.h"
#include "wire/check.h"
#include "wire/data_count.h"

namespace sluice::group {
namespace {

using segments::Continuation;
using segments::LeftBatch;

/// Such a batch fits into the smallest limit for batches.
constexpr std::uint64_t kFillerEntriesMax = 1000;
constexpr const char* kUnknownDamage = "an earlier start has found damage";

/// Without a manifest, all segments that are there count. The epochs of files that a cut has set
/// aside are not used again. Returns what is wrong, or nothing.
std::string make_up_manifest(io::Io& io, const std::string& directory,
                             const segments::Options& options) {
  const auto is_lost = storage::manifest_is_lost(io, directory, options);
  if (!is_lost || !*is_lost) return is_lost ? "" : is_lost.error();
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  Epoch kept, last;
  for (const std::string& name : names.value_or(std::vector<std::string>{})) {
    kept = std::max(kept, segments::parse_segment_name(name).value_or(Epoch{}));
    last = std::max({last, kept, storage::epoch_of_cut_file(name).value_or(Epoch{})});
  }
  if (last == Epoch{}) {
    return "the log in " + directory + " is missing; " +
           storage::way_out_of_loss(/*salvage=*/false);
  }
  // The mark of an earlier cut says which segments are held.
  auto result = storage::has_lost_mark(io, directory)
                    ? 0
                    : storage::write_lost_mark(io, directory, {"both manifests were lost"});
  if (result >= 0) {
    result = storage::make_manifest(
        io, directory, options, {.counter = 1, .kept = kept, .first = last.next(), .last = last});
  }
  if (result >= 0) return {};
  return "cannot write a manifest for " + directory + ": " + std::strerror(-result);
}

/// True for a batch of data that is not in its log, and was neither trimmed nor deleted. Index and
/// term tell a batch from all others (Raft §5.3), and a salvage changes neither.
bool lacks_data(const Recovered& kept, GroupId id, const segments::GroupIndex::Entry& batch) {
  if (batch.kind != BatchKind::kData || is_among(kept.deleted, id)) return false;
  const auto group = kept.groups.find(id);
  if (group == kept.groups.end()) return true;
  const segments::GroupIndex& log = group->second.index;
  if (batch.last_index() < log.first_index()) return false;
  const auto* const own = log.find(batch.last_index());
  return own == nullptr || own->term != batch.term;
}

/// Of no-ops with one entry, only a count mark has this size.
bool is_count_mark(const segments::GroupIndex::Entry& batch) {
  return batch.kind == BatchKind::kNoop && batch.entry_count == 1 &&
         batch.location.size_bytes == BatchBuilder::size_for(sizeof(std::uint64_t));
}

bool has_count(const segments::LeftLog& left) {
  const auto marks = [](const auto& each) { return is_count_mark(each.second.entry); };
  if (std::ranges::any_of(left.batches, marks)) return true;
  if (left.remembered.empty()) return false;
  ProducerTable producers(1);
  const auto found = decode_remembered(left.remembered.back(), producers);
  return found && found->members.without_data;
}

/// The log begins at `start`, later than the trim to which `remembered` belongs. The entries
/// between them may have had data. Otherwise a replay would pass them, and if no data was trimmed,
/// the count of data entries would begin at 0 again.
void end_data_at(const segments::TrimPoint& start, std::vector<std::byte>& remembered) {
  ProducerTable producers(snapshot_producers_max(remembered.size() + kSnapshotBytesLeast));
  const auto found = decode_remembered(remembered, producers);
  if (!found || !found->data_end) return;
  remembered = encode_remembered(found->members, producers, start.prev_index.next(),
                                 {start.prev_index, start.prev_term},
                                 2 * (remembered.size() + kSnapshotBytesLeast));
}

/// Each step returns what is wrong, or nothing.
class TakingBack {
 public:
  TakingBack(io::Io& io, const std::string& directory, const segments::Options& options,
             const RecoverOptions& how, const Recovered& kept)
      : io_(io),
        directory_(directory),
        options_(options),
        kept_(kept),
        index_(io, directory, options),
        image_(io, /*direct=*/false, how.stopped) {}

  /// The copy of a segment that was cut has more than the segment.
  std::string read() {
    std::map<Epoch, std::string> names;
    for (const segments::SegmentInfo& segment : kept_.end.segments) {
      if (segment.epoch <= kept_.end.held_to && segment.has_chunks()) {
        names[segment.epoch] = segments::segment_name(segment.epoch);
      }
    }
    for (const std::string& name : kept_.cut_files) {
      if (const auto epoch = storage::epoch_of_cut_file(name)) names[*epoch] = name;
    }
    for (const auto& [epoch, name] : names) {
      files_.push_back(name);
      if (auto why = load(files_.size() - 1); !why.empty()) return why;
      left_.add(options_, {epoch, image_.bytes()});
    }
    return {};
  }

  std::string make_plans(segments::Holes holes, std::vector<TakenBack::Log>& logs) {
    for (auto& [id, left] : left_.logs) {
      if (is_deleted(id)) continue;
      const segments::GroupIndex& log = kept_of(id).index;
      Continuation plan =
          segments::continue_log(log, kept_of(id).hard_state.term, left, holes,
                                 [&](Index index) { return checksum_at(log, index); });
      const bool is_counted = kept_of(id).counts.is_counted() || has_count(left);
      left.batches.clear();
      if (auto why = prepare(id, plan); !why.empty()) return why;
      const Index trimmed =
          std::max(log.start().prev_index, left.trim ? left.trim->prev_index : Index{});
      if (plan.start && plan.start->prev_index > trimmed && !left.remembered.empty())
        end_data_at(*plan.start, left.remembered.back());
      if (!plan.batches.empty() || plan.dropped || plan.doubtful != Index{})
        logs.push_back(report_of(id, plan, is_counted));
      plans_.emplace(id, std::move(plan));
    }
    return {};
  }

  /// An eighth more is for chunk headers, padding and summaries. The reserve must stay whole.
  [[nodiscard]] std::uint64_t needed_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, plan] : plans_) {
      for (const LeftBatch& batch : plan.batches) bytes += batch.entry.location.size_bytes;
    }
    if (bytes == 0) return 0;
    bytes += bytes / 8 + (options_.reserve_segments + 2) * options_.segment_bytes;
    const std::size_t empty = kept_.end.spares.size() + kept_.end.unused.size();
    return bytes - std::min(bytes, empty * options_.segment_bytes);
  }

  std::string write() {
    if (auto why = begin(); !why.empty()) return why;
    StreamWriter writer(io_, directory_, options_);
    write_starts(writer);
    std::string why = write_batches(writer);
    if (why.empty()) {
      write_terms(writer);
      writer.finish();
    }
    writer.end();
    return why.empty() ? writer.failure() : why;
  }

  /// For a stream whose cut is over: the logs have gone on without these entries.
  [[nodiscard]] std::vector<TakenBack::LeftOut> left_out() const {
    std::vector<TakenBack::LeftOut> all;
    for (const auto& [id, left] : left_.logs) {
      for (const auto& [first, batch] : left.batches) {
        if (!lacks_data(kept_, id, batch.entry)) continue;
        if (all.empty() || all.back().group != id) all.push_back({id, {first, first}});
        all.back().range.last = batch.entry.last_index();
      }
    }
    return all;
  }

 private:
  std::string begin() {
    storage::LostMark mark = storage::read_lost_mark(io_, directory_);
    if (mark.reason.empty()) mark.reason = kUnknownDamage;
    mark.held_to = kept_.end.held_to;
    mark.goes_alone = mark.keeps_files = true;
    const auto result = storage::write_lost_mark(io_, directory_, mark);
    if (result >= 0) return {};
    return "cannot write " + storage::lost_mark_path(directory_) + ": " + std::strerror(-result);
  }

  std::string load(std::size_t file) {
    if (std::exchange(loaded_, file) == file) return {};
    return image_.read_segment(directory_ + "/" + files_[file]);
  }

  [[nodiscard]] bool is_deleted(GroupId id) const {
    return is_among(kept_.deleted, id) || is_among(left_.deleted, id);
  }

  [[nodiscard]] const RecoveredGroup& kept_of(GroupId id) const {
    const auto found = kept_.groups.find(id);
    return found != kept_.groups.end() ? found->second : none_;
  }

  std::optional<std::uint64_t> checksum_at(const segments::GroupIndex& log, Index index) {
    const segments::GroupIndex::Entry& entry = *log.find(index);
    if (entry.last_index() == index) return entry.header_checksum;
    if (entry.folded == 0 || entry.spans) return std::nullopt;
    const segments::RunBatches run = index_.run(entry).value_or(segments::RunBatches{});
    for (const auto& batch : run.entries) {
      if (batch.last_index() == index) return batch.header_checksum;
    }
    return std::nullopt;
  }

  /// Finds what can fail before anything is written.
  std::string prepare(GroupId id, const Continuation& plan) {
    for (const LeftBatch& batch : plan.batches) {
      const std::uint32_t size_bytes = batch.entry.location.size_bytes;
      if (size_bytes <= options_.chunk_bytes_max - 2 * segments::kBlockBytes) continue;
      return "the log in " + directory_ + " has batches of " + std::to_string(size_bytes) +
             " bytes; give --batch-bytes-max of at least that";
    }
    segments::LeftLog& left = left_.logs.at(id);
    const RecoveredGroup& kept = kept_of(id);
    if (!plan.start || (left.trim && left.trim->prev_index >= kept.index.start().prev_index)) {
      return {};
    }
    left.remembered.clear();
    storage::RecordReader reader(io_, directory_, kept_.direct);
    for (const segments::Location& at : kept.producers_at) {
      const auto bytes = reader.read(at);
      if (bytes.empty()) return reader.problem();
      left.remembered.emplace_back(bytes.begin(), bytes.end());
    }
    return {};
  }

  [[nodiscard]] TakenBack::Log report_of(GroupId id, Continuation& plan, bool is_counted) const {
    std::vector<LeftBatch> batches = std::exchange(plan.batches, {});
    TakenBack::Log log{id, std::nullopt, plan, kept_of(id).has_state, is_counted};
    plan.batches = std::move(batches);
    log.has_state |= std::ranges::any_of(kept_of(id).pending_trims, &PendingTrim::is_mark);
    if (!plan.batches.empty()) {
      log.taken = {plan.batches.front().entry.first_index, plan.batches.back().entry.last_index()};
    }
    return log;
  }

  void write_starts(StreamWriter& writer) {
    for (auto& [first, page] : left_.deleted) {
      if (const auto own = segments::find_page(kept_.deleted, first); own != kept_.deleted.end()) {
        if (own->second.is_range()) continue;
        for (std::size_t i = 0; i < page.bits.size(); ++i) page.bits[i] |= own->second.bits[i];
      }
      writer.set_deleted(first, page);
    }
    for (const auto& [id, plan] : plans_) {
      if (plan.start) writer.begin_log(id, *plan.start, left_.logs.at(id).remembered);
    }
  }

  /// No term is used again, and no log ends in a later term than its hard state has. The terms come
  /// last: a second run would take them for proof that a leader has sent the old end of the log.
  void write_terms(StreamWriter& writer) {
    for (const auto& [id, plan] : plans_) {
      const Term term = std::max(left_.logs.at(id).term, plan.end.prev_term);
      if (term > kept_of(id).hard_state.term) writer.set_hard_state(id, term, kNoNode);
    }
  }

  /// Each group goes on while its next batch is in the file that is in memory. So most files are
  /// read once.
  std::string write_batches(StreamWriter& writer) {
    std::multimap<std::uint32_t, std::pair<GroupId, std::size_t>> waiting;  // by file
    for (const auto& [id, plan] : plans_) {
      if (!plan.batches.empty()) waiting.insert({plan.batches.front().file, {id, 0}});
    }
    while (!waiting.empty() && writer.failure().empty()) {
      const std::uint32_t file = waiting.begin()->first;
      auto [id, next] = waiting.extract(waiting.begin()).mapped();
      if (auto why = load(file); !why.empty()) return why;
      Continuation& plan = plans_.at(id);
      for (; next < plan.batches.size() && plan.batches[next].file == file; ++next) {
        if (auto why = append(plan.batches[next], plan.end, writer); !why.empty()) return why;
      }
      if (next < plan.batches.size()) waiting.insert({plan.batches[next].file, {id, next}});
    }
    return {};
  }

  std::string append(const LeftBatch& left, segments::TrimPoint& end, StreamWriter& writer) {
    const segments::Location& at = left.entry.location;
    const segments::SegmentBytes file{at.epoch, image_.bytes()};
    bool is_same = false;
    if (std::uint64_t{at.offset} + at.size_bytes <= file.end()) {
      segments::find_batches(options_, {at.epoch, file.at(at.offset, kBatchHeaderBytes), at.offset},
                             at.offset, [&](const segments::FoundBatch& found) {
                               is_same = found.entry.header_checksum == left.entry.header_checksum;
                             });
    }
    const auto bytes = is_same ? file.at(at.offset, at.size_bytes) : std::span<const std::byte>{};
    if (!is_same || (left.intact && !BatchView::parse_sealed(bytes, bytes.size()))) {
      return "the disk returns other bytes of " + files_[left.file] + " in " + directory_ +
             " at each read; copy the directory to another disk";
    }
    const BatchView batch = BatchView::trusted(bytes);
    while (end.prev_index.next() < batch.first_index()) append_filler(batch, end, writer);
    const auto filled = filled_.find(batch.group());
    if (const auto count = left.intact ? marked_count(batch) : std::nullopt;
        count && filled != filled_.end()) {
      append_mark(batch, *count + filled->second, end, writer);
    } else if (batch.previous_checksum() == end.prev_checksum) {
      writer.append(batch);
      end = {batch.last_index(), batch.term(), batch.header_checksum()};
    } else {
      std::ranges::copy(bytes, buffer(bytes.size()).begin());
      seal_and_append(batch, end, writer);
    }
    return {};
  }

  void append_filler(BatchView next, segments::TrimPoint& end, StreamWriter& writer) {
    const std::uint64_t count =
        std::min(next.first_index() - end.prev_index.next(), kFillerEntriesMax);
    BatchBuilder builder(buffer(segments::kBlockBytes), {.cluster = next.cluster(),
                                                         .group = next.group(),
                                                         .kind = BatchKind::kNoop,
                                                         .first_sequence = kLostDataSequence});
    while (builder.entry_count() < count) SLUICE_CHECK(builder.append({}));
    (void)builder.finish();
    seal_and_append(next, end, writer);
    filled_[next.group()] += count;
  }

  /// Fillers count as data, also for lost no-ops. With its old count, a mark after them would lower
  /// the counts before them.
  void append_mark(BatchView old, std::uint64_t count, segments::TrimPoint& end,
                   StreamWriter& writer) {
    BatchBuilder builder(buffer(segments::kBlockBytes), {.cluster = old.cluster(),
                                                         .group = old.group(),
                                                         .kind = BatchKind::kNoop,
                                                         .first_sequence = kCountMarkSequence});
    SLUICE_CHECK(builder.append(std::as_bytes(std::span(&count, 1))));
    (void)builder.finish();
    seal_and_append(old, end, writer);
  }

  /// The batch in the buffer gets the term and the time of `model`.
  void seal_and_append(BatchView model, segments::TrimPoint& end, StreamWriter& writer) {
    const auto bytes = std::as_writable_bytes(std::span(buffer_));
    seal_batch(bytes, {model.term(), end.prev_index.next(), end.prev_checksum,
                       model.header().timestamp_ns()});
    const BatchView batch = BatchView::trusted(bytes);
    writer.append(batch);
    end = {batch.last_index(), batch.term(), batch.header_checksum()};
  }

  std::span<std::byte> buffer(std::size_t size_bytes) {
    buffer_.resize(size_bytes / sizeof(std::uint64_t));
    return std::as_writable_bytes(std::span(buffer_));
  }

  io::Io& io_;
  const std::string& directory_;
  const segments::Options& options_;
  const Recovered& kept_;
  const RecoveredGroup none_{1};
  storage::IndexFiles index_;
  segments::Leftovers left_;
  std::map<GroupId, Continuation> plans_;
  std::map<GroupId, std::uint64_t> filled_;  // entries of the fillers so far
  std::vector<std::string> files_;
  storage::SegmentImage image_;
  std::optional<std::size_t> loaded_;  // the file in image_
  std::vector<std::uint64_t> buffer_;
};

}  // namespace

std::expected<TakenBack, std::string> take_back(
    io::Io& io, const std::string& directory, const segments::Options& options, RecoverOptions how,
    segments::Holes holes, const std::function<bool(const TakenBack&)>& on_plan) {
  how.keeps_index = how.uses_digests = how.accepts_loss = how.only_plans = true;
  // The error sends the only voter to `sluice salvage`, which keeps more.
  how.salvages = holes == segments::Holes::kAreSkipped || !how.is_only_voter ||
                 storage::has_lost_mark(io, directory);
  if (auto why = how.salvages ? make_up_manifest(io, directory, options) : ""; !why.empty()) {
    return std::unexpected(std::move(why));
  }
  const auto kept = recover(io, directory, options, how);
  if (!kept) return std::unexpected(kept.error());
  TakenBack report;
  if (!kept->lost && holes == segments::Holes::kEndTheLog) return report;
  TakingBack work(io, directory, options, how, *kept);
  if (auto why = work.read(); !why.empty()) return std::unexpected(std::move(why));
  if (!kept->lost) {
    report.left_out = work.left_out();
    return report;
  }
  report.damage = storage::read_lost_mark(io, directory).reason;
  if (report.damage.empty()) report.damage = kUnknownDamage;
  std::string why = work.make_plans(holes, report.logs);
  report.needed_bytes = work.needed_bytes();
  if (why.empty() && (!on_plan || on_plan(report))) why = work.write();
  if (!why.empty()) return std::unexpected(std::move(why));
  return report;
}

std::string keep_held_segments(io::Io& io, const std::string& directory,
                               const segments::Options& options, const Recovered& kept,
                               const std::function<bool()>& stopped) {
  storage::SegmentImage image(io, /*direct=*/false, stopped);
  for (const segments::SegmentInfo& segment : kept.end.segments) {
    if (segment.epoch > kept.end.held_to || !segment.has_chunks()) continue;
    const std::string name = segments::segment_name(segment.epoch);
    if (auto why = image.read_segment(directory + "/" + name); !why.empty()) return why;
    bool is_needed = false;
    segments::find_batches(options, {segment.epoch, image.bytes()}, 0,
                           [&](const segments::FoundBatch& batch) {
                             is_needed |= lacks_data(kept, batch.group, batch.entry);
                           });
    if (!is_needed || storage::keep_segment(io, directory, segment.epoch)) continue;
    return "cannot copy " + name + " in " + directory +
           ", which may be the only copy of entries; free some space on that disk";
  }
  return {};
}

}  // namespace sluice::group
