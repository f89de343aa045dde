#include "engine/session/name_calls.h"

#include <utility>

#include "wire/group_names.h"

namespace sluice::session {

void NameCalls::find(std::string name, Done<GroupId> done) {
  begin({std::move(name), std::nullopt, std::move(done)});
}

void NameCalls::open(std::string name, std::uint32_t replicas, Done<GroupId> done) {
  begin({std::move(name), replicas, std::move(done)});
}

void NameCalls::begin(Search search) {
  if (!is_group_name(search.name))
    return search.done(refusal(Errc::kInvalidRequest, kGroupNameRule));
  search.deadline_ms = calls_.now_ms() + calls_.timeout_ms();
  ask(searches_.insert(searches_.end(), std::move(search)));
}

/// Every user may ask, but only an admin may create.
void NameCalls::ask(Position search) {
  const auto take = [this, search](const client::MembersOutcome& members) {
    if (members.code == Errc::kVersionInactive)
      return finish(search, refusal(members.code, "names need 'sluice upgrade' first"));
    if (members.code != Errc::kOk)
      return finish(search, calls_.explain(members, /*changes=*/false));
    if (const auto group = group_named(members.names, search->name)) return confirm(search, *group);
    if (!search->replicas) {
      return finish(search, refusal(Errc::kUnknownGroup, "no group has the name " + search->name +
                                                             " (sluice group create --name " +
                                                             search->name + " makes one)"));
    }
    admin_.create_groups(1, *search->replicas, search->name, [this, search](Outcome<GroupId> made) {
      made ? confirm(search, *made) : finish(search, std::move(made));
    });
  };
  calls_.client().members(Calls::tag<client::MembersOutcome>(take),
                          {.timeout_ms = calls_.timeout_ms(), .name = search->name});
}

/// For a moment, a deleted group still has its name, and a new one is not on all nodes.
void NameCalls::confirm(Position search, GroupId group) {
  calls_.log_end(group, [this, search, group](const client::LogEndOutcome& end) {
    calls_.note_name(group, search->name);
    if (end.code != Errc::kUnknownGroup) return finish(search, group);
    if (calls_.now_ms() >= search->deadline_ms)
      return finish(search, calls_.explain(group, end.code));
    search->retry_at_ms = calls_.now_ms() + kRetryMs;
  });
}

void NameCalls::step() {
  for (auto search = searches_.begin(); search != searches_.end(); ++search) {
    if (!search->retry_at_ms || calls_.now_ms() < *search->retry_at_ms) continue;
    search->retry_at_ms.reset();
    ask(search);
  }
}

void NameCalls::finish(Position search, Outcome<GroupId> outcome) {
  Done<GroupId> done = std::move(search->done);
  searches_.erase(search);
  done(std::move(outcome));
}

}  // namespace sluice::session
