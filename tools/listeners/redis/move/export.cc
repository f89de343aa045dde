#include "tools/listeners/redis/move/export.h"

#include <fmt/format.h>

#include <chrono>
#include <functional>
#include <optional>
#include <thread>
#include <vector>

#include "tools/listeners/redis/log/comparison.h"
#include "tools/listeners/redis/log/hold.h"
#include "tools/listeners/redis/move/log_reader.h"
#include "tools/listeners/redis/move/own_redis.h"
#include "tools/system/atomic_file.h"

namespace sluice::redis {
namespace {

/// A newer snapshot, or that of another node, may help.
struct Outrun : Unanswered {
  using Unanswered::Unanswered;
};

/// It gives out the last piece only if the checksum of the whole is right.
class RemoteSnapshot final : public SnapshotReader {
 public:
  RemoteSnapshot(Cluster& cluster, const ExportOptions& options, NodeId node,
                 client::SnapshotPiece first)
      : cluster_(cluster),
        options_(options),
        next_{cluster.group(), node, first.index, first.checksum},
        size_bytes_(first.size_bytes),
        left_(first.size_bytes) {
    take(std::move(first));
  }

  std::size_t read(std::span<std::byte> buffer) override {
    std::size_t filled = 0;
    while (filled < buffer.size() && left_ > 0) {
      if (rest_.empty()) take(cluster_.wait(cluster_->read_snapshot(next_)));
      const std::size_t size = std::min(buffer.size() - filled, rest_.size());
      std::ranges::copy(rest_.first(size), buffer.subspan(filled).begin());
      rest_ = rest_.subspan(size);
      filled += size;
      left_ -= size;
    }
    return filled;
  }
  [[nodiscard]] std::uint64_t remaining_bytes() const override { return left_; }
  [[nodiscard]] LogPosition position() const override { return {.index = next_.index}; }

 private:
  void take(client::SnapshotPiece piece) {
    const std::string what = fmt::format("the snapshot of node {}", next_.node.value());
    if (piece.code != Errc::kOk)
      throw Outrun(cluster_->failure("reading " + what, piece.code).error().message);
    bytes_ = std::move(piece.bytes);
    rest_ = bytes_;
    next_.offset += bytes_.size();
    checksums_.push_back(options_.checksum_of_piece(bytes_));
    const bool is_last = next_.offset >= size_bytes_;
    if (bytes_.empty() || (is_last && options_.checksum_of_pieces(checksums_) != next_.checksum))
      throw Outrun(what + " is damaged");
  }

  Cluster& cluster_;
  const ExportOptions& options_;
  client::SnapshotOptions next_;
  const std::uint64_t size_bytes_;
  std::uint64_t left_;
  std::vector<std::byte> bytes_;
  std::span<const std::byte> rest_;
  std::vector<std::uint64_t> checksums_;
};

/// The data of the group, in a Redis on this machine. It takes part in the last comparison that the
/// log has after the snapshot, as a follower would.
class Rebuild final : private Ledger::Sink, private Comparison::Redis {
 public:
  Rebuild(Cluster& cluster, const ExportOptions& options)
      : cluster_(cluster), options_(options), databases_(options.server.settings.databases) {}

  /// Returns the index of the last entry that it has. It prefers the snapshot of `primary`, which
  /// may be kNoNode.
  Index run(Index last, NodeId primary) {
    // A snapshot saves time, and the log before it may have a write that no Redis can apply.
    if (primary == kNoNode || !restore(primary)) {
      const client::ReadOptions one{.group = cluster_.group(),
                                    .from = last,
                                    .count_max = 1,
                                    .level = client::ReadLevel::kCommitted};
      if (const NodeId node = cluster_.wait(cluster_->read(one)).node; node != kNoNode)
        restore(node);
    }
    Index ahead = next_;
    read(ahead, last, [this](const client::Entry& entry) {
      const std::optional<Note> note = decode_note(entry.text());
      if (note && note->kind == Note::Kind::kDigest) digest_ = *note;
    });
    read(next_, last, [this](const client::Entry& entry) { apply(entry); });
    comparison_.give_up(*this);
    if (is_hold(ledger_.takeover()))
      throw Error("an import is unfinished, so the store has only a part of its data");
    return Index(next_.value() - 1);
  }

  OwnRedis& redis() {
    if (!redis_) fresh_redis().load_nothing();
    return *redis_;
  }
  [[nodiscard]] std::uint32_t databases() const { return databases_; }
  [[nodiscard]] Index compared() const { return compared_; }

 private:
  void read(Index& next, Index last, const std::function<void(const client::Entry&)>& take) {
    if (const NodeId node = read_log(cluster_, next, last, take); node != kNoNode) {
      throw Outrun(fmt::format("node {} has trimmed the log meanwhile: raise --redis-keep-bytes",
                               node.value()));
    }
  }

  void apply(const client::Entry& entry) {
    const Ledger::Outcome outcome = ledger_.apply({entry.index, entry.term, entry.data}, *this);
    if (outcome == Ledger::Outcome::kAccepted) return;
    if (outcome != Ledger::Outcome::kRefused) return comparison_.give_up(*this);
    const std::optional<Note> note = decode_note(entry.text());
    if (note && (entry.index.value() == digest_.round || note->round == digest_.round) &&
        digest_.round != 0)
      comparison_.on_note(*note, entry.index, ledger_, *this);
  }

  void feed(std::string_view bytes) override {
    if (!bytes.empty()) redis().feed(bytes);
  }

  void fork(std::uint64_t round, std::uint64_t /*offset*/) override {
    const std::optional<std::uint64_t> own = redis().digest();
    if (own && *own != digest_.value) {
      throw Error(fmt::format(
          "the snapshot and the log give other data than the primary had at index {}, so Redis has "
          "replicated a write wrongly. Export after the primary's next snapshot: the repair of "
          "its followers takes one",
          round));
    }
    if (own) compared_ = Index(round);
  }

  /// Returns false if the node has no snapshot.
  bool restore(NodeId node) {
    client::SnapshotPiece first =
        cluster_.wait(cluster_->read_snapshot({.group = cluster_.group(), .node = node}));
    if (first.code == Errc::kTrimmed || first.code == Errc::kInvalidRequest) return false;
    if (first.code == Errc::kForbidden) cluster_.check("reading the snapshot", first.code);
    RemoteSnapshot snapshot(cluster_, options_, node, std::move(first));
    ledger_ = Ledger::read(snapshot);
    std::string block(RdbFile::kPartBytes, '\0');
    fresh_redis().load("the snapshot", snapshot.remaining_bytes(), [&] {
      return std::string_view(block.data(),
                              snapshot.read(std::as_writable_bytes(std::span(block))));
    });
    next_ = snapshot.position().index.next();
    return true;
  }

  OwnRedis& fresh_redis() {
    databases_ = std::max(databases_, ledger_.takeover().databases);
    return redis_.emplace(options_.server, databases_);
  }

  void on_stream(std::string_view bytes) override { comparison_.on_stream(bytes, *this); }

  void on_import(std::span<const Ledger::Chunk> file) override {
    comparison_.give_up(*this);
    if (file.empty()) return redis_.reset();
    fresh_redis().load("the imported file", ledger_.offset(),
                       [next = file.begin()]() mutable { return std::string_view(**next++); });
  }

  Cluster& cluster_;
  const ExportOptions& options_;
  std::uint32_t databases_;
  Ledger ledger_;
  Index next_{1};
  std::optional<OwnRedis> redis_;
  Note digest_;  // the last one in the log; round 0: none
  Comparison comparison_{/*held_bytes_max=*/256u << 20};
  Index compared_{};
};

Exported export_once(Cluster& cluster, const ExportOptions& options, bool asks_primary) {
  system::AtomicFile file(options.path);
  const auto [user, end] = cluster.look_at_group();
  if (user != listeners::GroupUser::kListener || end.data_index == Index{})
    throw Error("no Redis has served this group yet: check --cluster and --redis-group");
  Exported result;
  std::uint32_t databases = 0;
  {
    Rebuild rebuild(cluster, options);
    // A follower's snapshot may differ, or be from before a repair.
    const NodeId primary =
        asks_primary ? NodeId(read_last_takeover(cluster, Index(1), end.data_index).node) : kNoNode;
    result.index = rebuild.run(end.data_index, primary);
    result.compared = rebuild.compared();
    result.keys = rebuild.redis().count_keys();
    rebuild.redis().dump([&](std::string_view bytes) {
      if (options.is_stopping()) throw Error("stopped by a signal");
      file.write(bytes);
    });
    databases = rebuild.databases();
  }
  // Redis can write an RDB that it refuses to read. The first one has freed its memory by now.
  RdbFile written(file.draft(), "the file that it has written");
  OwnRedis trial(options.server, databases);
  trial.load(written, options.is_stopping);
  if (const std::uint64_t keys = trial.count_keys(); keys != result.keys)
    throw Error(fmt::format("Redis has saved {} keys, and loads {} of them", result.keys, keys));
  result.size_bytes = written.size_bytes();
  file.publish();
  return result;
}

}  // namespace

Exported export_rdb(Cluster& cluster, const ExportOptions& options) {
  constexpr int kAttemptsMax = 5, kPrimaryAttemptsMax = 3;
  for (int attempt = 1;; ++attempt) {
    try {
      return export_once(cluster, options, attempt <= kPrimaryAttemptsMax);
    } catch (const Unanswered&) {
      if (attempt == kAttemptsMax) throw;
    } catch (const FailedWrite& error) {
      throw Error(std::string(error.what()) +
                  ". Give the nodes' --redis-server and --redis-config. If the write fails there "
                  "too, export after the primary's next snapshot: a repair takes one at once, and "
                  "a single node after --redis-snapshot-every");
    }
    // A node that has just restarted may still be fetching its snapshot.
    std::this_thread::sleep_for(std::chrono::milliseconds(400) * attempt);
  }
}

}  // namespace sluice::redis
