#include "engine/session/follower.h"

#include <algorithm>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/admin/standbys.h"
#include "wire/group_names.h"

namespace sluice::session {
namespace {

using EventKind = client::LogEvent::Kind;

constexpr std::size_t kFeedReadsMax = 64, kFeedLookupsMax = 16;
constexpr std::size_t kDeletedLogsMax = 65'536;
/// Replicas that only lag agree within this time.
constexpr std::uint64_t kDoubtMs = 1000;
constexpr std::uint64_t kEventBytes = 512;  // beside its entries

/// Returns the log that has the name now. It had `last` before, or 0.
/// Errors  kUnknownGroup: it certainly has none; kForbidden: the user may not read it, or cannot
///         find out.
Task<Outcome<GroupId>> find_readable(Cluster& cluster, std::string name, GroupId last) {
  const client::MembersOptions question{.name = name};
  const client::MembersOutcome members = co_await cluster.members(question);
  if (members.code != Errc::kOk) co_return cluster.failure(members);
  const std::optional<GroupId> named = group_named(members.names, name);
  const auto none = refusal(Errc::kUnknownGroup, "no log has the name " + name);
  if (!named && members.message.empty()) co_return none;
  if (named && last != GroupId(0) && *named != last) co_return *named;
  const client::ReadOptions beyond_end{.group = named.value_or(last),
                                       .from = Index(std::uint64_t{1} << 62),
                                       .count_max = 1,
                                       .level = client::ReadLevel::kCommitted};
  Errc code = Errc::kForbidden;
  if (beyond_end.group != GroupId(0)) {
    const admin::Read read = co_await cluster.read(beyond_end, kDoubtMs);
    code = read.code;
  }
  if (code == Errc::kForbidden) co_return refusal(code, "the user may not read the log " + name);
  if (named) co_return *named;
  // The directory would have shown a log that the user may read.
  bool has_left = code == Errc::kOk;
  if (code == Errc::kUnknownGroup) has_left = co_await admin::is_missing(cluster, last);
  co_return has_left ? none : cluster.failure(last, Errc::kUnreachable);
}

}  // namespace

Follower::Follower(Cluster& cluster, ReplayEnds& ends, std::string prefix,
                   client::FollowOptions options)
    : cluster_(cluster), ends_(ends), prefix_(std::move(prefix)), options_(std::move(options)) {}

Follower::~Follower() {
  if (waiting_next_) waiting_next_(refusal(Errc::kShuttingDown, "the feed is closed"));
}

Task<Outcome<void>> Follower::open() {
  if (!is_name_prefix(prefix_))
    co_return refusal(Errc::kInvalidRequest,
                      "a prefix is empty, or is the beginning of a name up to a '/'");
  if (options_.keep_bytes == 0 || options_.read_ahead_bytes == 0)
    co_return refusal(Errc::kInvalidRequest, "keep_bytes and read_ahead_bytes begin at 1");
  for (const auto& [name, checkpoint] : options_.checkpoints) {
    if (!is_group_name(name) || !name.starts_with(prefix_))
      co_return refusal(Errc::kInvalidRequest,
                        "each checkpoint needs the name of a log under the prefix");
    names_[name].start = checkpoint;
    suspects_.insert(name);
  }
  options_.checkpoints.clear();
  Watch::Options how{.prefix = prefix_, .standby = options_.name};
  if (!options_.name.empty()) {
    const Standby standby{prefix_, options_.name, options_.keep_bytes};
    const Outcome<std::uint64_t> revision = co_await admin::set_standby(cluster_, standby);
    if (!revision) co_return std::unexpected(revision.error());
    how.revision_min = *revision;
  }
  Watch::Listener& listener = *this;
  watch_.emplace(cluster_, how, listener);
  // Each leader should know the standby before the caller goes on, but a node may hang.
  const std::uint64_t hurry_ms = cluster_.now_ms() + (options_.name.empty() ? 0 : kDoubtMs);
  admin::Retry retry(cluster_, cluster_.timeout_ms(), /*pause_ms=*/2);
  for (bool has_time = true;;) {
    const Watch::Standing standing = watch_->standing();
    const bool hurries = !has_time || cluster_.now_ms() >= hurry_ms;
    if (standing.has_majority && (!standing.is_starting || hurries)) co_return Outcome<void>();
    const Errc code = standing.problem == Errc::kOk ? Errc::kUnreachable : standing.problem;
    const auto failure = cluster_.failure("the feed", code);
    if (!has_time || !failure.error().is_temporary()) co_return failure;
    has_time = co_await retry.again();
    watch_->step();
  }
}

void Follower::step() {
  if (cluster_.closing()) return;
  reads_.remove_if([](const Chore& read) { return read.done(); });
  answer_next();
  while (!due_.empty() && event_bytes_ < options_.read_ahead_bytes &&
         reads_.size() < kFeedReadsMax) {
    const auto log = logs_.find(due_.front());
    due_.pop_front();
    if (log == logs_.end()) continue;
    log->second.is_due = false;
    advance(log->first, log->second);
  }
  answer_next();
  if (!later_.empty() && resumer_.done()) resumer_ = resume_later();
  if (!suspects_.empty() && checker_.done()) checker_ = check_names();
  watch_->step();
}

// --- rows ----------------------------------------------------------------------------------------

void Follower::on_rows(const Watch::Place& place, std::span<const LogRow> rows) {
  slow_nodes_ &= ~place.node;
  for (const LogRow& row : rows) take_row(place.node, row);
}

void Follower::take_row(Watch::Nodes node, const LogRow& row) {
  if (deleted_.contains(row.group)) return;
  if (row.is(LogRow::kGone)) {
    if (row.is(LogRow::kDeleted)) {
      deleted_.insert(row.group);
      deleted_order_.push_back(row.group);
      if (deleted_.size() > kDeletedLogsMax) {
        deleted_.erase(deleted_order_.front());
        deleted_order_.pop_front();
      }
    }
    const auto known = logs_.find(row.group);
    if (known == logs_.end()) return;
    Log& log = known->second;
    log.is_deleted |= row.is(LogRow::kDeleted);
    log.replicas.lose(node);
    log.askers &= ~node;
    if (log.name || (!log.is_deleted && log.replicas.showing != 0)) return add_due(row.group, log);
    logs_.erase(known);
    return;
  }
  if (row.name.empty()) return;
  Log& log = logs_[row.group];
  log.replicas.take(node, row);
  // The name of a checkpoint is in doubt until it has its log, and advance() may come late.
  if (!log.name && !log.is_deleted) {
    const auto known = names_.find(log.replicas.row.name);
    if (known != names_.end() && known->second.group == GroupId(0)) (void)bind(row.group, log);
  }
  if (row.wanted != Index{}) {
    const bool is_news = (log.askers & node) == 0 || row.wanted > log.wanted;
    log.askers |= node;
    log.wanted = std::max(log.wanted, row.wanted);
    if (is_news) watch_->confirm(log.askers, row.group, log.confirmed);
  }
  add_due(row.group, log);
}

void Follower::on_lost(const Watch::Place& place) {
  for (auto& [group, log] : logs_) {
    if (!place.has(group)) continue;
    const bool was_free = log.replicas.is_free();
    log.replicas.lose(place.node);
    log.askers &= ~place.node;
    if (!log.replicas.is_certain() || log.replicas.is_free() != was_free) add_due(group, log);
  }
}

// --- events --------------------------------------------------------------------------------------

void Follower::add_due(GroupId group, Log& log) {
  if (!std::exchange(log.is_due, true)) due_.push_back(group);
  // Logs that came and went while the application took nothing.
  if (due_.size() > 2 * logs_.size() + kFeedReadsMax)
    std::erase_if(due_, [this](GroupId each) { return !logs_.contains(each); });
}

void Follower::add_due(GroupId group) {
  if (const auto log = logs_.find(group); log != logs_.end()) add_due(group, log->second);
}

void Follower::advance(GroupId group, Log& log) {
  const Replicas& replicas = log.replicas;
  if (log.name && (log.is_deleted || (*log.name)->first != replicas.row.name)) drop(*log.name);
  if (log.is_deleted || (!log.name && replicas.showing == 0)) {
    logs_.erase(group);
    return;
  }
  if (!log.name && !bind(group, log)) return;
  if (!replicas.is_certain()) suspects_.insert(replicas.row.name);
  if ((*log.name)->second.is_lost || log.read_number != 0) return;
  const bool needs_read = log.reading.needs_read(replicas.row);
  if (!needs_read && !log.reading.done) set_confirmed(group, log, replicas.row.data.index.next());
  if (log.reading.has_reached_tenure(replicas)) tell_owner(log);
  if (needs_read) begin_read(group, log);
}

/// Gives the log its name in the application's eyes. False: not yet.
bool Follower::bind(GroupId group, Log& log) {
  if (!log.replicas.is_certain() && log.replicas.leader == 0) return false;
  const auto [name, is_new] = names_.try_emplace(log.replicas.row.name);
  if (name->second.group != GroupId(0)) {
    std::erase_if(name->second.rivals,
                  [&](GroupId rival) { return rival == group || !logs_.contains(rival); });
    name->second.rivals.push_back(group);
    suspects_.insert(name->first);
    return false;
  }
  name->second.group = group;
  log.name = name;
  log.reading = {.after = name->second.start};
  if (is_new) add_event(EventKind::kCreated, name);
  return true;
}

void Follower::drop(Names::iterator name) {
  add_event(EventKind::kDeleted, name);
  if (const auto found = logs_.find(name->second.group); found != logs_.end()) {
    Log& log = found->second;
    log.name.reset();
    log.read_number = 0;
    log.is_refused = false;
    set_confirmed(found->first, log, Index{});
  }
  for (const GroupId rival : name->second.rivals) add_due(rival);
  suspects_.erase(name->first);
  names_.erase(name);
}

void Follower::tell_owner(Log& log) {
  const LogRow& row = log.replicas.row;
  const std::pair state(row.token, log.replicas.is_free());
  // An acquisition may have failed meanwhile, and nothing else would say when to try again.
  const bool is_free_again = std::exchange(log.replicas.was_held, !state.second) && state.second;
  if (std::exchange(log.reading.told_owner, state) == state && !is_free_again) return;
  client::LogEvent& event =
      add_event(state.second ? EventKind::kFree : EventKind::kOwnerChanged, *log.name);
  event.owner = row.owner;
  event.token = row.is(LogRow::kOwned) ? row.token : 0;
}

void Follower::tell_lost(Names::iterator name, Error error) {
  if (std::exchange(name->second.is_lost, true)) return;
  if (const auto log = logs_.find(name->second.group); log != logs_.end())
    log->second.read_number = 0;
  add_event(EventKind::kLost, name).error = std::move(error);
}

client::LogEvent& Follower::add_event(EventKind kind, Names::const_iterator name) {
  event_bytes_ += kEventBytes;
  return events_.emplace_back(kind, name->first, name->second.group);
}

// --- records -------------------------------------------------------------------------------------

void Follower::begin_read(GroupId group, Log& log) {
  Watch::Nodes nodes = log.replicas.current;
  if ((nodes & ~slow_nodes_) != 0) nodes &= ~slow_nodes_;
  if ((nodes & log.replicas.newest) != 0) nodes = log.replicas.newest;
  if (!std::exchange(log.asks_majority, false) && nodes == 0) return put_off(group, log);
  log.read_number = ++read_count_;
  reads_.push_back(
      read(group, nodes & -nodes, log.replicas.row, log.reading.after, log.read_number));
}

/// Without a node, a majority confirms the read.
Chore Follower::read(GroupId group, Watch::Nodes node, LogRow row, client::Checkpoint after,
                     std::uint64_t number) {
  ReplaySource source;
  if (node != 0) source = {watch_->first_of(node), row.is(LogRow::kCopy)};
  Outcome<Batch> batch = co_await replay_at(cluster_, ends_, group, after, source);
  const auto found = logs_.find(group);
  if (found == logs_.end() || found->second.read_number != number) co_return;
  Log& log = found->second;
  log.read_number = 0;
  add_due(group, log);
  // A node that has restarted since its row may know less.
  const bool is_short = batch && batch->entries.empty() && batch->offset.next <= row.data.index;
  // Only in a copy can a checkpoint's record lie at a later index, which this replica may lack.
  const bool is_trimmed = !batch && batch.error().code == Errc::kTrimmed &&
                          (after.index == Index{} || !row.is(LogRow::kCopy));
  if (node != 0 && !is_trimmed && (!batch || is_short)) {
    // One replica proves no loss.
    log.replicas.current &= ~node;
    if (!batch && batch.error().is_temporary()) slow_nodes_ |= node;
  } else if (batch) {
    if (node == 0) log.replicas.current = log.replicas.showing;
    take_batch(group, log, row, std::move(*batch));
  } else {
    take_failure(group, log, std::move(batch.error()));
  }
}

void Follower::take_batch(GroupId group, Log& log, const LogRow& row, Batch batch) {
  Reading& reading = log.reading;
  log.is_refused = false;
  if (!reading.done) {
    set_confirmed(group, log,
                  batch.entries.empty() ? batch.offset.next : batch.entries.front().index);
  }
  if (batch.entries.empty()) {
    reading.done = row.data;
    return;
  }
  reading.after = batch.entries.back().checkpoint();
  reading.done = {reading.after.term, reading.after.index};
  for (const client::Entry& entry : batch.entries) event_bytes_ += sizeof entry + entry.data.size();
  add_event(EventKind::kRecords, *log.name).batch = std::move(batch);
}

void Follower::take_failure(GroupId group, Log& log, Error error) {
  // Rights by name end with the log, so the directory decides about these two.
  log.is_refused = error.code == Errc::kUnknownGroup || error.code == Errc::kForbidden;
  if (log.is_refused) suspects_.insert((*log.name)->first);
  if (log.is_refused || error.is_temporary()) return put_off(group, log);
  tell_lost(*log.name, std::move(error));
}

void Follower::put_off(GroupId group, Log& log) {
  if (!std::exchange(log.is_later, true)) later_.push_back(group);
}

Chore Follower::resume_later() {
  const std::vector<GroupId> groups = std::exchange(later_, {});
  (void)co_await cluster_.sleep(kDoubtMs);
  // Rows that are on their way would spare the logs an election.
  const bool is_listed = watch_->standing().is_listed;
  for (const GroupId group : groups) {
    const auto log = logs_.find(group);
    if (log == logs_.end()) continue;
    log->second.is_later = false;
    log->second.asks_majority = is_listed;
    add_due(group, log->second);
  }
}

void Follower::seek(const std::string& name, const client::Checkpoint& after) {
  const auto known = names_.find(name);
  if (known == names_.end() || !std::exchange(known->second.is_lost, false)) return;
  known->second.start = after;
  if (std::exchange(known->second.is_denied, false)) suspects_.insert(name);
  const auto found = logs_.find(known->second.group);
  if (found == logs_.end()) return;
  Log& log = found->second;
  log.reading = {.after = after};
  log.replicas.current = log.replicas.showing;  // they have refused only the old checkpoint
  set_confirmed(found->first, log, Index{});
  add_due(found->first, log);
}

// --- trims ---------------------------------------------------------------------------------------

void Follower::confirm(GroupId group, Index next) {
  const auto found = logs_.find(group);
  if (found == logs_.end() || !found->second.name || !found->second.reading.done) return;
  Log& log = found->second;
  set_confirmed(group, log,
                std::max(log.confirmed, std::min(next, log.reading.done->index.next())));
}

void Follower::set_confirmed(GroupId group, Log& log, Index next) {
  const Index before = std::exchange(log.confirmed, next);
  if (next < before || (next > before && before < log.wanted))
    watch_->confirm(log.askers, group, next);
}

// --- names that replicas no longer agree on ------------------------------------------------------

bool Follower::is_suspect(Names::const_iterator name) const {
  const auto claims_it = [&](GroupId rival) {
    const auto log = logs_.find(rival);
    return log != logs_.end() && log->second.replicas.row.name == name->first;
  };
  if (std::ranges::any_of(name->second.rivals, claims_it)) return true;
  if (name->second.is_denied) return false;
  const auto log = logs_.find(name->second.group);
  return log == logs_.end() || log->second.is_refused || !log->second.replicas.is_certain();
}

Chore Follower::check_names() {
  std::vector<std::string> names(suspects_.begin(), suspects_.end());
  for (bool is_listed = false; !is_listed; is_listed = watch_->standing().is_listed) {
    const bool goes_on = co_await cluster_.sleep(kDoubtMs);
    if (!goes_on) co_return;
  }
  const auto check = [&](std::size_t i) { return check_name(names[i]); };
  (void)co_await admin::when_each(names.size(), kFeedLookupsMax, check);
}

/// The name stays in suspects_ for as long as the doubt lasts. Returns true if it has asked.
Task<bool> Follower::check_name(std::string name) {
  auto known = names_.find(name);
  if (known == names_.end() || !is_suspect(known)) {
    suspects_.erase(name);
    co_return false;
  }
  const GroupId group = known->second.group;
  const Outcome<GroupId> found = co_await find_readable(cluster_, name, group);
  known = names_.find(name);
  if (known == names_.end() || known->second.group != group) co_return true;
  const Errc code = found ? Errc::kOk : found.error().code;
  const auto log = logs_.find(group);
  if (code == Errc::kUnknownGroup || (found && group != GroupId(0) && *found != group)) {
    drop(known);
    // Replicas that still show it under this name are behind.
    if (log != logs_.end() && log->second.replicas.row.name == name) logs_.erase(log);
    add_due(group);
  } else if (code == Errc::kForbidden || code == Errc::kInvalidRequest) {
    // The second one: a restore has left the log out.
    known->second.is_denied = true;
    tell_lost(known, found.error());
  }
  co_return true;
}

// --- next() --------------------------------------------------------------------------------------

void Follower::next(std::uint32_t wait_ms, Done<Events> done) {
  if (waiting_next_) return done(refusal(Errc::kInvalidRequest, "an earlier next() still waits"));
  waiting_next_ = std::move(done);
  next_is_over_ = wait_ms == 0;
  if (events_.empty() && wait_ms != 0 && wait_ms != client::LogFeed::kForever)
    next_timer_ = time_next(wait_ms);
}

Chore Follower::time_next(std::uint32_t wait_ms) {
  (void)co_await cluster_.sleep(wait_ms);
  next_is_over_ = true;
}

void Follower::answer_next() {
  if (!waiting_next_) return;
  Outcome<Events> answer = std::exchange(events_, {});
  event_bytes_ = 0;
  if (answer->empty()) {
    const Watch::Standing standing = watch_->standing();
    const std::uint64_t now_ms = cluster_.turn_ms();
    if (standing.has_majority) {
      unserved_since_ms_.reset();
    } else if (!unserved_since_ms_) {
      unserved_since_ms_ = now_ms;
    } else if (now_ms >= *unserved_since_ms_ + cluster_.timeout_ms()) {
      unserved_since_ms_ = now_ms;
      answer = cluster_.failure(
          "the feed", standing.problem == Errc::kOk ? Errc::kUnreachable : standing.problem);
    }
    if (answer && !next_is_over_) return;
  }
  next_timer_ = {};
  std::exchange(waiting_next_, nullptr)(std::move(answer));
}

}  // namespace sluice::session
