#include "engine/node/io_choice.h"

#include <utility>

#include "engine/io/make_io.h"

namespace sluice {

std::expected<IoChoice, std::string> choose_io(const Config& config) {
  io::IoOptions options{.submission_entries = 8, .completion_entries = 16};
  if (config.io_backend == IoBackend::kUring) options.backend = io::Backend::kUring;
  if (config.io_backend == IoBackend::kEpoll) options.backend = io::Backend::kEpoll;
  int error = 0;
  auto made = io::make_io(options, error);
  if (!made) return std::unexpected(io::explain_io_error(error));
  if (io::backend_of(**made) == io::Backend::kUring) return IoChoice{std::move(*made), {}};
  return IoChoice{std::move(*made), epoll_notice(error)};
}

io::Backend backend_of_shards(const Config& config, const io::Io& chosen) {
  const io::Backend backend = io::backend_of(chosen);
  return backend == io::Backend::kUring && config.io_backend == IoBackend::kAuto
             ? io::Backend::kAuto
             : backend;
}

Notice epoll_notice(int error) {
  std::string text =
      "uses epoll and threads: entries are as safe as with io_uring, but each commit takes more "
      "system calls and processor time. Reason: ";
  text += error == 0 ? "--io or SLUICE_IO says so" : io::explain_io_error(error);
  const auto level = error == 0 ? Notice::Level::kInfo : Notice::Level::kWarning;
  return Notice(level, "epoll", std::move(text));
}

std::uint64_t descriptors_beyond_a_ring(const io::Io& io) {
  return io::backend_of(io) == io::Backend::kEpoll ? 2 : 0;  // a timerfd and an eventfd
}

}  // namespace sluice
