#include "engine/io/make_io.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string_view>

#include "engine/io/epoll_io.h"
#include "engine/io/uring_io.h"

namespace sluice::io {
namespace {

/// Empty: the variable has a wrong value.
std::optional<Backend> backend_of_environment() {
  const char* const value = ::secure_getenv("SLUICE_IO");
  const std::string_view name = value != nullptr ? value : "";
  if (name.empty() || name == "auto") return Backend::kAuto;
  if (name == "uring") return Backend::kUring;
  if (name == "epoll") return Backend::kEpoll;
  return {};
}

}  // namespace

Result<std::unique_ptr<Io>> make_io(const IoOptions& options, int& error) {
  const std::optional<Backend> backend =
      options.backend == Backend::kAuto ? backend_of_environment() : options.backend;
  error = backend ? 0 : EINVAL;
  if (!backend) return fail(Errc::kIo);
  if (backend != Backend::kEpoll) {
    auto ring = make_uring_io({.submission_entries = options.submission_entries,
                               .completion_entries = options.completion_entries,
                               .busy_poll_ns = options.busy_poll_ns},
                              error);
    if (ring || backend == Backend::kUring) return ring;
  }
  return EpollIo::make(options.busy_poll_ns, error);
}

std::string explain_io_error(int error) {
  if (error == EINVAL && !backend_of_environment()) {
    return "the environment variable SLUICE_IO must be auto, uring or epoll";
  }
  if (error == EMFILE || error == ENFILE) {
    return std::string("cannot set up io_uring or epoll: ") + std::strerror(error) +
           "; raise the limit of open files (ulimit -n, LimitNOFILE=)";
  }
  if (error == ENOSPC) return "cannot set up epoll: raise sysctl fs.epoll.max_user_watches";
  return explain_uring_error(error);
}

Backend backend_of(const Io& io) {
  return dynamic_cast<const EpollIo*>(&io) != nullptr ? Backend::kEpoll : Backend::kUring;
}

}  // namespace sluice::io
