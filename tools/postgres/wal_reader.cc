#include "tools/postgres/wal_reader.h"

#include <algorithm>

#include "tools/cli/errors.h"

namespace sluice::postgres {
namespace {

/// Records of one answer, when many are read in a row.
constexpr std::uint32_t kReadAhead = 10'000;
/// Behind everything on a timeline.
constexpr Lsn kEndless(~std::uint64_t{0});

}  // namespace

WalReader::WalReader(Log& log) : log_(log), last_(log.last()) {
  if (!last_) return;
  std::vector<LogRecord> first = log_.read(Index(1), 1);
  if (!first.empty()) first_ = std::move(first.front());
}

std::optional<LogRecord> WalReader::find(const WalPosition& place) {
  if (!first_ || first_->begin() > place) return {};
  if (last_->begin() <= place) return last_;
  // `low` begins at or before the place, and what begins at index `high` or behind it does not.
  LogRecord low = *first_;
  Index high = last_->index();
  while (high - low.index() > 1) {
    const Index middle = low.index() + (high - low.index()) / 2;
    std::vector<LogRecord> found = log_.read(middle, 1);
    if (found.empty() || found.front().index() >= high || found.front().begin() > place) {
      high = middle;
    } else {
      low = std::move(found.front());
    }
  }
  return low;
}

std::size_t WalReader::read(const WalPosition& begin, std::span<std::byte> out) {
  auto at = out.begin();
  return read(begin, out.size(), [&](std::span<const std::byte> part) {
    at = std::copy(part.begin(), part.end(), at);
  });
}

std::size_t WalReader::read(const WalPosition& begin, std::size_t size_max, const Sink& sink) {
  if (bookmark_.index != Index{} && bookmark_.place == begin) {
    const std::size_t size = read_from(bookmark_.index, begin, size_max, sink);
    if (size != 0) return size;
  }
  const std::optional<LogRecord> found = find(begin);
  return found ? read_from(found->index(), begin, size_max, sink) : 0;
}

std::vector<std::byte> WalReader::read_newest(Lsn begin, Lsn end) {
  std::vector<std::byte> bytes;
  const std::optional<History> history = history_of(last_->timeline());
  if (!history) return bytes;
  for (const History::Part& part : history->parts(begin, end)) {
    const std::size_t wanted = part.end - part.begin;
    const std::size_t size =
        read({part.timeline, part.begin}, wanted, [&](std::span<const std::byte> read) {
          bytes.insert(bytes.end(), read.begin(), read.end());
        });
    if (size != wanted) break;
  }
  return bytes;
}

/// `next`: a record that begins at or before `begin`; 0 bytes if it does not.
std::size_t WalReader::read_from(Index next, const WalPosition& begin, std::size_t size_max,
                                 const Sink& sink) {
  std::size_t size = 0;
  while (size < size_max && next <= last_->index()) {
    const std::vector<LogRecord> records = log_.read(next, kReadAhead);
    if (records.empty()) return size;
    for (const LogRecord& record : records) {
      next = record.index().next();
      if (record.timeline() > begin.timeline) return size;
      const Lsn wanted = begin.lsn + size;
      if (record.timeline() < begin.timeline || record.end().lsn <= wanted) continue;
      if (record.begin().lsn > wanted) return size;  // a gap
      const auto part = record.wal().subspan(wanted - record.begin().lsn);
      const std::size_t count = std::min(part.size(), size_max - size);
      sink(part.first(count));
      size += count;
      bookmark_ = {{begin.timeline, begin.lsn + size}, record.index()};
      if (size == size_max) return size;
    }
  }
  return size;
}

std::optional<LogRecord> WalReader::next_mark(Index from) {
  while (from <= last_->index()) {
    std::vector<LogRecord> records = log_.read(from, kReadAhead);
    if (records.empty()) return {};
    from = records.back().index().next();
    const auto mark = std::ranges::find_if(
        records, [](const LogRecord& record) { return record.mark() != nullptr; });
    if (mark != records.end()) return std::move(*mark);
  }
  return {};
}

std::optional<LogRecord> WalReader::mark_of(Timeline timeline) {
  if (!first_) return {};
  const std::optional<LogRecord> before = find({Timeline(timeline.value() - 1), kEndless});
  // The log begins with a Mark, but a trim keeps what shares a batch with it.
  std::optional<LogRecord> mark = next_mark(before ? before->index().next() : first_->index());
  if (!mark || mark->timeline() != timeline) return {};
  return mark;
}

std::optional<LogRecord> WalReader::any_mark() {
  if (!first_ || first_->mark() != nullptr) return first_;
  return next_mark(first_->index());
}

std::optional<LogRecord> WalReader::newest_mark() {
  if (!first_ || last_->mark() != nullptr) return last_;
  const std::optional<LogRecord> any = any_mark();
  if (!any) return {};
  const WalPosition end = last_->end();
  // Where a segment ends, the Mark of the next one may not be there yet.
  const Lsn begin = segment_begin(end.lsn.prev(), mark_interval(any->mark()->segment_bytes()));
  const std::optional<LogRecord> before = find({end.timeline, begin.prev()});
  std::optional<LogRecord> mark = next_mark(before ? before->index().next() : first_->index());
  while (mark) {
    std::optional<LogRecord> later = next_mark(mark->index().next());
    if (!later) break;
    mark = std::move(later);
  }
  return mark;
}

WalPosition WalReader::whole_since() {
  const std::optional<LogRecord> newest = newest_mark();
  if (!newest) throw tools::Failure("the log has no mark: it is damaged");
  return {Timeline(newest->mark()->since_timeline()), Lsn(newest->mark()->since_lsn())};
}

Index WalReader::first_needed(const WalPosition& begin) {
  const std::optional<LogRecord> mark = any_mark();
  const std::optional<History> history = history_of(begin.timeline);
  if (!mark || !history) throw tools::Failure("the log does not have " + to_string(begin));
  const Lsn segment = segment_begin(begin.lsn, mark->mark()->segment_bytes());
  const Timeline timeline = history->parts(segment, segment.next()).front().timeline;
  const std::optional<LogRecord> before = find({timeline, segment.prev()});
  const Index first = before ? before->index().next() : first_->index();
  return std::min(first, newest_mark()->index());
}

bool WalReader::includes(const WalPosition& place) {
  if (!last_) return false;
  const WalPosition end = last_->end();
  if (place.timeline == end.timeline) return place.lsn <= end.lsn;
  const std::optional<History> history = history_of(end.timeline);
  const std::optional<WalPosition> next =
      history ? history->next_after(place.timeline) : std::nullopt;
  return next && place.lsn <= next->lsn;
}

/// Each Mark of a timeline has its history, and there is one behind each segment.
std::optional<LogRecord> WalReader::mark_at_bookmark(Timeline timeline) {
  if (bookmark_.index == Index{} || bookmark_.place.timeline != timeline) return {};
  std::vector<LogRecord> next = log_.read(bookmark_.index.next(), 1);
  if (next.empty() || next.front().mark() == nullptr || next.front().timeline() != timeline)
    return {};
  return std::move(next.front());
}

std::optional<std::string> WalReader::history_text(Timeline timeline) {
  if (timeline == Timeline(1)) return "";
  std::optional<LogRecord> mark = mark_at_bookmark(timeline);
  if (!mark) mark = mark_of(timeline);
  if (mark) return mark->mark()->history()->str();
  mark = newest_mark();
  if (!mark) return {};
  const auto text = history_text_of(timeline, mark->mark()->history()->string_view());
  if (!text) return {};
  return std::string(*text);
}

std::optional<History> WalReader::history_of(Timeline timeline) {
  const std::optional<std::string> text = history_text(timeline);
  if (!text) return {};
  std::optional<History> history = History::parse(timeline, *text);
  if (!history) throw tools::Failure("the history of a timeline in the log is damaged");
  return history;
}

}  // namespace sluice::postgres
