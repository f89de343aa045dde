#include "tools/listeners/redis/move/log_reader.h"

#include <chrono>
#include <thread>

#include "tools/listeners/redis/log/hold.h"

namespace sluice::redis {
namespace {

/// The first piece of a snapshot, followed by zeros: only the fields of the Ledger matter here.
class SnapshotStart final : public SnapshotReader {
 public:
  explicit SnapshotStart(const client::SnapshotPiece& piece)
      : rest_(piece.bytes), left_(piece.size_bytes) {}

  std::size_t read(std::span<std::byte> buffer) override {
    const std::size_t size = std::min<std::uint64_t>(buffer.size(), left_),
                      known = std::min(size, rest_.size());
    std::ranges::copy(rest_.first(known), buffer.begin());
    rest_ = rest_.subspan(known);
    left_ -= size;
    return size;
  }
  [[nodiscard]] std::uint64_t remaining_bytes() const override { return left_; }
  [[nodiscard]] LogPosition position() const override { return {}; }

 private:
  std::span<const std::byte> rest_;
  std::uint64_t left_;
};

struct NoRedis final : Ledger::Sink {
  void on_stream(std::string_view) override {}
  void on_import(std::span<const Ledger::Chunk>) override {}
};

void check_read(Cluster& cluster, const std::string& what, Errc code) {
  if (may_pass(code)) throw Unanswered(cluster->failure(what, code).error().message);
  cluster.check(what, code);
}

/// Passes on some entries, and advances `next`. Returns kNoNode, or a node that has trimmed `next`.
NodeId read_part(Cluster& cluster, Index& next,
                 const std::function<void(const client::Entry&)>& take) {
  const client::ReadOptions part{
      .group = cluster.group(), .from = next, .level = client::ReadLevel::kLinearizable};
  const admin::Read outcome = cluster.wait(cluster->read(part));
  for (const client::Entry& entry : outcome.entries) {
    if (!entry.internal) take(entry);
    next = entry.next();
  }
  if (outcome.code == Errc::kTrimmed && outcome.node != kNoNode) return outcome.node;
  check_read(cluster, "reading the log", outcome.code);
  return kNoNode;
}

/// Returns the Ledger of the snapshot that replaces the entry at `next`, and advances `next`.
Ledger skip_trimmed(Cluster& cluster, NodeId node, Index& next) {
  const client::SnapshotPiece piece =
      cluster.wait(cluster->read_snapshot({.group = cluster.group(), .node = node}));
  if (piece.code != Errc::kTrimmed) check_read(cluster, "reading the snapshot", piece.code);
  if (piece.code == Errc::kTrimmed || piece.index < next)
    throw Unanswered("a node waits for its snapshot");
  SnapshotStart start(piece);
  next = piece.index.next();
  return Ledger::read(start);
}

}  // namespace

bool may_pass(Errc code) {
  return (is_unknown(code) && code != Errc::kSequenceTooOld) || code == Errc::kUnreachable ||
         code == Errc::kNotLeader || code == Errc::kOverloaded || code == Errc::kNoSpace ||
         code == Errc::kShuttingDown;
}

Index read_end(Cluster& cluster) {
  const client::LogEndOutcome end = cluster.wait(cluster->log_end(cluster.group()));
  check_read(cluster, "asking for the end of the log", end.code);
  return end.data_index;
}

Takeover read_last_takeover(Cluster& cluster, Index first, Index last) {
  Takeover found;
  for (Index next = first; next <= last;) {
    const NodeId node = read_part(cluster, next, [&](const client::Entry& entry) {
      const auto decoded = decode_entry(entry.text());
      const Takeover* const takeover = decoded ? std::get_if<Takeover>(&*decoded) : nullptr;
      if (takeover != nullptr && takeover->term == entry.term.value()) found = *takeover;
    });
    if (node != kNoNode) found = skip_trimmed(cluster, node, next).takeover();
  }
  return found;
}

NodeId read_log(Cluster& cluster, Index& next, Index last,
                const std::function<void(const client::Entry&)>& take) {
  NodeId node = kNoNode;
  while (next <= last && node == kNoNode) node = read_part(cluster, next, take);
  return node;
}

Takeover read_unwritten_takeover(Cluster& cluster, Index last) {
  Ledger ledger;
  NoRedis nobody;
  const auto is_in_use = [&] { return ledger.is_written() && !is_hold(ledger.takeover()); };
  for (Index next(1);;) {
    NodeId node = kNoNode;
    while (next <= last && node == kNoNode && !is_in_use()) {
      node = read_part(cluster, next, [&](const client::Entry& entry) {
        ledger.apply({entry.index, entry.term, entry.data}, nobody);
      });
    }
    if (node == kNoNode) break;
    ledger = skip_trimmed(cluster, node, next);
  }
  if (!is_in_use()) return ledger.takeover();
  throw Written(
      "this store was written before, and an import would replace its data: import into a new "
      "cluster");
}

Unwritten read_unwritten(Cluster& cluster) {
  // Just after the start of a cluster, and after an abort, the takeover is still to come.
  constexpr int kAttemptsMax = 50;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    const auto [user, end] = cluster.look_at_group();
    const Takeover takeover = read_unwritten_takeover(cluster, end.data_index);
    if (user == listeners::GroupUser::kListener && takeover.id != 0)
      return {takeover, {client::Condition::Kind::kLastIs, end.data_index, end.data_term}};
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  throw Error(
      "no Redis has served this group yet: start the nodes with 'sluice redis', or check "
      "--redis-group");
}

}  // namespace sluice::redis
