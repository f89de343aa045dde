// Takes the commands that could lose a write away from the users of a Redis.
#pragma once

#include "tools/listeners/redis/child/channel.h"

namespace sluice::redis {

/// Changes every user but the node's, and each of their selectors. Throws Error.
void restrict_users(Channel& redis);

}  // namespace sluice::redis
