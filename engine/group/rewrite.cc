#include "engine/group/rewrite.h"

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/storage/record_reader.h"
#include "wire/check.h"
#include "wire/checksum.h"

namespace sluice::group {
namespace {

using segments::Location;
using segments::RecordKind;
using storage::RecordReader;

constexpr std::size_t kSmallRecordBytes = 128;  // at most, with all that a chunk adds

/// A batch that moves.
struct Move {
  Location at;
  Group* group = nullptr;
  std::size_t position = 0;  // in the group's index
  /// All that follows it in the log moves, too: it may cut what stands there, and has to, since
  /// what it cut when it was appended may be there still.
  bool cuts = false;
  bool by_index = false;              // the order of the log is not that of the places
  std::vector<std::byte> bytes = {};  // if by_index: read before, in the order of the places
};

/// Where a batch lies, or its place in the log.
std::tuple<std::uint32_t, std::uint64_t, std::uint64_t> turn_of(const Move& move) {
  if (!move.by_index) return {0, move.at.epoch.value(), move.at.offset};
  return {move.group->id.value() + 1, move.position, 0};
}

std::vector<Move> batches_from(Groups& groups, Epoch from) {
  std::vector<Move> moves;
  for (const auto& group : groups.all()) {
    const std::size_t begin = moves.size();
    bool cuts = true, in_order = true;
    std::pair after(Epoch(~std::uint64_t{0}), std::uint32_t{0});  // place of the batch behind
    for (std::size_t i = group->index.batch_count(); i-- > 0;) {
      const Location& at = group->index.batch(i).location;
      cuts &= at.epoch >= from;
      if (at.epoch < from) continue;
      moves.push_back({at, group.get(), i, cuts});
      const std::pair place(at.epoch, at.offset);
      if (cuts) in_order &= place < std::exchange(after, place);
    }
    for (std::size_t i = begin; i < moves.size(); ++i) {
      moves[i].by_index = !in_order && moves[i].cuts;
    }
  }
  return moves;
}

/// Reads what is not written again in the order in which it lies: each batch by itself would cost a
/// read of a whole window. (A start writes less than one segment again.) Returns what
/// is wrong.
std::string read_ahead(std::vector<Move>& moves, RecordReader& reader) {
  std::ranges::sort(moves, {}, [](const Move& m) { return std::pair(m.at.epoch, m.at.offset); });
  for (Move& move : moves) {
    if (!move.by_index) continue;
    const auto bytes = reader.read(move.at);
    if (bytes.empty()) return reader.problem();
    move.bytes.assign(bytes.begin(), bytes.end());
  }
  return {};
}

bool has_batch_before(const segments::GroupIndex& log, Epoch from) {
  for (std::size_t i = 0; i < log.batch_count(); ++i) {
    if (log.batch(i).location.epoch < from) return true;
  }
  return false;
}

/// The records of the last trim, in one chunk. If no batch stays before `from`, none that was cut
/// may come back from there: what replaced it may have been trimmed.
std::string rewrite_trim(Group& group, Epoch from, RecordReader& reader,
                         storage::GroupCommit& commit, const RunLoop& run) {
  std::vector<std::vector<std::byte>> pieces;
  std::vector<std::byte> all;
  std::size_t size_bytes = kSmallRecordBytes;
  for (const Location& at : group.producers_at) {
    const auto bytes = reader.read(at);
    if (bytes.empty()) return reader.problem();
    pieces.emplace_back(bytes.begin(), bytes.end());
    all.insert(all.end(), bytes.begin(), bytes.end());
    size_bytes += bytes.size() + kSmallRecordBytes;
  }
  if (!pieces.empty() && checksum(all) != group.producers_checksum) {
    return reader.changed(group.producers_at.front());
  }
  if (size_bytes > commit.log().options().chunk_bytes_max - segments::kBlockBytes) {
    return "what group " + std::to_string(group.id.value()) + " remembers of its producers has " +
           std::to_string(size_bytes) + " bytes; start the node with --batch-bytes-max of at " +
           "least that";
  }
  if (auto why = wait_for_room(commit, size_bytes, run); !why.empty()) return why;
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    const Location old = group.producers_at[i];
    group.producers_at[i] = commit.append_producers(group.id, pieces[i]);
    commit.log().release(old, RecordKind::kProducers);
  }
  const bool stays = has_batch_before(group.index, from);
  const Location old = group.trim_at;
  group.trim_at = stays ? commit.append_trim(group.id, group.index.start())
                        : commit.append_log_start(group.id, group.index.start());
  if (!stays && group.oldest_cut != Epoch{}) commit.log().cuts_again(group.oldest_cut);
  commit.log().release(old, RecordKind::kTrim);
  return {};
}

std::string rewrite_deleted(DeletedGroups& deleted, Epoch from, storage::GroupCommit& commit,
                            const RunLoop& run) {
  for (const auto& entry : deleted.pages()) {
    const Location& own = entry.second.at;
    if (own.epoch < from) continue;
    if (auto why = wait_for_room(commit, own.size_bytes, run); !why.empty()) return why;
    SLUICE_CHECK(deleted.move_records([&](const Location& at) { return &at == &own; }));
  }
  return {};
}

}  // namespace

std::string wait_for_room(storage::GroupCommit& commit, std::size_t size_bytes,
                          const RunLoop& run) {
  using Room = storage::GroupCommit::Room;
  for (;;) {
    const Room room = commit.make_room(size_bytes);
    if (room == Room::kYes) return {};
    if (auto why = run(); !why.empty()) return why;
    if (room == Room::kNoSpace) return "no space for what a start has to write; free some space";
  }
}

std::string rewrite_groups(io::Io& io, const std::string& directory, bool direct, Epoch from,
                           Groups& groups, storage::GroupCommit& commit, const RunLoop& run) {
  RecordReader reader(io, directory, direct);
  const auto moves = [from](const Location& at) {
    return at.seq != ChunkSeq{} && at.epoch >= from;
  };
  for (const auto& entry : groups.all()) {
    Group& group = *entry;
    if (moves(group.hard_state_at)) {
      if (auto why = wait_for_room(commit, kSmallRecordBytes, run); !why.empty()) return why;
      const auto& state = group.raft.hard_state();
      const Location old = group.hard_state_at;
      group.hard_state_at = commit.append_hard_state(group.id, state.term, state.vote);
      commit.log().release(old, RecordKind::kHardState);
    }
    if (moves(group.trim_at) || std::ranges::any_of(group.producers_at, moves)) {
      auto why = rewrite_trim(group, from, reader, commit, run);
      if (!why.empty()) return why;
    }
  }
  if (auto why = rewrite_deleted(groups.deleted(), from, commit, run); !why.empty()) return why;
  std::vector<Move> batches = batches_from(groups, from);
  if (auto why = read_ahead(batches, reader); !why.empty()) return why;
  // Those of a log that cut stay in its order. As a rule that is the order of their places.
  std::ranges::sort(batches, {}, turn_of);
  for (const Move& move : batches) {
    if (auto why = wait_for_room(commit, move.at.size_bytes, run); !why.empty()) return why;
    const auto bytes =
        move.by_index ? std::span<const std::byte>(move.bytes) : reader.read(move.at);
    if (bytes.empty()) return reader.problem();
    const auto batch = BatchView::parse_sealed(bytes, bytes.size());
    const auto& entry = move.group->index.batch(move.position);
    if (!batch || batch->header_checksum() != entry.header_checksum) return reader.changed(move.at);
    const auto placed = move.cuts ? commit.append_batch(*batch) : commit.append_moved(*batch);
    const Epoch oldest_cut = move.cuts ? move.group->oldest_cut : Epoch{};
    if (oldest_cut != Epoch{}) commit.log().cuts_again(oldest_cut);
    move.group->index.move(move.position, placed.location);
    commit.log().release(move.at, RecordKind::kBatch);
  }
  return {};
}

}  // namespace sluice::group
