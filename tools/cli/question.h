// Questions to the user. A script inherits the terminal from which it was started, so a terminal as
// the standard input does not show that anybody reads the question.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include "tools/cli/stop_signal.h"

namespace sluice::tools {

/// True if a question on the standard error is seen, and can be answered on the standard input.
[[nodiscard]] inline bool can_ask() {
  if (::isatty(STDIN_FILENO) != 1 || ::isatty(STDERR_FILENO) != 1) return false;
  // The kernel stops a background job that reads its controlling terminal.
  const pid_t foreground = ::tcgetpgrp(STDIN_FILENO);
  return foreground < 0 || foreground == ::getpgrp();
}

/// Call this before OpenSSL loads a key that may have a passphrase. Without a controlling terminal,
/// OpenSSL asks on the standard streams. If nobody would see that, it gets no answer and fails.
/// A pipe or a file as the standard input stays, because it holds the passphrase.
inline void decline_unseen_questions() {
  if (::isatty(STDIN_FILENO) != 1 || has_terminal() || can_ask()) return;
  const int nothing = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  (void)::dup2(nothing, STDIN_FILENO);
  ::close(nothing);
}

}  // namespace sluice::tools
