#include "tools/listeners/redis/move/hold_writer.h"

#include <chrono>
#include <thread>

#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/log/hold.h"
#include "tools/listeners/redis/move/log_reader.h"

namespace sluice::redis {
namespace {

/// It spells "redis". `sluice restore` knows a hold by it (tools/backup/plan.cc).
constexpr ProducerId kHoldProducer{0x72'6564'6973};
constexpr std::size_t kHoldPieceBytesMin = 2u << 10;
constexpr std::chrono::milliseconds kPause(100);
constexpr const char* kTakenOver = "another import, or an abort, has taken over";

}  // namespace

bool HoldWriter::has_succeeded(Errc code) {
  if (code == Errc::kFenced) throw Error(kTakenOver);
  if (!may_pass(code)) {
    cluster_.check("appending", code);
    return true;
  }
  wait(cluster_->failure("appending", code).error().message);
  return false;
}

void HoldWriter::wait(const std::string& why) {
  on_wait_(why);
  std::this_thread::sleep_for(kPause);
}

Takeover HoldWriter::repeat(const std::function<Takeover()>& read) {
  while (true) {
    try {
      return read();
    } catch (const Unanswered& error) {
      wait(error.what());
    }
  }
}

void HoldWriter::begin_epoch() {
  while (where_.epoch == kNoEpoch) {
    const auto end =
        cluster_.wait(cluster_->log_end({cluster_.group(), kHoldProducer, /*with_epochs=*/true}));
    if (!has_succeeded(end.code)) continue;
    const ProducerEpoch epoch(
        static_cast<std::uint16_t>(end.producer ? end.producer->epoch.value() + 1 : 1));
    const Errc code = cluster_
                          .wait(cluster_->begin_epoch(
                              {cluster_.group(), kHoldProducer, epoch, {}, /*fence=*/true}))
                          .code;
    if (code != Errc::kFenced && has_succeeded(code))
      where_ = {.group = cluster_.group(), .producer = kHoldProducer, .epoch = epoch};
  }
}

bool HoldWriter::append(const std::string& entry) {
  while (true) {
    const client::AppendOutcome outcome = cluster_.append(where_, entry);
    if (outcome.code == Errc::kTooLarge && piece_bytes_ > kHoldPieceBytesMin) return false;
    if (!has_succeeded(outcome.code)) continue;
    appended_ = outcome.index;
    break;
  }
  where_.sequence = where_.sequence.next();
  return true;
}

void HoldWriter::hold(const Takeover& last) {
  begin_epoch();
  id_ = random_id();
  offset_ = 0;
  may_hold_ = true;
  if (!append(encode(make_hold(id_, last)))) cluster_.check("appending", Errc::kTooLarge);
  // A client may have written first. If the hold counts, so does each later entry of this epoch.
  try {
    const Takeover takeover =
        repeat([this] { return read_unwritten_takeover(cluster_, read_end(cluster_)); });
    if (takeover.id != id_) throw Error(kTakenOver);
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

void HoldWriter::await_primary() {
  const auto read = [this] {
    return read_last_takeover(cluster_, appended_.next(), read_end(cluster_));
  };
  while (repeat(read).id == 0) std::this_thread::sleep_for(kPause);
}

}  // namespace sluice::redis
