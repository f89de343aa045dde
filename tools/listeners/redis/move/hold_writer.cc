#include "tools/listeners/redis/move/hold_writer.h"

#include <chrono>
#include <thread>

#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/log/hold.h"
#include "tools/listeners/redis/move/log_reader.h"

namespace sluice::redis {
namespace {

constexpr ProducerId kHoldProducer{0x72'6564'6973};  // "redis"
constexpr std::size_t kHoldPieceBytesMin = 2u << 10;
constexpr const char* kTakenOver = "another import, or an abort, has taken over";

}  // namespace

bool HoldWriter::has_succeeded(Errc code) {
  if (code == Errc::kFenced) throw Error(kTakenOver);
  const bool may_pass = (is_unknown(code) && code != Errc::kSequenceTooOld) ||
                        code == Errc::kUnreachable || code == Errc::kNotLeader ||
                        code == Errc::kOverloaded || code == Errc::kNoSpace ||
                        code == Errc::kShuttingDown;
  if (code == Errc::kOk || !may_pass) {
    cluster_.check("appending", code);
    return true;
  }
  on_wait_(listeners::explain_failure("appending", code));
  std::this_thread::sleep_for(std::chrono::milliseconds(100));
  return false;
}

void HoldWriter::begin_epoch() {
  while (where_.epoch == kNoEpoch) {
    const auto end = cluster_.log_end({cluster_.group(), kHoldProducer, /*with_epochs=*/true});
    if (!has_succeeded(end.code)) continue;
    const ProducerEpoch epoch(
        static_cast<std::uint16_t>(end.producer ? end.producer->epoch.value() + 1 : 1));
    const Errc code =
        cluster_.begin_epoch({cluster_.group(), kHoldProducer, epoch, {}, /*fence=*/true});
    if (code != Errc::kFenced && has_succeeded(code))
      where_ = {.group = cluster_.group(), .producer = kHoldProducer, .epoch = epoch};
  }
}

bool HoldWriter::append(const std::string& entry) {
  while (true) {
    const Errc code = cluster_.append(where_, entry).code;
    if (code == Errc::kTooLarge && piece_bytes_ > kHoldPieceBytesMin) return false;
    if (has_succeeded(code)) break;
  }
  where_.sequence = where_.sequence.next();
  return true;
}

void HoldWriter::hold(const Claim& last) {
  begin_epoch();
  id_ = random_id();
  offset_ = 0;
  may_hold_ = true;
  if (!append(encode(make_hold(id_, last)))) cluster_.check("appending", Errc::kTooLarge);
  // A client may have written first. If the hold counts, so does each later entry of this epoch.
  try {
    if (read_unwritten(cluster_).claim.id != id_) throw Error(kTakenOver);
  } catch (const Written&) {
    may_hold_ = false;
    throw;
  }
}

std::size_t HoldWriter::append_piece(Piece piece, std::uint64_t rest_bytes) {
  piece.id = id_;
  piece.offset = offset_;
  for (;; piece_bytes_ /= 2) {
    piece.bytes = piece.bytes.substr(0, piece_bytes_);
    piece.is_last = piece.bytes.size() == rest_bytes;
    if (append(encode(piece))) break;
  }
  offset_ += piece.bytes.size();
  return piece.bytes.size();
}

void HoldWriter::append_rdb(RdbFile& file, const std::function<void(std::uint64_t)>& on_progress) {
  while (offset_ < file.size_bytes()) {
    append_piece({.bytes = file.read_part(offset_, piece_bytes_), .is_import = true},
                 file.size_bytes() - offset_);
    on_progress(offset_);
  }
}

void HoldWriter::append_stream(std::string_view commands) {
  while (!commands.empty())
    commands.remove_prefix(append_piece({.bytes = commands}, commands.size()));
}

void HoldWriter::release() {
  if (!append(encode(make_release(id_)))) cluster_.check("appending", Errc::kTooLarge);
}

}  // namespace sluice::redis
