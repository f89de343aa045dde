#include "tools/listeners/redis/import.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <array>
#include <filesystem>

#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/log/fields.h"
#include "tools/listeners/redis/log/ledger.h"

namespace sluice::redis {
namespace {

constexpr std::size_t kImportPieceBytes = 512u << 10, kImportPieceBytesMin = 2u << 10;
constexpr const char* kWritten =
    "this store was written before, and an import would replace its data: import into a new "
    "cluster";

/// The CRC-64 of an RDB: Jones' polynomial, reflected, without inversions.
std::uint64_t add_to_checksum(std::uint64_t checksum, std::string_view bytes) {
  static constexpr auto kTable = [] {
    std::array<std::uint64_t, 256> table{};
    for (std::uint64_t byte = 0; byte < table.size(); ++byte) {
      std::uint64_t value = byte;
      for (int bit = 0; bit < 8; ++bit)
        value = (value >> 1) ^ ((value & 1) * 0x95AC'9329'AC4B'C9B5);
      table[byte] = value;
    }
    return table;
  }();
  for (const char c : bytes)
    checksum = kTable[(checksum ^ static_cast<unsigned char>(c)) & 0xFF] ^ (checksum >> 8);
  return checksum;
}

class TemporaryDirectory {
 public:
  TemporaryDirectory() {
    const char* const parent = std::getenv("TMPDIR");
    path_ = std::filesystem::absolute(parent != nullptr && *parent != 0 ? parent : "/tmp") /
            "sluice-redis-XXXXXX";
    if (::mkdtemp(path_.data()) == nullptr) throw_errno("cannot create " + path_);
  }
  ~TemporaryDirectory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
};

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

}  // namespace

Import::Import(std::string path, ServerOptions trial)
    : path_(std::move(path)),
      trial_(std::move(trial)),
      file_(::open(path_.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)) {
  struct stat facts{};
  if (!file_ || ::fstat(file_.get(), &facts) != 0) throw_errno("cannot read " + path_);
  if (!S_ISREG(facts.st_mode)) throw Error(path_ + " is no regular file");
  size_bytes_ = static_cast<std::uint64_t>(facts.st_size);
  changed_ = facts.st_mtim;
  const std::string_view start = size_bytes_ > 0 ? read_part(0, 6) : "";
  if (!start.starts_with("REDIS") && start != "VALKEY") throw Error(path_ + " is no RDB file");
  if (!ends_with_its_checksum()) {
    throw Error(
        "Redis cannot load " + path_ +
        ": it is cut short or damaged, or commands follow the RDB, as in an append-only file");
  }
}

/// Redis would take bytes after the RDB for the stream, or drop them.
bool Import::ends_with_its_checksum() {
  constexpr std::size_t kEndBytes = 9;
  if (size_bytes_ < kEndBytes) return false;
  FieldReader end(read_part(size_bytes_ - kEndBytes, kEndBytes));
  if (end.number<std::uint8_t>() != 0xFF) return false;
  const auto stored = end.number<std::uint64_t>();
  if (stored == 0) return true;  // rdbchecksum no
  const std::uint64_t covered = size_bytes_ - sizeof stored;
  std::uint64_t checksum = 0;
  for (std::uint64_t offset = 0; offset < covered; offset += part_.size()) {
    checksum = add_to_checksum(
        checksum, read_part(offset, std::min<std::uint64_t>(kImportPieceBytes, covered - offset)));
  }
  return checksum == stored;
}

std::uint64_t Import::run(Cluster& cluster, const std::function<bool()>& is_stopping) {
  const std::uint64_t keys = try_file(read_log(cluster).claim, is_stopping);
  append_file(cluster, read_log(cluster).end);
  return keys;
}

std::string_view Import::read_part(std::uint64_t offset, std::size_t size_max) {
  part_.resize(std::min<std::uint64_t>(size_max, size_bytes_ - offset));
  const ssize_t got = ::pread(file_.get(), part_.data(), part_.size(), static_cast<off_t>(offset));
  if (got < 0) throw_errno("cannot read " + path_);
  if (static_cast<std::size_t>(got) != part_.size()) throw Error(path_ + " has changed");
  return part_;
}

void Import::check_unchanged() const {
  struct stat facts{};
  if (::fstat(file_.get(), &facts) != 0 || facts.st_mtim.tv_sec != changed_.tv_sec ||
      facts.st_mtim.tv_nsec != changed_.tv_nsec) {
    throw Error(path_ + " has changed");
  }
}

Import::Unwritten Import::read_log(Cluster& cluster) {
  const listeners::GroupStanding standing = cluster.look_at_group();
  Ledger ledger;
  NoRedis nobody;
  const auto apply = [&](const client::Entry& entry) {
    if (!entry.internal) ledger.apply({entry.index, entry.term, entry.data}, nobody);
  };
  for (Index next(1); next <= standing.end.data_index && !ledger.is_written();) {
    const client::ReadOptions part{
        .group = cluster.group(), .from = next, .level = client::ReadLevel::kLinearizable};
    const client::ReadOutcome outcome = cluster.read(part, [&](const client::Entry& entry) {
      apply(entry);
      next = entry.next();
    });
    if (outcome.code != Errc::kTrimmed) {
      cluster.check("reading the log", outcome.code);
      continue;
    }
    const client::SnapshotPiece piece =
        cluster.read_snapshot({.group = cluster.group(), .node = outcome.node});
    cluster.check("reading the snapshot", piece.code);
    if (piece.index < next) throw Error("a node waits for its snapshot: try again");
    SnapshotStart start(piece);
    ledger = Ledger::read(start);
    next = piece.index.next();
  }
  if (ledger.is_written()) throw Error(kWritten);
  if (standing.user != listeners::GroupUser::kListener || ledger.claim().id == 0) {
    throw Error(
        "no Redis has served this group yet: start the nodes with 'sluice redis', or check "
        "--redis-group");
  }
  return {ledger.claim(),
          {client::Condition::Kind::kLastIs, standing.end.data_index, standing.end.data_term}};
}

/// A file that Redis cannot load would stop every node, and stay in the log.
std::uint64_t Import::try_file(const Claim& claim, const std::function<bool()>& is_stopping) {
  const TemporaryDirectory directory;
  trial_.directory = directory.path();
  trial_.settings.databases = claim.databases;
  std::mutex mutex;
  std::string complaint;
  std::atomic<bool> loads = false;
  Server redis(trial_, {.on_log =
                            [&](const std::string& line) {
                              const std::lock_guard lock(mutex);
                              if (complaint.empty() && loads) complaint = line;
                            },
                        .on_failure = [](const std::string&) {}});
  try {
    redis.prepare();
  } catch (const Error& error) {
    throw Error(redis.explain(error.what()));
  }
  if (redis.kind() != claim.server) {
    throw Error(fmt::format(
        "the cluster runs {}, and this machine {}: name the cluster's version with --redis-server",
        claim.server, redis.kind()));
  }
  try {
    loads = true;
    redis.load(0, size_bytes_, [&, offset = std::uint64_t{0}]() mutable {
      if (is_stopping()) throw Error("stopped by a signal");
      const std::string_view part = read_part(offset, kImportPieceBytes);
      offset += part.size();
      return part;
    });
    return redis.count_keys();
  } catch (const Error& error) {
    const std::string why = redis.explain(error.what());
    const std::lock_guard lock(mutex);
    throw Error(fmt::format("{} cannot load {}: {}", redis.kind(), path_,
                            complaint.empty() ? why : complaint));
  }
}

/// Each piece has the condition that nobody else has appended. So the log accepts it if it is
/// there.
void Import::append_file(Cluster& cluster, client::Condition condition) {
  const std::uint64_t id = random_id();
  client::AppendOptions where{.group = cluster.group(),
                              .producer = ProducerId(id % (kProducerIdMax - 1) + 1),
                              .epoch = ProducerEpoch(1)};
  cluster.check("appending", cluster.begin_epoch({where.group, where.producer, where.epoch}));
  std::size_t piece_bytes = kImportPieceBytes;
  for (std::uint64_t offset = 0; offset < size_bytes_;) {
    const std::string_view part = read_part(offset, piece_bytes);
    const bool is_last = offset + part.size() == size_bytes_;
    if (is_last) check_unchanged();
    where.condition = condition;
    const Errc code =
        cluster.append(where, encode(Piece{id, offset, is_last, part, /*is_import=*/true})).code;
    if (code == Errc::kTooLarge && piece_bytes > kImportPieceBytesMin) {
      piece_bytes /= 2;
      continue;
    }
    if (code == Errc::kConflict) {
      throw Error(
          "nothing is imported, because a client wrote or the primary changed meanwhile: try "
          "again");
    }
    const bool is_open = is_last && !is_refused(code);
    cluster.check(
        is_open ? "the file may be imported or not: appending" : "nothing is imported: appending",
        code);
    condition = {client::Condition::Kind::kLastIsMine};
    where.sequence = where.sequence.next();
    offset += part.size();
  }
}

}  // namespace sluice::redis
