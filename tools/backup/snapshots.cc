// Taker: the snapshots of state machines.
#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "tools/backup/taker.h"
#include "wire/checksum.h"
#include "wire/pieces.h"

namespace sluice::tools::backup {
namespace {

std::uint32_t piece_timeout_ms(const admin::Cluster& cluster) {
  constexpr std::uint32_t kPieceMsMax = 10'000;  // so long a node keeps the snapshot
  return std::min(cluster.timeout_ms(), kPieceMsMax);
}

}  // namespace

Index Taker::snapshot_end(GroupId group) const {
  const Index next(manifest_.logs.at(group).snapshot_next);
  const auto needed = needed_.find(group);
  return needed != needed_.end() ? std::max(next, needed->second.next()) : next;
}

void Taker::find_stateless(const Ends& ends) {
  std::vector<GroupId> groups;
  for (const auto& [group, end] : ends) {
    const auto known = manifest_.logs.find(group);
    const client::GroupState* const row = survey_.row_of(group);
    // Each of these would answer with a piece of its snapshot.
    const bool has_state = (known != manifest_.logs.end() &&
                            (known->second.start_has_state || known->second.snapshot_next != 0)) ||
                           (row != nullptr && (row->base_bytes != 0 ||
                                               row->owner.kind == GroupOwner::Kind::kStateMachine));
    if (own_end(group) < end && !has_state) groups.push_back(group);
  }
  stateless_.clear();
  admin::Cluster& cluster = source_.cluster();
  std::size_t read_bytes = 0;
  const auto ask = [&](std::size_t i) -> admin::Task<bool> {
    const std::vector<NodeId>& nodes = survey_.voters_of(groups[i]);
    const auto node =
        std::ranges::find_if(nodes, [this](NodeId each) { return !silent_.contains(each); });
    if (node == nodes.end()) co_return false;
    const client::SnapshotOptions request{.group = groups[i], .node = *node};
    const client::SnapshotPiece first =
        co_await cluster.read_snapshot(request, piece_timeout_ms(cluster));
    if (first.code == Errc::kUnreachable || first.code == Errc::kTimeout) silent_.insert(*node);
    if (first.code == Errc::kInvalidRequest) stateless_.insert(groups[i]);
    read_bytes += first.bytes.size();
    co_return true;
  };
  (void)source_.run(admin::when_each(groups.size(), kQuestionsMax, ask));
  source_.throttle(read_bytes);
}

void Taker::take_snapshot(GroupId group) {
  constexpr int kMovesMax = 8;  // of one group, while its snapshot is read
  const Manifest::Log& log = manifest_.logs.at(group);
  std::vector<NodeId> nodes = survey_.voters_of(group);
  for (int moves = 0; moves <= kMovesMax; ++moves) {
    take_snapshot_from(group, nodes);
    if (!log.lacks_snapshot()) return;
    std::vector<NodeId> now = survey(source_).voters_of(group);
    if (std::ranges::is_permutation(now, nodes)) break;
    nodes = std::move(now);
  }
  throw Unavailable(fmt::format("no node gives a snapshot of group {} that reaches index {}",
                                group.value(), log.first.value() - 1));
}

/// Takes a snapshot from the first node that has a newer one than the backup.
void Taker::take_snapshot_from(GroupId group, const std::vector<NodeId>& nodes) {
  Manifest::Log& log = manifest_.logs.at(group);
  std::size_t without_state = 0;
  for (const NodeId node : nodes) {
    if (silent_.contains(node) && !log.lacks_snapshot()) continue;
    client::SnapshotPiece first = read_snapshot({.group = group, .node = node});
    if (first.code == Errc::kUnreachable || first.code == Errc::kTimeout) silent_.insert(node);
    if (first.code == Errc::kInvalidRequest && !log.lacks_snapshot()) return;  // no state machine
    without_state += first.code == Errc::kInvalidRequest;
    if (first.code != Errc::kOk || first.index.next() < log.first) continue;
    if (first.index.value() >= log.snapshot_next && take_pieces(group, node, first)) return;
  }
  // The compaction of the log has ended since its start was read.
  if (nodes.empty() || without_state < nodes.size()) return;
  log.start_has_state = false;
  torn_.insert(group);
}

client::SnapshotPiece Taker::read_snapshot(const client::SnapshotOptions& options) {
  holds_.keep();
  admin::Cluster& cluster = source_.cluster();
  client::SnapshotPiece piece =
      source_.run(cluster.read_snapshot(options, piece_timeout_ms(cluster)));
  if (piece.code == Errc::kForbidden) source_.fail(piece.code, options.group);
  source_.throttle(piece.bytes.size());
  return piece;
}

bool Taker::take_pieces(GroupId group, NodeId node, const client::SnapshotPiece& first) {
  std::vector<std::uint64_t> checksums;
  NeededIndex needed;
  client::SnapshotPiece piece = first;
  for (std::uint64_t offset = 0; piece.code == Errc::kOk;) {
    bar_.show(fmt::format("bytes of the snapshot of group {}", group.value()), offset,
              first.size_bytes);
    if (!piece.bytes.empty()) checksums.push_back(checksum(piece.bytes));
    const bool is_last = offset + piece.bytes.size() >= first.size_bytes;
    if (is_last && content_checksum(checksums) != first.checksum) return false;
    const Record record{
        Record::Kind::kPiece, group,      {first.index, first.term, first.batch_checksum}, offset,
        first.size_bytes,     piece.bytes};
    needed.take(record);
    if (is_last) {
      manifest_.logs.at(group).snapshot_next = first.index.next().value();
      needed_[group] = needed.index();
    }
    store_.add(record);
    if (is_last) return true;
    offset += kPieceBytes;
    piece = read_snapshot({group, node, first.index, first.checksum, offset});
  }
  return false;
}

}  // namespace sluice::tools::backup
