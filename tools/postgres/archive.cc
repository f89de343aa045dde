#include "tools/postgres/archive.h"

#include <algorithm>
#include <span>

#include "tools/cli/errors.h"

namespace sluice::postgres {
namespace {

/// Records of one answer.
constexpr std::uint32_t kArchiveReadAhead = 10'000;

/// The part of a record that the newest timeline has. The rest was given up when a server took
/// over: no archive gets it, and no recovery asks for it.
std::span<const std::byte> kept_part(const LogRecord& record, const History& newest) {
  if (record.timeline() == newest.timeline()) return record.wal();
  const std::optional<WalPosition> branch = newest.next_after(record.timeline());
  if (!branch || branch->lsn <= record.begin().lsn) return {};
  return record.wal().first(
      std::min<std::size_t>(record.wal().size(), branch->lsn - record.begin().lsn));
}

}  // namespace

Unarchived find_unarchived(Log& log, WalReader& reader, Lsn needed_from, const ArchiveGet& get) {
  const LogRecord& last = *reader.last();
  const std::optional<History> newest = reader.history_of(last.timeline());
  const std::optional<LogRecord> mark = reader.any_mark();
  if (!newest || !mark) throw tools::Failure("the log has no mark: it is damaged");
  const std::uint32_t segment_bytes = mark->mark()->segment_bytes();
  std::string name;
  std::optional<std::vector<std::byte>> file;
  for (Index next = reader.first()->index(); next <= last.index();) {
    const std::vector<LogRecord> records = log.read(next, kArchiveReadAhead);
    if (records.empty()) break;
    next = records.back().index().next();
    for (const LogRecord& record : records) {
      const auto bytes = kept_part(record, *newest);
      if (bytes.empty() || record.begin().lsn < needed_from) continue;
      const Lsn segment = segment_begin(record.begin().lsn, segment_bytes);
      const Lsn end = segment + segment_bytes;
      const WalPosition begin{record.timeline(), segment};
      if (last.end().lsn < end) return {.begin = begin, .missing = {}};
      // The file of the newest timeline in a segment has the bytes of those before it, too.
      const Timeline timeline = newest->parts(segment, end).back().timeline;
      const std::string wanted = segment_name({timeline, segment}, segment_bytes);
      if (wanted != name) file = get(name = wanted);
      if (!file) return {.begin = begin, .missing = name};
      const std::size_t at = record.begin().lsn - segment;
      if (file->size() != segment_bytes ||
          !std::ranges::equal(bytes, std::span(*file).subspan(at, bytes.size())))
        return {.begin = begin, .missing = name, .differs = true};
    }
  }
  return {.begin = last.end(), .missing = {}};
}

}  // namespace sluice::postgres
