#include "tools/listeners/kafka/control/remote_store.h"

#include <algorithm>
#include <span>
#include <vector>

namespace sluice::kafka {
namespace {

class BytesReader final : public SnapshotReader {
 public:
  explicit BytesReader(std::span<const std::byte> bytes) : rest_(bytes) {}
  std::size_t read(std::span<std::byte> buffer) override {
    const std::size_t size = std::min(buffer.size(), rest_.size());
    std::ranges::copy(rest_.first(size), buffer.begin());
    rest_ = rest_.subspan(size);
    return size;
  }
  std::uint64_t remaining_bytes() const override { return rest_.size(); }
  LogPosition position() const override { return {}; }

 private:
  std::span<const std::byte> rest_;
};

}  // namespace

const State& RemoteStore::current() {
  if (applied_ == Index{}) load_snapshot();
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

bool RemoteStore::load_snapshot_of(NodeId node) {
  client::SnapshotPiece piece = cluster_.read_snapshot({.group = group(), .node = node});
  if (piece.code != Errc::kOk || piece.index <= applied_) return false;
  const Index index = piece.index;
  const std::uint64_t size_bytes = piece.size_bytes, checksum = piece.checksum;
  std::vector<std::byte> bytes = std::move(piece.bytes);
  while (bytes.size() < size_bytes) {
    piece = cluster_.read_snapshot({group(), node, index, checksum, bytes.size()});
    if (piece.code != Errc::kOk || piece.bytes.empty()) return false;
    bytes.insert(bytes.end(), piece.bytes.begin(), piece.bytes.end());
  }
  BytesReader reader(bytes);
  state_.read(reader);
  applied_ = index;
  return true;
}

std::optional<Verdict> RemoteStore::catch_up(Index last, Index wanted) {
  std::optional<Verdict> verdict;
  while (applied_ < last) {
    const Index before = applied_;
    const auto take = [&](const client::Entry& entry) {
      applied_ = entry.next().prev();
      if (entry.internal) return;
      const Verdict result = state_.apply(
          {.index = entry.index, .term = entry.term, .data = entry.data, .time_ns = entry.time_ns});
      if (entry.index == wanted) verdict = result;
    };
    const client::ReadOptions next{.group = group(),
                                   .from = applied_.next(),
                                   .count_max = 100'000,
                                   .level = client::ReadLevel::kLinearizable};
    const Errc code = cluster_.read(next, take).code;
    if (code == Errc::kTrimmed) load_snapshot();
    if (applied_ == before)
      cluster_.check("reading Kafka's state", code == Errc::kOk ? Errc::kTimeout : code);
  }
  return verdict;
}

}  // namespace sluice::kafka
