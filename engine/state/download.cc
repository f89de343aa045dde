#include "engine/state/download.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "engine/state/housekeeper.h"
#include "wire/checksum.h"
#include "wire/version_3.h"

namespace sluice::state {
namespace {
constexpr std::uint64_t kTriesMax = 4;
constexpr std::uint64_t kTimesTheLog = 4;
/// The errno for a download that can go on later.
constexpr int kInterrupted = ECANCELED;
}  // namespace

/// An obsolete file becomes the spare one first, which a full disk needs.
bool Download::is_due(const GroupSnapshots& snapshots) const {
  return !context_.stopping && !snapshots.busy && snapshots.temporaries.empty() &&
         context_.io.now_ns() >= snapshots.fetch_after_ns && snapshots.source() != kNoNode &&
         !(snapshots.room.is_short_here && snapshots.obsolete());
}

void Download::tick() {
  const auto due = [this](const auto& each) { return is_due(each.second); };
  if (task_.done() && std::ranges::any_of(all_, due)) task_ = fetch_all();
}

Task Download::fetch_all() {
  for (auto& each : all_) {
    GroupSnapshots& snapshots = each.second;
    if (!is_due(snapshots)) continue;
    source_ = snapshots.source();
    wanted_ = snapshots.offers[source_].snapshot;
    const std::string what = "the snapshot at index " + std::to_string(index_of(wanted_).value()) +
                             " from node " + std::to_string(source_.value());
    snapshots.busy = true;
    const int error = co_await fetch(snapshots);
    if (error == 0) {
      snapshots.add(wanted_, source_);
      context_.tell(Notice::Level::kInfo, "snapshot_fetched", each.first, "fetched " + what);
    } else if (error == kInterrupted) {
      // Another node gets its turn, unless a replica that starts has stopped the download.
      if (snapshots.needs.fetches) snapshots.offers.erase(source_);
    } else {
      co_await recycle_part(context_.io, snapshots);
      snapshots.fetch_after_ns = context_.io.now_ns() + 10 * context_.election_ns();
      context_.tell(Notice::Level::kWarning, "snapshot_failed", each.first,
                    "fetching " + what + " failed: " + std::strerror(error));
    }
    if (error != kInterrupted) snapshots.part.clear();
    snapshots.writing_bytes = 0;
    snapshots.busy = false;
  }
  co_return 0;
}

Task Download::fetch(GroupSnapshots& snapshots) {
  SnapshotOutput output(context_.io, snapshots.paths,
                        snapshots.paths.part(index_of(wanted_), wanted_.content_checksum));
  if (!group::has_machine(snapshots.group)) output.clear_rest();
  int error = co_await begin(snapshots, output);
  const std::uint64_t resumed_at = output.size_bytes();
  const std::uint64_t log_bytes = snapshots.group.size_bytes();
  // A piece is stored while the next one is on its way.
  std::vector<std::byte> stored;
  Task storing = store(output, stored);
  for (std::uint64_t at = resumed_at; error == 0 && at < wanted_.size_bytes; at += kPieceBytes) {
    // A program that replaces its state may hold its clients meanwhile, so the log does not grow.
    const bool replaces = snapshots.needs.only_from != kNoNode;
    if (!snapshots.needs.fetches || snapshots.group.deleted ||
        (replaces && snapshots.needs.only_from != source_)) {
      error = kInterrupted;
      break;
    }
    snapshots.writing_bytes = std::max(snapshots.writing_bytes, at);
    const std::uint64_t allowed = log_bytes + (at - resumed_at) / kTimesTheLog;
    if (!replaces && snapshots.group.size_bytes() <= allowed) co_await take_turn();
    error = co_await ask(at);
    const int store_error = co_await storing;
    if (error != 0 || store_error != 0) break;
    stored.swap(piece_);
    storing = store(output, stored);
  }
  const int store_error = co_await storing;
  if (store_error != 0) error = store_error;
  if (error == 0 && output.content_checksum() != wanted_.content_checksum) error = kDamaged;
  if (error == 0) error = co_await output.finish(wanted_);
  co_return error;
}

Task Download::store(SnapshotOutput& output, std::span<const std::byte> piece) {
  if (piece.empty()) co_return 0;
  context_.commit.scheduler().count(DiskWork::kSnapshot, piece.size());
  int error = co_await output.add(piece);
  if (error == 0) error = co_await output.note_piece(wanted_);
  co_return error;
}

Task Download::begin(GroupSnapshots& snapshots, SnapshotOutput& output) {
  if (snapshots.part == output.path()) {
    const int error = co_await output.resume(wanted_, context_.stopping);
    if (output.size_bytes() > 0) {
      context_.tell(Notice::Level::kInfo, "snapshot_resumed", wanted_.group,
                    "the download of a snapshot goes on at byte " +
                        std::to_string(output.size_bytes()) + " of " +
                        std::to_string(wanted_.size_bytes));
    }
    co_return error;
  }
  if (!snapshots.part.empty()) co_await recycle_part(context_.io, snapshots);
  snapshots.part = output.path();
  snapshots.part_index = index_of(wanted_);
  snapshots.writing_bytes = std::exchange(snapshots.spare_bytes, std::nullopt).value_or(0);
  const int error = co_await output.create();
  co_return error;
}

Task Download::take_turn() {
  // The turn cancels the pause.
  while (!context_.stopping && !flow_.may_begin(context_.io.now_ns())) {
    co_await pause_until(context_.io.now_ns() + context_.election_ns());
  }
  flow_.charge(kPieceBytes);
  co_return 0;
}

Task Download::pause_until(std::uint64_t deadline_ns) {
  if (context_.stopping || deadline_ns <= context_.io.now_ns()) co_return 0;
  context_.io.timer(answer_.completion, deadline_ns);
  co_await answer_.done();
  co_return 0;
}

Task Download::ask(std::uint64_t offset) {
  // An answer to an earlier process of this node can still come.
  request_id_ = context_.io.random();
  code_.reset();
  piece_.resize(piece_bytes_at(wanted_.size_bytes, offset));
  flatbuffers::FlatBufferBuilder envelope;
  envelope.Finish(wire::CreateClientFetch(envelope, request_id_, wire::Content::Snapshot,
                                          wanted_.group.value(), index_of(wanted_).value(),
                                          wanted_.content_checksum, offset));
  for (std::uint64_t tries = 1; tries <= kTriesMax && !code_ && !context_.stopping; ++tries) {
    const bool sent = context_.send(source_, wanted_.group, kClientFetch, envelope);
    co_await pause_until(context_.io.now_ns() + (sent ? tries : 1) * context_.election_ns());
  }
  code_ = code_.value_or(Errc::kTimeout);
  co_return code_ == Errc::kOk ? 0 : kInterrupted;
}

bool Download::on_reply(const FrameView& frame) {
  const auto envelope = envelope_as<wire::ClientFetchReply>(frame);
  if (!envelope || (*envelope)->piece_bytes() > frame.batches.size()) return false;
  const wire::ClientFetchReply& reply = **envelope;
  const auto code = static_cast<Errc>(reply.code());
  if (code_ || reply.request_id() != request_id_ || code == Errc::kOverloaded) return true;
  if (code == Errc::kOk) {
    const auto piece = frame.batches.first(reply.piece_bytes());
    if (piece.size() != piece_.size() || checksum(piece) != reply.piece_checksum()) return false;
    std::copy_n(piece.data(), piece.size(), piece_.data());
  }
  code_ = code;
  context_.io.cancel(answer_.completion);
  return true;
}

}  // namespace sluice::state
