#include "tools/backup/new_node.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/access/access_file.h"
#include "engine/node/data_directories.h"
#include "engine/placement/copies.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/copies_file.h"
#include "engine/storage/identity_version_3.h"
#include "engine/storage/restore_mark.h"
#include "tools/backup/log_restorer.h"
#include "tools/backup/parts.h"
#include "tools/cli/errors.h"
#include "tools/client/link.h"
#include "wire/checksum.h"

namespace sluice::tools::backup {
namespace {

void mark_directory(io::Io& io, const std::string& data_dir, const storage::RestoreMark& mark) {
  if (const auto result = storage::write_restore_mark(io, data_dir, mark); result < 0)
    throw Failure(fmt::format("cannot write into {}: {}", data_dir, std::strerror(-result)));
}

/// The logs of a backup may have records of any feature that this program has.
void activate_features(io::Io& io, const std::string& data_dir,
                       const storage::OpenDirectory& opened) {
  const auto result = storage::write_identity(io, data_dir,
                                              {.identity = opened.identity,
                                               .counter = opened.counter + 1,
                                               .features = {kFeatures, kFeatures}});
  if (result < 0)
    throw Failure(fmt::format("cannot write into {}: {}", data_dir, std::strerror(-result)));
}

/// Their numbers stay taken, so that no client finds another log under them.
void write_deleted(const Plan& plan, std::deque<Stream>& streams) {
  for (std::size_t shard = 0; shard < streams.size(); ++shard) {
    std::map<GroupId, segments::DeletedPage> pages;
    for (std::size_t number = shard; number < plan.numbers; number += streams.size()) {
      const GroupId id(static_cast<std::uint32_t>(number));
      if (number != 0 && !plan.logs.contains(id))
        pages[segments::DeletedPage::first_of(id)].add(id);
    }
    for (const auto& [first, page] : pages) streams[shard].set_deleted(first, page);
  }
}

/// A log that the plan does not name keeps the name of its records, if that is free. Returns true
/// if the new cluster needs a directory.
bool give_names(const Plan& plan, std::map<GroupId, LogRestorer>& logs) {
  std::set<std::string_view> taken;
  for (const GroupNames* names : {&plan.names, &plan.missing_names}) {
    for (const auto& [id, name] : *names) taken.insert(name);
  }
  bool has_names = !taken.empty();
  for (auto& [id, log] : logs) {
    const StoredConfig& own = log.config();
    has_names |= !own.naming.name.empty() || own.owner.kind == GroupOwner::Kind::kSpare;
    if (const auto named = plan.names.find(id); named != plan.names.end()) {
      log.rename(named->second);
    } else if (!taken.insert(own.naming.name).second) {
      log.rename("");
    }
  }
  return has_names;
}

/// Returns the digest, which also covers the logs of other nodes. `copies` gets the placed groups.
std::uint64_t write_logs(Store& store, const Manifest& manifest, const Plan& plan,
                         const Shares& shares, const Config& config, std::deque<Stream>& streams,
                         placement::Copies& copies, bool& has_names) {
  const auto stream_of = [&](GroupId id) -> Stream& {
    return streams[id.value() % streams.size()];
  };
  std::map<GroupId, LogRestorer> logs;
  for (const auto& [id, log] : plan.logs)
    logs.try_emplace(id, id, log, stream_of(id), config.data_dir, shares.gives(id, config.node_id));
  read_records(
      store, manifest, {0, manifest.whole_parts, plan.wrong_parts},
      [&](std::uint64_t number, const Record& record) {
        if (const auto log = logs.find(record.group); log != logs.end())
          log->second.take(number, record);
      },
      [&](const std::string& damage) {
        if (std::ranges::count(plan.damage, damage) == 0)
          throw Failure("the backup changed while it was restored: " + damage);
      });
  has_names = give_names(plan, logs);
  std::vector<std::uint64_t> ends{plan.numbers};
  for (auto& [id, log] : logs) {
    const raft::Configuration* const members =
        shares.members.empty() ? nullptr : &shares.members.at(id);
    const Point end = log.finish(members);
    ends.insert(ends.end(), {id.value(), end.prev_checksum});
    if (members == nullptr || !members->is_placed()) continue;
    // With this floor, a log that loses its last entry does not fall back to the voters of group 0.
    copies[id] = {.is_held = members->has_voter(config.node_id),
                  .stamp = {end.prev_term, end.prev_index},
                  .hard_state = {.term = end.prev_term}};
  }
  for (const std::string& zone : shares.layout.zones)
    ends.push_back(checksum(std::as_bytes(std::span(zone))));
  if (!plan.missing_names.empty()) {
    const std::string names = encode_names(plan.missing_names);
    ends.push_back(checksum(std::as_bytes(std::span(names))));
  }
  for (const GroupId id : plan.always) ends.push_back(id.value());
  for (const auto& [setting, value] : manifest.settings)
    ends.insert(ends.end(), {std::to_underlying(setting), value});
  write_deleted(plan, streams);
  for (Stream& stream : streams) stream.finish();
  return content_checksum(ends) | 1;
}

void write_copies(io::Io& io, const Config& config, const placement::Copies& copies) {
  std::map<ShardId, placement::Copies> by_shard;
  for (const auto& line : copies)
    by_shard[ShardId(line.first.value() % config.shards)].insert(line);
  for (const auto& [shard, lines] : by_shard) {
    const std::string directory = storage::shard_directory(config.data_dir, shard);
    const auto result =
        storage::CopiesWriter(io, directory, {}).write_now(placement::encode(lines));
    if (result < 0)
      throw Failure(fmt::format("cannot write into {}: {}", directory, std::strerror(-result)));
  }
}

/// Returns the new digest. It has the mark, which names the users and is no secret.
std::uint64_t write_users(io::Io& io, const std::string& data_dir, const access::State& users,
                          std::uint64_t digest) {
  if (const std::string why = access::write_file(io, data_dir, {.current = users}); !why.empty())
    throw Failure(why);
  const std::vector<std::uint64_t> parts{digest, users.mark.origin, users.mark.revision};
  return content_checksum(parts) | 1;
}

}  // namespace

std::uint64_t restore_node(Store& store, const Manifest& manifest, const Plan& plan,
                           const Shares& shares, const Config& config,
                           const std::optional<access::State>& users) {
  const auto made = open_io();
  io::Io& io = *made;
  const auto directories = shard::DataDirectories::find(io, config);
  if (!directories) throw Failure(directories.error());
  const auto opened = storage::open_directory(io, config.data_dir,
                                              {.directory = {},
                                               .node = config.node_id,
                                               .cluster_name = config.cluster_name,
                                               .shards = config.shards},
                                              config.shards, /*founds=*/true);
  if (!opened) throw Failure(opened.error());
  mark_directory(io, config.data_dir, {});
  std::string why = (*directories)->open(opened->identity, config.shards);
  if (why.empty()) why = (*directories)->spread(opened->identity);
  if (!why.empty()) throw Failure(why);
  activate_features(io, config.data_dir, *opened);

  shard::ShardOptions options;
  options.config = config;
  options.identity = opened->identity;
  std::deque<Stream> streams;
  for (std::uint32_t shard = 0; shard < config.shards; ++shard) {
    options.shard = ShardId(shard);
    streams.emplace_back(io, storage::shard_directory(config.data_dir, options.shard),
                         shard::segment_options(options));
  }
  placement::Copies copies;
  bool has_names = false;
  std::uint64_t digest =
      write_logs(store, manifest, plan, shares, config, streams, copies, has_names);
  streams.clear();
  write_copies(io, config, copies);
  if (users) digest = write_users(io, config.data_dir, *users, digest);
  mark_directory(
      io, config.data_dir,
      {digest, plan.numbers, plan.offsets_group.value(), shares.layout.zones,
       shares.layout.replicas, plan.missing_names, plan.moment_ns, manifest.settings,
       manifest.age_pauses.bounds(), plan.always,
       config.batch_bytes_max > Config().batch_bytes_max ? config.batch_bytes_max : 0, has_names});
  io.close(opened->lock);
  return digest;
}

}  // namespace sluice::tools::backup
