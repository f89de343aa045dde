#include "tools/listeners/kafka/control/remote_base.h"

#include <algorithm>
#include <string>
#include <utility>

namespace sluice::kafka {
namespace {

void check_base_piece(const Cluster& cluster, NodeId node, Errc code) {
  if (code == Errc::kOk) return;
  const std::string what =
      "reading the compacted records from node " + std::to_string(node.value());
  if (code == Errc::kForbidden) cluster.check(what, code);
  throw RemoteBase::Lost(cluster->failure(what, code).error().message);
}

}  // namespace

std::unique_ptr<RemoteBase> RemoteBase::of_node(Cluster& cluster, GroupId group, NodeId node) {
  for (int attempts_left = 3;;) {
    client::SnapshotPiece first =
        cluster.wait(cluster->read_snapshot({.group = group, .node = node}));
    if (first.code == Errc::kTrimmed || first.code == Errc::kInvalidRequest) return nullptr;
    check_base_piece(cluster, node, first.code);
    if (first.bytes.size() < kTrailerBytes) return nullptr;
    try {
      return std::make_unique<RemoteBase>(cluster, group, node, std::move(first));
    } catch (const Lost&) {
      if (--attempts_left == 0) throw;
    }
  }
}

RemoteBase::RemoteBase(Cluster& cluster, GroupId group, NodeId node, client::SnapshotPiece first)
    : cluster_(cluster),
      place_{group, node, first.index, first.checksum},
      piece_(std::move(first)),
      piece_bytes_(piece_.bytes.size()),
      scanner_(
          piece_.size_bytes - kTrailerBytes,
          [this](std::uint64_t position, std::span<std::byte> buffer) { read(position, buffer); }) {
}

BaseNotes RemoteBase::notes() {
  BaseView view;
  read(size_bytes() - kTrailerBytes + kNotesPosition,
       std::as_writable_bytes(std::span(view.notes)));
  return BaseNotes::of(view);
}

void RemoteBase::read(std::uint64_t position, std::span<std::byte> buffer) {
  while (!buffer.empty()) {
    const std::size_t skipped_bytes = position % piece_bytes_;
    if (place_.offset != position - skipped_bytes) {
      place_.offset = position - skipped_bytes;
      piece_ = cluster_.wait(cluster_->read_snapshot(place_));
    }
    check_base_piece(cluster_, place_.node, piece_.code);
    if (piece_.bytes.size() <= skipped_bytes)
      check_base_piece(cluster_, place_.node, Errc::kDamaged);
    const std::size_t size_bytes = std::min(buffer.size(), piece_.bytes.size() - skipped_bytes);
    std::copy_n(piece_.bytes.data() + skipped_bytes, size_bytes, buffer.data());
    position += size_bytes;
    buffer = buffer.subspan(size_bytes);
  }
}

}  // namespace sluice::kafka
