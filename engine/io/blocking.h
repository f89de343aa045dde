// Start-up only: submits one operation and runs the loop until it is done.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "engine/io/io.h"

namespace sluice::io {

/// `submit(completion)` submits exactly one operation. Returns its result.
template <class Submit>
[[nodiscard]] std::int32_t run_blocking(Io& io, Submit&& submit) {
  struct Wait {
    bool done = false;
    std::int32_t result = 0;
    void on_done(std::int32_t r) {
      done = true;
      result = r;
    }
  } wait;
  Completion completion{Completion::bind<&Wait::on_done>(&wait)};
  std::forward<Submit>(submit)(completion);
  while (!wait.done) io.run_once();
  return wait.result;
}

/// Opens a file, and makes it durable. Returns 0, or -errno.
inline std::int32_t sync_file(Io& io, const std::string& path, OpenFlags flags) {
  const auto handle = run_blocking(io, [&](Completion& c) { io.open(c, path.c_str(), flags); });
  if (handle < 0) return handle;
  const auto file = static_cast<Handle>(handle);
  const auto result = run_blocking(io, [&](Completion& c) { io.sync(c, file); });
  io.close(file);
  return result;
}

/// Makes the names in a directory durable (fsync(2)). Returns 0, or -errno.
inline std::int32_t sync_directory(Io& io, const std::string& path) {
  return sync_file(io, path, {.read_only = true, .directory = true});
}

}  // namespace sluice::io
