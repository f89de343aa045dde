// Taking a database over from the server that runs it, or ran it.
#pragma once

#include <functional>
#include <string>

#include "tools/postgres/log.h"

namespace sluice::postgres {

/// "HOST, process 12".
[[nodiscard]] std::string host_and_process();

/// From here on no commit of the present server is acknowledged by this log: its receiver ends.
/// Returns where the log ends; the next server must branch off there. `may_lose`: or earlier, on
/// purpose. Throws Failure if the log is empty.
WalPosition claim_log(Log& log, bool may_lose);
/// Calls `may_lose` while it owns the log, so the answer holds for the end that is claimed. If the
/// call throws, nothing is claimed, and the present server's receiver takes the log back. Servers
/// up to the timeline `standby` are fenced too, even if the log has not seen their timeline.
WalPosition claim_log(Log& log, const std::function<bool()>& may_lose, Timeline standby);

}  // namespace sluice::postgres
