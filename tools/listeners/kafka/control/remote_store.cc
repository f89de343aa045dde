#include "tools/listeners/kafka/control/remote_store.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

namespace sluice::kafka {
namespace {

/// Reads a node's snapshot, and asks for each piece when it is needed. It throws SnapshotError if
/// the node has replaced the snapshot meanwhile.
class PieceReader final : public SnapshotReader {
 public:
  PieceReader(Cluster& cluster, GroupId group, NodeId node, client::SnapshotPiece first)
      : cluster_(cluster),
        source_{group, node, first.index, first.checksum},
        size_bytes_(first.size_bytes),
        bytes_(std::move(first.bytes)) {}

  void fetch_up_to(std::uint64_t end) {
    while (bytes_.size() < end) {
      source_.offset = bytes_.size();
      const client::SnapshotPiece piece = cluster_.wait(cluster_->read_snapshot(source_));
      if (piece.code != Errc::kOk || piece.bytes.empty())
        throw SnapshotError("the node does not have the snapshot any more");
      bytes_.insert(bytes_.end(), piece.bytes.begin(), piece.bytes.end());
    }
  }

  std::size_t read(std::span<std::byte> buffer) override {
    const std::size_t size = std::min<std::uint64_t>(buffer.size(), remaining_bytes());
    fetch_up_to(taken_ + size);
    std::ranges::copy(std::span(bytes_).subspan(taken_, size), buffer.begin());
    taken_ += size;
    return size;
  }
  std::uint64_t remaining_bytes() const override { return size_bytes_ - taken_; }
  LogPosition position() const override { return {}; }

 private:
  Cluster& cluster_;
  client::SnapshotOptions source_;
  const std::uint64_t size_bytes_;
  std::vector<std::byte> bytes_;
  std::size_t taken_ = 0;
};

}  // namespace

const State& RemoteStore::current() {
  if (applied_ == Index{}) {
    state_ = State(group());
    load_snapshot();
  }
  const auto ends = cluster_.ends({group()});
  if (ends.empty()) cluster_.check("reading Kafka's state", Errc::kUnknownGroup);
  catch_up(ends.at(group()).data_index, Index{});
  return state_;
}

Verdict RemoteStore::submit(const Command& command) {
  if (applied_ == Index{}) (void)current();
  const client::AppendOutcome outcome = cluster_.append_once(group(), encode_command(command));
  cluster_.check("changing Kafka's state", outcome.code);
  if (const auto verdict = catch_up(outcome.index, outcome.index)) return *verdict;
  throw Refusal(ErrorCode::kRequestTimedOut, "the change is stored, but its outcome is not known");
}

void RemoteStore::load_snapshot() {
  for (const NodeId node : cluster_.voters()) {
    if (load_snapshot_of(node)) return;
  }
}

bool RemoteStore::load_snapshot_of(NodeId node) try {
  client::SnapshotPiece piece =
      cluster_.wait(cluster_->read_snapshot({.group = group(), .node = node}));
  if (piece.code != Errc::kOk || piece.index <= applied_) return false;
  const Index index = piece.index;
  PieceReader reader(cluster_, group(), node, std::move(piece));
  // Decoding takes longer than the download, and the node may not keep the snapshot for so long.
  if (with_transactions_) reader.fetch_up_to(reader.remaining_bytes());
  State loaded(group());
  loaded.read(reader, with_transactions_);
  state_ = std::move(loaded);
  applied_ = index;
  return true;
} catch (const SnapshotError&) {
  return false;
}

std::optional<Verdict> RemoteStore::catch_up(Index last, Index wanted) {
  std::optional<Verdict> verdict;
  while (applied_ < last) {
    const Index before = applied_;
    const admin::Read read =
        cluster_.wait(cluster_->read({.group = group(),
                                      .from = applied_.next(),
                                      .count_max = 100'000,
                                      .level = client::ReadLevel::kLinearizable}));
    for (const client::Entry& entry : read.entries) {
      applied_ = entry.next().prev();
      if (entry.internal) continue;
      const Verdict result = state_.apply(
          {.index = entry.index, .term = entry.term, .data = entry.data, .time_ns = entry.time_ns});
      if (entry.index == wanted) verdict = result;
    }
    if (read.code == Errc::kTrimmed) load_snapshot();
    if (applied_ == before)
      cluster_.check("reading Kafka's state", read.code == Errc::kOk ? Errc::kTimeout : read.code);
  }
  return verdict;
}

}  // namespace sluice::kafka
