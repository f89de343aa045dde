#include "tools/backup/taker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>

#include "engine/group/remembered.h"
#include "engine/notice.h"
#include "tools/backup/deleted_logs.h"
#include "tools/backup/offsets_batch.h"
#include "tools/cli/moment.h"
#include "wire/control.h"

namespace sluice::tools::backup {
namespace {

constexpr std::uint64_t kNoCut = ~std::uint64_t{0};
constexpr int kTriesMax = 3;
constexpr std::ptrdiff_t kFormerNamesMax = 1024;

[[noreturn]] void refuse_other_history(GroupId group, const Point& end) {
  throw OtherHistory(
      fmt::format("group {} does not continue the backup at index {}: this is another cluster, or "
                  "it has lost entries. Begin a new directory",
                  group.value(), end.prev_index.value()));
}

void print_gap(const Gap& gap) {
  if (!gap.of_offsets) fmt::print(stderr, "group {}: {}\n", gap.group.value(), gap.text());
}

}  // namespace

std::uint64_t Taker::run(const std::vector<GroupId>& only, const std::set<GroupId>& except,
                         const std::function<void(std::uint64_t time_ns)>& before_end) {
  const std::uint64_t began_ns = source_.wall_ns();
  except_ = except;
  survey_ = survey(source_);
  if (!except.empty() && except.rbegin()->value() >= survey_.numbers)
    throw Failure(fmt::format("--except: the cluster has no group {}", except.rbegin()->value()));
  match_cluster(only);
  if (is_archive()) match_ticket();
  first_unseen_ = manifest_.whole_parts > 0 ? manifest_.numbers : survey_.numbers;
  if (is_archive() && manifest_.whole_parts == 0) first_unseen_ = 0;  // deleted logs wait for it
  // This run answers for the gaps of an interrupted one.
  if (manifest_.whole_parts == manifest_.parts.size()) manifest_.gaps.clear();
  for (const Gap& gap : manifest_.gaps) {
    if (!is_archive()) print_gap(gap);
    if (!gap.of_offsets) (gap.is_deleted ? dropped_ : after_gap_).insert(gap.group);
  }
  auto cut_ns = take_cut(began_ns, /*is_last_try=*/false);
  for (int tries = 2; !cut_ns; ++tries) {
    is_first_try_ = false;
    const std::uint64_t again_ns = source_.wall_ns();
    survey_ = survey(source_);
    match_founding();
    cut_ns = take_cut(again_ns, tries == kTriesMax);
  }
  holds_.release();
  note_settings();
  note_names();
  before_end(*cut_ns);
  note_torn();
  end_run(*cut_ns);
  return entries_;
}

std::optional<std::uint64_t> Taker::take_cut(std::uint64_t began_ns, bool is_last_try) {
  torn_.clear();
  first_at_cut_.clear();
  numbers_at_first_ = survey_.numbers;
  has_met_deletion_ = false;
  take_groups(kNoCut);
  // This follows the comparison of the logs, so that a refused cluster leaves no identity behind.
  if (manifest_.founding == 0) manifest_.founding = survey_.founding;
  if ((!torn_.empty() || has_met_deletion_) && !is_last_try) return std::nullopt;
  std::uint64_t cut_ns = std::max({began_ns, latest_ns_, deleted_ns_});
  for (const auto& [group, log] : manifest_.logs) {
    if (log.time_ns <= began_ns + kClockSkewNsMax) cut_ns = std::max(cut_ns, log.time_ns);
  }
  const std::uint64_t now_ns = source_.wall_ns();
  const auto take_up_to = [this](std::uint64_t time_ns) {
    survey_ = survey(source_);
    match_founding();
    take_groups(time_ns);
  };
  const std::uint64_t latest_before_ns = latest_ns_;
  take_up_to(cut_ns);
  // If this machine's clock is ahead, the nodes had not reached the cut when they told their ends.
  if (latest_ns_ > latest_before_ns) take_up_to(latest_ns_);
  bar_.clear();
  std::erase_if(torn_, [this](GroupId group) { return missed_.contains(group); });
  if ((!torn_.empty() || has_met_deletion_) && !is_last_try) return std::nullopt;
  is_cut_reached_ = cut_ns <= now_ns + kClockSkewNsMax;
  if (is_cut_reached_) return cut_ns;
  fmt::print(stderr, "an entry has the time {}, which is in the future: check the clocks\n",
             moment_text(cut_ns));
  return now_ns;  // the backup cannot have the entries up to that time
}

void Taker::note_settings() {
  const std::map<GroupId, bool> demands = fsync_demands(source_, survey_);
  std::set<GroupId> always(manifest_.always.begin(), manifest_.always.end());
  for (const auto& [group, is_demanded] : demands) {
    if (is_demanded && manifest_.logs.contains(group)) always.insert(group);
    if (!is_demanded) always.erase(group);
  }
  manifest_.always.assign(always.begin(), always.end());
  manifest_.age_pauses = survey_.age_pauses;
  manifest_.settings = survey_.settings;
  std::erase_if(manifest_.settings, [](const auto& each) { return is_internal(each.first); });
}

void Taker::note_names() {
  GroupNames names = survey_.names;
  std::erase_if(names, [this](const auto& named) {
    return !manifest_.only.empty() && !std::ranges::binary_search(manifest_.only, named.first);
  });
  // A restore to an earlier time brings deleted groups back. The newest ones stay in the list.
  // Release 0.5.0 reads a backup without GroupConfig records, and limits all names together.
  std::size_t size_bytes = manifest_.is_format_6 ? 0 : encode_names(names).size();
  std::set<std::string_view> taken;
  for (const auto& [group, name] : names) taken.insert(name);
  std::vector<FormerName>& former = manifest_.former_names;
  // A log can come and go between two runs.
  for (const auto& [group, name] : names_in_logs_) {
    if (!name.empty()) manifest_.names[group] = name;
  }
  for (const auto& [group, name] : std::views::reverse(manifest_.names)) {
    // A node without a copy still lists a deleted log that waits for the archive.
    const bool is_dropped =
        is_archive() && !manifest_.logs.contains(group) && !missed_.contains(group);
    if ((std::ranges::binary_search(survey_.groups, group) && !is_dropped) || names.contains(group))
      continue;
    if (!taken.insert(name).second) {
      former.push_back({group, name, manifest_.time_ns});
      continue;
    }
    size_bytes += encode_names({{group, name}}).size();
    if (size_bytes <= kGroupNamesBytesMax) names.emplace(group, name);
  }
  if (std::ssize(former) > kFormerNamesMax)
    former.erase(former.begin(), former.end() - kFormerNamesMax);
  manifest_.names = std::move(names);
}

void Taker::note_torn() {
  manifest_.torn.assign(torn_.begin(), torn_.end());
  manifest_.is_checked = is_cut_reached_ || !torn_.empty();
}

void Taker::end_run(std::uint64_t cut_ns) {
  manifest_.time_ns = cut_ns;
  manifest_.numbers = survey_.numbers;
  manifest_.offsets_group = survey_.offsets_group;
  manifest_.scratch.assign(scratch_.begin(), scratch_.end());
  manifest_.missed.assign(missed_.begin(), missed_.end());
  std::vector<std::uint32_t> missed;
  missed.reserve(missed_.size());
  for (const GroupId group : missed_) missed.push_back(group.value());
  store_.add(
      {.kind = Record::Kind::kEnd, .number = cut_ns, .bytes = std::as_bytes(std::span(missed))});
}

void Taker::match_cluster(const std::vector<GroupId>& only) {
  if (only.empty() && manifest_.only.empty()) require_all_groups(source_, survey_);
  const std::uint64_t origin = survey_.node.access.origin;
  if (manifest_.origin == 0) manifest_.origin = origin;
  if (manifest_.cluster.empty()) {
    for (const GroupId group : only) (void)log_at(group).end();
    manifest_.cluster = survey_.name;
    manifest_.only = only;
    manifest_.founding = survey_.founding;
    store_.write_manifest();
  }
  if (manifest_.cluster != survey_.name || (origin != 0 && origin != manifest_.origin) ||
      manifest_.numbers > survey_.numbers)
    throw Failure(fmt::format("the backup is of another cluster, named {}: begin a new directory",
                              manifest_.cluster));
  match_founding();
  if (!only.empty() && only != manifest_.only)
    throw UsageError(
        fmt::format("--only: this backup has {}; begin a new directory for others",
                    manifest_.only.empty() ? "all groups" : "groups " + ranges_of(manifest_.only)));
}

void Taker::match_founding() const {
  if (manifest_.founding == 0 || survey_.founding == 0 || manifest_.founding == survey_.founding)
    return;
  throw Failure(
      fmt::format("this cluster does not continue the backup: that is of another cluster with the "
                  "name {}. Begin a new directory",
                  manifest_.cluster));
}

/// It comes before the first record of a run. Later the logs would join those of that run.
void Taker::look_for_link(const Ends& ends) {
  if (has_identities() || manifest_.whole_parts == 0 || manifest_.logs.empty()) return;
  for (const auto& [group, end] : ends) {
    if (is_linked(group, end)) return;
  }
  fmt::print(stderr,
             "cannot tell if this is the cluster of the earlier runs: {} no identity, and no log "
             "joins them. If the cluster was founded again, begin a new directory\n",
             manifest_.founding == 0 ? "they recorded" : "its nodes know");
}

/// Returns true if a checksum shows that the log continues the backup.
bool Taker::is_linked(GroupId group, Index end) try {
  const auto known = manifest_.logs.find(group);
  if (known == manifest_.logs.end() || known->second.end == Point{}) return false;
  const Point& own = known->second.end;
  if (end < own.prev_index) refuse_other_history(group, own);
  if (end == own.prev_index) return compare_ends(group, log_at(group).read(end, 1));
  const Piece next = log_at(group).read(own.prev_index.next(), 1);
  if (!next.is_trimmed() && !follows(next.front(), own)) refuse_other_history(group, own);
  return !next.is_trimmed();
} catch (const NoSuchGroup&) {
  return false;
} catch (const Unavailable&) {
  bare_survey(source_);  // throws if the whole cluster is gone
  return false;
}

Taker::Ends Taker::find_ends(std::span<const GroupId> groups) {
  Ends found;
  while (!groups.empty()) {
    const auto portion = groups.first(std::min(kReadsMax, groups.size()));
    groups = groups.subspan(portion.size());
    holds_.keep();
    const std::size_t failed_before = failed_.size();
    auto ends = try_bare_ends_of(source_, portion);
    std::vector<GroupId> doubtful;
    for (const auto& [group, end] : ends) {
      if (end.code == Errc::kUnknownGroup ||
          (end.code == Errc::kOk && may_be_scratch(survey_, group)))
        doubtful.push_back(group);
    }
    for (const GroupId group : doubtful) ends.erase(group);
    ends.merge(try_ends_of(source_, doubtful));
    for (const auto& [group, end] : ends) {
      if (end.code != Errc::kOk) {
        failed_[group] = source_.explain(end.code, group);
      } else if (is_scratch(survey_, group, end)) {
        scratch_.insert(group);
      } else {
        scratch_.erase(group);
        found[group] = end.commit_index;
      }
    }
    // If the whole cluster is gone, this throws, and saves a time-out for each portion.
    if (failed_.size() > failed_before) bare_survey(source_);
  }
  return found;
}

Taker::Ends Taker::sort_out_quiet(std::vector<GroupId>& groups) {
  unchanged_.clear();
  Ends changed;
  // Without the identities, only the checksums show that this is the cluster of the earlier runs.
  if (groups.size() <= kFewGroupsMax || !has_identities()) return changed;
  const QuietLogs quiet(source_, survey_);
  std::erase_if(groups, [&](GroupId group) {
    const QuietEnd* const end = quiet.find(group);
    if (end == nullptr || scratch_.contains(group) || may_be_scratch(survey_, group)) return false;
    if (has_whole_log(*end)) {
      unchanged_.push_back(group);
    } else {
      changed.emplace_hint(changed.end(), group, end->last);
    }
    return true;
  });
  return changed;
}

/// A state machine can have a newer snapshot without new entries.
bool Taker::has_whole_log(const QuietEnd& end) const {
  const auto known = manifest_.logs.find(end.group);
  return known != manifest_.logs.end() && !known->second.start_has_state &&
         known->second.end.prev_index == end.last && known->second.end.prev_term == end.term;
}

void Taker::take_groups(std::uint64_t cut_ns) {
  std::vector<GroupId> groups = manifest_.only.empty() ? survey_.groups : manifest_.only;
  for (const GroupId group : groups) {
    if (except_.contains(group)) missed_.insert(group);
  }
  std::erase_if(groups, [this](GroupId group) { return missed_.contains(group); });
  Ends ends = sort_out_quiet(groups);
  ends.merge(find_ends(groups));
  if (cut_ns == kNoCut && is_first_try_) look_for_link(ends);
  hold_groups(ends, cut_ns == kNoCut);
  drop_or_defer(find_deleted(ends), cut_ns);
  indexes_wanted_ = indexes_done_;
  for (const auto& [group, end] : ends) indexes_wanted_ += end - std::min(end, own_end(group));
  if (cut_ns == kNoCut) find_stateless(ends);
  std::set<GroupId> gone = take_logs(ends, cut_ns);
  for (const auto& [group, why] : failed_) missed_.insert(group);
  drop_or_defer(std::move(gone), cut_ns);
}

void Taker::drop_or_defer(std::set<GroupId> gone, std::uint64_t cut_ns) {
  // The deletion may be later than the cut, so such a log stays as far as the run has read it.
  const auto is_saved = [this](GroupId group) {
    const auto log = manifest_.logs.find(group);
    return log != manifest_.logs.end() && !log->second.lacks_snapshot() &&
           !scratch_.contains(group);
  };
  if (cut_ns != kNoCut) has_met_deletion_ |= std::erase_if(gone, is_saved) > 0;
  drop_groups(gone);
}

std::set<GroupId> Taker::find_deleted(const Ends& ends) const {
  std::set<GroupId> gone(manifest_.missed.begin(), manifest_.missed.end());
  gone.insert(manifest_.scratch.begin(), manifest_.scratch.end());
  for (std::uint32_t id = first_unseen_; manifest_.only.empty() && id < survey_.numbers; ++id)
    gone.emplace(id);
  std::erase_if(gone, [this](GroupId group) { return dropped_.contains(group); });
  const auto exists = [&](GroupId group) {
    return std::ranges::binary_search(unchanged_, group) || ends.contains(group) ||
           missed_.contains(group) || failed_.contains(group);
  };
  std::erase_if(gone, exists);
  for (const auto& [group, log] : manifest_.logs) {
    if (!exists(group)) gone.insert(group);
  }
  return gone;
}

void Taker::drop_groups(const std::set<GroupId>& groups) {
  std::set<GroupId> asked = groups;
  std::erase_if(asked, [this](GroupId group) {
    const bool is_offsets = group == survey_.offsets_group || group == manifest_.offsets_group;
    return (is_offsets && group != GroupId(0)) || scratch_.contains(group);
  });
  std::map<GroupId, Index> lasts = last_entries_of(source_, survey_, asked);
  // Only the nodes know if a scratch group was taken over. Those of 0.5.0 do not tell.
  std::erase_if(asked, [&](GroupId group) {
    if (manifest_.logs.contains(group) || (lasts.contains(group) && lasts.at(group) != Index{}))
      return false;
    return began_as_scratch(survey_, group) || std::ranges::binary_search(manifest_.scratch, group);
  });
  if (is_archive()) take_last_entries(asked, lasts);
  for (const GroupId group : groups) {
    if (missed_.contains(group) && is_archive()) continue;
    std::optional<Index> last;
    if (!asked.contains(group)) last = Index{};
    if (lasts.contains(group)) last = lasts.at(group);
    const auto log = manifest_.logs.extract(group);
    if (!log && is_archive() && manifest_.whole_parts == 0) last = Index{};  // it went before
    const Record record = deletion_of(group, source_.wall_ns(), last);
    const std::optional<Gap> gap = gap_of(record, log ? log.mapped().end.prev_index : Index{});
    dropped_.insert(group);
    torn_.erase(group);
    if (asked.contains(group)) {
      has_met_deletion_ |= first_at_cut_.contains(group) || group.value() >= numbers_at_first_;
      deleted_ns_ = record.number;
    }
    if (gap && !except_.contains(group)) add_gap(*gap);
    if (log || gap || std::ranges::binary_search(manifest_.missed, group)) store_.add(record);
  }
}

void Taker::add_gap(const Gap& gap) {
  bar_.clear();
  manifest_.gaps.push_back(gap);
  if (!is_archive()) print_gap(gap);
}

void Taker::hold_groups(Ends& ends, bool is_before_cut) {
  if (is_archive()) {
    for (const auto& [group, end] : ends) first_at_cut_[group] = kWholeLog;
    return;
  }
  std::map<GroupId, Index> needed;
  for (const auto& [group, end] : ends) {
    if (first_at_cut_.try_emplace(group, Index(1)).second) needed[group] = own_end(group).next();
  }
  for (const auto& [group, extent] : holds_.begin(needed)) {
    if (!is_before_cut) continue;  // a new group, whose trims may all be later
    first_at_cut_.at(group) = extent.first_index;
    Index& end = ends.at(group);
    end = std::max(end, extent.commit_index);
  }
}

Index Taker::own_end(GroupId group) const {
  const auto known = manifest_.logs.find(group);
  return known == manifest_.logs.end() ? Index{} : known->second.end.prev_index;
}

ReadQueue::Request Taker::request_for(GroupId group, Index from, std::uint32_t count_max) const {
  const client::GroupState* const row = survey_.row_of(group);
  // A node that lacks entries, or only holds them, tells too small a size.
  const bool is_known = row != nullptr && row->first_index <= from && from <= row->last_index;
  return {group, from, count_max, is_known ? row->size_bytes : client::kCopiesBytesMax};
}

std::set<GroupId> Taker::take_logs(const Ends& ends, std::uint64_t cut_ns) {
  ReadQueue reads(source_, holds_);
  std::set<GroupId> gone, begun;
  const auto plan = [&](GroupId group, Index end) {
    const Index own = own_end(group);
    if (own < end) return reads.add(request_for(group, own.next()));
    if (cut_ns != kNoCut || own == Index{}) return begin_log(group, end, cut_ns);
    // New batches name the one before them. A log without new batches must end as the backup does.
    if (end < own) refuse_other_history(group, manifest_.logs.at(group).end);
    if (is_archive() && ends_as_archived(group)) return begin_log(group, end, cut_ns);
    reads.add(request_for(group, end, 1));
  };
  for (const auto& end : ends) {
    if (!try_group(end.first, [&] { plan(end.first, end.second); })) gone.insert(end.first);
  }
  const auto take = [&](const ReadQueue::Request& read) {
    const GroupId group = read.group;
    const Index end = ends.at(group);
    const Piece piece = reads.take();
    const bool is_comparison = read.count_max != 0;
    if (is_comparison) compare_ends(group, piece);
    if (begun.insert(group).second) begin_log(group, end, cut_ns);
    if (!is_comparison && !take_piece(group, piece, end, cut_ns)) return;
    // The log must reach its snapshot, whatever the end and the cut are.
    if (const Index next = own_end(group).next(); next <= end || next < snapshot_end(group))
      reads.add_sequel(request_for(group, next));
  };
  while (!reads.empty()) {
    const ReadQueue::Request read = reads.next();
    bar_.show("entries", indexes_done_, indexes_wanted_);
    if (!try_group(read.group, [&] { take(read); })) gone.insert(read.group);
  }
  return gone;
}

bool Taker::try_group(GroupId group, const std::function<void()>& step) {
  try {
    step();
  } catch (const NoSuchGroup&) {
    return false;
  } catch (const Stopped&) {
    throw;
  } catch (const StoreFailure&) {
    throw;
  } catch (const OtherHistory& why) {
    // Without the identities, all other groups may be those of another cluster too.
    if (!has_identities() || (is_archive() && group == GroupId(0))) throw;
    failed_[group] = why.what();
    if (!is_archive()) return true;
    failed_[group] = fmt::format("group {} has lost entries, and is archived anew", group.value());
    return try_group(group, [&] { take_anew(group); });
  } catch (const Failure& why) {
    failed_[group] = why.what();
    bare_survey(source_);  // throws if the whole cluster is gone
  }
  return true;
}

bool Taker::compare_ends(GroupId group, const Piece& last) const {
  const Point& own = manifest_.logs.at(group).end;
  if (!last.is_trimmed() && end_of(last.front()) != own) refuse_other_history(group, own);
  return !last.is_trimmed();
}

void Taker::begin_log(GroupId group, Index end, std::uint64_t cut_ns) {
  const auto [at, is_new] = manifest_.logs.try_emplace(group, Manifest::Log{.first = Index(1)});
  if (is_new && is_archive()) at->second.sums.stretch = manifest_.last_file + 1;
  if (is_new) store_.add({.kind = Record::Kind::kStart, .group = group});
  const Manifest::Log& log = at->second;
  if (cut_ns != kNoCut) return;
  if (log.start_has_state || (log.end.prev_index < end && !stateless_.contains(group)))
    take_snapshot(group);
}

bool Taker::take_piece(GroupId group, const Piece& piece, Index end, std::uint64_t cut_ns) {
  if (!piece.is_trimmed()) return take_batches(group, piece.batches, end, cut_ns);
  begin_anew(group, *piece.start);
  if (manifest_.logs.at(group).lacks_snapshot()) take_snapshot(group);
  return true;
}

bool Taker::take_batches(GroupId group, std::span<const std::byte> batches, Index end,
                         std::uint64_t cut_ns) {
  Manifest::Log& log = manifest_.logs.at(group);
  const Sums before = log.sums;
  const std::uint64_t now_ns = source_.wall_ns();
  std::size_t size = 0;
  for (const BatchView batch : batches_in(batches)) {
    if (!follows(batch, log.end)) refuse_other_history(group, log.end);
    const bool in_snapshot = batch.first_index() < snapshot_end(group);
    if (!in_snapshot && (batch.first_index() > end || time_of(batch) > cut_ns)) break;
    size += batch.size_bytes();
    indexes_done_ += batch.entry_count();
    log.end = end_of(batch);
    if (is_archive()) log.sums.add(batch, now_ns + kClockSkewNsMax);
    log.time_ns = std::max(log.time_ns, time_of(batch));
    latest_ns_ = std::max(latest_ns_, time_of(batch));
    if (const auto change = is_archive() ? config_change_of(batch) : std::nullopt;
        change && change->naming)
      names_in_logs_[group] = change->naming->name;
    if (batch.kind() != BatchKind::kData) continue;
    entries_ += batch.entry_count();
    classify_gaps(batch);
  }
  if (size > 0)
    store_.add({.kind = Record::Kind::kBatches,
                .group = group,
                .bytes = batches.first(size),
                .before = before});
  return size == batches.size();
}

void Taker::classify_gaps(BatchView data) {
  if (after_gap_.erase(data.group()) == 0) return;
  for (Gap& gap : manifest_.gaps) {
    if (gap.group == data.group()) gap.of_offsets = has_offsets(data);
  }
}

void Taker::begin_anew(GroupId group, const client::LogStart& start) {
  bar_.clear();
  Manifest::Log& log = manifest_.logs.at(group);
  if (start.prev_term < log.end.prev_term) refuse_other_history(group, log.end);
  group::ProducerTable producers(1);
  const auto remembered = group::decode_remembered(start.remembered, producers);
  if (!remembered) throw Failure("the cluster is newer than this program: use that of its nodes");
  const Index data_end = remembered->data_end ? remembered->data_end->last_index : start.prev_index;
  const Index compacted_from = remembered->members.compacted_from;
  const bool is_in_base = compacted_from != Index{} && compacted_from <= log.end.prev_index.next();
  if (!is_archive() && start.prev_index >= first_at_cut_.at(group)) torn_.insert(group);
  // The run takes a snapshot or a base that stands for such entries, or the group fails.
  const bool is_covered = is_in_base || remembered->members.has_state;
  if (data_end > log.end.prev_index && !is_covered &&
      (log.end != Point{} || manifest_.whole_parts > 0)) {
    const bool of_offsets = remembered->members.config.owner.kind == GroupOwner::Kind::kOffsets;
    add_gap({group, log.end.prev_index.next(), start.prev_index, of_offsets});
    if (!of_offsets) after_gap_.insert(group);
  }
  indexes_wanted_ -= std::min(indexes_wanted_, start.prev_index - log.end.prev_index);
  write_start(group, start, remembered->members.needs_snapshot());
}

void Taker::write_start(GroupId group, const client::LogStart& start, bool has_state,
                        bool is_anew) {
  Manifest::Log& log = manifest_.logs.at(group);
  log.start_has_state = has_state;
  log.first = start.prev_index.next();
  log.end = {start.prev_index, start.prev_term, start.prev_checksum};
  store_.add({.kind = Record::Kind::kStart,
              .group = group,
              .point = log.end,
              .size_bytes = is_anew ? 1u : 0u,
              .bytes = start.remembered});
}

}  // namespace sluice::tools::backup
