#include "engine/node/going_alone.h"

#include <algorithm>

#include "engine/group/other_voter.h"
#include "engine/group/stored_copies.h"
#include "engine/group/take_back.h"
#include "engine/storage/last_writes.h"

namespace sluice::shard {
namespace {

void tell_of_entries(const ShardOptions& options, Notice::Level level, std::string_view event,
                     GroupId group, const segments::IndexRange& range, const std::string& what) {
  Notice notice(level, event,
                "entries " + std::to_string(range.first.value()) + " to " +
                    std::to_string(range.last.value()) + " are " + what);
  notice.groups = std::to_string(group.value());
  notice.numbers = {{"first", range.first.value()}, {"last", range.last.value()}};
  options.on_notice(notice);
}

void tell_of_taken(const ShardOptions& options, const group::TakenBack& report) {
  if (!options.on_notice) return;
  for (const group::TakenBack::Log& log : report.logs) {
    if (!log.taken) continue;
    tell_of_entries(options, Notice::Level::kInfo, "entries_taken_back", log.group, *log.taken,
                    log.plan.lost.empty() ? "taken back" : "taken back, except the lost ones");
  }
}

void tell_of_losses(const ShardOptions& options, const group::TakenBack& report) {
  if (!options.on_notice) return;
  options.on_notice({Notice::Level::kError, "end_lost",
                     "the log in " + directory_of(options) + " was cut: " + report.damage +
                         ". Entries after the last readable one of a group are lost without a "
                         "trace. The files *.cut stay until you delete them"});
  for (const group::TakenBack::Log& log : report.logs) {
    for (const segments::IndexRange& range : log.plan.lost) {
      tell_of_entries(options, Notice::Level::kError, "entries_dropped", log.group, range,
                      std::string("lost: they are not readable") +
                          (log.has_state ? ", and the group's state machine lacks them" : ""));
    }
    const auto tell_dropped = [&](const std::optional<segments::IndexRange>& range,
                                  const char* why) {
      if (!range) return;
      tell_of_entries(options, Notice::Level::kError, "entries_dropped", log.group, *range,
                      std::string("dropped: ") + why);
    };
    tell_dropped(log.plan.replaced, "a later leader had replaced them");
    tell_dropped(log.plan.trimmed, "a trim had asked for it");
    tell_dropped(log.plan.dropped, "they do not continue the log");
    if (log.is_counted && (!log.plan.lost.empty() || log.plan.start)) {
      Notice notice(Notice::Level::kWarning, "entries_dropped",
                    "entries that are not readable count as records, so the Kafka offsets of later "
                    "records may rise. Consumers may get some records again");
      notice.groups = std::to_string(log.group.value());
      options.on_notice(notice);
    }
    if (log.plan.doubtful == Index{}) continue;
    Notice notice(Notice::Level::kWarning, "entries_dropped",
                  "entry " + std::to_string(log.plan.doubtful.value()) +
                      " and some before it may be ones that a later leader had replaced");
    notice.groups = std::to_string(log.group.value());
    options.on_notice(notice);
  }
}

std::string left_out_text(const std::vector<group::TakenBack::LeftOut>& all) {
  const auto& [group, range] = all.front();
  return "nothing is salvaged: the log has gone on without entries " +
         std::to_string(range.first.value()) + " to " + std::to_string(range.last.value()) +
         " of group " + std::to_string(group.value()) +
         (all.size() > 1 ? " (and entries of other groups)" : "") +
         ", after 'sluice recover' or --accept-data-loss. They are in the files *.cut, but new "
         "entries have their indexes. The node can start as it is";
}

std::expected<group::TakenBack, std::string> take_back_stream(
    io::Io& io, ShardOptions options, bool is_only_voter,
    const std::function<bool(const group::TakenBack&)>& on_plan) {
  take_stored_batches(options, /*largest_bytes=*/0);
  const Config& config = options.config;
  return group::take_back(
      io, directory_of(options), segment_options(options),
      {.producers_max = producers_max(options),
       .stopped = config.start_stopped,
       .is_only_voter = is_only_voter},
      config.salvage ? segments::Holes::kAreSkipped : segments::Holes::kEndTheLog, on_plan);
}

}  // namespace

/// The groups follow the catalogue one by one, so a removed node can still vote in some.
std::expected<std::string, std::string> other_voters(io::Io& io, ShardOptions options,
                                                     const catalogue::Catalogue& members) {
  const NodeId self = options.identity.node;
  for (const NodeId voter : members.with(catalogue::State::kVoter)) {
    if (voter != self) return "node " + std::to_string(voter.value()) + " is a voter";
  }
  if (members.members.size() == 1 && members.founders == std::vector{self}) return "";
  for (std::uint32_t shard = 0; shard < options.identity.shards; ++shard) {
    options.shard = ShardId(shard);
    group::VoterSources sources{
        self,
        members,
        {},
        {.producers_max = producers_max(options), .stopped = options.config.start_stopped}};
    for (std::uint32_t id = shard; id < options.config.groups; id += options.identity.shards) {
      sources.groups.emplace_back(id);
    }
    const auto other =
        group::find_other_voter(io, directory_of(options), segment_options(options), sources);
    if (!other) return std::unexpected(other.error());
    if (!*other) continue;
    return "node " + std::to_string((*other)->node.value()) + " still votes in group " +
           std::to_string((*other)->group.value());
  }
  return "";
}

/// Placing a group leaves no sign in the catalogue. But a node without a line in `copies` has a log
/// of each group, and these are everywhere again afterwards. A removed node that is still listed
/// may not have given its groups away yet.
std::string placement_problem(io::Io& io, ShardOptions options,
                              const catalogue::Catalogue& members) {
  bool has_placed = members.uses_placement();
  for (std::uint32_t shard = 0; shard < options.identity.shards; ++shard) {
    options.shard = ShardId(shard);
    const auto copies = group::read_copies(io, directory_of(options));
    if (!copies) return copies.error();
    has_placed |= !copies->lines.empty();
  }
  // `salvage` itself refuses a node whose groups have other voters.
  const auto may_hold_groups = [&](const catalogue::Member& member) {
    return member.node != options.identity.node &&
           (member.state != catalogue::State::kRemoved || !options.config.salvage);
  };
  if (!has_placed || std::ranges::none_of(members.members, may_hold_groups)) return {};
  return "the cluster has placed groups, so other nodes can have logs that this one lacks. Start "
         "all nodes that can start, and name the others in 'sluice recover --lost'";
}

/// The first pass only plans: a node whose logs have begun to change can neither start nor rejoin.
std::string take_back_streams(io::Io& io, ShardOptions options, bool is_only_voter,
                              std::optional<std::uint64_t> free_bytes, const Filesystems* disks) {
  const auto device_of = [disks](ShardId shard) { return disks ? disks->device_of(shard) : 0; };
  std::vector<ShardId> cut;
  std::vector<std::uint64_t> needs(options.identity.shards);  // in bytes, by device
  std::vector<group::TakenBack::LeftOut> left_out;
  for (std::uint32_t shard = 0; shard < options.identity.shards; ++shard) {
    options.shard = ShardId(shard);
    auto why =
        storage::wait_for_last_writes(io, directory_of(options), options.config.start_stopped);
    if (!why.empty()) return why;
    const auto plan =
        take_back_stream(io, options, is_only_voter, [](const auto&) { return false; });
    if (!plan) return plan.error();
    if (!plan->damage.empty()) cut.push_back(options.shard);
    needs[device_of(options.shard)] += plan->needed_bytes;
    left_out.insert(left_out.end(), plan->left_out.begin(), plan->left_out.end());
  }
  if (cut.empty() && !left_out.empty()) return left_out_text(left_out);
  for (const ShardId shard : cut) {
    if (disks != nullptr) {
      const Space space = disks->space_of(shard);
      free_bytes = space.size_bytes != 0 ? std::optional(space.free_bytes) : std::nullopt;
    }
    const std::uint64_t needed_bytes = needs[device_of(shard)];
    if (!free_bytes || *free_bytes >= needed_bytes) continue;
    options.shard = shard;
    return "the copy of the entries in the files *.cut needs " +
           std::to_string(needed_bytes / 1'000'000 + 1) + " MB of space, and the disk " +
           (disks != nullptr ? "of " + directory_of(options) + " has " : "has ") +
           std::to_string(*free_bytes / 1'000'000) +
           " MB. Free some space, or move the data directory to a larger disk. Do not move these "
           "files away: their entries would be lost";
  }
  for (const ShardId shard : cut) {
    options.shard = shard;
    const auto report = take_back_stream(io, options, is_only_voter, [&](const auto& plan) {
      tell_of_losses(options, plan);
      return true;
    });
    if (!report) return report.error();
    tell_of_taken(options, *report);
  }
  return {};
}

}  // namespace sluice::shard
