#include "engine/storage/file_replacer.h"

#include "engine/storage/file.h"
#include "engine/storage/small_file.h"

namespace sluice::storage {

void FileReplacer::write(const std::string& name, std::vector<std::byte> bytes) {
  path_ = directory_ + "/" + name;
  bytes_ = std::move(bytes);
  is_busy_ = true;
  if (task_.done()) task_ = run();
}

/// `on_done_` may call write(), which must not destroy the task that it runs in.
io::FileTask FileReplacer::run() {
  while (is_busy_) {
    const int error = co_await replace();
    bytes_ = std::vector<std::byte>();
    is_busy_ = false;
    on_done_(-error);
  }
  co_return 0;
}

io::FileTask FileReplacer::replace() {
  const std::string temporary = temporary_name(io_, path_);
  int error = co_await write_file(io_, temporary, File::Mode::kCreateNew, bytes_);
  if (error == 0) error = co_await rename_file(io_, temporary, path_);
  if (error == 0) co_return co_await sync_names(io_, directory_);
  (void)co_await remove_file(io_, temporary);
  co_return error;
}

}  // namespace sluice::storage
