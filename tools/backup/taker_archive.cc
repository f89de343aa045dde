// Taker: what only the run of an archive does.
#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/group/remembered.h"
#include "tools/backup/taker.h"

namespace sluice::tools::backup {

void Taker::claim(bool adopts) {
  survey_ = bare_survey(source_);
  if (adopts) manifest_.numbers = std::min(manifest_.numbers, survey_.numbers);
  match_cluster({});
  try {
    match_ticket();
  } catch (const OtherHistory&) {
    if (!adopts) throw;
    take_anew(GroupId(0));
  }
  store_.close_part();
}

/// The leader of group 0 appends a no-op now and then, also while nobody else appends. So a clone
/// from older volumes lacks one that the archive has.
void Taker::match_ticket() try {
  (void)is_linked(GroupId(0), log_at(GroupId(0)).end().commit_index);
} catch (const OtherHistory&) {
  throw OtherHistory(fmt::format(
      "this cluster does not continue {}: it is a clone, or has lost entries. If no other cluster "
      "writes there, run 'sluice archive adopt'",
      store_.store().location()));
}

void Taker::take_anew(GroupId group) {
  const client::LogStart start = log_at(group).read(Index(1), 1).start.value_or(client::LogStart{});
  group::ProducerTable producers(1);
  const auto remembered = group::decode_remembered(start.remembered, producers);
  if (!remembered) throw Failure("a node runs a newer version than this one");
  Manifest::Log& log = manifest_.logs.at(group);
  log = {.sums = {.stretch = std::max(log.sums.stretch, manifest_.last_file) + 1}};
  needed_.erase(group);
  write_start(group, start, remembered->members.needs_snapshot(), /*is_anew=*/true);
}

void Taker::take_last_entries(const std::set<GroupId>& groups, std::map<GroupId, Index>& lasts) {
  std::vector<GroupId> unknown;
  for (const GroupId group : groups) {
    if (!lasts.contains(group)) unknown.push_back(group);
  }
  // The nodes that keep a log may have been late with their statuses.
  const auto ask = [&](std::size_t i) {
    return holds_.read(
        {.group = unknown[i], .from = kBeyondAllLogs, .level = client::ReadLevel::kLinearizable});
  };
  const auto answers = source_.run(admin::when_each(unknown.size(), kReadsMax, ask));
  for (std::size_t i = 0; i < unknown.size(); ++i) {
    if (answers[i].code == Errc::kOk) {
      lasts[unknown[i]] = answers[i].commit_index;
    } else if (answers[i].code != Errc::kUnknownGroup) {
      failed_[unknown[i]] = source_.explain(answers[i].code, unknown[i]);
    }
  }
  Ends ends;
  for (const auto& [group, last] : lasts) {
    if (groups.contains(group) && last > own_end(group)) ends[group] = last;
  }
  // With a cut, it asks for no snapshots.
  constexpr std::uint64_t kLatestCut = ~std::uint64_t{0} - 1;
  (void)take_logs(ends, kLatestCut);
  for (const auto& [group, why] : failed_) missed_.insert(group);
}

/// It spares a read in each run, for which a log that is all evicted would have to ask the store.
bool Taker::ends_as_archived(GroupId group) const {
  const client::GroupState* const row = survey_.row_of(group);
  const Point& own = manifest_.logs.at(group).end;
  return row != nullptr && row->last_index == own.prev_index && row->last_term == own.prev_term;
}

}  // namespace sluice::tools::backup
