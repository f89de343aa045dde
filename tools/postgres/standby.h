// A standby on this machine, as its processes show it (PostgreSQL's manual, "Standard Unix Tools").
#pragma once

#include <filesystem>

namespace sluice::postgres {

/// Makes the standby ask restore_command again, as soon as it has replayed what it has.
///
/// A standby asks only when it does not receive from its server, and then every
/// wal_retrieve_retry_interval (5 s). So this ends the receiver, and wakes the process that waits.
/// Call it until the question comes: the standby may just replay, or connect anew.
/// False: no standby runs in this directory. Throws Failure.
[[nodiscard]] bool make_standby_ask(const std::filesystem::path& data_directory);

/// Makes the server in this directory read its configuration again, if it runs. Throws Failure.
void reload_server(const std::filesystem::path& data_directory);

}  // namespace sluice::postgres
