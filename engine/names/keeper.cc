#include "engine/names/keeper.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/names/binding.h"
#include "engine/names/rebuild.h"
#include "wire/shell_word.h"

namespace sluice::names {
namespace {

constexpr std::uint32_t kAllVersions = ~std::uint32_t{0};

/// The client asks again. A loop here could create a name again that was deleted meanwhile.
std::unexpected<admin::Error> lost_race() {
  return admin::refusal(Errc::kOverloaded, "the name is being changed by others");
}

Outcome<Answer> answer_with(const std::string& name, const Entry& entry) {
  if (entry.standing != Standing::kMissing) return Answer{.names = {{entry.group, name}}};
  return admin::refusal(Errc::kInvalidRequest,
                        "a restore or a recovery has left out the log " + name +
                            ". To free its name: sluice group delete " + shell_word(name));
}

}  // namespace

Keeper::Keeper(admin::Cluster& cluster, Host& host, DirectoryPlace place, bool wants_spare)
    : cluster_(cluster), host_(host) {
  start_ = start(place, wants_spare);
}

std::optional<GroupId> Keeper::directory() const {
  return spares_ ? std::optional(log_->group()) : std::nullopt;
}

const std::optional<admin::Error>& Keeper::failure() const {
  return failure_ || log_ == nullptr ? failure_ : log_->failure();
}

// --- the keeper's own work -----------------------------------------------------------------------

Task<> Keeper::start(DirectoryPlace place, bool wants_spare) {
  if (place.state != DirectoryState::kWhole) {
    auto built = co_await rebuild(cluster_, host_, place, wants_spare);
    if (built) log_ = std::move(*built);
    if (!built) failure_ = built.error();
  } else if (host_.is_deleted(place.group)) {
    co_await distrust("its group is deleted");
  } else {
    log_ = std::make_unique<DirectoryLog>(cluster_, host_, place.group);
    const Outcome<void> loaded = co_await log_->load();
    const Errc code = loaded ? Errc::kOk : loaded.error().code;
    if (code == Errc::kBadContent || code == Errc::kDamaged) co_await distrust("it is damaged");
    if (!loaded) failure_ = {Errc::kTimeout, loaded.error().message};
  }
  if (!failure_) {
    std::vector<GroupId> gone;
    for (const auto& [name, entry] : log_->directory().entries()) {
      if (is_gone(entry)) gone.push_back(entry.group);
    }
    for (const GroupId group : gone) drop_names_of(group, kAllVersions);
    spares_.emplace(cluster_, host_, *log_);
  }
  started_.wake_all();
}

Task<> Keeper::distrust(std::string why) {
  host_.warn("the directory of names is built again, because " + why);
  const client::MembersOptions request{.change =
                                           client::MembersOptions::Change::kDistrustDirectory};
  (void)co_await cluster_.members(request);
  failure_ = {Errc::kOverloaded, "the directory of names is being built"};
}

void Keeper::tick(std::span<const GroupId> deleted) {
  constexpr std::uint64_t kChoresPauseMs = 500;
  std::erase_if(requests_, [](const Task<>& request) { return request.done(); });
  if (!spares_) return started_.wake_all();
  for (const GroupId group : deleted) drop_names_of(group, kAllVersions);
  if (cluster_.now_ms() < next_chores_ms_ || failure()) return;
  next_chores_ms_ = cluster_.now_ms() + kChoresPauseMs;
  // The client remembers the leader of each group that it has met, also of deleted ones.
  constexpr std::uint64_t kForgottenGroupsMax = 1u << 17;
  if (reservations_ > 2 * log_->directory().entries().size() + kForgottenGroupsMax)
    failure_ = {Errc::kOverloaded, "the directory of names is not ready"};
  if (tidying_.done()) tidying_ = tidy();
  if (finishing_.done()) finishing_ = finish_some();
}

Task<> Keeper::tidy() {
  if (log_->has_changes() || host_.is_deleted(log_->group())) (void)co_await log_->flush();
  if (log_->needs_checkpoint() && !log_->is_full()) (void)co_await log_->checkpoint();
}

/// Nobody may ask for these names again.
Task<> Keeper::finish_some() {
  constexpr std::size_t kAtOnce = 256;
  const auto& reserved = log_->directory().reserved();
  std::vector<std::string> some;
  auto at = reserved.upper_bound(finished_up_to_);
  for (; at != reserved.end() && some.size() < kAtOnce; ++at) some.push_back(*at);
  finished_up_to_ = at == reserved.end() ? "" : some.back();
  const auto finish_one = [&](std::size_t i) { return look_up(some[i], GroupId(0)); };
  (void)co_await io::when_each(some.size(), kAtOnce, finish_one);
}

// --- requests ------------------------------------------------------------------------------------

void Keeper::ask(Request request, Reply reply) {
  constexpr std::size_t kRequestsMax = 16'384;
  if (requests_.size() >= kRequestsMax) return reply({.code = Errc::kOverloaded});
  requests_.push_back(serve(std::move(request), std::move(reply)));
}

Task<> Keeper::serve(Request request, Reply reply) {
  const std::uint64_t give_up_ms = cluster_.now_ms() + kAnswerMsMax / 2;
  while (!spares_ && !failure_ && cluster_.now_ms() < give_up_ms) co_await started_.wait();
  Outcome<Answer> answer = admin::refusal(Errc::kOverloaded, "the directory of names is not ready");
  using enum Request::Kind;
  if (failure()) {
    answer = std::unexpected(*failure());
  } else if (spares_) {
    const auto handle = request.kind == kFind      ? &Keeper::find
                        : request.kind == kOpen    ? &Keeper::open
                        : request.kind == kSetName ? &Keeper::set_name
                        : request.kind == kForget  ? &Keeper::forget
                                                   : &Keeper::list;
    answer = co_await (this->*handle)(request);
  }
  if (!answer) answer = Answer{answer.error().code, answer.error().message};
  reply(std::move(*answer));
}

Task<Outcome<Answer>> Keeper::find(const Request& request) {
  const Found found = co_await look_up(request.name, request.group);
  if (!found) co_return std::unexpected(found.error());
  if (!*found || (request.is_visible && !request.is_visible(request.name, (*found)->group)))
    co_return Answer();
  co_return answer_with(request.name, **found);
}

Task<Outcome<Answer>> Keeper::open(const Request& request) {
  const std::string& name = request.name;
  if (!live_entry(name)) {
    Outcome<void> ready = check_quotas(request);
    if (ready && log_->is_full()) ready = cluster_.failure(log_->group(), Errc::kNoSpace);
    if (ready && request.replicas == 0) ready = co_await spares_->await_for(name);
    if (!ready) co_return std::unexpected(ready.error());
  }
  std::optional<GroupId> placed;
  if (!live_entry(name) && request.replicas != 0) {
    const admin::NewGroups wanted{.replicas = request.replicas, .token = request.token};
    const Outcome<GroupId> made = co_await admin::create_groups(cluster_, wanted);
    if (!made) co_return std::unexpected(made.error());
    placed = *made;
  }
  const std::optional<Entry> entry = live_entry(name);
  const Outcome<void> allowed = entry ? Outcome<void>() : check_quotas(request);
  if (!entry && allowed) {
    if (!placed && log_->spares().ranges.empty()) co_return lost_race();
    const GroupId group = placed ? *placed : spares_->take();
    if (!placed) spares_->refill();
    co_return co_await reserve(name, group, kSpareVersion + 1);
  }
  if (placed && log_->directory().records_of(*placed).empty()) {
    // An earlier keeper may have named it for the same token, and this one may be deposed.
    const Outcome<void> is_current = co_await log_->verify();
    if (is_current && log_->directory().records_of(*placed).empty())
      (void)co_await cluster_.delete_group(*placed);
  }
  if (!allowed) co_return std::unexpected(allowed.error());
  const Found found = co_await look_up(name, GroupId(0));
  if (!found) co_return std::unexpected(found.error());
  if (!*found) co_return lost_race();
  co_return answer_with(name, **found);
}

Outcome<void> Keeper::check_quotas(const Request& request) {
  for (const Quota& quota : request.quotas) {
    if (log_->directory().count_under(quota.prefix) < quota.count_max) return {};
  }
  if (request.quotas.empty()) return {};
  const Quota& quota = request.quotas.back();
  return admin::refusal(Errc::kForbidden, "the user may create logs under '" + quota.prefix +
                                              "' until there are " +
                                              std::to_string(quota.count_max) +
                                              ": delete one, or ask an admin for more");
}

Task<Outcome<Answer>> Keeper::set_name(const Request& request) {
  const std::string& name = request.name;
  if (const std::optional<Entry> entry = live_entry(name)) {
    const Found found = co_await look_up(name, entry->group);
    if (!found) co_return std::unexpected(found.error());
    if (*found && ((*found)->group == request.group || (*found)->standing == Standing::kMissing))
      co_return answer_with(name, **found);
    if (*found) {
      co_return admin::refusal(Errc::kInvalidRequest,
                               admin::name_of((*found)->group) + " has the name " + name);
    }
  }
  const auto config = co_await read_config(cluster_, host_, request.group);
  if (!config) co_return std::unexpected(config.error());
  if (!*config) co_return cluster_.failure(request.group, Errc::kUnknownGroup);
  const auto& spares = log_->spares().ranges;
  const bool is_spare = std::ranges::any_of(spares, [&](const SparePool::Range& range) {
    return request.group.value() >= range.first && request.group.value() < range.end;
  });
  if (request.group == GroupId(0) || request.group == log_->group() || is_spare) {
    if (name.empty()) co_return Answer();
    co_return admin::refusal(Errc::kInvalidRequest,
                             admin::name_of(request.group) + " cannot have a name");
  }
  const std::uint32_t version = (*config)->name_version + 1;
  if (name.empty()) co_return co_await remove_name(request.group, version);
  if (live_entry(name)) co_return lost_race();
  co_return co_await reserve(name, request.group, version);
}

Task<Outcome<Answer>> Keeper::remove_name(GroupId group, std::uint32_t version) {
  // The next keeper asks the group about reserved names.
  for (Record& record : log_->directory().records_of(group)) {
    record.entry.standing = Standing::kReserved;
    log_->put(record.name, record.entry);
  }
  const Outcome<void> stored = co_await log_->flush();
  if (!stored) co_return std::unexpected(stored.error());
  const Naming none{.version = version};
  const auto now = co_await bind(cluster_, host_, group, none);
  if (!now) co_return std::unexpected(now.error());
  if (*now && !(*now)->empty()) co_return lost_race();
  drop_names_of(group, version);
  (void)co_await log_->flush();
  co_return Answer();
}

Task<Outcome<Answer>> Keeper::forget(const Request& request) {
  const std::optional<Entry> entry = log_->directory().find(request.name);
  if (entry && entry->standing == Standing::kMissing) log_->drop(request.name, *entry);
  const Outcome<void> stored = co_await log_->flush();
  if (!stored) co_return std::unexpected(stored.error());
  co_return Answer();
}

Task<Outcome<Answer>> Keeper::list(const Request& request) {
  constexpr std::size_t kVisitsInTurn = 16'384;
  const Directory::Entries& entries = log_->directory().entries();
  Answer answer;
  auto at = request.after < request.name ? entries.lower_bound(request.name)
                                         : entries.upper_bound(request.after);
  for (std::size_t visits = 1; at != entries.end() && at->first.starts_with(request.name);
       ++visits) {
    const std::string& name = at->first;
    const Entry& entry = at->second;
    if (log_->is_stored(entry) && (!request.is_visible || request.is_visible(name, entry.group)) &&
        !is_gone(entry)) {
      // A group that is being renamed has two names, and a page has room for one.
      answer.has_more = answer.names.size() == request.count_max ||
                        !answer.names.emplace(entry.group, name).second;
      if (answer.has_more) break;
    }
    if (visits % kVisitsInTurn != 0) {
      ++at;
      continue;
    }
    const std::string last = name;
    co_await cluster_.sleep(0);
    at = entries.upper_bound(last);
  }
  const Outcome<void> is_current = co_await log_->verify();
  if (!is_current) co_return std::unexpected(is_current.error());
  co_return answer;
}

// --- the steps of requests -----------------------------------------------------------------------

Task<Keeper::Found> Keeper::look_up(std::string name, GroupId doubted) {
  for (;;) {
    const std::optional<Entry> entry = live_entry(name);
    // While a group is renamed, only the group knows which name it has.
    if (!entry || entry->standing == Standing::kMissing ||
        (entry->standing == Standing::kBound && entry->group != doubted &&
         log_->directory().records_of(entry->group).size() == 1)) {
      const Outcome<void> is_current = co_await log_->verify();
      if (!is_current) co_return std::unexpected(is_current.error());
      co_return entry;
    }
    const Outcome<bool> has_name = co_await finish(name, *entry);
    if (!has_name) co_return std::unexpected(has_name.error());
    if (*has_name) co_return entry;
  }
}

Task<Outcome<Answer>> Keeper::reserve(std::string name, GroupId group, std::uint32_t version) {
  const bool renames = !log_->directory().records_of(group).empty();
  log_->put(name, {group, version, Standing::kReserved});
  ++reservations_;
  const Entry entry = *log_->directory().find(name);
  const Outcome<bool> has_name = co_await finish(name, entry);
  if (!has_name) co_return std::unexpected(has_name.error());
  if (!*has_name) co_return lost_race();
  if (renames) (void)co_await log_->flush();
  co_return answer_with(name, entry);
}

/// Gives the group its name. False: it will never take it, and the entry is dropped.
Task<Outcome<bool>> Keeper::finish(std::string name, Entry entry) {
  if (!log_->is_stored(entry)) {
    const Outcome<void> stored = co_await log_->flush();
    // Nobody has offered the name to the group.
    if (!stored && has_entry(name, entry) && !log_->is_stored(entry)) log_->drop(name, entry);
    if (!stored) co_return std::unexpected(stored.error());
    if (!has_entry(name, entry)) co_return false;
  }
  const Naming naming{name, entry.version};
  const auto now = co_await bind(cluster_, host_, entry.group, naming);
  if (!now) co_return std::unexpected(now.error());
  if (*now == name) {
    drop_names_of(entry.group, entry.version);
    entry.standing = Standing::kBound;
    if (has_entry(name, entry) && log_->directory().reserved().contains(name))
      log_->put(name, entry);
    co_return true;
  }
  if (!has_entry(name, entry)) co_return false;
  log_->drop(name, entry);
  if (!*now || (*now)->empty() || !log_->directory().records_of(entry.group).empty())
    co_return false;
  // A current directory knows every group with a name, unless it has lost entries.
  const Outcome<void> is_current = co_await log_->verify();
  if (!is_current) co_return std::unexpected(is_current.error());
  if (host_.is_deleted(entry.group)) co_return false;
  co_await distrust("it lacks the name of " + admin::name_of(entry.group));
  co_return std::unexpected(*failure_);
}

bool Keeper::is_gone(const Entry& entry) const {
  return entry.standing != Standing::kMissing && host_.is_deleted(entry.group);
}

std::optional<Entry> Keeper::live_entry(const std::string& name) {
  const std::optional<Entry> entry = log_->directory().find(name);
  if (!entry || !is_gone(*entry)) return entry;
  log_->drop(name, *entry);
  return std::nullopt;
}

bool Keeper::has_entry(const std::string& name, const Entry& entry) const {
  const std::optional<Entry> now = log_->directory().find(name);
  return now && now->is_like(entry) && now->change == entry.change;
}

/// Precondition: the group is deleted, or has committed `version_end` without any of these names.
void Keeper::drop_names_of(GroupId group, std::uint32_t version_end) {
  for (const Record& record : log_->directory().records_of(group)) {
    if (record.entry.version < version_end && record.entry.standing != Standing::kMissing)
      log_->drop(record.name, record.entry);
  }
}

}  // namespace sluice::names
