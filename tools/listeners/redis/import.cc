#include "tools/listeners/redis/import.h"

#include "tools/listeners/redis/child/secrets.h"
#include "tools/listeners/redis/log/hold.h"
#include "tools/listeners/redis/move/log_reader.h"
#include "tools/listeners/redis/move/own_redis.h"

namespace sluice::redis {
namespace {

constexpr std::size_t kImportPieceBytesMin = 2u << 10;

Unwritten read_unheld(Cluster& cluster) {
  Unwritten store = read_unwritten(cluster);
  if (is_hold(store.takeover))
    throw Error("an import with --from is unfinished: end it with 'sluice redis import --abort'");
  return store;
}

}  // namespace

Import::Import(const std::string& path, RedisProcessOptions trial)
    : file_(path, path), trial_(std::move(trial)) {}

std::uint64_t Import::run(Cluster& cluster, const std::function<bool()>& is_stopping) {
  const std::uint64_t keys = try_file(read_unheld(cluster).takeover, is_stopping);
  append_file(cluster, read_unheld(cluster).end);
  return keys;
}

/// A file that Redis cannot load would stop every node, and stay in the log.
std::uint64_t Import::try_file(const Takeover& takeover, const std::function<bool()>& is_stopping) {
  OwnRedis redis(trial_, takeover.databases);
  redis.require_kind(takeover.server);
  redis.load(file_, is_stopping);
  return redis.count_keys();
}

/// Each piece has the condition that nobody else has appended. So the log accepts it if it is
/// there.
void Import::append_file(Cluster& cluster, client::Condition condition) {
  const std::uint64_t id = random_id();
  client::AppendOptions where{.group = cluster.group(),
                              .producer = ProducerId(id % (kProducerIdMax - 1) + 1),
                              .epoch = ProducerEpoch(1)};
  cluster.check(
      "appending",
      cluster.wait(cluster->begin_epoch({where.group, where.producer, where.epoch})).code);
  std::size_t piece_bytes = RdbFile::kPartBytes;
  for (std::uint64_t offset = 0; offset < file_.size_bytes();) {
    const std::string_view part = file_.read_part(offset, piece_bytes);
    const bool is_last = offset + part.size() == file_.size_bytes();
    if (is_last) file_.check_unchanged();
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
