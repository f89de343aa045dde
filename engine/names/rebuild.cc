#include "engine/names/rebuild.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/admin/groups.h"
#include "engine/names/binding.h"

namespace sluice::names {
namespace {

/// A name of the lost directory that its group has not confirmed yet.
bool is_hint(const Entry& entry) {
  return entry.standing == Standing::kMissing && entry.version != 0;
}

class Rebuild {
 public:
  Rebuild(admin::Cluster& cluster, Host& host, DirectoryPlace old)
      : cluster_(cluster), host_(host), old_(old) {}

  Task<Outcome<std::unique_ptr<DirectoryLog>>> run(bool wants_spare) {
    using Change = client::MembersOptions::Change;
    const Outcome<void> kept = co_await keep_old();
    if (!kept) co_return std::unexpected(kept.error());
    const bool adds_spare = wants_spare && old_ == DirectoryPlace();
    const client::MembersOptions begin{.change = Change::kBeginDirectory,
                                       .groups = adds_spare ? 2u : log_ == nullptr,
                                       .group = old_.group};
    client::MembersOutcome members = co_await cluster_.members(begin);
    const GroupId group = members.directory_group.value_or(GroupId(0));
    // Clients hear that the cluster has no room for the group.
    if (members.code == Errc::kInvalidRequest && begin.groups != 0 && group == old_.group)
      co_return cluster_.failure(members);
    if (members.code != Errc::kOk) co_return passing_failure(members);
    listed_ = std::move(members.names);
    end_ = GroupId(members.groups);
    if (log_ == nullptr) log_ = std::make_unique<DirectoryLog>(cluster_, host_, group);
    if (adds_spare) {
      const std::uint32_t spare = group.value() - 1;
      log_->change_spares() = {.ranges = {{spare, spare + 1}}, .end = spare + 1};
      co_await admin::await_groups(cluster_, members, GroupId(spare));
    }
    co_await insist(&Rebuild::prepare, group);
    if (old_.state == DirectoryState::kLost) {
      co_await replace_lost_directories();
      if (log_->failure()) co_return std::unexpected(*log_->failure());
      // A deposed keeper may have made logs until now.
      const client::MembersOptions again{.change = Change::kBeginDirectory, .group = group};
      members = co_await cluster_.members(again);
      if (members.code != Errc::kOk) co_return passing_failure(members);
      last_ = {};
      end_ = GroupId(members.groups);
    }
    for (std::vector<GroupId> some = next_groups(); !some.empty(); some = next_groups()) {
      const auto visit_one = [&](std::size_t i) { return insist(&Rebuild::visit, some[i]); };
      (void)co_await io::when_each(some.size(), kVisitedAtOnce, visit_one);
      co_await insist(&Rebuild::store, group);
    }
    drop_hints();
    note_missing();
    co_await insist(&Rebuild::store, group);
    if (log_->failure()) co_return std::unexpected(*log_->failure());
    const client::MembersOptions finish{.change = Change::kFinishDirectory, .group = group};
    members = co_await cluster_.members(finish);
    if (members.code != Errc::kOk) co_return passing_failure(members);
    co_return std::move(log_);
  }

 private:
  static constexpr std::size_t kVisitedAtOnce = 256, kStoredAtOnce = 4096;
  using Step = Task<Outcome<void>> (Rebuild::*)(GroupId);

  /// The next keeper goes on, so clients ask again.
  [[nodiscard]] std::unexpected<admin::Error> passing_failure(
      const client::MembersOutcome& outcome) const {
    return admin::refusal(Errc::kOverloaded, cluster_.failure(outcome).error().message);
  }

  /// A directory that has never been whole has no reservations, so the work on it can go on.
  Task<Outcome<void>> keep_old() {
    if (old_.group == GroupId(0) || host_.is_deleted(old_.group) ||
        old_.state == DirectoryState::kLost)
      co_return Outcome<void>();
    auto log = std::make_unique<DirectoryLog>(cluster_, host_, old_.group);
    const Outcome<void> loaded = co_await log->load();
    if (loaded) log_ = std::move(log);
    if (loaded || loaded.error().code == Errc::kBadContent) co_return Outcome<void>();
    co_return admin::refusal(Errc::kTimeout, loaded.error().message);
  }

  Task<bool> insist(Step step, GroupId group) {
    constexpr std::uint64_t kPauseMs = 200;
    for (;;) {
      const Outcome<void> done = co_await (this->*step)(group);
      if (done || (log_ != nullptr && log_->failure())) co_return true;
      if (!std::exchange(has_warned_, true))
        host_.warn("the directory of names is being built, and waits for " + done.error().message);
      co_await cluster_.sleep(kPauseMs);
    }
  }

  /// Before the first directory, only the groups in the catalogue have names.
  std::vector<GroupId> next_groups() {
    std::vector<GroupId> groups;
    while (groups.size() < kStoredAtOnce && !log_->failure()) {
      if (old_.catalogue_has_names()) {
        const auto named = listed_.upper_bound(last_);
        if (named == listed_.end()) break;
        last_ = named->first;
      } else {
        last_ = std::min(host_.next_kept(GroupId(last_.value() + 1)), end_);
        if (last_ == end_) break;
      }
      if (last_ != log_->group()) groups.push_back(last_);
    }
    return groups;
  }

  /// A loss can also take the record with a log's name, or the whole log. So a lost directory goes
  /// only when the new one has its names. Keepers that were interrupted can have left several.
  Task<> replace_lost_directories() {
    end_ = old_.group;
    for (std::vector<GroupId> some = next_groups(); !some.empty(); some = next_groups()) {
      const auto look = [&](std::size_t i) { return insist(&Rebuild::note_directory, some[i]); };
      (void)co_await io::when_each(some.size(), kVisitedAtOnce, look);
    }
    if (old_.group != GroupId(0)) lost_.insert(old_.group);
    for (const GroupId each : lost_) co_await insist(&Rebuild::take_hints, each);
    // From here on, a deposed keeper reserves nothing.
    for (const GroupId each : lost_) {
      if (!log_->failure()) co_await insist(&Rebuild::remove, each);
    }
  }

  Task<Outcome<void>> note_directory(GroupId group) {
    const auto config = co_await read_config(cluster_, host_, group);
    if (!config) co_return std::unexpected(config.error());
    if (*config && (*config)->owner.kind == GroupOwner::Kind::kDirectory && (*config)->name.empty())
      lost_.insert(group);
    co_return Outcome<void>();
  }

  Task<Outcome<void>> take_hints(GroupId lost) {
    const Outcome<void> known = co_await reach(lost);
    if (!known || host_.is_deleted(lost)) co_return known;
    DirectoryLog old(cluster_, host_, lost);
    const Outcome<void> loaded = co_await old.load();  // else as far as it is readable
    if (!loaded && loaded.error().is_temporary()) co_return loaded;
    const auto newer = lost_.upper_bound(lost);
    const GroupId successor = newer != lost_.end() ? *newer : log_->group();
    std::size_t count = 0;
    for (const auto& [name, entry] : old.directory().entries()) {
      if (log_->failure()) break;
      // The catalogue has forgotten this group, and gives its number again.
      const bool is_unknown = entry.group >= successor;
      log_->put(name, is_unknown ? Entry{lost, 0, Standing::kMissing}
                                 : Entry{entry.group, entry.version, Standing::kMissing});
      if (++count % kStoredAtOnce == 0) co_await insist(&Rebuild::store, log_->group());
    }
    co_await insist(&Rebuild::store, log_->group());
    co_return Outcome<void>();
  }

  void drop_hints() {
    std::vector<Record> hints;
    for (const auto& [name, entry] : log_->directory().entries()) {
      if (is_hint(entry)) hints.push_back({name, entry});
    }
    for (Record& hint : hints) log_->drop(std::move(hint.name), hint.entry);
  }

  [[nodiscard]] Naming newest_hint(GroupId group) const {
    Naming newest;
    for (Record& record : log_->directory().records_of(group)) {
      if (is_hint(record.entry) && record.entry.version > newest.version)
        newest = {std::move(record.name), record.entry.version};
    }
    return newest;
  }

  Task<Outcome<void>> reach(GroupId group) {
    const auto config = co_await read_config(cluster_, host_, group);
    if (!config) co_return std::unexpected(config.error());
    co_return Outcome<void>();
  }

  Task<Outcome<void>> remove(GroupId group) {
    if (host_.is_deleted(group)) co_return Outcome<void>();
    cluster_.client().act_as(group, client::Sender::kOwner);
    co_return co_await admin::delete_group(cluster_, group);
  }

  Task<Outcome<void>> prepare(GroupId group) {
    if (host_.is_deleted(group)) co_return co_await log_->verify();
    const GroupOwner owner{.kind = GroupOwner::Kind::kDirectory};
    // A node may not have heard of the group yet.
    const Outcome<void> known = co_await reach(group);
    if (!known) co_return known;
    Outcome<void> owned = co_await admin::set_owner(cluster_, group, owner);
    if (!owned) co_return owned;
    co_return co_await admin::set_fsync(cluster_, group, true);
  }

  Task<Outcome<void>> store(GroupId) { return log_->flush(); }

  Task<Outcome<void>> visit(GroupId group) {
    if (const auto named = listed_.find(group); named != listed_.end()) {
      const Naming first{named->second, 1};
      const auto bound = co_await bind(cluster_, host_, group, first);
      if (!bound) co_return std::unexpected(bound.error());
    }
    const auto config = co_await read_config(cluster_, host_, group);
    if (!config) co_return std::unexpected(config.error());
    if (!*config) co_return Outcome<void>();
    Naming naming{(*config)->name, (*config)->name_version};
    if (const Naming hint = newest_hint(group); hint.version > naming.version) {
      const auto bound = co_await bind(cluster_, host_, group, hint);
      if (!bound) co_return std::unexpected(bound.error());
      co_return co_await visit(group);
    }
    const GroupOwner::Kind owner = (*config)->owner.kind;
    if (owner == GroupOwner::Kind::kDirectory && naming.name.empty())
      co_return co_await remove(group);
    if (old_.state == DirectoryState::kLost) {
      // The old directory may have reserved the group. That name must not arrive later.
      naming.version += kSpareVersion + 1;
      const auto kept = co_await bind(cluster_, host_, group, naming, Bind::kVersion);
      if (!kept) co_return std::unexpected(kept.error());
      if (*kept != naming.name) co_return cluster_.failure(group, Errc::kConflict);
    }
    if (!naming.name.empty()) co_return co_await enter(group, naming);
    if (owner == GroupOwner::Kind::kSpare) co_return co_await remove_spare(group);
    co_return Outcome<void>();
  }

  /// A spare with entries is a log that has lost the record with its name.
  Task<Outcome<void>> remove_spare(GroupId group) {
    const client::LogEndOutcome end = co_await cluster_.log_end(group);
    if (end.code != Errc::kOk) co_return cluster_.failure(group, end.code);
    if (end.data_index == Index{}) co_return co_await remove(group);
    host_.warn(admin::name_of(group) + " has entries, but has lost its name. Give it one with " +
               "'sluice group set " + std::to_string(group.value()) + " --name NAME'");
    const GroupOwner none;
    co_return co_await admin::set_owner(cluster_, group, none);
  }

  /// A loss can undo a deletion or a rename, so that two groups have a name. The newer one keeps
  /// it.
  Task<Outcome<void>> enter(GroupId group, Naming naming) {
    const Entry own{group, naming.version, Standing::kBound};
    for (;;) {
      const std::optional<Entry> rival = log_->directory().find(naming.name);
      if (!rival || rival->group == group || rival->standing == Standing::kMissing) break;
      const Entry loser = rival->group < group ? *rival : own;
      const Naming none{.version = loser.version + 1};
      const auto lost = co_await bind(cluster_, host_, loser.group, none);
      if (!lost) co_return std::unexpected(lost.error());
      host_.warn(admin::name_of(loser.group) + " has lost the name " + naming.name + " to " +
                 admin::name_of(std::max(group, rival->group)) + ", which had it too");
      if (loser.group == group) co_return Outcome<void>();
      const std::optional<Entry> now = log_->directory().find(naming.name);
      if (now && now->is_like(loser)) break;
    }
    log_->put(naming.name, own);
    co_return Outcome<void>();
  }

  void note_missing() {
    if (old_.state != DirectoryState::kRestored) return;
    for (const auto& [group, name] : listed_) {
      if (!log_->directory().find(name)) log_->put(name, {group, 0, Standing::kMissing});
    }
  }

  admin::Cluster& cluster_;
  Host& host_;
  const DirectoryPlace old_;
  GroupNames listed_;  // in the catalogue
  std::unique_ptr<DirectoryLog> log_;
  std::set<GroupId> lost_;  // the directories that this one replaces
  GroupId last_{};          // that next_groups() has returned
  GroupId end_{};           // later groups have no names
  bool has_warned_ = false;
};

}  // namespace

Task<Outcome<std::unique_ptr<DirectoryLog>>> rebuild(admin::Cluster& cluster, Host& host,
                                                     DirectoryPlace old, bool wants_spare) {
  Rebuild work(cluster, host, old);
  co_return co_await work.run(wants_spare);
}

}  // namespace sluice::names
