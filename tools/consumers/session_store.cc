#include "tools/consumers/session_store.h"

#include <fmt/format.h>

#include <utility>

#include "engine/session/forgetter.h"
#include "engine/session/idle_names.h"
#include "engine/session/offsets_log.h"
#include "tools/client/link.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

using session::Team;
using RecordKind = session::Record::Kind;

/// Sessions of version 0.2.0 name no process.
std::string member_text(const Team& team, session::MemberId id) {
  const std::string number = fmt::format("{:08x}", id >> 32);
  const std::string& process = team.members.at(id).process;
  return process.empty() ? number : fmt::format("{}/{}", printable(process, 256), number);
}

class SessionStore final : public ConsumerStore {
 public:
  SessionStore(admin::Cluster& cluster, std::function<bool()> is_stopping,
               std::optional<GroupId> group)
      : cluster_(cluster),
        is_stopping_(std::move(is_stopping)),
        log_(cluster, group),
        forgetter_(cluster, log_) {}

  std::vector<ConsumerInfo> list() override {
    sync();
    std::vector<ConsumerInfo> all;
    for (const auto& [name, team] : log_.ledger().teams()) {
      ConsumerInfo& info = all.emplace_back(ConsumerInfo{.name = name,
                                                         .kind = "session",
                                                         .offsets_group = log_.group(),
                                                         .active_ns = team.active_ns,
                                                         .forget_after_ms = team.forget_after_ms});
      for (const auto& [id, member] : team.members) info.members.push_back(member_text(team, id));
      for (const auto& [group, place] : team.places) {
        info.logs.push_back({group, place.next, place.entry,
                             place.owner == 0 ? "" : member_text(team, place.owner)});
      }
    }
    return all;
  }

  /// Only an owner can commit. So this takes the logs as a consumer does that is alone, and leaves.
  void seek(const std::string& name, const std::vector<LogPosition>& to, bool force) override {
    constexpr std::uint32_t kLeaseMs = 10'000;  // if this command dies
    sync();
    const Team before = log_.ledger().team(name);
    const session::MemberId id = cluster_.io().random() | 1;
    session::Record join{.kind = RecordKind::kJoin,
                         .name = name,
                         .member = id,
                         .alone = true,
                         .lease_ms = kLeaseMs,
                         .process = "sluice consumer seek",
                         .forget_after_ms = before.forget_after_ms};
    for (const LogPosition& log : to) {
      const auto place = before.places.find(log.group);
      if (!force && place != before.places.end() && place->second.owner != 0)
        throw Failure(fmt::format("{} owns group {}: stop this consumer first, or give --force",
                                  member_text(before, place->second.owner), log.group.value()));
      join.logs.push_back(log.group);
    }
    write({join});
    std::vector<session::Record> records;
    for (const LogPosition& log : to) {
      const auto& places = log_.ledger().team(name).places;
      const auto place = places.find(log.group);
      records.push_back({.kind = RecordKind::kCommit,
                         .name = name,
                         .member = id,
                         .logs = {log.group},
                         .token = place != places.end() ? place->second.token : 0,
                         .index = log.next,
                         .entry = log.entry});
    }
    records.push_back({.kind = RecordKind::kLeave, .name = name, .member = id});
    write(std::move(records));
  }

  void forget(const std::string& name, bool force) override {
    if (force) return write({{.kind = RecordKind::kForget, .name = name}});
    sync();
    std::string member;
    (void)forget_chosen([&](const session::Ledger& ledger, std::uint64_t) {
      const Team& team = ledger.team(name);
      member = team.members.empty() ? "" : member_text(team, team.members.begin()->first);
      return member.empty() && !team.places.empty() ? Names{name} : Names{};
    });
    if (!member.empty())
      throw Failure(
          fmt::format("the name has the member {}: stop it first, or give --force", member));
  }

  std::vector<std::string> forget_idle(std::uint64_t age_ms) override {
    sync();
    session::IdleNames idle(age_ms);
    const auto choose = [&](const session::Ledger& ledger, std::uint64_t now_ns) {
      return idle.choose(ledger, now_ns);
    };
    Names names = forget_chosen(choose);
    if (!idle.waits()) return names;
    wait(cluster_.sleep(session::IdleNames::kSecondLookMs + session::kRetryMs), /*follow=*/false);
    for (std::string& name : forget_chosen(choose)) names.push_back(std::move(name));
    return names;
  }

 private:
  using Names = session::Forgetter::Names;
  static constexpr std::uint64_t kTickMs = 10;

  /// Steps the log until the task is done, and until a checkpoint that it has begun is written.
  template <class T>
  T wait(Task<T> task, bool follow) {
    for (Task<bool> tick; log_.step(follow), !task.done() || !log_.idle(); cluster_.turn()) {
      if (is_stopping_()) throw Stopped();
      if (tick.done()) tick = cluster_.sleep(kTickMs);
    }
    return task.result();
  }

  void sync() { checked(wait(log_.synced(), /*follow=*/false)); }

  /// Throws the first failure.
  void write(std::vector<session::Record> records) {
    std::vector<Task<client::Outcome<void>>> writes;
    for (session::Record& record : records) writes.push_back(log_.written(std::move(record)));
    for (const auto& verdict : wait(io::when_all(std::move(writes)), /*follow=*/true))
      checked(verdict);
  }

  Names forget_chosen(session::Forgetter::Choose choose) {
    if (log_.ledger().teams().empty()) return {};
    return checked(wait(forgetter_.forget(std::move(choose)), /*follow=*/true));
  }

  admin::Cluster& cluster_;
  const std::function<bool()> is_stopping_;
  session::OffsetsLog log_;
  session::Forgetter forgetter_;
};

}  // namespace

std::unique_ptr<ConsumerStore> open_session_store(admin::Cluster& cluster,
                                                  std::function<bool()> is_stopping,
                                                  std::optional<GroupId> group) {
  return std::make_unique<SessionStore>(cluster, std::move(is_stopping), group);
}

}  // namespace sluice::tools
