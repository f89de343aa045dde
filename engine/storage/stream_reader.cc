#include "engine/storage/stream_reader.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/storage/segment_image.h"
#include "segments/known_damage.h"
#include "segments/names.h"
#include "segments/number_file.h"
#include "segments/summary_builder.h"

namespace sluice::storage {
namespace {

using segments::FoundChunk;
using segments::SegmentScan;
using segments::Summary;

/// Looks at the segments from the newest one back: each tells where the one before it ends.
class StreamReader {
 public:
  StreamReader(io::Io& io, const StreamFiles& files, IndexFiles& index, segments::Replay& replay)
      : io_(io),
        files_(files),
        index_(index),
        replay_(replay),
        image_(io, files.direct, files.stopped) {}

  std::expected<FoundStream, std::string> run() {
    std::set<Epoch> epochs, summaries = index_.summaries();
    std::erase_if(summaries, [&](Epoch epoch) {
      return files_.ignored.contains(epoch) || (files_.manifest && !files_.manifest->counts(epoch));
    });
    for (const std::string& name : files_.names) {
      if (const auto epoch = segments::parse_segment_name(name)) epochs.insert(*epoch);
      if (auto why = add_other(name); !why.empty()) return std::unexpected(std::move(why));
    }
    for (auto epoch = epochs.rbegin(); epoch != epochs.rend(); ++epoch) {
      if (files_.stopped && files_.stopped()) return std::unexpected(kStoppedInStart);
      if (digested_.empty()) add_digest(*epoch, summaries);
      if (!digested_.empty() && digested_.back().epoch == *epoch) {
        summaries.erase(*epoch);
        add_scan(std::move(digested_.back()));
        digested_.pop_back();
        continue;
      }
      const auto summary = summaries.erase(*epoch) != 0 ? index_.summary(*epoch) : std::nullopt;
      if (auto why = add_segment(*epoch, summary); !why.empty()) {
        return std::unexpected(std::move(why));
      }
    }
    const Epoch blank = excuse_blank_segment();
    FoundStream found{judge(), {}, image_.bytes_read()};
    found.blank = blank;
    // As a rule, the segment of such a summary was retired. So it counts only if a file is missed.
    if (!found.verdict && add_missing(summaries)) found.verdict = judge();
    std::ranges::reverse(digests_);
    for (const Used& digest : digests_) {
      found.digests.push_back(digest.table);
      if (!found.verdict || !has_all_of(*found.verdict, digest)) {
        found.outdated_digests.insert(digest.table.last);
      }
    }
    if (!found.verdict) found.scans = std::move(scans_);
    return found;
  }

 private:
  /// The chunk before the first one of a segment.
  struct Link {
    ChunkSeq seq;
    std::uint64_t checksum = 0;
  };

  struct Used {
    segments::DigestTable table;
    std::vector<segments::Verdict::Live> chunks;  // of each of its segments
  };

  /// True if the stream has the chunks of the digest, and no others between them but stubs.
  [[nodiscard]] static bool has_all_of(const segments::Verdict& verdict, const Used& digest) {
    using Live = segments::Verdict::Live;
    const auto is_stub = [&](Epoch epoch) {
      const auto& all = verdict.end.segments;
      const auto info = std::ranges::lower_bound(all, epoch, {}, &segments::SegmentInfo::epoch);
      return info != all.end() && info->epoch == epoch && info->stands_to != Epoch{};
    };
    auto next = digest.chunks.begin();
    for (auto live = std::ranges::lower_bound(verdict.live, digest.table.first, {}, &Live::epoch);
         live != verdict.live.end() && live->epoch <= digest.table.last; ++live) {
      if (live->first > live->last || is_stub(live->epoch)) continue;
      if (live->epoch != next->epoch || live->first != next->first || live->last != next->last) {
        return false;
      }
      ++next;
    }
    return next == digest.chunks.end();
  }

  /// Uses the digest that ends with this segment, if it would use the summary of each of them.
  void add_digest(Epoch last, const std::set<Epoch>& summaries) {
    if (!has_newer_chunks_ || !files_.digests.contains(last)) return;
    auto digest = index_.digest(last);
    if (!digest || (link_ && link_->seq != digest->segments.back().summary.last_seq)) return;
    for (const segments::Digest::Segment& segment : digest->segments) {
      const Summary& summary = segment.summary;
      if (files_.distrusted.contains(summary.epoch)) return;
      int error = 0;
      const auto size =
          io_.file_size(path_of(segments::segment_name(summary.epoch)).c_str(), error);
      if (size != summary.file_bytes || !summaries.contains(summary.epoch)) return;
    }
    replay_.add(*digest);
    Used& used = digests_.emplace_back(Used{std::move(digest->table), {}});
    for (const segments::Digest::Segment& segment : digest->segments) {
      const Summary& summary = segment.summary;
      digested_.push_back(segments::scan_of(summary));
      used.chunks.push_back({summary.epoch, summary.first_seq, summary.last_seq});
    }
  }

  [[nodiscard]] std::string path_of(const std::string& name) const {
    return files_.directory + "/" + name;
  }
  [[nodiscard]] std::string size_problem(const std::string& name, int error) const {
    if (error == EINVAL || error == EISDIR) {
      return "the log in " + files_.directory + " is damaged: " + name +
             " is no regular file; move it away";
    }
    return "asking for the size of " + path_of(name) + " failed: " + std::strerror(error);
  }
  [[nodiscard]] std::expected<segments::Verdict, std::vector<segments::Damage>> judge() const {
    return segments::judge(files_.options, scans_, others_, manifest_);
  }

  std::string add_other(const std::string& name) {
    if (!segments::parse_spare_name(name) && !segments::parse_unfinished_spare_name(name))
      return {};
    int error = 0;
    const auto size = io_.file_size(path_of(name).c_str(), error);
    if (size) others_.push_back({name, *size});
    // The last unlink of a killed process may come late.
    return size || error == ENOENT ? std::string() : size_problem(name, error);
  }

  std::string add_segment(Epoch epoch, const std::optional<Summary>& summary) {
    const std::string name = segments::segment_name(epoch);
    int error = 0;
    const auto size = io_.file_size(path_of(name).c_str(), error);
    if (!size) return size_problem(name, error);
    // The newest chunks are read in any case: the start may write them again (segments/shorten.h).
    const bool is_final = summary && summary->sealed && (!link_ || link_->seq == summary->last_seq);
    if (is_final && summary->file_bytes == *size && has_newer_chunks_ &&
        !files_.distrusted.contains(epoch)) {
      replay_.add(*summary);
      add_scan(segments::scan_of(*summary));
      return {};
    }
    const auto worth_reading = [&](std::span<const std::byte> first_block) {
      return segments::bytes_to_scan(files_.options, files_.manifest, name, first_block, *size);
    };
    if (const int failure = image_.read(path_of(name), *size, worth_reading); failure != 0) {
      if (failure == ECANCELED) return kStoppedInStart;
      return "reading " + path_of(name) + " failed: " + std::strerror(failure);
    }
    add_image({epoch, image_.bytes()}, *size, summary);
    return {};
  }

  void add_image(const segments::SegmentBytes& bytes, std::uint64_t file_bytes,
                 const std::optional<Summary>& summary) {
    SegmentScan scan = segments::scan_segment(
        files_.options, segments::segment_name(bytes.epoch), bytes.bytes,
        [](const FoundChunk&, const segments::Record&) {}, file_bytes);
    const auto linked = std::ranges::find_if(scan.chunks, [&](const FoundChunk& chunk) {
      return link_ && chunk.seq == link_->seq && chunk.checksum == link_->checksum;
    });
    const auto final_count = linked == scan.chunks.end()
                                 ? 0
                                 : static_cast<std::size_t>(linked - scan.chunks.begin()) + 1;
    segments::mask_payloads(
        files_.options, bytes,
        std::max(segments::highest_mark(scan), final_count != 0 ? link_->seq : ChunkSeq{}), scan);

    const bool is_stub = scan.header == Errc::kOk && scan.stands_to != Epoch{};
    std::size_t summarized_count = 0;
    // The stream may have been cut inside this segment while its summary could not be read.
    const bool ends_earlier = summary && final_count != 0 && link_->seq < summary->last_seq;
    if (summary && !is_stub && !ends_earlier && !segments::has_all_of(scan, *summary)) {
      scan = segments::splice(*summary, scan);
      replay_.add(*summary);
      summarized_count = 1;
    } else if (!is_stub && final_count != 0 && final_count <= scan.run_count &&
               summarize(bytes, final_count, scan)) {
      summarized_count = 1;
    }
    scan.damaged |= image_.unreadable_end() != 0;
    scan.open_end |= !scan.summarized && image_.unreadable_end() > scan.end_offset;
    for (const FoundChunk& chunk : std::span(scan.chunks).subspan(summarized_count)) {
      for (std::uint32_t i = 0; chunk.valid && i < chunk.record_count; ++i) {
        replay_.add(segments::record_at(bytes, chunk, i));
      }
    }
    add_scan(std::move(scan));
  }

  /// Writes the final summary of the first `count` chunks, and uses it in their place.
  bool summarize(const segments::SegmentBytes& bytes, std::size_t count, SegmentScan& scan) {
    if (!files_.writes_summaries || scan.header != Errc::kOk ||
        files_.ignored.contains(scan.epoch)) {
      return false;
    }
    segments::SummaryBuilder builder(scan.epoch, scan.base, scan.file_bytes);
    for (const FoundChunk& chunk : std::span(scan.chunks).first(count)) {
      builder.add(bytes.at(chunk.offset, chunk.size_bytes));
    }
    const auto built = builder.build(files_.options, /*sealed=*/true);
    if (!index_.write(segments::summary_name(scan.epoch), built.file)) return false;
    replay_.add(built.summary);
    const bool damaged = scan.damaged;
    scan = segments::scan_of(built.summary);
    scan.damaged = damaged;
    return true;
  }

  /// A link is final once its chunk is durable (segments/README.md, "Why this is safe", 3).
  void add_scan(SegmentScan scan) {
    if (!scan.chunks.empty()) {
      has_newer_chunks_ = true;
      const FoundChunk& first = scan.chunks.front();
      link_.reset();
      if (scan.run_count > 0 && segments::highest_mark(scan) >= first.first_seq) {
        link_ = {first.first_seq.prev(), first.previous_checksum};
      }
    }
    scans_.push_back(std::move(scan));
  }

  /// A file without chunks can have lost them, and a vote among them. Only the record of a clean
  /// stop proves that the prepared segment had none. Then damage there takes nothing, and the file
  /// goes. Returns its epoch, or 0.
  Epoch excuse_blank_segment() {
    if (!manifest_) return {};
    const auto stop = segments::read_clean_stop(index_.read(kCleanStopFileName), files_.options);
    if (!stop || !stop->holds_for(*manifest_)) return {};
    const Epoch epoch = stop->last_epoch.next();
    const auto scan = std::ranges::find(scans_, epoch, &SegmentScan::epoch);
    if (scan == scans_.end() && !manifest_->counts(epoch)) return {};
    if (scan != scans_.end()) {
      // Another segment under this name is not ours to remove (S41).
      const bool is_other = scan->header == Errc::kDamaged || scan->header == Errc::kWrongIdentity;
      const bool is_intact = scan->header == Errc::kOk && !scan->open_end;
      if (is_other || is_intact || !scan->chunks.empty()) return {};
      scans_.erase(scan);
    }
    scans_.push_back({.name = segments::segment_name(epoch), .epoch = epoch});
    manifest_->durable_seq = std::max(manifest_->durable_seq, stop->last_seq);
    return epoch;
  }

  bool add_missing(const std::set<Epoch>& epochs) {
    const std::size_t before = scans_.size();
    for (const Epoch epoch : epochs) {
      const auto summary = index_.summary(epoch);
      if (!summary) continue;
      replay_.add(*summary);
      scans_.push_back(
          segments::splice(*summary, {.name = {}, .header = Errc::kTruncated, .epoch = epoch}));
    }
    return scans_.size() > before;
  }

  io::Io& io_;
  const StreamFiles& files_;
  std::optional<segments::Manifest> manifest_ = files_.manifest;
  IndexFiles& index_;
  segments::Replay& replay_;
  SegmentImage image_;
  std::vector<SegmentScan> scans_;
  std::vector<segments::OtherFile> others_;
  std::vector<Used> digests_;
  std::vector<SegmentScan> digested_;  // the segments of the last one that are still to be added
  bool has_newer_chunks_ = false;
  std::optional<Link> link_;  // of the segment that was added last
};

}  // namespace

std::expected<FoundStream, std::string> read_stream(io::Io& io, const StreamFiles& files,
                                                    IndexFiles& index, segments::Replay& replay) {
  return StreamReader(io, files, index, replay).run();
}

}  // namespace sluice::storage
