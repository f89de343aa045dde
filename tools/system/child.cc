#include "tools/system/child.h"

#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>

namespace sluice::system {
namespace {

bool redirect(int from, int stream) {
  if (from < 0) return true;
  return (from == stream ? ::fcntl(stream, F_SETFD, 0) : ::dup2(from, stream)) >= 0;
}

/// Runs between fork() and exec, so it may only make system calls. posix_spawn() cannot tie a child
/// to its parent. It returns only after a failure.
void become(const char* program, char* const* arguments, const ChildOptions& options,
            pid_t parent) {
  if (options.has_own_group && ::setpgid(0, 0) != 0) return;
  if (options.is_supervised) {
    if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || ::getppid() != parent) return;
    ::syscall(SYS_close_range, 3u, ~0u, CLOSE_RANGE_CLOEXEC);
  }
  if (options.directory >= 0 && ::fchdir(options.directory) != 0) return;
  if (!redirect(options.input, STDIN_FILENO) || !redirect(options.output, STDOUT_FILENO) ||
      !redirect(options.errors, STDERR_FILENO))
    return;
  sigset_t none;
  ::sigemptyset(&none);
  (void)::signal(SIGPIPE, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::execvp(program, arguments);
}

}  // namespace

std::expected<pid_t, int> start_child(const std::vector<std::string>& arguments,
                                      const ChildOptions& options) {
  std::vector<char*> pointers;
  pointers.reserve(arguments.size() + 1);
  for (const std::string& argument : arguments)
    pointers.push_back(const_cast<char*>(argument.c_str()));
  pointers.push_back(nullptr);
  const std::string& program = options.program.empty() ? arguments.front() : options.program;

  // The child writes its errno into this pipe. A successful exec closes it.
  std::array<int, 2> report{};
  if (::pipe2(report.data(), O_CLOEXEC) != 0) return std::unexpected(errno);
  const pid_t parent = ::getpid(), child = ::fork();
  if (child == 0) {
    become(program.c_str(), pointers.data(), options, parent);
    const int reason = errno;
    ::_exit(::write(report[1], &reason, sizeof reason) < 0 ? 126 : 127);
  }
  int error = child < 0 ? errno : 0;
  ::close(report[1]);
  while (::read(report[0], &error, sizeof error) < 0 && errno == EINTR) continue;
  ::close(report[0]);
  if (error == 0) return child;
  if (child > 0) wait_for_child(child);
  return std::unexpected(error);
}

int wait_for_child(pid_t child) {
  int status = 0;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace sluice::system
