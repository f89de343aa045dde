// Bounds the stop of a process, whatever it waits for: a disk, a name server, a reader of its log.
#pragma once

#include <chrono>

namespace sluice::tools {

/// Ends the process with kExitFailure if it still runs after this time. For a node that is like a
/// kill, and loses nothing. Only the first call counts. Any thread.
void set_stop_deadline(std::chrono::milliseconds time);

}  // namespace sluice::tools
