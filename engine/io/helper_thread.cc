#include "engine/io/helper_thread.h"

#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include <csignal>
#include <exception>
#include <utility>

namespace sluice::io {
namespace {

/// A new thread inherits the one core of a pinned loop, and would wait there while the loop works.
void use_cores_of_process() {
  cpu_set_t cores;
  if (::sched_getaffinity(::getpid(), sizeof cores, &cores) != 0) return;
  (void)::sched_setaffinity(0, sizeof cores, &cores);
}

}  // namespace

std::thread start_helper_thread(const char* name, std::function<void()> work) {
  // Signals are for the threads of the program, which may block them only later.
  sigset_t all, before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread thread;
  try {
    thread = std::thread([name, run = std::move(work)] {
      ::pthread_setname_np(::pthread_self(), name);
      use_cores_of_process();
      run();
    });
  } catch (const std::exception&) {
    thread = {};
  }
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

}  // namespace sluice::io
