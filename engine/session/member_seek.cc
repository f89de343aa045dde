// Member: moves the position in a log.
#include <utility>

#include "engine/session/member.h"

namespace sluice::session {

void Member::seek(GroupId group, Index to, Done<void> done) {
  if (ended_) return done(std::unexpected(*ended_));
  const auto found = owned_.find(group);
  if (found == owned_.end() || found->second.leaves_since_ms || found->second.released) {
    return done(
        refusal(Errc::kFenced, name_of(group) + " is not a log that this consumer owns now"));
  }
  const Offset place{group, to, found->second.feed.token()};
  owned_.erase(found);
  owned_.try_emplace(group, cluster_, options_, Feed::Start{.stored = place, .from = to});
  // So every call of next() from before has entries of the old position, or none.
  if (next_) answer(Batch());
  // step() writes the new offset before it answers this, so a close() cannot drop the seek. After
  // a temporary error the position has moved all the same.
  logs([this, reply = std::move(done)](const Outcome<std::vector<GroupId>>&) mutable {
    if (ended_) return reply(std::unexpected(*ended_));
    reply({});
  });
}

}  // namespace sluice::session
