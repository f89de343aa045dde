// Starts the threads that work for a loop.
#pragma once

#include <functional>
#include <thread>

namespace sluice::io {

/// The thread gets no signals, and may use all cores of the process. It is not joinable if the
/// process may start no thread (pids.max). `name` is a literal.
[[nodiscard]] std::thread start_helper_thread(const char* name, std::function<void()> work);

}  // namespace sluice::io
