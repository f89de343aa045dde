#include "tools/listeners/redis/log/ledger.h"

#include <stdexcept>
#include <utility>

#include "tools/listeners/redis/log/fields.h"
#include "tools/listeners/redis/log/hold.h"

namespace sluice::redis {
namespace {

/// `sluice restore` knows this beginning, and the index after it (tools/backup/README.md).
constexpr std::string_view kSnapshotMagic = "SLUICE>>";
constexpr std::size_t kSnapshotHeadBytes = 21, kFieldsBytesMax = 4096, kChunkBytes = 1u << 20;
/// Redis keeps offsets in a signed number.
constexpr std::uint64_t kOffsetMax = std::uint64_t{1} << 62;

void require(bool condition) {
  if (!condition) throw std::runtime_error("the snapshot is not one of sluice redis");
}

std::string read_exactly(SnapshotReader& reader, std::size_t size) {
  std::string bytes(size, '\0');
  require(reader.read(std::as_writable_bytes(std::span(bytes))) == size);
  return bytes;
}

}  // namespace

Ledger::Outcome Ledger::apply(const LogEntry& entry, Sink& sink) {
  auto decoded = decode_entry(entry.text());
  if (!decoded) return Outcome::kRefused;
  if (auto* const takeover = std::get_if<Takeover>(&*decoded))
    return apply_takeover(std::move(*takeover), entry, sink);
  const Piece& piece = std::get<Piece>(*decoded);
  return piece.is_import ? take_import(piece, entry.index, sink)
                         : take_stream(piece, entry.index, sink);
}

Ledger::Outcome Ledger::apply_takeover(Takeover takeover, const LogEntry& entry, Sink& sink) {
  if (is_hold(takeover) || is_release(takeover))
    return take_hold(std::move(takeover), entry.index, sink);
  if (is_hold(takeover_)) return Outcome::kRefused;
  // A repeated takeover must not discard the pieces of its own primary.
  if (takeover.term != entry.term.value() || takeover.id == takeover_.id) return Outcome::kRefused;
  const bool is_ahead = skip_until_ > offset_;
  const std::uint64_t added_bytes = cancel_partial(sink);
  begin_era(entry.index);
  offset_ += added_bytes;
  takeover_ = std::move(takeover);
  return is_ahead ? Outcome::kTakenOverAhead : Outcome::kTakenOver;
}

Ledger::Outcome Ledger::take_hold(Takeover takeover, Index index, Sink& sink) {
  const bool is_held = is_hold(takeover_), was_written = is_written();
  if (is_release(takeover)) {
    if (!is_held || takeover.id != takeover_.id) return Outcome::kRefused;
    begin_era(index);
    takeover_ = {};
    return Outcome::kImported;
  }
  if (was_written && !is_held) return Outcome::kRefused;
  begin_era(index);
  takeover_ = std::move(takeover);
  offset_ = 0;
  if (was_written) sink.on_import({});
  return Outcome::kTakenOver;
}

Ledger::Outcome Ledger::take_stream(const Piece& piece, Index index, Sink& sink) {
  if (piece.id != takeover_.id || piece.offset != offset_ + unfinished_bytes_)
    return Outcome::kRefused;
  if (import_id_ != 0) discard_unfinished();
  unfinished_bytes_ += piece.bytes.size();

  std::string_view news = owns_stream_ ? std::string_view() : piece.bytes;
  if (skip_until_ > piece.offset) {
    news.remove_prefix(std::min<std::uint64_t>(skip_until_ - piece.offset, news.size()));
  }
  tail_.add(news);
  if (!piece.is_last) {
    if (!news.empty()) held_.push_back(std::make_shared<const std::string>(news));
    return Outcome::kAccepted;
  }
  offset_ += std::exchange(unfinished_bytes_, 0);
  offset_index_ = index;
  partial_bytes_ = tail_.partial_bytes();
  if (partial_bytes_ > 0) {
    held_.push_back(std::make_shared<const std::string>(news));
    feed_held(held_bytes() - partial_bytes_, sink);
    return Outcome::kAccepted;
  }
  for (Chunk& chunk : held_) sink.on_stream(*std::exchange(chunk, nullptr));
  held_.clear();
  if (!news.empty()) sink.on_stream(news);
  return Outcome::kAccepted;
}

std::uint64_t Ledger::held_bytes() const {
  std::uint64_t size_bytes = 0;
  for (const Chunk& chunk : held_) size_bytes += chunk->size();
  return size_bytes;
}

void Ledger::feed_held(std::uint64_t size_bytes, Sink& sink) {
  auto next = held_.begin();
  for (; size_bytes > 0 && (*next)->size() <= size_bytes; ++next) {
    size_bytes -= (*next)->size();
    sink.on_stream(*std::exchange(*next, nullptr));
  }
  if (size_bytes > 0) {
    sink.on_stream(std::string_view(**next).substr(0, size_bytes));
    *next = std::make_shared<const std::string>((*next)->substr(size_bytes));
  }
  held_.erase(held_.begin(), next);
}

std::uint64_t Ledger::cancel_partial(Sink& sink) {
  if (partial_bytes_ == 0) return 0;
  const std::string before = "*2\r\n$4\r\nPING\r\n$" + std::to_string(partial_bytes_) + "\r\n";
  constexpr std::string_view kAfter = "\r\n";
  sink.on_stream(before);
  feed_held(partial_bytes_, sink);
  sink.on_stream(kAfter);
  return before.size() + kAfter.size();
}

Ledger::Outcome Ledger::take_import(const Piece& piece, Index index, Sink& sink) {
  const bool continues = piece.id == import_id_ && piece.offset == import_bytes_;
  if (is_written() || (piece.offset != 0 && !continues)) return Outcome::kRefused;
  if (is_hold(takeover_) && piece.id != takeover_.id) return Outcome::kRefused;
  if (piece.offset == 0) discard_unfinished();
  import_id_ = piece.id;
  import_bytes_ += piece.bytes.size();
  held_.push_back(std::make_shared<const std::string>(piece.bytes));
  if (!piece.is_last) return Outcome::kAccepted;

  const std::vector<Chunk> file = std::exchange(held_, {});
  const std::uint64_t size_bytes = import_bytes_;
  begin_era(index);
  if (!is_hold(takeover_)) takeover_ = {};
  offset_ = size_bytes;
  sink.on_import(file);
  return Outcome::kImported;
}

void Ledger::begin_era(Index index) {
  previous_ = {era_, offset_, offset_index_};
  era_ = offset_index_ = index;
  offset_ = fed_offset();
  skip_until_ = 0;
  owns_stream_ = false;
  discard_unfinished();
}

void Ledger::discard_unfinished() {
  unfinished_bytes_ = import_id_ = import_bytes_ = partial_bytes_ = 0;
  tail_ = {};
  held_.clear();
}

Ledger::Cover Ledger::cover(const Ledger& frozen, Rdb& rdb) const {
  rdb.needs_index = {};
  if (rdb.offset <= frozen.offset_) return Cover::kCommitted;
  const bool lasts = frozen.era_ == era_;
  const Reach reach = lasts ? Reach{era_, offset_, offset_index_} : previous_;
  // After another takeover, the same offsets stand for other writes.
  if (reach.era != frozen.era_) return Cover::kNever;
  if (reach.offset < rdb.offset) return lasts ? Cover::kNotYet : Cover::kNever;
  rdb.needs_index = reach.index;
  return Cover::kCommitted;
}

void Ledger::write(SnapshotWriter& writer, const Rdb& rdb) const {
  // An RDB ends with a whole command, but that may lie inside the unfinished pieces.
  const std::uint64_t end = offset_ + unfinished_bytes_;
  const std::uint64_t needed_bytes = import_bytes_ + end - std::min(end, rdb.offset);
  if (rdb.offset < fed_offset() || held_bytes() < needed_bytes) {
    throw SnapshotError("the RDB is older than the snapshot's position");
  }

  std::string fields;
  put_text(fields, takeover_.id != 0 ? encode(takeover_) : "");
  for (const std::uint64_t number :
       {era_.value(), offset_, unfinished_bytes_, import_id_, import_bytes_}) {
    put_number(fields, number);
  }
  writer.add_to_digest(fields);
  put_number(fields, rdb.offset);

  std::string head(kSnapshotMagic);
  put_number(head, rdb.needs_index.value());
  put_number(head, kFormatVersion);
  put_text(head, fields);
  writer.write(std::as_bytes(std::span(head)));

  std::uint64_t surplus = held_bytes() - needed_bytes;
  for (const Chunk& chunk : held_) {
    const std::size_t skipped = std::min<std::uint64_t>(surplus, chunk->size());
    surplus -= skipped;
    writer.write(std::as_bytes(std::span(*chunk)).subspan(skipped));
  }
}

Ledger Ledger::read(SnapshotReader& reader) {
  const std::string head = read_exactly(reader, kSnapshotHeadBytes);
  require(head.starts_with(kSnapshotMagic));
  FieldReader start(std::string_view(head).substr(kSnapshotMagic.size()));
  Ledger ledger;
  (void)start.number<std::uint64_t>();  // only a restore from a backup needs the index
  if (const auto version = start.number<std::uint8_t>(); version != kFormatVersion) {
    throw std::runtime_error("the snapshot has version " + std::to_string(version) +
                             ": run a newer sluice redis");
  }
  const auto fields_bytes = start.number<std::uint32_t>();
  require(fields_bytes <= kFieldsBytesMax);

  const std::string fields = read_exactly(reader, fields_bytes);
  FieldReader in(fields);
  if (const std::string_view takeover = in.text(kFieldsBytesMax); !takeover.empty()) {
    const auto decoded = decode_entry(takeover);
    require(decoded && std::holds_alternative<Takeover>(*decoded));
    ledger.takeover_ = std::get<Takeover>(*decoded);
  }
  ledger.era_ = Index(in.number<std::uint64_t>());
  for (std::uint64_t* const number :
       {&ledger.offset_, &ledger.unfinished_bytes_, &ledger.import_id_, &ledger.import_bytes_,
        &ledger.skip_until_}) {
    *number = in.number<std::uint64_t>();
    require(number == &ledger.import_id_ || *number <= kOffsetMax);
  }
  require(in.ok() && in.rest().empty() && ledger.skip_until_ >= ledger.offset_);
  require((ledger.import_id_ == 0) == (ledger.import_bytes_ == 0));
  require(ledger.import_id_ == 0 || ledger.offset_ + ledger.unfinished_bytes_ == 0);

  const std::uint64_t end = ledger.offset_ + ledger.unfinished_bytes_;
  std::uint64_t left = ledger.import_bytes_ + end - std::min(end, ledger.skip_until_);
  require(left <= reader.remaining_bytes());
  while (left > 0) {
    const std::size_t size = std::min<std::uint64_t>(left, kChunkBytes);
    ledger.held_.push_back(std::make_shared<const std::string>(read_exactly(reader, size)));
    left -= size;
  }
  if (ledger.import_id_ == 0) {
    for (const Chunk& chunk : ledger.held_) ledger.tail_.add(*chunk);
  }
  return ledger;
}

}  // namespace sluice::redis
