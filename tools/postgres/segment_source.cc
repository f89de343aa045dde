#include "tools/postgres/segment_source.h"

#include <fmt/format.h>

#include "tools/cli/errors.h"
#include "tools/postgres/lineage.h"

namespace sluice::postgres {

std::uint32_t SegmentSource::segment_bytes() {
  if (!any_mark_) any_mark_ = reader_.any_mark();
  if (!any_mark_) throw tools::Failure("the log is empty: check --group");
  return any_mark_->mark()->segment_bytes();
}

void SegmentSource::refuse_to_mix(const WalFile& file, const LocalWal& server) {
  const std::optional<History> own = server.history_of(file.timeline);
  if (own && (file.kind == WalFile::Kind::kHistory ||
              file.begin == segment_begin(own->begin().lsn, segment_bytes())))
    refuse_other_promotion(reader_, server, file.timeline);
}

std::optional<SegmentSource::File> SegmentSource::find(std::string_view name, bool unfinished,
                                                       const WalReader::Sink& sink) {
  const WalFile file = parse_wal_file(name, segment_bytes());
  switch (file.kind) {
    case WalFile::Kind::kHistory: {
      const std::optional<std::string> text = reader_.history_text(file.timeline);
      if (!text || text->empty()) return {};
      sink(std::as_bytes(std::span(*text)));
      return File{text->size(), text->size()};
    }
    case WalFile::Kind::kSegment:
      return segment(file, segment_bytes(), unfinished, sink);
    case WalFile::Kind::kOther:
      return {};
  }
  return {};
}

std::optional<SegmentSource::File> SegmentSource::segment(const WalFile& file,
                                                          std::uint32_t segment_bytes,
                                                          bool unfinished,
                                                          const WalReader::Sink& sink) {
  const WalPosition log_end = reader_.last()->end();
  // A standby that waits for its server asks again and again: it gets this answer without a read.
  if (!unfinished && file.timeline == log_end.timeline && log_end.lsn < file.begin + segment_bytes)
    return {};
  const std::optional<History> history = reader_.history_of(file.timeline);
  if (!history) return {};
  // Another server may have taken over before the end of this timeline: the rest was given up.
  Lsn end = file.begin + segment_bytes;
  if (file.timeline < log_end.timeline) {
    const std::optional<History> newest = reader_.history_of(log_end.timeline);
    const auto next = newest ? newest->next_after(file.timeline) : std::nullopt;
    if (next) end = std::min(end, next->lsn);
    if (end <= file.begin) return {};
  }
  File found{0, segment_bytes};
  for (const History::Part& part : history->parts(file.begin, end)) {
    const std::size_t wanted = part.end - part.begin;
    const std::size_t size = reader_.read({part.timeline, part.begin}, wanted, sink);
    found.size += size;
    if (size == wanted) continue;
    const WalPosition missing{part.timeline, part.begin + size};
    if (goes_on_behind(missing, *history))
      throw tools::Failure(
          fmt::format("the log does not have {} any more: only a later backup can be restored",
                      to_string(missing)));
    break;
  }
  const bool is_whole = file.begin + found.size == end;
  if (found.size == 0 || (!is_whole && !unfinished)) return {};
  return found;
}

/// The log has later parts of this timeline, or of one that descends from it.
bool SegmentSource::goes_on_behind(const WalPosition& missing, const History& history) {
  const std::optional<LogRecord> last = reader_.find({missing.timeline, Lsn(~std::uint64_t{0})});
  if (!last || last->timeline() < missing.timeline) {
    // The log begins behind it, or has not come to this timeline.
    return reader_.first()->begin() > missing;
  }
  if (last->end().lsn > missing.lsn) return true;
  const std::optional<WalPosition> next = history.next_after(missing.timeline);
  return next && reader_.mark_of(next->timeline).has_value();
}

}  // namespace sluice::postgres
