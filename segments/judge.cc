// All the scans together: which chunks are the stream, what is torn, what is damaged.
#include <algorithm>
#include <string>
#include <utility>

#include "segments/names.h"
#include "segments/recovery.h"

namespace sluice::segments {
namespace {

/// The part of the stream that lies in one segment: the first `count` chunks of its run.
struct Piece {
  const SegmentScan* scan = nullptr;
  std::size_t count = 0;
  [[nodiscard]] const FoundChunk& first() const { return scan->chunks.front(); }
  [[nodiscard]] const FoundChunk& last() const { return scan->chunks[count - 1]; }
};

/// The stream, oldest piece first.
using Stream = std::vector<Piece>;

std::span<const FoundChunk> run_of(const SegmentScan& scan) {
  return std::span(scan.chunks).first(scan.run_count);
}

/// How many chunks of the segment's run end with the chunk (seq, checksum); 0: it is not in it.
std::size_t count_up_to(const SegmentScan& scan, ChunkSeq seq, std::uint64_t checksum) {
  const auto run = run_of(scan);
  if (run.empty() || seq < run.front().seq || seq > run.back().seq) return 0;
  const std::size_t i = seq - run.front().seq;
  return run[i].checksum == checksum ? i + 1 : 0;
}

/// The first piece that ends with chunk `seq` or behind it.
Stream::const_iterator piece_up_to(const Stream& stream, ChunkSeq seq) {
  return std::ranges::lower_bound(stream, seq, {}, [](const Piece& p) { return p.last().seq; });
}

const FoundChunk* chunk_of(const Stream& stream, ChunkSeq seq) {
  const auto piece = piece_up_to(stream, seq);
  if (piece == stream.end() || seq < piece->first().seq) return nullptr;
  return &piece->scan->chunks[seq - piece->first().seq];
}

class Judge {
 public:
  Judge(const Options& options, std::vector<SegmentScan> scans, std::vector<OtherFile> others,
        const std::optional<Manifest>& manifest)
      : options_(options),
        scans_(std::move(scans)),
        others_(std::move(others)),
        manifest_(manifest) {
    std::ranges::sort(scans_, {}, &SegmentScan::epoch);
    if (manifest_) set_aside();
    leave_to_stubs();
  }

  std::expected<Verdict, std::vector<Damage>> run() {
    find_stream();
    find_durable();
    check_strangers();
    check_files();
    check_durable();
    check_bases();
    check_end();
    if (!damage_.empty()) return std::unexpected(std::move(damage_));
    return verdict();
  }

  Epoch last_linked_segment() {
    find_stream();
    return stream_.empty() ? Epoch{} : stream_.back().scan->epoch;
  }

 private:
  // --- the manifest ----------------------------------------------------------------------------

  /// What a start left that did not take over, or what was written again: this directory made the
  /// file, and nothing in it counts. A file that is something else is not ours to remove (S41).
  void set_aside() {
    std::erase_if(scans_, [&](const SegmentScan& scan) {
      if (manifest_->counts(scan.epoch)) return false;
      last_epoch_ = std::max(last_epoch_, scan.epoch);
      set_aside(scan);
      return true;
    });
  }

  void set_aside(const SegmentScan& scan) {
    scan.header == Errc::kOk ? let_go(scan) : strangers_.push_back(scan.name);
  }

  /// Nothing in the file counts.
  void let_go(const SegmentScan& scan) {
    if (scan.file_bytes == options_.segment_bytes) {
      unused_.push_back(scan.epoch);
    } else {
      rubbish_.push_back(scan.name);
    }
  }

  /// A crash may have come before the files went that a stub stands for.
  void leave_to_stubs() {
    Epoch to;
    std::erase_if(scans_, [&](const SegmentScan& scan) {
      if (scan.epoch <= to) {
        set_aside(scan);
        return true;
      }
      to = std::max(to, scan.stands_to);
      return false;
    });
  }

  void check_strangers() {
    for (const std::string& name : strangers_) {
      report(name + ": it does not belong to this log (a copy, or renamed); move it away");
    }
  }

  // --- the stream ------------------------------------------------------------------------------

  /// From the newest run that leads back to the beginning. A run that does not was written behind
  /// a chunk that never arrived: torn, or, if a durable mark says otherwise, damage.
  void find_stream() {
    for (std::size_t i = scans_.size(); i-- > 0 && stream_.empty();) {
      if (scans_[i].run_count > 0) stream_ = way_back(i);
    }
  }

  /// The stream that ends with the run of segment i; empty if it does not reach its beginning: the
  /// segment that its last chunk states as oldest, which therefore holds chunks of it.
  [[nodiscard]] Stream way_back(std::size_t i) const {
    Stream stream{{&scans_[i], scans_[i].run_count}};
    const Epoch oldest = stream.front().last().oldest_epoch;
    while (stream.back().scan->epoch > oldest) {
      const Piece before = predecessor(stream.back().first(), i);
      if (before.scan == nullptr) break;
      i = static_cast<std::size_t>(before.scan - scans_.data());
      stream.push_back(before);
    }
    if (stream.back().scan->epoch != oldest) return {};
    std::ranges::reverse(stream);
    return stream;
  }

  /// The piece that ends with the chunk which `first`, of segment i, links to. The newest segment
  /// that has it; equal links mean equal chunks, place and epoch included, so there is only one.
  [[nodiscard]] Piece predecessor(const FoundChunk& first, std::size_t i) const {
    while (i-- > 0) {
      const std::size_t count =
          count_up_to(scans_[i], first.first_seq.prev(), first.previous_checksum);
      if (count > 0) return {&scans_[i], count};
    }
    return {};
  }

  [[nodiscard]] ChunkSeq last_seq() const {
    return stream_.empty() ? ChunkSeq{} : stream_.back().last().seq;
  }
  [[nodiscard]] Epoch oldest_epoch() const {
    return stream_.empty() ? Epoch{} : stream_.back().last().oldest_epoch;
  }

  // --- damage ----------------------------------------------------------------------------------

  /// A header that is right tells the truth even if the records behind it did not arrive, and it
  /// goes on to do so when its chunk is dead: whoever cut it saw to it that nothing that it calls
  /// durable was cut.
  void find_durable() {
    for (const SegmentScan& scan : scans_) {
      for (const FoundChunk& chunk : scan.chunks) {
        durable_ = std::max(durable_, chunk.durable_seq);
      }
    }
    if (manifest_) durable_ = std::max(durable_, manifest_->durable_seq);
  }

  void report(std::string what) { damage_.push_back({std::move(what)}); }

  void check_files() {
    Epoch expected = stream_.empty() ? Epoch(1) : oldest_epoch();
    for (const SegmentScan& scan : scans_) {
      if (scan.epoch < expected) continue;
      if (scan.header != Errc::kOk) {
        report(scan.name + ": the segment's header is damaged (" +
               std::string(code_name(scan.header)) + ")" + what_it_is(scan));
      }
      // Without a manifest, a name far away says nothing about the files before it.
      if (!manifest_ && is_copy(scan)) continue;
      if (expected < scan.epoch && !passed_over(expected, scan.epoch)) {
        report_missing(expected, scan.epoch.prev());
      }
      expected = std::max(scan.epoch, scan.stands_to).next();
    }
    if (manifest_ && expected <= manifest_->last) report_missing(expected, manifest_->last);
  }

  [[nodiscard]] static bool is_copy(const SegmentScan& scan) {
    return scan.header == Errc::kDamaged || scan.header == Errc::kWrongIdentity;
  }
  [[nodiscard]] static std::string what_it_is(const SegmentScan& scan) {
    if (scan.header == Errc::kDamaged) return ": it is another segment under this name";
    if (scan.header == Errc::kBadSize) {
      return ": it has " + std::to_string(scan.file_bytes) +
             " bytes, not those that it was made with";
    }
    return "";
  }

  /// The stream goes from a segment before `from` to `to` or a later one: there was nothing between
  /// them that counts.
  [[nodiscard]] bool passed_over(Epoch from, Epoch to) const {
    for (std::size_t i = 1; i < stream_.size(); ++i) {
      if (stream_[i - 1].scan->epoch < from && stream_[i].scan->epoch >= to) return true;
    }
    return false;
  }

  /// One line, however many there are.
  void report_missing(Epoch from, Epoch to) {
    if (manifest_ && from > manifest_->kept) from = std::max(from, manifest_->first);
    if (manifest_ && to < manifest_->first) to = std::min(to, manifest_->kept);
    if (from > to) return;
    if (from == to) return report(segment_name(from) + ": the file is missing");
    report(segment_name(from) + " to " + segment_name(to) + ": " + std::to_string(to - from + 1) +
           " files are missing");
  }

  void check_durable() {
    if (durable_ <= last_seq()) return;
    const ChunkSeq missing = last_seq().next();
    report(place_of(missing) + ": it was on stable storage, and so was everything up to chunk " +
           std::to_string(durable_.value()));
  }

  void check_end() {
    const Epoch last = stream_.empty() ? Epoch{} : stream_.back().scan->epoch;
    for (const SegmentScan& scan : scans_) {
      if (!scan.open_end || scan.epoch < last) continue;
      report(scan.name + ": a part of the file is lost or unreadable, and may have had chunks");
    }
  }

  /// Where the chunk behind the stream should be, and what is there.
  [[nodiscard]] std::string place_of(ChunkSeq seq) const {
    const std::string number = std::to_string(seq.value());
    for (const SegmentScan& scan : scans_) {
      for (const FoundChunk& chunk : scan.chunks) {
        if (chunk.seq != seq || chunk.valid) continue;
        return scan.name + ": chunk " + number + " at offset " + std::to_string(chunk.offset) +
               " is damaged (its header is right, a record is not)";
      }
    }
    if (stream_.empty()) return "chunk " + number + " is missing or damaged";
    const SegmentScan& scan = *stream_.back().scan;
    return scan.name + ": chunk " + number + " is missing or damaged, expected at offset " +
           std::to_string(scan.end_offset) + " or in the next segment";
  }

  /// Durable marks count chunks, and after a cut numbers are given again. So each mark is held
  /// against the chunks that its writer meant: those up to its base are the base's, the others lie
  /// in segments of the same base.
  void check_bases() {
    if (stream_.empty()) return;
    for (const SegmentScan& scan : scans_) {
      if (scan.header != Errc::kOk || scan.epoch < oldest_epoch() || scan.chunks.empty()) continue;
      const auto highest =
          std::ranges::max_element(scan.chunks, {}, &FoundChunk::durable_seq)->durable_seq;
      if (!agrees(scan, highest)) {
        report(scan.name + ": chunk " + std::to_string(highest.value()) +
               ", which it counts as durable, is not in the stream that was found");
      }
    }
  }

  [[nodiscard]] bool agrees(const SegmentScan& scan, ChunkSeq mark) const {
    if (const FoundChunk* base = chunk_of(stream_, scan.base.seq);
        base != nullptr && base->checksum != scan.base.checksum) {
      return false;
    }
    if (mark <= scan.base.seq) return true;
    // The stream goes through the writer's chunk `mark`. If it begins behind that one, whoever
    // wrote its beginning came after: the same process or a later one.
    const Piece& beginning = stream_.front();
    if (mark < beginning.first().first_seq) {
      return beginning.scan->base.first_epoch >= scan.base.first_epoch;
    }
    // Behind its end: check_durable() has reported that.
    const auto piece = piece_up_to(stream_, mark);
    return piece == stream_.end() || piece->scan->base == scan.base;
  }

  // --- verdict ---------------------------------------------------------------------------------

  [[nodiscard]] Verdict verdict() {
    Verdict verdict{.durable_seq = durable_};
    StreamEnd& end = verdict.end;
    end.last_seq = last_seq();
    end.last_chunk_checksum = stream_.empty() ? 0 : stream_.back().last().checksum;
    end.durable_seq = durable_;
    end.oldest_epoch = oldest_epoch();
    end.last_epoch = std::max(last_epoch_, scans_.empty() ? Epoch{} : scans_.back().epoch);
    if (manifest_) {
      end.manifest = *manifest_;
      end.last_epoch = std::max(end.last_epoch, manifest_->last);
    }
    const Epoch last_used = stream_.empty() ? Epoch{} : stream_.back().scan->epoch;
    for (const SegmentScan& scan : scans_) {
      const Piece piece = piece_in(scan);
      const bool live = piece.count > 0;
      if (scan.epoch > last_used) {
        let_go(scan);  // prepared and not used, or with a tail that is cut
      } else {
        SegmentInfo segment{.epoch = scan.epoch, .file_bytes = scan.file_bytes};
        if (live) {
          segment.first_seq = piece.first().first_seq;
          segment.last_seq = piece.last().seq;
          segment.previous_checksum = piece.first().previous_checksum;
          segment.last_checksum = piece.last().checksum;
          const std::uint64_t used = piece.last().offset + piece.last().size_bytes;
          const std::uint64_t left = scan.file_bytes - std::min(scan.file_bytes, used);
          if (left < options_.chunk_bytes_max) segment.padding_bytes = left;
        }
        segment.base = scan.base;
        segment.stands_to = scan.stands_to;
        segment.summarized = scan.summarized;
        segment.damaged = scan.damaged;
        end.segments.push_back(segment);
      }
      if (scan.epoch < end.oldest_epoch) continue;
      verdict.live.push_back(live ? Verdict::Live{scan.epoch, piece.first().first_seq,
                                                  piece.last().seq, piece.first().previous_checksum}
                                  : Verdict::Live{scan.epoch, ChunkSeq(1), ChunkSeq(0)});
    }
    verdict.torn_tail = tail_is_torn();
    end.rubbish = std::move(rubbish_);
    end.unused = std::move(unused_);
    sort_others(end);
    return verdict;
  }

  [[nodiscard]] Piece piece_in(const SegmentScan& scan) const {
    const auto piece = std::ranges::lower_bound(stream_, &scan, {}, &Piece::scan);
    return piece == stream_.end() || piece->scan != &scan ? Piece{} : *piece;
  }

  /// Something stands behind the last live chunk.
  [[nodiscard]] bool tail_is_torn() const {
    const SegmentScan* last = stream_.empty() ? nullptr : stream_.back().scan;
    return std::ranges::any_of(scans_, [&](const SegmentScan& scan) {
      if (last != nullptr && scan.epoch < last->epoch) return false;
      return scan.dirty_end || scan.chunks.size() > (&scan == last ? scan.run_count : 0);
    });
  }

  /// Other names are not ours to touch (S41).
  void sort_others(StreamEnd& end) const {
    const std::size_t spares_max = std::max(options_.spare_segments_max, options_.reserve_segments);
    for (const OtherFile& file : others_) {
      const bool reusable =
          file.size_bytes == options_.segment_bytes && end.spares.size() < spares_max;
      if (const auto number = parse_spare_name(file.name)) {
        // It may hold the chunks of a segment with this epoch, which must not be used again.
        constexpr std::uint64_t kMost = std::uint64_t{1} << 62;  // more are not from here
        if (*number < kMost) end.last_epoch = std::max(end.last_epoch, Epoch(*number));
        (reusable ? end.spares : end.rubbish).push_back(file.name);
      } else if (parse_unfinished_spare_name(file.name)) {
        const bool goes_on = end.unfinished.empty() && file.size_bytes <= options_.segment_bytes;
        goes_on ? end.unfinished = file.name : end.rubbish.emplace_back(file.name);
      }
    }
  }

  const Options& options_;
  std::vector<SegmentScan> scans_;
  std::vector<OtherFile> others_;
  const std::optional<Manifest>& manifest_;
  std::vector<Epoch> unused_;                     // segments that do not count
  std::vector<std::string> rubbish_, strangers_;  // names of others: of another size, not ours
  Epoch last_epoch_;                              // of these
  Stream stream_;
  ChunkSeq durable_;
  std::vector<Damage> damage_;
};

}  // namespace

std::expected<Verdict, std::vector<Damage>> judge(const Options& options,
                                                  std::vector<SegmentScan> scans,
                                                  std::vector<OtherFile> others,
                                                  const std::optional<Manifest>& manifest) {
  return Judge(options, std::move(scans), std::move(others), manifest).run();
}

Epoch last_linked_segment(const Options& options, std::vector<SegmentScan> scans,
                          const std::optional<Manifest>& manifest) {
  return Judge(options, std::move(scans), {}, manifest).last_linked_segment();
}

}  // namespace sluice::segments
