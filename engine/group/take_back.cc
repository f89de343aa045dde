#include "engine/group/take_back.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <set>
#include <utility>

#include "engine/group/stream_writer.h"
#include "engine/storage/lost_end.h"
#include "engine/storage/manifest_file.h"
#include "engine/storage/record_reader.h"
#include "engine/storage/segment_image.h"
#include "segments/names.h"
#include "segments/segment_header.h"
#include "wire/check.h"

namespace sluice::group {
namespace {

using segments::Continuation;
using segments::LeftBatch;

/// Such a batch fits into the smallest limit for batches.
constexpr std::uint64_t kFillerEntriesMax = 1000;
constexpr const char* kUnknownDamage = "an earlier start has found damage";

/// Without a manifest, all segments that are there count.
std::int32_t make_up_manifest(io::Io& io, const std::string& directory,
                              const segments::Options& options) {
  if (storage::read_manifest(io, directory, options)) return 0;
  int error = 0;
  const auto names = io.list_directory(directory.c_str(), error);
  Epoch newest;
  for (const std::string& name : names.value_or(std::vector<std::string>{})) {
    newest = std::max(newest, segments::parse_segment_name(name).value_or(Epoch{}));
  }
  if (newest == Epoch{}) return 0;
  const auto result = storage::write_lost_mark(io, directory, {"both manifests were lost"});
  if (result < 0) return result;
  return storage::make_manifest(
      io, directory, options,
      {.counter = 1, .kept = newest, .first = newest.next(), .last = newest});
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
      const auto epoch = segments::parse_segment_name(name.substr(0, name.rfind('.')));
      if (epoch) names[*epoch] = name;
    }
    for (const auto& [epoch, name] : names) {
      int error = 0;
      // A summary stands for a held segment that is missing.
      if (!io_.file_size((directory_ + "/" + name).c_str(), error) && error == ENOENT) continue;
      files_.push_back(name);
      if (auto why = load(files_.size() - 1); !why.empty()) return why;
      left_.add(options_, {epoch, image_.bytes()});
    }
    return {};
  }

  std::string write(segments::Holes holes, std::vector<TakenBack::Log>& logs) {
    std::map<GroupId, Continuation> plans;
    std::set<Epoch> to_keep;
    for (auto& [id, left] : left_.logs) {
      if (is_deleted(id)) continue;
      const segments::GroupIndex& log = kept_of(id).index;
      Continuation plan =
          segments::continue_log(log, kept_of(id).hard_state.term, left, holes,
                                 [&](Index index) { return checksum_at(log, index); });
      for (const auto& [first, batch] : left.batches) {
        if (plan.dropped && first >= plan.dropped->first)
          to_keep.insert(batch.entry.location.epoch);
      }
      left.batches.clear();
      if (auto why = prepare(id, plan); !why.empty()) return why;
      if (!plan.batches.empty() || plan.dropped || plan.doubtful != Index{})
        logs.push_back(report_of(id, plan));
      plans.emplace(id, std::move(plan));
    }
    if (auto why = begin(to_keep); !why.empty()) return why;
    StreamWriter writer(io_, directory_, options_);
    write_states(plans, writer);
    std::string why = write_batches(plans, writer);
    if (why.empty()) writer.finish();
    writer.end();
    return why.empty() ? writer.failure() : why;
  }

 private:
  /// `to_keep` have batches that are dropped. A held segment among them would be freed.
  std::string begin(const std::set<Epoch>& to_keep) {
    for (const Epoch epoch : to_keep) {
      if (storage::keep_segment(io_, directory_, epoch)) continue;
      return "cannot copy " + segments::segment_name(epoch) + " in " + directory_ +
             "; free some space on that disk";
    }
    storage::LostMark mark = storage::read_lost_mark(io_, directory_);
    if (mark.reason.empty()) mark.reason = kUnknownDamage;
    mark.held_to = kept_.end.held_to;
    mark.goes_alone = true;
    const auto result = storage::write_lost_mark(io_, directory_, mark);
    if (result >= 0) return {};
    return "cannot write " + storage::lost_mark_path(directory_) + ": " + std::strerror(-result);
  }

  std::string load(std::size_t file) {
    if (std::exchange(loaded_, file) == file) return {};
    const std::string path = directory_ + "/" + files_[file];
    int error = 0;
    if (const auto size = io_.file_size(path.c_str(), error)) {
      error = image_.read(path, *size, [&](std::span<const std::byte> first_block) {
        const std::uint64_t stated = segments::stated_segment_bytes(first_block);
        return std::min(*size, stated != 0 ? stated : std::uint64_t{2} << 30);
      });
    }
    if (error == ECANCELED) return storage::kStoppedInStart;
    return error == 0 ? "" : "reading " + path + " failed: " + std::strerror(error);
  }

  [[nodiscard]] bool is_deleted(GroupId id) const {
    const auto has_it = [id](const auto& pages) {
      const auto page = pages.find(segments::DeletedPage::first_of(id));
      return page != pages.end() && page->second.has(id);
    };
    return has_it(kept_.deleted) || has_it(left_.deleted);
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

  [[nodiscard]] TakenBack::Log report_of(GroupId id, Continuation& plan) const {
    std::vector<LeftBatch> batches = std::exchange(plan.batches, {});
    TakenBack::Log log{id, std::nullopt, plan, kept_of(id).has_state};
    plan.batches = std::move(batches);
    log.has_state |= std::ranges::any_of(kept_of(id).pending_trims, &PendingTrim::is_mark);
    if (!plan.batches.empty()) {
      log.taken = {plan.batches.front().entry.first_index, plan.batches.back().entry.last_index()};
    }
    return log;
  }

  /// No term is used again, and no log ends in a later term than its hard state has.
  void write_states(const std::map<GroupId, Continuation>& plans, StreamWriter& writer) {
    for (auto& [first, page] : left_.deleted) {
      if (const auto own = kept_.deleted.find(first); own != kept_.deleted.end()) {
        for (std::size_t i = 0; i < page.bits.size(); ++i) page.bits[i] |= own->second.bits[i];
      }
      writer.set_deleted(first, page);
    }
    for (const auto& [id, plan] : plans) {
      const segments::LeftLog& left = left_.logs.at(id);
      Term term = std::max(left.term, plan.end.prev_term);
      if (!plan.batches.empty()) term = std::max(term, plan.batches.back().entry.term);
      if (term > kept_of(id).hard_state.term) writer.set_hard_state(id, term, kNoNode);
      if (plan.start) writer.begin_log(id, *plan.start, left.remembered);
    }
  }

  /// Each group goes on while its next batch is in the file that is in memory. So most files are
  /// read once.
  std::string write_batches(std::map<GroupId, Continuation>& plans, StreamWriter& writer) {
    std::multimap<std::uint32_t, std::pair<GroupId, std::size_t>> waiting;  // by file
    for (const auto& [id, plan] : plans) {
      if (!plan.batches.empty()) waiting.insert({plan.batches.front().file, {id, 0}});
    }
    while (!waiting.empty() && writer.failure().empty()) {
      const std::uint32_t file = waiting.begin()->first;
      auto [id, next] = waiting.extract(waiting.begin()).mapped();
      if (auto why = load(file); !why.empty()) return why;
      Continuation& plan = plans.at(id);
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
    if (batch.previous_checksum() == end.prev_checksum) {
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
    BatchBuilder builder(
        buffer(segments::kBlockBytes),
        {.cluster = next.cluster(), .group = next.group(), .kind = BatchKind::kNoop});
    while (builder.entry_count() < count) SLUICE_CHECK(builder.append({}));
    (void)builder.finish();
    seal_and_append(next, end, writer);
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
  std::vector<std::string> files_;
  storage::SegmentImage image_;
  std::optional<std::size_t> loaded_;  // the file in image_
  std::vector<std::uint64_t> buffer_;
};

}  // namespace

std::expected<TakenBack, std::string> take_back(io::Io& io, const std::string& directory,
                                                const segments::Options& options,
                                                RecoverOptions how, segments::Holes holes) {
  if (const auto result = make_up_manifest(io, directory, options); result < 0) {
    return std::unexpected("cannot write a manifest for " + directory + ": " +
                           std::strerror(-result));
  }
  how.keeps_index = how.uses_digests = how.salvages = true;
  const auto kept = recover(io, directory, options, how);
  if (!kept) return std::unexpected(kept.error());
  if (!kept->lost) return TakenBack{};
  TakenBack report{storage::read_lost_mark(io, directory).reason, {}};
  if (report.damage.empty()) report.damage = kUnknownDamage;
  TakingBack work(io, directory, options, how, *kept);
  std::string why = work.read();
  if (why.empty()) why = work.write(holes, report.logs);
  if (!why.empty()) return std::unexpected(std::move(why));
  return report;
}

}  // namespace sluice::group
