// Takes the commands that could lose a write away from the users of a Redis.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "tools/listeners/redis/child/resp.h"

namespace sluice::redis {

/// Runs a command as the node's user. Throws Error if it fails.
using CallRedis = std::function<Value(const std::vector<std::string>& command)>;

/// Such as "set" and "xgroup|create".
using CommandNames = std::set<std::string, std::less<>>;

/// Returns the commands of an ACL category. Throws Error.
[[nodiscard]] CommandNames commands_of(const CallRedis& call, const std::string& category);

/// Changes every user but the node's, and each of their selectors. Throws Error.
///
/// CLIENT KILL could close the node's own connections, so only the proxy runs it. A user that had
/// the right to it gets CLIENT UNPAUSE in its place, which does nothing: nobody can pause.
void restrict_users(const CallRedis& call, bool refuses_copy);

}  // namespace sluice::redis
