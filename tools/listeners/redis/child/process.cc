#include "tools/listeners/redis/child/process.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "tools/listeners/redis/error.h"
#include "tools/system/child.h"

namespace sluice::redis {

std::string find_program(const std::string& name) {
  const auto usable = [](const std::filesystem::path& path) {
    std::error_code error;
    const bool runs =
        std::filesystem::is_regular_file(path, error) && ::access(path.c_str(), X_OK) == 0;
    return runs ? std::filesystem::absolute(path, error).string() : std::string();
  };
  if (name.contains('/')) return usable(name);
  const char* const variable = std::getenv("PATH");
  std::istringstream directories(variable != nullptr ? variable : "/usr/local/bin:/usr/bin");
  for (std::string directory; std::getline(directories, directory, ':');) {
    if (auto path = usable(std::filesystem::path(directory) / name); !path.empty()) return path;
  }
  return {};
}

Process::Process(const std::vector<std::string>& arguments, const Fd& directory,
                 const std::string& input, Events events)
    : events_(std::move(events)) {
  const Fd input_file(::memfd_create("input", MFD_CLOEXEC));
  if (!input_file ||
      ::pwrite(input_file.get(), input.data(), input.size(), 0) != std::ssize(input)) {
    throw_errno("cannot start " + arguments.front());
  }
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) throw_errno("cannot start " + arguments.front());
  output_ = Fd(ends[0]);
  const Fd childs_end(ends[1]);
  ::fcntl(output_.get(), F_SETFL, O_NONBLOCK);

  const auto child = system::start_child(arguments, {.input = input_file.get(),
                                                     .output = childs_end.get(),
                                                     .errors = childs_end.get(),
                                                     .directory = directory.get(),
                                                     .has_own_group = true,
                                                     .is_supervised = true});
  if (!child) throw_errno("cannot start " + arguments.front(), child.error());
  id_ = *child;
  try {
    watcher_ = std::thread([this] { watch(); });
  } catch (const std::system_error& error) {
    kill();
    ::waitpid(id_, nullptr, 0);
    throw_errno("cannot start a thread", error.code().value());
  }
}

Process::~Process() {
  kill();
  watcher_.join();
  ::waitpid(id_, nullptr, 0);
}

// The child is reaped only by the destructor, so no other process can have its id.
void Process::kill() const { ::kill(-id_, SIGKILL); }

void Process::watch() {
  ::pthread_setname_np(::pthread_self(), "redis-watch");
  const Fd exit(static_cast<int>(::syscall(SYS_pidfd_open, id_, 0u)));
  siginfo_t end{};
  while (end.si_pid == 0) {
    std::array<pollfd, 2> wanted{{{output_.get(), POLLIN, 0}, {exit.get(), POLLIN, 0}}};
    ::poll(wanted.data(), wanted.size(), exit ? 500 : 20);
    read_output();
    if (::waitid(P_PID, static_cast<id_t>(id_), &end, WEXITED | WNOHANG | WNOWAIT) != 0) break;
    if (end.si_pid == 0) events_.on_tick();
  }
  kill();  // a child that writes an RDB keeps the connections open
  read_output();
  events_.on_end((end.si_code == CLD_EXITED ? "with status " : "by signal ") +
                 std::to_string(end.si_status));
  has_ended_ = true;
}

void Process::read_output() {
  constexpr std::size_t kLineBytesMax = 2000;
  std::array<char, 4096> block{};
  while (output_) {
    const ssize_t got = ::read(output_.get(), block.data(), block.size());
    if (got == 0) output_ = Fd();
    if (got <= 0) return;
    for (const char c : std::string_view(block.data(), static_cast<std::size_t>(got))) {
      if (c == '\n' && !line_.empty()) events_.on_output(std::exchange(line_, {}));
      if (c != '\n' && line_.size() < kLineBytesMax) line_ += c >= ' ' && c <= '~' ? c : '?';
    }
  }
}

}  // namespace sluice::redis
