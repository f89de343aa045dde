// Takes the commands that could lose a write away from the users of a Redis.
#pragma once

#include "tools/listeners/redis/child/channel.h"

namespace sluice::redis {

/// Changes every user but the node's, and each of their selectors. Throws Error.
///
/// CLIENT KILL could close the node's own connections, so only the proxy runs it. A user that had
/// the right to it gets CLIENT UNPAUSE in its place, which does nothing: nobody can pause.
void restrict_users(Channel& redis);

}  // namespace sluice::redis
